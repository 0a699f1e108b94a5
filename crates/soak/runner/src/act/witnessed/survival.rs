//! The faults after which nothing may be missing: a second failure during a repair, and damage
//! that another copy can heal.

use std::{collections::BTreeMap, fs};

use walrus_admin_api::{bucket::TaskRequest, partition::Segment, plan::Wanted};
use walrus_playbook::witnessed::Step;
use walrus_types::{NodeId, Offset};

use super::{
    bucket::make_fork,
    scene::{PARTITION, REASON, Scene},
    witness::{Halt, Witness},
};
use crate::{
    act::retry::{eventually, in_time},
    admin::{self, bucket_task, carry_out},
    error::Error,
    local::files::flip_bit,
    node_process::ProcessAction,
};

const REPAIR_RATE: &str = "repair.mib-per-second";
/// At 1 MiB per second the repair of this much outlasts the start of a node.
const BALLAST_MIB: u32 = 12;
const WRITE_ONE_MIB: Step = Step::Write { records: 16, value_bytes: 64 << 10 };

/// The repair is slowed down, so that the second node dies before it is complete.
pub(super) async fn second_failure(scene: &Scene<'_>) -> Result<(), Halt> {
    scene.create(2, BTreeMap::new()).await?;
    admin::set(scene.admin, REPAIR_RATE, Some("1")).await?;
    let done = kill_both(scene).await;
    admin::set(scene.admin, REPAIR_RATE, None).await?;
    done?;
    Ok(wait_until_repaired(scene).await?)
}

/// Waits until each segment with records has both replicas again.
async fn wait_until_repaired(scene: &Scene<'_>) -> Result<(), Error> {
    eventually(async || {
        let chain = scene.chain().await?;
        let Some(segment) = chain.items.iter().find(|segment| lacks_a_replica(segment)) else {
            return Ok(());
        };
        let what = format!("the repair of {} does not end", scene.topic);
        let why = format!("the segment at offset {} is on {:?}", segment.base, segment.members);
        Err(Error::failed(what, why))
    })
    .await
}

fn lacks_a_replica(segment: &Segment) -> bool {
    segment.end > Some(segment.base) && segment.members.len() < 2
}

/// The witness reads and writes while the second node is down.
async fn kill_both(scene: &Scene<'_>) -> Result<(), Halt> {
    let mut witness = Witness::start(scene)?;
    witness.begin_transactions().await?;
    witness.end_transactions().await?;
    for _ in 0..BALLAST_MIB {
        witness.step(WRITE_ONE_MIB).await?;
    }
    let first = scene.open_segment_that("has two replicas", |open| open.members.len() == 2).await?;
    let leader = first.leader;
    let other = first.members.iter().copied().find(|member| *member != leader);
    let other = other.ok_or_else(|| Error::failed("cannot find the follower", &scene.topic))?;
    let has_failed_over =
        |open: &Segment| open.members.len() == 2 && !open.members.contains(&leader);
    let failover = async { Ok(scene.open_segment_that("has failed over", has_failed_over).await?) };
    scene.while_down(leader, ProcessAction::Kill, failover).await?;
    let is_repairing = scene.chain().await?.items.iter().any(lacks_a_replica);
    let when = if is_repairing { "during the repair" } else { "when the repair was over" };
    let meanwhile = async {
        scene.act.took_effect(format!("{other} died after the return of {leader}, {when}"));
        witness.step(Step::Read).await?;
        witness.write_again().await
    };
    scene.while_down(other, ProcessAction::Kill, meanwhile).await?;
    witness.read_back().await
}

/// What happens to each file.
#[derive(Debug, Clone, Copy)]
pub(super) enum Harm {
    FlippedBit,
    Deleted,
}

