//! Records in Protobuf's encoding, and their JSON by its own mapping.

use std::io;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use prost_reflect::{
    DynamicMessage, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, OneofDescriptor,
    SerializeOptions,
    prost::{
        Message as _,
        encoding::{DecodeContext, WireType, decode_key, skip_field},
    },
};

use crate::{
    budget::{Budget, Level},
    fault::{Fault, require},
    wire::{Body, read_varint, read_zigzag, take, write_count},
};

const AS_JSON: SerializeOptions = SerializeOptions::new()
    .use_proto_field_name(true)
    .skip_default_fields(false)
    .stringify_64_bit_integers(false);

#[derive(Debug)]
pub(crate) struct Schema {
    pub(super) file: FileDescriptor,
    pub(crate) is_from_text: bool,
}

impl Schema {
    pub(crate) fn serialized(&self) -> String {
        let mut bytes = self.file.encode_to_vec();
        // Without positions and comments. A plain `FileDescriptorProto` would lose custom options.
        if let Ok(mut file) = DynamicMessage::decode(
            prost_reflect::ReflectMessage::descriptor(self.file.file_descriptor_proto()),
            &bytes[..],
        ) {
            file.clear_field_by_name("source_code_info");
            bytes = file.encode_to_vec();
        }
        let pool = self.file.parent_pool();
        let of = pool.get_message_by_name("google.protobuf.FileDescriptorProto");
        BASE64_STANDARD.encode(of.and_then(|of| with_sorted_maps(&of, &bytes)).unwrap_or(bytes))
    }

    /// The message that the indexes name, and its bytes.
    pub(crate) fn message<'a>(
        &self,
        mut body: Body<'a>,
    ) -> Result<(MessageDescriptor, &'a [u8]), Fault> {
        let rest = body.of_header.as_mut().unwrap_or(&mut body.payload);
        let missing = || Fault::new("the schema has no message with these indexes");
        let count = read_zigzag(rest)?;
        let mut index =
            || usize::try_from(read_zigzag(rest)?).ok().filter(|_| count > 0).ok_or_else(missing);
        let mut found =
            self.file.messages().nth(if count == 0 { 0 } else { index()? }).ok_or_else(missing)?;
        for _ in 1..count {
            let at = index()?;
            let is_declared = |it: &MessageDescriptor| !it.is_map_entry();
            // Some serializers count the entries of maps, and some do not.
            let counted = found.child_messages().nth(at).filter(is_declared);
            found = counted
                .or_else(|| found.child_messages().filter(is_declared).nth(at))
                .ok_or_else(missing)?;
        }
        Ok((found, body.payload))
    }

    /// Unlike the library, this builds no values, and refuses fields that the schema lacks.
    pub(crate) fn check<'a>(
        &self,
        body: Body<'a>,
        budget: &Budget,
    ) -> Result<(MessageDescriptor, &'a [u8]), Fault> {
        let (message, bytes) = self.message(body)?;
        check_message(&message, &mut { bytes }, None, budget).map(|()| (message, bytes))
    }

    pub(crate) fn decode(
        &self,
        body: Body<'_>,
        budget: &Budget,
        out: &mut Vec<u8>,
    ) -> Result<(), Fault> {
        let (message, bytes) = self.check(body, budget)?;
        let mut json = serde_json::Serializer::with_formatter(out, Budgeted(budget, Vec::new()));
        let value = DynamicMessage::decode(message, bytes).map_err(Fault::new)?;
        value.serialize_with_options(&mut json, &AS_JSON).map_err(Fault::new)
    }

    pub(crate) fn encode(
        &self,
        name: Option<&str>,
        value: &serde_json::Value,
        out: &mut Vec<u8>,
    ) -> Result<(), Fault> {
        let mut own =
            self.file.parent_pool().all_messages().filter(|it| it.parent_file() == self.file);
        let message =
            own.find(|it| name.is_none_or(|name| [it.name(), it.full_name()].contains(&name)));
        let message = message.ok_or_else(|| {
            Fault::new(format_args!("the schema has no message {}", name.unwrap_or("at all")))
        })?;
        // The path has the number of a field before each index.
        let indexes: Vec<_> =
            message.path().iter().skip(1).step_by(2).map(|it| it.unsigned_abs() as usize).collect();
        if indexes != [0] {
            write_count(indexes.len(), out);
        }
        for index in indexes {
            write_count(index, out);
        }
        let mut track = serde_path_to_error::Track::new();
        let read = DynamicMessage::deserialize(
            message.clone(),
            serde_path_to_error::Deserializer::new(value, &mut track),
        );
        let bytes = read
            .map_err(|why| track.path().iter().rev().fold(Fault::new(why), Fault::at))?
            .encode_to_vec();
        out.extend(&bytes);
        Budget::for_schema(|budget| check_message(&message, &mut &bytes[..], None, budget))
    }
}

/// The oneof that the file declares, not the one that stands for `optional`.
pub(super) fn oneof(field: &FieldDescriptor) -> Option<OneofDescriptor> {
    field.containing_oneof().filter(|it| !it.is_synthetic())
}

