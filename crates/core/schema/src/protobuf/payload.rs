//! Records in Protobuf's encoding, and their JSON by Protobuf's own mapping.
//!
//! A file can have many messages, so a record names its message by a list of indexes: that of a
//! top-level message, then that of a message inside it, and so on. The list begins with its length.
//! A single 0 is short for the list `[0]`.

use std::io;

use prost_reflect::{DynamicMessage, MessageDescriptor, SerializeOptions, prost::Message as _};
use serde_json::Value;

use super::{model::Schema, validate::validate};
use crate::{
    Doubt,
    budget::{Budget, DepthGuard},
    fault::Fault,
    wire::{Body, read_zigzag, write_count},
};

const JSON_OPTIONS: SerializeOptions = SerializeOptions::new()
    .use_proto_field_name(true)
    .skip_default_fields(false)
    .stringify_64_bit_integers(false);

/// The payload of a record without its indexes, and the message that they name.
struct Payload<'a> {
    message: MessageDescriptor,
    bytes: &'a [u8],
}

/// Checks that the whole payload is a value of the message that it names.
pub(crate) fn check(schema: &Schema, body: Body<'_>, budget: &Budget) -> Result<(), Fault> {
    let Payload { message, bytes } = read_indexes(schema, body)?;
    validate(&message, bytes, budget)
}

/// Appends the whole payload to `out` as JSON.
pub(crate) fn decode(
    schema: &Schema,
    body: Body<'_>,
    budget: &Budget,
    out: &mut Vec<u8>,
) -> Result<Option<Doubt>, Fault> {
    let Payload { message, bytes } = read_indexes(schema, body)?;
    // The library has no budget, so it only gets a payload that has fitted into ours.
    validate(&message, bytes, budget)?;
    let value = DynamicMessage::decode(message, bytes).map_err(Fault::new)?;
    let formatter = BudgetedFormatter { budget, open_objects: Vec::new() };
    let mut serializer = serde_json::Serializer::with_formatter(out, formatter);
    value.serialize_with_options(&mut serializer, &JSON_OPTIONS).map_err(Fault::new)?;
    Ok(None)
}

/// Appends the indexes of the message `name` and the encoding of the JSON in `text` to `out`.
pub(crate) fn encode(
    schema: &Schema,
    name: Option<&str>,
    text: &[u8],
    out: &mut Vec<u8>,
) -> Result<(), Fault> {
    let message = find_message(schema, name)?;
    write_indexes(&message, out);
    let bytes = from_json(message.clone(), &crate::json::read(text)?)?.encode_to_vec();
    out.extend(&bytes);
    // The library does not notice that a required field is missing.
    Budget::for_schema(|budget| validate(&message, &bytes, budget))
}

/// The full name of the message that a record names.
pub(crate) fn message_name(schema: &Schema, body: Body<'_>) -> Option<String> {
    let payload = read_indexes(schema, body).ok()?;
    Some(payload.message.full_name().to_owned())
}

fn read_indexes<'a>(schema: &Schema, mut body: Body<'a>) -> Result<Payload<'a>, Fault> {
    // The indexes follow the tag, wherever that stands.
    let rest = body.header_rest.as_mut().unwrap_or(&mut body.payload);
    let count = read_zigzag(rest)?;
    let top_index = if count == 0 { 0 } else { read_index(rest)? };
    if count < 0 {
        return Err(unknown_indexes());
    }
    let mut message = schema.file.messages().nth(top_index).ok_or_else(unknown_indexes)?;
    for _ in 1..count {
        message = nested_message(&message, read_index(rest)?).ok_or_else(unknown_indexes)?;
    }
    Ok(Payload { message, bytes: body.payload })
}

fn read_index(rest: &mut &[u8]) -> Result<usize, Fault> {
    usize::try_from(read_zigzag(rest)?).map_err(|_negative| unknown_indexes())
}

/// The message at `index` inside `parent`. The compiler adds a message for the entries of each map,
/// and some serializers count those while others do not.
fn nested_message(parent: &MessageDescriptor, index: usize) -> Option<MessageDescriptor> {
    let is_declared = |message: &MessageDescriptor| !message.is_map_entry();
    let counting_maps = parent.child_messages().nth(index).filter(is_declared);
    counting_maps.or_else(|| parent.child_messages().filter(is_declared).nth(index))
}

fn unknown_indexes() -> Fault {
    Fault::new("the schema has no message with these indexes")
}

fn write_indexes(message: &MessageDescriptor, out: &mut Vec<u8>) {
    // The path in the descriptor has the number of a field before each index.
    let indexes = message.path().iter().skip(1).step_by(2);
    let indexes: Vec<usize> = indexes.map(|index| index.unsigned_abs() as usize).collect();
    if indexes == [0] {
        write_count(0, out);
        return;
    }
    write_count(indexes.len(), out);
    for index in indexes {
        write_count(index, out);
    }
}

/// The message with this short or full name. Without a name it is the first one of the file.
fn find_message(schema: &Schema, name: Option<&str>) -> Result<MessageDescriptor, Fault> {
    let mut messages = schema.own_messages();
    let Some(name) = name else {
        return messages.next().ok_or_else(|| Fault::new("the schema has no message at all"));
    };
    let found = messages.find(|message| message.name() == name || message.full_name() == name);
    found.ok_or_else(|| Fault::new(format_args!("the schema has no message {name}")))
}

/// The errors of the library do not say where they are, so the path is tracked beside it.
fn from_json(message: MessageDescriptor, value: &Value) -> Result<DynamicMessage, Fault> {
    let mut track = serde_path_to_error::Track::new();
    let deserializer = serde_path_to_error::Deserializer::new(value, &mut track);
    let result = DynamicMessage::deserialize(message, deserializer);
    result.map_err(|why| {
        let mut fault = Fault::new(why);
        for step in track.path().iter().rev() {
            fault = fault.at(step);
        }
        fault
    })
}

/// Limits the library while it writes JSON. The check of the payload is not enough for that: the
/// library adds defaults, and it unpacks each `Any` by recursion.
struct BudgetedFormatter<'a> {
    budget: &'a Budget,
    open_objects: Vec<DepthGuard<'a>>,
}

impl serde_json::ser::Formatter for BudgetedFormatter<'_> {
    fn begin_object<W: ?Sized + io::Write>(&mut self, out: &mut W) -> io::Result<()> {
        self.open_objects.push(self.budget.enter().map_err(io::Error::other)?);
        out.write_all(b"{")
    }

    fn end_object<W: ?Sized + io::Write>(&mut self, out: &mut W) -> io::Result<()> {
        self.open_objects.pop();
        out.write_all(b"}")
    }

    fn write_string_fragment<W: ?Sized + io::Write>(
        &mut self,
        out: &mut W,
        text: &str,
    ) -> io::Result<()> {
        self.budget.scan(text.len()).map_err(io::Error::other)?;
        out.write_all(text.as_bytes())
    }
}
