//! Decides what a partition gets back from the bucket, for a restore, a fork or an undelete.
//!
//! The chain begins with the segments of a snapshot, continues with objects that were uploaded after
//! it, and ends with what the tails have of the next segment. It ends before the first gap.
//! `revisions.rs` has the rules for compacted segments.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use walrus_metadata::{
    AdoptedChain, Archived, Chain, Inherited, Metadata, SegmentKey, recovery::EPOCH_JUMP,
};
use walrus_types::{ClusterId, Epoch, Offset, TopicPartition, planted};

use crate::{
    manifest::Manifests,
    names::{Object, ObjectName},
    revisions::{Preference, Revisions, compacted_against, revision_at},
    tail::Piece,
};

/// The most later segments that a plan gives up for the tails of an oldest segment without an object.
/// Parallel uploads overtake it by a few. Beyond that, its upload is stuck or its object is lost.
const OVERTAKING_SEGMENTS_MAX: usize = 8;

/// What the bucket has that can be used.
#[derive(Debug, Default)]
pub struct Holdings {
    /// All objects of segments and manifests, with their sizes.
    pub objects: BTreeMap<ObjectName, u64>,
    /// The manifests that were read.
    pub manifests: Manifests,
    /// The footers of the objects that [`Holdings::unknown`] lists.
    pub described: BTreeMap<ObjectName, Archived>,
    /// The pieces of each partition, with the number of their tail.
    pub pieces: BTreeMap<TopicPartition, Vec<(usize, Piece)>>,
    /// Objects that were listed and cannot be read. They only show which offsets have existed.
    pub damaged: BTreeSet<ObjectName>,
    /// Pieces that cannot be read, each with the number of its tail.
    pub damaged_pieces: Vec<(usize, Piece)>,
}

/// What a partition gets back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionRestore {
    pub id: TopicPartition,
    pub log_start: Offset,
    /// The entries of the chain that have objects, in order.
    pub sealed: Vec<Archived>,
    /// The last segment of `sealed`, which a manifest may list. Its footer has the producer state.
    pub last: Option<Object>,
    /// The pieces of one more segment, in order. They may overlap.
    pub tail: Vec<(usize, Piece)>,
    /// The offset after the last record.
    pub end: Offset,
    /// The greatest end and epoch of which the bucket has a trace.
    pub seen: (Offset, Epoch),
    /// Whether compaction may have removed records in favour of later ones that the plan lacks.
    pub may_lack_keys: bool,
    /// The earlier owners of the snapshot's chain.
    inherited: Vec<Inherited>,
}

/// The search for the objects of one partition of a snapshot.
struct Search<'a> {
    holdings: &'a Holdings,
    snapshot: &'a Metadata,
    id: TopicPartition,
}

impl Holdings {
    /// The objects whose footers a plan needs, because the snapshot does not record them.
    pub fn unknown(
        &self,
        snapshot: &Metadata,
        id: TopicPartition,
        chain: &Chain,
    ) -> Vec<ObjectName> {
        let search = Search { holdings: self, snapshot, id };
        let chain = &search.unfold_around_gaps(chain);
        let gap = search.first_gap(chain);
        // Compaction has relied on records beyond the gap, so older revisions may have to do.
        let needs_older = compacted_against(chain).is_some_and(|against| gap < against);
        let may_be_taken = |name: &ObjectName| {
            let base = name.segment.base;
            base >= gap || needs_older || name.segment.revision > revision_at(chain, base)
        };
        let is_unknown = |name: &ObjectName| {
            !name.is_manifest()
                && !self.damaged.contains(name)
                && Object::of(snapshot, name.segment).is_none_or(|known| known.name != *name)
        };
        let first = chain.sealed().first().map_or(chain.open().key, |(key, _)| *key);
        let names = search.own_from(&self.objects, first.base).map(|(name, _)| *name);
        names.filter(may_be_taken).filter(is_unknown).collect()
    }

    /// What the partition gets back, whose chain in the snapshot is `chain`.
    pub fn plan(&self, snapshot: &Metadata, id: TopicPartition, chain: &Chain) -> PartitionRestore {
        self.plan_along(snapshot, id, chain, chain)
    }

    /// Whether a compacted segment of the snapshot is missing. An earlier snapshot may then show
    /// which older revisions belong together: see [`Holdings::plan_along`].
    pub fn lacks_compacted(&self, snapshot: &Metadata, id: TopicPartition, chain: &Chain) -> bool {
        let search = Search { holdings: self, snapshot, id };
        let mut compacted = chain.sealed().iter().filter(|(key, _)| key.revision > 0);
        compacted.any(|(key, _)| {
            let candidates = search.candidates(chain, chain, key.base);
            !candidates.iter().any(|candidate| candidate.key == *key)
        })
    }

