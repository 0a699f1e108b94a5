//! Chooses the voters of the metadata quorum. Without any, the controller chooses.

use std::collections::BTreeSet;

use walrus_admin_api::{ApiError, Code, plan::Wanted};
use walrus_metadata::{Metadata, NodeState, Operation, Steer};
use walrus_types::{NodeId, TimestampMs, limits::VOTERS_MAX};

use crate::operations::{
    kind::{Planner, Runner},
    node_change::Facts,
    plan::{Judged, Known, node_of, planned, refused},
    progress::{Next, Progress, steered},
};

/// What an operator asks for.
pub(super) struct Request {
    pub nodes: Vec<NodeId>,
}

impl Planner for Request {
    fn voters_after(&self, facts: Facts<'_>) -> usize {
        if self.nodes.is_empty() { facts.voters() } else { self.nodes.len() }
    }

    fn plan(&self, known: Known<'_>) -> Result<Judged, ApiError> {
        let facts = known.facts;
        let ids = self.nodes.as_slice();
        let work = Steer::SetVoters(ids.to_vec());
        if ids.is_empty() {
            return Ok(planned(
                work,
                1,
                "the controller spreads the voters over the racks".to_owned(),
            ));
        }
        if !(3..=VOTERS_MAX).contains(&ids.len()) || BTreeSet::from_iter(ids).len() < ids.len() {
            let what = format!("the metadata quorum needs 3 to {VOTERS_MAX} different voters");
            return Err(
                ApiError::new(Code::BadRequest, what).hint("name all voters, not only new ones")
            );
        }
        let mut racks = Vec::new();
        for id in ids {
            let node = node_of(facts, *id)?;
            if node.state != NodeState::Active {
                return Ok(refused(
                    Code::Quorum,
                    format!("{id} is not active"),
                    "start or undrain it",
                ));
            }
            racks.extend(node.rack.as_deref());
        }
        let effect = "these nodes vote; if a voter is down for minutes, another node replaces it";
        let mut judged = planned(work, 1, effect.to_owned());
        let is_needed =
            |rack: &&&str| 2 * racks.iter().filter(|other| other == rack).count() >= ids.len();
        if let Some(rack) = racks.iter().find(is_needed) {
            judged.warnings.push(format!("the loss of rack {rack} stops the cluster"));
        }
        Ok(judged)
    }
}

/// The operation, as the metadata records it.
pub(super) struct Running<'a> {
    pub nodes: &'a [NodeId],
}

impl Runner for Running<'_> {
    fn verb(&self) -> &'static str {
        "set_voters"
    }

    fn subject(&self, _metadata: &Metadata) -> String {
        Wanted::SetVoters { nodes: self.nodes.to_vec() }.subject()
    }

    fn progress(&self, operation: &Operation, facts: Facts<'_>, now: TimestampMs) -> Progress {
        let voters = facts.members.iter().filter(|member| member.votes || member.is_changing);
        let voters: BTreeSet<NodeId> = voters.map(|member| member.peer.node).collect();
        let chosen: BTreeSet<NodeId> = self.nodes.iter().copied().collect();
        let differs = !chosen.is_empty() && voters != chosen;
        let names: Vec<String> = voters.iter().map(NodeId::to_string).collect();
        let what = format!("the voters are {}", names.join(", "));
        steered(operation, now, u64::from(differs), what, Next::Wait)
    }
}
