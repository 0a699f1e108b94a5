//! Nodes and disks that are lost with records, and the commands with which an operator accepts that.

use std::{collections::BTreeMap, path::Path, rc::Rc, sync::Arc};

use serde::Deserialize;
use walrus_admin_api::{
    cut::PlannedCut,
    disk::{DiskChange, DiskChanged, DiskList, DiskRequest, DiskState},
    plan::Wanted,
};
use walrus_config::{RecoverCommand, StorageOutput};
use walrus_machines::DriveFaults;
use walrus_metadata::{Chain, ReplicaId};
use walrus_types::{NodeId, PartitionIndex};

use super::{
    site::{Site, own_plan},
    witness::Witness,
};
use crate::{
    node::{DATA, DRIVE_BYTES, Node},
    operator::{
        act::{Act, sleep_ms},
        nodes,
        target::others,
    },
    outcome::{Failure, Rule},
    run::Run,
    scenario::scenes::Script,
};

const DISKS_ROUTE: &str = "/v1/disks";
const DISK: &str = "/disk1";

/// What becomes of the sealed segments of a node that is away.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sealed {
    Return,
    AreGivenUp,
}

/// What `walrusd recover -o json` prints.
#[derive(Deserialize)]
struct Recovery {
    topics: BTreeMap<String, Vec<RecoveredRange>>,
    cuts: Vec<PlannedCut>,
}

#[derive(Deserialize)]
struct RecoveredRange {
    start: i64,
    end: i64,
}

fn is_only(replicas: &[ReplicaId], node: NodeId) -> bool {
    replicas.iter().all(|replica| replica.node == node)
}

/// The next command that a partition needs to do without this node.
fn remedy(
    site: &Site,
    partition: PartitionIndex,
    chain: &Chain,
    node: NodeId,
    sealed: Sealed,
) -> Option<Wanted> {
    let topic = site.topic.name.clone();
    if is_only(&chain.open().replicas, node) {
        return Some(Wanted::UnsafeSeal { topic, partition });
    }
    let has_lost = chain.sealed().iter().any(|(key, segment)| {
        segment.end > key.base && segment.folder == 0 && is_only(&segment.replicas, node)
    });
    if sealed == Sealed::AreGivenUp && has_lost {
        return Some(Wanted::GiveUpSegments { topic, partition });
    }
    None
}

pub(super) async fn node(
    run: &Rc<Run>,
    act: &Act<'_>,
    script: &Script,
    sealed: Sealed,
) -> Result<(), Failure> {
    let site = Site::own(run, own_plan(run, script), script).await?;
    let mut witness = Witness::start(&site, script).await?;
    witness.prepare(script).await?;
    if witness.random.one_in(2) {
        // The lost segment then has the markers of transactions whose records are sealed.
        site.roll(None).await?;
        witness.end_transactions().await?;
        witness.play_calmly(2).await?;
    }
    witness.commit_offsets().await?;
    let lost = site.leader().await?;
    let down = lost.cut_power();
    let mut cuts = Vec::new();
    let attempt = async || {
        let chains = site.chains_now().await?;
        for (index, chain) in (0..).zip(chains) {
            if let Some(wanted) = remedy(&site, PartitionIndex(index), &chain, lost.id, sealed) {
                cuts.extend(Box::pin(site.carry_out(&wanted)).await?);
                return Err(format!("`{}` is done, but more is needed", wanted.title()));
            }
        }
        Ok(())
    };
    site.until(&format!("it does without {}", lost.id), attempt).await?;
    act.took_effect_on(&lost);
    witness.loses(&cuts);
    if sealed == Sealed::Return {
        drop(down);
        Box::pin(witness.finish()).await?;
    } else {
        Box::pin(witness.finish()).await?;
        // The node must not bring back what was given up.
        drop(down);
        site.ready(&lost).await?;
        witness.read_back().await?;
    }
    site.close_after_loss().await
}

