//! Decides whether records on this disk may be deleted. Nothing here accesses a disk.
//!
//! Records are deleted only on a positive record. Whatever has none goes to the quarantine.
//!
//! | record in the metadata | what it explains |
//! |---|---|
//! | the id of a deleted topic | all its files |
//! | a log start offset that retention or an operator has moved | the records before it |
//! | a compacted segment or a manifest with these offsets | the files that it replaces |
//! | enough replicas on other nodes, or only the bucket's | the copy here, up to the seal |
//! | a link that has skipped or rewound | the segments that it has dropped |
//!
//! A seal is no such record, because it does not say what it has left out. Nor does any of them
//! but the first two explain records that were given up while this node was away.

use std::ops::Range;

use walrus_metadata::{
    Chain, CutCause, Feature, Gap, Metadata, NodeState, ReplicaId, Sealed, Segment, SegmentKey,
    Topic,
};
use walrus_storage::{
    segment::Extent,
    store::{QuarantineContent, QuarantineNote, QuarantineReason, Quarantined},
};
use walrus_types::{
    Offset, SegmentId, TimestampMs, TopicId, internal_topics::is_internal, planted,
};

/// What this disk has of a segment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct File {
    pub(crate) extent: Extent,
    /// This node knows that the records before this offset were committed.
    pub(crate) committed: Offset,
    /// It has intact records at offsets that an operator has given up.
    pub(crate) has_given_up_records: bool,
}

/// Why a segment is judged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Occasion {
    /// This node has just seen the metadata take the segment from it, or cannot keep the file.
    Released,
    /// The file was found.
    Found,
}

/// What happens to the records of a segment on this disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Disposal {
    /// These go to the quarantine first.
    pub(crate) surplus: Option<Surplus>,
    pub(crate) rest: Fate,
}

/// The records of a file from an offset on, which nobody has deleted and the log does not have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Surplus {
    pub(crate) from: Offset,
    pub(crate) note: QuarantineNote,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    Keep,
    /// Retention has removed the segment, so its file may stay for a grace time.
    Expire,
    Delete,
}

/// Why an entry of the quarantine is erased without an operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Erasure {
    TopicDeleted,
    RecordsDeleted,
    /// It is the uncommitted tail of an ordinary failover, and its time is over.
    Expired,
}

const KEEP: Disposal = Disposal { surplus: None, rest: Fate::Keep };

const fn committed(reason: QuarantineReason) -> QuarantineNote {
    QuarantineNote { reason, is_committed: true }
}

/// Whether a topic counts as deleted, although this node has not seen that happen.
///
/// Below the level of [`Feature::Quarantine`] no id is recorded. A node of a larger cluster may have
/// been down during a deletion, so it takes a missing topic for deleted, as version 0.4 does. A
/// single node cannot have missed one.
pub(crate) fn is_deleted(metadata: &Metadata, topic: TopicId) -> bool {
    if metadata.topic(topic).is_some() {
        return false;
    }
    if planted::is("unknown-topic-deleted") {
        return true;
    }
    if metadata.features().allows(Feature::Quarantine) {
        return metadata.is_deletion_recorded(topic);
    }
    metadata.nodes().len() > 1 && metadata.may_have_deleted_topics()
}

