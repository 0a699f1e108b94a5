//! The chain of a partition: its sealed segments and the open one.
//!
//! ```text
//!   log start
//!       |
//!  [base ... end)[base ... end)[base ...          epochs rise from left to right, with gaps
//!     sealed 3      sealed 5     open 6           where empty segments left the chain
//! ```
//!
//! This file has the invariants of the chain and the steps that change it: a roll, a prune, and a
//! change of replicas. The rules in `apply/` decide whether a step is allowed. `segment.rs` has the
//! types of segments.

use std::{ops::Range, sync::Arc};

use serde::{Deserialize, Serialize};
use walrus_types::{Epoch, NodeId, Offset, TopicId};

use crate::{
    bucket::Inherited,
    compaction::{Cleaned, Compaction},
    gap::{Gap, GivenUp},
    limits::{LOSSES_MAX, REPLICAS_MAX},
    link::LinkedPartition,
    map::Map,
    node::{Leader, ReplicaId},
    segment::{Coverage, Digest, Loss, Open, Sealed, SealedAt, Segment, SegmentKey},
};

/// The nodes that a partition is assigned to, until it has reached them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assignment {
    /// The nodes that are to store the whole partition, in the order in which the next segments
    /// list them.
    pub to: Vec<NodeId>,
    /// The nodes that stored the open segment when the partition was reassigned. A cancelled
    /// reassignment goes back to them.
    pub from: Vec<NodeId>,
}

impl Assignment {
    /// The nodes that lose the partition.
    pub fn leaving(&self) -> impl Iterator<Item = NodeId> {
        self.from.iter().copied().filter(|node| !self.to.contains(node))
    }
}

/// The nodes that somebody has chosen for a partition. It stays on them, and returns to them after a
/// failover, a repair or a drain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pin {
    /// The first one is the preferred leader. The partition has one replica on each of them.
    pub nodes: Vec<NodeId>,
    /// The nodes from which reassignments have taken the last partition since it was pinned.
    pub emptied: Vec<NodeId>,
}

/// A partition. The picture is at the head of this file.
///
/// Invariants: bases and epochs rise along the chain; a segment begins at the end of the one before
/// it; no sealed segment is empty; the log start offset is not below the base of the first segment
/// and, if that one is sealed, below its end; losses are of sealed segments and not below the log
/// start offset; only local sealed segments have gaps or unconfirmed members, and no unconfirmed
/// member is a replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chain {
    pub(crate) sealed: Map<SegmentKey, Sealed>,
    pub(crate) open: Open,
    pub(crate) log_start: Offset,
    /// By the segment that was sealed. It is in the chain only if some of its records were found.
    pub(crate) losses: Map<SegmentKey, Loss>,
    /// No list is empty, and each is in the order in which its gaps were made.
    pub(crate) gaps: Map<SegmentKey, Arc<[Gap]>>,
    /// Oldest first. It is empty before [`Feature::Quarantine`](crate::Feature).
    pub(crate) given_up: Arc<[GivenUp]>,
    /// See [`Chain::unconfirmed`]. No list is empty.
    pub(crate) unconfirmed: Map<SegmentKey, Arc<[ReplicaId]>>,
    pub(crate) assignment: Option<Arc<Assignment>>,
    /// While there is an assignment too, both name the same nodes.
    pub(crate) pin: Option<Arc<Pin>>,
    /// As the last roll has left it; [`Metadata::home`](crate::Metadata::home) has what still holds.
    pub(crate) home: Arc<[ReplicaId]>,
    pub(crate) compaction: Option<Arc<Compaction>>,
    pub(crate) inherited: Arc<[Inherited]>,
    pub(crate) inherited_state: Option<Arc<[u8]>>,
    /// The first epoch of the leadership (`epochs.rs`). `None` until the first roll at a feature
    /// level that records it.
    pub(crate) led_since: Option<Epoch>,
    pub(crate) linked: Option<Arc<LinkedPartition>>,
}

impl Chain {
    /// A partition without records.
    pub(crate) fn new(open: Open) -> Self {
        Self {
            sealed: Map::default(),
            log_start: open.key.base,
            open,
            losses: Map::default(),
            gaps: Map::default(),
            given_up: Arc::default(),
            unconfirmed: Map::default(),
            assignment: None,
            pin: None,
            home: Arc::default(),
            compaction: None,
            inherited: Arc::default(),
            inherited_state: None,
            led_since: None,
            linked: None,
        }
    }

