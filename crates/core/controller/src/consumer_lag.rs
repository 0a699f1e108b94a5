//! The lag of a consumer group in one partition: records, bytes, the age of the next record, when
//! that record is deleted, and whether the group reads it in time.
//!
//! ```text
//!   deleted |  read  |         consumer lag         |
//!   --------+--------+------------------------------+-----------> offset
//!       log start  committed                  high watermark
//! ```
//!
//! [`judge`] is a pure function of the partition's segments, the leader's status of the open
//! segment, the position of the next record, and the recent rates of appends and commits
//! ([`pace`]). [`forecast`] predicts when segments are deleted, with the rules of
//! [`retention`](crate::retention).

pub mod forecast;
pub mod pace;

use std::sync::Arc;

use walrus_types::{Offset, TimestampMs};

pub use forecast::{Cause, DeletionTime, Growth, Outlook, Partition};
pub use pace::{History, Rate};

/// A value, or the reason why it is unknown.
pub type Known<T> = Result<T, Arc<str>>;

/// The batch that contains the next record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NextBatch {
    /// Its position in the segment in bytes. A fetch starts here, because batches are sent whole.
    pub position: u64,
    /// The timestamp of the batch's first record, or [`TimestampMs::NONE`]. Records are not decoded
    /// for it, so a record in the middle of a batch counts as old as the first.
    pub timestamp: TimestampMs,
}

/// The state of a group in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// It has read everything.
    Read,
    /// There are unread records.
    Behind,
    /// Its next records are deleted already.
    Lost {
        /// The distance in records.
        records: u64,
    },
    /// It has no committed offset in this partition.
    NoCommit,
    /// Its committed offset is past the high watermark: the log was truncated, or the topic was
    /// deleted and created again.
    PastEnd {
        /// The distance in records.
        records: u64,
    },
}

/// Whether the group loses records if the current rates continue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Risk {
    /// It does not: there is nothing to read, retention deletes nothing of it, or the group reads
    /// every segment before that is deleted.
    None,
    Loses {
        /// Time until the first unread record is deleted.
        in_ms: u64,
        /// That record, or the first one of its segment.
        from: Offset,
        /// The setting that deletes it.
        cause: Cause,
    },
    Unknown(Arc<str>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumerLag {
    pub state: State,
    /// The next record to read: the committed offset, or the log start offset if that record is
    /// deleted or nothing is committed.
    pub next: Offset,
    /// Records from `next` to the high watermark, without deleted ones.
    pub records: u64,
    /// Bytes of the batches from that of `next` to the log end, including uncommitted ones. 0
    /// without records.
    pub bytes: Known<u64>,
    /// Age of the record at `next`; 0 if there is none or its timestamp is in the future.
    pub age_ms: Known<u64>,
    /// When the segment of `next` is deleted. [`DeletionTime::Never`] if there is nothing to read.
    pub goes: DeletionTime,
    pub risk: Risk,
}

/// A group, as far as its lag in one partition depends on it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reader {
    /// The committed offset.
    pub committed: Option<Offset>,
    /// The batch that contains the next record, if it was looked up.
    pub spot: Known<NextBatch>,
    /// The rate at which it reads records, measured by its commits of the last minutes.
    pub reads: Known<Rate>,
}

/// The next record that a group reads.
#[must_use]
pub fn next_of(committed: Option<Offset>, log_start: Offset, high_watermark: Offset) -> Offset {
    committed.unwrap_or(log_start).max(log_start).min(high_watermark.max(log_start))
}

/// Computes the lag of a group. `outlook` is the partition's forecast.
#[must_use]
pub fn judge(outlook: &Outlook, reader: &Reader, now: TimestampMs) -> ConsumerLag {
    let log_start = outlook.log_start();
    let high_watermark = outlook.high_watermark();
    let next = next_of(reader.committed, log_start, high_watermark);
    let records = high_watermark.since(next);
    let state = match reader.committed {
        None => State::NoCommit,
        Some(at) if at < log_start => State::Lost { records: log_start.since(at) },
        Some(at) if at > high_watermark => State::PastEnd { records: at.since(high_watermark) },
        Some(_) if records == 0 => State::Read,
        Some(_) => State::Behind,
    };
    if records == 0 {
        let goes = DeletionTime::Never;
        let risk = Risk::None;
        return ConsumerLag { state, next, records, bytes: Ok(0), age_ms: Ok(0), goes, risk };
    }
    let spot = || reader.spot.clone();
    let bytes = spot().map(|spot| outlook.bytes_from(next).saturating_sub(spot.position));
    let age_ms = spot().and_then(|spot| {
        if spot.timestamp <= TimestampMs::NONE {
            return Err("the record has no timestamp".into());
        }
        Ok(u64::try_from(now.0.saturating_sub(spot.timestamp.0)).unwrap_or(0))
    });
    let goes = outlook.goes(next);
    let risk = outlook.risk(next, &reader.reads);
    ConsumerLag { state, next, records, bytes, age_ms, goes, risk }
}

#[cfg(test)]
mod tests;
