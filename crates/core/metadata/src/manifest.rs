//! The part of a chain that only the bucket has leaves the metadata.
//!
//! [`FOLDED`] successive segments become one entry, whose object is a *manifest* that lists them.
//! Such entries are folded again, so a chain of any length has a few dozen entries.
//!
//! ```text
//!  [1] [1] [16] [256] [4096] [4096] [256] [16] [16] [1] [local] [open]     segments of each entry
//!   ^ the oldest entry is unfolded, so that retention sees segments
//! ```
//!
//! An entry has the key of its first segment, the end of its last one, their bytes and their
//! greatest timestamp. Readers [unfold](Chain::unfold) it in a clone of the chain.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use walrus_types::TopicPartition;

use crate::{
    bucket::Archived,
    partition::Chain,
    segment::{Digest, Reason, Sealed, SegmentKey},
};

/// The entries that a manifest lists.
pub const FOLDED: usize = 16;

/// One step of [`BucketChange::Refold`](crate::BucketChange::Refold).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Refold {
    /// The bucket has the manifest of this entry, which replaces those that it lists.
    Fold(TopicPartition, Archived),
    /// The content of a manifest replaces its entry.
    Unfold(TopicPartition, Vec<Archived>),
}

impl Reason {
    /// 0 for a segment, 1 for a manifest of segments, 2 for a manifest of those, and so on.
    pub const fn depth(self) -> u8 {
        if let Self::Folded { depth } = self { depth } else { 0 }
    }
}

impl Sealed {
    /// Whether this entry stands for the segments of a manifest.
    pub const fn is_folded(&self) -> bool {
        self.reason.depth() > 0
    }

    /// The number of segments that this entry stands for.
    pub fn segments(&self) -> usize {
        FOLDED.saturating_pow(self.reason.depth().into())
    }

    /// `None` unless the bucket has it.
    pub fn archived(&self, key: SegmentKey) -> Option<Archived> {
        let Self { end, bytes, max_timestamp, leader, reason, folder, .. } = *self;
        if folder == 0 {
            return None;
        }
        let digest = self.digest?;
        Some(Archived { key, end, bytes, max_timestamp, leader, reason, digest, folder })
    }
}

impl Archived {
    /// The entry for a manifest, if one can list these.
    pub fn folded(listed: &[Self], digest: Digest, folder: u8) -> Option<Self> {
        let [first, .., last] = <&[Self; FOLDED]>::try_from(listed).ok()?;
        let fits = |entry: &Self| {
            entry.reason.depth() == first.reason.depth()
                && entry.key.base < entry.end
                && entry.key.revision == 0
                && entry.folder > 0
        };
        let follows =
            |two: &[Self]| two[0].end == two[1].key.base && two[0].key.epoch < two[1].key.epoch;
        if !listed.iter().all(fits) || !listed.windows(2).all(follows) {
            return None;
        }
        Some(Self {
            end: last.end,
            bytes: listed.iter().map(|entry| entry.bytes).try_fold(0, u64::checked_add)?,
            max_timestamp: listed.iter().map(|entry| entry.max_timestamp).max()?,
            reason: Reason::Folded { depth: first.reason.depth().checked_add(1)? },
            digest,
            folder,
            ..*first
        })
    }

    /// As an entry of a chain.
    pub fn sealed(&self) -> Sealed {
        let Self { end, bytes, max_timestamp, leader, reason, digest, folder, .. } = *self;
        let replicas = Arc::default();
        let digest = Some(digest);
        Sealed { end, bytes, max_timestamp, replicas, leader, reason, digest, folder }
    }

    fn stands_for(&self, listed: &[Self]) -> bool {
        Self::folded(listed, self.digest, self.folder) == Some(*self)
    }
}

impl Chain {
    /// The entries before the first one with a replica. Only these are ever folded.
    pub fn remote(&self) -> impl Iterator<Item = (&SegmentKey, &Sealed)> {
        self.sealed.iter().take_while(|(_, sealed)| sealed.replicas.is_empty())
    }

    /// The contents of the manifests that should be written now.
    pub fn foldable(&self) -> impl Iterator<Item = Vec<Archived>> {
        // Retention needs the oldest segment, and the next leader the newest.
        let inner = self.remote().skip(1).filter(|(_, sealed)| sealed.end < self.open.key.base);
        let mut row: Vec<Archived> = Vec::new();
        inner.filter_map(move |(key, sealed)| {
            // Consumers learn of a loss from the entries on both sides of it.
            let goes_on = |last: &Archived| {
                last.end == key.base
                    && last.reason.depth() == sealed.reason.depth()
                    && !self.is_lost_between(last.key, *key)
            };
            if !row.last().is_some_and(goes_on) {
                row.clear();
            }
            if let Some(archived) = sealed.archived(*key)
                && key.revision == 0
                && archived.reason != Reason::Unsafe
            {
                row.push(archived);
            }
            (row.len() == FOLDED).then(|| std::mem::take(&mut row))
        })
    }

    /// Replaces the entries that `entry` stands for; `None` if the chain has others.
    pub(crate) fn fold(&mut self, entry: &Archived) -> Option<()> {
        let at = |base| {
            let (key, sealed) = self.sealed.last_where(|key| key.base <= base)?;
            if sealed.replicas.is_empty() { sealed.archived(*key) } else { None }
        };
        let listed = std::iter::successors(at(entry.key.base), |before| at(before.end));
        let listed: Vec<Archived> = listed.take(FOLDED).collect();
        if !entry.stands_for(&listed) {
            return None;
        }
        for archived in &listed {
            self.sealed.remove(&archived.key);
        }
        self.sealed.insert(entry.key, entry.sealed());
        Some(())
    }

    /// Replaces an entry by what its manifest lists; `None` if no entry stands for that.
    #[must_use]
    pub fn unfold(&mut self, listed: &[Archived]) -> Option<()> {
        let first = listed.first()?.key;
        let last = listed.last()?.key;
        let entry = self.sealed.get(&first)?.archived(first)?;
        let is_older = last.epoch < self.segment_at(entry.end)?.key().epoch
            && listed.iter().all(|archived| archived.folder <= entry.folder);
        if !is_older || !entry.stands_for(listed) {
            return None;
        }
        for archived in listed {
            self.sealed.insert(archived.key, archived.sealed());
        }
        self.prune(self.log_start);
        Some(())
    }
}
