//! Makes a record of each line and gives it to a producer.

use std::borrow::Cow;

use memchr::memmem::Finder;
use walrus_kafka_client::{NewRecord, Producer};
use walrus_types::TimestampMs;

use super::{
    encoder::{Encoder, Encoders},
    exported::ExportedRecord,
    input::lines,
};

/// Why a line did not become a record.
#[derive(Debug)]
pub(crate) enum SendError {
    /// The line does not contain the separator between key and value.
    NoSeparator,
    /// The line is not a record as JSON, or does not fit its schema.
    NotARecord(String),
    /// The producer failed.
    Kafka(walrus_kafka_client::Error),
}

/// What a line of the input is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LineFormat {
    /// A value, or a key and a value with a separator between them.
    Text,
    /// A whole record, as `consume --format json` writes it.
    Json,
}

/// Sends the lines of one input.
#[derive(Debug)]
pub(crate) struct Sender<'a> {
    format: LineFormat,
    separator: Option<Finder<'a>>,
    /// Each record gets these headers, after its own.
    headers: Vec<(&'a str, Option<&'a [u8]>)>,
    encoders: Encoders,
    line: u64,
}

impl<'a> Sender<'a> {
    /// With a `separator`, the text before it is the key. Each record gets all `headers`.
    pub(crate) fn new(
        format: LineFormat,
        separator: Option<&'a str>,
        headers: &'a [(String, String)],
        encoders: Encoders,
    ) -> Self {
        let headers = headers.iter().map(|(name, value)| (name.as_str(), Some(value.as_bytes())));
        let separator = separator.map(Finder::new);
        Self { format, separator, headers: headers.collect(), encoders, line: 0 }
    }

    /// The number of the last line that was read, from 1.
    pub(crate) fn line(&self) -> u64 {
        self.line
    }

    /// Sends the lines of a block.
    ///
    /// # Errors
    /// [`SendError`] of the line that [`Sender::line`] returns; the lines after it are not sent.
    pub(crate) async fn send(
        &mut self,
        block: &[u8],
        timestamp: TimestampMs,
        producer: &mut Producer,
    ) -> Result<(), SendError> {
        let expects_json = self.format == LineFormat::Json || self.encoders.value.is_some();
        for line in lines(block) {
            self.line += 1;
            // A blank line is a record among plain text, but it is not valid JSON.
            if expects_json && line.trim_ascii().is_empty() {
                continue;
            }
            match self.format {
                LineFormat::Text => self.send_text(line, timestamp, producer).await?,
                LineFormat::Json => self.send_exported(line, timestamp, producer).await?,
            }
        }
        Ok(())
    }

    async fn send_text(
        &self,
        line: &[u8],
        timestamp: TimestampMs,
        producer: &mut Producer,
    ) -> Result<(), SendError> {
        let (key, value) = match &self.separator {
            None => (None, line),
            Some(separator) => {
                let (key, value) = split(line, separator).ok_or(SendError::NoSeparator)?;
                (Some(key), value)
            }
        };
        let key = key.map(|key| encoded(key, self.encoders.key.as_ref())).transpose()?;
        let value = encoded(value, self.encoders.value.as_ref())?;
        let record = NewRecord {
            timestamp,
            key: key.as_deref(),
            value: Some(&value),
            headers: &self.headers,
        };
        producer.send(&record).await.map_err(SendError::Kafka)
    }

    /// The record gets the time `now`, unless the line has a timestamp.
    async fn send_exported(
        &self,
        line: &[u8],
        now: TimestampMs,
        producer: &mut Producer,
    ) -> Result<(), SendError> {
        let ExportedRecord { timestamp, key, value, headers } =
            ExportedRecord::parse(line, &self.encoders).map_err(SendError::NotARecord)?;
        let own = headers.iter().map(|(name, value)| (name.as_str(), value.as_deref()));
        let headers: Vec<_> = own.chain(self.headers.iter().copied()).collect();
        let record = NewRecord {
            timestamp: timestamp.unwrap_or(now),
            key: key.as_deref(),
            value: value.as_deref(),
            headers: &headers,
        };
        producer.send(&record).await.map_err(SendError::Kafka)
    }
}

/// The bytes for a key or a value. Without an encoder they are the text itself, which is not
/// copied.
fn encoded<'a>(text: &'a [u8], encoder: Option<&Encoder>) -> Result<Cow<'a, [u8]>, SendError> {
    match encoder {
        Some(encoder) => encoder.encode(text).map(Cow::Owned).map_err(SendError::NotARecord),
        None => Ok(Cow::Borrowed(text)),
    }
}

/// The text before the first separator, and the text after it.
fn split<'a>(line: &'a [u8], separator: &Finder<'_>) -> Option<(&'a [u8], &'a [u8])> {
    let at = separator.find(line)?;
    Some((&line[..at], &line[at + separator.needle().len()..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_separator_ends_the_key() {
        let split =
            |line: &'static str, separator: &str| split(line.as_bytes(), &Finder::new(separator));
        assert_eq!(split("a:b:c", ":"), Some((&b"a"[..], &b"b:c"[..])));
        assert_eq!(split(":b", ":"), Some((&b""[..], &b"b"[..])));
        assert_eq!(split("a->b", "->"), Some((&b"a"[..], &b"b"[..])));
        assert_eq!(split("ab", ":"), None);
    }
}
