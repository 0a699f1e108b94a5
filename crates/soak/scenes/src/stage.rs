//! The cluster on which a scene plays.

use serde::{Deserialize, Serialize};
use walrus_admin_api::{
    bucket::{BucketTask, TaskRequest},
    cut::PlannedCut,
    disk::DiskChanged,
    plan::Wanted,
};
use walrus_types::{NodeId, Offset, PartitionIndex};

use crate::{chain::Chain, witness::Witness};

/// A scene aims its fault at this partition. It may hit the others too.
pub const FIRST_PARTITION: PartitionIndex = PartitionIndex(0);

/// A cluster with the topic of a scene. A method that fails with [`NotYet`] is one attempt, which
/// the scene repeats with [`Stage::until`].
pub trait Stage {
    /// What ends a scene early.
    type Error: From<Broken>;
    type Witness: Witness<Error = Self::Error>;
    /// A further disk of a node.
    type Disk;

    fn topic(&self) -> &str;

    /// Repeats an attempt until it succeeds, or the time is over. `wanted` completes the sentence
    /// "waited in vain until", and may call the topic "it".
    async fn until<T>(
        &self,
        wanted: &str,
        attempt: impl AsyncFnMut() -> Result<T, NotYet>,
    ) -> Result<T, Self::Error>;

    /// Reports that the fault has happened, with the proof in words.
    fn took_effect(&self, proof: String);

    /// The chains of the topic, in the order of its partitions.
    async fn chains(&self) -> Result<Vec<Chain>, NotYet>;

    /// Plans, confirms and runs a change, and returns the cuts of its plan when it is done.
    async fn carry_out(&self, wanted: &Wanted) -> Result<Vec<PlannedCut>, NotYet>;

    /// Decides whether the scene ends because the cluster does not give up lost segments. If it
    /// continues, the witness gets stuck at them.
    ///
    /// # Errors
    /// `why`, if the scene ends.
    fn is_not_given_up(&self, why: Self::Error) -> Result<(), Self::Error>;

    /// Ends a node for the time of `meanwhile`, and starts it again whatever the result is.
    async fn while_down<T>(
        &self,
        node: NodeId,
        outage: Outage,
        meanwhile: impl Future<Output = Result<T, Self::Error>>,
    ) -> Result<T, Self::Error>;

    /// Waits until a node serves.
    async fn ready(&self, node: NodeId) -> Result<(), Self::Error>;

    async fn add_disk(&self, node: NodeId) -> Result<Self::Disk, Self::Error>;

    /// Makes a disk unusable while its node is down.
    async fn break_disk(&self, disk: &mut Self::Disk) -> Result<(), Self::Error>;

    /// Removes a broken disk with all that only it has, and returns what the node says of that.
    async fn give_up_disk(&self, disk: &Self::Disk) -> Result<DiskChanged, Self::Error>;

    /// Runs a task of the bucket to its end.
    async fn task(&self, request: &TaskRequest) -> Result<BucketTask, NotYet>;

    async fn has_topic(&self, name: &str) -> Result<bool, NotYet>;

    async fn delete_topic(&self) -> Result<(), Self::Error>;

    /// The log start offset of the first partition, as a client gets it.
    async fn log_start(&self) -> Result<Offset, NotYet>;

    /// Waits for a segment of the first partition that only the bucket has, harms its object, and
    /// returns its end. A witness that draws its steps also draws the segment.
    async fn harm_object(
        &self,
        harm: Harm,
        witness: &mut Self::Witness,
    ) -> Result<Offset, Self::Error>;
}

/// How a node ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outage {
    Kill,
    /// Only a simulated machine can lose its power. A real node is killed instead.
    PowerCut,
}

/// What happens to a file or an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Harm {
    Lost,
    FlippedBit,
}

/// How far a scene has come that has found nothing wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use]
pub enum Played {
    ToTheEnd,
    /// The scene cannot show anything, for this reason.
    Abandoned(&'static str),
}

/// Why an attempt has failed, in words for the error after the last one.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct NotYet(pub String);

impl From<String> for NotYet {
    fn from(why: String) -> Self {
        Self(why)
    }
}

/// A plan that contradicts what the scene knows.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Broken {
    #[error("a copy of {topic} from the bucket is incomplete: {why}")]
    Copy { topic: String, why: String },
    #[error("{topic} has lost an object that ends at {end}, but {why}")]
    Skip { topic: String, end: Offset, why: String },
}

/// The chains of the topic, as soon as a node has them.
pub(crate) async fn chains<S: Stage>(stage: &S) -> Result<Vec<Chain>, S::Error> {
    stage.until("it exists", async || stage.chains().await).await
}
