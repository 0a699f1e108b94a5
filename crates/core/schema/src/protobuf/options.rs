//! Prints options and their values in Protobuf's text format.

use std::collections::BTreeMap;

use prost_reflect::{DynamicMessage, Kind, Value};

use super::twins::name_of;
use crate::fault::{Fault, require};

/// The two ways to write that a field has a value.
#[derive(Clone, Copy)]
enum Notation {
    /// `name = 1`, or `(extension) = 1`.
    Option,
    /// `name: 1`, or `[extension]: 1`, inside the braces of a message.
    MessageField,
}

/// The options that are set, each as `name = value`. A repeated option is listed for each value.
pub(super) fn option_list(options: &DynamicMessage) -> Result<Vec<String>, Fault> {
    assignments(options, Notation::Option)
}

/// The default of a field, which a file writes like an option.
pub(super) fn default_option(value: &Value, kind: &Kind) -> Result<String, Fault> {
    Ok(format!("default = {}", literal(value, kind)?))
}

/// The options as they follow a field or a value of an enum. The text is empty without any.
pub(super) fn in_brackets(options: &[String]) -> String {
    if options.is_empty() { String::new() } else { format!(" [{}]", options.join(", ")) }
}

/// `text` as a string literal.
pub(super) fn quoted(text: &str) -> String {
    Value::String(text.to_owned()).to_string()
}

/// One assignment for each value of each field and extension that `message` has.
fn assignments(message: &DynamicMessage, notation: Notation) -> Result<Vec<String>, Fault> {
    // The print would lose an unknown option, so that two different schemas would be the same.
    require!(message.unknown_fields().next().is_none(), "it has an option that no import defines");
    let mut assignments = Vec::new();
    for (field, value) in message.fields() {
        for literal in literals(value, &field.kind())? {
            assignments.push(notation.assignment(name_of(&field), &literal));
        }
    }
    for (extension, value) in message.extensions() {
        let name = notation.extension_name(extension.full_name());
        for literal in literals(value, &extension.kind())? {
            assignments.push(notation.assignment(&name, &literal));
        }
    }
    Ok(assignments)
}

impl Notation {
    fn assignment(self, name: &str, literal: &str) -> String {
        match self {
            Self::Option => format!("{name} = {literal}"),
            Self::MessageField => format!("{name}: {literal}"),
        }
    }

    fn extension_name(self, full_name: &str) -> String {
        match self {
            Self::Option => format!("({full_name})"),
            Self::MessageField => format!("[{full_name}]"),
        }
    }
}

/// A literal for each element of a list or entry of a map, and a single one for any other value.
fn literals(value: &Value, kind: &Kind) -> Result<Vec<String>, Fault> {
    match (value, kind) {
        (Value::List(elements), _) => {
            elements.iter().map(|element| literal(element, kind)).collect()
        }
        (Value::Map(entries), Kind::Message(entry_message)) => {
            let value_kind = entry_message.map_entry_value_field().kind();
            let mut literals = Vec::new();
            // The library keeps the entries in a random order.
            for (key, value) in BTreeMap::from_iter(entries) {
                let key = Value::from(key.clone());
                literals.push(format!("{{ key: {key} value: {} }}", literal(value, &value_kind)?));
            }
            Ok(literals)
        }
        (Value::Message(message), _) => {
            let fields = assignments(message, Notation::MessageField)?;
            Ok(vec![format!("{{ {} }}", fields.join(" "))])
        }
        _ => Ok(vec![scalar_literal(value, kind)]),
    }
}

/// The literal for a value that is not repeated.
fn literal(value: &Value, kind: &Kind) -> Result<String, Fault> {
    Ok(literals(value, kind)?.concat())
}

fn scalar_literal(value: &Value, kind: &Kind) -> String {
    match (value, kind) {
        (Value::EnumNumber(number), Kind::Enum(enumeration)) => {
            let named = enumeration.get_value(*number);
            named.map_or_else(|| number.to_string(), |named| named.name().to_owned())
        }
        // The compiler reads `nan` only in lower case.
        (Value::F32(_) | Value::F64(_), _) => value.to_string().to_lowercase(),
        _ => value.to_string(),
    }
}