    /// Plans with the revisions of `known`, which is `chain` or an earlier state of it.
    pub fn plan_along(
        &self,
        snapshot: &Metadata,
        id: TopicPartition,
        chain: &Chain,
        known: &Chain,
    ) -> PartitionRestore {
        let search = Search { holdings: self, snapshot, id };
        let chain = &search.unfold_around_gaps(chain);
        let mut best = search.plan(chain, known, Preference::Known);
        for preference in [Preference::Oldest, Preference::Newest] {
            if best.missing(chain).is_empty() {
                break;
            }
            let other = search.plan(chain, known, preference);
            if other.is_better_than(&best) {
                best = other;
            }
        }
        best
    }
}

impl Search<'_> {
    /// Takes one segment after the other, and then the tail.
    fn plan(&self, chain: &Chain, known: &Chain, preference: Preference) -> PartitionRestore {
        let pieces = self.usable_pieces(chain);
        let start = self.first_readable(chain, known, &pieces, preference);
        let mut sealed = self.segments_from(start, chain, known, preference);
        let sealed_end = sealed.last().map_or(start, |last| last.end);
        let sealed_epoch = sealed.last().map(|last| last.key.epoch);
        let mut tail = tail(&pieces, sealed_end, sealed_epoch);

        let log_start = chain.log_start().max(start);
        let end = tail.last().map_or(sealed_end, |(_, last)| last.to).max(log_start);
        sealed.retain(|segment| segment.end > log_start);
        sealed.shrink_to_fit();
        if end == log_start {
            tail.clear();
        }
        let (seen_end, seen_epoch) = self.seen(chain, start..end);
        PartitionRestore {
            id: self.id,
            log_start,
            last: self.last_segment(chain, &sealed),
            may_lack_keys: may_lack_keys(chain, &sealed, end, seen_end),
            sealed,
            tail,
            end,
            seen: (seen_end, seen_epoch),
            inherited: chain.inherited().to_vec(),
        }
    }

    /// Where the restored log can begin. Without its oldest segments that is later than in the chain.
    fn first_readable(
        &self,
        chain: &Chain,
        known: &Chain,
        pieces: &[(usize, Piece)],
        preference: Preference,
    ) -> Offset {
        let mut in_tails = None;
        for base in chain.chain().map(|link| link.key().base) {
            if !self.candidates(chain, known, base).is_empty() {
                let Some(earlier) = in_tails else { return base };
                let overtaking = self.segments_from(base, chain, known, preference).len();
                return if overtaking > OVERTAKING_SEGMENTS_MAX { base } else { earlier };
            }
            // `bucket status` counts the tails of a segment that waits for its upload. Leftover
            // pieces of a lost object do not count, because they would cost all later segments.
            if in_tails.is_none()
                && let Some((_, last)) = tail(pieces, base, None).last()
                && last.to > chain.log_start()
                && last.is_needed(self.snapshot) == Some(true)
            {
                in_tails = Some(base);
            }
        }
        in_tails.unwrap_or(chain.open().key.base)
    }

    /// The entries that follow each other from `start` to the first gap.
    fn segments_from(
        &self,
        start: Offset,
        chain: &Chain,
        known: &Chain,
        preference: Preference,
    ) -> Vec<Archived> {
        let mut revisions = Revisions::new(known, preference);
        let mut taken: Vec<Archived> = Vec::new();
        loop {
            let end = taken.last().map_or(start, |last| last.end);
            let epoch = taken.last().map(|last| last.key.epoch);
            let mut candidates = self.candidates(chain, known, end);
            candidates.retain(|next| Some(next.key.epoch) > epoch && revisions.allows(next.key));
            let best = candidates.into_iter().min_by_key(|next| revisions.rank(next.key));
            let Some(next) = best else { return taken };
            revisions.take(next.key);
            taken.push(next);
        }
    }

    /// The pieces of the partition that can be read, and whose records were not given up.
    fn usable_pieces(&self, chain: &Chain) -> Vec<(usize, Piece)> {
        let mut pieces = self.holdings.pieces.get(&self.id).cloned().unwrap_or_default();
        pieces.retain(|(_, piece)| !is_given_up(chain, piece.segment.into(), piece.to));
        pieces.retain(|piece| !self.holdings.damaged_pieces.contains(piece));
        pieces
    }

    /// The object of the last segment of these entries. The last entry may be a manifest.
    fn last_segment(&self, chain: &Chain, entries: &[Archived]) -> Option<Object> {
        let object = object_of(self.snapshot, self.id, chain, entries.last()?)?;
        self.holdings.manifests.with_listed(object).last()
    }

    /// The greatest end and epoch of which the bucket has a trace. `taken` is what the plan has.
    fn seen(&self, chain: &Chain, taken: Range<Offset>) -> (Offset, Epoch) {
        let mut end = chain.open().key.base.max(taken.end);
        let mut epoch = chain.open().key.epoch;
        for (_, segment) in self.own_from(&self.holdings.described, taken.start) {
            end = end.max(segment.end);
            epoch = epoch.max(segment.key.epoch);
        }
        // Without its footer, an object only shows that its first offset has existed.
        for name in self.holdings.damaged.iter().filter(|name| self.is_own(name)) {
            end = end.max(name.segment.base.plus(1));
            epoch = epoch.max(name.segment.epoch);
        }
        for (_, piece) in self.holdings.pieces.get(&self.id).into_iter().flatten() {
            // Records that an operator has given up are not missing.
            if !is_given_up(chain, piece.segment.into(), piece.to) {
                end = end.max(piece.to);
            }
            epoch = epoch.max(piece.segment.epoch);
        }
        (end, epoch)
    }

    /// The first offset of `chain` for which the snapshot records no object that is there.
    fn first_gap(&self, chain: &Chain) -> Offset {
        let mut keys = chain.sealed().iter().map(|(key, _)| *key);
        let lacking = keys.find(|key| self.recorded(chain, *key).is_none());
        lacking.unwrap_or(chain.open().key).base
    }

    /// The chain, with each entry unfolded of which an object is missing. So that object costs only
    /// its own offsets, and not all those of its manifest.
    fn unfold_around_gaps(&self, chain: &Chain) -> Chain {
        let mut chain = chain.clone();
        while let Some(listed) = self.first_manifest_with_gap(&chain) {
            if chain.unfold(&listed).is_none() {
                break;
            }
        }
        chain
    }

    /// The entries of the first manifest that was read and of which an object is missing.
    fn first_manifest_with_gap(&self, chain: &Chain) -> Option<Vec<Archived>> {
        for (key, sealed) in chain.remote() {
            if sealed.is_folded()
                && self.recorded(chain, *key).is_none()
                && let Some(object) = Object::in_chain(self.snapshot, self.id, chain, *key, sealed)
                && let Some(listed) = self.holdings.manifests.listed(&object.name)
            {
                return Some(listed);
            }
        }
        None
    }

    /// An entry of `chain`, if all its objects are there.
    fn recorded(&self, chain: &Chain, key: SegmentKey) -> Option<Archived> {
        let sealed = chain.sealed().get(&key)?;
        let object = Object::in_chain(self.snapshot, self.id, chain, key, sealed)?;
        if !self.holdings.manifests.with_listed(object).all(|object| self.is_there(&object)) {
            return None;
        }
        sealed.archived(key)
    }

    fn is_there(&self, object: &Object) -> bool {
        let Some(&size) = self.holdings.objects.get(&object.name) else { return false };
        // The object of a segment has a footer after its batches. A manifest has no batches.
        let is_complete = size > object.bytes || object.name.is_manifest();
        is_complete && !self.holdings.damaged.contains(&object.name)
    }

    /// The entries that begin at `base` and can be read. Those of the snapshot come first.
    fn candidates(&self, chain: &Chain, known: &Chain, base: Offset) -> Vec<Archived> {
        let current = key_at(chain, base);
        let mut others = Vec::new();
        if let Some(key) = key_at(known, base)
            && Some(key) != current
            && let Some(earlier) = self.recorded(known, key)
        {
            others.push(earlier);
        }
        let folder = self.snapshot.bucket().map_or(0, |bucket| bucket.own_number());
        for (name, segment) in self.own_from(&self.holdings.described, base) {
            if name.segment.base != base {
                break;
            }
            if !self.holdings.damaged.contains(name) {
                others.push(Archived { folder, ..*segment });
            }
        }
        others.retain(|other| !is_given_up(chain, other.key, other.end));
        others.sort_by_key(|other| (Some(other.key) != current, Reverse(other.key.epoch)));
        let recorded = current.and_then(|key| self.recorded(chain, key));
        recorded.into_iter().chain(others).collect()
    }

    /// What `objects` has of this partition in the snapshot's own folder, from the offset `base` on.
    fn own_from<'m, T>(
        &self,
        objects: &'m BTreeMap<ObjectName, T>,
        base: Offset,
    ) -> impl Iterator<Item = (&'m ObjectName, &'m T)> {
        let first = ObjectName::first(self.snapshot.cluster().unwrap_or_default(), self.id, base);
        objects.range(first..).take_while(|(name, _)| self.is_own(name))
    }

    /// Whether the cluster of the snapshot has uploaded the object for this partition.
    fn is_own(&self, name: &ObjectName) -> bool {
        Some(name.folder) == self.snapshot.cluster() && name.segment.partition == self.id
    }
}

