//! Reads a record as `consume --format json` writes it. `shape.rs` has the other direction.
//!
//! A key or a value `NAME` has one of three forms:
//!
//! | fields | for |
//! |---|---|
//! | `NAME` | text, or null |
//! | `NAME_base64` | other bytes |
//! | `NAME`, `NAME_schema` and `NAME_base64` | decoded JSON, its schema, and its stored bytes |
//!
//! `NAME_doubt` says why the bytes may mean something else than what is shown. `NAME_message`
//! is the Protobuf message, unless that is the first of its file.
//!
//! Each error is a text for the user.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Map, Value, value::RawValue};
use walrus_schema_client::Part;
use walrus_types::TimestampMs;

use super::encoder::{Encoder, Encoders, without_byte_order_mark};

/// The name and the value of a header.
type Header = (String, Option<Vec<u8>>);

/// The fields of a line as they are written. A [`Value`] would round numbers and sort keys.
type Texts<'a> = BTreeMap<String, &'a RawValue>;

/// A record that is ready to be sent.
pub(super) struct ExportedRecord {
    pub timestamp: Option<TimestampMs>,
    pub key: Option<Vec<u8>>,
    pub value: Option<Vec<u8>>,
    pub headers: Vec<Header>,
}

impl ExportedRecord {
    /// A part with an encoder is encoded from its JSON. Otherwise it keeps its exported bytes.
    pub(super) fn parse(line: &[u8], encoders: &Encoders) -> Result<Self, String> {
        let json: &RawValue = serde_json::from_slice(without_byte_order_mark(line)?)
            .map_err(|why| format!("it is not JSON, at column {}", why.column()))?;
        // JSON that is not an object has no fields.
        let texts: Texts<'_> = serde_json::from_str(json.get()).unwrap_or_default();
        let record = fields(&texts);
        // A typing mistake must not make a tombstone, which deletes its key.
        if record.get("value").is_none() && record.get("value_base64").is_none() {
            return Err("it has no \"value\"; that of a tombstone is null".to_owned());
        }
        // The copy would be an ordinary record, which consumers take for committed.
        if let Some(state) = record["transaction"].as_str() {
            return Err(format!(
                "its transaction was {state}; export with --isolation read_committed"
            ));
        }
        let mut headers = headers(&record)?;
        let key = part(&record, &texts, Part::Key, encoders.key.as_ref(), &mut headers)?;
        let value = part(&record, &texts, Part::Value, encoders.value.as_ref(), &mut headers)?;
        Ok(Self { timestamp: timestamp(&record)?, key, value, headers })
    }
}

/// A decoded value can have numbers and levels beyond the limits of a [`Value`]. An empty object
/// stands for it, because only its text is encoded.
fn fields(texts: &Texts<'_>) -> Value {
    let mut fields = Map::new();
    for (name, text) in texts {
        let value = serde_json::from_str(text.get()).unwrap_or_else(|_| Value::Object(Map::new()));
        fields.insert(name.clone(), value);
    }
    Value::Object(fields)
}

fn headers(record: &Value) -> Result<Vec<Header>, String> {
    let items = match &record["headers"] {
        Value::Null => return Ok(Vec::new()),
        Value::Array(items) => items,
        _ => return Err("\"headers\" is not a list".to_owned()),
    };
    let mut headers = Vec::with_capacity(items.len());
    for header in items {
        let name = header["name"].as_str().ok_or("a header has no \"name\"")?;
        headers.push((name.to_owned(), exported_bytes(header, "value")?));
    }
    Ok(headers)
}

/// The bytes of the key or the value.
fn part(
    record: &Value,
    texts: &Texts<'_>,
    part: Part,
    encoder: Option<&Encoder>,
    headers: &mut Vec<Header>,
) -> Result<Option<Vec<u8>>, String> {
    let name = part.name();
    let Some(encoder) = encoder else { return exported_bytes(record, name) };
    if let Some(doubt) = record[format!("{name}_doubt")].as_str() {
        return Err(format!(
            "its {name} may not be what its producer wrote ({doubt}); copy its bytes by giving no \
             schema, or remove \"{name}_doubt\""
        ));
    }
    // A header may name the old schema, and consumers would prefer it to the id in the new bytes.
    headers.retain(|(header, _)| header != part.header());
    let json = &record[name];
    // With a schema, null is a decoded value like any other.
    if json.is_null() && !has_schema(record, name) {
        if record.get(format!("{name}_base64")).is_some() {
            return Err(format!("its {name} was not decoded"));
        }
        return Ok(None);
    }
    let message = record[format!("{name}_message")].as_str();
    let text = texts.get(name).map_or("null", |text| text.get());
    encoder.encode_as(message, text.as_bytes()).map(Some)
}

/// The bytes that the field `name` of a record or of a header had when it was exported.
fn exported_bytes(object: &Value, name: &str) -> Result<Option<Vec<u8>>, String> {
    let shown = &object[name];
    let base64 = &object[format!("{name}_base64")];
    match (shown, base64) {
        (Value::Null, Value::Null) => Ok(None),
        (Value::String(text), Value::Null) => Ok(Some(text.clone().into_bytes())),
        (_, Value::String(base64)) if shown.is_null() || has_schema(object, name) => {
            BASE64_STANDARD.decode(base64).map(Some).map_err(|why| format!("{name}_base64: {why}"))
        }
        _ => Err(format!("give either {name} or {name}_base64, as a string")),
    }
}

fn has_schema(object: &Value, name: &str) -> bool {
    object.get(format!("{name}_schema")).is_some()
}

fn timestamp(record: &Value) -> Result<Option<TimestampMs>, String> {
    let given = &record["timestamp"];
    if given.is_null() {
        return Ok(None);
    }
    let ms = given.as_i64().ok_or("\"timestamp\" is not a number of milliseconds")?;
    Ok(Some(TimestampMs(ms)))
}
