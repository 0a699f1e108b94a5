//! The progress of an operation and its next step. Pure, so every controller finds the same step.

mod steer;

use walrus_admin_api::{
    ApiError, Code,
    health::count,
    node::{Change, Holding},
};
use walrus_metadata::{NodeState, Operation, Outcome, Rollover, Target, Work};
use walrus_raft::{QuorumMember, RaftId};
use walrus_types::{Epoch, NodeId, Offset, StorageId, TimestampMs, TopicPartition};

use super::node_change::{self, Facts};

/// The time limit for a transfer of the controller role.
const TRANSFER_MAX_MS: u64 = 20_000;

/// The progress of an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Progress {
    /// Steps that are done, out of `total`.
    pub done: u64,
    /// Segments, or 1 for an operation of one step.
    pub total: u64,
    /// What the operation waits for, in one sentence.
    pub now: String,
    /// Problems that an operator has to solve.
    pub blockers: Vec<ApiError>,
    pub next: Next,
}

/// The next step of the controller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Next {
    /// None: nodes do the work.
    Wait,
    /// End the operation.
    End(Outcome),
    /// Remove a node on which no data depends.
    Remove(NodeId),
    /// Make this voter the active controller.
    HandOver(NodeId),
    /// Seal a segment by force.
    SealUnsafe {
        partition: TopicPartition,
        /// The leader epoch of the segment.
        epoch: Epoch,
        /// The end offset that the plan showed.
        end: Offset,
    },
    /// The same for several.
    SealAllUnsafe(Vec<(Target, Offset)>),
    /// Ask the leader of the partition to hand it to this node.
    MoveLeader(TopicPartition, NodeId),
    /// Check that other nodes can still take segments of this one.
    Relieve(NodeId),
}

/// The progress of a running operation at `now`.
pub(crate) fn progress(operation: &Operation, facts: Facts<'_>, now: TimestampMs) -> Progress {
    match &operation.work {
        Work::Drain(node) => drain(operation, facts, *node),
        // It is done when it starts.
        Work::Undrain(node) => over(1, format!("{node} is active"), Outcome::Done),
        Work::Remove { node, storage } => remove(operation, facts, *node, *storage),
        Work::Rollover(rollover) => rolled(rollover, facts),
        Work::TransferRaft { to } => transfer(operation, facts, *to, now),
        Work::UnsafeSeal { partition, epoch, end } => sealed(facts, *partition, *epoch, *end),
        Work::Steer(work) => steer::progress(operation, work, facts, now),
    }
}

fn over(total: u64, now: String, outcome: Outcome) -> Progress {
    let done = if outcome == Outcome::Done { total } else { 0 };
    Progress { done, total, now, blockers: Vec::new(), next: Next::End(outcome) }
}

fn failed(total: u64, why: String) -> Progress {
    over(total, why.clone(), Outcome::Failed { why })
}

fn drain(operation: &Operation, facts: Facts<'_>, id: NodeId) -> Progress {
    let total = operation.segments;
    let Some(node) = facts.metadata.node(id).filter(|node| node.state != NodeState::Removed) else {
        return over(total, format!("{id} was removed"), Outcome::Done);
    };
    if !node.drains {
        return failed(total, format!("{id} is active again: an operator cancelled the drain"));
    }
    let Holding { leads, open, .. } = facts.census.holding(id);
    if leads == 0 && open == 0 {
        let now =
            format!("{id} is drained: it leads no partition and has no replica of an open segment");
        return over(total, now, Outcome::Done);
    }
    let blockers = node_change::nowhere_to_go(facts, id, open).into_iter().collect();
    let now = format!(
        "{id} leads {} and has replicas of {}",
        segments(leads, "partition"),
        segments(open, "open segment")
    );
    moving(total, open, now, blockers, Next::Wait)
}

/// `left` segments remain. Segments that were added meanwhile increase the total.
fn moving(total: u64, left: u64, now: String, blockers: Vec<ApiError>, next: Next) -> Progress {
    let total = total.max(left);
    Progress { done: total - left, total, now, blockers, next }
}

