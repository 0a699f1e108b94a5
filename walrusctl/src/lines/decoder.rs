//! Decodes the keys and the values that name a schema, so that they can be shown as JSON.

use std::fmt;

use walrus_kafka_client::Record;
use walrus_schema_client::{Decoded, Decoder, Registry};
use walrus_types::Offset;

/// The decoders for the records of one topic. The default has none, and leaves all bytes as they
/// are.
#[derive(Default)]
pub(crate) struct Decoders {
    key: Option<Decoder>,
    value: Option<Decoder>,
}

/// A record, and what schemas make of its key and its value.
pub(crate) struct DecodedRecord<'a> {
    /// The record as it is in the log.
    pub stored: &'a Record<'a>,
    /// `None` if the key names no schema. The error says why it is not decoded.
    key: Option<Result<Decoded, String>>,
    /// The same for the value.
    value: Option<Result<Decoded, String>>,
}

impl Decoders {
    pub(crate) fn new(registry: &Registry, topic: &str) -> Self {
        let [key, value] = Decoder::both(registry, topic);
        Self { key: Some(key), value: Some(value) }
    }

    /// Blocks while it asks the registry for a schema that it has not seen yet.
    pub(crate) fn decode<'a>(&mut self, record: &'a Record<'a>) -> DecodedRecord<'a> {
        DecodedRecord {
            stored: record,
            key: self.key.as_mut().and_then(|decoder| decoder.decode(record)),
            value: self.value.as_mut().and_then(|decoder| decoder.decode(record)),
        }
    }
}

impl DecodedRecord<'_> {
    pub(super) fn decoded_key(&self) -> Option<&Decoded> {
        self.key.as_ref()?.as_ref().ok()
    }

    pub(super) fn decoded_value(&self) -> Option<&Decoded> {
        self.value.as_ref()?.as_ref().ok()
    }

    /// The key as JSON if it is decoded, and otherwise as it is stored.
    pub(super) fn shown_key(&self) -> Option<&[u8]> {
        match self.decoded_key() {
            Some(decoded) => Some(&decoded.json),
            None => self.stored.key,
        }
    }

    /// The value as JSON if it is decoded, and otherwise as it is stored.
    pub(super) fn shown_value(&self) -> Option<&[u8]> {
        match self.decoded_value() {
            Some(decoded) => Some(&decoded.json),
            None => self.stored.value,
        }
    }

    /// Why the value is not decoded, although it names a schema.
    ///
    /// There is no such error for keys, because a binary key, such as a number, often only looks as
    /// if it named a schema.
    pub(crate) fn value_error(&self) -> Option<ValueError<'_>> {
        let why = self.value.as_ref()?.as_ref().err()?;
        Some(ValueError { offset: self.stored.offset, why })
    }
}

/// Why the value at an offset is not decoded. It is displayed as a note for the user.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ValueError<'a> {
    offset: Offset,
    why: &'a str,
}

impl fmt::Display for ValueError<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "offset {} is not decoded: {}", self.offset, self.why)
    }
}
