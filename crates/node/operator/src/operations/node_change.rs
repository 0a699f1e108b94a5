//! The effects of draining, undraining or removing a node, and the reasons against it. Pure, so
//! that a dry run and the change agree.

use std::collections::BTreeSet;

use walrus_admin_api::{
    ApiError, Code,
    cluster::OLD_SEGMENTS_FOLLOW,
    disk::NodeDisks,
    health::count,
    node::{Change, Holding},
    topic::listed,
};
use walrus_broker::controller::FailedRepair;
use walrus_metadata::{Metadata, Node, NodeState, ReplicaId, Segment, Work};
use walrus_raft::{QuorumMember, RaftId};
use walrus_types::{NodeId, TopicPartition};

use super::census::Census;

/// The state that a plan is based on.
#[derive(Debug, Clone, Copy)]
pub struct Facts<'a> {
    pub metadata: &'a Metadata,
    /// Its replica counts.
    pub census: &'a Census,
    /// The nodes of the metadata quorum.
    pub members: &'a [QuorumMember],
    /// The leader of the metadata quorum.
    pub leader: Option<RaftId>,
    /// The last reports of the nodes of which an operation drains a disk.
    pub disks: &'a [NodeDisks],
    /// The copies and checks that keep failing. Empty unless this node is the controller.
    pub failing: &'a [FailedRepair],
}

impl Facts<'_> {
    /// The number of voters of the metadata quorum.
    pub(super) fn voters(self) -> usize {
        self.members.iter().filter(|member| member.votes).count()
    }
}

/// The effects of a change.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct ChangeAssessment {
    pub changes: bool,
    pub effects: Vec<String>,
    pub warnings: Vec<String>,
    pub refusals: Vec<ApiError>,
    pub only_copies: Option<OnlyCopies>,
}

/// The partitions that have records only on a node that is drained.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OnlyCopies {
    /// All of them. The warning names only the first few.
    pub partitions: BTreeSet<TopicPartition>,
    /// The text among the warnings of the plan.
    pub warning: String,
}

/// Plans a change.
///
/// # Errors
/// The node does not exist.
pub(crate) fn plan(
    facts: Facts<'_>,
    id: NodeId,
    change: Change,
) -> Result<ChangeAssessment, ApiError> {
    let node = facts.metadata.node(id).ok_or_else(|| not_registered(facts, id))?;
    let mut plan = ChangeAssessment::default();
    match change {
        Change::Drain => drain(facts, id, node, &mut plan),
        Change::Undrain => undrain(id, node, &mut plan),
        Change::Remove => remove(facts, id, node, &mut plan),
    }
    Ok(plan)
}

pub(crate) fn no_such_node(id: NodeId) -> ApiError {
    let error = ApiError::new(Code::NotFound, format!("there is no node {id} in this cluster"));
    error.hint("walrusctl node list")
}

/// Like [`no_such_node`], but explains a learner that only the metadata quorum knows.
pub(super) fn not_registered(facts: Facts<'_>, id: NodeId) -> ApiError {
    if !facts.members.iter().any(|member| member.peer.node == id && !member.votes) {
        return no_such_node(id);
    }
    let what = format!(
        "{id} has not finished its join: it is only a learner of the metadata quorum, and is \
         dropped from there after {} minutes without a response",
        walrus_metadata::quorum::DEAD_MS / 60_000
    );
    ApiError::new(Code::NotFound, what).hint("wait, or start it again: walrusctl raft status")
}

/// The nodes other than `id` whose removal is running.
fn other_removals(metadata: &Metadata, id: NodeId) -> BTreeSet<NodeId> {
    let mut nodes = BTreeSet::new();
    for (_, operation) in metadata.operations().iter().filter(|(_, known)| known.is_running()) {
        if let Work::Remove { node, .. } = operation.work
            && node != id
        {
            nodes.insert(node);
        }
    }
    nodes
}

