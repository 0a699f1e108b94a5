//! Compares the disks of the nodes (L15).
//!
//! If one disk is slow, other nodes take over the leaderships, or the node is fenced. If all disks
//! are slow alike (a backup on shared storage, a throttled volume), no node would be faster:
//! nothing moves, and writes wait.
//!
//! | a flush of a node takes | result |
//! |---|---|
//! | [`SLOW_MS`] | its leaderships move, if half of all disks are quick |
//! | [`LeaseTimes::flush_max_ms`](super::LeaseTimes) | it is fenced, if all its partitions continue with quick replicas |
//! | [`DEAD_MS`] | it is fenced, if all its partitions with other replicas continue with replicas whose flushes finish |
//!
//! A disk without writes looks quick. That does no harm: the replicas of a partition write the same
//! batches, so when one of them waits for its disk, the others also have something to write.

use std::collections::BTreeSet;

use walrus_replication::UptimeMs;
use walrus_types::NodeId;

/// A disk is quick if no flush takes longer.
const QUICK_MS: u64 = 500;
/// A disk is slow if a flush takes longer.
const SLOW_MS: u64 = 1_000;
/// A flush that takes longer is assumed to hang for ever.
const DEAD_MS: u64 = 30_000;
/// A slow flush counts for this time, so that leaderships do not return between two of them.
const KEPT_MS: u64 = 10_000;
/// The flush times of one node, from its heartbeats.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Flushes {
    /// Whether a heartbeat was received.
    is_known: bool,
    /// The last time at which a flush took longer than [`QUICK_MS`].
    past_quick: Option<UptimeMs>,
    /// The last time at which a flush took longer than [`SLOW_MS`].
    past_slow: Option<UptimeMs>,
}

impl Flushes {
    pub(super) const fn none() -> Self {
        Self { is_known: false, past_quick: None, past_slow: None }
    }

    /// Records the age of the oldest unfinished flush from a heartbeat.
    pub(super) const fn seen(&mut self, age_ms: u64, now: UptimeMs) {
        self.is_known = true;
        if age_ms > QUICK_MS {
            self.past_quick = Some(now);
        }
        if age_ms > SLOW_MS {
            self.past_slow = Some(now);
        }
    }

    pub(super) const fn is_known(&self) -> bool {
        self.is_known
    }

    /// Whether they were quick at `at`, and ever since.
    pub(super) fn are_quick(&self, at: UptimeMs) -> bool {
        self.is_known && !is_recent(self.past_quick, at)
    }

    /// The time of the last slow flush, if it still counts.
    pub(super) fn slow_at(&self, now: UptimeMs) -> Option<UptimeMs> {
        self.past_slow.filter(|at| is_recent(Some(*at), now))
    }
}

fn is_recent(at: Option<UptimeMs>, now: UptimeMs) -> bool {
    at.is_some_and(|at| now.since(at) < KEPT_MS)
}

/// A node whose flush hangs, and what the decision to fence it depends on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stuck {
    pub node: NodeId,
    /// Duration of the flush.
    pub ms: u64,
    /// The other nodes whose disks work.
    pub others: BTreeSet<NodeId>,
}

impl Stuck {
    /// Whether the flush is assumed to hang for ever.
    pub(super) const fn is_dead(ms: u64) -> bool {
        ms > DEAD_MS
    }

    /// Whether a segment with these replicas continues without the node: others can seal it and
    /// write the next one. A segment without other replicas cannot continue without this disk
    /// anyway.
    pub fn spares(&self, replicas: impl IntoIterator<Item = NodeId>, w: usize) -> bool {
        let replicas: Vec<NodeId> = replicas.into_iter().collect();
        if replicas == [self.node] {
            return Self::is_dead(self.ms);
        }
        continues_without(self.node, &self.others, &replicas, w)
    }
}

/// Whether `others` can seal a segment with these replicas without `node`, and write the next one.
#[must_use]
pub fn continues_without(
    node: NodeId,
    others: &BTreeSet<NodeId>,
    replicas: &[NodeId],
    w: usize,
) -> bool {
    let all = replicas.len();
    let work = replicas.iter().filter(|replica| others.contains(replica)).count();
    !replicas.contains(&node) || work >= (all + 1).saturating_sub(w).max(w.min(all - 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_fenced_for_its_disk_only_where_every_partition_keeps_its_quorum() {
        // Members, write quorum, whose disks work beside node 1, how long its flush takes; spared?
        type Case<'a> = (&'a [i32], usize, &'a [i32], u64, bool);
        let cases: &[Case<'_>] = &[
            (&[1, 2, 3], 2, &[2, 3], 2_001, true),
            (&[1, 2, 3], 2, &[2], 2_001, false), // nobody could seal it
            (&[1, 2, 3], 2, &[2, 4], 90_000, false),
            (&[1, 2, 3], 3, &[2, 3], 2_001, true),
            (&[1, 2, 3], 3, &[2], 2_001, false),
            (&[1, 2], 2, &[2], 2_001, true),
            (&[1, 2], 1, &[2], 2_001, false), // the seal needs both
            (&[1, 2, 3, 4, 5], 3, &[2, 3, 4], 2_001, true),
            (&[1, 2, 3, 4, 5], 3, &[2, 3], 2_001, false),
            (&[2, 3, 4], 2, &[], 2_001, true), // not a replica
            (&[1], 1, &[2, 3], 2_001, false),
            (&[1], 1, &[2, 3], DEAD_MS + 1, true),
        ];
        for case @ (replicas, w, others, ms, spared) in cases {
            let others = others.iter().map(|id| NodeId(*id)).collect();
            let stuck = Stuck { node: NodeId(1), ms: *ms, others };
            let replicas = replicas.iter().map(|id| NodeId(*id));
            assert_eq!(stuck.spares(replicas, *w), *spared, "{case:?}");
        }
    }
}