pub(super) async fn disk(run: &Rc<Run>, act: &Act<'_>, script: &Script) -> Result<(), Failure> {
    let site = Site::own(run, own_plan(run, script), script).await?;
    let mut witness = Witness::start(&site, script).await?;
    witness.play(script.steps / 2).await?;
    site.calm().await?;
    let node = site.leader().await?;
    let drive = node.machine.mount(Path::new(DISK), DRIVE_BYTES);
    let request = |change, dry_run| DiskRequest {
        node: node.id,
        path: DISK.to_owned(),
        change,
        accept_data_loss: change == DiskChange::Remove,
        dry_run,
    };
    change_disk(&site, &request(DiskChange::Add, false), Some(DiskState::Online)).await?;
    site.roll(None).await?;
    witness.play_calmly(script.steps / 2).await?;
    witness.write_ballast(script.ballast_mib).await?;
    witness.commit_offsets().await?;
    let down = node.kill();
    drive.set_faults(DriveFaults { is_broken: true, ..DriveFaults::default() });
    sleep_ms(witness.random.below(3000)).await;
    drop(down);
    let plan = async || {
        has_disk(&site, node.id, Some(DiskState::Failed)).await?;
        send(&site, &request(DiskChange::Remove, true)).await
    };
    let planned = site.until("the loss of a disk is planned", plan).await?;
    let before = site.chains().await?;
    change_disk(&site, &request(DiskChange::Remove, false), None).await?;
    act.took_effect_on(&node);
    witness.loses(&planned.cuts);
    if planned.cuts.is_empty() {
        // The node needs the producer state of segments that repair has not brought back yet.
        lead(&site, node.id).await;
        witness.read().await?;
    } else {
        wait_until_made(&site, &before, &planned.cuts).await?;
    }
    Box::pin(witness.finish()).await?;
    site.close().await
}

/// A node makes the cuts of a disk after its response, and until then a transaction may commit.
async fn wait_until_made(
    site: &Site,
    before: &[Arc<Chain>],
    cuts: &[PlannedCut],
) -> Result<(), Failure> {
    let attempt = async || {
        let chains = site.chains_now().await?;
        for cut in cuts.iter().filter(|cut| cut.topic == site.topic.name) {
            let index = usize::try_from(cut.partition.0).map_err(|why| why.to_string())?;
            if !is_made(&before[index], &chains[index], cut) {
                return Err(format!("{cut:?} is not made"));
            }
        }
        Ok(())
    };
    site.until("the records of the disk are given up", attempt).await
}

/// Compaction may already have replaced a gap.
fn is_made(before: &Chain, chain: &Chain, cut: &PlannedCut) -> bool {
    let Some(to) = cut.to else { return chain.open().key.epoch > before.open().key.epoch };
    let is_gap = chain.gaps().iter().any(|(_, gaps)| gaps.iter().any(|gap| gap.to == to));
    let is_compacted = chain.compaction_run() > before.compaction_run();
    to == cut.from || is_gap || is_compacted
}

/// Tries to make a node the leader of the first partition. It may not be a replica there.
pub(super) async fn lead(site: &Site, to: NodeId) {
    let topic = site.topic.name.clone();
    let wanted = Wanted::MoveLeader { topic, partition: PartitionIndex(0), to };
    if let Err(why) = Box::pin(site.carry_out(&wanted)).await {
        tracing::debug!(%why, "the leader stays where it is");
    }
}

async fn send(site: &Site, request: &DiskRequest) -> Result<DiskChanged, String> {
    let admin = site.cluster.admin();
    Box::pin(admin.send(DISKS_ROUTE, request)).await.map_err(|why| why.to_string())
}

async fn change_disk(
    site: &Site,
    request: &DiskRequest,
    wanted: Option<DiskState>,
) -> Result<(), Failure> {
    let attempt = async || {
        if has_disk(site, request.node, wanted).await.is_err() {
            send(site, request).await?;
            has_disk(site, request.node, wanted).await?;
        }
        Ok(())
    };
    site.until(&format!("{:?} of a disk of {} is done", request.change, request.node), attempt)
        .await
}

/// Whether the node reports this state. `None` means that it does not have the disk.
async fn has_disk(site: &Site, node: NodeId, wanted: Option<DiskState>) -> Result<(), String> {
    let admin = site.cluster.admin();
    let list = Box::pin(admin.get::<DiskList>(DISKS_ROUTE)).await.map_err(|why| why.to_string())?;
    let report = list.items.into_iter().find(|report| report.node == node);
    let report = report.ok_or("the list of disks lacks the node")?;
    if let Some(why) = report.silent {
        return Err(why);
    }
    let disk = report.disks.iter().find(|disk| disk.path == DISK);
    if disk.map(|disk| disk.state) == wanted { Ok(()) } else { Err(format!("it is {disk:?}")) }
}

