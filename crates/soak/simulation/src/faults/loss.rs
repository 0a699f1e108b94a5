//! Drives and machines that are lost for good, and the runbooks for them.
//!
//! Other faults go on, and one of them can leave a segment with a single replica just after all
//! segments were complete. So a loss begins as a fault that can be taken back: the power is cut, or
//! the drive returns errors. The nodes see no difference. The data is destroyed only when
//! the cluster has noticed, and no segment has turned out to be on this node alone.

use std::{path::Path, rc::Rc};

use walrus_admin_api::{
    Code,
    disk::{DiskChange, DiskState},
    raft::RaftStatus,
};
use walrus_machines::DriveFaults;
use walrus_metadata::{Metadata, Segment};
use walrus_types::NodeId;

use super::{redundancy, storage::steady};
use crate::{
    node::{DATA, DRIVE_BYTES, Guard, Node},
    operator::{
        act::{Act, eventually, metadata, sleep_ms},
        admin,
        drives::FurtherDrive,
        nodes::{self, NODES_MIN},
        target::others,
    },
    outcome::{Failure, Rule},
    run::Run,
    scenario::{faults::Afterwards, operations::Target},
};

/// A drive that no write has met in this time is found broken by a restart.
const NOTICED_MS: u64 = 3000;

/// A node without power, whose data no segment needs. It stays off while this exists.
struct Dispensable {
    node: Rc<Node>,
    off: Guard,
}

pub(super) async fn machine(act: &Act<'_>, target: &Target, for_ms: u64) -> Result<(), Failure> {
    let run = act.run;
    let _redundancy = run.redundancy.lock().await;
    let Some(Dispensable { node, off }) = switch_off(act, target).await? else { return Ok(()) };
    node.retire();
    drop(off);
    act.took_effect_on(&node);
    sleep_ms(for_ms).await;
    let successor = run.cluster.replace(&node);
    nodes::active(run, successor.id).await?;
    nodes::remove(run, node.id).await?;
    redundancy::complete(run).await?;
    Ok(())
}

pub(super) async fn data(act: &Act<'_>, target: &Target, for_ms: u64) -> Result<(), Failure> {
    let run = act.run;
    let _redundancy = run.redundancy.lock().await;
    let Some(Dispensable { node, off }) = switch_off(act, target).await? else { return Ok(()) };
    // The node cannot start under its old id while its lost data counts as a replica.
    let excused = node.excuse();
    node.machine.mount(Path::new(DATA), DRIVE_BYTES);
    point_to_cluster(run, &node);
    drop(off);
    act.took_effect_on(&node);
    sleep_ms(for_ms).await;
    let off = node.cut_power();
    nodes::remove(run, node.id).await?;
    node.machine.mount(Path::new(DATA), DRIVE_BYTES);
    drop(excused);
    drop(off);
    nodes::active(run, node.id).await?;
    redundancy::complete(run).await?;
    Ok(())
}

/// A founder keeps `--peers` while all of these are members. Any other node gets `--join`.
fn point_to_cluster(run: &Run, node: &Rc<Node>) {
    let cluster = &run.cluster;
    let mut founders = (1..=i32::from(cluster.plan.nodes)).map(NodeId);
    let has_peers = node.flags.borrow().iter().any(|flag| flag == "--peers");
    if !has_peers || founders.any(|id| cluster.node(id).is_none()) {
        let member = others(cluster, std::slice::from_ref(node)).remove(0);
        node.flags.replace(vec!["--join".to_owned(), cluster.peer_of(member.id)]);
    }
}

/// Cuts the power of the target. `None` means that the cluster needs it, so it has power again.
async fn switch_off(act: &Act<'_>, target: &Target) -> Result<Option<Dispensable>, Failure> {
    let run = act.run;
    if !is_replicated(act).await? {
        return Ok(None);
    }
    let attempt = async || {
        let voters = admin::get::<RaftStatus>(run, "/v1/raft").await?.voters;
        let is_enough = usize::try_from(voters).is_ok_and(|voters| voters >= NODES_MIN);
        if is_enough { Ok(()) } else { Err(format!("there are {voters}")) }
    };
    eventually(run, Rule::Recovery, "the quorum can lose a voter", attempt).await?;
    let node = target.node(&run.cluster).await;
    let id = node.id;
    let off = node.cut_power();
    let attempt = async || judge(&*metadata(run).await?, id);
    let wanted = format!("the cluster continues without {id}");
    if eventually(run, Rule::Recovery, &wanted, attempt).await? == Need::OnlyReplica {
        act.skip("the node has the only replica of a segment");
        return Ok(None);
    }
    Ok(Some(Dispensable { node, off }))
}

