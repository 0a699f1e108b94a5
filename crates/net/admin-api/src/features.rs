//! Feature levels: the one that the cluster uses, and the newest that each node supports.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::NodeId;

use crate::kind;

/// The level of versions that report none.
#[must_use]
pub const fn first_level() -> u16 {
    1
}

/// `GET /v1/cluster/features`: the progress of an upgrade.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClusterFeatures {
    /// The node that responded.
    pub answered_by: NodeId,
    /// The metadata version of this response.
    pub metadata_version: u64,
    /// The level that the cluster uses. Versions of walrusd that do not support it cannot join.
    pub finalized: u16,
    /// The newest level that any node supports.
    pub newest: u16,
    /// Why the upgrade cannot be finished yet, one sentence for each node. Empty if it can be, or
    /// is.
    pub missing: Vec<String>,
    /// Nodes that were not removed.
    pub nodes: Vec<NodeFeatures>,
}

kind!(ClusterFeatures, "ClusterFeatures");

/// The version of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeFeatures {
    pub node: NodeId,
    /// The version of walrusd; missing if the node did not respond.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The newest level that the node supports; missing if it did not respond since its last start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub level: Option<u16>,
}

/// `POST /v1/cluster/upgrade/finish`: raises the cluster to the newest level that all nodes
/// support.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = FinishUpgradeRequest)]
#[serde(deny_unknown_fields)]
pub struct FinishRequest {
    /// Only check whether this is possible.
    #[serde(default)]
    pub dry_run: bool,
    /// Fenced nodes that need not support the level. They can return only with a version that does.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<NodeId>,
}