/// The key of the entry that begins exactly at `base`.
fn key_at(chain: &Chain, base: Offset) -> Option<SegmentKey> {
    let key = chain.segment_at(base)?.key();
    (key.base == base).then_some(key)
}

fn object_of(
    snapshot: &Metadata,
    id: TopicPartition,
    chain: &Chain,
    entry: &Archived,
) -> Option<Object> {
    Object::in_chain(snapshot, id, chain, entry.key, &entry.sealed())
}

/// Whether compaction may have removed records of `sealed` in favour of ones from `end` on.
fn may_lack_keys(chain: &Chain, sealed: &[Archived], end: Offset, seen_end: Offset) -> bool {
    if sealed.iter().all(|segment| segment.key.revision == 0) {
        return false;
    }
    // Nothing says how far a run has read that is newer than the snapshot.
    let is_newer = |segment: &Archived| segment.key.revision > revision_at(chain, segment.key.base);
    if sealed.iter().any(is_newer) {
        return end < seen_end;
    }
    end < compacted_against(chain).unwrap_or(seen_end)
}

/// Whether a lossy seal, a recovery or a link has given some of these offsets to other records.
fn is_given_up(chain: &Chain, key: SegmentKey, end: Offset) -> bool {
    // A mirror has the id of a deleted one, and the offsets from before a rewind.
    let is_older = chain.linked().is_some()
        && chain.segment_at(key.base).is_some_and(|link| key.epoch < link.key().epoch);
    is_older || chain.lost_from(key.epoch).is_some_and(|from| end > from)
}

