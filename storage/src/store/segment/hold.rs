//! Who uses a segment: the status of a pruned segment names those that delay its deletion.
//!
//! Code that reads or writes a segment for a client or another node uses a [`Held`], which names
//! it. A plain handle delays the deletion too, and is counted as unnamed.

use std::{fmt, ops::Deref, sync::Arc, time::Instant};

use super::Segment;

/// The limit of named holders for each segment. Others are counted as unnamed.
pub const HOLDERS_MAX: usize = 16;

/// The client or node that a segment is held for. The text is formatted only when it is shown.
pub type HeldFor = Arc<dyn fmt::Display + Send + Sync>;

/// Why a segment is held.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// A client reads batches.
    Read,
    /// An offset or a timestamp is looked up.
    Lookup,
    /// Batches are copied to another node.
    Copy,
    /// The segment is repaired from another node.
    Repair,
    /// The background writer has not finished with it.
    Write,
}

/// One named user of a segment.
#[derive(Clone)]
pub struct Holder {
    pub purpose: Purpose,
    /// The client or node, where it is known.
    pub whose: Option<HeldFor>,
    /// The time since when it is held; `None` for the background writer.
    pub since: Option<Instant>,
}

/// The named holders of one segment. Clones of a [`Held`] share an entry.
#[derive(Default)]
pub(super) struct Holders {
    next: u64,
    named: Vec<Entry>,
}

struct Entry {
    number: u64,
    handles: usize,
    holder: Holder,
}

/// A segment handle with a named holder. Dropping it ends the hold.
pub struct Held {
    segment: Arc<Segment>,
    /// `None` when [`HOLDERS_MAX`] holders are named already.
    number: Option<u64>,
}

impl Segment {
    /// Returns a handle that names its holder.
    #[must_use]
    pub fn held_for(self: &Arc<Self>, purpose: Purpose, whose: Option<HeldFor>) -> Held {
        let mut holders = self.holders.lock();
        let number = (holders.named.len() < HOLDERS_MAX).then(|| {
            let number = holders.next;
            holders.next += 1;
            let holder = Holder { purpose, whose, since: Some(Instant::now()) };
            holders.named.push(Entry { number, handles: 1, holder });
            number
        });
        drop(holders);
        Held { segment: Arc::clone(self), number }
    }

    /// The named holders, and the number of their handles.
    pub(crate) fn named_holders(&self) -> (Vec<Holder>, usize) {
        let holders = self.holders.lock();
        let named = holders.named.iter().map(|entry| entry.holder.clone()).collect();
        (named, holders.named.iter().map(|entry| entry.handles).sum())
    }
}

impl Held {
    /// The plain handle of the segment.
    #[must_use]
    pub const fn segment(&self) -> &Arc<Segment> {
        &self.segment
    }
}

impl Deref for Held {
    type Target = Segment;

    fn deref(&self) -> &Segment {
        &self.segment
    }
}

impl Clone for Held {
    fn clone(&self) -> Self {
        if let Some(number) = self.number {
            let mut holders = self.segment.holders.lock();
            let own = holders.named.iter_mut().find(|entry| entry.number == number);
            own.expect("an entry stays while one of its handles is there").handles += 1;
        }
        Self { segment: Arc::clone(&self.segment), number: self.number }
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        let Some(number) = self.number else { return };
        let mut holders = self.segment.holders.lock();
        let own = holders.named.iter().position(|entry| entry.number == number);
        let own = own.expect("an entry stays while one of its handles is there");
        holders.named[own].handles -= 1;
        if holders.named[own].handles == 0 {
            holders.named.swap_remove(own);
        }
    }
}

impl fmt::Debug for Held {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Held").field("id", &self.segment.id()).finish_non_exhaustive()
    }
}

impl fmt::Debug for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let whose = self.whose.as_ref().map(ToString::to_string);
        f.debug_struct("Holder").field("purpose", &self.purpose).field("whose", &whose).finish()
    }
}
