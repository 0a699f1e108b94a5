//! Cuts: the places where the log of a partition does not continue as it was written.
//!
//! Whatever has caused a cut, leaders, groups and queues learn of it from [`Chain::cuts`] and
//! obey the same rules (`docs/internals/cuts.md`). Each cause keeps the stored form in which it was
//! released, and only this file knows all of them.

use std::ops::Range;

use walrus_types::{Epoch, Offset, planted};

use crate::{partition::Chain, segment::Reason};

/// What has cut a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CutCause {
    /// A seal could not get all committed records: an unsafe seal, a disk that was given up, or an
    /// only replica that does not know where it ended.
    LossySeal,
    /// A part of a sealed segment was given up, or all of it. Its offsets stay unused.
    Gap,
    /// A restore or a recovery, which also cuts the logs of the coordinators.
    Restore,
    /// The topic took its records from another one: a fork or an undelete.
    Fork,
    /// A link stopped writing the partition, or went back in it.
    Link,
}

/// One cut in the log of a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cut {
    pub cause: CutCause,
    /// The first offset that may have lost its record.
    pub from: Offset,
    /// A transaction that began before this offset, and has no marker, may have lost records or
    /// its marker.
    pub divides: Offset,
    /// The epochs in which clients could write or read the lost records.
    pub epochs: Range<Epoch>,
}

/// Positions without an epoch have a negative one, and no cut applies to them.
const EARLIEST: Epoch = Epoch(0);

impl Chain {
    /// All cuts that the chain still knows, in no particular order. Usually there are none.
    pub fn cuts(&self) -> Vec<Cut> {
        let mut cuts = Vec::new();
        self.add_lossy_seals(&mut cuts);
        self.add_gaps(&mut cuts);
        self.add_copies(&mut cuts);
        self.add_link_cuts(&mut cuts);
        cuts
    }

    /// The offset from which new records have replaced those that a client may have read in
    /// `epoch`. No position from that epoch may lie beyond it. `None` if no offset was used again.
    pub fn lost_from(&self, epoch: Epoch) -> Option<Offset> {
        let mut lost_from = None;
        for cut in self.cuts() {
            if cut.cause != CutCause::Gap && cut.epochs.contains(&epoch) {
                lost_from = Some(cut.from.min(lost_from.unwrap_or(cut.from)));
            }
        }
        lost_from
    }

    /// Whether records that were written in `epoch` or later may have been lost while the
    /// coordinators continued working.
    pub fn has_lost_records_since(&self, epoch: Epoch) -> bool {
        self.cuts().iter().any(|cut| {
            let spares_coordinators = matches!(cut.cause, CutCause::LossySeal | CutCause::Gap);
            spares_coordinators && cut.epochs.contains(&epoch)
        })
    }

    /// The offset before which every open transaction is divided by a cut; 0 without a cut.
    pub fn divided_before(&self) -> Offset {
        let mut cuts = self.cuts();
        cuts.retain(|cut| cut.cause != CutCause::Fork || !planted::is("fork-joins-transactions"));
        cuts.retain(|cut| cut.cause != CutCause::LossySeal || !planted::is("seal-loses-abort"));
        cuts.iter().map(|cut| cut.divides).max().unwrap_or(Offset::ZERO)
    }

    /// Whether a cut may have taken the true outcome of a transaction, which has its first record at
    /// `first` and now has its marker at `marker`. The source of a fork or a link still has it.
    pub fn may_have_lost_outcome(&self, first: Offset, marker: Offset) -> bool {
        self.cuts().iter().any(|cut| {
            let loses_records =
                matches!(cut.cause, CutCause::LossySeal | CutCause::Gap | CutCause::Restore);
            loses_records && first < cut.divides && cut.from <= marker
        })
    }

    fn add_lossy_seals(&self, cuts: &mut Vec<Cut>) {
        let cause = CutCause::LossySeal;
        for (key, loss) in &self.losses {
            let epochs = EARLIEST..key.epoch.next();
            cuts.push(Cut { cause, from: loss.from, divides: loss.from, epochs });
        }
        // The list of losses ends at the log start offset, and this segment may begin before it.
        let (first, reason) = match self.sealed.first() {
            Some((key, sealed)) => (*key, sealed.reason),
            None => (self.open.key, self.open.reason),
        };
        if reason == Reason::Unsafe {
            let epochs = EARLIEST..first.epoch;
            cuts.push(Cut { cause, from: self.log_start, divides: first.base, epochs });
        }
    }

    fn add_gaps(&self, cuts: &mut Vec<Cut>) {
        for (key, gaps) in &self.gaps {
            for gap in gaps.iter() {
                let epochs = EARLIEST..key.epoch.next();
                cuts.push(Cut { cause: CutCause::Gap, from: gap.from, divides: gap.to, epochs });
            }
        }
    }

    fn add_copies(&self, cuts: &mut Vec<Cut>) {
        for inherited in self.inherited.iter() {
            let cause = if inherited.restore == 0 { CutCause::Fork } else { CutCause::Restore };
            let end = inherited.end;
            let next = self.segment_at(end).map(|segment| segment.key());
            let next_epoch = next.filter(|next| next.base == end).map(|next| next.epoch);
            let epochs = EARLIEST..next_epoch.unwrap_or(EARLIEST);
            cuts.push(Cut { cause, from: end, divides: end, epochs });
        }
    }

    fn add_link_cuts(&self, cuts: &mut Vec<Cut>) {
        let Some(linked) = self.linked() else { return };
        // What a mirror has lost was copied again, so its readers have missed nothing.
        let mirrored_until = match &linked.cut {
            Some(cut) => cut.epochs.end,
            None if linked.is_mirror => Epoch(i32::MAX),
            None => EARLIEST,
        };
        for own in cuts.iter_mut() {
            own.epochs.start = mirrored_until;
        }
        let cause = CutCause::Link;
        if let Some(cut) = &linked.cut {
            let epochs = cut.epochs.clone();
            cuts.push(Cut { cause, from: cut.offset, divides: cut.offset, epochs });
        }
        if let Some(rewound) = &linked.rewound {
            // The link copies the transactions again, with their markers.
            let epochs = rewound.epochs.clone();
            cuts.push(Cut { cause, from: rewound.offset, divides: Offset::ZERO, epochs });
        }
    }
}