/// The voters that stay after the removal of `id` and the removals that are running.
pub(super) fn voters_staying(facts: Facts<'_>, id: NodeId) -> usize {
    let mut leaving = other_removals(facts.metadata, id);
    leaving.insert(id);
    let storages = leaving.iter().filter_map(|node| facts.metadata.node(*node));
    let leaving_ids: Vec<RaftId> = storages.map(|node| RaftId::from(node.storage)).collect();
    facts.members.iter().filter(|member| member.votes && !leaving_ids.contains(&member.id)).count()
}

/// The reason why the `open` segments of a node cannot move to other nodes, if there is one.
pub(crate) fn nowhere_to_go(facts: Facts<'_>, id: NodeId, open: u64) -> Option<ApiError> {
    if active_beside(facts.metadata, id) > 0 {
        return None;
    }
    let what =
        format!("{id} is the only active node: there is no other one for its {}", segments(open));
    let error = ApiError::new(Code::LastNode, what);
    Some(error.hint("start another node first: walrusd --join HOST:PEERPORT"))
}

/// Topics with a greater replication factor than there are active nodes without `id`.
pub(crate) fn topics_short_without(metadata: &Metadata, id: NodeId) -> u64 {
    let others = active_beside(metadata, id);
    u64::try_from(topics_wanting_more(metadata, others)).unwrap_or(u64::MAX)
}

/// Of the partitions that a node leads, how many another replica may lead, and how many none.
pub(super) fn leaders_of(metadata: &Metadata, id: NodeId) -> (usize, usize) {
    let may_lead = |other: NodeId| {
        other != id
            && metadata
                .node(other)
                .is_some_and(|node| node.takes_segments() && !node.has_leaders_drained())
    };
    let led = || metadata.led_by(|leader| leader.node == id).map(|(_, chain)| chain.open());
    let free =
        led().filter(|open| open.replicas.iter().any(|replica| may_lead(replica.node))).count();
    (free, led().count() - free)
}

fn drain(facts: Facts<'_>, id: NodeId, node: &Node, plan: &mut ChangeAssessment) {
    if removed(id, node, plan) {
        return;
    }
    if node.drains {
        plan.effects.push(format!("{id} is already draining"));
        return;
    }
    let others = active_beside(facts.metadata, id);
    let Holding { leads, open, .. } = facts.census.holding(id);
    if let Some(refusal) = nowhere_to_go(facts, id, open) {
        plan.refusals.push(refusal);
        return;
    }
    plan.changes = true;
    plan.effects.push(format!("{id} gets no new partitions and no new replicas"));
    plan.effects.push(format!(
        "{} that it leads and its replicas of {} move to other nodes as the segments are rolled",
        partitions(leads),
        segments(open)
    ));
    if let Some(found) = only_copies(facts.metadata, id) {
        plan.warnings.push(found.warning.clone());
        plan.only_copies = Some(found);
    }
    let short = topics_wanting_more(facts.metadata, others);
    if short > 0 {
        plan.warnings.push(format!(
            "with {} left, new segments of {} get fewer replicas than the replication factor",
            count(others, "active node"),
            count(short, "topic")
        ));
    }
}

/// A drain moves no sealed segments, and seals the open ones where they are. A segment in the
/// bucket can be read without the node.
fn only_copies(metadata: &Metadata, id: NodeId) -> Option<OnlyCopies> {
    let is_only = |segment: Segment<'_>| {
        if matches!(segment, Segment::Sealed(_, sealed) if sealed.folder > 0) {
            return false;
        }
        let replicas = segment.replicas();
        let is_other = |replica: &ReplicaId| {
            replica.node != id
                && metadata.node(replica.node).is_some_and(|node| node.state.serves())
        };
        replicas.iter().any(|replica| replica.node == id) && !replicas.iter().any(is_other)
    };
    let mut partitions = BTreeSet::new();
    let mut names = Vec::new();
    for topic in metadata.topics() {
        for (index, chain) in topic.partitions() {
            if chain.chain().any(is_only) {
                partitions.insert(TopicPartition { topic: topic.id, partition: *index });
                names.push(format!("{}/{index}", topic.name));
            }
        }
    }
    if partitions.is_empty() {
        return None;
    }
    let names = listed(names.into_iter(), "");
    let warning = format!(
        "the only copy of records of {names} is on {id}: do not stop it before walrusctl impact \
         {} says that it is safe",
        id.0
    );
    Some(OnlyCopies { partitions, warning })
}

