//! An embedded log on top of the store: named topics, each with one cursor for reading.
//!
//! ```no_run
//! use walrus_storage::{FsyncSchedule, ReadConsistency, Walrus};
//!
//! # fn main() -> Result<(), walrus_storage::WalrusError> {
//! let log = Walrus::builder()
//!     .data_dir("/var/lib/app")
//!     .key("orders")
//!     .consistency(ReadConsistency::AtLeastOnce { persist_every: 100 })
//!     .fsync_schedule(FsyncSchedule::SyncEach)
//!     .open()?;
//! let offset = log.append_for_topic("created", b"order 7")?;
//! log.batch_append_for_topic("created", &[b"order 8", b"order 9"])?;
//! while let Some(entry) = log.read_next("created", true)? {
//!     println!("{}: {} bytes", entry.offset, entry.data.len());
//! }
//! # assert_eq!(offset, 0);
//! log.close()
//! # }
//! ```
//!
//! A topic is created by its first use. An append returns the entry's offset. A batch is atomic:
//! after a crash all of its entries are there or none. A read with `checkpoint` moves the cursor
//! behind the entry; [`ReadConsistency`] says when that survives a restart. Entries stay on disk
//! until [`Walrus::prune_read`] deletes files in front of the cursor.
//!
//! `builder.rs` has the settings, `topic.rs` one topic, `record.rs` the bytes of an entry.

mod builder;
mod error;
mod record;
mod topic;

use std::{collections::HashMap, fs::File, sync::Arc};

use bytes::Bytes;
use parking_lot::Mutex;
use uuid::Uuid;
use walrus_types::{TopicId, hash::hash_128};

use self::{builder::Options, topic::Topic};
pub use self::{
    builder::{FsyncSchedule, ReadConsistency, WalrusBuilder},
    error::WalrusError,
};
use crate::store::Store;

/// One entry of a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// Its number in the topic. The first entry of a topic has 0, each next one 1 more.
    pub offset: u64,
    /// The bytes that were appended. A clone shares them.
    pub data: Bytes,
}

/// An embedded log. See the [module](self).
///
/// All methods take `&self`: threads share a log by reference or in an [`Arc`].
#[derive(Debug)]
pub struct Walrus {
    store: Store,
    options: Options,
    topics: Mutex<HashMap<String, Arc<Topic>>>,
    /// The directory's lock. The last field, so that it is released when the store has ended.
    _lock: Option<File>,
}

impl Walrus {
    /// The default settings, to be changed and opened.
    #[must_use]
    pub fn builder() -> WalrusBuilder {
        WalrusBuilder::default()
    }

    /// Appends one entry and returns its offset.
    ///
    /// # Errors
    /// [`WalrusError`]. After [`WalrusError::Failed`] the entry may or may not be stored; after
    /// any other error it is not.
    pub fn append_for_topic(&self, topic: &str, data: &[u8]) -> Result<u64, WalrusError> {
        self.topic(topic)?.append(&self.store, &[data])
    }

    /// Appends several entries atomically and returns the offset of the first.
    ///
    /// # Errors
    /// As [`Walrus::append_for_topic`]; [`WalrusError::EmptyBatch`] when there are none.
    pub fn batch_append_for_topic(
        &self,
        topic: &str,
        entries: &[&[u8]],
    ) -> Result<u64, WalrusError> {
        self.topic(topic)?.append(&self.store, entries)
    }

    /// Returns the entry at the cursor, `None` when there is none that is flushed to disk. With
    /// `checkpoint` the cursor moves behind it.
    ///
    /// # Errors
    /// [`WalrusError`]; the cursor has not moved, unless saving it failed.
    pub fn read_next(&self, topic: &str, checkpoint: bool) -> Result<Option<Entry>, WalrusError> {
        let mut entries = self.topic(topic)?.read(&self.store, 1, 1, checkpoint)?;
        Ok(entries.pop())
    }

    /// As [`Walrus::read_next`] for as many entries as fit in `bytes_max`, and at least one.
    ///
    /// # Errors
    /// As [`Walrus::read_next`].
    pub fn batch_read_for_topic(
        &self,
        topic: &str,
        bytes_max: usize,
        checkpoint: bool,
    ) -> Result<Vec<Entry>, WalrusError> {
        self.topic(topic)?.read(&self.store, bytes_max, usize::MAX, checkpoint)
    }

    /// The number of entries between the cursor and the last one that is flushed to disk.
    ///
    /// # Errors
    /// [`WalrusError`], when the topic cannot be opened.
    pub fn get_topic_entry_count(&self, topic: &str) -> Result<u64, WalrusError> {
        Ok(self.topic(topic)?.unread())
    }

    /// Deletes the topic's files that lie wholly in front of the cursor, and returns how many.
    /// The file that takes appends stays.
    ///
    /// # Errors
    /// [`WalrusError`]; files that could not be deleted stay on disk.
    pub fn prune_read(&self, topic: &str) -> Result<usize, WalrusError> {
        self.topic(topic)?.prune_read(&self.store)
    }

    /// Saves all cursors, flushes everything and ends. Without it nothing that was flushed is
    /// lost, but the next start takes longer.
    ///
    /// # Errors
    /// What could not be made durable.
    pub fn close(self) -> Result<(), WalrusError> {
        let mut topics: Vec<_> = self.topics.into_inner().into_iter().collect();
        topics.sort_by(|(one, _), (other, _)| one.cmp(other));
        for (_, topic) in topics {
            topic.save_cursor_if_moved()?;
        }
        Ok(self.store.close()?)
    }

    fn topic(&self, name: &str) -> Result<Arc<Topic>, WalrusError> {
        let mut topics = self.topics.lock();
        if let Some(topic) = topics.get(name) {
            return Ok(Arc::clone(topic));
        }
        let id = TopicId(Uuid::from_u128(hash_128(name.as_bytes())));
        let topic = Arc::new(Topic::open(&self.store, id, self.options)?);
        topics.insert(name.to_owned(), Arc::clone(&topic));
        Ok(topic)
    }
}
