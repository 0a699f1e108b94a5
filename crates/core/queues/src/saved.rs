//! What outlives a leader. These types are the format of a record of `__consumer_offsets`.

use std::ops::Range;

use serde::{Deserialize, Serialize};
use walrus_types::{Epoch, Offset, TimestampMs, planted};

/// A whole queue, with its acquisitions undone. So the last one counts, and a repeat does no harm.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Saved {
    /// Of the open segment. It shows whether records were lost since, whose offsets are used again.
    pub epoch: Epoch,
    pub at: TimestampMs,
    /// All records from here on are unfinished.
    pub(crate) end: Offset,
    pub(crate) runs: Vec<SavedRun>,
    pub totals: Totals,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedRun {
    pub offsets: Range<Offset>,
    pub count: u8,
    /// After [`Saved::at`].
    pub due_in_ms: u64,
    pub archiving: Option<Cause>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    Rejected,
    Exhausted,
}

/// Numbers of records since the queue began or was reset.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Totals {
    pub accepted: u64,
    pub released: u64,
    pub expired: u64,
    pub rejected: u64,
    pub exhausted: u64,
    pub letters: u64,
    /// Unfinished offsets that the log start offset has passed.
    pub lost: u64,
}

impl Saved {
    pub fn starting(end: Offset, epoch: Epoch, at: TimestampMs) -> Self {
        Self { end, epoch, at, ..Self::default() }
    }

    /// The oldest unfinished offset.
    pub fn start(&self) -> Offset {
        self.runs.first().map_or(self.end, |run| run.offsets.start)
    }

    /// Where the start would be if records were finished in their order.
    pub fn finished(&self) -> Offset {
        Offset(self.end.0.saturating_sub_unsigned(self.lag(Offset::ZERO..self.end)))
    }

    /// The unfinished offsets of a log.
    pub fn lag(&self, log: Range<Offset>) -> u64 {
        let all = self.runs.iter().map(|run| run.offsets.clone()).chain(Some(self.end..log.end));
        all.map(|it| it.end.min(log.end).since(it.start.max(log.start))).sum()
    }

    pub fn owes_letters(&self) -> bool {
        self.runs.iter().any(|run| run.archiving.is_some())
    }

    /// The number of its ranges, which its size follows.
    pub const fn ranges(&self) -> usize {
        self.runs.len()
    }

    /// Forgets the offsets from `from` on, because other records get them.
    pub fn cut(&mut self, from: Offset) {
        self.end = self.end.min(from);
        self.runs.retain_mut(|run| {
            run.offsets.end = run.offsets.end.min(from);
            !run.offsets.is_empty()
        });
    }
}

/// A queue at its coordinator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stored {
    pub saved: Saved,
    /// Its number, and the epoch of the leader's segment when it was made.
    claim: Option<(u64, Epoch)>,
    serial: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fenced;

impl Stored {
    pub const fn unclaimed(saved: Saved) -> Self {
        Self { saved, claim: None, serial: 0 }
    }

    /// `None` until a leader has used the queue since its reset.
    pub fn claim_number(&self) -> Option<u64> {
        self.claim.map(|(number, _)| number)
    }

    /// Ends all earlier claims. The coordinator draws the `number`, so a request that arrives late
    /// revives no claim.
    pub fn claim(&mut self, number: u64, epoch: Epoch) -> Result<(), Fenced> {
        if self.claim.is_some_and(|(_, newest)| epoch < newest) {
            return Err(Fenced);
        }
        (self.claim, self.serial) = (Some((number, epoch)), 0);
        Ok(())
    }

    pub fn write(&mut self, claim: u64, serial: u64, saved: Saved) -> Result<(), Fenced> {
        if self.claim_number() != Some(claim) && !planted::is("old-claim-writes")
            || serial < self.serial
        {
            return Err(Fenced);
        }
        (self.saved, self.serial) = (saved, serial);
        Ok(())
    }
}
