//! Whole records: which message they have, and their way to JSON and back.

use std::iter;

use prost_reflect::MessageDescriptor;

use super::{
    decode::to_json,
    encode::from_json,
    indexes::{self, Indexed},
    model::Schema,
    validate::validate,
};
use crate::{
    budget::Budget,
    fault::{Doubt, Fault, require},
    wire::Body,
};

/// The message as which a payload is shown.
struct Choice<'a> {
    message: MessageDescriptor,
    /// These bytes are a valid value of the message.
    bytes: &'a [u8],
    /// Why the producer may have meant another message.
    doubt: Option<String>,
}

/// Checks that the whole payload is a value of a message that its indexes can mean.
pub(crate) fn check(schema: &Schema, body: Body<'_>, budget: &Budget) -> Result<(), Fault> {
    first_fitting(&indexes::read(schema, body)?, budget)?;
    Ok(())
}

/// Appends the whole payload to `out` as JSON.
pub(crate) fn decode(
    schema: &Schema,
    body: Body<'_>,
    budget: &Budget,
    out: &mut Vec<u8>,
) -> Result<Option<Doubt>, Fault> {
    let choice = match indexes::read(schema, body) {
        Ok(indexed) => choose(&indexed, budget)?,
        Err(fault) => choose_without_indexes(schema, body.payload, budget).ok_or(fault)?,
    };
    let loss = to_json(&choice.message, choice.bytes, budget, out)?;
    Ok(match (choice.doubt, loss) {
        (Some(doubt), Some(loss)) => Some(Doubt(format!("{doubt}; {loss}"))),
        (doubt, loss) => doubt.or(loss).map(Doubt),
    })
}

/// Appends the indexes of the message `name` and the encoding of the JSON in `text` to `out`.
pub(crate) fn encode(
    schema: &Schema,
    name: Option<&str>,
    text: &[u8],
    out: &mut Vec<u8>,
) -> Result<(), Fault> {
    let message = find_message(schema, name)?;
    let bytes = Budget::for_schema(|budget| from_json(&message, text, budget))?;
    // The validation finds required fields that are missing.
    Budget::for_schema(|budget| validate(&message, &bytes, budget))?;
    indexes::write(&message, out);
    out.extend(bytes);
    Ok(())
}

/// The full name of the message that a record names.
pub(crate) fn message_name(schema: &Schema, body: Body<'_>) -> Option<String> {
    let indexed = indexes::read(schema, body).ok()?;
    if !indexed.alternatives.is_empty()
        && let Ok(message) =
            Budget::for_payload(indexed.bytes, 0, |budget| first_fitting(&indexed, budget))
    {
        return Some(message.full_name().to_owned());
    }
    Some(indexed.message.full_name().to_owned())
}

/// The same, unless that is the first message of the file.
pub(crate) fn other_message(schema: &Schema, body: Body<'_>) -> Option<String> {
    let name = message_name(schema, body)?;
    let first = schema.file.messages().next()?;
    (first.full_name() != name).then_some(name)
}

/// The most probable message that the payload fits. The fault is that of the most probable one.
fn first_fitting<'a>(
    indexed: &'a Indexed<'_>,
    budget: &Budget,
) -> Result<&'a MessageDescriptor, Fault> {
    let Err(fault) = validate(&indexed.message, indexed.bytes, budget) else {
        return Ok(&indexed.message);
    };
    let mut alternatives = indexed.alternatives.iter();
    alternatives.find(|message| validate(message, indexed.bytes, budget).is_ok()).ok_or(fault)
}

fn choose<'a>(indexed: &Indexed<'a>, budget: &Budget) -> Result<Choice<'a>, Fault> {
    let chosen = first_fitting(indexed, budget)?;
    let messages = iter::once(&indexed.message).chain(&indexed.alternatives);
    let mut others = Vec::new();
    for message in messages.skip_while(|message| *message != chosen).skip(1) {
        if validate(message, indexed.bytes, budget).is_ok() {
            others.push(message.full_name());
        }
    }
    let mut doubt = None;
    if !others.is_empty() {
        doubt = Some(format!(
            "it is shown as {}, but it may be {}, because serializers count nested messages \
             differently beside a map",
            chosen.full_name(),
            others.join(" or ")
        ));
    }
    Ok(Choice { message: chosen.clone(), bytes: indexed.bytes, doubt })
}

/// Some producers omit the indexes, and then usually mean the first message. Validation does not
/// accept such a record, because Confluent's deserializers fail on it.
fn choose_without_indexes<'a>(
    schema: &Schema,
    bytes: &'a [u8],
    budget: &Budget,
) -> Option<Choice<'a>> {
    let message = schema.file.messages().next()?;
    validate(&message, bytes, budget).ok()?;
    let doubt = format!(
        "it has no valid message indexes, so it is shown as {}, the first message of the schema",
        message.full_name()
    );
    Some(Choice { message, bytes, doubt: Some(doubt) })
}

/// The message with this full or short name. Without a name it is the first one of the file.
fn find_message(schema: &Schema, name: Option<&str>) -> Result<MessageDescriptor, Fault> {
    let Some(name) = name else {
        let first = schema.file.messages().next();
        return first.ok_or_else(|| Fault::new("the schema has no message at all"));
    };
    if let Some(message) = schema.own_messages().find(|message| message.full_name() == name) {
        return Ok(message);
    }
    let mut named: Vec<_> =
        schema.own_messages().filter(|message| message.name() == name).collect();
    // A top-level message hides nested ones of its name, as it does in the file.
    if named.iter().any(|message| message.parent_message().is_none()) {
        named.retain(|message| message.parent_message().is_none());
    }
    let full_names: Vec<_> = named.iter().map(MessageDescriptor::full_name).collect();
    require!(
        named.len() <= 1,
        "several messages are called {name}; name one of {}",
        full_names.join(", ")
    );
    named.pop().ok_or_else(|| Fault::new(format_args!("the schema has no message {name}")))
}
