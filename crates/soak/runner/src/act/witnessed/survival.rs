//! Damage that another copy can heal, so that nothing may be missing afterwards.

use std::fs;

use walrus_admin_api::{bucket::TaskRequest, partition::Segment, plan::Wanted};
use walrus_playbook::witnessed::Step;
use walrus_scenes::{Harm, Story, bucket};
use walrus_types::{NodeId, Offset};

use super::{
    scene::{PARTITION, REASON, Scene},
    shared::Real,
    witness::{Halt, Witness},
};
use crate::{
    act::retry::{eventually, in_time},
    admin::{bucket_task, carry_out},
    error::Error,
    local::files::inflict,
    node_process::ProcessAction,
};

/// Damages the files with this extension on one of three replicas, which then leads.
pub(super) async fn damaged_files(
    scene: &Scene<'_>,
    extension: &str,
    harm: Harm,
    like: Option<&str>,
) -> Result<(), Halt> {
    let mut configs = scene.configs_of(like).await?;
    // The damaged node must be allowed to lead, whichever rack it is in.
    configs.remove("walrus.leader.racks");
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
            inflict(path, harm).map_err(|why| Error::failed(&what, why))?;
        }
        Ok(found.len())
    };
    // After a kill the node might write the files again from its write-ahead log.
    let damaged = scene.while_down(node, ProcessAction::Stop, damage).await?;
    let effect = match harm {
        Harm::FlippedBit => "have a flipped bit",
        Harm::Lost => "are deleted",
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
    let stage = Real::new(scene, Story::Fork);
    scene.roll().await?;
    bucket::wait_until_uploaded(&stage).await?;
    scene.harm_objects(Offset::ZERO, Harm::FlippedBit).await?;
    scene.act.took_effect(format!("the first object of {} has a flipped bit", scene.topic));
    in_time(bucket_task(scene.admin, &TaskRequest::Verify { all: true })).await?;
    scene.roll().await?;
    bucket::wait_until_uploaded(&stage).await?;
    let fork = bucket::fork_name(&scene.topic);
    bucket::copy(&stage, &fork).await?;
    witness.follow(scene, &fork).await?;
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
