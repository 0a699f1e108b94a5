//! The fixed steps that the witness takes in each story. They put markers, positions of readers and
//! open transactions where the fault does most harm.

use walrus_admin_api::{
    cut::{CutOutcome, PlannedCut},
    partition::Segment,
};
use walrus_checker::entry::Undecided;
use walrus_playbook::witnessed::{Step, Transactor};
use walrus_scenes::{Loss, Story, bucket};
use walrus_types::Offset;

use super::{disk::roll_onto_new_disk, stage::Real};
use crate::act::witnessed::{
    scene::Scene,
    witness::{Halt, Witness},
};

/// At 1 MiB per second the repair of this much outlasts the start of a node.
const BALLAST_MIB: u32 = 12;
const WRITE_ONE_MIB: Step = Step::Write { records: 16, value_bytes: 64 << 10 };

pub(in crate::act::witnessed) struct FixedSteps<'a> {
    pub(super) witness: Witness<'a>,
    pub(super) scene: &'a Scene<'a>,
    pub(super) story: Story,
}

impl walrus_scenes::Witness for FixedSteps<'_> {
    type Error = Halt;

    async fn prepare(&mut self) -> Result<(), Halt> {
        let Self { witness, scene, story } = self;
        match story {
            Story::UnsafeSeal | Story::LostSegments | Story::SkippedObject(_) => {
                witness.prepare().await?;
                scene.roll().await?;
            }
            Story::LostDisk => witness.prepare().await?,
            Story::SecondFailure => {
                witness.begin_transactions().await?;
                witness.end_transactions().await?;
            }
            Story::Fork => {
                witness.write().await?;
                witness.begin_transactions().await?;
                scene.roll().await?;
            }
            Story::Undelete => {
                witness.prepare().await?;
                scene.roll().await?;
                // During a later wait for the snapshot, the bucket would get the records at risk.
                bucket::wait_until_in_snapshot(&Real::new(scene, *story)).await?;
            }
        }
        Ok(())
    }

    async fn write_at_risk(&mut self) -> Result<(), Halt> {
        let Self { witness, scene, story } = self;
        match story {
            // The open segment gets the markers of two transactions whose records are sealed.
            Story::UnsafeSeal | Story::Undelete => {
                witness.end_transactions().await?;
                witness.write_at_risk().await?;
            }
            // The same, but that segment is sealed too.
            Story::LostSegments => {
                witness.end_transactions().await?;
                witness.write_at_risk().await?;
                scene.roll().await?;
                witness.write().await?;
            }
            // The disk gets a sealed segment with the markers, and the open one.
            Story::LostDisk => {
                roll_onto_new_disk(scene, witness).await?;
                witness.end_transactions().await?;
                roll_onto_new_disk(scene, witness).await?;
                witness.write_at_risk().await?;
            }
            Story::SecondFailure => {
                for _ in 0..BALLAST_MIB {
                    witness.step(WRITE_ONE_MIB).await?;
                }
                let has_two = |open: &Segment| open.members.len() == 2;
                scene.open_segment_that("has two replicas", has_two).await?;
            }
            // The bucket may lack this marker. The other transaction is still open at the fork.
            Story::Fork => witness.step(Step::Commit(Transactor::Committing)).await?,
            // The first segment is lost, and the markers of its transactions stay. It needs a
            // successor, because the newest sealed segment stays on the nodes.
            Story::SkippedObject(_) => {
                witness.end_transactions().await?;
                witness.write_at_risk().await?;
                scene.roll().await?;
                bucket::wait_until_uploaded(&Real::new(scene, *story)).await?;
            }
        }
        Ok(())
    }

    async fn pause(&mut self, _max_ms: u64) {}

    fn accept(&mut self, loss: Loss<'_>) -> Result<(), Halt> {
        let scene = self.scene;
        match loss {
            Loss::Cuts(cuts) => {
                for cut in cuts.iter().filter(|cut| cut.topic == scene.topic) {
                    scene.record_cut(cut.from, cut.to, undecided_in(cut))?;
                    for sentence in cut.sentences() {
                        scene.run.log.note(sentence);
                    }
                }
            }
            Loss::Copy { kept, .. } => scene.record_cut(kept[0].end, None, Undecided::Any)?,
            Loss::Start(start) => {
                scene.record_cut(Offset::ZERO, Some(start), Undecided::Named(Vec::new()))?;
            }
        }
        Ok(())
    }

    async fn follow(&mut self, fork: &str) -> Result<(), Halt> {
        self.witness.step(Step::Abort(Transactor::Aborting)).await?;
        self.witness.follow(self.scene, fork).await
    }

    async fn read(&mut self) -> Result<(), Halt> {
        self.witness.step(Step::Read).await
    }

    async fn resume(&mut self) -> Result<(), Halt> {
        match self.story {
            // These have no groups, and no transaction that is still open.
            Story::Fork | Story::SecondFailure => self.witness.write_again().await,
            _ => self.witness.continue_after_cut().await,
        }
    }

    async fn read_again(&mut self) -> Result<(), Halt> {
        self.read().await
    }
}

/// The transactions whose outcome the plan does not know.
fn undecided_in(cut: &PlannedCut) -> Undecided {
    let mut first_offsets = Vec::new();
    for transaction in &cut.transactions {
        if transaction.outcome == CutOutcome::Unknown
            && let Some(first) = transaction.first_offset
        {
            first_offsets.push(first.0);
        }
    }
    Undecided::Named(first_offsets)
}
