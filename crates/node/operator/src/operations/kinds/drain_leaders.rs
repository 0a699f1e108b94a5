//! Moves the leaderships away from a node. Its replicas stay.

use walrus_admin_api::{ApiError, health::count};
use walrus_metadata::{Metadata, Operation, Steer};
use walrus_types::{NodeId, TimestampMs};

use crate::operations::{
    kind::{Planner, Runner},
    node_change::{Facts, leaders_of},
    plan::{Judged, Known, node_of, planned, whole},
    progress::{Next, Progress, steered},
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
        node_of(known.facts, id)?;
        let (free, bound) = leaders_of(known.facts.metadata, id);
        let effect = format!(
            "other replicas lead {} of {id}, and it gets no others until walrusctl node undrain {}",
            count(free, "partition"),
            id.0
        );
        let mut judged = planned(Steer::DrainLeaders(id), whole(free), effect);
        judged.effects.push(format!(
            "{id} keeps its replicas; they are copied to other nodes only if {id} is down for \
             longer than repair.delay-ms"
        ));
        if bound > 0 {
            let kept = count(bound, "partition");
            judged.warnings.push(format!("{id} keeps {kept}: no other replica may lead"));
        }
        judged.impact.leases_move = whole(free);
        judged.impact.segments_roll = whole(free);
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
        "drain_leaders"
    }

    fn subject(&self, _metadata: &Metadata) -> String {
        self.node.to_string()
    }

    fn progress(&self, operation: &Operation, facts: Facts<'_>, now: TimestampMs) -> Progress {
        let (free, bound) = leaders_of(facts.metadata, self.node);
        let what = format!("{} leads {}", self.node, count(free + bound, "partition"));
        steered(operation, now, whole(free), what, Next::Wait)
    }
}