/// Reads to the end of `rest`, or to the end of the group with this number.
fn check_message(
    of: &MessageDescriptor,
    rest: &mut &[u8],
    group: Option<u32>,
    budget: &Budget,
) -> Result<(), Fault> {
    let _level = budget.enter()?;
    budget.scan(of.fields().len())?;
    let mut missing: Vec<_> = of.fields().filter(FieldDescriptor::is_required).collect();
    while !rest.is_empty() || group.is_some() {
        let (number, wire) =
            decode_key(rest).map_err(|_invalid| Fault::new("the key of a field is invalid"))?;
        if (Some(number), wire) == (group, WireType::EndGroup) {
            break;
        }
        budget.scan(missing.len())?;
        missing.retain(|it| it.number() != number);
        let mut check = |name: &str, kind: Kind, is_list, is_group| {
            let checked = match (&kind, wire) {
                (Kind::Message(inner), WireType::StartGroup) if is_group => {
                    check_message(inner, rest, Some(number), budget)
                }
                _ if wire == kind.wire_type() && !is_group => check_value(&kind, rest, budget),
                (_, WireType::LengthDelimited) if is_list && !is_group => {
                    sized(rest).and_then(|mut packed| {
                        while !packed.is_empty() {
                            check_value(&kind, &mut packed, budget)?;
                        }
                        Ok(())
                    })
                }
                _ => Err(Fault::new("it is encoded as another type")),
            };
            checked.map_err(|why| why.at(name))
        };
        let of_field =
            of.get_field(number).map(|it| check(it.name(), it.kind(), it.is_list(), it.is_group()));
        let checked = of_field.or_else(|| {
            of.get_extension(number)
                .map(|it| check(it.name(), it.kind(), it.is_list(), it.is_group()))
        });
        checked
            .ok_or_else(|| Fault::new(format_args!("{} has no field {number}", of.name())))??;
    }
    missing.first().map_or(Ok(()), |it| Err(Fault::new("it is required").at(it.name())))
}

fn check_value(kind: &Kind, rest: &mut &[u8], budget: &Budget) -> Result<(), Fault> {
    budget.spend(1)?;
    match (kind, kind.wire_type()) {
        (Kind::Message(inner), _) => check_message(inner, &mut sized(rest)?, None, budget),
        (Kind::String, _) => {
            require!(str::from_utf8(sized(rest)?).is_ok(), "it is not UTF-8");
            Ok(())
        }
        (_, WireType::Varint) => read_varint(rest).map(drop),
        (_, WireType::ThirtyTwoBit) => take(rest, 4).map(drop),
        (_, WireType::SixtyFourBit) => take(rest, 8).map(drop),
        _ => sized(rest).map(drop),
    }
}

fn sized<'a>(rest: &mut &'a [u8]) -> Result<&'a [u8], Fault> {
    read_varint(rest).and_then(|length| take(rest, length))
}

/// Limits the library while it writes JSON: it adds defaults, and unpacks each `Any` by recursion.
struct Budgeted<'a>(&'a Budget, Vec<Level<'a>>);

impl serde_json::ser::Formatter for Budgeted<'_> {
    fn begin_object<W: ?Sized + io::Write>(&mut self, out: &mut W) -> io::Result<()> {
        self.1.push(self.0.enter().map_err(io::Error::other)?);
        out.write_all(b"{")
    }

    fn end_object<W: ?Sized + io::Write>(&mut self, out: &mut W) -> io::Result<()> {
        self.1.pop();
        out.write_all(b"}")
    }

    fn write_string_fragment<W: ?Sized + io::Write>(
        &mut self,
        out: &mut W,
        text: &str,
    ) -> io::Result<()> {
        self.0.scan(text.len()).map_err(io::Error::other)?;
        out.write_all(text.as_bytes())
    }
}

/// The library writes the entries of a map in a random order, and options can have maps.
fn with_sorted_maps(of: &MessageDescriptor, mut rest: &[u8]) -> Option<Vec<u8>> {
    let mut fields = Vec::new();
    while !rest.is_empty() {
        let before = rest;
        let (number, wire) = decode_key(&mut rest).ok()?;
        let mut value = rest;
        skip_field(wire, number, &mut rest, DecodeContext::default()).ok()?;
        let mut field = before[..before.len() - rest.len()].to_vec();
        let kind = of
            .get_field(number)
            .map(|it| it.kind())
            .or_else(|| Some(of.get_extension(number)?.kind()));
        let mut map = None;
        if let (Some(Kind::Message(inner)), WireType::LengthDelimited) = (kind, wire) {
            let at = field.len() - usize::try_from(read_varint(&mut value).ok()?).ok()?;
            let inside = field.split_off(at);
            field.extend(with_sorted_maps(&inner, &inside)?);
            map = inner.is_map_entry().then_some(number);
        }
        fields.push((map, field));
    }
    fields.chunk_by_mut(|a, b| a.0.is_some() && a.0 == b.0).for_each(<[_]>::sort);
    Some(fields.into_iter().flat_map(|(_, field)| field).collect())
}
