//! The reasons for a placement, as data and as text for operators.

use std::fmt;

use walrus_types::NodeId;

use super::Placed;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Why {
    /// A replica of the previous segment is dropped.
    Left {
        node: NodeId,
        because: Leave,
    },
    /// A node gets a replica.
    Joined {
        node: NodeId,
        because: Join,
    },
    /// A replica has a drawback, and there was no better node.
    Despite {
        node: NodeId,
        blemish: Blemish,
    },
    /// There are fewer replicas than the replication factor, because too few nodes are available.
    Narrow {
        replicas: usize,
        target: usize,
    },
    /// Two replicas are in one rack, because there are too few racks.
    SharedRack {
        node: NodeId,
        with: NodeId,
    },
    Leads {
        node: NodeId,
        because: Lead,
    },
    /// The leader reaches fewer replicas than the write quorum, so nothing can be committed yet.
    NoQuorum {
        /// Including itself.
        reach: usize,
        /// The write quorum.
        w: usize,
    },
}

/// Why a replica is dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Leave {
    /// The node was removed from the cluster.
    Removed,
    /// The node has another disk.
    LostDisk,
    Draining,
    /// The node was silent for too long.
    Away {
        ms: u64,
    },
    /// The node is silent, and the others are too few to commit with it.
    BlocksQuorum,
    /// It and another replica do not reach each other.
    CutOff,
    DiskFull,
    /// Another node has more room on its disk.
    DiskTight,
    /// There are more replicas than the replication factor.
    TooMany,
    /// Its rack has too many of the replicas.
    Crowded,
    /// Another node has fewer segments.
    Balance,
    /// The partition is reassigned to other nodes.
    Assigned,
    /// The node for which it stood in has returned.
    StoodIn,
}

/// Why a node gets a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Join {
    /// The partition is new.
    New,
    /// There were fewer replicas than the replication factor.
    Wanted,
    InPlaceOf(NodeId),
    /// The partition was assigned to it by name.
    Assigned,
}

/// The drawback of a chosen node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Blemish {
    /// It sends no heartbeats.
    Silent,
    /// It is draining, but no other node is available.
    Draining,
    /// Its disk is full.
    DiskFull,
    /// It and another replica do not reach each other.
    CutOff,
    /// It was fenced repeatedly and should not lead yet.
    Waits,
}

/// Why a replica is the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lead {
    /// It lost its quorum and is its own successor.
    Itself,
    /// It was the leader, and the policy keeps it or it has restarted.
    Keeps,
    /// The policy rotates.
    Next,
    /// It leads the fewest partitions.
    LeastLoaded {
        /// Number of other partitions that it leads.
        leases: u32,
    },
    /// No other replica can.
    Only,
    /// For the balance between two nodes.
    Share {
        /// The previous leader.
        from: NodeId,
    },
    /// It was requested.
    Named,
    /// It is the first node of a pin, or in a rack that the topic prefers.
    Preferred,
}

impl Why {
    pub(super) const fn leaves_out_an_absent_node(&self) -> bool {
        matches!(
            self,
            Self::Left { because: Leave::Away { .. } | Leave::BlocksQuorum | Leave::CutOff, .. }
        )
    }
}

impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Left { node, because } => write!(f, "{node} is dropped: {because}"),
            Self::Joined { node, because } => write!(f, "{node} is added: {because}"),
            Self::Despite { node, blemish } => write!(f, "{node} is used although {blemish}"),
            Self::Narrow { replicas, target } => write!(f, "only {replicas} of {target} replicas"),
            Self::SharedRack { node, with } => write!(f, "{node} and {with} share a rack"),
            Self::Leads { node, because } => write!(f, "{node} is the leader: {because}"),
            Self::NoQuorum { reach, w } => {
                write!(f, "the leader reaches {reach} of the {w} replicas that a commit needs")
            }
        }
    }
}

impl fmt::Display for Leave {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Removed => f.write_str("the node was removed"),
            Self::LostDisk => f.write_str("the node has another disk"),
            Self::Draining => f.write_str("the node is draining"),
            Self::Away { ms } => write!(f, "no heartbeat for {} s", ms / 1000),
            Self::BlocksQuorum => {
                f.write_str("it is silent, and nothing could be committed with it")
            }
            Self::CutOff => f.write_str("the other replicas cannot reach it"),
            Self::DiskFull => f.write_str("its disk is full"),
            Self::DiskTight => f.write_str("its disk is nearly full"),
            Self::TooMany => f.write_str("there are more replicas than the replication factor"),
            Self::Crowded => f.write_str("another rack has fewer replicas"),
            Self::Balance => f.write_str("it has more segments than other nodes"),
            Self::Assigned => f.write_str("the partition is reassigned to other nodes"),
            Self::StoodIn => f.write_str("it stood in for a node that has returned"),
        }
    }
}

impl fmt::Display for Join {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::New => f.write_str("the partition is new"),
            Self::Wanted => f.write_str("there were too few replicas"),
            Self::InPlaceOf(node) => write!(f, "in place of {node}"),
            Self::Assigned => f.write_str("the partition is reassigned to it"),
        }
    }
}

impl fmt::Display for Blemish {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Silent => "it is silent",
            Self::Draining => "it is draining",
            Self::DiskFull => "its disk is full",
            Self::CutOff => "another replica cannot reach it",
            Self::Waits => "it was fenced repeatedly",
        })
    }
}

impl fmt::Display for Lead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Itself => {
                f.write_str("it lost its write quorum and continues with other replicas")
            }
            Self::Keeps => f.write_str("it was the leader before"),
            Self::Next => f.write_str("it is the next in the rotation"),
            Self::LeastLoaded { leases } => {
                write!(f, "it leads {leases} other partitions, the fewest of all replicas")
            }
            Self::Only => f.write_str("no other replica can"),
            Self::Share { from } => write!(f, "{from} leads more partitions"),
            Self::Named => f.write_str("it was requested"),
            Self::Preferred => f.write_str("it is a preferred leader"),
        }
    }
}

impl fmt::Display for Placed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, replica) in self.replicas.iter().enumerate() {
            let mark = if replica.node == self.leader.node { "*" } else { "" };
            let gap = if at == 0 { "" } else { " " };
            write!(f, "{gap}{}{mark}", replica.node)?;
        }
        write!(f, " write_quorum={}", self.write_quorum)?;
        for (at, why) in self.why.iter().enumerate() {
            write!(f, "{} {why}", if at == 0 { ":" } else { ";" })?;
        }
        Ok(())
    }
}
