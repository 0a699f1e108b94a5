//! How a follower's segment ends: the response to a fence, copies from other replicas, and the
//! seal.

use walrus_types::{Offset, StorageId, batch::BatchHeader};

use super::{FenceAnswer, Fences, Held, NoAnswer, Refusal, ReplicaSegment, Sealing, State, Taken};
use crate::{planted, producers::ProducerTable, tally::Sum};

impl ReplicaSegment {
    /// The response to a controller that seals the segment: see [`FenceAnswer`]. Any controller may
    /// ask at any time.
    ///
    /// # Errors
    /// [`NoAnswer`]: there is no response yet, or there will be none.
    pub fn answer_fence(&self, fences: &Fences) -> Result<FenceAnswer, NoAnswer> {
        if let State::Sealed { end, .. } = self.state {
            return Ok(FenceAnswer::Sealed { end });
        }
        let known = self.me.storage;
        let named = self.named;
        if known != named && !planted::is("lost-disk-votes") {
            walrus_types::rare::Branch::FenceOnLostDisk.reached();
            return Ok(FenceAnswer::LostDisk { known, named });
        }
        if self.failed {
            return Err(NoAnswer::Failed);
        }
        let durable = self.durable;
        let end = self.end;
        if !planted::is("answer-before-flush") {
            if !fences.covers_durably(self.writer) {
                return Err(NoAnswer::NotFenced);
            }
            if durable < end {
                walrus_types::rare::Branch::FenceBeforeFlush.reached();
                return Err(NoAnswer::NotDurable { durable, end });
            }
        }
        let Sum { bytes, max_timestamp } = self.sum;
        Ok(FenceAnswer::Held(Held {
            end,
            bytes,
            max_timestamp,
            storage: named,
            high_watermark: self.high_watermark,
        }))
    }

    /// Adds a batch from another replica: for a controller that seals, up to its intended end, or
    /// after the seal. It counts when it is flushed; the controller asks again then.
    ///
    /// # Errors
    /// [`Refusal`]: nothing has changed.
    pub fn copy(
        &mut self,
        storage: StorageId,
        batch: &BatchHeader,
        upto: Offset,
        fences: &Fences,
    ) -> Result<Taken, Refusal> {
        if storage != self.me.storage || self.named != self.me.storage {
            return Err(Refusal::OtherStorage { known: self.me.storage, given: storage });
        }
        if self.failed {
            return Err(Refusal::Failed);
        }
        match self.state {
            State::Sealed { end, .. } if upto > end => return Err(Refusal::Sealed { end }),
            State::Open if !fences.covers_durably(self.writer) => return Err(Refusal::NotFenced),
            State::Sealed { .. } | State::Open => {}
        }
        let base = batch.base_offset;
        let end = batch.end();
        if end <= base || end > upto || base < self.base || batch.epoch != self.epoch {
            return Err(Refusal::Malformed);
        }
        if end <= self.end {
            return Ok(Taken::Known(self.position()));
        }
        if base != self.end {
            return Err(Refusal::Gap { end: self.end });
        }
        self.take(batch);
        Ok(Taken::Store { end })
    }

    /// The roll that seals the segment is applied here: it ends at `end` for good (I5).
    ///
    /// # Panics
    /// When another end was decided before, or when records that were served would be truncated
    /// (I8).
    pub fn sealed(&mut self, end: Offset) -> Sealing {
        match self.state {
            State::Sealed { end: known, .. } => {
                assert_eq!(end, known, "the end of {:?} is decided once", self.epoch);
            }
            State::Open => {
                let served = self.readable_end();
                assert!(served <= end, "sealed at {end}, but {served} was served");
                self.state = State::Sealed { end, finished: false };
            }
        }
        if self.named != self.me.storage {
            walrus_types::rare::Branch::SealOnNewDisk.reached();
            // The controller's repair copies the segment to this new disk.
            return Sealing::default();
        }
        let cut = (self.end > end).then(|| self.cut(end));
        if planted::is("table-forgotten") {
            self.producers = Some(ProducerTable::starting_at(self.end));
        }
        let pull = (self.end < end).then_some(self.end..end);
        Sealing { cut, pull, finish: self.finish_if_whole() }
    }

    fn cut(&mut self, end: Offset) -> Offset {
        self.end = end;
        self.durable = self.durable.min(end);
        self.from_leader = self.from_leader.min(end);
        self.before_last = None;
        if let Some(producers) = &mut self.producers {
            producers.undo_from(end);
        }
        self.check();
        end
    }

    pub(super) fn finish_if_whole(&mut self) -> Option<Offset> {
        let whole = self.end;
        let durable = self.durable;
        let State::Sealed { end, finished } = &mut self.state else {
            return None;
        };
        if *finished || whole < *end || durable < *end {
            return None;
        }
        *finished = true;
        if let Some(producers) = &mut self.producers {
            producers.all_committed();
        }
        Some(*end)
    }
}
