//! The losses of a topic with one replica, which an operator accepts: an open segment, a sealed
//! one, and a disk with both.

use std::{collections::BTreeMap, fs, path::Path};

use walrus_admin_api::{
    cut::CutOutcome,
    plan::{Plan, Wanted},
};
use walrus_checker::entry::Undecided;
use walrus_playbook::witnessed::Step;
use walrus_types::{NodeId, Offset};

use super::{
    scene::{PARTITION, REASON, Scene, SegmentFiles, eventually},
    witness::{Halt, Witness},
};
use crate::{admin::planned_and_done, disks::Disk, error::Error, node_process::ProcessAction};

/// A new disk has the fewest segments in use, so it gets one of the first few.
const ROLLS_MAX: u32 = 10;

/// The lost segment has the markers of two transactions, the positions of the late readers, and an
/// open transaction. The node returns after the seal, because it has the segment before.
pub(super) async fn open_segment(scene: &Scene<'_>) -> Result<(), Halt> {
    scene.create(1, on_one_node()).await?;
    let mut witness = Witness::start(scene)?;
    witness.prepare().await?;
    scene.roll().await?;
    witness.end_transactions().await?;
    witness.go_ahead().await?;
    let lost = scene.open_segment().await?.leader;
    let end = scene.without(lost, ProcessAction::Kill, async { Ok(seal(scene).await?) }).await?;
    scene.act.took_effect(format!("{} was sealed without {lost} at offset {end}", scene.topic));
    witness.go_on().await?;
    witness.step(Step::ReadBack).await
}

/// The node has all segments, so the open one is sealed without it first. The next leader then
/// lacks the producer state. The witness goes on while the node is still down.
pub(super) async fn sealed_segment(scene: &Scene<'_>) -> Result<(), Halt> {
    scene.create(1, on_one_node()).await?;
    let mut witness = Witness::start(scene)?;
    witness.prepare().await?;
    scene.roll().await?;
    witness.end_transactions().await?;
    witness.go_ahead().await?;
    scene.roll().await?;
    witness.write().await?;
    let lost = scene.open_segment().await?.leader;
    let meanwhile = async {
        seal(scene).await?;
        let wanted = Wanted::GiveUpSegments { topic: scene.topic.clone(), partition: PARTITION };
        // A cluster that offers no way on fails by what the witness then finds.
        match accept(scene, &wanted).await {
            Ok(plan) => name_cuts(scene, &plan)?,
            Err(why) => scene.run.log.note(format!("the segment is not given up: {why}")),
        }
        scene.act.took_effect(format!("{} has lost its sealed segments with {lost}", scene.topic));
        witness.go_on().await
    };
    scene.without(lost, ProcessAction::Kill, meanwhile).await?;
    witness.step(Step::ReadBack).await
}

/// The disk has a sealed segment with the markers of two transactions, and the open segment with
/// the positions of the late readers and an open transaction.
pub(super) async fn disk(scene: &Scene<'_>) -> Result<(), Halt> {
    scene.create(1, on_one_node()).await?;
    let files = scene.segment_files().await?;
    let mut witness = Witness::start(scene)?;
    witness.prepare().await?;
    let node = scene.open_segment().await?.leader;
    let folder = scene.data_of(node).join(format!("disk-{}", scene.act.id));
    let disk = Disk { admin: scene.admin, node, path: folder.display().to_string() };
    disk.add().await?;
    roll_onto(scene, &mut witness, &files, node, &folder).await?;
    witness.end_transactions().await?;
    roll_onto(scene, &mut witness, &files, node, &folder).await?;
    witness.go_ahead().await?;
    let mut lost = Vec::new();
    for segment in scene.chain().await?.items {
        if files.has(&folder, &segment)? {
            lost.push(segment);
        }
    }
    let take_away = async {
        let removed = fs::remove_dir_all(&folder);
        Ok(removed.map_err(|why| Error::failed("cannot take the disk away", why))?)
    };
    scene.without(node, ProcessAction::Kill, take_away).await?;
    let effect = disk.give_up().await?;
    // Released nodes name only the partition, so the offsets come from the segments on the disk.
    if effect.contains(&format!("{}/{PARTITION}", scene.topic)) {
        for segment in lost {
            let to = if segment.open { None } else { segment.end };
            scene.named(segment.base, to, Undecided::Named(Vec::new()))?;
        }
    }
    scene.act.took_effect(effect);
    witness.go_on().await?;
    witness.step(Step::ReadBack).await
}

/// Rolls and writes until the open segment is on the disk in this folder.
async fn roll_onto(
    scene: &Scene<'_>,
    witness: &mut Witness<'_>,
    files: &SegmentFiles,
    node: NodeId,
    disk: &Path,
) -> Result<(), Halt> {
    let what = format!("no segment of {} is on the new disk of {node}", scene.topic);
    for _ in 0..ROLLS_MAX {
        scene.roll().await?;
        witness.write().await?;
        let open = scene.open_segment().await?;
        // The records are in the write-ahead log first.
        eventually(async || {
            let has_file = files.has(&scene.data_of(open.leader), &open)?;
            has_file.then_some(()).ok_or_else(|| Error::failed(&what, "the open one has no file"))
        })
        .await?;
        if files.has(disk, &open)? {
            return Ok(());
        }
    }
    Err(Error::failed(what, format_args!("{ROLLS_MAX} new ones went to other disks")).into())
}

fn on_one_node() -> BTreeMap<String, String> {
    [("walrus.rollover.leader".to_owned(), "keep".to_owned())].into()
}

/// Seals the open segment without its replica, and returns its new end.
async fn seal(scene: &Scene<'_>) -> Result<Offset, Error> {
    let wanted = Wanted::UnsafeSeal { topic: scene.topic.clone(), partition: PARTITION };
    let plan = accept(scene, &wanted).await?;
    if let Some(cut) = plan.cuts.first() {
        name_cuts(scene, &plan)?;
        return Ok(cut.from);
    }
    // Version 0.3 names the offset only as the last word of the first effect.
    let effect = plan.effects.first().map_or("", String::as_str);
    let end = effect.rsplit(' ').next().and_then(|word| word.parse().ok()).map(Offset);
    let end = end.ok_or_else(|| Error::failed("the plan of the seal names no offset", effect))?;
    scene.named(end, None, Undecided::Named(Vec::new()))?;
    Ok(end)
}

/// Runs a plan that gives up records. It is refused until the cluster has noticed the loss.
async fn accept(scene: &Scene<'_>, wanted: &Wanted) -> Result<Plan, Error> {
    eventually(async || {
        let done = planned_and_done(scene.admin, wanted, REASON).await?;
        let nothing = || Error::failed("cannot accept the loss", "its plan changes nothing");
        done.map(|(plan, _)| plan).ok_or_else(nothing)
    })
    .await
}

fn name_cuts(scene: &Scene<'_>, plan: &Plan) -> Result<(), Error> {
    for cut in &plan.cuts {
        let mut undecided = Vec::new();
        for transaction in cut.transactions.iter().filter(|one| one.outcome == CutOutcome::Unknown)
        {
            undecided.extend(transaction.first_offset.map(|first| first.0));
        }
        scene.named(cut.from, cut.to, Undecided::Named(undecided))?;
        for sentence in cut.sentences() {
            scene.run.log.note(sentence);
        }
    }
    Ok(())
}
