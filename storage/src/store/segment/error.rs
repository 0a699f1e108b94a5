//! Errors of a segment's operations.

use std::{io, path::PathBuf, sync::Arc};

use walrus_types::{Offset, SegmentId, batch::BatchError};

use crate::wal::WalFailed;

/// Why the store has stopped for good. Reads still work.
///
/// No acknowledged batch is lost: the WAL keeps what is not in a segment file, and the next start
/// writes it again.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StoreFailed {
    /// The WAL could not be written.
    #[error(transparent)]
    Wal(#[from] WalFailed),
    /// A file of a segment could not be written or flushed. The page cache may differ from the
    /// disk.
    #[error(
        "{} could not be {doing}: {source}; the store has stopped, restart the process to recover \
         it",
        file.display()
    )]
    File {
        /// The file or directory.
        file: Arc<PathBuf>,
        /// The operation that failed, such as `written`.
        doing: &'static str,
        /// The error of the system.
        source: Arc<io::Error>,
    },
    /// The store was closed.
    #[error("the store was closed")]
    Closed,
    /// A thread of the store panicked, which is a bug.
    #[error("a thread of the store panicked; restart the process to recover it")]
    Panicked,
}

/// Why a batch was not appended. Nothing was written, and its `done` is not called.
#[derive(Debug, thiserror::Error)]
pub enum AppendError {
    /// The bytes are not exactly one batch.
    #[error("{segment}: the data is not exactly one record batch: {source}")]
    NotABatch {
        segment: SegmentId,
        /// The error of the check.
        source: BatchError,
    },
    /// The epoch in the batch is not the segment's.
    #[error("{segment}: the batch has the leader epoch {given}")]
    OtherEpoch {
        segment: SegmentId,
        /// The epoch in the batch.
        given: walrus_types::Epoch,
    },
    /// The batch does not begin at the segment's end.
    #[error("{segment}: the next offset is {expected}, the batch starts at {given}")]
    NotNext {
        segment: SegmentId,
        /// The segment's end.
        expected: Offset,
        /// The batch's base offset.
        given: Offset,
    },
    /// The segment is sealed.
    #[error("{segment} is sealed at {end}")]
    Sealed { segment: SegmentId, end: Offset },
    /// The files were pruned.
    #[error("{0} was pruned")]
    Pruned(SegmentId),
    /// Only the reserve of the disk is left, which is for pruning, seals and metadata. Appends work
    /// again when there is room.
    #[error("the disk is full up to its reserve; delete data or add space")]
    Full,
    /// Too many bytes wait to be written: wait for [`Store::room`](crate::store::Store::room) and
    /// try again.
    #[error("too much data in memory waits for the disk; try again")]
    Busy,
    /// The batch can never be appended.
    #[error("{segment}: a batch of {bytes} bytes is over the limit of {bytes_max}")]
    TooLarge {
        segment: SegmentId,
        /// The length of the batch.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
    /// The segment's end could not be read.
    #[error(transparent)]
    Unreadable(ReadError),
    /// The store has stopped for good.
    #[error(transparent)]
    Failed(#[from] StoreFailed),
}

impl From<ReadError> for AppendError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Pruned(segment) => Self::Pruned(segment),
            error => Self::Unreadable(error),
        }
    }
}

/// Why batches were not read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The batches on disk are damaged. The log is readable again at `to`; if `to` equals `from`,
    /// nothing after it is.
    #[error("{segment}: offsets {from} to {to} are damaged on disk; repair them from a replica")]
    Damaged {
        segment: SegmentId,
        /// The first offset that cannot be read.
        from: Offset,
        /// The first offset after it that can.
        to: Offset,
    },
    /// The offset lies before the segment.
    #[error("{segment} does not hold offset {given}")]
    Below {
        segment: SegmentId,
        /// The requested offset.
        given: Offset,
    },
    /// The files were pruned.
    #[error("{0} was pruned")]
    Pruned(SegmentId),
    /// The disk could not be read. A failed read never looks like an empty one.
    #[error("{segment}: reading failed: {source}")]
    Io {
        segment: SegmentId,
        /// The error of the system.
        source: io::Error,
    },
}

/// Why a segment was not sealed or truncated. It has not changed.
#[derive(Debug, thiserror::Error)]
pub enum CutError {
    /// The segment ends before the requested end: the missing batches must be fetched first.
    #[error("{segment} ends at {end}, before {given}")]
    Short {
        segment: SegmentId,
        end: Offset,
        /// The requested end.
        given: Offset,
    },
    /// The segment is sealed at another end.
    #[error("{segment} is sealed at {end}, not at {given}")]
    Sealed {
        segment: SegmentId,
        end: Offset,
        /// The requested end.
        given: Offset,
    },
    /// The requested end lies inside a batch.
    #[error("{segment}: {given} lies inside a batch, the next boundary is {boundary}")]
    InsideBatch {
        segment: SegmentId,
        /// The requested end.
        given: Offset,
        /// The end of that batch.
        boundary: Offset,
    },
    /// The WAL's queue is full; try again.
    #[error("the write-ahead log's queue is full; try again")]
    Busy,
    /// The place of the cut could not be read.
    #[error(transparent)]
    Unreadable(#[from] ReadError),
    /// The store has stopped for good.
    #[error(transparent)]
    Failed(#[from] StoreFailed),
}
