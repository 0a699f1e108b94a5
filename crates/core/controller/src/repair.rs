//! Which copies of sealed segments are made, by which nodes, and when.
//!
//! ```text
//!  segments that need a copy (`holders.rs`): fewest copies first, internal topics first
//!    -> a target with capacity: other rack, replica of the open segment, least copied to
//!    -> a source with capacity: same rack as the target, least copied from; else the bucket
//!  segments that only follow their partition (`follow.rs`) -> the same, after all others
//!  segments that lose a replica without a copy -> a check of one that stays, counted like a copy
//! ```
//!
//! Contains the copies in progress and the recent load of each node, so that producers keep their
//! share of disks and network. The controller has the copies made, and the metadata checks each
//! change of a replica set.

mod follow;
mod holders;

use std::collections::BTreeMap;

use walrus_replication::{ReplicaId, UptimeMs};
use walrus_types::{NodeId, SegmentId};

pub use self::holders::{Holders, Wish};
use crate::placement::Node;

/// The first pause after a failed copy. It doubles each time.
const AGAIN_MS_MIN: u64 = 1_000;
const AGAIN_MS_MAX: u64 = 60_000;
/// Concurrent copies of one node, as source or target.
const AT_ONCE: usize = 4;

/// The average rate of copies of each node, in bytes per second.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Rates {
    /// Of nodes that are not listed.
    pub default: u64,
    pub of: BTreeMap<NodeId, u64>,
}

impl Rates {
    fn at(&self, node: NodeId) -> u64 {
        self.of.get(&node).copied().unwrap_or(self.default).max(1)
    }
}

/// A sealed segment that may need a copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UnderReplicated<'a> {
    pub segment: SegmentId,
    pub bytes: u64,
    /// The nodes that have it.
    pub replicas: &'a [ReplicaId],
    /// The preferred targets: its unconfirmed members, which have most of it, or else the replicas
    /// of the partition's open segment.
    pub beside: &'a [ReplicaId],
    /// Whether it belongs to an internal topic.
    pub is_internal: bool,
    /// Whether the bucket has it.
    pub is_uploaded: bool,
    pub wish: Wish<'a>,
}

/// What a node does with a segment. Either way it reads its whole file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Task {
    /// It becomes a replica.
    Copy,
    /// It is a replica that stays, and shows that it is intact before another one is dropped.
    Check,
}

/// A copy to make, or to check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyWanted {
    pub task: Task,
    pub segment: SegmentId,
    pub bytes: u64,
    /// In the order in which to try them. Empty if only the bucket can be read, and for a check.
    pub sources: Vec<ReplicaId>,
    pub to: ReplicaId,
    /// The lower rate of the first source and the target.
    pub bytes_per_second: u64,
}

/// A copy in progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Making {
    /// `None` for a copy from the bucket, and for a check.
    from: Option<NodeId>,
    to: NodeId,
}

/// A failed copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Failed {
    again_at: UptimeMs,
    wait_ms: u64,
    /// The node that has failed.
    to: Option<NodeId>,
}

/// What a node has copied ahead of its rate. In bytes, so that a new rate applies at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Debt {
    bytes: u64,
    at: UptimeMs,
}

/// Copies in progress, and the recent load of each node.
#[derive(Debug, Default)]
pub struct Repairs {
    /// May change at any time.
    pub rates: Rates,
    making: BTreeMap<SegmentId, Making>,
    debts: BTreeMap<NodeId, Debt>,
    failed: BTreeMap<SegmentId, Failed>,
}

impl Repairs {
    /// Number of copies in progress.
    #[must_use]
    pub fn under_way(&self) -> usize {
        self.making.len()
    }

    /// Whether any node can take part in a copy or a check now. One with a full disk can check.
    #[must_use]
    pub fn has_room(&self, holders: &Holders, now: UptimeMs) -> bool {
        holders.nodes.iter().any(|node| node.is_alive() && self.has_room_at(node.id, now))
    }

    /// The segments whose last copy failed and that are not tried again yet.
    pub fn paused(&self, now: UptimeMs) -> impl Iterator<Item = SegmentId> {
        self.failed.iter().filter(move |(_, failed)| now < failed.again_at).map(|(id, _)| *id)
    }

