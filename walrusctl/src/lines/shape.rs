//! Formats a record as text, as JSON or as raw bytes.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::{Serialize, Serializer, ser::SerializeMap as _};
use serde_json::value::RawValue;
use walrus_admin_api::printable_bytes;
use walrus_kafka_client::{Record, Uncommitted};
use walrus_schema_client::Decoded;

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

/// What schemas make of the key and the value of a record.
#[derive(Debug, Default)]
pub(crate) struct Parts(pub [Option<Result<Decoded, String>>; 2]);

impl Parts {
    pub(super) const fn has_key(&self) -> bool {
        matches!(self.0[0], Some(Ok(_)))
    }

    pub(super) fn key<'a>(&'a self, of: &Record<'a>) -> Option<&'a [u8]> {
        if let Some(Ok(it)) = &self.0[0] { Some(&it.json) } else { of.key }
    }

    pub(super) fn value<'a>(&'a self, of: &Record<'a>) -> Option<&'a [u8]> {
        if let Some(Ok(it)) = &self.0[1] { Some(&it.json) } else { of.value }
    }
}

impl Shape {
    /// Appends a record.
    pub(crate) fn write(
        &self,
        topic: &str,
        partition: i32,
        (record, parts): (&Record<'_>, &Parts),
        outcome: Option<Uncommitted>,
        out: &mut Vec<u8>,
    ) {
        if self.format == Format::Json {
            let shown = Shown { topic, partition, record, parts, outcome };
            serde_json::to_writer(&mut *out, &shown).expect("writing to a vector cannot fail");
            out.push(b'\n');
            return;
        }
        if let Some(outcome) = outcome.filter(|_| self.escapes && self.format == Format::Text) {
            out.extend_from_slice(["[", outcome.name(), "] "].concat().as_bytes());
        }
        if let Some(separator) = &self.separator {
            self.bytes(parts.key(record).unwrap_or_default(), out);
            out.extend_from_slice(separator.as_bytes());
        }
        self.bytes(parts.value(record).unwrap_or_default(), out);
        if self.format == Format::Text {
            out.push(b'\n');
        }
    }

    fn bytes(&self, bytes: &[u8], out: &mut Vec<u8>) {
        if self.escapes && self.format == Format::Text {
            out.extend_from_slice(printable_bytes(bytes).as_bytes());
        } else {
            out.extend_from_slice(bytes);
        }
    }
}

/// A record as JSON. Bytes that are not UTF-8 are base64 in a field with the suffix `_base64`.
struct Shown<'a> {
    topic: &'a str,
    partition: i32,
    record: &'a Record<'a>,
    parts: &'a Parts,
    outcome: Option<Uncommitted>,
}

impl Serialize for Shown<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { topic, partition, record, parts: Parts([key, value]), outcome } = self;
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("topic", topic)?;
        map.serialize_entry("partition", partition)?;
        map.serialize_entry("offset", &record.offset.0)?;
        map.serialize_entry("timestamp", &record.timestamp.0)?;
        if let Some(outcome) = outcome {
            map.serialize_entry("transaction", outcome.name())?;
        }
        decoded(&mut map, ["key", "key_base64", "key_schema"], record.key, key.as_ref())?;
        decoded(&mut map, ["value", "value_base64", "value_schema"], record.value, value.as_ref())?;
        let headers: Vec<Header<'_>> =
            record.headers().flatten().map(|(name, value)| Header { name, value }).collect();
        map.serialize_entry("headers", &headers)?;
        map.end()
    }
}

struct Header<'a> {
    name: &'a [u8],
    value: Option<&'a [u8]>,
}

impl Serialize for Header<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        part(&mut map, ["name", "name_base64"], Some(self.name))?;
        part(&mut map, ["value", "value_base64"], self.value)?;
        map.end()
    }
}

/// The bytes stay beside the JSON, so that `produce --format json` writes the same record.
fn decoded<M: serde::ser::SerializeMap>(
    map: &mut M,
    [name, base64_name, schema_name]: [&'static str; 3],
    bytes: Option<&[u8]>,
    decoded: Option<&Result<Decoded, String>>,
) -> Result<(), M::Error> {
    let json = decoded
        .into_iter()
        .flatten()
        .find_map(|it| Some((serde_json::from_slice::<&RawValue>(&it.json).ok()?, &*it.schema)));
    let Some((json, schema)) = json else { return part(map, [name, base64_name], bytes) };
    map.serialize_entry(name, json)?;
    map.serialize_entry(schema_name, schema)?;
    map.serialize_entry(base64_name, &bytes.map(|it| BASE64_STANDARD.encode(it)))
}

fn part<M: serde::ser::SerializeMap>(
    map: &mut M,
    [text, base64_name]: [&'static str; 2],
    bytes: Option<&[u8]>,
) -> Result<(), M::Error> {
    match bytes.map(|bytes| (bytes, str::from_utf8(bytes))) {
        None => map.serialize_entry(text, &()),
        Some((_, Ok(valid))) => map.serialize_entry(text, valid),
        Some((bytes, Err(_binary))) => {
            map.serialize_entry(base64_name, &BASE64_STANDARD.encode(bytes))
        }
    }
}

#[cfg(test)]
mod tests {
    use walrus_kafka_client::NewRecord;
    use walrus_types::TimestampMs;
    use walrus_wire::records::{Records, build_batch};

    use super::*;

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
        let mut out = Vec::new();
        shape.write(
            "t",
            3,
            (&records.iter().next().unwrap().unwrap(), &Parts::default()),
            outcome,
            &mut out,
        );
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