#[derive(PartialEq, Eq)]
enum Need {
    OnlyReplica,
    Nothing,
}

/// What the cluster needs of a node without power. An error means that this can still change.
///
/// A seal that the node has proposed may name it as the only replica, and may be committed after
/// its end. That is impossible once other nodes lead all its partitions.
fn judge(metadata: &Metadata, id: NodeId) -> Result<Need, String> {
    let is_only_here = |segment: Segment<'_>| {
        let is_uploaded = matches!(segment, Segment::Sealed(_, sealed) if sealed.folder > 0);
        segment.replicas().len() == 1 && !is_uploaded
    };
    if metadata.held_by(id).any(|(_, segment)| is_only_here(segment)) {
        return Ok(Need::OnlyReplica);
    }
    if metadata.node(id).is_some_and(|node| node.state.serves()) {
        return Err("it is not fenced".to_owned());
    }
    match metadata.left_open().find(|(_, chain)| !metadata.is_led(chain)) {
        Some((partition, _)) => Err(format!("partition {partition} has no leader")),
        None => Ok(Need::Nothing),
    }
}

/// Waits until all segments have their replicas. Returns whether that is more than one.
async fn is_replicated(act: &Act<'_>) -> Result<bool, Failure> {
    let metadata = redundancy::complete(act.run).await?;
    let is_replicated = act.run.cluster.nodes().len() >= NODES_MIN
        && metadata.topics().all(|topic| topic.replicas_target >= 2);
    if !is_replicated {
        act.skip("a topic has one replica, or there are too few nodes");
    }
    Ok(is_replicated)
}

pub(super) async fn drive(
    act: &Act<'_>,
    target: &Target,
    after_ms: u64,
    afterwards: Afterwards,
) -> Result<(), Failure> {
    let run = act.run;
    let _redundancy = run.redundancy.lock().await;
    let node = target.node(&run.cluster).await;
    let further = FurtherDrive::put_to_use(run, &node).await?;
    sleep_ms(after_ms).await;
    if !is_replicated(act).await? {
        return further.drain_and_remove().await;
    }
    // A node that is stopped at this moment cannot close the drive, and ends with an error.
    let excused = node.excuse();
    further.drive.set_faults(DriveFaults { is_broken: true, ..DriveFaults::default() });
    act.took_effect_on(&node);
    sleep_ms(NOTICED_MS).await;
    let has_failed = async || further.has_state(Some(DiskState::Failed)).await;
    if has_failed().await.is_err() {
        drop(nodes::stop(&node).await?);
    }
    let wanted = format!("{} runs without its broken drive", node.id);
    eventually(run, Rule::Recovery, &wanted, has_failed).await?;
    steady(run, &node).await?;
    drop(excused);
    if afterwards == Afterwards::Returns || !give_up(run, &further).await? {
        further.drive.set_faults(DriveFaults::default());
        further.add().await?;
        run.count("failed drives that returned", 1);
        further.drain_and_remove().await?;
    }
    redundancy::complete(run).await?;
    Ok(())
}

/// Removes a failed drive. Returns false if the node refuses, because it would lose records.
async fn give_up(run: &Run, further: &FurtherDrive<'_>) -> Result<bool, Failure> {
    let attempt = async || match further.request(DiskChange::Remove).await {
        Ok(_removed) => Ok(true),
        Err(why) if why.refusal().is_some_and(|error| error.code == Code::Refused) => Ok(false),
        Err(why) => Err(why.to_string()),
    };
    eventually(run, Rule::OperationsEnd, "the failed drive is removed", attempt).await
}
