//! Which nodes store the next segment of a partition, and which of them is the leader.
//!
//! [`place`] is a pure function for one partition. [`create`] places a new topic, and [`rebalance`]
//! returns the rolls that improve the balance. All results contain their reasons.
//!
//! The rules (`docs/internals/rules.md`):
//!
//! - Replicas stay where they are (M17). One is dropped when its node was removed, lost its disk,
//!   drains or is away for [`AWAY_MS`] (L2), and when the replication factor is lowered. When its
//!   disk is full or no possible leader reaches it, it is only exchanged for another one (L16,
//!   L23).
//! - A replica that is away for less stays and catches up, unless the live ones cannot reach the
//!   write quorum with it: then the replica set gets smaller (M5).
//! - Missing replicas are added from the active nodes: first those that reach the others, then
//!   those of the partition's home, those in other racks, those with room on their disks, and those
//!   with the fewest open segments (M13).
//! - A node that only stands in for an absent one leads last, and leaves when that one returns
//!   (L27).
//! - The balance exchanges a replica whose rack has more of them than need be, or whose disk is
//!   tight.
//! - The metadata rejects fewer than min(replication factor, active nodes) replicas, so unsuitable
//!   nodes are used if there are no others.
//! - The leader is chosen among the replicas by the topic's policy ([`LeaderPolicy`]), preferably
//!   one that has the previous segment, because others must first fetch its state. A node that was
//!   fenced repeatedly waits for leaderships (L1).
//! - The nodes of a reassignment or a pin come first, in its order, as far as they are available.
//!   Replicas of the previous segment take the places of the others.
//! - The first of these nodes is the preferred leader. Without them, the nodes in the topic's
//!   preferred racks are. The policy chooses among the preferred replicas that can lead.
//! - A leader that lost its quorum is its own successor, with replicas that it reaches, or not at
//!   all (M5).
//! - The write quorum follows from the number of replicas (M11, M12).
//!
//! Loads and links are as recent as the caller's heartbeats. Old ones lead to a poor placement,
//! never to a wrong one. The metadata checks whether a placement is valid, and the caller limits
//! the rate of rolls. Where to read next: `placement/replicas.rs`, then `placement/lead.rs`.

mod balance;
mod create;
mod lead;
mod load;
mod nodes;
mod old_data;
mod replicas;
mod why;

use walrus_replication::{ReplicaId, RollReason, Writer, write_quorum};
pub use walrus_types::settings::LeaderPolicy;
use walrus_types::{NodeId, PartitionIndex};

pub use balance::{Cause, LedSegment, Move, rebalance};
pub use create::{NewPartitions, create};
pub use load::{Fullness, Traffic};
pub use nodes::{Availability, Node, Nodes};
pub use old_data::{FOLLOWED_WHOLE_MAX, OldData, must_follow};
pub use why::{Blemish, Join, Lead, Leave, Why};

/// A replica whose node was silent for this time is replaced by a roll. One that returns sooner
/// catches up.
pub const AWAY_MS: u64 = 10_000;

/// Why a segment is placed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Occasion {
    /// The partition is new.
    Created,
    /// Its leader rolls it. After [`RollReason::QuorumLost`] it is its own successor.
    Planned(RollReason),
    /// Its leader was fenced.
    Forced,
}

/// The previous segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Previous<'a> {
    /// Its replicas, in the order of its record.
    pub replicas: &'a [ReplicaId],
    pub leader: NodeId,
    /// Replicas that may lack a part of it: they reported less, or had not responded when it was
    /// sealed. They copy the rest by themselves, and lead only if no other replica can or if they
    /// led it.
    pub short: &'a [NodeId],
    /// The replicas to which the partition returns; empty if it is at home.
    pub home: &'a [ReplicaId],
}

impl Previous<'_> {
    fn is_home(&self, node: NodeId) -> bool {
        self.home.iter().any(|replica| replica.node == node)
    }

    fn is_stand_in(&self, node: NodeId) -> bool {
        !self.home.is_empty() && !self.is_home(node)
    }
}

/// A partition whose next segment is placed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Request<'a> {
    /// With `salt` it decides between equal nodes.
    pub partition: PartitionIndex,
    /// The replication factor, at least 1.
    pub target: usize,
    /// `min.insync.replicas`.
    pub min_insync: usize,
    /// `None` for a new partition.
    pub previous: Option<Previous<'a>>,
    pub policy: LeaderPolicy,
    pub occasion: Occasion,
    /// The same for all partitions of a topic, and different for each topic.
    pub salt: u64,
    /// The nodes of a reassignment or a pin, in their order; empty without one.
    pub assigned: &'a [NodeId],
    /// `walrus.leader.racks`.
    pub leader_racks: &'a [String],
}

/// Whether a node is a preferred leader of a partition. All are, unless something is preferred.
#[must_use]
pub fn is_preferred(node: &Node, assigned: &[NodeId], leader_racks: &[String]) -> bool {
    match assigned.first() {
        Some(first) => node.id == *first,
        None if leader_racks.is_empty() => true,
        None => node.rack.as_ref().is_some_and(|rack| leader_racks.contains(rack)),
    }
}