/// The pieces that follow each other from `base` on, of the newest segment that begins there. Its
/// epoch has to be above `after`.
fn tail(pieces: &[(usize, Piece)], base: Offset, after: Option<Epoch>) -> Vec<(usize, Piece)> {
    let segments = pieces.iter().map(|(_, piece)| piece.segment);
    let newest =
        segments.filter(|segment| segment.base == base && Some(segment.epoch) > after).max();
    let mut of_newest: Vec<_> =
        pieces.iter().filter(|(_, piece)| Some(piece.segment) == newest).collect();
    of_newest.sort_by_key(|(_, piece)| piece.from);
    let mut taken = Vec::new();
    let mut end = base;
    for (number, piece) in of_newest {
        if piece.continues(end) {
            end = piece.to;
            taken.push((*number, *piece));
        }
    }
    taken
}

/// How a plan is carried out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Adoption {
    /// For a restore: the number of the new cluster's folder. Otherwise 0.
    pub restore: u8,
    /// For a restore: how many restores the source had, with this one. Otherwise 0.
    pub jumps: i32,
}

impl Adoption {
    /// An epoch that no client of the source has seen, if `known` is the last that the bucket knows.
    pub fn epoch_after(self, known: Epoch) -> Epoch {
        let jump = if planted::is("epoch-not-raised") { 0 } else { EPOCH_JUMP };
        Epoch(known.0.saturating_add(jump.saturating_mul(self.jumps)).saturating_add(1))
    }
}

impl PartitionRestore {
    /// The size of its batches.
    pub fn bytes(&self) -> u64 {
        let sealed: u64 = self.sealed.iter().map(|segment| segment.bytes).sum();
        let tail: u64 = self.tail.iter().map(|(_, piece)| piece.bytes).sum();
        sealed + tail
    }

    /// The objects of `sealed`. `chain` is that of the snapshot.
    pub fn objects(&self, snapshot: &Metadata, chain: &Chain) -> impl Iterator<Item = Object> {
        self.sealed.iter().filter_map(move |entry| object_of(snapshot, self.id, chain, entry))
    }

