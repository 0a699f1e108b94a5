//! What a response of the source adds to a mirror.
//!
//! ```text
//!  the mirror ends here ┐
//!  source          [ a  │ b ]      [ c d ]
//!  appended             [ b ][    ][ c d ]     the rest of a batch, a filler, a batch as it is
//! ```

use std::{borrow::Cow, collections::BTreeSet};

use walrus_metadata::link::Stop;
use walrus_types::{
    Offset, ProducerId, TimestampMs,
    batch::{self, BatchHeader},
    planted,
};

use crate::records::{self, unreadable, whole_batches};

/// The offsets without records that one response may pass over. 512 fillers take them.
const GAPS_MAX: u64 = 1 << 40;

/// The batches to append to a mirror.
///
/// Invariants: the batches cover `start..end` without a hole or an overlap, and `gaps` is at most
/// the size of that range and at most `GAPS_MAX`.
#[derive(Debug)]
pub struct NewBatches<'a> {
    pub batches: Vec<Cow<'a, [u8]>>,
    /// The end of the mirror before these batches.
    start: Offset,
    /// The end of the mirror after these batches.
    pub end: Offset,
    /// The number of offsets without a record.
    pub gaps: u64,
    /// The greatest timestamp of the batches.
    pub newest: TimestampMs,
    /// Whether one of them is a marker that aborts all open transactions.
    pub aborts_all: bool,
}

/// The batches that a `response` of the source adds to a mirror that ends at `end`.
///
/// `at_risk` are the producers that have an open transaction in the mirror, if the source may have
/// removed their markers.
///
/// # Errors
/// The first batch cannot be copied. A later batch that cannot be copied only ends the result: it
/// is the first one of the next response.
pub fn batches(
    end: Offset,
    response: &[u8],
    mut at_risk: BTreeSet<ProducerId>,
) -> Result<NewBatches<'_>, Stop> {
    let mut new = NewBatches {
        batches: Vec::new(),
        start: end,
        end,
        gaps: 0,
        newest: TimestampMs::NONE,
        aborts_all: false,
    };
    let added = whole_batches(response, end).try_for_each(|batch| new.add(batch?, &mut at_risk));
    new.check();
    match added {
        Err(why) if new.batches.is_empty() => Err(why),
        _ => Ok(new),
    }
}

impl<'a> NewBatches<'a> {
    /// Adds what the mirror lacks of a batch. After an error nothing is added.
    fn add(
        &mut self,
        (header, bytes): (BatchHeader, &'a [u8]),
        at_risk: &mut BTreeSet<ProducerId>,
    ) -> Result<(), Stop> {
        if header.end() <= self.end {
            return Ok(());
        }
        let (header, bytes) = if header.base_offset < self.end {
            let (header, rest) = rest_of((header, bytes), self.end)?;
            (header, Cow::Owned(rest))
        } else {
            (header, Cow::Borrowed(bytes))
        };

        let gaps = header.end().since(self.end) - u64::from(header.record_count.unsigned_abs());
        // If a gap hides a marker, the producer's next marker would decide the wrong transaction.
        if gaps > 0 && !at_risk.is_empty() && !planted::is("lost-marker-ignored") {
            return Err(Stop::MarkerLost(self.end));
        }
        if self.gaps + gaps > GAPS_MAX {
            return Err(unreadable(header.base_offset, "it is too far from the batch before it"));
        }
        if records::aborts_all(&header) {
            self.aborts_all = true;
            at_risk.clear();
        } else if header.marker.is_some() {
            at_risk.remove(&header.producer_id);
        }

        self.fill_to(header.base_offset);
        self.push(&header, bytes);
        self.gaps += gaps;
        self.newest = self.newest.max(header.max_timestamp);
        Ok(())
    }

    /// Adds batches without records up to `end`, because a log has no holes between its batches.
    fn fill_to(&mut self, end: Offset) {
        while self.end < end {
            let filler = batch::filler(self.end..end);
            self.push(&filler, batch::build(&filler, &[]).into());
        }
    }

    fn push(&mut self, header: &BatchHeader, bytes: Cow<'a, [u8]>) {
        assert_eq!(header.base_offset, self.end, "a batch must begin where the mirror ends");
        self.batches.push(bytes);
        self.end = header.end();
    }

    fn check(&self) {
        let Self { start, end, gaps, .. } = *self;
        assert_eq!(self.batches.is_empty(), start == end, "batches for offsets {start}..{end}");
        assert!(gaps <= end.since(start).min(GAPS_MAX), "{gaps} gaps in offsets {start}..{end}");
    }
}

/// Encodes the part of a batch that begins at `from`, an offset within the batch.
fn rest_of(
    (whole, bytes): (BatchHeader, &[u8]),
    from: Offset,
) -> Result<(BatchHeader, Vec<u8>), Stop> {
    let skipped =
        i32::try_from(from.since(whole.base_offset)).expect("the offset is within the batch");
    let mut header = BatchHeader { base_offset: from, record_count: 0, ..whole };
    header.last_offset_delta -= skipped;
    if header.base_sequence.0 >= 0 {
        header.base_sequence = header.base_sequence.plus(skipped);
    }
    let mut kept = Vec::new();
    if !planted::is("joined-batch-skipped") {
        records::visit((whole, bytes), from, |record| {
            records::push(&mut header, &mut kept, record);
        })?;
    }
    Ok((header, records::build(&header, kept)))
}
