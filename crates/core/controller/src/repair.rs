//! Which copies of sealed segments are made, by which nodes, and when.
//!
//! ```text
//!  segments that need a copy (`holders.rs`): fewest copies first, internal topics first
//!    -> a target with capacity: other rack, replica of the open segment, least copied to
//!    -> a source with capacity: same rack as the target, least copied from; else the bucket
//! ```
//!
//! Contains the copies in progress and the recent load of each node, so that producers keep their
//! share of disks and network. The controller has the copies made, and the metadata checks each
//! change of a replica set.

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

/// A copy to make.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyWanted {
    pub segment: SegmentId,
    pub bytes: u64,
    /// In the order in which to try them. Empty if only the bucket can be read.
    pub sources: Vec<ReplicaId>,
    pub to: ReplicaId,
    /// The lower rate of the first source and the target.
    pub bytes_per_second: u64,
}

/// A copy in progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Making {
    /// `None` is the bucket.
    from: Option<NodeId>,
    to: NodeId,
}

/// A failed copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Failed {
    again_at: UptimeMs,
    wait_ms: u64,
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

    /// Whether any node can receive a copy now.
    #[must_use]
    pub fn has_room(&self, holders: &Holders, now: UptimeMs) -> bool {
        holders.nodes.iter().any(|node| node.takes_segments() && self.has_room_at(node.id, now))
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
            (holders.left(short.replicas), !short.is_internal, short.segment)
        });
        let mut wanted = Vec::new();
        for short in order {
            if !self.has_room(holders, now) {
                break;
            }
            wanted.extend(self.place(holders, short, now));
        }
        wanted
    }

    /// A copy was completed and added to the metadata, or it failed and is repeated later.
    pub fn ended(&mut self, segment: SegmentId, is_made: bool, now: UptimeMs) {
        self.making.remove(&segment);
        let before = self.failed.remove(&segment);
        if !is_made {
            let doubled = before.map_or(AGAIN_MS_MIN, |failed| failed.wait_ms * 2);
            let wait_ms = doubled.min(AGAIN_MS_MAX);
            self.failed.insert(segment, Failed { again_at: UptimeMs(now.0 + wait_ms), wait_ms });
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
        self.making.insert(short.segment, Making { from, to: to.node });
        for node in from.into_iter().chain([to.node]) {
            let bytes = self.owed(node, now).saturating_add(short.bytes);
            self.debts.insert(node, Debt { bytes, at: now });
        }
        let bytes_per_second = self.rates.at(from.unwrap_or(to.node)).min(self.rates.at(to.node));
        let UnderReplicated { segment, bytes, .. } = *short;
        Some(CopyWanted { segment, bytes, sources, to, bytes_per_second })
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
