//! The stop gate, which lets one node stop at a time.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::NodeId;

use crate::kind;

/// `POST /v1/gate`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct GateRequest {
    pub node: NodeId,
    pub action: GateAction,
    /// For `lock`: a name of the caller. Only a request with the same name gets a second yes. An
    /// `unlock` with a name has no effect if a stop hook has got a yes too.
    #[serde(default)]
    pub holder: String,
    /// For `lock`: how long the yes must be valid. It is at least five minutes, and at most a day.
    #[serde(default)]
    pub seconds: u64,
    /// For `lock`: topics with the replication factor 1 may stop.
    #[serde(default)]
    pub accept_unreplicated: bool,
}

impl GateRequest {
    pub const fn new(node: NodeId, action: GateAction) -> Self {
        Self { node, action, holder: String::new(), seconds: 0, accept_unreplicated: false }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum GateAction {
    /// Takes the lock for the node, if it is safe to stop it.
    Lock,
    /// Gives the lock back, because the node will not stop after all.
    Unlock,
    /// Lets a node that waits stop although the cluster needs it. This needs the role admin.
    Release,
}

/// The response to a [`GateRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GateAnswer {
    pub node: NodeId,
    pub may_stop: bool,
    /// Why the node did not get the lock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

kind!(GateAnswer, "GateAnswer");
