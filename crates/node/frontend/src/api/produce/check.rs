//! Checks a producer's batch: format, checksum, size, keys and timestamps.
//!
//! The records of uncompressed batches are checked one by one. Compressed batches are decompressed
//! only if the topic requires keys or limits the size of their records; otherwise only their header
//! is checked.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::Semaphore;
use walrus_config::topic::{MAX_DECOMPRESSED_BYTES, TimestampType, TopicConfig};
use walrus_host::{PerProcess, spawn_blocking};
use walrus_types::{
    Offset, TimestampMs,
    batch::{self, BatchError, BatchHeader, Codec},
    limits,
    time::{Utc, looks_like_seconds},
};
use walrus_wire::{
    kafka_protocol::error::ResponseError,
    records::{Checked, check_records},
};

use crate::{codes::RECORDS_NAMED_MAX, codes::Refusal};

/// The first version that supports zstd (KIP-110).
const ZSTD: i16 = 7;

/// Most batches that are decompressed at once, because each needs memory for its decompressor.
const LOOKS_MAX: usize = 4;

static LOOKS: PerProcess<Semaphore> = PerProcess::new(|| Semaphore::new(LOOKS_MAX));

/// A valid batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ValidBatch {
    /// The header as the client sent it.
    header: BatchHeader,
    /// The greatest timestamp of its records, if they were checked one by one.
    newest: Option<TimestampMs>,
}

impl ValidBatch {
    pub(super) const fn header(&self) -> &BatchHeader {
        &self.header
    }

    /// Sets the timestamps that the broker decides. Returns the new header, and whether its
    /// timestamp is the broker's (`LogAppendTime`).
    pub(super) fn stamp(
        self,
        batch: &mut [u8],
        config: &TopicConfig,
        now: TimestampMs,
    ) -> Result<(BatchHeader, bool), BatchError> {
        let stamped = config.timestamp_type == TimestampType::LogAppendTime;
        match self.newest {
            _ if stamped => batch::set_log_append_time(batch, now),
            // Correct the header, as Kafka does: retention and searches by time use it.
            Some(newest) if newest != self.header.max_timestamp => {
                batch::set_max_timestamp(batch, newest);
            }
            _ => return Ok((self.header, false)),
        }
        Ok((BatchHeader::parse(batch)?, stamped))
    }
}

/// Checks a batch for one partition. Decompression runs on a thread that may block.
pub(super) async fn judge(
    bytes: &Bytes,
    version: i16,
    config: &Arc<TopicConfig>,
    now: TimestampMs,
) -> Result<ValidBatch, Refusal> {
    let inflates = needs_records(config)
        && BatchHeader::parse_prefix(bytes).is_ok_and(|header| header.codec() != Ok(Codec::None));
    if !inflates {
        return check(bytes, version, config, now);
    }
    let failed = |why: String| Refusal::new(ResponseError::UnknownServerError, why);
    let _permit = LOOKS.acquire().await.map_err(|closed| failed(closed.to_string()))?;
    let bytes = bytes.clone();
    let config = Arc::clone(config);
    let look = spawn_blocking(move || check(&bytes, version, &config, now));
    look.await.map_err(|panicked| failed(panicked.to_string()))?
}

/// Whether the header of a compressed batch is not enough for the checks of this topic.
const fn needs_records(config: &TopicConfig) -> bool {
    config.cleanup.compact || config.limits_decompressed_records()
}

fn check(
    bytes: &[u8],
    version: i16,
    config: &TopicConfig,
    now: TimestampMs,
) -> Result<ValidBatch, Refusal> {
    let invalid = |why: &str| Refusal::new(ResponseError::InvalidRecord, why);
    if bytes.is_empty() {
        return Err(invalid("the request has no record batch for this partition"));
    }
    let header = batch::check(bytes)?;
    if header.batch_bytes != bytes.len() {
        return Err(invalid("the request has more than one record batch for this partition"));
    }
    if header.base_offset != Offset(0) {
        return Err(invalid("the base offset of the batch is not 0: the broker assigns offsets"));
    }
    if header.codec()? == Codec::Zstd && version < ZSTD {
        let why = format!(
            "Produce version {version} does not support zstd: upgrade the client, or use another \
             compression.type"
        );
        return Err(Refusal::new(ResponseError::UnsupportedCompressionType, why));
    }
    if header.is_control() {
        return Err(invalid("the batch is a control batch, which only brokers write"));
    }
    if header.is_transactional() && !(header.producer_id.is_some() && header.base_sequence.0 >= 0) {
        return Err(invalid("a transactional batch needs a producer id and a sequence number"));
    }
    let limit = usize::try_from(config.batch_bytes_max).unwrap_or(0);
    if bytes.len() > limit {
        let whose = if limit == limits::BATCH_BYTES_MAX {
            "the limit of Walrus"
        } else {
            "max.message.bytes of the topic"
        };
        let why = format!(
            "the batch has {} bytes, and {whose} is {limit}: lower batch.size or send smaller \
             records",
            bytes.len()
        );
        return Err(
            Refusal::new(ResponseError::MessageTooLarge, why).decided_by(&["max.message.bytes"])
        );
    }
    if header.is_log_append_time() {
        let why = "the producer set the timestamp type of its batch to LogAppendTime, which only \
                   brokers do: use CreateTime, and message.timestamp.type of the topic";
        return Err(Refusal::new(ResponseError::InvalidTimestamp, why));
    }
    let newest = check_each(bytes, &header, config, now)?;
    Ok(ValidBatch { header, newest })
}

