//! Drains, adds, removes and restarts nodes.

use std::{path::Path, rc::Rc, time::Duration};

use tokio::time::{Instant, sleep};
use walrus_admin_api::{
    gate::{GateAction, GateAnswer, GateRequest},
    operation::OperationState,
    plan::Wanted,
};
use walrus_metadata::{Metadata, NodeState};
use walrus_types::NodeId;

use super::{
    act::{Act, eventually, metadata_where, sleep_ms, some_metadata},
    admin, target,
};
use crate::{
    cluster::{Cluster, POLL_EVERY},
    node::{DATA, Guard, Node},
    outcome::{Failure, Rule},
    run::Run,
    scenario::operations::Target,
};

/// The least cluster whose metadata quorum outlives the loss of a node.
pub(crate) const NODES_MIN: usize = 3;
/// A node that nothing hinders stops within this time. It covers `node.stop-ms`, and a flush that
/// has begun while the drive hung.
const STOP_MAX: Duration = Duration::from_secs(40);

pub(super) async fn drain(act: &Act<'_>, target: &Target, for_ms: u64) -> Result<(), Failure> {
    let run = act.run;
    let _redundancy = run.redundancy.lock().await;
    let Some(node) = among_several(act, target).await else { return Ok(()) };
    let id = node.id;
    admin::carry_out(run, &Wanted::Drain { node: id }).await?;
    // While all other nodes are down, a drained one may get partitions again.
    let is_drained = |metadata: &Metadata| drains(metadata, id) && metadata.open_on(id) == 0;
    metadata_where(run, &format!("the drained {id} has no open segment"), is_drained).await?;
    act.took_effect_on(&node);
    sleep_ms(for_ms).await;
    undrain(run, id).await
}

pub(super) async fn drain_leaders(
    act: &Act<'_>,
    target: &Target,
    for_ms: u64,
) -> Result<(), Failure> {
    let run = act.run;
    let _redundancy = run.redundancy.lock().await;
    let Some(node) = among_several(act, target).await else { return Ok(()) };
    let id = node.id;
    admin::carry_out(run, &Wanted::DrainLeaders { node: id }).await?;
    let is_drained = |metadata: &Metadata| {
        let mut led = metadata.led_by(|leader| leader.node == id);
        led.all(|(_, chain)| chain.open().replicas.len() == 1)
    };
    metadata_where(run, &format!("{id} leads only what no other node has"), is_drained).await?;
    act.took_effect_on(&node);
    sleep_ms(for_ms).await;
    undrain(run, id).await
}

pub(super) async fn cancel_drain(
    act: &Act<'_>,
    target: &Target,
    after_ms: u64,
) -> Result<(), Failure> {
    let run = act.run;
    let _redundancy = run.redundancy.lock().await;
    let Some(node) = among_several(act, target).await else { return Ok(()) };
    let id = node.id;
    if let Some(started) = admin::start(run, &Wanted::Drain { node: id }).await? {
        sleep_ms(after_ms).await;
        let ended = started.cancel(run).await?;
        if ended.state == OperationState::Cancelled {
            if drains(&ended.metadata, id) {
                let what = format!("{id} still drains after its drain was cancelled");
                return Err(Rule::OperationsEnd.broken(what));
            }
            act.took_effect_on(&node);
            return Ok(());
        }
    }
    act.skip("the drain has ended first");
    undrain(run, id).await
}

async fn among_several(act: &Act<'_>, target: &Target) -> Option<Rc<Node>> {
    if act.run.cluster.nodes().len() == 1 {
        act.skip("the cluster has one node");
        return None;
    }
    Some(target.node(&act.run.cluster).await)
}

fn drains(metadata: &Metadata, id: NodeId) -> bool {
    metadata.node(id).is_some_and(|node| node.drains || node.has_leaders_drained())
}

async fn undrain(run: &Run, id: NodeId) -> Result<(), Failure> {
    admin::carry_out(run, &Wanted::Undrain { node: id }).await?;
    metadata_where(run, &format!("{id} is undrained"), |metadata| !drains(metadata, id)).await?;
    Ok(())
}

pub(super) async fn join(act: &Act<'_>) -> Result<(), Failure> {
    let run = act.run;
    let _redundancy = run.redundancy.lock().await;
    let node = run.cluster.join(&run.cluster.nodes()[0]);
    act.took_effect_on(&node);
    active(run, node.id).await
}

