//! Frees the id of a node whose disk is lost, for a node with `cluster.replace-lost-disk`.
//!
//! The old node is removed by the plan and the operation of `walrusctl node remove`. No person reads
//! that plan, so [`decide`] is stricter. Any node can answer: it keeps no state, and it sends only
//! requests that released controllers know.

use std::sync::Arc;

use tracing::warn;
use walrus_admin_api::{
    ApiError, Code,
    plan::{RunRequest, Wanted},
    topic::listed,
};
use walrus_broker::peer_node::Claim;
use walrus_metadata::{Metadata, Node, NodeState, Work, quorum::DEAD_MS};
use walrus_types::{NodeId, StorageId, TimestampMs};

use super::{
    Look, kinds,
    node_change::Facts,
    plan::{Known, partition_name},
    requests,
};
use crate::Operator;

/// What a claim leads to, unless it has to wait.
#[derive(Debug, PartialEq, Eq)]
enum Decision<'a> {
    /// No other node has the id.
    Free,
    /// This node has it, and can be removed.
    Remove(&'a Node),
}

/// Succeeds if the id is free for the node with this `storage`. Otherwise begins the removal of the
/// old node, if nothing speaks against that.
///
/// # Errors
/// What the new node has to wait for.
pub async fn free_id(
    operator: &Arc<Operator>,
    claim: &Claim,
    storage: StorageId,
) -> Result<(), ApiError> {
    operator.metadata_for_change().await?;
    let look = Look::take(operator).await?;
    let old = match decide(look.facts(), claim, storage, operator.broker.clock.now())? {
        Decision::Free => return Ok(()),
        Decision::Remove(old) => old,
    };
    let id = claim.peer.node;
    // A fenced process may still run, for example with a disk that hangs.
    if !has_taken_address(claim, old) && operator.broker.peers.probe(old, None).await.is_ok() {
        let at = &old.addresses.peer;
        let what = format!("a node still responds at {}:{}, the address of {id}", at.host, at.port);
        return Err(in_use(what));
    }
    let plan = requests::make_plan(operator, Wanted::Remove { node: id }).await?;
    // The plan belongs to the old node only if that has not returned in the meantime.
    let current = operator.metadata_for_change().await?;
    if current.node(id).is_none_or(|node| node.broker_epoch != old.broker_epoch) {
        return Err(in_use(format!("{id} has just started again")));
    }
    let reason = format!(
        "cluster.replace-lost-disk: {id} has started with an empty data directory (storage \
         {storage}) in place of storage {}",
        old.storage
    );
    let actor = format!("walrusd {id}");
    let request = RunRequest { actor, reason, confirm: Some(plan.subject) };
    let operation = requests::run_plan(operator, plan.id, request).await?;
    warn!(node = %id, lost = %old.storage, %operation, "removing a node whose disk is lost");
    Err(ApiError::new(Code::Busy, format!("operation {operation} removes the old {id}")))
}

/// Pure. The error is what the new node has to wait for.
fn decide<'a>(
    facts: Facts<'a>,
    claim: &Claim,
    storage: StorageId,
    now: TimestampMs,
) -> Result<Decision<'a>, ApiError> {
    let id = claim.peer.node;
    let old = facts.metadata.node(id).filter(|node| node.storage != storage);
    let Some(old) = old else { return Ok(Decision::Free) };
    // The last steps of a removal name the node only by its id, so they must not meet the new one.
    if let Some(removal) = running_removal(facts, id, now) {
        return Err(removal);
    }
    match old.state {
        NodeState::Removed => return Ok(Decision::Free),
        NodeState::Active | NodeState::Draining => {
            let what = format!("{id} still counts as running, with storage {}", old.storage);
            return Err(in_use(what));
        }
        NodeState::Fenced => {}
    }
    // A node that got this id by mistake must not push out one that only restarts.
    let down_ms = u64::try_from(now.0.saturating_sub(old.fences.last.0)).unwrap_or(0);
    if !has_taken_address(claim, old) && down_ms < DEAD_MS {
        let at = &old.addresses.peer;
        return Err(in_use(format!(
            "{id} may only be restarting: its address {}:{} does not lead to this node, so it \
             counts as lost after {} s more",
            at.host,
            at.port,
            (DEAD_MS - down_ms).div_ceil(1_000)
        )));
    }
    // The controller would keep a plan for each attempt, and drop those of operators for them.
    let planner = kinds::planner(&Wanted::Remove { node: id });
    let judged = kinds::judge(Known { facts, clients: None, blocked: &[] }, planner.as_ref())?;
    if let Some(refusal) = judged.refusals.into_iter().next() {
        return Err(refusal);
    }
    if let Some(refusal) = needed_for_seal(facts.metadata, id) {
        return Err(refusal);
    }
    Ok(Decision::Remove(old))
}

