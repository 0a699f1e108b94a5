//! A batch on its way into the log, and the outcome of its append.

use bytes::BytesMut;
use tokio::time::Instant;
use walrus_replication::AppendFailure;
use walrus_types::{Offset, TimestampMs, batch::BatchHeader};

/// A checked batch, into which the leader can write offsets.
#[derive(Debug)]
pub struct Prepared {
    pub header: BatchHeader,
    /// Exactly one batch. It may share its buffer with the other batches of a request.
    pub bytes: BytesMut,
    /// Whether the broker set the timestamps (`LogAppendTime`).
    pub stamped: bool,
}

impl Prepared {
    /// A batch that this broker has built.
    ///
    /// # Panics
    /// When it is not a batch.
    pub fn own(batch: &[u8]) -> Self {
        let header = BatchHeader::parse(batch).expect("the broker builds whole batches");
        Self { header, bytes: BytesMut::from(batch), stamped: false }
    }

    /// Copies the batch, so that it does not keep its whole request in memory while it waits.
    #[must_use]
    pub fn detached(self) -> Self {
        Self { bytes: BytesMut::from(&self.bytes[..]), ..self }
    }
}

/// The position of an appended batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Appended {
    pub base: Offset,
    /// The broker's timestamp, or [`TimestampMs::NONE`] under `CreateTime`.
    pub log_append_time: TimestampMs,
    pub log_start: Offset,
    /// When the leader had flushed it, if it then had to wait for the high watermark.
    pub flushed_at: Option<Instant>,
}

pub type Outcome = Result<Appended, AppendFailure>;

impl Appended {
    #[cfg(test)]
    pub(super) fn at(base: Offset) -> Self {
        Self { base, log_append_time: TimestampMs::NONE, log_start: Offset::ZERO, flushed_at: None }
    }
}
