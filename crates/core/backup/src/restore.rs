//! Decides what a partition gets back from the bucket, for a restore, a fork or an undelete.
//!
//! The chain begins with the segments of a snapshot, goes on with objects that were uploaded after
//! it, and ends with what the tails have of the next segment. It ends before the first gap.

use std::collections::BTreeMap;

use walrus_metadata::{
    AdoptedChain, Archived, Inherited, Metadata, Partition as Chain, SegmentKey,
    recovery::EPOCH_JUMP,
};
use walrus_types::{ClusterId, Epoch, Offset, TopicPartition, planted};

use crate::{
    manifest::Manifests,
    names::{Object, ObjectName},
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
}

/// What a partition gets back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plan {
    pub id: TopicPartition,
    pub log_start: Offset,
    pub sealed: Vec<(ObjectName, Archived)>,
    /// The pieces of one more segment, in order. They may overlap.
    pub tail: Vec<(usize, Piece)>,
    /// The offset after the last record.
    pub end: Offset,
    /// The greatest end and epoch of which the bucket has a trace.
    pub seen: (Offset, Epoch),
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
        let from = chain.sealed().iter().find(lacks).map_or(chain.open().key, |(key, _)| *key).base;
        let is_unknown = |name: &ObjectName| {
            !name.is_manifest()
                && Object::of(snapshot, name.segment).is_none_or(|it| it.name != *name)
        };
        let later = self.objects.range(first_name(snapshot, id, from)..).map(|(name, _)| *name);
        later.take_while(|name| is_of(name, snapshot, id)).filter(is_unknown).collect()
    }

    pub fn plan(&self, snapshot: &Metadata, id: TopicPartition, chain: &Chain) -> Plan {
        let chain = &self.around_gaps(snapshot, id, chain);
        let next = |at: Offset, after: Option<Epoch>| self.next(snapshot, id, chain, at, after);
        // Without its oldest segments the log begins later.
        let mut bases = chain.chain().map(|link| link.key().base);
        let start = bases.find(|base| next(*base, None).is_some());
        let start = start.unwrap_or(chain.open().key.base);
        let (mut sealed, mut end, mut epoch) = (Vec::new(), start, None);
        while let Some((name, one)) = next(end, epoch) {
            (end, epoch) = (one.end, Some(one.key.epoch));
            sealed.push((name, one));
        }
        let pieces = self.pieces.get(&id).map_or(&[][..], Vec::as_slice);
        let counts = |(_, it): &&(usize, Piece)| !is_given_up(chain, it.segment.into(), it.to);
        let mut tail = tail(&pieces.iter().filter(counts).copied().collect::<Vec<_>>(), end, epoch);
        let log_start = chain.log_start().max(start);
        end = tail.last().map_or(end, |(_, last)| last.to).max(log_start);
        sealed.retain(|(_, one)| one.end > log_start);
        if end == log_start {
            tail.clear();
        }
        let later = self.described.range(first_name(snapshot, id, start)..);
        let later = later.take_while(|(name, _)| is_of(name, snapshot, id));
        let seen = later
            .map(|(_, one)| (one.end, one.key.epoch))
            .chain(pieces.iter().map(|(_, piece)| (piece.to, piece.segment.epoch)))
            .fold((chain.open().key.base.max(end), chain.open().key.epoch), |max, one| {
                (max.0.max(one.0), max.1.max(one.1))
            });
        Plan { id, log_start, sealed, tail, end, seen, inherited: chain.inherited().to_vec() }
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
    ) -> Option<(ObjectName, Archived)> {
        let sealed = chain.sealed().get(&key)?;
        let object = Object::in_chain(snapshot, id, chain, key, sealed)?;
        let is_there = |Object { name, bytes, .. }| {
            self.objects.get(&name).is_some_and(|size| *size > bytes || name.is_manifest())
        };
        self.manifests
            .with_listed(object)
            .all(is_there)
            .then_some((object.name, sealed.archived(key)?))
    }

    /// The segment that begins at `at`: that of the snapshot, or else the newest revision.
    fn next(
        &self,
        snapshot: &Metadata,
        id: TopicPartition,
        chain: &Chain,
        at: Offset,
        after: Option<Epoch>,
    ) -> Option<(ObjectName, Archived)> {
        let known = chain.segment_at(at).map(|link| link.key()).filter(|key| key.base == at);
        let follows = |(_, one): &(ObjectName, Archived)| Some(one.key.epoch) > after;
        known.and_then(|key| self.recorded(snapshot, id, chain, key)).filter(follows).or_else(
            || {
                let folder = snapshot.bucket()?.own_number();
                let later = self.described.range(first_name(snapshot, id, at)..);
                later
                    .take_while(|(name, _)| is_of(name, snapshot, id) && name.segment.base == at)
                    .map(|(name, one)| (*name, Archived { folder, ..*one }))
                    .filter(follows)
                    .filter(|(_, one)| !is_given_up(chain, one.key, one.end))
                    .max_by_key(|(_, one)| (Some(one.key) == known, one.key.revision))
            },
        )
    }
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
    let (mut taken, mut end) = (Vec::new(), base);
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
    /// The chain for the metadata. `tail` is the segment that was made of the pieces.
    pub fn chain(&self, tail: Option<Archived>, how: Adoption) -> AdoptedChain {
        assert_eq!(tail.is_some(), !self.tail.is_empty(), "{}: the pieces make a segment", self.id);
        let named_end = tail.map_or(self.end, |tail| tail.key.base);
        let sealed: Vec<_> = self.sealed.iter().map(|(_, one)| *one).chain(tail).collect();
        let earlier = self.inherited.iter().map(|one| Inherited {
            end: one.end.min(self.end),
            named_end: one.named_end.min(named_end),
            ..*one
        });
        let revision_max = sealed.iter().map(|one| one.key.revision).max().unwrap_or(0);
        let (end, topic, restore) = (self.end, self.id.topic, how.restore);
        let inherited = earlier.chain([Inherited { end, topic, named_end, revision_max, restore }]);
        let (log_start, open) = (self.log_start, (end, how.epoch_after(self.seen.1)));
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
                let (leader, from, to) = (NodeId(1), Offset(*from), Offset(*to));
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
