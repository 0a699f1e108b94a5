//! Makes a record of each line and gives it to a producer.

use memchr::memmem::Finder;
use walrus_kafka_client::{NewRecord, Producer};
use walrus_types::TimestampMs;

use super::{
    encoder::{Encoder, Encoders},
    exported::Exported,
    input::lines,
};

/// Why a line did not become a record.
#[derive(Debug)]
pub(crate) enum SendError {
    /// The line does not contain the separator between key and value.
    NoSeparator,
    /// The line is not a record as JSON.
    NotARecord(String),
    /// The producer failed.
    Kafka(walrus_kafka_client::Error),
}

/// Sends the lines of one input.
#[derive(Debug)]
pub(crate) struct Sender<'a> {
    separator: Option<Finder<'a>>,
    headers: Vec<(&'a str, Option<&'a [u8]>)>,
    line: u64,
    /// Whether each line is a record as JSON.
    pub is_json: bool,
    pub encoders: Encoders,
}

impl<'a> Sender<'a> {
    /// With a `separator`, the text before it is the key. Each record gets all `headers`.
    pub(crate) fn new(separator: Option<&'a str>, headers: &'a [(String, String)]) -> Self {
        let headers = headers.iter().map(|(name, value)| (name.as_str(), Some(value.as_bytes())));
        Self {
            separator: separator.map(Finder::new),
            headers: headers.collect(),
            line: 0,
            is_json: false,
            encoders: Encoders::default(),
        }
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
        for line in lines(block) {
            self.line += 1;
            if (self.is_json || self.encoders[1].is_some()) && line.trim_ascii().is_empty() {
                continue;
            }
            if self.is_json {
                self.send_exported(line, timestamp, producer).await?;
                continue;
            }
            let (key, value) = match &self.separator {
                None => (None, line),
                Some(separator) => {
                    let (key, value) = split(line, separator).ok_or(SendError::NoSeparator)?;
                    (Some(key), value)
                }
            };
            let encode = |by: &Option<Encoder>, json: Option<&[u8]>| {
                by.as_ref()
                    .zip(json)
                    .map(|(by, json)| by.encode(json).map_err(SendError::NotARecord))
                    .transpose()
            };
            let encoded =
                (encode(&self.encoders[0], key)?, encode(&self.encoders[1], Some(value))?);
            let key = encoded.0.as_deref().or(key);
            let value = encoded.1.as_deref().unwrap_or(value);
            let record = NewRecord { timestamp, key, value: Some(value), headers: &self.headers };
            producer.send(&record).await.map_err(SendError::Kafka)?;
        }
        Ok(())
    }

    async fn send_exported(
        &self,
        line: &[u8],
        now: TimestampMs,
        producer: &mut Producer,
    ) -> Result<(), SendError> {
        let Exported { timestamp, key, value, headers } =
            Exported::parse(line, &self.encoders).map_err(SendError::NotARecord)?;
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
