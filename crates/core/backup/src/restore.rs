//! Decides what a partition gets back from the bucket, for a restore, a fork or an undelete.
//!
//! The chain begins with the segments of a snapshot, goes on with objects that were uploaded after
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

/// What the bucket has that can be used.
#[derive(Debug, Default)]
pub struct Holdings {
    /// All objects of segments and manifests, with their sizes.
    pub objects: BTreeMap<ObjectName, u64>,
    pub manifests: Manifests,
    /// The footers of those that [`Holdings::unknown`] lists.
    pub described: BTreeMap<ObjectName, Archived>,
    /// The pieces of each partition, with the number of their tail.
    pub pieces: BTreeMap<TopicPartition, Vec<(usize, Piece)>>,
    /// Objects that were listed and cannot be read. They only show which offsets have existed.
    pub damaged: BTreeSet<ObjectName>,
    /// The same for tails, by their numbers.
    pub damaged_pieces: Vec<(usize, Piece)>,
}

/// What a partition gets back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plan {
    pub id: TopicPartition,
    pub log_start: Offset,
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
    inherited: Vec<Inherited>,
}

impl Holdings {
    /// The objects whose footers a plan needs, because the snapshot does not record them.
    pub fn unknown(
        &self,
        snapshot: &Metadata,
        id: TopicPartition,
        chain: &Chain,
    ) -> Vec<ObjectName> {
        let chain = &self.around_gaps(snapshot, id, chain);
        let lacks =
            |(key, _): &(&SegmentKey, _)| self.recorded(snapshot, id, chain, **key).is_none();
        let gap = chain.sealed().iter().find(lacks).map_or(chain.open().key, |(key, _)| *key).base;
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
        let later = self.objects.range(first_name(snapshot, id, first.base)..);
        let own = later.map(|(name, _)| *name).take_while(|name| is_of(name, snapshot, id));
        own.filter(may_be_taken).filter(is_unknown).collect()
    }

    pub fn plan(&self, snapshot: &Metadata, id: TopicPartition, chain: &Chain) -> Plan {
        self.plan_along(snapshot, id, chain, chain)
    }

    /// Whether a compacted segment of the snapshot is missing. An earlier snapshot may then show
    /// which older revisions belong together: see [`Holdings::plan_along`].
    pub fn lacks_compacted(&self, snapshot: &Metadata, id: TopicPartition, chain: &Chain) -> bool {
        let mut compacted = chain.sealed().iter().filter(|(key, _)| key.revision > 0);
        compacted.any(|(key, _)| {
            let found = self.candidates(snapshot, id, chain, chain, key.base);
            !found.iter().any(|one| one.key == *key)
        })
    }

    /// Plans with the revisions of `known`, which is `chain` or an earlier state of it.
    pub fn plan_along(
        &self,
        snapshot: &Metadata,
        id: TopicPartition,
        chain: &Chain,
        known: &Chain,
    ) -> Plan {
        let chain = &self.around_gaps(snapshot, id, chain);
        let mut best = self.walk(snapshot, id, chain, known, Preference::Known);
        for preference in [Preference::Oldest, Preference::Newest] {
            if best.missing(chain).is_empty() {
                break;
            }
            let other = self.walk(snapshot, id, chain, known, preference);
            if other.is_better_than(&best) {
                best = other;
            }
        }
        best
    }

