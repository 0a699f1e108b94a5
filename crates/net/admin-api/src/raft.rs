//! The metadata quorum as one of its nodes sees it.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::{NodeId, StorageId};

use crate::kind;

/// A node of the metadata quorum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RaftMember {
    pub node: NodeId,
    /// The id of its data directory, which identifies it in the quorum.
    pub storage: StorageId,
    /// Its peer port, as host:port.
    pub peer: String,
    /// The node is a voter; otherwise it is an observer that replicates the metadata.
    pub votes: bool,
    /// Metadata log entries that the node lacks. Only the leader knows this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_entries: Option<u64>,
}

/// `GET /v1/raft`: the metadata quorum. An index is 0 while there is no entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RaftStatus {
    /// The node that responded, from its own state.
    pub answered_by: NodeId,
    /// The Raft role of that node: `leader`, `follower`, `candidate` or `learner` (an observer).
    pub state: String,
    /// The Raft term.
    pub term: u64,
    /// The leader (the active controller), if that node knows it.
    pub leader: Option<NodeId>,
    /// Index of the last committed entry.
    pub committed: u64,
    /// Index of the last entry in that node's log.
    pub last_log: u64,
    /// Index of the last applied entry.
    pub applied: u64,
    /// Index of the last entry in the newest snapshot.
    pub snapshot: u64,
    /// Index of the last entry that was removed from the log.
    pub purged: u64,
    /// Nodes that vote.
    pub voters: u64,
    /// Voters that are needed for a majority.
    pub quorum: u64,
    /// Voters and observers.
    pub members: Vec<RaftMember>,
    /// For how long no quorum has answered that node; missing while one does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent_ms: Option<u64>,
}

kind!(RaftStatus, "RaftStatus");
