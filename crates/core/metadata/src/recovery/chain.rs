//! What a recovery keeps of one partition. A chain has no gaps, so that is the longest stretch of
//! offsets that the survivors and the bucket have; among equal ones the newest.

use std::{ops::Range, sync::Arc};

use serde::Serialize;
use walrus_types::{Epoch, Offset, TimestampMs, TopicPartition};

use super::{EPOCH_JUMP, Survivors};
use crate::{
    bucket::Inherited,
    map::Map,
    node::{Leader, ReplicaId},
    partition::Chain,
    segment::{Open, Reason, Sealed, SealedAt, Segment, SegmentKey},
};

/// The numbers are of offsets. Records after the last known offset may be lost too.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct RecoveredRange {
    pub start: Offset,
    pub end: Offset,
    /// Kept, and only in the bucket.
    pub from_bucket: u64,
    /// Known, and not kept.
    pub lost: u64,
    /// The part of `lost` that has survived, but lies beyond a gap.
    pub beyond_gap: u64,
}

pub(super) struct Cut<'a> {
    pub(super) survivors: &'a Survivors,
    /// Of the new open segments.
    pub(super) leader: Leader,
    pub(super) replicas: Arc<[ReplicaId]>,
    /// See [`Inherited::restore`].
    pub(super) number: u8,
    pub(super) at: TimestampMs,
}

type Link = (SegmentKey, Sealed);

impl Cut<'_> {
    pub(super) fn apply(&self, id: TopicPartition, chain: &mut Chain) -> RecoveredRange {
        let log_start = chain.log_start;
        let left = chain.chain().filter_map(|link| Some((link.key(), self.left_of(id, link)?)));
        let left: Vec<Link> = left.filter(|(_, sealed)| sealed.end > log_start).collect();
        let offsets = |(key, sealed): &Link| sealed.end.since(key.base.max(log_start));
        let sum = |links: &[Link]| links.iter().map(offsets).sum::<u64>();
        let stretches = left.chunk_by(|(_, before), (next, _)| before.end == next.base);
        let kept = stretches.max_by_key(|links| sum(links)).unwrap_or_default();
        let known_end =
            left.last().map_or(log_start, |(_, last)| last.end).max(chain.open.key.base);
        let start = kept.first().map_or(known_end, |(key, _)| key.base.max(log_start));
        let end = kept.last().map_or(known_end, |(_, last)| last.end);
        chain.sealed = kept.iter().cloned().collect();
        // The survivors with a whole segment are its replicas now, and no other node returns.
        chain.unconfirmed = Map::default();
        chain.forget_outdated();
        self.reopen(id, chain, start..end);
        let only_in_bucket = kept.iter().filter(|(_, sealed)| sealed.replicas.is_empty());
        RecoveredRange {
            start,
            end,
            from_bucket: only_in_bucket.map(offsets).sum(),
            lost: known_end.since(log_start) - sum(kept),
            beyond_gap: sum(&left) - sum(kept),
        }
    }

    /// The whole segment, or else the longest start of it that a survivor has.
    fn left_of(&self, id: TopicPartition, link: Segment<'_>) -> Option<Sealed> {
        let key = link.key();
        let copies = || {
            let all = self.survivors.iter();
            all.filter_map(|(replica, segments)| Some((*replica, *segments.get(&key.of(id))?)))
        };
        let reach = |end: Offset| -> Arc<[ReplicaId]> {
            copies().filter(|(_, copy)| copy.end >= end).map(|(replica, _)| replica).collect()
        };
        if let Segment::Sealed(_, sealed) = link {
            // A file of a segment that only the bucket should have is about to be deleted.
            let replicas = if link.is_local() { reach(sealed.end) } else { Arc::default() };
            if !replicas.is_empty() || sealed.folder > 0 {
                return Some(Sealed { replicas, ..sealed.clone() });
            }
        }
        let longest = copies().map(|(_, copy)| copy).max_by_key(|copy| copy.end)?;
        let SealedAt { end, bytes, max_timestamp } = longest;
        // A compacted segment lacks records that its later ones replace.
        let is_compacted = key.revision > 0;
        if end <= key.base || is_compacted {
            return None;
        }
        Some(Sealed {
            end,
            bytes,
            max_timestamp,
            replicas: reach(end),
            leader: link.leader(),
            reason: link.reason(),
            digest: None,
            folder: 0,
        })
    }

    /// Opens a segment after the kept offsets, and records the cut for consumers and groups.
    fn reopen(&self, id: TopicPartition, chain: &mut Chain, kept: Range<Offset>) {
        let Range { start, end } = kept;
        let epoch = Epoch(chain.open.key.epoch.0.saturating_add(EPOCH_JUMP));
        chain.open = Open {
            key: SegmentKey::original(end, epoch),
            leader: self.leader,
            replicas: Arc::clone(&self.replicas),
            write_quorum: 1,
            opened_at: self.at,
            reason: Reason::Unsafe,
        };
        chain.log_start = start;
        chain.led_since = Some(epoch);
        chain.assignment = None;
        chain.pin = None;
        if let Some(linked) = chain.linked.as_mut().map(Arc::make_mut) {
            linked.switch_at = None;
            if let Some(cut) = &mut linked.cut {
                cut.offset = cut.offset.min(end);
            }
        }
        let losses = chain.losses.iter().filter(|(_, loss)| (start..=end).contains(&loss.from));
        chain.losses = losses.map(|(key, loss)| (*key, *loss)).collect();
        chain.cut_inherited(end);
        let topic = id.topic;
        let restore = self.number;
        let cut = Inherited { end, topic, named_end: Offset::ZERO, revision_max: 0, restore };
        chain.inherited = chain.inherited.iter().copied().chain([cut]).collect();
        if let Some(compaction) = chain.compaction.as_mut().map(Arc::make_mut) {
            compaction.run = compaction.run.saturating_add(1);
            compaction.by = None;
            compaction.cleaned.to = compaction.cleaned.to.min(end);
            for (to, _) in &mut compaction.cleaned.tombstones {
                *to = end.min(*to);
            }
        }
    }
}
