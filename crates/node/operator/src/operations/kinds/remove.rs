//! Removes a node for good, after it is drained and no segment needs it.

use walrus_admin_api::{
    ApiError, Code,
    node::{Change, Holding},
    plan::Impact,
};
use walrus_broker::controller::FailedRepair;
use walrus_metadata::{
    Metadata, NodeState, Operation, Outcome, SegmentKey, Work, features::Feature,
};
use walrus_raft::{QuorumMember, RaftId};
use walrus_types::{NodeId, StorageId, TimestampMs};

use crate::operations::{
    census,
    kind::{Planner, Runner},
    node_change::{self, Facts},
    plan::{Judged, Known},
    progress::{Next, Progress, counted, failed, moving, over},
};

/// The segments that the blockers of a removal name, at most.
const FAILING_NAMED_MAX: usize = 5;

/// What an operator asks for.
pub(super) struct Request {
    pub node: NodeId,
}

impl Planner for Request {
    fn clients_at(&self) -> Option<NodeId> {
        Some(self.node)
    }

    fn voters_after(&self, facts: Facts<'_>) -> usize {
        node_change::voters_staying(facts, self.node)
    }

    fn plan(&self, known: Known<'_>) -> Result<Judged, ApiError> {
        let id = self.node;
        let facts = known.facts;
        let node = facts.metadata.node(id).ok_or_else(|| node_change::not_registered(facts, id))?;
        let node_change::ChangeAssessment { changes, effects, warnings, refusals, .. } =
            node_change::plan(facts, id, Change::Remove)?;
        // The operation takes these steps itself, so they are no reasons against it.
        let own_step = |refusal: &ApiError| {
            matches!(refusal.code, Code::NotDrained | Code::Needed | Code::LeadsRaft)
        };
        let (steps, refusals): (Vec<ApiError>, Vec<ApiError>) =
            refusals.into_iter().partition(own_step);
        let Holding { leads, open, needed, .. } = facts.census.holding(id);
        let bytes_copy = census::needed_bytes(facts.metadata, id);
        let mut first = Vec::new();
        if node.state == NodeState::Active {
            first.extend(node_change::plan(facts, id, Change::Drain)?.effects);
        }
        if needed > 0 {
            let segments = counted(needed, "sealed segment");
            first.push(format!("other nodes first get copies of {segments} ({bytes_copy} bytes)"));
        }
        if steps.iter().any(|step| step.code == Code::LeadsRaft) {
            first.push("another voter becomes the active controller".to_owned());
        }
        let impact = Impact {
            leases_move: leads,
            segments_roll: open,
            segments_copy: needed,
            bytes_copy,
            topics_short: node_change::topics_short_without(facts.metadata, id),
            clients: known.clients,
            ..Impact::default()
        };
        let storage = node.storage;
        let work = (changes && refusals.is_empty()).then_some(Work::Remove { node: id, storage });
        let effects = first.into_iter().chain(effects).collect();
        let segments = segments_left(facts, id);
        Ok(Judged {
            changes,
            effects,
            warnings,
            refusals,
            impact,
            work,
            segments,
            ..Judged::default()
        })
    }
}

/// The operation, as the metadata records it.
pub(super) struct Running {
    pub node: NodeId,
    pub storage: StorageId,
}