    /// The producer state at the end of the inherited records, with which a leader needs no bucket.
    pub fn inherited_state(&self) -> Option<&[u8]> {
        self.inherited_state.as_deref()
    }

    pub fn linked(&self) -> Option<&LinkedPartition> {
        self.linked.as_deref()
    }

    pub(crate) fn linked_mut(&mut self) -> &mut LinkedPartition {
        Arc::make_mut(self.linked.get_or_insert_default())
    }

    /// Whether a link writes the open segment.
    pub fn is_mirror(&self) -> bool {
        self.linked().is_some_and(|linked| linked.is_mirror)
    }

    /// Where the records of clients begin, in a partition that was a mirror.
    pub fn link_cut(&self) -> Option<Offset> {
        Some(self.linked()?.cut.as_ref()?.offset)
    }

    /// Whether the offsets of a leader or follower in this epoch say nothing about the chain any more.
    pub fn is_reopened_since(&self, epoch: Epoch) -> bool {
        self.linked().is_some_and(|linked| linked.reopened > Some(epoch))
    }

    /// The segment that accepts appends.
    pub fn open(&self) -> &Open {
        &self.open
    }

    /// The sealed segments, oldest first. An entry may [stand for many](Sealed::is_folded).
    pub fn sealed(&self) -> &Map<SegmentKey, Sealed> {
        &self.sealed
    }