    /// The offsets that are known to have existed and do not come back.
    pub fn missing(&self, chain: &Chain) -> Vec<Range<Offset>> {
        let (seen_end, _) = self.seen;
        let mut missing = vec![chain.log_start()..self.log_start, self.end..seen_end];
        missing.retain(|offsets| !offsets.is_empty());
        missing
    }

    /// Whether it has more offsets, or as many and all their keys.
    pub fn is_better_than(&self, other: &Self) -> bool {
        let worth = |plan: &Self| (plan.end.since(plan.log_start), !plan.may_lack_keys);
        worth(self) > worth(other)
    }

    /// The chain for the metadata. `tail` is the segment that was made of the pieces.
    pub fn chain(&self, tail: Option<Archived>, how: Adoption) -> AdoptedChain {
        assert_eq!(tail.is_some(), !self.tail.is_empty(), "{}: the pieces make a segment", self.id);
        let named_end = tail.map_or(self.end, |tail| tail.key.base);
        let sealed: Vec<_> = self.sealed.iter().copied().chain(tail).collect();
        // The earlier owners keep only the offsets that come back.
        let mut inherited = self.inherited.clone();
        for earlier in &mut inherited {
            earlier.end = earlier.end.min(self.end);
            earlier.named_end = earlier.named_end.min(named_end);
        }
        inherited.push(Inherited {
            end: self.end,
            topic: self.id.topic,
            named_end,
            revision_max: sealed.iter().map(|segment| segment.key.revision).max().unwrap_or(0),
            restore: how.restore,
        });
        let (_, seen_epoch) = self.seen;
        let open = (self.end, how.epoch_after(seen_epoch));
        AdoptedChain { log_start: self.log_start, sealed, open, inherited }
    }
}

/// The folders from which a restore may start: those that no other of them has taken over. `folders`
/// has each one that has a snapshot, with the owner of its highest claim.
pub fn newest_folders(folders: &[(ClusterId, Option<ClusterId>)]) -> Vec<ClusterId> {
    let is_there = |owner: ClusterId| folders.iter().any(|(folder, _)| *folder == owner);
    let is_newest = |(folder, owner): &&(ClusterId, Option<ClusterId>)| {
        owner.is_none_or(|owner| owner == *folder || !is_there(owner))
    };
    folders.iter().filter(is_newest).map(|(folder, _)| *folder).collect()
}

#[cfg(test)]
mod tests {
    use walrus_types::{NodeId, SegmentId};

    use super::*;

    #[test]
    fn a_tail_is_the_newest_segment_at_the_end_up_to_its_first_gap() {
        for (why, pieces, expected) in [
            ("in any order", &[(5, 12, 15), (5, 10, 12)][..], &[12, 15][..]),
            ("a gap", &[(5, 10, 12), (5, 13, 15)], &[12]),
            ("a repeated upload", &[(5, 10, 12), (5, 10, 14), (5, 14, 15)], &[12, 14, 15]),
            ("a later segment replaced an empty one", &[(5, 10, 19), (6, 10, 11)], &[11]),
            ("not after the last segment", &[(4, 10, 12)], &[]),
        ] {
            let piece = |(epoch, from, to): &(i32, i64, i64)| {
                let segment =
                    SegmentId::original(TopicPartition::default(), Offset(10), Epoch(*epoch));
                let leader = NodeId(1);
                let from = Offset(*from);
                let to = Offset(*to);
                (0, Piece { segment, leader, from, to, position: 0, bytes: 1 })
            };
            let pieces: Vec<_> = pieces.iter().map(piece).collect();
            let taken = tail(&pieces, Offset(10), Some(Epoch(4)));
            let ends: Vec<_> = taken.iter().map(|(_, piece)| piece.to.0).collect();
            assert_eq!(ends, expected, "{why}");
        }
    }

    #[test]
    fn a_restore_starts_from_the_cluster_that_nobody_has_taken_over() {
        let id = |name: char| ClusterId::parse(&format!("{name:A<22}")).unwrap();
        for (why, folders, expected) in [
            ("one", &[('a', 'a')][..], "a"),
            ("restored", &[('a', 'b'), ('b', 'b')], "b"),
            ("its restore did not finish", &[('a', 'b')], "a"),
            ("two clusters share the bucket", &[('a', 'a'), ('b', 'b')], "ab"),
        ] {
            let folders: Vec<_> = folders.iter().map(|(a, b)| (id(*a), Some(id(*b)))).collect();
            let expected: Vec<_> = expected.chars().map(id).collect();
            assert_eq!(newest_folders(&folders), expected, "{why}");
        }
    }
}
