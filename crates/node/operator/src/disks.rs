//! The disks of all nodes: lists them, and passes a change to the node that has the disk.

use std::{collections::BTreeSet, path::Path, sync::Arc, time::Duration};

use futures::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use tracing::{info, warn};
use walrus_admin_api::{
    ApiError, Code,
    disk::{DiskChange, DiskChanged, DiskList, DiskRequest, DiskState, NodeDisks},
    event::Severity,
    health::Finding,
};
use walrus_broker::{
    Broker,
    ask::{self, Reply, Request, Service},
    disks::only_replicas,
    kept_files, node_events,
};
use walrus_diagnosis::health::reported;
use walrus_host::spawn_blocking;
use walrus_metadata::{Command, EndOperation, Feature, Metadata, NodeState, Outcome, Steer, Work};
use walrus_types::{NodeId, OperationId};

use crate::{
    Operator, cuts,
    node_stats::others::{GetStats, PATIENCE},
    operations::refusal::broken_off,
};

const CHANGE_MAX: Duration = Duration::from_secs(20);
/// The time limit of a report on which the end of a drain depends. A draining node may be busy.
pub(crate) const REPORT_MAX: Duration = Duration::from_secs(5);
/// How long the removal of a disk waits for the metadata quorum, which it does not need.
const END_MAX: Duration = Duration::from_secs(3);

/// Asks a node to change one of its disks.
#[derive(Debug, Serialize, Deserialize)]
#[serde(transparent)]
struct ChangeDisk(DiskRequest);

impl Request for ChangeDisk {
    const SERVICE: Service = Service::Disk;
    type Response = Result<DiskChanged, ApiError>;

    fn into_message(self) -> impl Serialize {
        self
    }
}

/// Lists the disks of all nodes. Each node is asked, because the metadata does not know them.
pub async fn list(operator: &Arc<Operator>) -> DiskList {
    let metadata = operator.broker.metadata();
    let nodes = metadata.nodes().iter().filter(|(_, node)| node.state != NodeState::Removed);
    let nodes: Vec<_> = nodes.map(|(id, _)| *id).collect();
    DiskList {
        items: join_all(nodes.into_iter().map(|node| of_node(operator, node, PATIENCE))).await,
    }
}

/// Asks one node for its disks.
pub(crate) async fn of_node(operator: &Operator, node: NodeId, limit: Duration) -> NodeDisks {
    let broker = Arc::clone(&operator.broker);
    let disks = if node == broker.identity.node {
        spawn_blocking(move || broker.disks.view()).await.map_err(|why| why.to_string())
    } else {
        let stats = ask::node(&broker, node, GetStats, limit);
        stats.await.map(|stats| stats.disks).map_err(|why| why.to_string())
    };
    match disks {
        Ok(disks) if disks.is_empty() => {
            let why = "its walrusd is too old to report them".to_owned();
            NodeDisks { node, silent: Some(why), disks }
        }
        Ok(disks) => NodeDisks { node, silent: None, disks },
        Err(why) => NodeDisks { node, silent: Some(why), disks: Vec::new() },
    }
}

/// The nodes of which a running operation drains a disk.
pub(crate) fn draining_nodes(metadata: &Metadata) -> BTreeSet<NodeId> {
    let mut nodes = BTreeSet::new();
    for (_, operation) in metadata.operations() {
        if operation.is_running()
            && let Work::Steer(Steer::DrainDisk { node, .. }) = &operation.work
        {
            nodes.insert(*node);
        }
    }
    nodes
}

/// The disks of the [`draining_nodes`], as these have last reported them. No node is asked.
pub(crate) fn last_reported(operator: &Operator, metadata: &Metadata) -> Vec<NodeDisks> {
    let mut reports = Vec::new();
    for node in draining_nodes(metadata) {
        if node == operator.broker.identity.node {
            reports.push(NodeDisks { node, disks: operator.broker.disks.states(), silent: None });
            continue;
        }
        let cached = operator.node_stats.of(node);
        let disks = cached.stats.map(|(stats, _)| stats.disks.clone()).unwrap_or_default();
        reports.push(NodeDisks { node, disks, silent: cached.error.map(Into::into) });
    }
    reports
}

