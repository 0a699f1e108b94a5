//! Whether a reader reads all that a writer can write. Messages are matched by their names, and
//! fields by their numbers.

use std::collections::BTreeSet;

use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor, OneofDescriptor, Syntax};

use super::{
    member::Member,
    model::{Schema, declared_oneof, type_name},
    twins::name_of,
};
use crate::fault::{Fault, require};

/// The writer's messages that are still to be compared.
type Pending = Vec<MessageDescriptor>;

pub(crate) fn reads(reader: &Schema, writer: &Schema) -> Result<(), Fault> {
    let reader_package = reader.file.package_name();
    let writer_package = writer.file.package_name();
    require!(
        reader_package == writer_package,
        "the reader has the package {reader_package:?} and the writer {writer_package:?}; keep the \
         package"
    );
    // Any message of the file can be a payload. An imported message is added when a field that both
    // schemas have uses it.
    let mut pending: Pending =
        writer.own_messages().filter(|message| !message.is_map_entry()).collect();
    let mut compared = BTreeSet::new();
    while let Some(writer_message) = pending.pop() {
        let name = writer_message.full_name();
        if !compared.insert(name.to_owned()) {
            continue;
        }
        let Some(reader_message) = reader.file.parent_pool().get_message_by_name(name) else {
            let why = "the reader lacks this message; keep an old message, and declare a new one in \
                       an imported file, or add it under the level BACKWARD";
            return Err(Fault::new(why).at(name));
        };
        compare_messages(&reader_message, &writer_message, &mut pending)
            .map_err(|fault| fault.at(name))?;
    }
    Ok(())
}

fn compare_messages(
    reader: &MessageDescriptor,
    writer: &MessageDescriptor,
    pending: &mut Pending,
) -> Result<(), Fault> {
    check_required_in_both(reader, writer)?;
    check_required_in_both(writer, reader)?;

    let reader_oneofs: Vec<_> = reader.oneofs().filter(|oneof| !oneof.is_synthetic()).collect();
    let oneof_names: BTreeSet<&str> = reader_oneofs.iter().map(OneofDescriptor::name).collect();
    for writer_field in writer.fields() {
        let at_field = |fault: Fault| fault.at(name_of(&writer_field));
        let reader_field = reader.get_field(writer_field.number());
        check_stays_in_oneof(reader_field.as_ref(), &writer_field, &oneof_names)
            .map_err(at_field)?;
        // A reader skips the fields that it does not know.
        if let Some(reader_field) = reader_field {
            compare_fields(&reader_field, &writer_field, pending).map_err(at_field)?;
        }
    }
    for oneof in &reader_oneofs {
        check_writer_sets_one(oneof, writer).map_err(|fault| fault.at(oneof.name()))?;
    }
    Ok(())
}

/// Checks that `other` requires each field that `message` requires.
fn check_required_in_both(
    message: &MessageDescriptor,
    other: &MessageDescriptor,
) -> Result<(), Fault> {
    for field in message.fields().filter(FieldDescriptor::is_required) {
        let counterpart = other.get_field(field.number());
        if !counterpart.is_some_and(|counterpart| counterpart.is_required()) {
            let why = "only one schema requires it; keep required fields, and add optional ones";
            return Err(Fault::new(why).at(name_of(&field)));
        }
    }
    Ok(())
}

/// A reader that keeps a oneof must keep its fields in it. Otherwise it would find the oneof unset
/// although the writer has set it.
fn check_stays_in_oneof(
    reader: Option<&FieldDescriptor>,
    writer: &FieldDescriptor,
    reader_oneofs: &BTreeSet<&str>,
) -> Result<(), Fault> {
    let Some(writer_oneof) = declared_oneof(writer) else { return Ok(()) };
    if !reader_oneofs.contains(writer_oneof.name()) {
        return Ok(());
    }
    let reader_oneof = reader.and_then(declared_oneof);
    require!(
        reader_oneof.is_some_and(|reader_oneof| reader_oneof.name() == writer_oneof.name()),
        "the reader's oneof lacks this field; keep it there in both"
    );
    Ok(())
}

/// A part of a message that holds one value at most.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Slot {
    Oneof(String),
    Field(u32),
}

/// Checks that the writer can set only one field of the reader's `oneof` at a time. Of several, the
/// reader would lose all but the last.
fn check_writer_sets_one(oneof: &OneofDescriptor, writer: &MessageDescriptor) -> Result<(), Fault> {
    let mut slots = BTreeSet::new();
    for reader_field in oneof.fields() {
        let Some(writer_field) = writer.get_field(reader_field.number()) else { continue };
        slots.insert(match declared_oneof(&writer_field) {
            Some(writer_oneof) => Slot::Oneof(writer_oneof.name().to_owned()),
            None => Slot::Field(writer_field.number()),
        });
    }
    require!(
        slots.len() <= 1,
        "the writer can set several fields of this oneof; give them new numbers"
    );
    Ok(())
}

fn compare_fields(
    reader: &FieldDescriptor,
    writer: &FieldDescriptor,
    pending: &mut Pending,
) -> Result<(), Fault> {
    // Repeated numbers may be packed, which a reader of a single number cannot read.
    let is_number = !matches!(reader.kind(), Kind::String | Kind::Bytes | Kind::Message(_));
    let is_packed = Member::Field(writer.clone()).is_packed();
    if is_number && (is_packed || (has_label(reader) && has_label(writer))) {
        require!(
            reader.is_list() == writer.is_list(),
            "it is repeated in only one schema; keep the label, or use a new number"
        );
    }

    // The entry of a map is named after its field, which may be renamed. So only the types of the
    // key and the value count.
    let are_maps = reader.is_map() && writer.is_map();
    let kinds_of = |field: &FieldDescriptor| match field.kind() {
        Kind::Message(entry) if are_maps => entry.fields().map(|part| part.kind()).collect(),
        kind => vec![kind],
    };
    for (reader_kind, writer_kind) in kinds_of(reader).into_iter().zip(kinds_of(writer)) {
        let is_same_encoding = encoding(&reader_kind) == encoding(&writer_kind);
        require!(
            is_same_encoding && reader.is_group() == writer.is_group(),
            "{} cannot read {}; keep the type, or use a new number",
            type_name(&reader_kind),
            type_name(&writer_kind)
        );
        if let Kind::Message(message) = writer_kind {
            pending.push(message);
        }
    }
    Ok(())
}

/// Whether the field is `repeated`, `optional` or `required`. A plain field of proto3 has no label.
fn has_label(field: &FieldDescriptor) -> bool {
    field.is_list()
        || field.field_descriptor_proto().proto3_optional()
        || field.parent_file().syntax() == Syntax::Proto2
}

/// One name for all types that read each other.
fn encoding(kind: &Kind) -> String {
    let representative = match kind {
        Kind::Int32 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => &Kind::Int64,
        Kind::Sint32 => &Kind::Sint64,
        Kind::String => &Kind::Bytes,
        Kind::Sfixed32 => &Kind::Fixed32,
        Kind::Sfixed64 => &Kind::Fixed64,
        other => other,
    };
    type_name(representative)
}