/// Damages the files with this extension on one of three replicas, which then leads.
pub(super) async fn damaged_files(
    scene: &Scene<'_>,
    extension: &str,
    harm: Harm,
    like: Option<&str>,
) -> Result<(), Halt> {
    let mut configs = scene.configs_of(like).await?;
    configs.insert("walrus.rollover.leader".into(), "keep".into());
    scene.create(3, configs).await?;
    let files = scene.segment_files().await?;
    let mut witness = Witness::start(scene)?;
    divide_transactions(scene, &mut witness).await?;
    scene.roll().await?;
    // The open segment has records too.
    witness.write().await?;
    let node = scene.open_segment().await?.leader;
    let data = scene.data_of(node);
    let what = format!("cannot damage a .{extension} file of {} on {node}", scene.topic);
    let find_files = || {
        let mut found = files.below(&data, extension)?;
        // A segment without records may have an empty file, which has no bit to flip.
        found.retain(|path| fs::metadata(path).is_ok_and(|file| file.len() > 0));
        if found.is_empty() {
            return Err(Error::failed(&what, "there is none"));
        }
        Ok(found)
    };
    // The node writes these files in the background.
    eventually(async || find_files()).await?;
    let damage = async {
        let found = find_files()?;
        for path in &found {
            let harmed = match harm {
                Harm::FlippedBit => flip_bit(path),
                Harm::Deleted => fs::remove_file(path),
            };
            harmed.map_err(|why| Error::failed(&what, why))?;
        }
        Ok(found.len())
    };
    // After a kill the node might write the files again from its write-ahead log.
    let damaged = scene.while_down(node, ProcessAction::Stop, damage).await?;
    let effect = match harm {
        Harm::FlippedBit => "have a flipped bit",
        Harm::Deleted => "are deleted",
    };
    scene.act.took_effect(format!("{damaged} .{extension} files on {node} {effect}"));
    lead_again(scene, node).await?;
    witness.write_again().await?;
    witness.read_back().await
}

/// Makes a node that has returned the leader, so that it needs its files. A cluster with more than
/// three nodes may have given its place to another one.
async fn lead_again(scene: &Scene<'_>, node: NodeId) -> Result<(), Error> {
    eventually(async || {
        let has_three = |open: &Segment| open.members.len() == 3;
        let open = scene.open_segment_that("has three replicas", has_three).await?;
        if open.leader == node || !open.members.contains(&node) {
            return Ok(());
        }
        let topic = scene.topic.clone();
        let wanted = Wanted::MoveLeader { topic, partition: PARTITION, to: node };
        carry_out(scene.admin, wanted, REASON).await?;
        Ok(())
    })
    .await
}

/// `bucket verify` uploads the segment again. A fork shows it, because it reads only the bucket.
pub(super) async fn damaged_object(scene: &Scene<'_>, like: Option<&str>) -> Result<(), Halt> {
    let mut configs = scene.configs_of(like).await?;
    configs.insert("remote.storage.enable".into(), "false".into());
    configs.retain(|name, _| !name.starts_with("local.retention."));
    scene.create(2, configs).await?;
    let mut witness = Witness::start(scene)?;
    divide_transactions(scene, &mut witness).await?;
    scene.upload().await?;
    for object in scene.objects(Offset(0)).await? {
        flip_bit(&object).map_err(|why| {
            Error::failed(format_args!("cannot damage {}", object.display()), why)
        })?;
    }
    scene.act.took_effect(format!("the first object of {} has a flipped bit", scene.topic));
    in_time(bucket_task(scene.admin, &TaskRequest::Verify { all: true })).await?;
    scene.upload().await?;
    make_fork(scene).await?;
    witness.step(Step::Follow { fork: scene.fork_name() }).await?;
    witness.write_again().await?;
    witness.read_back().await
}

/// Writes two transactions whose markers are in a later segment than their records.
async fn divide_transactions(scene: &Scene<'_>, witness: &mut Witness<'_>) -> Result<(), Halt> {
    witness.write().await?;
    witness.begin_transactions().await?;
    scene.roll().await?;
    witness.end_transactions().await?;
    witness.write().await?;
    // A consumer gets to the end only when both markers are written.
    witness.step(Step::Read).await
}
