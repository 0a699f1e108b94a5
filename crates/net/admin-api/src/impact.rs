//! What would stop, or be at risk, if some nodes were gone now.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::NodeId;

use crate::kind;

/// `GET /v1/impact`. The lists have one sentence for each kind of trouble.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeImpact {
    pub nodes: Vec<NodeId>,
    /// Nothing stops, and nothing is at risk.
    pub safe: bool,
    /// What clients could no longer do.
    pub stops: Vec<String>,
    /// What would have less protection than the cluster is configured for with one node down.
    pub risks: Vec<String>,
    /// Effects that are harmless, or were accepted.
    pub notes: Vec<String>,
    /// Other nodes that have the stop lock, and count as down for that reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub locked: Vec<NodeId>,
}

impl NodeImpact {
    /// Why it is not safe to stop the nodes, in one line.
    pub fn reasons(&self) -> String {
        [&self.stops[..], &self.risks[..]].concat().join("; ")
    }
}

kind!(NodeImpact, "NodeImpact");