/// Nothing may be missing, because only one node is down at a time.
pub(super) async fn second_failure(
    run: &Rc<Run>,
    act: &Act<'_>,
    script: &Script,
) -> Result<(), Failure> {
    if script.replicas < 2 {
        act.skip("the topic has one replica");
        return Ok(());
    }
    let site = Site::own(run, own_plan(run, script), script).await?;
    let mut witness = Witness::start(&site, script).await?;
    witness.prepare(script).await?;
    witness.write_ballast(script.ballast_mib).await?;
    let open = site.chains().await?[0].open().clone();
    let mut members: Vec<Rc<Node>> =
        open.replicas.iter().filter_map(|replica| site.cluster.node(replica.node)).collect();
    members.sort_by_key(|node| node.id != open.leader.node);
    let [leader, other, ..] = members.as_slice() else {
        act.skip("the open segment has one replica");
        return site.close().await;
    };
    let down = leader.kill();
    let has_failed_over = async || {
        let epoch = site.chains_now().await?[0].open().key.epoch;
        if epoch > open.key.epoch { Ok(()) } else { Err("its segment is still open".to_owned()) }
    };
    site.until("it has failed over", has_failed_over).await?;
    drop(down);
    site.ready(leader).await?;
    sleep_ms(witness.random.below(1000)).await;
    let down = other.kill();
    act.took_effect_on(other);
    witness.read().await?;
    Box::pin(witness.finish()).await?;
    drop(down);
    site.close().await
}

pub(super) async fn majority(
    run: &Rc<Run>,
    act: &Act<'_>,
    script: &Script,
    missed_steps: u32,
) -> Result<(), Failure> {
    let site = Site::own(run, own_plan(run, script), script).await?;
    let mut witness = Witness::start(&site, script).await?;
    witness.prepare(script).await?;
    let survivor = site.cluster.nodes().swap_remove(witness.random.index(3));
    let lost = others(&site.cluster, std::slice::from_ref(&survivor));
    let stopped = match witness.random.below(3) {
        0 => nodes::stop(&survivor).await?,
        1 => survivor.kill(),
        _ => survivor.cut_power(),
    };
    // With a single replica the witness would wait for the survivor.
    if script.replicas > 1 && missed_steps > 0 {
        witness.play_calmly(missed_steps).await?;
        witness.commit_offsets().await?;
    }
    let down: Vec<_> = lost.iter().map(|node| node.cut_power()).collect();
    for node in &lost {
        node.machine.mount(Path::new(DATA), DRIVE_BYTES);
        node.flags.replace(vec!["--join".to_owned(), site.cluster.peer_of(survivor.id)]);
    }
    let failed = |why: String| {
        Rule::OperationsEnd.broken(format!("{} is not recovered: {why}", survivor.name()))
    };
    recover(&survivor, None).await.map_err(failed)?;
    let plan = recover(&survivor, Some(survivor.id)).await.map_err(failed)?;
    act.took_effect_on(&survivor);
    let kept = plan.topics.get(&site.topic.name);
    let kept = kept.ok_or_else(|| failed(format!("its plan lacks {}", site.topic.name)))?;
    for (partition, RecoveredRange { start, end }) in (0..).zip(kept) {
        witness.keeps(partition, &(*start..*end));
    }
    witness.excuse(&plan.cuts);
    witness.ledger.divide_open();
    drop(stopped);
    site.ready(&survivor).await?;
    drop(down);
    Box::pin(witness.finish()).await?;
    site.close_after_loss().await
}

/// Without `confirm` this is a dry run.
async fn recover(survivor: &Node, confirm: Option<NodeId>) -> Result<Recovery, String> {
    let running = survivor.run_tool(move |config| {
        let command = RecoverCommand {
            dry_run: confirm.is_none(),
            confirm,
            with: Vec::new(),
            export: None,
            skip_bucket: false,
            output: StorageOutput::Json,
        };
        let mut printed = Vec::new();
        walrusd::tools::recover::run(&command, &config, &mut printed)?;
        Ok(serde_json::from_slice::<Recovery>(&printed)?)
    });
    running.await.map_err(|why| format!("{why:#}"))
}
