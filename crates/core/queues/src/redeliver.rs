//! Makes records available again for a reason that is not their fault, so no attempt is used up.

use std::sync::Arc;

use walrus_types::Offset;

use crate::{
    now::Now,
    queue::Queue,
    rules::UNFINISHED_MAX,
    run::{Run, State},
    verdicts::Refused,
};

impl Queue {
    /// Takes all records back from a member whose session has ended while this node could not serve it.
    pub fn take_back(&mut self, member: &Arc<str>) {
        for run in &mut self.runs {
            if run.holder() == Some(member) {
                run.undo_delivery();
            }
        }
        self.check_after_event();
    }

    /// Ends the locks and delays of these records, for an operator. With `revives` the finished
    /// ones among them start again instead, and the others stay as they are.
    ///
    /// # Errors
    /// [`Refused::Gone`], [`Refused::NotLocked`], [`Refused::Full`]. Nothing has changed then.
    pub fn redeliver(
        &mut self,
        offsets: &[Offset],
        revives: bool,
        now: &Now<'_>,
    ) -> Result<(), Refused> {
        let mut draft = self.clone();
        for &offset in offsets {
            if !(now.readable.start..self.end).contains(&offset) {
                return Err(Refused::Gone(offset));
            }
            if revives {
                draft.revive(offset);
            } else {
                draft.unlock(offset)?;
            }
        }
        self.adopt(draft, now)
    }

    /// Continues with a copy of the queue in which an operator has made records available.
    pub(crate) fn adopt(&mut self, mut draft: Self, now: &Now<'_>) -> Result<(), Refused> {
        if draft.unfinished() > UNFINISHED_MAX.into() {
            return Err(Refused::Full);
        }
        // Otherwise a member could repeat its old verdict about a record that has started again.
        draft.receipts.clear();
        draft.serial += 1;
        *self = draft;
        self.tick(now);
        Ok(())
    }

    /// Lets a finished record start again with no deliveries.
    pub(crate) fn revive(&mut self, offset: Offset) {
        let record = offset..offset.plus(1);
        let indexes = self.isolate(&record);
        if indexes.is_empty() {
            self.runs.insert(indexes.start, Run::fresh(record));
            self.check_run(indexes.start);
        }
    }

    /// Ends the lock or the delay of a record.
    fn unlock(&mut self, offset: Offset) -> Result<(), Refused> {
        let indexes = self.isolate(&(offset..offset.plus(1)));
        let [run] = &mut self.runs[indexes] else { return Err(Refused::NotLocked(offset)) };
        match run.state {
            State::Acquired { .. } => run.undo_delivery(),
            State::Available { .. } => run.state = State::FREE,
            State::Archiving(_) | State::Finished => return Err(Refused::NotLocked(offset)),
        }
        Ok(())
    }
}