/// Whether a file that the node has found at its start is newer than the metadata, which must
/// include the node's registration. A later segment would take the name of such a file.
pub(crate) fn unknown(metadata: &Metadata, me: ReplicaId, id: SegmentId) -> Option<QuarantineNote> {
    if metadata.topic(id.partition.topic).is_none() {
        let is_unexplained = !is_deleted(metadata, id.partition.topic);
        return is_unexplained.then_some(committed(QuarantineReason::UnknownTopic));
    }
    let Some(chain) = metadata.partition(id.partition) else {
        return Some(committed(QuarantineReason::UnknownPartition));
    };
    let open = chain.open();
    let is_unknown = if open.key == id.into() {
        let is_stored_here = open.replicas.iter().any(|replica| replica.node == me.node);
        let is_opened_for_this_start =
            open.leader.node == me.node && metadata.may_lead(open.leader);
        !is_stored_here || is_opened_for_this_start
    } else if chain.contains(id.into()) {
        false
    } else {
        let is_being_compacted =
            id.revision == chain.compaction_run() && chain.compacted_by().is_some();
        id.epoch >= open.key.epoch
            || (is_upcoming(chain, id) && !is_being_compacted && id.revision != Gap::COPY_REVISION)
    };
    let is_unknown = is_unknown && !planted::is("newer-segment-ignored");
    is_unknown.then_some(committed(QuarantineReason::UnknownSegment))
}

/// Whether a running compaction may still put this segment into the chain, or the keeper of a gap
/// may still write its file again from this one.
pub(crate) fn is_upcoming(chain: &Chain, segment: SegmentId) -> bool {
    if segment.revision == Gap::COPY_REVISION {
        return chain.gaps().iter().any(|(key, _)| key.base == segment.base);
    }
    segment.revision > 0 && segment.revision >= chain.compaction_run()
}

/// Whether the file stays whatever it contains, so that nobody has to read it. A member of a sealed
/// segment may still have a tail, which it finds when it completes the segment.
pub(crate) fn is_in_use(chain: &Chain, me: ReplicaId, id: SegmentId) -> bool {
    is_unsettled(chain, id) || chain.is_member(id.into(), me)
}

/// Whether the segment is open, or this metadata may be older than the file.
fn is_unsettled(chain: &Chain, id: SegmentId) -> bool {
    id.epoch >= chain.open().key.epoch || (is_upcoming(chain, id) && !chain.contains(id.into()))
}

/// Judges one segment. Files of a missing topic are left to [`is_deleted`] and [`unknown`].
pub(crate) fn judge(
    metadata: &Metadata,
    me: ReplicaId,
    id: SegmentId,
    file: &File,
    occasion: Occasion,
) -> Disposal {
    let topic = metadata.topic(id.partition.topic);
    let Some((topic, chain)) = topic.zip(metadata.partition(id.partition)) else { return KEEP };
    if is_unsettled(chain, id) {
        return KEEP;
    }
    let case = Case { metadata, topic, chain, id, file };
    let verdict = match chain.sealed().get(&id.into()) {
        // A manifest has the key of its first segment.
        Some(sealed) if !sealed.is_folded() => case.in_chain(sealed, me, occasion),
        Some(_) | None => case.dropped(),
    };
    if chain.is_member(id.into(), me) {
        assert_eq!(verdict.rest, Fate::Keep, "{id}: a member deletes its copy");
    }
    if let Some(Surplus { from, .. }) = verdict.surplus {
        assert!(from >= id.base, "{id}: a surplus from {from}");
    }
    verdict
}

/// A segment that is older than the open one.
struct Case<'a> {
    metadata: &'a Metadata,
    topic: &'a Topic,
    chain: &'a Chain,
    id: SegmentId,
    file: &'a File,
}

