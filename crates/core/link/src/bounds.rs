//! Compares the offsets and epochs of a mirror with those of its source.
//!
//! The task that copies a partition reads both sides, asks these functions, and acts on the result.

use std::{ops::Range, time::Duration};

use walrus_metadata::{
    Chain,
    link::{EPOCH_LEAD, Stop},
};
use walrus_types::{Epoch, Offset, TimestampMs, planted};

use crate::topics::SourceWriter;

/// A new leader of Kafka may show an older high watermark for `replica.lag.time.max.ms`.
pub const SHORTER_MAX: Duration = Duration::from_secs(30);

/// What the end of the source means for its mirror.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SourceEnd {
    /// The source has every offset of the mirror.
    CoversMirror,
    /// The source ends before the mirror, but its high watermark may still catch up.
    Shorter,
    /// The source has been shorter for so long that it must have lost records.
    Truncated,
}

/// What is known when the source has answered a Fetch with OFFSET_OUT_OF_RANGE.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutOfRange {
    /// From the log start offset of the mirror to its log end.
    pub mirror: Range<Offset>,
    /// The log start offset of the source.
    pub source_start: Offset,
    /// Whether the mirror has a retention of its own.
    pub keeps: bool,
    /// Whether clients wrote the topic here before it became a mirror.
    pub was_demoted: bool,
    /// Whether this leader has ever seen that the mirror had all records of the source.
    pub was_complete: bool,
}

/// What a link does about OFFSET_OUT_OF_RANGE.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Remedy {
    /// The source has not deleted the next record, so it may end too early: see [`check_end`].
    CheckEnd,
    /// The mirror drops its records, and continues at the log start offset of the source.
    Skip,
    /// Skipping would drop records that must stay, so an operator has to decide.
    Stop(Stop),
}

impl OutOfRange {
    /// Decides whether the mirror may skip the records that the source has deleted.
    pub fn remedy(&self) -> Remedy {
        if self.source_start <= self.mirror.end {
            return Remedy::CheckEnd;
        }
        if self.mirror.is_empty() {
            return Remedy::Skip;
        }
        // Clients may have written these records, and the source may never have had them.
        if self.was_demoted && !self.was_complete {
            return Remedy::Stop(Stop::Diverged(self.mirror.start));
        }
        if self.keeps {
            return Remedy::Stop(Stop::Missed(self.mirror.end..self.source_start));
        }
        Remedy::Skip
    }
}

/// Judges the end of a source. `shorter_for` is the time since it was first seen to end before the
/// mirror.
pub fn check_end(source_end: Offset, mirror_end: Offset, shorter_for: Duration) -> SourceEnd {
    if source_end >= mirror_end {
        SourceEnd::CoversMirror
    } else if shorter_for > SHORTER_MAX {
        SourceEnd::Truncated
    } else {
        SourceEnd::Shorter
    }
}

/// Whether a source that [`check_end`] has found truncated has lost records. In a planned switch
/// the source is a mirror of this cluster, and may take any time to catch up.
///
/// `source_end` must be read after `writer`, because the source may catch up and be promoted between
/// the two requests.
pub fn has_lost_records(writer: SourceWriter, source_end: Offset, mirror_end: Offset) -> bool {
    writer != SourceWriter::LinkFromHere && source_end < mirror_end
}

/// Whether the source is shorter only because it is still copying from here, as in a planned switch.
/// The mirror here is then the only complete copy.
pub fn is_catching_up(writer: SourceWriter, source_end: Offset, mirror_end: Offset) -> bool {
    writer == SourceWriter::LinkFromHere && source_end < mirror_end
}

/// The log start offset to which a mirror is to be pruned, if its source has deleted records since
/// the mirror began to follow it. `start_at_demotion` is where the source began at that time.
pub fn followed_start(source_start: Offset, start_at_demotion: Option<Offset>) -> Option<Offset> {
    let is_new = Some(source_start) > start_at_demotion || planted::is("old-deletions-followed");
    is_new.then_some(source_start)
}

/// Whether a reason to stop still holds, if the attempt that has found it began in the epoch
/// `began_in`. A roll keeps the records, but a rewind or a skip may have removed the reason.
pub fn stop_holds(chain: &Chain, began_in: Epoch) -> bool {
    !chain.is_reopened_since(began_in)
}

/// Whether the source may have removed tombstones and markers that a mirror has not copied.
///
/// Each of `copied_until` is a time up to which the mirror has all that the source has written.
/// Producers set timestamps, so one in the future proves nothing.
pub fn is_late(
    copied_until: impl IntoIterator<Item = TimestampMs>,
    now: TimestampMs,
    tombstone_ms: i64,
) -> bool {
    let is_recent = |at: TimestampMs| at <= now && now.0.saturating_sub(at.0) <= tombstone_ms;
    !copied_until.into_iter().any(is_recent)
}

/// Whether the leader epoch of a mirror is far enough above that of its source to copy without a
/// roll. A client that moves here ignores a leader with a lower epoch than the last one it saw.
pub fn outranks(mirror: Epoch, source: Epoch) -> bool {
    mirror.0 - EPOCH_LEAD / 2 > source.0
}

/// Whether a promotion may cut a mirror. `decided_end` is the end of the mirror, or `None` while it
/// has an open transaction.
pub fn may_cut(decided_end: Option<Offset>, source_end: Offset) -> bool {
    decided_end.is_some_and(|end| end >= source_end || planted::is("cut-before-end"))
}
