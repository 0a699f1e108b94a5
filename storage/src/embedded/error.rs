//! Errors of the embedded log.

use std::{io, path::PathBuf};

use crate::{
    store::{
        RemoveError, StoreOpenError,
        segment::{AppendError, CutError, ReadError, StateError, StoreFailed},
    },
    wal::WalFailed,
};

/// Why an operation of the embedded log failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum WalrusError {
    /// A setting or the disk prevents opening.
    #[error(transparent)]
    Open(#[from] StoreOpenError),
    /// Another process, or another [`Walrus`](super::Walrus) of this one, has this directory open.
    #[error("the log in {} is open already; close it there first", .0.display())]
    InUse(PathBuf),
    /// The files of a topic could not be listed.
    #[error("cannot list the files of a topic: {0}")]
    List(#[source] io::Error),
    /// The entries were not appended. Try again when the disk is busy or full.
    #[error(transparent)]
    Append(AppendError),
    /// A batch without entries.
    #[error("a batch needs at least one entry")]
    EmptyBatch,
    /// The entry or batch can never be appended with these settings.
    #[error("{bytes} bytes are too large for one append, the limit is {bytes_max}")]
    TooLarge {
        /// The size of the entries, with 32 bytes for each and 61 for the batch.
        bytes: usize,
        /// The limit: 32 MiB, or what a file of the write-ahead log holds.
        bytes_max: usize,
    },
    /// Entries could not be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The topic's file holds a record that this library has not written.
    #[error("the record at offset {0} was not written by this library")]
    NotAnEntry(i64),
    /// A full file could not be closed.
    #[error(transparent)]
    Roll(#[from] CutError),
    /// The cursor could not be saved.
    #[error(transparent)]
    Cursor(#[from] StateError),
    /// Files could not be deleted.
    #[error(transparent)]
    Prune(#[from] RemoveError),
    /// The log has stopped for good: the disk failed, or it was closed. Open it again. Entries
    /// whose append returned this may or may not be stored.
    #[error(transparent)]
    Failed(#[from] StoreFailed),
}

impl From<AppendError> for WalrusError {
    fn from(error: AppendError) -> Self {
        match error {
            AppendError::Failed(failed) => Self::Failed(failed),
            AppendError::TooLarge { bytes, bytes_max, .. } => Self::TooLarge { bytes, bytes_max },
            error => Self::Append(error),
        }
    }
}

impl From<WalFailed> for WalrusError {
    fn from(failed: WalFailed) -> Self {
        Self::Failed(failed.into())
    }
}
