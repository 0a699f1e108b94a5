//! The two commands that change a chain: roll and prune.

use std::sync::Arc;

use walrus_types::{TimestampMs, planted};

use crate::{
    command::{Prune, Roll},
    features::Feature,
    metadata::Metadata,
    partition::Chain,
    reply::{CoverageRefusal, PruneRefusal, Pruned, RollRefusal, Rolled},
    segment::{Coverage, Open, Reason, SealedAt, SegmentKey},
};

impl Metadata {
    /// Seals the open segment and opens its successor in one step (I6). So a partition always has
    /// an open segment, and an end is decided once: the next Roll finds another epoch (I5).
    pub(super) fn roll(&mut self, roll: &Roll) -> Result<Rolled, RollRefusal> {
        let of = roll.partition;
        let topic = self.topics.get(&of.topic).ok_or(RollRefusal::UnknownPartition)?;
        let partition = topic.partition(of.partition).ok_or(RollRefusal::UnknownPartition)?;
        let open = &partition.open;
        if open.key.epoch != roll.expected && !planted::is("late-roll-accepted") {
            return Err(RollRefusal::OtherEpoch { current: open.key.epoch });
        }
        judge_coverage(open, roll)?;
        if !is_end(partition, roll.sealed, &roll.coverage) {
            let base = open.key.base;
            let log_start = partition.log_start;
            return Err(RollRefusal::End { base, log_start });
        }
        // The controller seals in place of a leader only after the leader was fenced here.
        let was = open.leader;
        if is_forced(roll.reason) && self.may_lead(was) {
            let node = was.node;
            let broker_epoch = was.broker_epoch;
            return Err(RollRefusal::LeaderLives { node, broker_epoch });
        }
        if open.key.epoch.0 == i32::MAX {
            return Err(RollRefusal::EpochsSpent);
        }
        let key = SegmentKey::original(roll.sealed.end, open.key.epoch.next());
        let next = self.open_segment(
            key,
            &roll.next,
            topic.factor_of(partition),
            Some(&open.replicas),
            roll.reason,
            roll.at,
        )?;
        let leads = next.leader;
        let stored = Arc::clone(&open.replicas);
        let stores = Arc::clone(&next.replicas);
        let before = self.features.allows(Feature::Leaderships).then(|| open.clone());
        let keeps_absent = self.features.allows(Feature::Cuts);
        let home = self.home_before_roll(partition, &next);
        let partition = self.partition_mut(of).expect("it was looked up above");
        let sealed_key = partition.open.key;
        let stays = partition.roll(roll.sealed, &roll.coverage, next);
        if keeps_absent
            && !planted::is("returned-copy-ignored")
            && !planted::is("lost-segment-blocks")
        {
            partition.keep_absent(sealed_key, &stored);
        }
        if let Some(before) = before {
            partition.note_leadership(&before);
        }
        partition.after_linked_roll(roll);
        let epoch = partition.open.key.epoch;
        if partition.linked.is_some() {
            self.check_linked_partition(of);
        }
        self.set_home(of, &home);
        if leads != was || stores != stored {
            self.closed(was, &stored);
            self.opened(leads, &stores);
        }
        Ok(Rolled { epoch, stays })
    }

    /// Raises the log start offset. A repeated or late command of the same epoch changes nothing.
    pub(super) fn prune(&mut self, prune: &Prune) -> Result<Pruned, PruneRefusal> {
        let partition = self.partition(prune.partition).ok_or(PruneRefusal::UnknownPartition)?;
        let current = partition.open.key.epoch;
        if current != prune.expected {
            return Err(PruneRefusal::OtherEpoch { current });
        }
        if prune.log_start <= partition.log_start {
            return Ok(Pruned { log_start: partition.log_start, dropped: 0 });
        }
        let partition = self.partition_mut(prune.partition).expect("it was looked up above");
        let dropped = partition.prune(prune.log_start);
        Ok(Pruned { log_start: partition.log_start, dropped })
    }
}

/// Checks that the recorded holders are replicas and fit the reason of the seal.
fn judge_coverage(open: &Open, roll: &Roll) -> Result<(), CoverageRefusal> {
    let holders = roll.coverage.holders().unwrap_or_default();
    let once = |(at, holder)| !holders[..at].contains(holder) && open.replicas.contains(holder);
    if holders.len() > open.replicas.len() || !holders.iter().enumerate().all(once) {
        return Err(CoverageRefusal::Holders);
    }
    match roll.coverage {
        Coverage::Narrow(_) if !(1..usize::from(open.write_quorum)).contains(&holders.len()) => {
            Err(CoverageRefusal::Count {
                given: holders.len() as u64,
                write_quorum: open.write_quorum,
            })
        }
        Coverage::Lossy { seen, .. } if !is_forced(roll.reason) || seen < roll.sealed.end => {
            Err(CoverageRefusal::Loss)
        }
        Coverage::Quorum | Coverage::Narrow(_) if roll.reason == Reason::Unsafe => {
            Err(CoverageRefusal::Loss)
        }
        Coverage::Quorum | Coverage::Narrow(_) | Coverage::Lossy { .. } => Ok(()),
    }
}

/// Whether the controller seals in place of the leader.
fn is_forced(reason: Reason) -> bool {
    matches!(reason, Reason::Failover | Reason::Unsafe)
}

/// Whether the open segment can have this end: not below its base or the log start offset. If
/// records remain, it has bytes and a replica that holds them; without offsets it has no bytes.
fn is_end(partition: &Chain, sealed: SealedAt, coverage: &Coverage) -> bool {
    let SealedAt { end, bytes, max_timestamp } = sealed;
    let base = partition.open.key.base;
    let first = base.max(partition.log_start);
    let lost = coverage.holders().is_some_and(<[_]>::is_empty);
    let sound = if end == base {
        bytes == 0 && max_timestamp == TimestampMs::NONE
    } else {
        bytes > 0 && !lost || end == first
    };
    end >= first && sound
}
