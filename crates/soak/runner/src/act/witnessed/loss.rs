//! The losses of a topic with one replica, which an operator accepts: an open segment, a sealed
//! one, and a disk with both.

use std::{collections::BTreeMap, fs, path::Path};

use walrus_admin_api::{
    cut::{CutOutcome, PlannedCut},
    disk::DiskChanged,
    partition::Segment,
    plan::{Plan, Wanted},
};
use walrus_checker::entry::Undecided;
use walrus_types::{NodeId, Offset};

use super::{
    scene::{NONE_UNDECIDED, PARTITION, REASON, Scene, SegmentFiles},
    witness::{Halt, Witness},
};
use crate::{
    act::retry::eventually, admin::run_plan, disks::Disk, error::Error, node_process::ProcessAction,
};

/// A new disk has the fewest segments in use, so it gets one of the first few.
const ROLLS_MAX: u32 = 10;

/// The lost segment has the markers of two transactions, the positions of the late readers, and an
/// open transaction. The node returns after the seal, because it has the segment before.
pub(super) async fn open_segment(scene: &Scene<'_>) -> Result<(), Halt> {
    scene.create(1, keep_leader()).await?;
    let mut witness = Witness::start(scene)?;
    witness.prepare().await?;
    scene.roll().await?;
    witness.end_transactions().await?;
    witness.write_at_risk().await?;
    let lost = scene.open_segment().await?.leader;
    let end = scene.while_down(lost, ProcessAction::Kill, async { Ok(seal(scene).await?) }).await?;
    scene.act.took_effect(format!("{} was sealed without {lost} at offset {end}", scene.topic));
    witness.continue_after_cut().await?;
    witness.read_back().await
}

/// The node has all segments, so the open one is sealed without it first. The next leader then
/// lacks the producer state. The witness continues while the node is still down.
pub(super) async fn sealed_segment(scene: &Scene<'_>) -> Result<(), Halt> {
    scene.create(1, keep_leader()).await?;
    let mut witness = Witness::start(scene)?;
    witness.prepare().await?;
    scene.roll().await?;
    witness.end_transactions().await?;
    witness.write_at_risk().await?;
    scene.roll().await?;
    witness.write().await?;
    let lost = scene.open_segment().await?.leader;
    let meanwhile = async {
        seal(scene).await?;
        let wanted = Wanted::GiveUpSegments { topic: scene.topic.clone(), partition: PARTITION };
        // A refusal does not end the fault. The witness is then stuck at the lost segment, which
        // fails the run, whereas an error here would only leave it unproven.
        match accept_loss(scene, &wanted).await {
            Ok(plan) => record_cuts(scene, &plan.cuts)?,
            Err(why) => scene.run.log.note(format!("the segment is not given up: {why}")),
        }
        scene.act.took_effect(format!("{} has lost its sealed segments with {lost}", scene.topic));
        witness.continue_after_cut().await
    };
    scene.while_down(lost, ProcessAction::Kill, meanwhile).await?;
    witness.read_back().await
}

/// The disk has a sealed segment with the markers of two transactions, and the open segment with
/// the positions of the late readers and an open transaction.
pub(super) async fn disk(scene: &Scene<'_>) -> Result<(), Halt> {
    scene.create(1, keep_leader()).await?;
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
    witness.write_at_risk().await?;
    let lost = segments_in(scene, &files, &folder).await?;
    let take_away = async {
        let removed = fs::remove_dir_all(&folder);
        Ok(removed.map_err(|why| Error::failed("cannot take the disk away", why))?)
    };
    scene.while_down(node, ProcessAction::Kill, take_away).await?;
    let DiskChanged { effect, mut cuts, .. } = disk.give_up().await?;
    cuts.retain(|cut| cut.topic == scene.topic);
    record_cuts(scene, &cuts)?;
    // Version 0.3 names only the partition, so the offsets come from the segments on the disk.
    if cuts.is_empty() && effect.contains(&format!("{}/{PARTITION}", scene.topic)) {
        for segment in lost {
            let to = if segment.open { None } else { segment.end };
            scene.record_cut(segment.base, to, NONE_UNDECIDED)?;
        }
    }
    scene.act.took_effect(effect);
    witness.continue_after_cut().await?;
    witness.read_back().await
}

/// The segments whose records are on the disk in this directory.
async fn segments_in(
    scene: &Scene<'_>,
    files: &SegmentFiles,
    disk: &Path,
) -> Result<Vec<Segment>, Error> {
    let mut found = Vec::new();
    for segment in scene.chain().await?.items {
        if files.has(disk, &segment)? {
            found.push(segment);
        }
    }
    Ok(found)
}

/// Rolls and writes until the open segment is on the disk in this directory.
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
        // The records go to the write-ahead log first, so the file appears later.
        eventually(async || {
            if files.has(&scene.data_of(open.leader), &open)? {
                return Ok(());
            }
            Err(Error::failed(&what, "the open one has no file"))
        })
        .await?;
        if files.has(disk, &open)? {
            return Ok(());
        }
    }
    Err(Error::failed(what, format_args!("{ROLLS_MAX} new ones went to other disks")).into())
}

/// The configs that keep all segments of a topic with one replica on the same node.
fn keep_leader() -> BTreeMap<String, String> {
    [("walrus.rollover.leader".to_owned(), "keep".to_owned())].into()
}

/// Seals the open segment without its replica, and returns its new end.
async fn seal(scene: &Scene<'_>) -> Result<Offset, Error> {
    let wanted = Wanted::UnsafeSeal { topic: scene.topic.clone(), partition: PARTITION };
    let plan = accept_loss(scene, &wanted).await?;
    if let Some(cut) = plan.cuts.first() {
        record_cuts(scene, &plan.cuts)?;
        return Ok(cut.from);
    }
    // Version 0.3 names the offset only as the last word of the first effect.
    let effect = plan.effects.first().map_or("", String::as_str);
    let end = effect.rsplit(' ').next().and_then(|word| word.parse().ok()).map(Offset);
    let end = end.ok_or_else(|| Error::failed("the plan of the seal names no offset", effect))?;
    scene.record_cut(end, None, NONE_UNDECIDED)?;
    Ok(end)
}

/// Runs a plan that gives up records. It is refused until the cluster has noticed the loss.
async fn accept_loss(scene: &Scene<'_>, wanted: &Wanted) -> Result<Plan, Error> {
    eventually(async || match run_plan(scene.admin, wanted, REASON).await? {
        Some(done) => Ok(done.plan),
        None => Err(Error::failed("cannot accept the loss", "its plan changes nothing")),
    })
    .await
}

/// Tells the checker about the cuts of a plan, and writes their effects to the run log.
fn record_cuts(scene: &Scene<'_>, cuts: &[PlannedCut]) -> Result<(), Error> {
    for cut in cuts {
        let mut undecided = Vec::new();
        for transaction in &cut.transactions {
            if transaction.outcome == CutOutcome::Unknown
                && let Some(first) = transaction.first_offset
            {
                undecided.push(first.0);
            }
        }
        scene.record_cut(cut.from, cut.to, Undecided::Named(undecided))?;
        for sentence in cut.sentences() {
            scene.run.log.note(sentence);
        }
    }
    Ok(())
}
