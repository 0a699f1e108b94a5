//! The interface of kept files, which only 0.4.0 had. It stays so that programs compile, and has no
//! effect. To write less, use [larger batches](Store::set_direct_writes), or put the write-ahead log
//! on [another device](Store::open_apart).

#![expect(deprecated, reason = "the deprecated items refer to each other")]

use std::{io, sync::Arc};

use walrus_types::TopicId;

use super::{Store, StoreDriver, Stores};

/// Chose which files of the write-ahead log were kept. All values now mean `Never`.
#[deprecated(since = "0.5.0", note = "a store keeps no files of its write-ahead log")]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Keeping {
    #[default]
    Never,
    WhenHot,
    Always,
}

/// Chose the topics whose batches stayed in kept files. It is never called.
#[deprecated(since = "0.5.0", note = "a store keeps no files of its write-ahead log")]
pub type KeptTopics = Arc<dyn Fn(TopicId) -> bool + Send + Sync>;

/// The figures of kept files. All are 0.
#[deprecated(since = "0.5.0", note = "a store keeps no files of its write-ahead log")]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct KeptStats {
    pub files: u64,
    pub bytes: u64,
    pub dead_bytes: u64,
    pub written_once_bytes: u64,
    pub copied_out_bytes: u64,
}

impl Store {
    /// Does nothing.
    #[deprecated(since = "0.5.0", note = "use `set_direct_writes` or `open_apart` to write less")]
    pub fn set_keeping(&self, _keeping: Keeping, _topics: KeptTopics) {}

    /// Returns zeros.
    #[deprecated(since = "0.5.0", note = "`left_files` lists the kept files that remain")]
    #[must_use]
    pub fn kept_stats(&self) -> KeptStats {
        KeptStats::default()
    }
}

impl Stores {
    /// Does nothing.
    #[deprecated(since = "0.5.0", note = "use `set_direct_writes` to write less")]
    pub fn set_keeping(&self, _keeping: Keeping, _topics: &KeptTopics) {}

    /// Returns zeros.
    #[deprecated(since = "0.5.0", note = "`Store::left_files` lists the kept files that remain")]
    #[must_use]
    pub fn kept_stats(&self) -> KeptStats {
        KeptStats::default()
    }
}

impl StoreDriver {
    /// Does nothing.
    #[deprecated(since = "0.5.0", note = "a store keeps no files of its write-ahead log")]
    pub fn offer_kept_file(&mut self) {}

    /// Does nothing.
    #[deprecated(since = "0.5.0", note = "the log moves to its next file when a file is full")]
    pub fn end_turn(&mut self) {}

    /// Does nothing, and returns that no step is left.
    ///
    /// # Errors
    /// Never.
    #[deprecated(since = "0.5.0", note = "a store keeps no files of its write-ahead log")]
    pub fn reclaim(&mut self) -> io::Result<bool> {
        Ok(false)
    }
}
