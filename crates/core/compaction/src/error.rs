//! The errors of a run.

use walrus_types::{Offset, batch::BatchError};
use walrus_wire::records::RecordsError;

/// Why records could not be compacted. The segments are unchanged.
#[derive(Debug, thiserror::Error)]
pub enum CompactionError {
    #[error("a scratch file for sorting keys failed: {0}")]
    Scratch(#[from] std::io::Error),
    #[error(transparent)]
    Batch(#[from] BatchError),
    /// Produce does not look into compressed batches of topics that are not compacted.
    #[error(
        "the batch at offset {0} cannot be decoded ({1}): delete the records up to it, or set \
         cleanup.policy=delete"
    )]
    Records(Offset, RecordsError),
    #[error(
        "the records of the batch at offset {0} are not in the order of their offsets: delete the \
         records up to it, or set cleanup.policy=delete"
    )]
    Unordered(Offset),
}
