//! Reads a record as `consume --format json` writes it.

use super::encoder::{Encoder, Encoders, without_mark};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::Value;
use walrus_schema_client::Part;
use walrus_types::TimestampMs;

pub(super) struct Exported {
    pub(super) timestamp: Option<TimestampMs>,
    pub(super) key: Option<Vec<u8>>,
    pub(super) value: Option<Vec<u8>>,
    pub(super) headers: Vec<(String, Option<Vec<u8>>)>,
}

impl Exported {
    pub(super) fn parse(line: &[u8], [keys, values]: &Encoders) -> Result<Self, String> {
        let record: Value = serde_json::from_slice(without_mark(line)?)
            .map_err(|why| format!("it is not JSON, at column {}", why.column()))?;
        // A typing mistake must not delete a key.
        if record.get("value").or(record.get("value_base64")).is_none() {
            return Err("it has no \"value\"; that of a tombstone is null".to_owned());
        }
        if let Some(state) = record["transaction"].as_str() {
            return Err(format!(
                "its transaction was {state}; export with --isolation read_committed"
            ));
        }
        let header = |header: &Value| {
            let name = header["name"].as_str().ok_or("a header has no \"name\"")?;
            Ok::<_, String>((name.to_owned(), bytes(header, "value")?))
        };
        let mut headers = match &record["headers"] {
            Value::Null => Vec::new(),
            list => list
                .as_array()
                .ok_or("\"headers\" is not a list")?
                .iter()
                .map(header)
                .collect::<Result<_, _>>()?,
        };
        let mut part = |part: Part, encoder: Option<&Encoder>| {
            let (name, Some(encoder)) = (part.name(), encoder) else {
                return bytes(&record, part.name());
            };
            // Readers prefer the id in a header to the new one.
            headers.retain(|(header, _)| header != part.header());
            match (
                &record[name],
                record.get(format!("{name}_schema")),
                record.get(format!("{name}_base64")),
            ) {
                (Value::Null, None, None) => Ok(None),
                (Value::Null, None, Some(_)) => Err(format!("its {name} was not decoded")),
                (json, ..) => encoder.encode(json.to_string().as_bytes()).map(Some),
            }
        };
        let key = part(Part::Key, keys.as_ref())?;
        let value = part(Part::Value, values.as_ref())?;
        let timestamp = match &record["timestamp"] {
            Value::Null => None,
            at => Some(TimestampMs(
                at.as_i64().ok_or("\"timestamp\" is not a number of milliseconds")?,
            )),
        };
        Ok(Self { timestamp, key, value, headers })
    }
}

fn bytes(of: &Value, field: &str) -> Result<Option<Vec<u8>>, String> {
    match (&of[field], &of[format!("{field}_base64")]) {
        (Value::Null, Value::Null) => Ok(None),
        (Value::String(text), Value::Null) => Ok(Some(text.clone().into_bytes())),
        (shown, Value::String(text))
            if shown.is_null() || of.get(format!("{field}_schema")).is_some() =>
        {
            BASE64_STANDARD.decode(text).map(Some).map_err(|why| format!("{field}_base64: {why}"))
        }
        _ => Err(format!("give either {field} or {field}_base64, as a string")),
    }
}
