//! Fields whose names are too similar for the library, although protoc accepts them: `Name` beside
//! `name` in proto3, and two fields with one JSON name in proto2.
//!
//! The later field of such a pair is compiled with a suffix on its name and on its JSON name. So
//! every name that users see must come from [`name_of`] or [`json_name_of`].

use std::collections::BTreeSet;

use prost_reflect::{
    DynamicMessage, FieldDescriptor, ReflectMessage as _, Value,
    prost::Message as _,
    prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto},
};

use crate::fault::Fault;

/// A suffix is this character and the number of the field. No valid name has it.
const MARK: char = '#';
/// A name that needs more prefixes belongs to a field that is declared several times.
const ONEOF_PREFIXES_MAX: usize = 8;

/// Other names for one field of a file.
pub(super) struct Rename {
    /// The position of a top-level message, then that of a message inside it, and so on.
    message_path: Vec<usize>,
    names: Names,
}

struct Names {
    field_position: usize,
    name: String,
    json_name: String,
}

/// The name that the file gives to `field`.
pub(super) fn name_of(field: &FieldDescriptor) -> &str {
    without_suffix(field.name(), field.name())
}

/// The JSON name that the file gives to `field`.
pub(super) fn json_name_of(field: &FieldDescriptor) -> &str {
    without_suffix(field.json_name(), field.name())
}

/// Applies Protobuf's rule for JSON names: `order_id` becomes `orderId`.
pub(super) fn camel_case(name: &str) -> String {
    let mut json_name = String::new();
    let mut begins_word = false;
    for character in name.chars() {
        if character != '_' {
            json_name.push(if begins_word { character.to_ascii_uppercase() } else { character });
        }
        begins_word = character == '_';
    }
    json_name
}

/// The renames after which the library accepts `file`.
pub(super) fn to_compile(file: &FileDescriptorProto) -> Vec<Rename> {
    collect(&file.message_type, &mut Vec::new(), &|message| with_suffixes(message, file.syntax()))
}

/// The renames that give a compiled `file` its own names back.
pub(super) fn to_restore(file: &FileDescriptorProto) -> Vec<Rename> {
    collect(&file.message_type, &mut Vec::new(), &without_suffixes)
}

/// The parser puts each `optional` field of proto3 into a oneof that it names after the field. If
/// that name is taken, this changes it as protoc does.
pub(super) fn rename_implied_oneofs(message: &mut DescriptorProto) {
    let optional_fields = message.field.iter().filter(|field| field.proto3_optional());
    let declared_count = message.oneof_decl.len().saturating_sub(optional_fields.count());
    let (declared, implied) = message.oneof_decl.split_at_mut(declared_count);
    let field_names = message.field.iter().map(FieldDescriptorProto::name);
    let names = field_names.chain(declared.iter().map(|oneof| oneof.name()));
    let mut taken: BTreeSet<String> = names.map(str::to_owned).collect();
    for name in implied.iter_mut().filter_map(|oneof| oneof.name.as_mut()) {
        for _ in 0..ONEOF_PREFIXES_MAX {
            if taken.insert(name.clone()) {
                break;
            }
            name.insert(0, 'X');
        }
    }
    message.nested_type.iter_mut().for_each(rename_implied_oneofs);
}

/// Applies `renames` to an encoded file. It is decoded as a dynamic message, because the plain struct
/// `FileDescriptorProto` would lose custom options.
pub(super) fn renamed(file: &[u8], renames: Vec<Rename>) -> Result<Vec<u8>, Fault> {
    if renames.is_empty() {
        return Ok(file.to_vec());
    }
    let file_message = FileDescriptorProto::default().descriptor();
    let mut file = DynamicMessage::decode(file_message, file).map_err(Fault::new)?;
    for Rename { message_path, names } in renames {
        let mut parent = &mut file;
        let mut list = "message_type";
        for position in message_path {
            parent = element(parent, list, position)?;
            list = "nested_type";
        }
        let field = element(parent, "field", names.field_position)?;
        field.set_field_by_name("name", Value::String(names.name));
        field.set_field_by_name("json_name", Value::String(names.json_name));
    }
    Ok(file.encode_to_vec())
}

fn element<'a>(
    parent: &'a mut DynamicMessage,
    list: &str,
    position: usize,
) -> Result<&'a mut DynamicMessage, Fault> {
    let elements = parent.get_field_by_name_mut(list).and_then(Value::as_list_mut);
    let element = elements.and_then(|elements| elements.get_mut(position)?.as_message_mut());
    element.ok_or_else(|| Fault::new("the descriptor is malformed"))
}

/// The renames in `messages` at all levels. `path` leads to the message around them.
fn collect(
    messages: &[DescriptorProto],
    path: &mut Vec<usize>,
    names_in: &dyn Fn(&DescriptorProto) -> Vec<Names>,
) -> Vec<Rename> {
    let mut renames = Vec::new();
    for (position, message) in messages.iter().enumerate() {
        path.push(position);
        for names in names_in(message) {
            renames.push(Rename { message_path: path.clone(), names });
        }
        renames.extend(collect(&message.nested_type, path, names_in));
        path.pop();
    }
    renames
}

/// A field that protoc rejects too keeps its names, so that the library reports it.
fn with_suffixes(message: &DescriptorProto, syntax: &str) -> Vec<Names> {
    let mut taken: BTreeSet<&str> = message.nested_type.iter().map(DescriptorProto::name).collect();
    taken.extend(message.oneof_decl.iter().map(|oneof| oneof.name()));
    taken.extend(message.enum_type.iter().map(|enumeration| enumeration.name()));
    let mut json_names = BTreeSet::new();
    let mut default_json_names = BTreeSet::new();
    let mut folded_names = BTreeSet::new();
    let mut twins = Vec::new();
    for (field_position, field) in message.field.iter().enumerate() {
        let name = field.name();
        let json_name = declared_json_name(field);
        let has_own_json_name = json_names.insert(json_name.clone());
        let is_twin = if syntax == "proto3" {
            let has_own_default = default_json_names.insert(camel_case(name));
            let is_similar = !folded_names.insert(name.replace('_', "").to_ascii_lowercase());
            is_similar && has_own_json_name && has_own_default
        } else {
            !has_own_json_name
        };
        if taken.insert(name) && is_twin {
            let suffix = format!("{MARK}{}", field.number());
            let name = format!("{name}{suffix}");
            twins.push(Names { field_position, name, json_name: json_name + &suffix });
        }
    }
    twins
}

fn without_suffixes(message: &DescriptorProto) -> Vec<Names> {
    let mut twins = Vec::new();
    for (field_position, field) in message.field.iter().enumerate() {
        if field.name().contains(MARK) {
            let name = without_suffix(field.name(), field.name()).to_owned();
            let json_name = without_suffix(field.json_name(), field.name()).to_owned();
            twins.push(Names { field_position, name, json_name });
        }
    }
    twins
}

fn declared_json_name(field: &FieldDescriptorProto) -> String {
    field.json_name.clone().unwrap_or_else(|| camel_case(field.name()))
}

/// Removes the suffix that `compiled_name` has from `text`. A JSON name may contain the mark, so
/// only the name shows whether there is a suffix.
fn without_suffix<'a>(text: &'a str, compiled_name: &str) -> &'a str {
    let Some(start) = compiled_name.find(MARK) else { return text };
    text.strip_suffix(&compiled_name[start..]).unwrap_or(text)
}