/// Has the node that owns a disk add, drain or remove it.
///
/// # Errors
/// The node refuses, or does not respond.
pub async fn change(
    operator: &Arc<Operator>,
    request: DiskRequest,
) -> Result<DiskChanged, ApiError> {
    let node = request.node;
    let metadata = operator.broker.metadata();
    if metadata.node(node).is_none_or(|known| known.state == NodeState::Removed) {
        return Err(ApiError::new(Code::NotFound, format!("{node} is not in the cluster"))
            .hint("walrusctl node list"));
    }
    // Below the feature level this node refuses, and the other may not know the request.
    if node == operator.broker.identity.node || !metadata.features().allows(Feature::Disks) {
        return change_here(operator, request).await;
    }
    let asked = ask::node(&operator.broker, node, ChangeDisk(request), CHANGE_MAX).await;
    asked.map_err(|why| {
        ApiError::new(Code::Unknown, format!("{node} has not responded: {why}"))
            .hint("see walrusctl disk list; repeating the change does no harm")
    })?
}

/// Serves [`change`] of another node.
pub async fn answer(operator: &Arc<Operator>, request: &[u8]) -> Reply {
    let Ok(request) = Service::Disk.decode::<ChangeDisk>(request) else { return Reply::empty() };
    request.reply(&change_here(operator, request.0.clone()).await)
}

async fn change_here(
    operator: &Arc<Operator>,
    request: DiskRequest,
) -> Result<DiskChanged, ApiError> {
    let broker = &operator.broker;
    let gives_up = request.change == DiskChange::Remove && request.accept_data_loss;
    let cuts = if gives_up { cuts::disks::planned(operator).await } else { Vec::new() };
    if request.change == DiskChange::Remove && !request.dry_run {
        complete_drain(operator, Path::new(&request.path)).await;
    }
    let owner = Arc::clone(broker);
    let dry_run = request.dry_run;
    let changed =
        spawn_blocking(move || owner.disks.change(&request, &owner.metadata(), owner.replica_id()));
    let effect = changed.await.map_err(|why| broken_off(&why))??;
    if !dry_run {
        info!(effect, "an operator has changed a disk");
        node_events::add_own(broker, Severity::Info, effect.clone());
    }
    Ok(DiskChanged { effect, dry_run, cuts })
}

/// Ends the operation that drains a disk of this node, if the disk is drained. After the removal of
/// the disk, the controller cannot tell whether it was.
async fn complete_drain(operator: &Operator, path: &Path) {
    let broker = &operator.broker;
    let node = broker.identity.node;
    let Some(id) = running_drain(&broker.metadata(), node, path) else { return };
    let report = of_node(operator, node, REPORT_MAX).await;
    let disk = report.disks.iter().find(|disk| Path::new(&disk.path) == path);
    if disk.is_none_or(|disk| disk.state != DiskState::Drained) {
        return;
    }
    let end = EndOperation { id, outcome: Outcome::Done, at: broker.clock.now() };
    let command = Command::EndOperation(end);
    let proposed = timeout(END_MAX, Box::pin(broker.raft.propose(&command))).await;
    if !matches!(proposed, Ok(Ok(_))) {
        warn!(operation = %id, "the disk is drained, but its operation may end as failed");
    }
}

/// The running operation that drains a disk.
fn running_drain(metadata: &Metadata, node: NodeId, path: &Path) -> Option<OperationId> {
    for (id, operation) in metadata.operations() {
        if operation.is_running()
            && let Work::Steer(Steer::DrainDisk { node: owner, path: drained }) = &operation.work
            && *owner == node
            && Path::new(drained) == path
        {
            return Some(*id);
        }
    }
    None
}

/// What health says of this node's disks.
pub(crate) fn findings(broker: &Broker) -> Vec<Finding> {
    let node = broker.identity.node;
    let mut disks = broker.disks.states();
    disks.retain(|disk| disk.state != DiskState::Full || !broker.store.disk_full());
    let lost = broker.store.lost().into_iter().map(|(id, _)| id);
    let only = only_replicas(&broker.metadata(), broker.replica_id(), lost);
    let each = disks.iter().filter_map(|disk| reported::disk(node, disk));
    let unused = broker.disks.waits_for_level().then(|| reported::disks_unused(node));
    let each = each.chain(kept_files_left(broker));
    each.chain(reported::records_on_lost_disk(node, &only)).chain(unused).collect()
}

fn kept_files_left(broker: &Broker) -> Option<Finding> {
    let metadata = broker.metadata();
    let mut files = Vec::new();
    let mut partitions = BTreeSet::new();
    for file in kept_files::needed(broker) {
        files.push(file.path.display().to_string());
        for id in file.segments.iter().map(|segment| segment.partition) {
            let name = metadata.topic(id.topic).map(|topic| topic.name.to_string());
            let name = name.unwrap_or_else(|| id.topic.to_string());
            partitions.insert(format!("{name}/{}", id.partition));
        }
    }
    let partitions: Vec<_> = partitions.into_iter().collect();
    reported::kept_files_left(broker.identity.node, &files, &partitions)
}
