//! Finds the unknown fields of an event in a scenario file.
//!
//! `deny_unknown_fields` works neither beside a flattened field nor for a variant without fields, and
//! events have both. So a field counts as unknown if the event can be read with any value in it.

use anyhow::{Result, bail, ensure};
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::scenario::Event;

const ACTIONS: [&str; 3] = ["fault", "operation", "scene"];
/// These fields select a variant. serde would take a number in one for the index of a variant.
const TAGS: [&str; 2] = ["kind", "who"];
/// Each field costs a copy of the event, so only this many are examined.
const FIELDS_MAX: usize = 500;
/// An event that lacks more fields than this is reported for the first of those.
const MISSING_MAX: usize = 4;

struct Field<'a> {
    /// The JSON pointer of the map that has the field.
    parent: String,
    name: &'a str,
    value: &'a Value,
}

/// Other mistakes are left to the parser of the whole file, which knows their lines.
pub(super) fn check(event: &Value) -> Result<()> {
    let Some(map) = event.as_object() else { return Ok(()) };
    let mut actions = 0;
    for name in map.keys().map(String::as_str) {
        if ACTIONS.contains(&name) {
            actions += 1;
        } else if name != "at-ms" && name != "trigger" {
            bail!("unknown field `{name}`; expected at-ms, trigger, fault, operation or scene");
        }
    }
    ensure!(actions == 1, "it must have exactly one of fault, operation and scene");
    let mut fields = Vec::new();
    collect(event, "", &mut fields);
    let Some(whole) = complete(event, &fields) else { return Ok(()) };
    for field in &fields {
        // No field of an event has a type that accepts this value.
        if Event::deserialize(&field.set(&whole, field.name, json!([[null]]))).is_ok() {
            let place = field.parent.trim_start_matches('/').replace('/', ".");
            bail!("unknown field `{}` in {place}; correct or remove it", field.name);
        }
    }
    Ok(())
}

fn collect<'a>(value: &'a Value, pointer: &str, fields: &mut Vec<Field<'a>>) {
    for (name, value) in value.as_object().into_iter().flatten() {
        if fields.len() < FIELDS_MAX {
            fields.push(Field { parent: pointer.to_owned(), name, value });
            collect(value, &format!("{pointer}/{name}"), fields);
        }
    }
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        collect(item, &format!("{pointer}/{index}"), fields);
    }
}

/// Makes the event readable. A field that is missing because it is misspelt gets the value of a
/// neighbour.
fn complete(event: &Value, fields: &[Field<'_>]) -> Option<Value> {
    let mut event = event.clone();
    for _ in 0..=MISSING_MAX {
        let Err(error) = Event::deserialize(&event) else { return Some(event) };
        let missing = missing_field(&error)?;
        let is_better = |filled: &Value| match Event::deserialize(filled) {
            Ok(_) => true,
            Err(next) => missing_field(&next).is_some_and(|next| next != missing),
        };
        let is_tag = TAGS.contains(&missing.as_str());
        let neighbours = fields.iter().filter(|field| !is_tag || field.value.is_string());
        let mut filled = neighbours.map(|field| field.set(&event, &missing, field.value.clone()));
        event = filled.find(is_better)?;
    }
    None
}

fn missing_field(error: &serde_json::Error) -> Option<String> {
    Some(error.to_string().strip_prefix("missing field `")?.split_once('`')?.0.to_owned())
}

impl Field<'_> {
    /// A copy of the event, in which the map of this field has `value` under `name`.
    fn set(&self, event: &Value, name: &str, value: Value) -> Value {
        let mut event = event.clone();
        if let Some(map) = event.pointer_mut(&self.parent).and_then(Value::as_object_mut) {
            map.insert(name.to_owned(), value);
        }
        event
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check_action(action: &str) -> Result<()> {
        check(&serde_yaml::from_str::<Value>(&format!("{{ at-ms: 1, {action} }}")).unwrap())
    }

    #[test]
    fn a_misspelt_field_is_named_whether_it_is_required_or_not() {
        for (name, action) in [
            ("falut", "falut: { kind: kill, target: { who: all }, for-ms: 1 }"),
            ("knid", "fault: { knid: kill, target: { who: all }, for-ms: 1 }"),
            ("for_ms", "fault: { kind: kill, target: { who: all }, for_ms: 1 }"),
            ("again", "fault: { kind: kill, target: { who: all }, for-ms: 1, again: [] }"),
            ("pos", "operation: { kind: remove, target: { who: node, pos: 1 } }"),
            ("woh", "operation: { kind: remove, target: { woh: node, position: 1 } }"),
            ("position", "operation: { kind: remove, target: { who: all, position: 1 } }"),
            ("for-ms", "scene: { kind: nodes-down, for-ms: 1 }"),
            ("delay", "fault: { kind: slow-bucket, delay: 1, for: 1 }"),
        ] {
            let error = check_action(action).unwrap_err().to_string();
            assert!(error.contains(&format!("unknown field `{name}`")), "{action}: {error}");
        }
    }

    #[test]
    fn a_known_field_is_not_blamed_for_a_missing_one() {
        check_action("fault: { kind: slow-bucket, delay-ms: 1 }").unwrap();
        check_action("fault: { kind: kill, target: { who: all }, again-after-ms: [] }").unwrap();
    }
}