impl Runner for Running {
    fn verb(&self) -> &'static str {
        "remove"
    }

    fn subject(&self, _metadata: &Metadata) -> String {
        self.node.to_string()
    }

    fn progress(&self, operation: &Operation, facts: Facts<'_>, _now: TimestampMs) -> Progress {
        let id = self.node;
        let storage = self.storage;
        let total = operation.segments.max(1);
        let node = facts.metadata.node(id).filter(|node| node.storage == storage);
        let is_member = facts.members.iter().any(|member| member.id == RaftId::from(storage));
        let is_out = node.is_none_or(|node| node.state == NodeState::Removed);
        match (is_out, is_member) {
            (true, false) => {
                let now = format!("{id} is removed and can be switched off");
                return over(total, now, Outcome::Done);
            }
            (true, true) => {
                let now = format!("{id} is removed and leaves the metadata quorum");
                return moving(total, 0, now, vec![], Next::Remove(id));
            }
            (false, _) => {}
        }
        if node.is_some_and(|node| !node.drains) {
            return failed(
                total,
                format!("{id} is active again: an operator cancelled the removal"),
            );
        }
        let Ok(plan) = node_change::plan(facts, id, Change::Remove) else {
            return failed(total, format!("node {id} does not exist"));
        };
        let Holding { leads, open, sealed, needed, .. } = facts.census.holding(id);
        let left = segments_left(facts, id);
        let own_step = |refusal: &&ApiError| matches!(refusal.code, Code::Needed | Code::LeadsRaft);
        let mut blockers: Vec<ApiError> =
            plan.refusals.iter().filter(|refusal| !own_step(refusal)).cloned().collect();
        let is_needed = plan.refusals.iter().any(|refusal| refusal.code == Code::Needed);
        let leads_raft = plan.refusals.iter().any(|refusal| refusal.code == Code::LeadsRaft);
        if !blockers.is_empty() || is_needed {
            let now = format!(
                "{id} leads {} and has replicas of {open} open and {}; \
                 other nodes have too few replicas of {needed} of these",
                counted(leads, "partition"),
                counted(sealed, "sealed segment")
            );
            blockers.extend(failing_repairs(facts, id));
            return moving(total, left, now, blockers, Next::Wait);
        }
        if leads_raft {
            let Some(to) = heir(facts, storage) else {
                let what = format!("{id} is the active controller, and there is no other voter");
                let error = ApiError::new(Code::LeadsRaft, what);
                let blockers = vec![
                    error.hint("wait until another node becomes a voter: walrusctl raft status"),
                ];
                let now = format!("{id} is the active controller");
                return moving(total, left, now, blockers, Next::Wait);
            };
            let now = format!("transferring the controller role from {id} to {to}");
            return moving(total, left, now, vec![], Next::HandOver(to));
        }
        // This cannot be undone, so it comes after everything that can block the removal.
        if sealed > 0 && waits_for_checks(facts.metadata, id) {
            let now = format!(
                "{id} keeps its replicas of {} until one on another node is checked and intact; \
                 only the active controller lists checks that fail",
                counted(sealed, "sealed segment")
            );
            return moving(total, left, now, failing_repairs(facts, id), Next::DropReplicas(id));
        }
        let now = format!("no data depends on {id} any more: removing it");
        moving(total, left, now, vec![], Next::Remove(id))
    }
}

/// The blockers for segments of the node whose copy or check keeps failing.
fn failing_repairs(facts: Facts<'_>, id: NodeId) -> Vec<ApiError> {
    let blockers = facts.failing.iter().filter_map(|failure| blocker(facts.metadata, id, failure));
    blockers.take(FAILING_NAMED_MAX).collect()
}

/// `None` if the removal of `id` does not wait for that segment.
fn blocker(metadata: &Metadata, id: NodeId, failure: &FailedRepair) -> Option<ApiError> {
    let FailedRepair { segment, node, why } = failure;
    let topic = metadata.topic(segment.partition.topic)?;
    let chain = metadata.partition(segment.partition)?;
    let sealed = chain.sealed().get(&SegmentKey::from(*segment))?;
    if !sealed.replicas.iter().any(|replica| replica.node == id) {
        return None;
    }
    let is_replica = sealed.replicas.iter().any(|replica| replica.node == *node);
    let task = if is_replica { "the check on" } else { "the copy to" };
    let partition = format!("{}/{}", topic.name, segment.partition.partition);
    let first = segment.base.0;
    let end = sealed.end.0;
    let last = end.saturating_sub(1);
    let what =
        format!("{partition}, offsets {first} to {last}: {task} {node} keeps failing: {why}");
    let error = ApiError::new(Code::Needed, what);
    Some(error.hint("look for the cause: walrusctl cluster health").last_resort(
        format!(
            "if the damage cannot be healed: walrusctl topic delete-records {partition} --before \
             {end}"
        ),
        format!("all records of {partition} before offset {end}"),
    ))
}

/// Whether the controller drops the sealed replicas of a node in removal, each after the check of
/// one that stays. Those of a node that is down can heal nothing, so they are dropped at once.
fn waits_for_checks(metadata: &Metadata, id: NodeId) -> bool {
    metadata.features().allows(Feature::ReplicaChecks)
        && metadata.node(id).is_some_and(|node| node.state.serves())
}

/// The segments for which the removal of a node has to wait.
fn segments_left(facts: Facts<'_>, id: NodeId) -> u64 {
    let Holding { open, sealed, needed, .. } = facts.census.holding(id);
    if waits_for_checks(facts.metadata, id) { open + sealed } else { open + needed }
}

/// The next controller when a node leaves: the live voter that lacks the fewest entries.
fn heir(facts: Facts<'_>, storage: StorageId) -> Option<NodeId> {
    let serves = |member: &&QuorumMember| {
        let known = facts.metadata.node(member.peer.node);
        known.is_some_and(|node| node.state.serves() && RaftId::from(node.storage) == member.id)
    };
    let others = facts
        .members
        .iter()
        .filter(|member| member.votes && member.id != RaftId::from(storage) && serves(member));
    // A voter whose lag is unknown comes last.
    others
        .min_by_key(|member| member.lag_entries.unwrap_or(u64::MAX))
        .map(|member| member.peer.node)
}
