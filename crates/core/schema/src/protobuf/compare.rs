//! Compares messages by their names, and fields by their numbers.

use std::collections::BTreeSet;

use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor, OneofDescriptor, Syntax};

use super::{
    payload::{Schema, oneof},
    print::type_name,
};
use crate::fault::{Fault, require};

pub(crate) fn reads(
    Schema { file: reader, .. }: &Schema,
    Schema { file: writer, .. }: &Schema,
) -> Result<(), Fault> {
    let ours = reader.package_name();
    let theirs = writer.package_name();
    require!(
        ours == theirs,
        "the reader has the package {ours:?} and the writer {theirs:?}; keep the package"
    );
    // Those of the file, and the imported ones that both use.
    let own = writer
        .parent_pool()
        .all_messages()
        .filter(|it| it.parent_file() == *writer && !it.is_map_entry());
    let mut left: Vec<_> = own.collect();
    let mut seen = BTreeSet::new();
    while let Some(written) = left.pop() {
        let name = written.full_name();
        if seen.insert(name.to_owned()) {
            let read = reader.parent_pool().get_message_by_name(name);
            let read =
                read.ok_or_else(|| Fault::new("the reader lacks this message; keep it in both"));
            read.and_then(|read| message(&read, &written, &mut left))
                .map_err(|why| why.at(name))?;
        }
    }
    Ok(())
}

fn message(
    read: &MessageDescriptor,
    written: &MessageDescriptor,
    left: &mut Vec<MessageDescriptor>,
) -> Result<(), Fault> {
    for (one, other) in [(read, written), (written, read)] {
        let is_required = |number| other.get_field(number).is_some_and(|it| it.is_required());
        if let Some(field) = one.fields().find(|it| it.is_required() && !is_required(it.number())) {
            return Err(Fault::new(
                "only one schema requires it; keep required fields, and add optional ones",
            )
            .at(field.name()));
        }
    }
    let oneofs: Vec<_> = read.oneofs().filter(|it| !it.is_synthetic()).collect();
    let names: BTreeSet<_> = oneofs.iter().map(OneofDescriptor::name).collect();
    let oneof_name = |field: &FieldDescriptor| oneof(field).map(|it| it.name().to_owned());
    for theirs in written.fields() {
        let ours = read.get_field(theirs.number());
        let was = oneof_name(&theirs);
        if was.as_deref().is_some_and(|it| names.contains(it))
            && ours.as_ref().and_then(oneof_name) != was
        {
            return Err(Fault::new("the reader's oneof lacks this field; keep it there in both")
                .at(theirs.name()));
        }
        ours.map_or(Ok(()), |ours| field(&ours, &theirs, left))
            .map_err(|why| why.at(theirs.name()))?;
    }
    for one in &oneofs {
        // The writer can set one field of each of these at once.
        let places = one
            .fields()
            .filter_map(|it| written.get_field(it.number()))
            .map(|it| oneof_name(&it).ok_or(it.number()));
        if places.collect::<BTreeSet<_>>().len() > 1 {
            return Err(Fault::new(
                "the writer can set several fields of this oneof; give them new numbers",
            )
            .at(one.name()));
        }
    }
    Ok(())
}

fn field(
    read: &FieldDescriptor,
    written: &FieldDescriptor,
    left: &mut Vec<MessageDescriptor>,
) -> Result<(), Fault> {
    let has_label = |it: &FieldDescriptor| {
        it.is_list()
            || it.field_descriptor_proto().proto3_optional()
            || it.parent_file().syntax() == Syntax::Proto2
    };
    let is_number = !matches!(read.kind(), Kind::String | Kind::Bytes | Kind::Message(_));
    let is_relabelled =
        is_number && has_label(read) && has_label(written) && read.is_list() != written.is_list();
    require!(
        !is_relabelled,
        "it is repeated in only one schema; keep the label, or use a new number"
    );
    let kinds = |it: &FieldDescriptor| match it.kind() {
        Kind::Message(entry) if read.is_map() && written.is_map() => {
            entry.fields().map(|it| it.kind()).collect()
        }
        other => vec![other],
    };
    for (ours, theirs) in kinds(read).iter().zip(kinds(written)) {
        let is_same = encoding(ours) == encoding(&theirs) && read.is_group() == written.is_group();
        require!(
            is_same,
            "{} cannot read {}; keep the type, or use a new number",
            type_name(ours),
            type_name(&theirs)
        );
        left.extend(theirs.as_message().cloned());
    }
    Ok(())
}

/// One name for all types that read each other.
fn encoding(kind: &Kind) -> String {
    type_name(match kind {
        Kind::Int32 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => &Kind::Int64,
        Kind::Sint32 => &Kind::Sint64,
        Kind::String => &Kind::Bytes,
        Kind::Sfixed32 => &Kind::Fixed32,
        Kind::Sfixed64 => &Kind::Fixed64,
        other => other,
    })
}