fn undrain(id: NodeId, node: &Node, plan: &mut ChangeAssessment) {
    if removed(id, node, plan) {
        return;
    }
    if !node.drains && !node.has_leaders_drained() {
        plan.effects.push(format!("{id} is not draining"));
        return;
    }
    plan.changes = true;
    plan.effects.push(match node.state {
        NodeState::Fenced => format!("{id} becomes active when it is started again"),
        NodeState::Active | NodeState::Draining | NodeState::Removed => {
            format!("{id} becomes active: it gets partitions and replicas again")
        }
    });
    if node.drains {
        plan.effects.push(OLD_SEGMENTS_FOLLOW.to_owned());
    }
}

fn remove(facts: Facts<'_>, id: NodeId, node: &Node, plan: &mut ChangeAssessment) {
    let member = facts.members.iter().find(|member| member.id == RaftId::from(node.storage));
    if node.state == NodeState::Removed {
        plan.changes = member.is_some();
        plan.effects.push(match member {
            Some(_) => format!("{id} was removed and now leaves the metadata quorum"),
            None => format!("{id} is already removed"),
        });
        return;
    }
    plan.changes = true;
    plan.effects.push(format!(
        "{id} leaves the cluster for good: its data directory (storage {}) cannot join again",
        node.storage
    ));
    let sealed = facts.census.holding(id).sealed;
    if sealed > 0 {
        plan.effects.push(format!(
            "its replicas of {} are dropped when other nodes have enough",
            count(sealed, "sealed segment")
        ));
    }
    plan.refusals.extend(not_the_last(facts, id));
    if plan.refusals.is_empty() && node.state == NodeState::Active {
        // The removal begins with a drain, and all other nodes may be draining too.
        plan.refusals.extend(nowhere_to_go(facts, id, facts.census.holding(id).open));
    }
    if plan.refusals.is_empty() {
        plan.refusals.extend(not_needed(facts, id, node));
        if let Some(member) = member.filter(|member| member.votes) {
            keeps_quorum(facts, id, member, plan);
        }
        plan.warnings.extend(beside_other_removals(facts.metadata, id));
    }
}

/// The warning that says what is left when the running removals have ended too.
fn beside_other_removals(metadata: &Metadata, id: NodeId) -> Option<String> {
    let others = other_removals(metadata, id);
    if others.is_empty() {
        return None;
    }
    let names = listed(others.iter().map(ToString::to_string), "");
    let active = active_beside(metadata, id);
    let short = topics_wanting_more(metadata, active);
    let left = format!(
        "the removal of {names} is running too: the cluster is left with {}",
        count(active, "active node")
    );
    if short == 0 {
        return Some(left);
    }
    Some(format!("{left}, fewer than the replication factor of {}", count(short, "topic")))
}

/// Whether there is another live node.
fn not_the_last(facts: Facts<'_>, id: NodeId) -> Option<ApiError> {
    let there =
        |(other, node): (&NodeId, &std::sync::Arc<Node>)| *other != id && node.state.serves();
    if facts.metadata.nodes().iter().any(there) {
        return None;
    }
    let what = format!("{id} is the only live node: without it there is no cluster");
    let error = ApiError::new(Code::LastNode, what);
    Some(error.hint("start another node first: walrusd --join HOST:PEERPORT"))
}

