//! Formats a record as text, as JSON or as raw bytes.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::{Serialize, Serializer, ser::SerializeMap};
use serde_json::value::RawValue;
use walrus_admin_api::printable_bytes;
use walrus_kafka_client::Uncommitted;
use walrus_schema_client::{Decoded, Part};

use super::decoder::DecodedRecord;

/// The format of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    /// The value and the end of a line.
    Text,
    /// One JSON document and the end of a line.
    Json,
    /// Only the value.
    Raw,
}

/// The format of all records of a command.
#[derive(Debug, Clone)]
pub(crate) struct Shape {
    /// Text, JSON or raw bytes.
    pub format: Format,
    /// Text between key and value. Without it, keys are not shown.
    pub separator: Option<String>,
    /// Whether a person reads the text: control characters are escaped, and uncommitted records
    /// have a mark.
    pub escapes: bool,
}

impl Shape {
    /// Appends a record to `out`. `outcome` is the state of its transaction, unless it is
    /// committed.
    pub(crate) fn write(
        &self,
        topic: &str,
        partition: i32,
        record: &DecodedRecord<'_>,
        outcome: Option<Uncommitted>,
        out: &mut Vec<u8>,
    ) {
        match self.format {
            Format::Json => {
                let json = JsonRecord { topic, partition, record, outcome };
                serde_json::to_writer(&mut *out, &json).expect("writing to a vector cannot fail");
                out.push(b'\n');
            }
            Format::Text => {
                if self.escapes
                    && let Some(outcome) = outcome
                {
                    out.extend_from_slice(format!("[{}] ", outcome.name()).as_bytes());
                }
                self.write_key_and_value(record, out);
                out.push(b'\n');
            }
            Format::Raw => self.write_key_and_value(record, out),
        }
    }

    fn write_key_and_value(&self, record: &DecodedRecord<'_>, out: &mut Vec<u8>) {
        if let Some(separator) = &self.separator {
            self.write_bytes(record.shown_key().unwrap_or_default(), out);
            out.extend_from_slice(separator.as_bytes());
        }
        self.write_bytes(record.shown_value().unwrap_or_default(), out);
    }

    fn write_bytes(&self, bytes: &[u8], out: &mut Vec<u8>) {
        if self.escapes && self.format == Format::Text {
            out.extend_from_slice(printable_bytes(bytes).as_bytes());
        } else {
            out.extend_from_slice(bytes);
        }
    }
}

/// A record as JSON, which `exported.rs` reads back.
struct JsonRecord<'a> {
    topic: &'a str,
    partition: i32,
    record: &'a DecodedRecord<'a>,
    outcome: Option<Uncommitted>,
}

impl Serialize for JsonRecord<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { topic, partition, record, outcome } = self;
        let stored = record.stored;
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("topic", topic)?;
        map.serialize_entry("partition", partition)?;
        map.serialize_entry("offset", &stored.offset.0)?;
        map.serialize_entry("timestamp", &stored.timestamp.0)?;
        if let Some(outcome) = outcome {
            map.serialize_entry("transaction", outcome.name())?;
        }
        KEY.add(&mut map, stored.key, record.decoded_key(), "key_schema")?;
        VALUE.add(&mut map, stored.value, record.decoded_value(), "value_schema")?;
        for (part, field) in [(Part::Key, "key_doubt"), (Part::Value, "value_doubt")] {
            if let Some(doubt) = record.doubt(part) {
                map.serialize_entry(field, doubt)?;
            }
        }
        for (part, field) in [(Part::Key, "key_message"), (Part::Value, "value_message")] {
            if let Some(message) = record.message(part) {
                map.serialize_entry(field, message)?;
            }
        }
        let headers: Vec<JsonHeader<'_>> =
            stored.headers().flatten().map(|(name, value)| JsonHeader { name, value }).collect();
        map.serialize_entry("headers", &headers)?;
        map.end()
    }
}

struct JsonHeader<'a> {
    name: &'a [u8],
    value: Option<&'a [u8]>,
}

impl Serialize for JsonHeader<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        NAME.add_bytes(&mut map, Some(self.name))?;
        VALUE.add_bytes(&mut map, self.value)?;
        map.end()
    }
}

/// The names of the JSON fields for some bytes. They are constants, so that no record builds them.
struct Fields {
    plain: &'static str,
    base64: &'static str,
}

const KEY: Fields = Fields { plain: "key", base64: "key_base64" };
const VALUE: Fields = Fields { plain: "value", base64: "value_base64" };
const NAME: Fields = Fields { plain: "name", base64: "name_base64" };

