//! Decides what is deleted from the bucket. All times are those of the store, so the clock of a node
//! deletes nothing.
//!
//! A restore to any time of the window must find its objects. So an object stays while a snapshot or
//! the current metadata has its segment, and while it is younger than the window or than a snapshot.
//! No manifest is read: a folded entry keeps all that can be listed in its offsets.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use walrus_metadata::{Chain, Metadata, Segment};
use walrus_types::{Offset, TimestampMs, TopicId, TopicPartition, planted};

use crate::names::{Object, ObjectName, owners};

/// The window is divided into this many parts. All snapshots of the newest part stay, and one of each
/// other part.
const PARTS: i64 = 24;

/// The time for which deleted records can be restored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Window {
    pub now: TimestampMs,
    pub length_ms: i64,
}

impl Window {
    /// Whether a restore to the time `at` is possible.
    pub const fn has(self, at: TimestampMs) -> bool {
        self.now.0.saturating_sub(at.0) <= self.length_ms
    }

    /// The indexes of the snapshots that go. `written` has their times, oldest first. The newest one
    /// before the window stays, because a restore to the window's start begins with it.
    pub fn old_snapshots(self, written: &[TimestampMs]) -> Vec<usize> {
        let mut old = Vec::new();
        for (index, pair) in written.windows(2).enumerate() {
            let at = pair[0];
            let next = pair[1];
            // The oldest snapshot is never thinned out, so the window keeps its start.
            let is_thinned_out = index > 0 && self.has(at) && self.are_in_one_old_part(at, next);
            if !self.has(next) || is_thinned_out {
                old.push(index);
            }
        }
        old
    }

    /// Whether two times are in the same part of the window, which is not the newest one.
    fn are_in_one_old_part(self, earlier: TimestampMs, later: TimestampMs) -> bool {
        let part_ms = (self.length_ms / PARTS).max(1);
        let is_old = self.now.0.saturating_sub(later.0) > part_ms;
        is_old && earlier.0 / part_ms == later.0 / part_ms
    }
}

/// What names an object, and so keeps it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Keeper {
    /// A snapshot in the bucket. It does not keep the objects of a purged topic.
    Snapshot,
    /// The current metadata.
    Cluster,
}

/// One round of deletions. It begins with all objects that are old enough, and keeps those that a
/// snapshot or the current metadata needs.
#[derive(Debug, Default)]
pub struct Sweep {
    /// The objects that may go, each with whether its topic was purged.
    objects: BTreeMap<ObjectName, bool>,
    /// The metadata of the last [`Sweep::take`].
    seen: Metadata,
}

impl Sweep {
    /// `objects` has the time of each upload, and `oldest_snapshot` that of the oldest snapshot in
    /// the bucket.
    pub fn new(
        objects: impl Iterator<Item = (ObjectName, TimestampMs)>,
        window: Window,
        oldest_snapshot: TimestampMs,
        purged: &BTreeSet<TopicId>,
    ) -> Self {
        let mut sweep = Self::default();
        for (name, at) in objects {
            let is_purged = purged.contains(&name.segment.partition.topic);
            let is_young = window.has(at) || at >= oldest_snapshot;
            if is_purged || !is_young || planted::is("young-objects-swept") {
                sweep.objects.insert(name, is_purged);
            }
        }
        sweep
    }

    /// Whether a snapshot could still keep an object.
    pub fn needs_snapshots(&self) -> bool {
        self.objects.values().any(|is_purged| !is_purged) && !planted::is("snapshots-not-read")
    }

    /// Keeps what a snapshot in the bucket has, unless it is purged.
    pub fn keep_of_snapshot(&mut self, snapshot: &Metadata) {
        for (id, chain) in snapshot.partitions() {
            self.keep(snapshot, id, chain, Keeper::Snapshot);
        }
    }

    /// Takes up to `count` objects to delete now. `current` is the newest metadata.
    pub fn take(&mut self, current: &Metadata, count: usize) -> Vec<ObjectName> {
        let seen = std::mem::replace(&mut self.seen, current.clone());
        for (id, chain) in current.partitions() {
            // An unchanged chain has kept its objects in an earlier call.
            if !seen.partition(id).is_some_and(|old| Arc::ptr_eq(old, chain)) {
                self.keep(current, id, chain, Keeper::Cluster);
            }
        }
        std::iter::from_fn(|| self.objects.pop_first()).take(count).map(|(name, _)| name).collect()
    }

    /// Takes the objects that a chain needs out of the sweep.
    fn keep(&mut self, metadata: &Metadata, id: TopicPartition, chain: &Chain, keeper: Keeper) {
        let Some(bucket) = metadata.bucket() else { return };
        let start = chain.chain().next().map_or(Offset::ZERO, |first| first.key().base);
        let stays = |name: &ObjectName, is_purged: &mut bool| {
            (keeper == Keeper::Cluster || !*is_purged) && is_needed(metadata, id, chain, name)
        };
        for &folder in &bucket.folders {
            for topic in owners(id, chain) {
                let owner = TopicPartition { topic, ..id };
                let first = ObjectName::first(folder, owner, start);
                let end = ObjectName::first(folder, owner, Offset(i64::MAX));
                self.objects.extract_if(first..end, stays).for_each(drop);
            }
        }
    }
}

/// Whether the chain records an object, or may do so later.
fn is_needed(metadata: &Metadata, id: TopicPartition, chain: &Chain, name: &ObjectName) -> bool {
    let Some(segment) = chain.segment_at(name.segment.base) else { return false };
    if let Segment::Sealed(key, sealed) = segment {
        // A manifest may be written again and recorded while its first segment is in the chain.
        if sealed.is_folded() || name.is_manifest() {
            return name.may_be_listed(id, chain);
        }
        let recorded = Object::in_chain(metadata, id, chain, key, sealed);
        if recorded.is_some_and(|object| object.name == *name) {
            return true;
        }
    }
    // An upload that is not recorded yet may be repeated and recorded at any moment.
    segment.key().of(id) == name.segment
        && Some(name.folder) == metadata.cluster()
        && !planted::is("unrecorded-upload-swept")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn snapshots_are_thinned_out_and_the_start_of_the_window_keeps_one() {
        let window = Window { now: TimestampMs(1000), length_ms: 240 };
        for (why, written, expected) in [
            ("the only one", &[1][..], &[][..]),
            ("the last before the window", &[1, 2, 761, 762, 900], &[0, 2]),
            ("one of each part", &[800, 801, 802, 809, 810], &[1, 2]),
            ("all of the newest part", &[991, 992, 993], &[]),
        ] {
            let written: Vec<_> = written.iter().copied().map(TimestampMs).collect();
            assert_eq!(window.old_snapshots(&written), expected, "{why}");
        }
    }
}
