//! The status of deletions: what was freed, what is still in use, and what could not be deleted.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use walrus_types::SegmentId;

use super::{
    removal::Removal,
    segment::{Holder, Purpose, Segment},
};
use crate::disk::DiskFile;

/// The number of failed deletions that are listed to be repeated. The next start finds any others.
pub const LEFTOVERS_MAX: usize = 1_024;

/// The background writer as a holder.
const WRITER: Holder = Holder { purpose: Purpose::Write, whose: None, since: None };

/// A deletion that has failed, wholly or in part.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leftover {
    /// What was to be deleted.
    pub what: Removal,
    /// The time since it first failed.
    pub age: Duration,
    /// The last error.
    pub why: String,
}

/// A pruned segment that is still in use.
#[derive(Debug, Clone)]
pub struct PrunedHeld {
    /// The segment.
    pub id: SegmentId,
    /// The length of the log; `None` when there was none or it could not be read.
    pub bytes: Option<u64>,
    /// The time since it was pruned.
    pub age: Duration,
    /// The log is still open, so its disk space is not free yet.
    pub on_disk: bool,
    /// The named holders.
    pub holders: Vec<Holder>,
    /// The number of handles without a named holder.
    pub unnamed: usize,
}

/// The status of deletions.
#[derive(Debug, Clone, Default)]
pub struct DeletionStats {
    /// The number of logs that were deleted since the store was opened.
    pub freed_segments: u64,
    /// The bytes of these logs.
    pub freed_bytes: u64,
    /// Pruned segments that are still in use, the oldest first.
    pub held: Vec<PrunedHeld>,
    /// Deletions that have failed.
    pub leftovers: Vec<Leftover>,
}

#[derive(Debug, Default)]
pub(crate) struct Deletions {
    segments: AtomicU64,
    bytes: AtomicU64,
    pruned: Mutex<Vec<Pruned>>,
    leftovers: Mutex<BTreeMap<Removal, (Instant, String)>>,
}

/// A segment that was marked as pruned.
#[derive(Debug)]
pub(super) struct Pruned {
    pub(super) id: SegmentId,
    pub(super) bytes: Option<u64>,
    pub(super) at: Instant,
    pub(super) handle: Option<Weak<Segment>>,
    pub(super) log: Option<Weak<dyn DiskFile>>,
}

impl Pruned {
    fn is_on_disk(&self) -> bool {
        self.log.as_ref().is_some_and(|log| log.strong_count() > 0)
    }

    fn is_held(&self) -> bool {
        self.is_on_disk() || self.handle.as_ref().is_some_and(|handle| handle.strong_count() > 0)
    }

    fn look(&self, now: Instant) -> PrunedHeld {
        let handle = self.handle.as_ref().and_then(Weak::upgrade);
        let (mut holders, unnamed) = handle.as_ref().map_or_else(Default::default, |segment| {
            let (mut holders, mut named) = segment.named_holders();
            if segment.is_listed() {
                holders.push(WRITER);
                named += 1;
            }
            // The handle that `upgrade` returned does not count.
            (holders, (Arc::strong_count(segment) - 1).saturating_sub(named))
        });
        let on_disk = self.is_on_disk();
        if on_disk && holders.is_empty() && unnamed == 0 {
            // Readers hold the segment too. Only the writer holds a log alone, until it is flushed.
            holders.push(WRITER);
        }
        PrunedHeld {
            id: self.id,
            bytes: self.bytes,
            age: now.saturating_duration_since(self.at),
            on_disk,
            holders,
            unnamed,
        }
    }
}

impl Deletions {
    /// Adds segments that were marked as pruned.
    pub(super) fn pruned(&self, segments: impl IntoIterator<Item = Pruned>) {
        let mut pruned = self.pruned.lock();
        pruned.retain(Pruned::is_held);
        pruned.extend(segments.into_iter().filter(Pruned::is_held));
    }

    /// Sets the length of a pruned segment's log.
    pub(super) fn measured(&self, id: SegmentId, bytes: u64) {
        let mut pruned = self.pruned.lock();
        let own = |entry: &&mut Pruned| entry.id == id && entry.bytes.is_none();
        for entry in pruned.iter_mut().filter(own) {
            entry.bytes = Some(bytes);
        }
    }

    /// Counts deleted logs.
    pub(super) fn freed(&self, segments: u64, bytes: u64) {
        self.segments.fetch_add(segments, Ordering::Relaxed);
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Records the result of a deletion; `why` is its error.
    pub(super) fn outcome(&self, what: Removal, why: Option<String>) {
        let mut leftovers = self.leftovers.lock();
        match why {
            None => {
                leftovers.remove(&what);
            }
            Some(why) => {
                let is_full = leftovers.len() >= LEFTOVERS_MAX && !leftovers.contains_key(&what);
                if !is_full {
                    let (_since, last_error) =
                        leftovers.entry(what).or_insert_with(|| (Instant::now(), String::new()));
                    *last_error = why;
                }
            }
        }
    }

    pub(super) fn stats(&self) -> DeletionStats {
        let now = Instant::now();
        let mut pruned = self.pruned.lock();
        pruned.retain(Pruned::is_held);
        let held = pruned.iter().map(|entry| entry.look(now)).collect();
        drop(pruned);
        let leftovers = self.leftovers.lock();
        let leftover = |(what, (since, why)): (&Removal, &(Instant, String))| Leftover {
            what: *what,
            age: now.saturating_duration_since(*since),
            why: why.clone(),
        };
        DeletionStats {
            freed_segments: self.segments.load(Ordering::Relaxed),
            freed_bytes: self.bytes.load(Ordering::Relaxed),
            held,
            leftovers: leftovers.iter().map(leftover).collect(),
        }
    }
}
