//! Ends deliveries: by the verdict of a member, by the end of its session, or by a dead letter.

use std::{ops::Range, sync::Arc};

use walrus_types::{Offset, planted};

use crate::{
    now::Now,
    queue::{Queue, RECEIPTS_MAX, Receipt},
    run::{Run, State},
    saved::Cause,
    verdicts::{AcknowledgeType, Refused, Verdicts},
};

impl Queue {
    /// Applies all verdicts of a member, or none.
    ///
    /// # Errors
    /// [`Refused::NoRenewal`], [`Refused::NotHeld`].
    pub fn acknowledge(
        &mut self,
        member: &Arc<str>,
        verdicts: &Verdicts,
        now: &Now<'_>,
    ) -> Result<(), Refused> {
        self.tick(now);
        if verdicts.renews() && !now.rules.may_renew {
            return Err(Refused::NoRenewal);
        }
        let permitted = self.permit(member, verdicts);
        if permitted.is_err() && !planted::is("refused-but-applied") {
            return permitted;
        }
        for (offsets, verdict) in verdicts.ranges() {
            for index in self.isolate(offsets) {
                self.apply(index, member, *verdict, now);
            }
        }
        self.tick(now);
        permitted
    }

    /// Releases all records of a member whose session has ended.
    pub fn release_all(&mut self, member: &Arc<str>, now: &Now<'_>) {
        for index in 0..self.runs.len() {
            if self.runs[index].holder() == Some(member) {
                self.apply(index, member, AcknowledgeType::Release, now);
            }
        }
        self.tick(now);
    }

    /// Finishes the records whose dead letters are committed.
    pub fn archive(&mut self, offsets: &[Offset], now: &Now<'_>) {
        for &offset in offsets {
            let indexes = self.isolate(&(offset..offset.plus(1)));
            if let [run] = &mut self.runs[indexes]
                && run.is_archiving()
            {
                run.state = State::Finished;
                self.totals.letters += 1;
                self.serial += 1;
            }
        }
        self.tick(now);
    }

    /// Fails at the first offset for which the member may not give its verdict.
    fn permit(&self, member: &Arc<str>, verdicts: &Verdicts) -> Result<(), Refused> {
        for (offsets, verdict) in verdicts.ranges() {
            let mut offset = offsets.start;
            // As in Kafka, offsets before the start pass. A renewal is the exception, because its
            // success would promise a lock that does not exist.
            if *verdict != AcknowledgeType::Renew {
                offset = offset.max(self.start());
            }
            while offset < offsets.end {
                let end = self.permitted_until(member, offset, *verdict);
                offset = end.ok_or(Refused::NotHeld(offset))?;
            }
        }
        Ok(())
    }

    /// The end of the records from `offset` on for which the member may give this verdict. `None` if
    /// it may not for `offset` itself.
    fn permitted_until(
        &self,
        member: &Arc<str>,
        offset: Offset,
        verdict: AcknowledgeType,
    ) -> Option<Offset> {
        let run = self.run_at(offset);
        if let Some(Run { offsets, state: State::Acquired { by, .. }, .. }) = run {
            return (by == member).then_some(offsets.end);
        }
        if verdict == AcknowledgeType::Renew {
            return None;
        }
        // A late acknowledgement counts if no other member has had the record since.
        if let Some(Run { offsets, state: State::Available { last, .. }, .. }) = run {
            return (last.as_ref() == Some(member)).then_some(offsets.end);
        }
        // The record is out of delivery. The member that has caused this may repeat its request.
        let is_own =
            |receipt: &&Receipt| receipt.offsets.contains(&offset) && receipt.member == *member;
        self.receipts.iter().rfind(is_own).map(|receipt| receipt.offsets.end)
    }

    /// Applies a permitted verdict to the run at `index`.
    fn apply(&mut self, index: usize, member: &Arc<str>, verdict: AcknowledgeType, now: &Now<'_>) {
        let run = &mut self.runs[index];
        if run.is_archiving() {
            // The request is a repeat.
            return;
        }
        match verdict {
            // Locks are not saved, so the serial stays.
            AcknowledgeType::Renew => return run.renew(now),
            // The end of the lock, or an earlier request, has released the records already.
            AcknowledgeType::Release if run.holder().is_none() => return,
            AcknowledgeType::Release => {
                self.totals.released += run.records();
                run.release(now);
            }
            AcknowledgeType::Gap => run.state = State::Finished,
            AcknowledgeType::Accept => {
                self.totals.accepted += run.records();
                run.state = State::Finished;
            }
            AcknowledgeType::Reject => {
                self.totals.rejected += run.records();
                run.state = State::Archiving(Cause::Rejected);
            }
        }
        if verdict != AcknowledgeType::Accept || !planted::is("accept-not-saved") {
            self.serial += 1;
        }
        // A run that stays available remembers its last holder itself.
        let stays_available = verdict == AcknowledgeType::Release && !run.is_exhausted(now);
        if !stays_available {
            let offsets = run.offsets.clone();
            self.keep_receipt(offsets, member);
        }
    }

    fn keep_receipt(&mut self, offsets: Range<Offset>, member: &Arc<str>) {
        if self.receipts.len() == RECEIPTS_MAX {
            self.receipts.pop_front();
        }
        self.receipts.push_back(Receipt { offsets, member: Arc::clone(member) });
    }
}