fn has_taken_address(claim: &Claim, old: &Node) -> bool {
    let at = &old.addresses.peer;
    claim.has_address && claim.peer.host == at.host && claim.peer.port == at.port
}

fn in_use(what: String) -> ApiError {
    ApiError::new(Code::Busy, what)
        .hint("wait if its disk is lost; if this is another node, give it another --node-id")
}

/// The progress of the operation that removes the node, if one runs.
fn running_removal(facts: Facts<'_>, id: NodeId, now: TimestampMs) -> Option<ApiError> {
    let (number, operation) = facts.metadata.operations().iter().find(|(_, known)| {
        known.is_running() && matches!(known.work, Work::Remove { node, .. } if node == id)
    })?;
    let progress = kinds::progress(operation, facts, now);
    let mut what = format!("operation {number} removes the old {id}: {}", progress.now);
    for blocker in &progress.blockers {
        what += &format!("; {}", blocker.message);
    }
    Some(ApiError::new(Code::Busy, what).hint(format!("walrusctl op wait {number}")))
}

/// Only the leader of an open segment is sure to have all its acknowledged records. Without one,
/// another replica is no proof that the lost disk had nothing more.
fn needed_for_seal(metadata: &Metadata, id: NodeId) -> Option<ApiError> {
    let leaderless = metadata.partitions().filter(|(_, chain)| {
        !metadata.is_led(chain) && chain.open().replicas.iter().any(|replica| replica.node == id)
    });
    let names = listed(leaderless.map(|(partition, _)| partition_name(metadata, partition)), "");
    if names.is_empty() {
        return None;
    }
    let what =
        format!("{id} may have had the last records of partitions without a leader: {names}");
    let error = ApiError::new(Code::LastCopy, what);
    Some(error.hint("start the nodes that walrusctl cluster health names").last_resort(
        "if they are lost for good, give the records up with walrusctl segment unsafe-seal",
        "the last records of these partitions",
    ))
}

#[cfg(test)]
mod tests {
    use walrus_raft::RaftPeer;

    use super::*;
    use crate::operations::{
        census,
        node_change::tests::{World, storage},
    };

    /// The decision about the id 3, as text.
    fn decided(world: &World, has_address: bool, now_ms: u64) -> String {
        let World { metadata, members, leader } = world;
        let census = &census::take(metadata, |_| 1);
        let facts = Facts { metadata, census, members, leader: *leader, disks: &[], failing: &[] };
        let at = &metadata.node(NodeId(1)).unwrap().addresses.peer;
        let at = metadata.node(NodeId(3)).map_or(at, |node| &node.addresses.peer);
        let peer = RaftPeer { node: NodeId(3), host: at.host.clone(), port: at.port };
        let now = TimestampMs(now_ms.try_into().unwrap());
        match decide(facts, &Claim { peer, has_address }, storage(99), now) {
            Ok(Decision::Free) => "free".into(),
            Ok(Decision::Remove(_)) => "remove".into(),
            Err(why) => why.message,
        }
    }

    #[test]
    fn only_a_fenced_node_on_which_neither_records_nor_the_quorum_depend_is_replaced() {
        for (world, expected) in [
            (World::of(2), "free"),
            (World::of(3).topic(3, &[1, 2, 3]).fence(3), "remove"),
            (World::of(3), "still counts as running"),
            (World::of(3).fence(2).fence(3), "would lose its majority"),
            (World::of(3).topic(1, &[3]).fence(3), "the only replica"),
            (World::of(3).topic(3, &[3, 1, 2]).fence(3), "without a leader: t1/0"),
            (World::of(5).topic(3, &[2, 3, 1]).fence(2).fence(3), "without a leader: t1/0"),
        ] {
            let said = decided(&world, true, 1);
            assert!(said.contains(expected), "{expected}: {said}");
        }
    }

    #[test]
    fn a_node_at_another_address_waits_longer_than_a_restart_takes() {
        let world = World::of(3).fence(3);
        assert!(decided(&world, false, DEAD_MS).contains("after 1 s more"));
        assert_eq!(decided(&world, false, DEAD_MS + 1), "remove");
    }
}
