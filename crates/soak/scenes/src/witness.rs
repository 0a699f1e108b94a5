//! The client of a scene.

use walrus_admin_api::{bucket::RestoredPartition, cut::PlannedCut};
use walrus_types::Offset;

/// Producers, transactions and groups that take one step at a time, so that it is known what was
/// written before the fault. On real nodes the steps are fixed for each story, and librdkafka takes
/// them. In the simulation the seed draws them.
pub trait Witness {
    type Error;

    /// Writes the first records, and begins transactions.
    async fn prepare(&mut self) -> Result<(), Self::Error>;

    /// Takes the last steps before the fault, which may cost their records.
    async fn write_at_risk(&mut self) -> Result<(), Self::Error>;

    /// A witness that draws its steps waits for a drawn time below this one.
    async fn pause(&mut self, max_ms: u64);

    /// Notes what the operator has accepted. Nothing else may be missing afterwards.
    ///
    /// # Errors
    /// The loss cannot be recorded.
    fn accept(&mut self, loss: Loss<'_>) -> Result<(), Self::Error>;

    /// Ends its transactions in the topic, and turns to this fork of it.
    async fn follow(&mut self, fork: &str) -> Result<(), Self::Error>;

    /// Reads what is stable now.
    async fn read(&mut self) -> Result<(), Self::Error>;

    /// Old and new producers write, and the groups continue.
    async fn resume(&mut self) -> Result<(), Self::Error>;

    /// Reads the whole log once more, after [`Witness::resume`].
    async fn read_again(&mut self) -> Result<(), Self::Error>;
}

/// What a remedy says that it gives up.
#[derive(Debug, Clone, Copy)]
pub enum Loss<'a> {
    /// Records that only a node or a disk had. The cuts of other topics are among these.
    Cuts(&'a [PlannedCut]),
    /// All but the offsets that a copy from the bucket has kept of each partition.
    Copy { kept: &'a [RestoredPartition], cuts: &'a [PlannedCut] },
    /// The records of the first partition before this offset.
    Start(Offset),
}
