//! The documents of the health check. `crates/net/diagnosis` has its rules.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::NodeId;

pub use crate::finding::{Finding, Severity, count};
use crate::{cluster::SelfStatus, gc::RetentionPause, kind};

/// The health of the cluster in one word.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// No critical finding and no warning.
    Ok,
    /// Clients are served; the next failure may affect them.
    Degraded,
    /// Some clients cannot write or read.
    Failed,
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Ok => "OK",
            Self::Degraded => "DEGRADED",
            Self::Failed => "FAILED",
        })
    }
}

/// The response of a node to a health check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeCheck {
    pub node: NodeId,
    /// The address of its admin port, or that at which it did not respond.
    pub admin: String,
    /// Missing if the node did not respond.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answer: Option<SelfStatus>,
    /// Why it did not respond.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// What another node reports about this one, if this one did not respond to the program that
    /// runs the check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub relayed: Option<Relayed>,
}

impl NodeCheck {
    /// Whether the node runs: it responded, or another node reaches it.
    pub fn runs(&self) -> bool {
        self.answer.is_some() || self.reached_by().is_some()
    }

    /// The node that reaches this one, if the program that runs the check does not.
    pub fn reached_by(&self) -> Option<NodeId> {
        let relayed = self.relayed.as_ref()?;
        (self.answer.is_none() && relayed.error.is_none()).then_some(relayed.by)
    }

    /// What the node says of itself, directly or through another one.
    pub fn status(&self) -> Option<&SelfStatus> {
        self.answer.as_ref().or_else(|| self.relayed.as_ref()?.status.as_deref())
    }

    pub fn has_full_disk(&self) -> bool {
        let relayed = self.relayed.as_ref().is_some_and(|relayed| relayed.disk_full);
        self.answer.as_ref().map_or(relayed, |answer| answer.disk_full)
    }
}

/// What one node reports about another one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Relayed {
    /// The node that reports this.
    pub by: NodeId,
    /// Why it cannot reach the other node either; missing if it can.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The disk of the other node is full up to its reserve.
    #[serde(default)]
    pub disk_full: bool,
    /// Why `retention.ms` deletes nothing on the other node at present; missing if it works.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retention_pause: Option<RetentionPause>,
    /// What the other node says of itself; missing if it is too old for that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<Box<SelfStatus>>,
}

/// `GET /v1/cluster/health`: the health of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClusterHealth {
    pub verdict: Verdict,
    /// The verdict with the most important finding, as one sentence.
    pub summary: String,
    pub cluster: String,
    /// The node that responded.
    pub answered_by: NodeId,
    /// The metadata version of this response.
    pub metadata_version: u64,
    /// Each cause is followed by its consequences. That with the worst ones comes first.
    pub findings: Vec<Finding>,
    /// The nodes that were checked directly.
    pub checks: Vec<NodeCheck>,
    /// Trouble of clients, and what will become trouble. It does not change the verdict.
    #[serde(default)]
    pub troubles: Vec<Finding>,
}

kind!(ClusterHealth, "ClusterHealth");