/// The placement of a segment, with its reasons.
///
/// Invariants: no node appears twice in `replicas`; the leader is one of them; `write_quorum` is
/// [`write_quorum`] of them; there are at least min(target, active nodes).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placed {
    pub leader: Writer,
    pub replicas: Vec<ReplicaId>,
    pub write_quorum: usize,
    /// The decisions and their drawbacks, in the order in which they were made.
    pub why: Vec<Why>,
}

/// Why a segment cannot be placed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// No node can be the leader. The caller retries when a node returns.
    #[error("no node is available that could be the leader")]
    NobodyLives,
    /// The leader that lost its quorum is fenced or gone.
    #[error("{0} lost its write quorum and is not available itself")]
    LeaderGone(NodeId),
    /// The leader that lost its quorum reaches too few nodes, but the others are active. It should
    /// give up its leadership, so that another node leads.
    #[error(
        "{leader} reaches only {reach} of the {w} replicas that it needs, and the others are active"
    )]
    CutOff {
        leader: NodeId,
        /// Number of replicas that it reaches, including itself.
        reach: usize,
        /// The write quorum.
        w: usize,
    },
    /// The requested leader is not available.
    #[error("{0} cannot lead the partition: {1}")]
    NotAble(NodeId, Obstacle),
}

/// Why a node that an operator names cannot lead a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    #[error("it is not in the cluster")]
    Unknown,
    #[error("it is down or sends no heartbeats")]
    Down,
    #[error("it is being drained")]
    Draining,
    #[error("its disk is full")]
    DiskFull,
    #[error("its disk is slower than those of the other brokers")]
    DiskSlow,
    #[error("most other brokers cannot open a connection to it")]
    Unreachable,
    #[error("it is not a replica")]
    NoReplica,
    #[error("it reaches only {reach} of the {write_quorum} replicas that it needs")]
    NoQuorum { reach: usize, write_quorum: usize },
}

/// Places one segment. The same input always gives the same result.
///
/// # Errors
/// [`Refusal`].
///
/// # Panics
/// When the target is zero.
pub fn place(nodes: &Nodes, request: &Request<'_>) -> Result<Placed, Refusal> {
    place_beside(nodes, request, &nodes::Load::default())
}

/// As [`place`], with a leader that an operator names. A node that waits for leaderships after
/// repeated fences (L1) is accepted: that wait only holds back automatic moves.
///
/// # Errors
/// [`Refusal::NotAble`], or as [`place`].
///
/// # Panics
/// When the target is zero.
pub fn place_led_by(
    nodes: &Nodes,
    request: &Request<'_>,
    leader: NodeId,
) -> Result<Placed, Refusal> {
    assert!(request.target > 0, "a segment needs at least one replica");
    let load = nodes::Load::default();
    let (replicas, mut why) = replicas::choose(nodes, request, &load);
    let w = write_quorum(replicas.len().max(1), request.min_insync);
    if let Some(obstacle) = lead::obstacle(nodes, request, &replicas, leader) {
        return Err(Refusal::NotAble(leader, obstacle));
    }
    why.push(Why::Leads { node: leader, because: Lead::Named });
    Ok(placed(nodes, request.target, leader, &replicas, w, why))
}

/// As [`place`], with the load of the topic's partitions that were placed before.
fn place_beside(
    nodes: &Nodes,
    request: &Request<'_>,
    load: &nodes::Load,
) -> Result<Placed, Refusal> {
    assert!(request.target > 0, "a segment needs at least one replica");
    let (replicas, mut why) = replicas::choose(nodes, request, load);
    let w = write_quorum(replicas.len(), request.min_insync);
    let leader = lead::choose(nodes, request, &replicas, load, &mut why)?;
    Ok(placed(nodes, request.target, leader, &replicas, w, why))
}

/// Builds the result and checks its invariants.
fn placed(
    nodes: &Nodes,
    target: usize,
    leader: NodeId,
    replicas: &[NodeId],
    w: usize,
    why: Vec<Why>,
) -> Placed {
    let replica = |id: &NodeId| ReplicaId { node: *id, storage: nodes.at(*id).storage };
    for (at, id) in replicas.iter().enumerate() {
        assert!(!replicas[..at].contains(id), "{id} is chosen twice");
    }
    assert!(replicas.contains(&leader), "{leader} leads and is not a replica");
    let least = target.min(nodes.active());
    assert!(replicas.len() >= least, "{} replicas, expected at least {least}", replicas.len());
    assert!((1..=replicas.len()).contains(&w), "w={w} of {} replicas", replicas.len());
    let leader = nodes.writer(leader);
    Placed { leader, replicas: replicas.iter().map(replica).collect(), write_quorum: w, why }
}

#[cfg(test)]
mod tests;