impl Fields {
    /// Adds a key or a value, as its JSON and its schema if it is decoded.
    fn add<M: SerializeMap>(
        &self,
        map: &mut M,
        bytes: Option<&[u8]>,
        decoded: Option<&Decoded>,
        schema_field: &'static str,
    ) -> Result<(), M::Error> {
        let Some(decoded) = decoded else { return self.add_bytes(map, bytes) };
        let Ok(json) = serde_json::from_slice::<&RawValue>(&decoded.json) else {
            return self.add_bytes(map, bytes);
        };
        map.serialize_entry(self.plain, json)?;
        map.serialize_entry(schema_field, &*decoded.schema)?;
        // The bytes stay beside the JSON, so that `produce --format json` writes the same record.
        map.serialize_entry(self.base64, &bytes.map(|bytes| BASE64_STANDARD.encode(bytes)))
    }

    /// Adds bytes as text if they are UTF-8, and otherwise as base64.
    fn add_bytes<M: SerializeMap>(
        &self,
        map: &mut M,
        bytes: Option<&[u8]>,
    ) -> Result<(), M::Error> {
        let Some(bytes) = bytes else { return map.serialize_entry(self.plain, &()) };
        match str::from_utf8(bytes) {
            Ok(text) => map.serialize_entry(self.plain, text),
            Err(_binary) => map.serialize_entry(self.base64, &BASE64_STANDARD.encode(bytes)),
        }
    }
}

#[cfg(test)]
mod tests {
    use walrus_kafka_client::NewRecord;
    use walrus_types::TimestampMs;
    use walrus_wire::records::{Records, build_batch};

    use super::*;
    use crate::lines::Decoders;

    fn shown(shape: &Shape, key: Option<&[u8]>, value: Option<&[u8]>) -> String {
        marked(shape, key, value, None)
    }

    fn marked(
        shape: &Shape,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        outcome: Option<Uncommitted>,
    ) -> String {
        let headers = [("a", Some(&b"1"[..])), ("a", None), ("b", Some(b"\xff"))];
        let record = NewRecord { timestamp: TimestampMs(7), key, value, headers: &headers };
        let batch = build_batch(&[record]);
        let records = Records::decode(&batch, 0).unwrap();
        let record = records.iter().next().unwrap().unwrap();
        let mut out = Vec::new();
        shape.write("t", 3, &Decoders::default().decode(&record), outcome, &mut out);
        String::from_utf8_lossy(&out).into_owned()
    }

    const TEXT: Shape = Shape { format: Format::Text, separator: None, escapes: false };

    #[test]
    fn text_is_the_value_and_the_key_before_its_separator() {
        assert_eq!(shown(&TEXT, Some(b"k"), Some(b"a\x1b[2J")), "a\x1b[2J\n");
        assert_eq!(shown(&TEXT, None, None), "\n");
        let keyed = Shape { separator: Some("=>".into()), ..TEXT };
        assert_eq!(shown(&keyed, Some(b"k"), Some(b"v")), "k=>v\n");
        let raw = Shape { format: Format::Raw, ..TEXT };
        assert_eq!(shown(&raw, Some(b"k"), Some(b"v\n")), "v\n");
    }

    #[test]
    fn a_terminal_gets_nothing_that_controls_it() {
        let terminal = Shape { escapes: true, ..TEXT };
        for (value, expected) in [
            (&b"a\x1b[2J"[..], "a\\u{1b}[2J\n"),
            (b"a\r\nb\tc\x7f", "a\\r\\nb\tc\\u{7f}\n"),
            ("gr\u{fc}n \u{202e}abc".as_bytes(), "gr\u{fc}n \\u{202e}abc\n"),
            (b"\xff\x00", "\\xff\\u{0}\n"),
        ] {
            assert_eq!(shown(&terminal, None, Some(value)), expected);
        }
    }

    #[test]
    fn only_text_for_a_terminal_has_a_mark_before_an_uncommitted_record() {
        for (format, escapes, expected) in [
            (Format::Text, true, "[open] v\n"),
            (Format::Text, false, "v\n"),
            (Format::Raw, true, "v"),
        ] {
            let shape = Shape { format, escapes, separator: None };
            assert_eq!(marked(&shape, None, Some(b"v"), Some(Uncommitted::Open)), expected);
        }
    }

    #[test]
    fn json_has_text_or_base64() {
        let json = Shape { format: Format::Json, ..TEXT };
        let line = shown(&json, None, Some(b"\xff\xfe\xfd\xfc"));
        let expected = concat!(
            r#"{"topic":"t","partition":3,"offset":0,"timestamp":7,"key":null,"#,
            r#""value_base64":"//79/A==","headers":[{"name":"a","value":"1"},"#,
            r#"{"name":"a","value":null},{"name":"b","value_base64":"/w=="}]}"#,
            "\n"
        );
        assert_eq!(line, expected);
    }
}
