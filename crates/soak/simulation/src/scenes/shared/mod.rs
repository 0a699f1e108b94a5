//! The simulation's side of the scenes that playbooks play too, which are in `walrus_scenes`.
//!
//! This file gives each of them its cluster and ends it, `stage.rs` and `disk.rs` act on that
//! cluster, and `steps.rs` says what the witness does.

mod disk;
mod stage;
mod steps;

use std::rc::Rc;

use walrus_scenes::{Played, Story};

use self::steps::DrawnSteps;
pub(super) use self::{
    stage::Simulated,
    steps::{note_copy, prepare_upload, write_after_upload},
};
use super::{
    objects,
    site::{Site, own_plan, plan_with_bucket},
    takeover,
    witness::Witness,
};
use crate::{
    operator::act::Act,
    outcome::Failure,
    run::Run,
    scenario::scenes::{Keeping, Script},
};

pub(super) async fn play(
    run: &Rc<Run>,
    act: &Act<'_>,
    script: &Script,
    story: Story,
) -> Result<(), Failure> {
    if let Some(why) = obstacle(run, script, story) {
        act.skip(why);
        return Ok(());
    }
    let Some(site) = site_for(run, act, script, story).await? else { return Ok(()) };
    let witness = Witness::start(&site, script).await?;
    let mut steps = DrawnSteps { witness, script, story };
    let played = story.play(&Simulated { site: &site, act }, &mut steps).await?;
    let witness = &mut steps.witness;
    if let Played::Abandoned(why) = played {
        act.skip(why);
    }
    match story {
        Story::UnsafeSeal | Story::LostSegments => site.close_after_loss().await,
        Story::LostDisk | Story::SecondFailure => site.close().await,
        Story::SkippedObject(_) => Box::pin(takeover::close(witness, objects::PREFIX)).await,
        Story::Fork | Story::Undelete if played == Played::ToTheEnd => Ok(()),
        // The cluster of the scenario lives on, so no transaction may stay open there.
        Story::Fork => Box::pin(witness.finish()).await,
        Story::Undelete => witness.end_transactions().await,
    }
}

/// Why a scenario cannot play the story.
fn obstacle(run: &Run, script: &Script, story: Story) -> Option<&'static str> {
    let is_tiered = matches!(script.keeping, Keeping::Tiered | Keeping::Folded);
    match story {
        Story::SecondFailure if script.replicas < 2 => Some("the topic has one replica"),
        Story::Fork | Story::Undelete if !run.cluster.plan.bucket => {
            Some("the cluster has no bucket")
        }
        Story::SkippedObject(_) if !is_tiered => Some("the topic is not tiered"),
        _ => None,
    }
}

/// Forks and undeletes play amid the faults of the scenario. The others have their own cluster.
async fn site_for(
    run: &Rc<Run>,
    act: &Act<'_>,
    script: &Script,
    story: Story,
) -> Result<Option<Site>, Failure> {
    let plan = match story {
        Story::Fork | Story::Undelete => return Site::shared(run, act, script).await,
        Story::SkippedObject(_) => plan_with_bucket(run, script),
        Story::UnsafeSeal | Story::LostSegments | Story::LostDisk | Story::SecondFailure => {
            own_plan(run, script)
        }
    };
    Ok(Some(Site::own(run, plan, script).await?))
}
