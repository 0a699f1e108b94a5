//! The scenes that playbooks play on real nodes, and the simulation on simulated ones.
//!
//! A scene has a topic of its own. A client, the [`Witness`], writes there. Then a fault happens, an
//! operator applies the remedy, and the witness continues. The [`Stage`] is the cluster: it creates
//! the topic before a scene, and cleans up after it.
//!
//! | file | job |
//! |---|---|
//! | `losses.rs` | the scenes that lose nodes and disks |
//! | `bucket.rs` | the scenes that copy a topic from the bucket, or lose an object there |
//! | `stage.rs`, `witness.rs` | what differs between real nodes and the simulation |
//! | `chain.rs` | what a scene knows of the segments of a partition |

#![expect(async_fn_in_trait, reason = "both stages play a scene on one thread")]

pub mod bucket;
mod chain;
mod losses;
mod stage;
mod witness;

pub use self::{
    chain::{Chain, OpenSegment, SealedSegment},
    stage::{Broken, FIRST_PARTITION, Harm, NotYet, Outage, Played, Stage},
    witness::{Loss, Witness},
};

/// What happens in a scene.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Story {
    /// The only replica of open segments is away. They are sealed without it, and it returns.
    UnsafeSeal,
    /// The same, but its sealed segments are given up too.
    LostSegments,
    /// A further disk breaks, and is removed with all that only it has.
    LostDisk,
    /// A leader is killed and returns, and then the other replica goes down.
    SecondFailure,
    /// The topic is forked, and the witness continues in the fork.
    Fork,
    /// The topic is deleted and brought back.
    Undelete,
    /// The bucket loses the only copy of a segment, and the log then starts behind it.
    SkippedObject(Harm),
}

impl Story {
    /// Plays the scene. The futures are boxed, because each of them is large.
    ///
    /// # Errors
    /// The cluster has not done what the scene or the witness demands.
    pub async fn play<S: Stage>(
        self,
        stage: &S,
        witness: &mut S::Witness,
    ) -> Result<Played, S::Error> {
        match self {
            Self::UnsafeSeal => Box::pin(losses::unsafe_seal(stage, witness)).await,
            Self::LostSegments => Box::pin(losses::lost_segments(stage, witness)).await,
            Self::LostDisk => Box::pin(losses::lost_disk(stage, witness)).await,
            Self::SecondFailure => Box::pin(losses::second_failure(stage, witness)).await,
            Self::Fork => Box::pin(bucket::fork(stage, witness)).await,
            Self::Undelete => Box::pin(bucket::undelete(stage, witness)).await,
            Self::SkippedObject(harm) => {
                Box::pin(bucket::skipped_object(stage, witness, harm)).await
            }
        }
    }
}