    /// Takes one segment after the other, and then the tail.
    fn walk(
        &self,
        snapshot: &Metadata,
        id: TopicPartition,
        chain: &Chain,
        known: &Chain,
        preference: Preference,
    ) -> Plan {
        let candidates = |at: Offset| self.candidates(snapshot, id, chain, known, at);
        // Without its oldest segments the log begins later.
        let mut bases = chain.chain().map(|link| link.key().base);
        let start = bases.find(|base| !candidates(*base).is_empty());
        let start = start.unwrap_or(chain.open().key.base);
        let mut revisions = Revisions::new(known, preference);
        let mut sealed = Vec::new();
        let mut end = start;
        let mut epoch = None;
        loop {
            let mut found = candidates(end);
            found.retain(|one| Some(one.key.epoch) > epoch && revisions.allows(one.key));
            let Some(next) = found.into_iter().min_by_key(|one| revisions.rank(one.key)) else {
                break;
            };
            revisions.take(next.key);
            end = next.end;
            epoch = Some(next.key.epoch);
            sealed.push(next);
        }
        let mut pieces = self.pieces.get(&id).cloned().unwrap_or_default();
        pieces.retain(|(_, piece)| !is_given_up(chain, piece.segment.into(), piece.to));
        pieces.retain(|piece| !self.damaged_pieces.contains(piece));
        let mut tail = tail(&pieces, end, epoch);
        let log_start = chain.log_start().max(start);
        end = tail.last().map_or(end, |(_, last)| last.to).max(log_start);
        sealed.retain(|one| one.end > log_start);
        sealed.shrink_to_fit();
        if end == log_start {
            tail.clear();
        }
        let seen = self.seen(snapshot, id, chain, start..end);
        let last = sealed.last().and_then(|one| object_of(snapshot, id, chain, one));
        let last = last.and_then(|entry| self.manifests.with_listed(entry).last());
        let may_lack_keys = sealed.iter().any(|one| one.key.revision > 0) && {
            // Nothing says how far a run has read that is newer than the snapshot.
            let is_newer = |one: &Archived| one.key.revision > revision_at(chain, one.key.base);
            let against = if sealed.iter().any(is_newer) { None } else { compacted_against(chain) };
            end < against.unwrap_or(seen.0)
        };
        let inherited = chain.inherited().to_vec();
        Plan { id, log_start, sealed, last, tail, end, seen, may_lack_keys, inherited }
    }

    /// The greatest end and epoch of which the bucket has a trace.
    fn seen(
        &self,
        snapshot: &Metadata,
        id: TopicPartition,
        chain: &Chain,
        taken: Range<Offset>,
    ) -> (Offset, Epoch) {
        let mut end = chain.open().key.base.max(taken.end);
        let mut epoch = chain.open().key.epoch;
        let later = self.described.range(first_name(snapshot, id, taken.start)..);
        for (_, one) in later.take_while(|(name, _)| is_of(name, snapshot, id)) {
            end = end.max(one.end);
            epoch = epoch.max(one.key.epoch);
        }
        // Without its footer, an object only shows that its first offset has existed.
        for name in self.damaged.iter().filter(|name| is_of(name, snapshot, id)) {
            end = end.max(name.segment.base.plus(1));
            epoch = epoch.max(name.segment.epoch);
        }
        for (_, piece) in self.pieces.get(&id).into_iter().flatten() {
            // Records that an operator has given up are not missing.
            if !is_given_up(chain, piece.segment.into(), piece.to) {
                end = end.max(piece.to);
            }
            epoch = epoch.max(piece.segment.epoch);
        }
        (end, epoch)
    }

    /// The chain, with each entry unfolded of which an object is missing.
    fn around_gaps(&self, snapshot: &Metadata, id: TopicPartition, chain: &Chain) -> Chain {
        let with_gap = |chain: &Chain| {
            let mut folded = chain.remote().filter(|(key, it)| {
                it.is_folded() && self.recorded(snapshot, id, chain, **key).is_none()
            });
            folded.find_map(|(key, it)| {
                self.manifests.listed(&Object::in_chain(snapshot, id, chain, *key, it)?.name)
            })
        };
        let mut chain = chain.clone();
        while with_gap(&chain).and_then(|listed| chain.unfold(&listed)).is_some() {}
        chain
    }

    /// An entry of the snapshot, if all its objects are there.
    fn recorded(
        &self,
        snapshot: &Metadata,
        id: TopicPartition,
        chain: &Chain,
        key: SegmentKey,
    ) -> Option<Archived> {
        let sealed = chain.sealed().get(&key)?;
        let object = Object::in_chain(snapshot, id, chain, key, sealed)?;
        let is_there = |Object { name, bytes, .. }| {
            !self.damaged.contains(&name)
                && self.objects.get(&name).is_some_and(|size| *size > bytes || name.is_manifest())
        };
        self.manifests.with_listed(object).all(is_there).then_some(sealed.archived(key)?)
    }

