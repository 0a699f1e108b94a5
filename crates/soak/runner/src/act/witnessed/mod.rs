//! The faults that happen to a topic of their own. Each creates the topic, has a witness prepare
//! it, causes the fault, accepts the loss as an operator would, and has the witness continue. The
//! checker judges the history of the witness by the plans.
//!
//! ```text
//! scene.rs     the topic: its segments, their files, its nodes
//! witness.rs   the client, and the steps that all faults share
//! program.rs   the process of that client
//! shared/      the faults that are scenes of the simulation too
//! link.rs      link-failover
//! switch.rs    link-switch
//! survival.rs  damage, which may lose nothing
//! ```

mod link;
mod program;
mod scene;
mod shared;
mod survival;
mod switch;
mod witness;

use walrus_playbook::witnessed::{Damaged, Witnessed};
use walrus_scenes::{Harm, Story};

use self::{scene::Scene, witness::Halt};
use super::underway::Act;
use crate::error::Error;

/// The name of the topic of a witness is this prefix and the number of its action.
pub(super) const TOPIC_PREFIX: &str = "walrus-witness-";

pub(super) async fn carry_out(act: &Act<'_>, fault: &Witnessed) -> Result<(), Error> {
    let scene = &Scene::new(act, format!("{TOPIC_PREFIX}{}", act.id)).await?;
    let done = inject(scene, fault).await;
    // Health reports an accepted loss for as long as its topic exists.
    let deleted = scene.delete_topics().await;
    match done {
        Ok(()) => {}
        // The action itself has not failed: the checker reports the wait as a fault of the cluster.
        Err(Halt::Stuck(step)) => {
            act.run.log.note(format!("the witness of {} is stuck at {step:?}", scene.topic));
        }
        Err(Halt::Failed(why)) => return Err(why),
    }
    deleted
}

/// The futures are boxed, because each of them is large.
async fn inject(scene: &Scene<'_>, fault: &Witnessed) -> Result<(), Halt> {
    let shared = |story, like| Box::pin(shared::play(scene, story, like));
    match fault {
        Witnessed::Fork { like } => shared(Story::Fork, like.as_deref()).await,
        Witnessed::Undelete { like } => shared(Story::Undelete, like.as_deref()).await,
        Witnessed::BucketSkip => shared(Story::SkippedObject(Harm::Lost), None).await,
        Witnessed::UnsafeSeal => shared(Story::UnsafeSeal, None).await,
        Witnessed::LoseSegment => shared(Story::LostSegments, None).await,
        Witnessed::LoseDisk => shared(Story::LostDisk, None).await,
        Witnessed::SecondFailure => shared(Story::SecondFailure, None).await,
        Witnessed::LinkFailover => Box::pin(link::failover(scene)).await,
        Witnessed::LinkSwitch => Box::pin(switch::there_and_back(scene)).await,
        Witnessed::Damage { file, like } => {
            let like = like.as_deref();
            let (extension, harm) = match file {
                Damaged::State => ("state", Harm::FlippedBit),
                Damaged::Index => ("index", Harm::FlippedBit),
                Damaged::Records => ("log", Harm::FlippedBit),
                Damaged::Files => ("log", Harm::Lost),
                Damaged::Object => return Box::pin(survival::damaged_object(scene, like)).await,
            };
            Box::pin(survival::damaged_files(scene, extension, harm, like)).await
        }
    }
}
