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

use walrus_metadata::{Chain, Metadata, Segment as Link};
use walrus_types::{Offset, TimestampMs, TopicId, TopicPartition, planted};

use crate::names::{Object, ObjectName};

/// Beyond the first of this many parts of the window, one snapshot of each part stays.
const PARTS: i64 = 24;

/// The time for which deleted records can be restored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Window {
    pub now: TimestampMs,
    pub length_ms: i64,
}

impl Window {
    pub const fn has(self, at: TimestampMs) -> bool {
        self.now.0.saturating_sub(at.0) <= self.length_ms
    }

    /// The indexes of the snapshots that go. `written` has their times, oldest first. The newest one
    /// before the window stays, because a restore to the window's start begins with it.
    pub fn old_snapshots(self, written: &[TimestampMs]) -> Vec<usize> {
        let part_ms = (self.length_ms / PARTS).max(1);
        let goes = |(index, (at, next)): &(usize, (TimestampMs, TimestampMs))| {
            let is_old = self.now.0.saturating_sub(next.0) > part_ms;
            let is_inside = *index > 0 && self.has(*at);
            !self.has(*next) || (is_inside && is_old && at.0 / part_ms == next.0 / part_ms)
        };
        let pairs = written.iter().copied().zip(written.iter().copied().skip(1));
        pairs.enumerate().filter(goes).map(|(index, _)| index).collect()
    }
}

#[derive(Debug, Default)]
pub struct Sweep {
    /// The objects that may go, each with whether its topic was purged.
    objects: BTreeMap<ObjectName, bool>,
    /// The metadata of the last [`Sweep::take`].
    seen: Metadata,
}

impl Sweep {
    /// `oldest_snapshot` is the time of the oldest one in the bucket.
    pub fn new(
        objects: impl Iterator<Item = (ObjectName, TimestampMs)>,
        window: Window,
        oldest_snapshot: TimestampMs,
        purged: &BTreeSet<TopicId>,
    ) -> Self {
        let may_go = |(name, at): (ObjectName, TimestampMs)| {
            let is_purged = purged.contains(&name.segment.partition.topic);
            let is_young = window.has(at) || at >= oldest_snapshot;
            (is_purged || !is_young || planted::is("young-objects-swept"))
                .then_some((name, is_purged))
        };
        Self { objects: objects.filter_map(may_go).collect(), seen: Metadata::default() }
    }

    /// Whether a snapshot could still keep an object.
    pub fn needs_snapshots(&self) -> bool {
        self.objects.values().any(|is_purged| !is_purged) && !planted::is("snapshots-not-read")
    }

    /// Keeps what a snapshot in the bucket has, unless it is purged.
    pub fn keep_of_snapshot(&mut self, snapshot: &Metadata) {
        for (id, chain) in snapshot.partitions() {
            self.keep(snapshot, id, chain, false);
        }
    }

    /// Takes up to `count` objects to delete now. `current` is the newest metadata.
    pub fn take(&mut self, current: &Metadata, count: usize) -> Vec<ObjectName> {
        let seen = std::mem::replace(&mut self.seen, current.clone());
        for (id, chain) in current.partitions() {
            if !seen.partition(id).is_some_and(|old| Arc::ptr_eq(old, chain)) {
                self.keep(current, id, chain, true);
            }
        }
        std::iter::from_fn(|| self.objects.pop_first()).take(count).map(|(name, _)| name).collect()
    }

    fn keep(&mut self, metadata: &Metadata, id: TopicPartition, chain: &Chain, also_purged: bool) {
        let start = chain.chain().next().map_or(Offset::ZERO, |first| first.key().base);
        for folder in metadata.bucket().iter().flat_map(|bucket| &bucket.folders) {
            for topic in chain.inherited().iter().map(|one| one.topic).chain([id.topic]) {
                let from = |base| ObjectName::first(*folder, TopicPartition { topic, ..id }, base);
                let stays = |name: &ObjectName, is_purged: &mut bool| {
                    (also_purged || !*is_purged) && is_needed(metadata, id, chain, name)
                };
                self.objects.extract_if(from(start)..from(Offset(i64::MAX)), stays).for_each(drop);
            }
        }
    }
}

fn is_needed(metadata: &Metadata, id: TopicPartition, chain: &Chain, name: &ObjectName) -> bool {
    let Some(link) = chain.segment_at(name.segment.base) else { return false };
    if let Link::Sealed(key, sealed) = link {
        // A manifest may be written again and recorded while its first segment is in the chain.
        if sealed.is_folded() || name.is_manifest() {
            return name.may_be_listed(id, chain);
        }
        if Object::in_chain(metadata, id, chain, key, sealed).is_some_and(|it| it.name == *name) {
            return true;
        }
    }
    // An upload that is not recorded yet may be repeated and recorded at any moment.
    link.key().of(id) == name.segment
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
