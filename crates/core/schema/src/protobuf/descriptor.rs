//! A schema as a `FileDescriptorProto`, which clients ask for with `format=serialized`.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use prost_reflect::{
    FileDescriptor, Kind, MessageDescriptor,
    prost::encoding::{DecodeContext, WireType, decode_key, skip_field},
};

use super::{model::Schema, twins};
use crate::wire::read_varint;

/// The descriptor in base64. The same schema always gives the same bytes.
pub(crate) fn serialize(schema: &Schema) -> String {
    let bytes = encode_with_own_names(&schema.file);
    // Only the file's own pool knows the types of its custom options.
    let pool = schema.file.parent_pool();
    let file_message = pool.get_message_by_name("google.protobuf.FileDescriptorProto");
    let sorted = file_message.and_then(|message| with_sorted_maps(&message, &bytes));
    BASE64_STANDARD.encode(sorted.unwrap_or(bytes))
}

fn encode_with_own_names(file: &FileDescriptor) -> Vec<u8> {
    let bytes = file.encode_to_vec();
    let renames = twins::to_restore(file.file_descriptor_proto());
    twins::renamed(&bytes, renames).unwrap_or(bytes)
}

/// One field of an encoded message.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct EncodedField {
    /// The number of the map, if this field is one of its entries.
    map_number: Option<u32>,
    /// The key and the value.
    bytes: Vec<u8>,
}

/// An encoded `message` with the entries of each map sorted, at all levels. The library writes them
/// in a random order, and options can have maps. Returns `None` if the bytes are malformed.
fn with_sorted_maps(message: &MessageDescriptor, mut rest: &[u8]) -> Option<Vec<u8>> {
    let mut fields = Vec::new();
    while !rest.is_empty() {
        fields.push(take_field(message, &mut rest)?);
    }
    let are_of_one_map = |left: &EncodedField, right: &EncodedField| {
        left.map_number.is_some() && left.map_number == right.map_number
    };
    for entries in fields.chunk_by_mut(are_of_one_map) {
        entries.sort();
    }
    Some(fields.into_iter().flat_map(|field| field.bytes).collect())
}

/// Removes the next field from `rest`. If it is a message, the maps inside it are sorted.
fn take_field(message: &MessageDescriptor, rest: &mut &[u8]) -> Option<EncodedField> {
    let from_key = *rest;
    let (number, wire_type) = decode_key(rest).ok()?;
    let mut from_value = *rest;
    skip_field(wire_type, number, rest, DecodeContext::default()).ok()?;
    let field = &from_key[..from_key.len() - rest.len()];

    let inner = match kind_of(message, number) {
        Some(Kind::Message(inner)) if wire_type == WireType::LengthDelimited => inner,
        _ => return Some(EncodedField { map_number: None, bytes: field.to_vec() }),
    };
    // Sorting keeps the length, so the key and the length stay as they are.
    let length = usize::try_from(read_varint(&mut from_value).ok()?).ok()?;
    let (key_and_length, content) = field.split_at(field.len() - length);
    let mut bytes = key_and_length.to_vec();
    bytes.extend(with_sorted_maps(&inner, content)?);
    Some(EncodedField { map_number: inner.is_map_entry().then_some(number), bytes })
}

/// The type of the field or the extension with this number.
fn kind_of(message: &MessageDescriptor, number: u32) -> Option<Kind> {
    match message.get_field(number) {
        Some(field) => Some(field.kind()),
        None => message.get_extension(number).map(|extension| extension.kind()),
    }
}