    /// All segments, oldest first.
    pub fn chain(&self) -> impl Iterator<Item = Segment<'_>> {
        let sealed = self.sealed.iter().map(|(key, sealed)| Segment::Sealed(*key, sealed));
        sealed.chain([Segment::Open(&self.open)])
    }

    /// The number of segments, including the open one and those in manifests.
    pub fn segments(&self) -> usize {
        let folded = self.remote().map(|(_, sealed)| sealed.segments() - 1);
        folded.fold(self.sealed.len() + 1, usize::saturating_add)
    }

    /// The first offset that can be read.
    pub fn log_start(&self) -> Offset {
        self.log_start
    }

    /// What lossy seals may have lost, from the log start offset on.
    pub fn losses(&self) -> &Map<SegmentKey, Loss> {
        &self.losses
    }

    /// What was given up of the sealed segments that nodes store.
    pub fn gaps(&self) -> &Map<SegmentKey, Arc<[Gap]>> {
        &self.gaps
    }

    pub fn gaps_of(&self, key: SegmentKey) -> &[Gap] {
        self.gaps.get(&key).map_or(&[], |gaps| gaps)
    }

    /// The given-up offsets that a file of this segment may have, also after the segment was compacted
    /// or has left the nodes. The ranges are sorted by their starts, and may overlap.
    pub fn given_up_in(&self, key: SegmentKey) -> Vec<Range<Offset>> {
        let mut ranges: Vec<_> = self.gaps_of(key).iter().map(|gap| gap.from..gap.to).collect();
        for GivenUp { offsets, .. } in self.given_up.iter().filter(|given| given.concerns(key)) {
            ranges.push(offsets.start.max(key.base)..offsets.end);
        }
        ranges.sort_by_key(|range| (range.start, range.end));
        ranges.dedup();
        ranges
    }

    /// The gap that has the last offsets of a segment.
    pub fn gap_at_end(&self, key: SegmentKey) -> Option<&Gap> {
        let end = self.sealed.get(&key)?.end;
        self.gaps_of(key).iter().find(|gap| gap.to == end)
    }

    /// The members of a sealed segment that were absent at its forced seal. Each has a start of the
    /// segment, or all of it (I2). It serves that, fetches the rest, and only then becomes a
    /// replica, so nothing that counts copies needs to know of it.
    pub fn unconfirmed(&self, key: SegmentKey) -> &[ReplicaId] {
        self.unconfirmed.get(&key).map_or(&[], |members| members)
    }

    /// The sealed segments with unconfirmed members.
    pub fn all_unconfirmed(&self) -> &Map<SegmentKey, Arc<[ReplicaId]>> {
        &self.unconfirmed
    }

    /// Who may have records of a sealed segment: its replicas, then its unconfirmed members.
    pub fn members(&self, key: SegmentKey) -> Vec<ReplicaId> {
        let replicas = self.sealed.get(&key).map_or(&[][..], |sealed| &sealed.replicas);
        [replicas, self.unconfirmed(key)].concat()
    }

    /// Whether `replica` is one of [`Chain::members`].
    pub fn is_member(&self, key: SegmentKey, replica: ReplicaId) -> bool {
        self.sealed.get(&key).is_some_and(|sealed| sealed.replicas.contains(&replica))
            || self.unconfirmed(key).contains(&replica)
    }

    /// The assignment, until the partition has reached its nodes.
    pub fn assignment(&self) -> Option<&Arc<Assignment>> {
        self.assignment.as_ref()
    }

    pub fn pin(&self) -> Option<&Pin> {
        self.pin.as_deref()
    }

    /// The nodes on which the partition is to be; empty if the cluster chooses them.
    pub fn wanted_nodes(&self) -> &[NodeId] {
        match (&self.assignment, &self.pin) {
            (Some(assignment), _) => &assignment.to,
            (None, Some(pin)) => &pin.nodes,
            (None, None) => &[],
        }
    }

    /// How far the partition is compacted.
    pub fn cleaned(&self) -> &Cleaned {
        static NOTHING: Cleaned = Cleaned { to: Offset::ZERO, tombstones: Vec::new() };
        self.compaction.as_ref().map_or(&NOTHING, |compaction| &compaction.cleaned)
    }

    /// No segment with a lower revision can enter the chain any more.
    pub fn compaction_run(&self) -> u32 {
        self.compaction.as_ref().map_or(0, |compaction| compaction.run)
    }

    /// The broker that has begun a run of the compaction and has not ended it.
    pub fn compacted_by(&self) -> Option<Leader> {
        self.compaction.as_ref()?.by
    }

    /// The records that came from the bucket, oldest first.
    pub fn inherited(&self) -> &[Inherited] {
        &self.inherited
    }

    /// The topic id in the name of a segment's object, if it is that of an earlier owner.
    pub fn earlier_owner(&self, key: SegmentKey) -> Option<TopicId> {
        let names_segment = |inherited: &&Inherited| {
            key.base < inherited.named_end && key.revision <= inherited.revision_max
        };
        self.inherited.iter().find(names_segment).map(|inherited| inherited.topic)
    }

    /// The offset up to which the bucket has the chain without a gap.
    pub fn bucket_end(&self) -> Offset {
        let missing = self.sealed.iter().find(|(_, sealed)| sealed.folder == 0);
        missing.map_or(self.open.key.base, |(key, _)| key.base)
    }

    /// The first offset after all segments that only the bucket has.
    pub fn local_start(&self) -> Offset {
        let remote = self.sealed.iter().filter(|(_, sealed)| sealed.replicas.is_empty()).last();
        remote.map_or(self.log_start, |(_, sealed)| sealed.end)
    }

    pub fn contains(&self, key: SegmentKey) -> bool {
        self.open.key == key || self.sealed.get(&key).is_some()
    }

    /// The segment of `offset`: the open one for every offset after the last seal, `None` for an
    /// offset before the chain.
    pub fn segment_at(&self, offset: Offset) -> Option<Segment<'_>> {
        if offset >= self.open.key.base {
            return Some(Segment::Open(&self.open));
        }
        let (key, sealed) = self.sealed.last_where(|key| key.base <= offset)?;
        Some(Segment::Sealed(*key, sealed))
    }

    /// Seals the open segment and opens its successor in one step (I6). Returns whether the sealed
    /// segment stays in the chain: it does not if it is empty or entirely below the log start
    /// offset.
    pub(crate) fn roll(&mut self, at: SealedAt, coverage: &Coverage, next: Open) -> bool {
        let key = self.open.key;
        assert!(at.end >= key.base, "segment {key:?} sealed at {}, before its base", at.end);
        assert!(at.end >= self.log_start, "sealed at {}, log starts at {}", at.end, self.log_start);
        assert_eq!(next.key.base, at.end, "the successor begins where the sealed segment ends");
        assert!(next.key.epoch > key.epoch, "epoch {} after {}", next.key.epoch, key.epoch);
        let was = std::mem::replace(&mut self.open, next);
        let stays = at.end > key.base && at.end > self.log_start;
        if stays {
            let replicas = match coverage.holders() {
                Some(holders) if holders.len() < usize::from(was.write_quorum) => {
                    let held = was.replicas.iter().filter(|replica| holders.contains(replica));
                    held.copied().collect()
                }
                Some(_) | None => was.replicas,
            };
            assert!(!replicas.is_empty(), "{key:?}, sealed at {}, has no replicas", at.end);
            let sealed = Sealed {
                end: at.end,
                bytes: at.bytes,
                max_timestamp: at.max_timestamp,
                replicas,
                leader: was.leader.node,
                reason: was.reason,
                digest: None,
                folder: 0,
            };
            self.sealed.insert(key, sealed);
        }
        if let Coverage::Lossy { seen, .. } = *coverage {
            self.losses.insert(key, Loss { from: at.end, seen });
            self.forget_losses();
        }
        self.check_ends();
        stays
    }

    /// Keeps those of `members` that a seal has just left out as unconfirmed ones.
    pub(crate) fn keep_absent(&mut self, key: SegmentKey, members: &[ReplicaId]) {
        let Some(sealed) = self.sealed.get(&key) else { return };
        let absent = members.iter().filter(|member| !sealed.replicas.contains(member));
        let absent: Vec<ReplicaId> = absent.copied().collect();
        if !absent.is_empty() {
            self.unconfirmed.insert(key, absent.into());
        }
    }

    pub(crate) fn retain_unconfirmed(
        &mut self,
        key: SegmentKey,
        stays: impl Fn(ReplicaId) -> bool,
    ) {
        let Some(mut members) = self.unconfirmed.get(&key).map(|members| members.to_vec()) else {
            return;
        };
        members.retain(|member| stays(*member));
        if members.is_empty() {
            self.unconfirmed.remove(&key);
        } else {
            self.unconfirmed.insert(key, members.into());
        }
    }

    /// Deletes the gaps and unconfirmed members of segments that have left the chain or the nodes.
    pub(crate) fn forget_outdated(&mut self) {
        for (key, _) in &self.unconfirmed.clone() {
            if self.local(*key).is_none() {
                self.unconfirmed.remove(key);
            }
        }
        for (key, gaps) in &self.gaps.clone() {
            let end = self.local(*key).map_or(key.base, |sealed| sealed.end);
            let inside: Vec<Gap> = gaps.iter().filter(|gap| gap.to <= end).cloned().collect();
            if inside.is_empty() {
                self.gaps.remove(key);
            } else if inside.len() < gaps.len() {
                self.gaps.insert(*key, inside.into());
            }
        }
    }

    /// Records that the inherited records from `end` on have left the chain.
    pub(crate) fn cut_inherited(&mut self, end: Offset) {
        // The producer state is that at the end of the inherited records, and holds nowhere else.
        if self.inherited.iter().any(|inherited| inherited.end > end) {
            self.inherited_state = None;
        }
        for inherited in Arc::make_mut(&mut self.inherited) {
            inherited.end = inherited.end.min(end);
            inherited.named_end = inherited.named_end.min(end);
        }
    }

    /// A sealed segment that nodes store.
    fn local(&self, key: SegmentKey) -> Option<&Sealed> {
        self.sealed.get(&key).filter(|sealed| !sealed.replicas.is_empty())
    }

    /// Changes the replicas of a sealed segment, and sets its digest if it has none.
    pub(crate) fn set_replicas(
        &mut self,
        key: SegmentKey,
        replicas: Arc<[ReplicaId]>,
        digest: Option<Digest>,
    ) {
        assert!(!replicas.is_empty(), "{key:?} would have no replicas");
        let sealed = self.sealed.get_mut(&key).expect("the caller has seen that it is sealed");
        let known = sealed.digest;
        assert!(known.is_none() || digest.is_none_or(|new| known == Some(new)), "two digests");
        sealed.replicas = replicas;
        sealed.digest = known.or(digest);
    }

    /// Raises the log start offset and drops the segments below it. Returns their number.
    pub(crate) fn prune(&mut self, log_start: Offset) -> u32 {
        self.log_start = self.log_start.max(log_start);
        let mut dropped = 0;
        while let Some((key, sealed)) = self.sealed.first() {
            if sealed.end > self.log_start {
                break;
            }
            let key = *key;
            self.sealed.remove(&key);
            dropped += 1;
        }
        self.forget_losses();
        self.forget_outdated();
        if !self.given_up.is_empty() {
            let undeleted = self.given_up.iter().filter(|given| given.offsets.end > self.log_start);
            self.given_up = undeleted.cloned().collect();
        }
        self.check_ends();
        dropped
    }

    /// Deletes the losses below the log start offset, and the oldest ones above the limit.
    fn forget_losses(&mut self) {
        while let Some((key, loss)) = self.losses.first() {
            if loss.from >= self.log_start && self.losses.len() <= LOSSES_MAX {
                break;
            }
            let key = *key;
            self.losses.remove(&key);
        }
    }

    /// Asserts the invariants at both ends of the chain, where it changes.
    fn check_ends(&self) {
        if let Some((key, sealed)) = self.sealed.last() {
            let open = self.open.key;
            assert_eq!(sealed.end, open.base, "{key:?} and {open:?} do not meet");
            assert!(key.epoch < open.epoch, "epoch {} then {}", key.epoch, open.epoch);
        }
        let first = self.sealed.first();
        let base = first.map_or(self.open.key.base, |(key, _)| key.base);
        assert!(base <= self.log_start, "log starts at {}, chain at {base}", self.log_start);
        if let Some((key, sealed)) = first {
            let start = self.log_start;
            assert!(start < sealed.end, "{key:?} lies below the log start {start}");
        }
    }

    /// Checks all invariants, segment by segment. Used for snapshots.
    ///
    /// # Errors
    /// The invariant that is broken.
    pub(crate) fn verify(&self) -> Result<(), &'static str> {
        let mut before: Option<(SegmentKey, Offset)> = None;
        for (key, sealed) in &self.sealed {
            if key.base >= sealed.end {
                return Err("a sealed segment is empty");
            }
            if before.is_some_and(|(_, end)| end != key.base) {
                return Err("a chain has a gap");
            }
            if before.is_some_and(|(before, _)| before.epoch >= key.epoch) {
                return Err("epochs do not rise along a chain");
            }
            if before.is_none() && self.log_start >= sealed.end {
                return Err("a sealed segment lies below the log start");
            }
            if sealed.replicas.is_empty() && sealed.folder == 0 {
                return Err("a sealed segment has no replicas");
            }
            if sealed.folder > 0 && sealed.digest.is_none() {
                return Err("a segment in the bucket has no digest");
            }
            before = Some((*key, sealed.end));
        }
        let open = &self.open;
        if before.is_some_and(|(key, end)| end != open.key.base || key.epoch >= open.key.epoch) {
            return Err("the open segment does not follow the last sealed one");
        }
        let base = self.sealed.first().map_or(open.key.base, |(key, _)| key.base);
        if base < Offset::ZERO || base > self.log_start || open.key.epoch < Epoch::FIRST {
            return Err("the log start offset is outside the chain");
        }
        if !open.replicas.iter().any(|replica| replica.node == open.leader.node) {
            return Err("a leader is not a replica");
        }
        if open.write_quorum == 0 || usize::from(open.write_quorum) > open.replicas.len() {
            return Err("a write quorum does not fit its replicas");
        }
        if !(Epoch::FIRST..=open.key.epoch).contains(&self.leader_epoch()) {
            return Err("a leadership begins after its open segment");
        }
        if self.losses.len() > LOSSES_MAX {
            return Err("a partition has too many losses");
        }
        if self.assignment.as_ref().is_some_and(|wish| wish.to.is_empty()) {
            return Err("a partition is assigned to no node");
        }
        if let Some(pin) = &self.pin
            && (!(1..=REPLICAS_MAX).contains(&pin.nodes.len()) || pin.nodes != self.wanted_nodes())
        {
            return Err("a pin does not fit its partition");
        }
        for (key, loss) in &self.losses {
            let in_order = key.base <= loss.from && loss.from <= loss.seen;
            let of_chain = key.epoch < open.key.epoch && loss.from <= open.key.base;
            if !in_order || !of_chain || loss.from < self.log_start {
                return Err("a loss does not fit its chain");
            }
        }
        self.verify_sealed_additions()
    }

    fn verify_sealed_additions(&self) -> Result<(), &'static str> {
        for (key, gaps) in &self.gaps {
            let all_fit = |sealed: &Sealed| gaps.iter().all(|gap| gap.fits(key.base, sealed.end));
            if !self.local(*key).is_some_and(all_fit) {
                return Err("a gap does not fit its segment");
            }
        }
        for (key, members) in &self.unconfirmed {
            let sealed = self.local(*key).ok_or("an unconfirmed member has no segment")?;
            if members.is_empty() || members.iter().any(|member| sealed.replicas.contains(member)) {
                return Err("an unconfirmed member is a replica");
            }
        }
        Ok(())
    }
}