/// The reasons why data still depends on the node.
fn not_needed(facts: Facts<'_>, id: NodeId, node: &Node) -> Vec<ApiError> {
    let mut found = Vec::new();
    let holding = facts.census.holding(id);
    let Holding { leads, open, sealed, sole, needed } = holding;
    if node.state == NodeState::Active {
        let error = ApiError::new(Code::NotDrained, format!("{id} is active"));
        found.push(error.hint(format!("drain it first: walrusctl node drain {} --wait", id.0)));
    }
    if sole > 0 && !node.state.serves() {
        let what = format!(
            "{id} is fenced and has the only replica of {} without a copy in a bucket",
            count(sole, "segment")
        );
        let error = ApiError::new(Code::LastCopy, what);
        let hint = format!("start walrusd on {id} again, so that other nodes can copy them");
        found.push(error.hint(hint).last_resort(
            "if it is lost for good, give them up with walrusctl segment unsafe-seal and segment \
             give-up",
            format!("the records that only {id} has"),
        ));
    }
    if !holding.is_free() {
        let alone = if sole > 0 { format!(", and no replica of {sole}") } else { String::new() };
        let what = format!(
            "{id} leads {} and has replicas of {open} open and {}; \
             other nodes have too few replicas of {needed} of these{alone}",
            count(leads, "partition"),
            count(sealed, "sealed segment")
        );
        let error = ApiError::new(Code::Needed, what);
        found.push(
            error.hint("wait until they are copied; walrusctl node list shows how many are left"),
        );
    }
    found
}

/// Checks that the metadata quorum keeps a majority without the node.
fn keeps_quorum(facts: Facts<'_>, id: NodeId, leaving: &QuorumMember, plan: &mut ChangeAssessment) {
    let serves = |member: &&QuorumMember| {
        facts
            .metadata
            .node(member.peer.node)
            .is_some_and(|node| node.state.serves() && RaftId::from(node.storage) == member.id)
    };
    let voters: Vec<&QuorumMember> = facts.members.iter().filter(|member| member.votes).collect();
    let live = voters.iter().copied().filter(serves).count();
    let after = voters.len() - 1;
    let live_after = voters.iter().copied().filter(|m| m.id != leaving.id).filter(serves).count();
    let quorum = |voters: usize| voters / 2 + 1;
    let staying = voters_staying(facts, id);
    let together = if staying < after { ", with the removals that are running" } else { "" };
    plan.effects.push(format!(
        "the metadata quorum shrinks from {} to {staying}{together}",
        count(voters.len(), "voter")
    ));
    if live < quorum(voters.len()) || live_after < quorum(after) {
        let what = format!(
            "the metadata quorum would lose its majority: {live_after} of the {after} remaining voters \
             run, {} are needed",
            quorum(after)
        );
        let error = ApiError::new(Code::Quorum, what);
        plan.refusals
            .push(error.hint("start the missing nodes, or add one: walrusctl raft status"));
    } else if staying < 3 {
        plan.warnings.push(format!(
            "with {} the metadata quorum tolerates no failure: it needs 3 for that",
            count(staying, "voter")
        ));
    }
    if facts.leader == Some(leaving.id) {
        let error = ApiError::new(Code::LeadsRaft, format!("{id} is the active controller"));
        plan.refusals.push(error.hint("transfer that role first: walrusctl raft transfer NODE"));
    }
}

fn removed(id: NodeId, node: &Node, plan: &mut ChangeAssessment) -> bool {
    let is_removed = node.state == NodeState::Removed;
    if is_removed {
        let error = ApiError::new(Code::Changed, format!("{id} was removed from this cluster"));
        plan.refusals
            .push(error.hint("a node with an empty data directory can join with its id: walrusd --join HOST:PEERPORT"));
    }
    is_removed
}

fn active_beside(metadata: &Metadata, id: NodeId) -> usize {
    let others = metadata.nodes().iter().filter(|(other, _)| **other != id);
    others.filter(|(_, node)| node.takes_segments()).count()
}

fn topics_wanting_more(metadata: &Metadata, nodes: usize) -> usize {
    metadata.topics().filter(|topic| usize::from(topic.replicas_target) > nodes).count()
}

fn segments(number: u64) -> String {
    count(usize::try_from(number).unwrap_or(usize::MAX), "open segment")
}

fn partitions(number: u64) -> String {
    count(usize::try_from(number).unwrap_or(usize::MAX), "partition")
}

#[cfg(test)]
pub(super) mod tests;
