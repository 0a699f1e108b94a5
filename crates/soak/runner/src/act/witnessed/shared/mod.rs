//! The playbooks' side of the scenes that the simulation plays too, which are in `walrus_scenes`.
//!
//! This file gives each of them its topic and ends it, `stage.rs` and `disk.rs` act on the nodes,
//! and `steps.rs` says what the witness does.

mod disk;
mod stage;
mod steps;

use std::collections::BTreeMap;

use walrus_scenes::{Played, Story};

pub(super) use self::stage::Real;
use self::{stage::lacks_a_replica, steps::FixedSteps};
use super::{
    scene::Scene,
    witness::{Halt, Witness},
};
use crate::{act::retry::eventually, admin, error::Error};

const REPAIR_RATE: &str = "repair.mib-per-second";
/// The configs that keep all segments of a topic with one replica on the same node.
const KEEP_LEADER: &[(&str, &str)] = &[("walrus.rollover.leader", "keep")];
const TIERED: &[(&str, &str)] = &[("remote.storage.enable", "true"), ("local.retention.ms", "1")];

/// `like` names a topic of the playbook, whose configs the topic of the scene gets.
pub(super) async fn play(scene: &Scene<'_>, story: Story, like: Option<&str>) -> Result<(), Halt> {
    create_topic(scene, story, like).await?;
    if story != Story::SecondFailure {
        return play_with_witness(scene, story).await;
    }
    admin::set(scene.admin, REPAIR_RATE, Some("1")).await?;
    let done = play_with_witness(scene, story).await;
    admin::set(scene.admin, REPAIR_RATE, None).await?;
    done?;
    Ok(wait_until_repaired(scene).await?)
}

async fn create_topic(scene: &Scene<'_>, story: Story, like: Option<&str>) -> Result<(), Error> {
    let owned = |configs: &[(&str, &str)]| {
        configs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    };
    match story {
        Story::UnsafeSeal | Story::LostSegments | Story::LostDisk => {
            scene.create(1, owned(KEEP_LEADER)).await
        }
        Story::SecondFailure => scene.create(2, BTreeMap::new()).await,
        Story::Fork | Story::Undelete => scene.create(3, scene.configs_of(like).await?).await,
        Story::SkippedObject(_) => scene.create(3, owned(TIERED)).await,
    }
}

async fn play_with_witness(scene: &Scene<'_>, story: Story) -> Result<(), Halt> {
    let mut steps = FixedSteps { witness: Witness::start(scene)?, scene, story };
    match Box::pin(story.play(&Real::new(scene, story), &mut steps)).await? {
        Played::ToTheEnd => steps.witness.read_back().await,
        Played::Abandoned(why) => Err(Error::failed("the fault proves nothing", why).into()),
    }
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
