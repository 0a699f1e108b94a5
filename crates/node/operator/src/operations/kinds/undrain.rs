//! Undrains a node: it gets partitions and replicas again.

use walrus_admin_api::{ApiError, node::Change};
use walrus_metadata::{Metadata, Operation, Outcome, Work};
use walrus_types::{NodeId, TimestampMs};

use crate::operations::{
    kind::{Planner, Runner},
    node_change::{self, Facts},
    plan::{Judged, Known, of_node},
    progress::{Progress, over},
};

/// What an operator asks for.
pub(super) struct Request {
    pub node: NodeId,
}

impl Planner for Request {
    fn clients_at(&self) -> Option<NodeId> {
        Some(self.node)
    }

    fn plan(&self, known: Known<'_>) -> Result<Judged, ApiError> {
        let id = self.node;
        let mut judged =
            of_node(node_change::plan(known.facts, id, Change::Undrain)?, Work::Undrain(id));
        for (operation, running) in known.facts.metadata.operations() {
            if running.is_running() && running.work.node() == Some(id) {
                judged.effects.push(format!("operation {operation} on this node is cancelled"));
            }
        }
        judged.impact.clients = known.clients;
        Ok(judged)
    }
}

/// The operation, as the metadata records it.
pub(super) struct Running {
    pub node: NodeId,
}

impl Runner for Running {
    fn verb(&self) -> &'static str {
        "undrain"
    }

    fn subject(&self, _metadata: &Metadata) -> String {
        self.node.to_string()
    }

    fn progress(&self, _operation: &Operation, _facts: Facts<'_>, _now: TimestampMs) -> Progress {
        // The command that begins the operation does all of its work.
        over(1, format!("{} is active", self.node), Outcome::Done)
    }
}
