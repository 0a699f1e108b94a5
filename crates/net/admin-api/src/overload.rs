//! How much of its resources a node uses, and for which clients.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::NodeId;

/// The clients that a node names as its costliest.
pub const COSTLIEST_MAX: usize = 5;

/// The load of a node in the last 10 seconds.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct NodeLoad {
    /// How long work typically waits for a thread of the node.
    pub delay_ms: u64,
    /// The share of the time in which the CPU quota was used up; missing without a quota.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub throttled_percent: Option<u64>,
    /// The node whose answers have taken longest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slowest_node: Option<NodeId>,
    /// The longest round trip to that node.
    pub round_trip_ms: u64,
    /// The present duration of the node's lease, which delays stretch.
    pub lease_ms: u64,
    /// The limit of the control group, or else the memory of the machine; missing if it is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub budget_bytes: Option<u64>,
    /// Where the memory is.
    pub memory: Vec<MemoryUse>,
    /// The clients that have taken most CPU time, the costliest first.
    pub costliest: Vec<ClientCost>,
    /// The clients whose connections were closed in the last minute, because they held memory that
    /// others needed and made no progress.
    pub stalled: Vec<String>,
    /// While the node rejects new connections: the client that has most of them, and their number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub most_connected: Option<String>,
}

/// What memory is used for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum MemoryKind {
    Records,
    Requests,
    Responses,
    Partitions,
    Caches,
    Connections,
    Groups,
    Producers,
    Sessions,
    /// A kind of a later version.
    #[serde(other)]
    Other,
}

impl MemoryKind {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Records => "records",
            Self::Requests => "requests",
            Self::Responses => "responses",
            Self::Partitions => "partitions",
            Self::Caches => "caches",
            Self::Connections => "connections",
            Self::Groups => "groups",
            Self::Producers => "producers",
            Self::Sessions => "sessions",
            Self::Other => "other",
        }
    }
}

/// The memory of one kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MemoryUse {
    pub kind: MemoryKind,
    /// Exact for records, requests and responses, and otherwise estimated from counts.
    pub bytes: u64,
    /// Whether the node rejects more of this kind.
    pub is_rejected: bool,
}

/// The CPU time that the requests of one client have taken.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClientCost {
    pub client_id: String,
    pub address: String,
    /// 100 is one thread, as in the quota `request_percentage`.
    pub percent: u64,
}

impl NodeLoad {
    /// The kinds of memory that take any, the largest first, each with its size.
    pub fn memory_text(&self) -> String {
        let mut uses: Vec<_> = self.memory.iter().filter(|used| used.bytes > 0).collect();
        uses.sort_by_key(|used| std::cmp::Reverse(used.bytes));
        let shown = uses.iter().map(|used| {
            let rejected = if used.is_rejected { " (full)" } else { "" };
            format!("{} {}{rejected}", used.kind.name(), walrus_types::size::Size(used.bytes))
        });
        shown.collect::<Vec<_>>().join(", ")
    }
}

impl std::fmt::Display for ClientCost {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { client_id, address, percent } = self;
        write!(f, "client {client_id:?} at {address} takes {percent} % of a thread")
    }
}