impl Case<'_> {
    fn in_chain(&self, sealed: &Sealed, me: ReplicaId, occasion: Occasion) -> Disposal {
        let key = SegmentKey::from(self.id);
        let surplus = self.beyond(sealed.end);
        if self.chain.is_member(key, me) {
            return Disposal { surplus, rest: Fate::Keep };
        }
        let Extent { end, bytes, digest, sealed: is_sealed, .. } = self.file.extent;
        let digests = digest.zip(sealed.digest);
        let is_same = (end, bytes) == (sealed.end, sealed.bytes)
            && digests.is_none_or(|(own, known)| own == u128::from(known));
        let is_spare = occasion == Occasion::Released || self.has_enough_replicas(sealed);
        // A file from before a gap cannot stay, because it has the name of the filled one. But the
        // keeper may be the only replica, and may have lost its other records since then.
        if let Some(given_up) = self.given_up() {
            return Disposal::of_all_from(key.base, given_up.note);
        }
        if !is_same && !self.chain.given_up_in(key).is_empty() {
            if is_spare || end == key.base {
                return Disposal { surplus, rest: Fate::Delete };
            }
            let is_committed = surplus.is_some_and(|tail| tail.note.is_committed);
            let note = QuarantineNote { reason: QuarantineReason::Damaged, is_committed };
            return Disposal::of_all_from(key.base, note);
        }
        if is_sealed && !is_same {
            return Disposal::of_all_from(key.base, committed(QuarantineReason::UnknownSegment));
        }
        Disposal { surplus, rest: if is_spare { Fate::Delete } else { Fate::Keep } }
    }

    /// Only replicas on active brokers count. When a broker drains or is fenced, a copy that this
    /// broker reported before a restart may become a replica at any moment, and the other broker
    /// then deletes its own.
    fn has_enough_replicas(&self, sealed: &Sealed) -> bool {
        let stays = |member: &&ReplicaId| {
            let node = self.metadata.node(member.node);
            node.is_some_and(|node| {
                node.storage == member.storage && node.state == NodeState::Active
            })
        };
        let is_only_in_bucket = sealed.replicas.is_empty();
        let others = sealed.replicas.iter().filter(stays).count();
        is_only_in_bucket || others >= usize::from(self.topic.factor_of(self.chain))
    }

    fn dropped(&self) -> Disposal {
        let Self { chain, id, .. } = *self;
        let deleted_before = self.metadata.deleted_before(id.partition).expect("it has a chain");
        let undeleted = id.base.max(deleted_before)..self.file.extent.end;
        let rest = if self.is_expired() { Fate::Expire } else { Fate::Delete };
        if undeleted.is_empty() || chain.is_reopened_since(id.epoch) {
            return Disposal { surplus: None, rest };
        }
        if undeleted.start < chain.log_start() {
            // A recovery has left these offsets out.
            return Disposal::of_all_from(undeleted.start, committed(QuarantineReason::BeyondCut));
        }
        if id.revision > 0 {
            // It was replaced, or its run has failed, unless a recovery has cut the log before it.
            if self.cut_at(&[CutCause::Restore]).is_some_and(|cut| cut <= id.base) {
                return Disposal::of_all_from(
                    undeleted.start,
                    committed(QuarantineReason::BeyondCut),
                );
            }
            return Disposal { surplus: self.given_up(), rest: Fate::Delete };
        }
        let tail = self.beyond(self.replaced_until(&undeleted));
        let surplus = [self.given_up(), tail].into_iter().flatten().min_by_key(|found| found.from);
        Disposal { surplus, rest }
    }

    /// The records of the file from the first offset on that was given up without this copy.
    fn given_up(&self) -> Option<Surplus> {
        if !self.file.has_given_up_records || planted::is("given-up-copy-deleted") {
            return None;
        }
        let from = self.chain.given_up_in(self.id.into()).first()?.start;
        Some(Surplus { from, note: committed(QuarantineReason::GivenUp) })
    }

    /// The offset up to which a compacted segment or a manifest stands for these records.
    fn replaced_until(&self, offsets: &Range<Offset>) -> Offset {
        let Some(Segment::Sealed(key, sealed)) = self.chain.segment_at(offsets.start) else {
            return offsets.start;
        };
        let next = self.chain.segment_at(sealed.end).expect("a sealed segment has a successor");
        let is_replacement = (key.revision > 0 || sealed.is_folded())
            && (key.epoch..next.key().epoch).contains(&self.id.epoch);
        if !is_replacement {
            return offsets.start;
        }
        // After a cut the replacement has other records at the same offsets.
        let cut = self.cut_at(&[CutCause::LossySeal, CutCause::Restore]);
        cut.unwrap_or(sealed.end).clamp(offsets.start, sealed.end)
    }

    /// Whether retention has removed the segment. Compacted ones get no grace time, because a
    /// deleted key must not stay on disk. Nobody needs the old segments of internal topics again.
    fn is_expired(&self) -> bool {
        let Self { chain, id, .. } = *self;
        let is_replaced = chain.segment_at(id.base).is_some_and(|link| link.key().revision > 0);
        // Retention may have deleted the replacement too, before this broker has seen it.
        let is_compacted = id.revision > 0 || is_replaced || id.base < chain.cleaned().to;
        id.base < chain.log_start() && !is_compacted && !is_internal(&self.topic.name)
    }

    /// The records of the file from `end` on, where the log has others.
    fn beyond(&self, end: Offset) -> Option<Surplus> {
        if self.file.extent.end <= end || planted::is("surplus-deleted") {
            return None;
        }
        let is_committed = self.file.extent.sealed || self.file.committed > end;
        let cut = self.cut_at(&[CutCause::LossySeal, CutCause::Restore]);
        let reason = if cut.is_some_and(|cut| cut <= end) {
            QuarantineReason::BeyondCut
        } else if self.file.extent.sealed {
            QuarantineReason::UnknownSegment
        } else if is_committed {
            QuarantineReason::BeyondSeal
        } else {
            QuarantineReason::Uncommitted
        };
        Some(Surplus { from: end, note: QuarantineNote { reason, is_committed } })
    }

    /// The first offset from which a cut with one of these causes has dropped records of this epoch.
    fn cut_at(&self, causes: &[CutCause]) -> Option<Offset> {
        let mut cuts = self.chain.cuts();
        cuts.retain(|cut| causes.contains(&cut.cause) && cut.epochs.contains(&self.id.epoch));
        cuts.iter().map(|cut| cut.from).min()
    }
}

