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

#[derive(Debug)]
pub struct Copied<'a> {
    /// Each begins where the one before it ends.
    pub batches: Vec<Cow<'a, [u8]>>,
    pub end: Offset,
    /// The offsets without a record.
    pub gaps: u64,
    pub newest: TimestampMs,
}

/// The batches for a mirror that ends at `end`. `at_risk` are the producers with open transactions
/// there, if the source may have removed their markers.
///
/// # Errors
/// The first batch cannot be copied. A later one that cannot is the first of the next response.
pub fn batches(
    end: Offset,
    response: &[u8],
    mut at_risk: BTreeSet<ProducerId>,
) -> Result<Copied<'_>, Stop> {
    let mut copied = Copied { batches: Vec::new(), end, gaps: 0, newest: TimestampMs::NONE };
    let all = whole_batches(response, end).try_for_each(|batch| copied.add(batch?, &mut at_risk));
    match all {
        Err(why) if copied.batches.is_empty() => Err(why),
        _ => Ok(copied),
    }
}

impl<'a> Copied<'a> {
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
        if gaps > 0 && !at_risk.is_empty() && !planted::is("lost-marker-ignored") {
            return Err(Stop::MarkerLost(self.end));
        }
        if self.gaps + gaps > GAPS_MAX {
            return Err(unreadable(header.base_offset, "it is too far from the batch before it"));
        }
        if header.marker.is_some() {
            at_risk.remove(&header.producer_id);
        }
        while self.end < header.base_offset {
            let filler = batch::filler(self.end..header.base_offset);
            self.batches.push(batch::build(&filler, &[]).into());
            self.end = filler.end();
        }
        self.batches.push(bytes);
        (self.end, self.gaps, self.newest) =
            (header.end(), self.gaps + gaps, self.newest.max(header.max_timestamp));
        Ok(())
    }
}

/// The part of a batch from an offset within it on.
fn rest_of(whole: (BatchHeader, &[u8]), from: Offset) -> Result<(BatchHeader, Vec<u8>), Stop> {
    let skipped =
        i32::try_from(from.since(whole.0.base_offset)).expect("the offset is within the batch");
    let mut header = BatchHeader { base_offset: from, record_count: 0, ..whole.0 };
    header.last_offset_delta -= skipped;
    if header.base_sequence.0 >= 0 {
        header.base_sequence = header.base_sequence.plus(skipped);
    }
    let mut kept = Vec::new();
    if !planted::is("joined-batch-skipped") {
        records::visit(whole, from, |record| records::push(&mut header, &mut kept, record))?;
    }
    Ok((header, records::build(&header, kept)))
}

/// Whether `stored` begins with the batch that was `sent` to the source and got the offset `base`. The
/// source may have compressed it in another way, or set its time.
pub fn is_copy(stored: &[u8], base: Offset, sent: &BatchHeader) -> bool {
    let facts = |it: &BatchHeader| (it.producer(), it.base_sequence, it.record_count);
    BatchHeader::parse(stored).is_ok_and(|it| {
        it.base_offset == base
            && facts(&it) == facts(sent)
            && (it.is_log_append_time() || it.base_timestamp == sent.base_timestamp)
    })
}

/// Whether a forwarded batch counts as copied although the mirror does not have it, because the source
/// had compacted it before the link read it. Otherwise its producer would repeat it for ever.
///
/// `high_watermark` is that of the mirror before the batch was `sent`, and `at_source` is what the
/// source has at `base` after its answer. A source that gives an offset below that high watermark has
/// either recognised a repeated batch, or has lost records and stored the batch again. In the second
/// case the batch is still there.
pub fn is_compacted_copy(
    sent: &BatchHeader,
    base: Offset,
    high_watermark: Offset,
    at_source: &[u8],
) -> bool {
    let end = base.plus(sent.record_count.into());
    let is_repeated = sent.producer_id.is_some() && end <= high_watermark;
    is_repeated && BatchHeader::parse(at_source).is_ok() && !is_copy(at_source, base, sent)
}

/// Whether a promotion may cut a mirror whose source ends at `theirs`. `decided_end` is its end, if it
/// has no open transaction.
pub fn may_cut(decided_end: Option<Offset>, theirs: Offset) -> bool {
    decided_end.is_some_and(|end| end >= theirs || planted::is("cut-before-end"))
}
