//! Why an append was not acknowledged, and whether its batch is stored.
//!
//! Producers act on the difference: they may send a batch that is "not stored" again as new
//! records, or report it as lost. So the error code follows from [`AppendFailure::stored`] and
//! never claims more than is known. `docs/kafka-errors.md` lists Kafka's codes.

use walrus_types::planted;

use crate::{AppendRefusal, SequenceError};

/// Whether a batch is in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stored {
    /// It is not and will not be.
    No,
    /// It may be in the log already, or later.
    Maybe,
    /// It is, and it will be committed.
    Yes,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AppendFailure {
    #[error("this node is not the leader of the partition")]
    NotLeader,
    /// The batch was appended, and then another node became the leader.
    #[error(
        "the leader changed before the batch was committed; the batch may be stored: send it again with the same sequence number"
    )]
    Overtaken,
    /// Neither the controller nor enough replicas responded recently, so another node may be the
    /// leader.
    #[error(
        "the leader of the partition has no lease: neither the controller nor enough replicas respond"
    )]
    NoLease,
    #[error("the topic was deleted")]
    Deleted,
    #[error("this cluster is read-only: it serves the records of another one from its bucket")]
    ReadOnly,
    #[error("the topic is a mirror: only its link writes to it, until walrusctl link promote")]
    Mirror,
    /// `acks=all` needs more live replicas.
    #[error("not enough replicas: {live} alive, min.insync.replicas={min_insync}")]
    NotEnoughReplicas { live: usize, min_insync: usize },
    /// `acks=all`, and the batch was carried over into a segment that has fewer replicas than
    /// `min.insync.replicas`.
    #[error(
        "the batch is stored on fewer replicas than min.insync.replicas; a retry does not store it twice"
    )]
    TooFewCopiesAfterAppend,
    /// The producer epoch or the sequence number is wrong.
    #[error(transparent)]
    Sequence(#[from] SequenceError),
    /// The coordinator could not be asked, or a marker came after its answer.
    #[error(
        "the transaction coordinator has not confirmed the transaction of this batch; try again"
    )]
    Unverified,
    /// The producer is unknown, and earlier batches of it may still come.
    #[error(
        "the partition has no earlier batch of this producer; send all unacknowledged batches again"
    )]
    NotFirst,
    /// The disk's reserve is reached. The node accepts records again when there is space.
    #[error("the disk of the leader is full; it accepts records again when there is free space")]
    DiskFull,
    #[error(
        "the batch has {bytes} bytes, and a file of this node's write-ahead log has room for \
         {bytes_max}. An existing log keeps its size, so replace the node by one with a larger \
         storage.wal-ring-bytes; the default has room for any batch"
    )]
    TooLarge { bytes: usize, bytes_max: usize },
    /// A queue is full.
    #[error("the partition has too many unfinished requests; try again")]
    Busy,
    /// The log of this node has failed for good.
    #[error("the log of the leader failed, and the batch may be stored: {0}")]
    Storage(String),
    /// The result is not known within the request's timeout.
    #[error("request timed out; the batch may still be committed")]
    Unknown,
}

impl AppendFailure {
    pub fn stored(&self) -> Stored {
        match self {
            Self::NotLeader
            | Self::NoLease
            // A stored batch was deleted with the topic.
            | Self::Deleted
            | Self::ReadOnly | Self::Mirror
            | Self::NotEnoughReplicas { .. }
            | Self::DiskFull
            | Self::TooLarge { .. }
            | Self::Busy
            | Self::Unverified
            | Self::NotFirst
            | Self::Sequence(
                SequenceError::InvalidEpoch { .. }
                | SequenceError::OutOfOrder { .. }
                | SequenceError::Malformed { .. }
                | SequenceError::OutsideTransaction { .. }
                | SequenceError::CoordinatorFenced { .. },
            ) => Stored::No,
            // A batch that arrived after the failure is not stored, but it may be the retry of one
            // that was in progress.
            Self::Storage(_) | Self::Overtaken | Self::Unknown
                if planted::is("unknown-called-not-stored") =>
            {
                Stored::No
            }
            Self::Storage(_) | Self::Overtaken | Self::Unknown => Stored::Maybe,
            Self::TooFewCopiesAfterAppend
            | Self::Sequence(SequenceError::DuplicateOld { .. }) => Stored::Yes,
        }
    }

    /// Whether the same batch may succeed later, on this or another node.
    pub const fn is_retriable(&self) -> bool {
        match self {
            Self::NotLeader
            | Self::Overtaken
            | Self::NoLease
            | Self::NotEnoughReplicas { .. }
            | Self::TooFewCopiesAfterAppend
            | Self::DiskFull
            | Self::Busy
            | Self::Unverified
            | Self::NotFirst
            | Self::Storage(_)
            | Self::Unknown => true,
            Self::Deleted
            | Self::ReadOnly
            | Self::Mirror
            | Self::Sequence(_)
            | Self::TooLarge { .. } => false,
        }
    }
}

impl From<AppendRefusal> for AppendFailure {
    fn from(refusal: AppendRefusal) -> Self {
        match refusal {
            AppendRefusal::Fenced(_) => Self::NotLeader,
            AppendRefusal::NotEnoughReplicas { live, min_insync } => {
                Self::NotEnoughReplicas { live, min_insync }
            }
            AppendRefusal::TooFarAhead
            | AppendRefusal::TooManyParked
            | AppendRefusal::NotReady
            | AppendRefusal::TooManyTransactions => Self::Busy,
            AppendRefusal::Mirror => Self::Mirror,
            AppendRefusal::Unverified => Self::Unverified,
            AppendRefusal::NotFirst => Self::NotFirst,
            AppendRefusal::Sequence(error) => Self::Sequence(error),
        }
    }
}