/// Checks the timestamp, the key and the size of each record, or only the header if that is enough.
/// Returns the greatest timestamp if records were checked.
fn check_each(
    bytes: &[u8],
    header: &BatchHeader,
    config: &TopicConfig,
    now: TimestampMs,
) -> Result<Option<TimestampMs>, Refusal> {
    let mut newest = TimestampMs::NONE;
    let mut keyless = Refused::default();
    let mut untimely = Refused::default();
    let mut oversized = Refused::default();
    let is_compressed = header.codec()? != Codec::None;
    let bytes_max = usize::try_from(config.decompressed_bytes_max).unwrap_or(usize::MAX);
    let mut see = |record: Checked| {
        if is_compressed && record.bytes > bytes_max {
            oversized.push(record);
        }
        newest = newest.max(record.timestamp);
        if config.cleanup.compact && !record.has_key {
            keyless.push(record);
        }
        if exceeded(record.timestamp, config, now).is_some() {
            untimely.push(record);
        }
    };
    let looked_into = needs_records(config) || !is_compressed;
    if looked_into {
        check_records(bytes, limits::INFLATED_BYTES_MAX, see)?;
    } else {
        see(Checked { at: 0, timestamp: header.max_timestamp, has_key: true, bytes: 0 });
    }
    if let Some(first) = oversized.first {
        return Err(Refusal { records: oversized.places, ..size_refusal(first, bytes_max) });
    }
    if let Some(first) = untimely.first {
        let records = if looked_into { untimely.places } else { Vec::new() };
        return Err(Refusal { records, ..timestamp_refusal(first.timestamp, config, now) });
    }
    if let Some(first) = keyless.first {
        let why = format!(
            "record {} of the batch has no key, which cleanup.policy=compact of the topic requires",
            first.at
        );
        let refusal =
            Refusal::new(ResponseError::InvalidRecord, why).decided_by(&["cleanup.policy"]);
        return Err(Refusal { records: keyless.places, ..refusal });
    }
    Ok(looked_into.then_some(newest))
}

fn size_refusal(record: Checked, bytes_max: usize) -> Refusal {
    let why = format!(
        "record {} of the batch has {} bytes after decompression, and {MAX_DECOMPRESSED_BYTES} of \
         the topic is {bytes_max}: send smaller records, or raise that config",
        record.at, record.bytes
    );
    Refusal::new(ResponseError::InvalidRecord, why).decided_by(&[MAX_DECOMPRESSED_BYTES])
}

/// Invalid records of a batch.
#[derive(Debug, Default)]
struct Refused {
    first: Option<Checked>,
    places: Vec<i32>,
}

impl Refused {
    fn push(&mut self, record: Checked) {
        self.first.get_or_insert(record);
        if self.places.len() < RECORDS_NAMED_MAX {
            self.places.push(record.at);
        }
    }
}

/// Name and value of the limit that a timestamp exceeds. Records without a timestamp exceed none.
fn exceeded(
    timestamp: TimestampMs,
    config: &TopicConfig,
    now: TimestampMs,
) -> Option<(&'static [&'static str; 1], i64)> {
    if config.timestamp_type == TimestampType::LogAppendTime || timestamp == TimestampMs::NONE {
        return None;
    }
    let ahead = timestamp.0.saturating_sub(now.0);
    if ahead > config.timestamp_after_max_ms {
        Some((&["message.timestamp.after.max.ms"], config.timestamp_after_max_ms))
    } else if ahead.saturating_neg() > config.timestamp_before_max_ms {
        Some((&["message.timestamp.before.max.ms"], config.timestamp_before_max_ms))
    } else {
        None
    }
}

fn timestamp_refusal(timestamp: TimestampMs, config: &TopicConfig, now: TimestampMs) -> Refusal {
    let (decided_by @ [name], limit) = exceeded(timestamp, config, now).unwrap_or((&[""], 0));
    let hint = if looks_like_seconds(timestamp) {
        ". The timestamp looks like seconds, but Kafka expects milliseconds"
    } else {
        ""
    };
    let why = format!(
        "a record has the timestamp {timestamp} ({}), which differs from the broker's time {now} \
         ({}) by more than {name} ({limit} ms) allows{hint}",
        Utc::from(timestamp),
        Utc::from(now)
    );
    Refusal::new(ResponseError::InvalidTimestamp, why).decided_by(decided_by)
}

#[cfg(test)]
mod tests;
