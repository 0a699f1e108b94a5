//! The drawn steps that the witness takes in each story.

use walrus_admin_api::{bucket::RestoredPartition, cut::PlannedCut};
use walrus_scenes::{FIRST_PARTITION, Loss, Story};

use crate::{
    operator::act::sleep_ms,
    outcome::Failure,
    scenario::scenes::{Keeping, Script},
    scenes::witness::Witness,
};

pub(in crate::scenes) struct DrawnSteps<'a> {
    pub(super) witness: Box<Witness>,
    pub(super) script: &'a Script,
    pub(super) story: Story,
}

impl walrus_scenes::Witness for DrawnSteps<'_> {
    type Error = Failure;

    async fn prepare(&mut self) -> Result<(), Failure> {
        let Self { witness, script, story } = self;
        match story {
            Story::UnsafeSeal | Story::LostSegments | Story::SecondFailure => {
                witness.prepare(script).await
            }
            Story::LostDisk => {
                witness.play(script.steps / 2).await?;
                witness.site.calm().await
            }
            Story::Fork | Story::Undelete => {
                witness.play(script.steps).await?;
                prepare_upload(witness).await
            }
            Story::SkippedObject(_) => {
                witness.prepare(script).await?;
                if script.keeping == Keeping::Folded {
                    Box::pin(witness.fold()).await?;
                }
                Ok(())
            }
        }
    }

    async fn write_at_risk(&mut self) -> Result<(), Failure> {
        let Self { witness, script, story } = self;
        match story {
            Story::UnsafeSeal | Story::LostSegments => {
                if witness.random.one_in(2) {
                    // The open segment then has the markers of transactions whose records are sealed.
                    witness.site.roll(None).await?;
                    witness.end_transactions().await?;
                    witness.play_calmly(2).await?;
                }
                witness.commit_offsets().await
            }
            Story::LostDisk => {
                witness.site.roll(None).await?;
                witness.play_calmly(script.steps / 2).await?;
                witness.write_ballast(script.ballast_mib).await?;
                witness.commit_offsets().await
            }
            Story::SecondFailure => witness.write_ballast(script.ballast_mib).await,
            Story::Fork | Story::Undelete => write_after_upload(witness).await,
            Story::SkippedObject(_) => {
                // The newest sealed segment stays on the nodes.
                for _ in 0..2 {
                    witness.write(FIRST_PARTITION.0).await?;
                    witness.site.roll(Some(FIRST_PARTITION.0)).await?;
                }
                Ok(())
            }
        }
    }

    async fn pause(&mut self, max_ms: u64) {
        sleep_ms(self.witness.random.below(max_ms)).await;
    }

    fn accept(&mut self, loss: Loss<'_>) -> Result<(), Failure> {
        match loss {
            Loss::Cuts(cuts) => self.witness.loses(cuts),
            Loss::Copy { kept, cuts } => note_copy(&mut self.witness, kept, cuts),
            Loss::Start(start) => self.witness.ledger.give_up(FIRST_PARTITION.0, &(0..start.0)),
        }
        Ok(())
    }

    async fn follow(&mut self, fork: &str) -> Result<(), Failure> {
        let ledger = self.witness.ledger.forked();
        Box::pin(self.witness.finish()).await?;
        self.witness.follow(fork.to_owned(), ledger).await
    }

    async fn read(&mut self) -> Result<(), Failure> {
        self.witness.read().await
    }

    async fn resume(&mut self) -> Result<(), Failure> {
        Box::pin(self.witness.finish()).await
    }

    async fn read_again(&mut self) -> Result<(), Failure> {
        self.witness.read_back().await
    }
}

/// Usually lets compaction run, so that the bucket gets several revisions of a segment.
pub(in crate::scenes) async fn prepare_upload(witness: &mut Witness) -> Result<(), Failure> {
    if witness.site.topic.is_compacted() && !witness.random.one_in(3) {
        Box::pin(witness.compact()).await?;
    }
    Ok(())
}

/// Takes a few more steps, which the bucket may lack.
pub(in crate::scenes) async fn write_after_upload(witness: &mut Witness) -> Result<(), Failure> {
    sleep_ms(witness.random.below(3000)).await;
    let steps = [0, 2, 6][witness.random.index(3)];
    witness.play_calmly(steps).await?;
    witness.commit_offsets().await
}

/// Notes what a copy from the bucket has of each partition.
pub(in crate::scenes) fn note_copy(
    witness: &mut Witness,
    kept: &[RestoredPartition],
    cuts: &[PlannedCut],
) {
    for kept in kept {
        witness.keeps(kept.partition.0, &(kept.start.0..kept.end.0));
    }
    witness.excuse(cuts);
}