fn remove(operation: &Operation, facts: Facts<'_>, id: NodeId, storage: StorageId) -> Progress {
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
        return failed(total, format!("{id} is active again: an operator cancelled the removal"));
    }
    let Ok(plan) = node_change::plan(facts, id, Change::Remove) else {
        return failed(total, format!("node {id} does not exist"));
    };
    let Holding { leads, open, sealed, needed, .. } = facts.census.holding(id);
    let left = open + needed;
    let own_step = |refusal: &&ApiError| matches!(refusal.code, Code::Needed | Code::LeadsRaft);
    let blockers: Vec<ApiError> =
        plan.refusals.iter().filter(|refusal| !own_step(refusal)).cloned().collect();
    let is_needed = plan.refusals.iter().any(|refusal| refusal.code == Code::Needed);
    let leads_raft = plan.refusals.iter().any(|refusal| refusal.code == Code::LeadsRaft);
    if !blockers.is_empty() || is_needed {
        let now = format!(
            "{id} leads {} and has replicas of {open} open and {sealed} sealed segments; \
             {needed} of these have too few replicas on other nodes",
            segments(leads, "partition")
        );
        return moving(total, left, now, blockers, Next::Wait);
    }
    if leads_raft {
        let Some(to) = heir(facts, storage) else {
            let what = format!("{id} is the active controller, and there is no other voter");
            let error = ApiError::new(Code::LeadsRaft, what);
            let blockers =
                vec![error.hint("wait until another node becomes a voter: walrusctl raft status")];
            let now = format!("{id} is the active controller");
            return moving(total, left, now, blockers, Next::Wait);
        };
        let now = format!("transferring the controller role from {id} to {to}");
        return moving(total, left, now, vec![], Next::HandOver(to));
    }
    moving(
        total,
        left,
        format!("no data depends on {id} any more: removing it"),
        vec![],
        Next::Remove(id),
    )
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

fn rolled(rollover: &Rollover, facts: Facts<'_>) -> Progress {
    let Rollover { targets, total, .. } = rollover;
    let is_open = |target: &&walrus_metadata::Target| {
        let chain = facts.metadata.partition(target.partition);
        chain.is_some_and(|chain| chain.open().key.epoch <= target.epoch)
    };
    let left = targets.iter().filter(is_open).count();
    let total = u64::from(*total);
    if left == 0 {
        let now = format!("{} rolled", segments(total, "partition"));
        return over(total, now, Outcome::Done);
    }
    let left = u64::try_from(left).unwrap_or(u64::MAX);
    let now = format!("{} of {total} left to roll", segments(left, "partition"));
    moving(total, left, now, vec![], Next::Wait)
}

fn transfer(operation: &Operation, facts: Facts<'_>, to: NodeId, now: TimestampMs) -> Progress {
    let storage = facts.metadata.node(to).map(|node| RaftId::from(node.storage));
    if storage.is_some() && facts.leader == storage {
        return over(1, format!("{to} is the active controller"), Outcome::Done);
    }
    let since = now.0.saturating_sub(operation.began_at.0);
    if u64::try_from(since).is_ok_and(|since| since > TRANSFER_MAX_MS) {
        let why =
            format!("{to} did not become the controller within {} s", TRANSFER_MAX_MS / 1_000);
        return failed(1, why);
    }
    let now = format!("transferring the controller role to {to}");
    moving(1, 1, now, vec![], Next::HandOver(to))
}

fn sealed(facts: Facts<'_>, partition: TopicPartition, epoch: Epoch, end: Offset) -> Progress {
    let Some(chain) = facts.metadata.partition(partition) else {
        return failed(1, "the partition was deleted".to_owned());
    };
    if chain.open().key.epoch > epoch {
        let base = chain.chain().find(|segment| segment.key().epoch > epoch);
        let at = base.map_or(end, |next| next.key().base);
        return over(
            1,
            format!("the segment with leader epoch {epoch} is sealed at offset {at}"),
            Outcome::Done,
        );
    }
    let now = format!("sealing the segment with leader epoch {epoch} at offset {end}");
    moving(1, 1, now, vec![], Next::SealUnsafe { partition, epoch, end })
}

fn segments(number: u64, what: &str) -> String {
    count(usize::try_from(number).unwrap_or(usize::MAX), what)
}

#[cfg(test)]
mod tests;