    /// The copies to start now. They count as in progress from here on.
    pub fn plan(
        &mut self,
        holders: &Holders,
        short: &[UnderReplicated<'_>],
        now: UptimeMs,
    ) -> Vec<CopyWanted> {
        self.failed.retain(|_, failed| now.since(failed.again_at) < AGAIN_MS_MAX);
        let mut order: Vec<_> = short.iter().filter(|short| self.is_due(short, now)).collect();
        order.sort_by_cached_key(|short| {
            let UnderReplicated { replicas, wish, is_uploaded, .. } = **short;
            let only_follows = holders.follows(replicas, wish)
                && holders.urgency(replicas, wish, is_uploaded).is_none();
            (only_follows, holders.left(replicas), !short.is_internal, short.segment)
        });
        let mut wanted = Vec::new();
        for short in order {
            if !self.has_room(holders, now) {
                break;
            }
            // The list may name a segment twice, for two reasons.
            if self.making.contains_key(&short.segment) {
                continue;
            }
            let to_check = holders.to_check(short.replicas, short.wish);
            if to_check.is_empty() {
                wanted.extend(self.place(holders, short, now));
            } else {
                wanted.extend(self.place_check(&to_check, short, now));
            }
        }
        wanted
    }

    /// A copy was completed and added to the metadata, or it failed and is repeated later.
    pub fn ended(&mut self, segment: SegmentId, is_made: bool, now: UptimeMs) {
        let to = self.making.remove(&segment).map(|making| making.to);
        let before = self.failed.remove(&segment);
        if !is_made {
            let doubled = before.map_or(AGAIN_MS_MIN, |failed| failed.wait_ms * 2);
            let wait_ms = doubled.min(AGAIN_MS_MAX);
            let again_at = UptimeMs(now.0 + wait_ms);
            self.failed.insert(segment, Failed { again_at, wait_ms, to });
        }
    }

    fn is_due(&self, short: &UnderReplicated<'_>, now: UptimeMs) -> bool {
        let waits = self.failed.get(&short.segment).is_some_and(|failed| now < failed.again_at);
        !waits && !self.making.contains_key(&short.segment)
    }

    fn place(
        &mut self,
        holders: &Holders,
        short: &UnderReplicated<'_>,
        now: UptimeMs,
    ) -> Option<CopyWanted> {
        if !holders.can_copy(short.replicas, short.is_uploaded) {
            return None;
        }
        let nodes = &holders.nodes;
        let kept = holders.counted(short.replicas);
        let has_room = |id: NodeId| self.has_room_at(id, now);
        let rank = |node: &&Node| {
            let is_beside = short.beside.iter().any(|replica| replica.node == node.id);
            // A busy node of the best rack is worth the wait: otherwise the copy is made twice.
            let rack = nodes.same_rack(node.id, &kept);
            let fits = (rack, node.fullness);
            (fits, !has_room(node.id), !is_beside, self.last_copy(node.id), node.held, node.id)
        };
        let target = holders.targets(short.replicas, short.wish).into_iter().min_by_key(rank);
        let target = target.filter(|node| has_room(node.id))?;
        let to = ReplicaId { node: target.id, storage: target.storage };
        let mut sources: Vec<ReplicaId> = holders.sources(short.replicas).collect();
        sources.sort_by_key(|source| {
            let is_far = nodes.same_rack(to.node, &[source.node]) == 0;
            let is_cut = !nodes.linked(source.node, to.node);
            (is_cut, is_far, !has_room(source.node), self.last_copy(source.node))
        });
        let from = sources.first().map(|source| source.node);
        if from.is_some_and(|node| !has_room(node)) {
            return None;
        }
        Some(self.begin(Task::Copy, short, sources, to, now))
    }

    /// Any intact replica is enough, so the one whose check has failed last is the last choice.
    fn place_check(
        &mut self,
        staying: &[ReplicaId],
        short: &UnderReplicated<'_>,
        now: UptimeMs,
    ) -> Option<CopyWanted> {
        let failed = self.failed.get(&short.segment).and_then(|failed| failed.to);
        let rank = |replica: &ReplicaId| {
            let node = replica.node;
            (failed == Some(node), !self.has_room_at(node, now), self.last_copy(node))
        };
        let to = staying.iter().copied().min_by_key(rank)?;
        if !self.has_room_at(to.node, now) {
            return None;
        }
        Some(self.begin(Task::Check, short, Vec::new(), to, now))
    }

    /// Counts the work against the rates of `to` and of the first source.
    fn begin(
        &mut self,
        task: Task,
        short: &UnderReplicated<'_>,
        sources: Vec<ReplicaId>,
        to: ReplicaId,
        now: UptimeMs,
    ) -> CopyWanted {
        let from = sources.first().map(|source| source.node);
        self.making.insert(short.segment, Making { from, to: to.node });
        for node in from.into_iter().chain([to.node]) {
            let bytes = self.owed(node, now).saturating_add(short.bytes);
            self.debts.insert(node, Debt { bytes, at: now });
        }
        let bytes_per_second = self.rates.at(from.unwrap_or(to.node)).min(self.rates.at(to.node));
        let UnderReplicated { segment, bytes, .. } = *short;
        CopyWanted { task, segment, bytes, sources, to, bytes_per_second }
    }

    fn has_room_at(&self, node: NodeId, now: UptimeMs) -> bool {
        let takes_part = |making: &&Making| making.from == Some(node) || making.to == node;
        // Less than a millisecond is left to pay.
        let is_paid = self.owed(node, now).saturating_mul(1_000) < self.rates.at(node);
        is_paid && self.making.values().filter(takes_part).count() < AT_ONCE
    }

    fn last_copy(&self, node: NodeId) -> Option<UptimeMs> {
        self.debts.get(&node).map(|debt| debt.at)
    }

    fn owed(&self, node: NodeId, now: UptimeMs) -> u64 {
        let paid = |debt: &Debt| now.since(debt.at).saturating_mul(self.rates.at(node)) / 1_000;
        self.debts.get(&node).map_or(0, |debt| debt.bytes.saturating_sub(paid(debt)))
    }
}

#[cfg(test)]
mod tests;
