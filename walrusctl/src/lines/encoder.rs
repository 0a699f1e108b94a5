//! Encodes keys or values that are given as JSON.

use walrus_schema_client::{Error, Parsed, Registry};

#[derive(Debug)]
pub(crate) struct Encoder {
    name: String,
    id: i32,
    parsed: Parsed,
    message: Option<String>,
}

/// For keys and for values.
pub(crate) type Encoders = [Option<Encoder>; 2];

impl Encoder {
    pub(crate) async fn of(
        registry: &Registry,
        subject: &str,
        version: Option<i32>,
        message: Option<String>,
    ) -> Result<Self, Error> {
        let schema = registry.version(subject, version).await?;
        let id = schema.id.ok_or_else(|| Error::Unusable(format!("{subject} has no id")))?;
        let name = format!("{subject}@{}", schema.version);
        Ok(Self { name, id, parsed: registry.parsed(subject, &schema).await?, message })
    }

    pub(super) fn encode(&self, json: &[u8]) -> Result<Vec<u8>, String> {
        let encoded = self.parsed.encode(self.id, self.message.as_deref(), without_mark(json)?);
        encoded.map_err(|why| format!("{why} (schema {})", self.name))
    }
}

/// A line of JSON without its byte-order mark.
pub(super) fn without_mark(line: &[u8]) -> Result<&[u8], String> {
    if line.starts_with(b"\xff\xfe") || line.starts_with(b"\xfe\xff") {
        return Err("the input is UTF-16; save it as UTF-8".to_owned());
    }
    Ok(line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(line))
}
