//! Encodes keys and values that are given as JSON, by a schema of the registry.

use walrus_schema_client::{Error, Located, Parsed, Registry};

/// The encoders for the records of one input. A key or a value without one is sent as it is.
#[derive(Debug)]
pub(crate) struct Encoders {
    pub key: Option<Encoder>,
    pub value: Option<Encoder>,
}

/// Encodes by one version of a subject.
#[derive(Debug)]
pub(crate) struct Encoder {
    /// `SUBJECT@VERSION`, for errors.
    name: String,
    /// The id of the schema, which the encoded bytes begin with.
    id: i32,
    schema: Parsed,
    /// The message type to encode, if the user has chosen one of a Protobuf schema.
    message: Option<String>,
}

impl Encoder {
    /// Fetches a version of `subject`, or else its latest one.
    pub(crate) async fn fetch(
        registry: &Registry,
        subject: &str,
        version: Option<i32>,
        message: Option<String>,
    ) -> Result<Self, Error> {
        let Located { subject, schema: found } = registry.locate(subject, version).await?;
        let id = found.id.ok_or_else(|| Error::Unusable(format!("{subject} has no id")))?;
        let name = format!("{subject}@{}", found.version);
        let schema = registry.parsed(&subject, &found).await?;
        Ok(Self { name, id, schema, message })
    }

    /// # Errors
    /// Why `json` does not fit the schema, for the user.
    pub(super) fn encode(&self, json: &[u8]) -> Result<Vec<u8>, String> {
        self.encode_as(None, json)
    }

    /// The same for a record that names its Protobuf `message`. The user's choice comes first.
    pub(super) fn encode_as(&self, message: Option<&str>, json: &[u8]) -> Result<Vec<u8>, String> {
        let json = without_byte_order_mark(json)?;
        let encoded = self.schema.encode(self.id, self.message.as_deref().or(message), json);
        encoded.map_err(|why| format!("{why} (schema {})", self.name))
    }
}

/// Removes the mark that some editors put at the start of a file, because it is not valid JSON.
///
/// # Errors
/// The mark is that of UTF-16.
pub(super) fn without_byte_order_mark(line: &[u8]) -> Result<&[u8], String> {
    if line.starts_with(b"\xff\xfe") || line.starts_with(b"\xfe\xff") {
        return Err("the input is UTF-16; save it as UTF-8".to_owned());
    }
    Ok(line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(line))
}