    /// The entries that begin at `at` and can be read. Those of the snapshot come first.
    fn candidates(
        &self,
        snapshot: &Metadata,
        id: TopicPartition,
        chain: &Chain,
        known: &Chain,
        at: Offset,
    ) -> Vec<Archived> {
        let key_in = |chain: &Chain| {
            chain.segment_at(at).map(|link| link.key()).filter(|key| key.base == at)
        };
        let current = key_in(chain);
        let mut others = Vec::new();
        if let Some(key) = key_in(known).filter(|key| Some(*key) != current) {
            others.extend(self.recorded(snapshot, id, known, key));
        }
        let folder = snapshot.bucket().map_or(0, |bucket| bucket.own_number());
        for (name, one) in self.described.range(first_name(snapshot, id, at)..) {
            if !is_of(name, snapshot, id) || name.segment.base != at {
                break;
            }
            if !self.damaged.contains(name) {
                others.push(Archived { folder, ..*one });
            }
        }
        others.retain(|one| !is_given_up(chain, one.key, one.end));
        others.sort_by_key(|one| (Some(one.key) != current, Reverse(one.key.epoch)));
        let recorded = current.and_then(|key| self.recorded(snapshot, id, chain, key));
        recorded.into_iter().chain(others).collect()
    }
}

fn object_of(
    snapshot: &Metadata,
    id: TopicPartition,
    chain: &Chain,
    entry: &Archived,
) -> Option<Object> {
    Object::in_chain(snapshot, id, chain, entry.key, &entry.sealed())
}

/// Whether a lossy seal, a recovery or a link has given some of these offsets to other records.
fn is_given_up(chain: &Chain, key: SegmentKey, end: Offset) -> bool {
    // A mirror has the id of a deleted one, and the offsets from before a rewind.
    let is_older = chain.linked().is_some()
        && chain.segment_at(key.base).is_some_and(|it| key.epoch < it.key().epoch);
    is_older || chain.lost_from(key.epoch).is_some_and(|from| end > from)
}

/// The least name in the snapshot's own folder for a segment from `base` on.
fn first_name(snapshot: &Metadata, id: TopicPartition, base: Offset) -> ObjectName {
    ObjectName::first(snapshot.cluster().unwrap_or_default(), id, base)
}

fn is_of(name: &ObjectName, snapshot: &Metadata, id: TopicPartition) -> bool {
    Some(name.folder) == snapshot.cluster() && name.segment.partition == id
}

/// The pieces that follow each other from `base` on, of the newest segment that begins there.
fn tail(pieces: &[(usize, Piece)], base: Offset, after: Option<Epoch>) -> Vec<(usize, Piece)> {
    let segments = pieces.iter().map(|(_, piece)| piece.segment);
    let segment = segments.filter(|one| one.base == base && Some(one.epoch) > after).max();
    let mut of_it: Vec<_> = pieces.iter().filter(|(_, one)| Some(one.segment) == segment).collect();
    of_it.sort_by_key(|(_, piece)| piece.from);
    let mut taken = Vec::new();
    let mut end = base;
    for (number, piece) in of_it {
        if (piece.from..piece.to).contains(&end) {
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

impl Plan {
    /// The size of its batches.
    pub fn bytes(&self) -> u64 {
        let sealed: u64 = self.sealed.iter().map(|one| one.bytes).sum();
        let tail: u64 = self.tail.iter().map(|(_, piece)| piece.bytes).sum();
        sealed + tail
    }

    /// The objects of `sealed`. `chain` is that of the snapshot.
    pub fn objects(&self, snapshot: &Metadata, chain: &Chain) -> impl Iterator<Item = Object> {
        self.sealed.iter().filter_map(move |entry| object_of(snapshot, self.id, chain, entry))
    }

    /// The offsets that are known to have existed and do not come back.
    pub fn missing(&self, chain: &Chain) -> Vec<Range<Offset>> {
        let mut missing = vec![chain.log_start()..self.log_start, self.end..self.seen.0];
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
        let earlier = self.inherited.iter().map(|one| Inherited {
            end: one.end.min(self.end),
            named_end: one.named_end.min(named_end),
            ..*one
        });
        let revision_max = sealed.iter().map(|one| one.key.revision).max().unwrap_or(0);
        let end = self.end;
        let topic = self.id.topic;
        let restore = how.restore;
        let inherited = earlier.chain([Inherited { end, topic, named_end, revision_max, restore }]);
        let log_start = self.log_start;
        let open = (end, how.epoch_after(self.seen.1));
        AdoptedChain { log_start, sealed, open, inherited: inherited.collect() }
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
