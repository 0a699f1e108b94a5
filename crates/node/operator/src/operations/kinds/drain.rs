//! Drains a node: its leaderships and open segments move to other nodes.

use walrus_admin_api::{
    ApiError,
    node::{Change, Holding},
    plan::Impact,
};
use walrus_metadata::{Metadata, NodeState, Operation, Outcome, Work};
use walrus_types::{NodeId, TimestampMs};

use crate::operations::{
    kind::{Planner, Runner},
    node_change::{self, Facts},
    plan::{Judged, Known, of_node},
    progress::{Next, Progress, counted, failed, moving, over},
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
            of_node(node_change::plan(known.facts, id, Change::Drain)?, Work::Drain(id));
        let Holding { leads, open, .. } = known.facts.census.holding(id);
        if !judged.changes && judged.refusals.is_empty() && leads + open > 0 {
            // The node is already draining, but not drained: the operation reports its progress.
            judged.changes = true;
            judged.work = Some(Work::Drain(id));
        }
        let impact = Impact {
            leases_move: leads,
            segments_roll: open,
            topics_short: node_change::topics_short_without(known.facts.metadata, id),
            clients: known.clients,
            ..Impact::default()
        };
        Ok(Judged { impact, segments: open, ..judged })
    }
}

/// The operation, as the metadata records it.
pub(super) struct Running {
    pub node: NodeId,
}

impl Runner for Running {
    fn verb(&self) -> &'static str {
        "drain"
    }

    fn subject(&self, _metadata: &Metadata) -> String {
        self.node.to_string()
    }

    fn progress(&self, operation: &Operation, facts: Facts<'_>, _now: TimestampMs) -> Progress {
        let id = self.node;
        let total = operation.segments;
        let Some(node) = facts.metadata.node(id).filter(|node| node.state != NodeState::Removed)
        else {
            return over(total, format!("{id} was removed"), Outcome::Done);
        };
        if !node.drains {
            return failed(total, format!("{id} is active again: an operator cancelled the drain"));
        }
        let Holding { leads, open, .. } = facts.census.holding(id);
        if leads == 0 && open == 0 {
            let now = format!(
                "{id} is drained: it leads no partition and has no replica of an open segment"
            );
            return over(total, now, Outcome::Done);
        }
        let blockers = node_change::nowhere_to_go(facts, id, open).into_iter().collect();
        let now = format!(
            "{id} leads {} and has replicas of {}",
            counted(leads, "partition"),
            counted(open, "open segment")
        );
        moving(total, open, now, blockers, Next::Wait)
    }
}
