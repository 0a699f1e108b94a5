//! Reads a record as `consume --format json` writes it.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::Value;
use walrus_types::TimestampMs;

pub(super) struct Exported {
    pub(super) timestamp: Option<TimestampMs>,
    pub(super) key: Option<Vec<u8>>,
    pub(super) value: Option<Vec<u8>>,
    pub(super) headers: Vec<(String, Option<Vec<u8>>)>,
}

impl Exported {
    pub(super) fn parse(line: &[u8]) -> Result<Self, String> {
        let line = line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(line);
        if line.starts_with(b"\xff\xfe") || line.starts_with(b"\xfe\xff") {
            return Err("the input is UTF-16; save it as UTF-8".to_owned());
        }
        let record: Value = serde_json::from_slice(line)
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
        let headers = match &record["headers"] {
            Value::Null => Vec::new(),
            list => list
                .as_array()
                .ok_or("\"headers\" is not a list")?
                .iter()
                .map(header)
                .collect::<Result<_, _>>()?,
        };
        let timestamp = match &record["timestamp"] {
            Value::Null => None,
            at => Some(TimestampMs(
                at.as_i64().ok_or("\"timestamp\" is not a number of milliseconds")?,
            )),
        };
        Ok(Self {
            timestamp,
            key: bytes(&record, "key")?,
            value: bytes(&record, "value")?,
            headers,
        })
    }
}

fn bytes(of: &Value, field: &str) -> Result<Option<Vec<u8>>, String> {
    match (&of[field], &of[format!("{field}_base64")]) {
        (Value::Null, Value::Null) => Ok(None),
        (Value::String(text), Value::Null) => Ok(Some(text.clone().into_bytes())),
        (Value::Null, Value::String(text)) => {
            BASE64_STANDARD.decode(text).map(Some).map_err(|why| format!("{field}_base64: {why}"))
        }
        _ => Err(format!("give either {field} or {field}_base64, as a string")),
    }
}
