//! A batch on its way into the log, and the outcome of its append.

use bytes::BytesMut;
use tokio::{sync::oneshot, time::Instant};
use walrus_replication::AppendFailure;
use walrus_types::{Offset, TimestampMs, batch::BatchHeader};

/// A checked batch in a buffer of its own, so that the leader can write offsets into it.
#[derive(Debug)]
pub struct Prepared {
    pub header: BatchHeader,
    /// Exactly one batch.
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

/// Returns the outcome of an append, at once or later.
#[derive(Debug)]
pub struct Receipt {
    answer: oneshot::Receiver<Outcome>,
    /// Set when [`Receipt::refusal`] has already received the outcome.
    known: Option<Outcome>,
}

pub type Outcome = Result<Appended, AppendFailure>;

impl Receipt {
    pub(super) const fn new(answer: oneshot::Receiver<Outcome>) -> Self {
        Self { answer, known: None }
    }

    /// Waits for the outcome until `deadline`.
    ///
    /// # Errors
    /// [`AppendFailure::Unknown`] after the deadline: the batch may still be committed.
    pub async fn wait(mut self, deadline: Instant) -> Outcome {
        // An outcome that is already there counts even with a deadline of zero.
        self.look();
        if let Some(outcome) = self.known {
            return outcome;
        }
        match tokio::time::timeout_at(deadline, self.answer).await {
            Ok(Ok(outcome)) => outcome,
            // The partition was dropped, or the deadline has passed.
            Ok(Err(_)) | Err(_) => Err(AppendFailure::Unknown),
        }
    }

    /// Waits for the outcome without a deadline.
    ///
    /// # Errors
    /// [`AppendFailure::Unknown`] when the partition was dropped.
    pub async fn outcome(self) -> Outcome {
        match self.known {
            Some(outcome) => outcome,
            None => self.answer.await.unwrap_or(Err(AppendFailure::Unknown)),
        }
    }

    /// The error, if the append was refused at once.
    pub fn refusal(&mut self) -> Option<&AppendFailure> {
        self.look();
        self.known.as_ref()?.as_ref().err()
    }

    fn look(&mut self) {
        if self.known.is_none() {
            self.known = self.answer.try_recv().ok();
        }
    }
}

impl Appended {
    #[cfg(test)]
    pub(super) fn at(base: Offset) -> Self {
        Self { base, log_append_time: TimestampMs::NONE, log_start: Offset::ZERO, flushed_at: None }
    }
}