/// Waits until the node is in the cluster and serves.
pub(crate) async fn active(run: &Run, id: NodeId) -> Result<(), Failure> {
    metadata_where(run, &format!("{id} is active"), |metadata| is_active(metadata, id)).await?;
    Ok(())
}

pub(crate) fn is_active(metadata: &Metadata, id: NodeId) -> bool {
    metadata.node(id).is_some_and(|node| node.state == NodeState::Active)
}

pub(super) async fn shrink(act: &Act<'_>, target: &Target) -> Result<(), Failure> {
    let run = act.run;
    let _redundancy = run.redundancy.lock().await;
    let metadata = some_metadata(run).await?;
    let mut candidates = target.nodes(&run.cluster).await;
    candidates.extend(run.cluster.nodes());
    let Some(node) = candidates.iter().find(|node| is_spare(&run.cluster, &metadata, node)) else {
        act.skip("the cluster needs all its nodes");
        return Ok(());
    };
    // A node ends with an error when it learns that it was removed.
    let _excused = node.excuse();
    remove(run, node.id).await?;
    node.retire();
    act.took_effect_on(node);
    Ok(())
}

/// Whether the other nodes are enough for the quorum, each replication factor and each rack.
fn is_spare(cluster: &Cluster, metadata: &Metadata, node: &Rc<Node>) -> bool {
    let others = target::others(cluster, std::slice::from_ref(node));
    others.len() >= NODES_MIN
        && metadata.topics().all(|topic| usize::from(topic.replicas_target) <= others.len())
        && others.iter().any(|other| other.rack == node.rack)
}

/// `walrusctl node remove --wait`.
pub(crate) async fn remove(run: &Run, id: NodeId) -> Result<(), Failure> {
    admin::carry_out(run, &Wanted::Remove { node: id }).await?;
    let is_removed = |metadata: &Metadata| {
        let is_out = metadata.node(id).is_none_or(|node| node.state == NodeState::Removed);
        is_out && metadata.held_by(id).next().is_none()
    };
    metadata_where(run, &format!("{id} is removed with all its replicas"), is_removed).await?;
    Ok(())
}

/// The steps of `walrusctl cluster restart`, except that it waits for nodes which are down.
pub(super) async fn rolling_restart(act: &Act<'_>) -> Result<(), Failure> {
    let run = act.run;
    let _redundancy = run.redundancy.lock().await;
    let controller = target::controller(&run.cluster).await;
    let mut nodes = run.cluster.nodes();
    nodes.sort_by_key(|node| Some(node.id) == controller);
    act.took_effect(&nodes);
    for node in &nodes {
        let id = node.id;
        if nodes.len() >= NODES_MIN {
            may_stop(run, id).await?;
        }
        let epoch = |metadata: &Metadata| metadata.node(id).map(|known| known.broker_epoch);
        let before = epoch(&*some_metadata(run).await?);
        drop(stop(node).await?);
        let is_back = |metadata: &Metadata| epoch(metadata) > before && is_active(metadata, id);
        metadata_where(run, &format!("{id} serves with a new broker epoch"), is_back).await?;
    }
    Ok(())
}

async fn may_stop(run: &Run, id: NodeId) -> Result<(), Failure> {
    let request = GateRequest {
        holder: "simulation".to_owned(),
        accept_unreplicated: true,
        ..GateRequest::new(id, GateAction::Lock)
    };
    let attempt = async || {
        let answer: GateAnswer =
            admin::send(run, "/v1/gate", &request).await.map_err(|why| why.to_string())?;
        answer.reason.map_or(Ok(()), Err)
    };
    eventually(run, Rule::Recovery, &format!("{id} may stop"), attempt).await
}

/// Stops a node, which has to end in time. It stays down while the guard exists.
pub(crate) async fn stop(node: &Node) -> Result<Guard, Failure> {
    let overdue = async {
        let mut unhindered_since = Instant::now();
        while unhindered_since.elapsed() < STOP_MAX {
            sleep(POLL_EVERY).await;
            let drive = node.machine.drive(Path::new(DATA));
            if !node.is_running() || drive.is_some_and(|drive| !drive.faults().delay.is_zero()) {
                unhindered_since = Instant::now();
            }
        }
    };
    tokio::select! {
        biased;
        held = node.stop() => Ok(held),
        () = overdue => {
            let what = format!("{} still runs {STOP_MAX:?} after SIGTERM", node.name());
            Err(Rule::OperationsEnd.broken(what))
        }
    }
}