impl Disposal {
    const fn of_all_from(from: Offset, note: QuarantineNote) -> Self {
        Self { surplus: Some(Surplus { from, note }), rest: Fate::Delete }
    }
}

/// Whether an entry of the quarantine has to go. `earlier` is older metadata that this node has had.
/// Uncommitted tails expire if they were saved before `expired_before`.
pub(crate) fn erasure(
    metadata: &Metadata,
    earlier: &Metadata,
    entry: &Quarantined,
    expired_before: TimestampMs,
) -> Option<Erasure> {
    let QuarantineContent::Batches { segment, first } = entry.content else { return None };
    let is_uncommitted = entry.note.reason == QuarantineReason::Uncommitted;
    if is_uncommitted && entry.at.is_some_and(|at| at <= expired_before) {
        return Some(Erasure::Expired);
    }
    let id = segment.partition.topic;
    let Some(topic) = metadata.topic(id) else {
        // A mere guess must not undo the decision that has put the topic here.
        let was_known = !matches!(
            entry.note.reason,
            QuarantineReason::UnknownTopic | QuarantineReason::Undescribed
        );
        let is_deleted = earlier.topic(id).is_some()
            || metadata.is_deletion_recorded(id)
            || (was_known && is_deleted(metadata, id));
        return (is_deleted && !planted::is("quarantine-outlives-topic"))
            .then_some(Erasure::TopicDeleted);
    };
    let chain = metadata.partition(segment.partition)?;
    let deleted_before = metadata.deleted_before(segment.partition)?;
    if is_uncommitted {
        // The producers retried these batches, and a deletion may have removed the retries.
        return (deleted_before.max(chain.cleaned().to) > first).then_some(Erasure::Expired);
    }
    // The log start offset of an internal topic moves whenever its state is written again.
    let is_deleted =
        !is_internal(&topic.name) && entry.end.is_some_and(|end| end <= deleted_before);
    is_deleted.then_some(Erasure::RecordsDeleted)
}

#[cfg(test)]
mod tests;
