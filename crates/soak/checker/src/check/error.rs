//! Why a history cannot be checked. This is different from a failed check.

use std::{io, path::PathBuf};

/// Why there is no verdict.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A file cannot be read.
    #[error("cannot read {name}: {why}")]
    Read { name: String, why: io::Error },
    /// A line is not a valid entry.
    #[error("{name}, line {line}: {why}")]
    Entry {
        name: String,
        /// The line, from 1.
        line: u64,
        why: String,
    },
    /// The temporary directory cannot be used.
    #[error(
        "cannot sort in the temporary directory {}: {why}; set TMPDIR to use another one",
        .folder.display()
    )]
    Folder { folder: PathBuf, why: io::Error },
}

/// Why an entry was refused.
#[derive(Debug)]
pub(super) enum Refusal {
    Entry(EntryError),
    /// It cannot be stored.
    Folder(io::Error),
}

/// Why an entry is impossible: it contradicts itself, or earlier entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum EntryError {
    #[error("{kind} {id} is declared twice: was a file given twice?")]
    DeclaredTwice { kind: &'static str, id: u64 },
    #[error("{kind} {id} is not declared before this line: is the start of the file missing?")]
    Undeclared { kind: &'static str, id: u64 },
    #[error("more than {max} {kind}: they do not fit in memory")]
    TooMany { kind: &'static str, max: usize },
    #[error("no writer sends record {seq}, or {count} at once")]
    Span { seq: u64, count: u64 },
    #[error("{0} is not an offset")]
    Offset(i64),
}

impl From<EntryError> for Refusal {
    fn from(why: EntryError) -> Self {
        Self::Entry(why)
    }
}

impl From<io::Error> for Refusal {
    fn from(why: io::Error) -> Self {
        Self::Folder(why)
    }
}
