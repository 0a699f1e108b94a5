//! Decides where the open segment of an only replica ends after a restart.
//!
//! | the file | the segment is sealed | the lost offsets are |
//! |---|---|---|
//! | has all that it has reached | at the end of the file | |
//! | has less than it has reached | at the end that it has reached | a gap, unless the bucket has them |
//! | may have had more than anything says | with a loss, at the greatest end that is known | used again |

use walrus_metadata::SealedAt;
use walrus_storage::{segment::ReadError, store::Stores};
use walrus_types::{Offset, SegmentId, TimestampMs, batch, planted};

/// What a disk knows about the end of an open segment.
#[derive(Debug, Clone, Copy)]
pub(super) struct Evidence {
    /// The batches in the file.
    pub(super) file: SealedAt,
    /// The file has further bytes, in which no batch is intact.
    pub(super) has_damaged_end: bool,
    /// The record of ends.
    pub(super) reached: Option<SealedAt>,
    /// The record of ends may have lost its last entries.
    pub(super) may_be_short: bool,
}

/// How a segment is sealed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Decision {
    pub(super) sealed: SealedAt,
    /// Set if the segment may have had records beyond `sealed`: the greatest end that is known.
    pub(super) seen: Option<Offset>,
}

impl Evidence {
    /// Blocks on the disk.
    pub(super) fn read(store: &Stores, id: SegmentId) -> Result<Self, ReadError> {
        let segment = store.segment(id);
        let extent = segment.load()?;
        let reached = store.reached(id).filter(|_| !planted::is("short-file-reuses-offsets"));
        Ok(Self {
            file: SealedAt {
                end: extent.end,
                bytes: extent.bytes,
                max_timestamp: extent.max_timestamp,
            },
            has_damaged_end: matches!(segment.end(), Err(ReadError::Damaged { .. })),
            reached: reached.map(|reached| SealedAt {
                end: reached.end,
                bytes: reached.bytes,
                max_timestamp: reached.max_timestamp,
            }),
            may_be_short: store.may_be_short(id),
        })
    }

    /// A mirror gets no gap, because its link copies the lost records again.
    pub(super) fn decide(self, log_start: Offset, is_mirror: bool) -> Decision {
        let beyond_file = self.reached.filter(|reached| reached.end > self.file.end);
        let furthest = beyond_file.unwrap_or(self.file);
        let mut sealed = if is_mirror { self.file } else { furthest };
        let is_unexplained = self.has_damaged_end && beyond_file.is_none();
        let may_lack_records =
            (self.may_be_short || is_unexplained) && !planted::is("unknown-end-sealed-as-whole");
        // Records were deleted up to the log start offset, so the segment has had them.
        let seen = furthest.end.max(log_start);
        let is_lossy = may_lack_records || sealed.end < seen;
        sealed.end = sealed.end.max(log_start);
        assert!(sealed.end >= self.file.end, "{sealed:?} would cut off records of {self:?}");
        Decision { sealed, seen: is_lossy.then_some(seen) }
    }
}

impl Decision {
    /// Adds the batches that follow the segment's end in the bucket.
    pub(super) fn extend(&mut self, batches: &[u8]) {
        for (header, _) in batch::batches(batches).flatten() {
            self.sealed.end = header.end();
            self.sealed.bytes += header.batch_bytes as u64;
            self.sealed.max_timestamp = self.sealed.max_timestamp.max(header.max_timestamp);
        }
        self.seen = self.seen.map(|seen| seen.max(self.sealed.end));
    }

    pub(super) fn sealed_at(self, now: TimestampMs) -> SealedAt {
        SealedAt::new(self.sealed.end, self.sealed.bytes, self.sealed.max_timestamp, now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn up_to(end: i64) -> SealedAt {
        SealedAt { end: Offset(end), bytes: end.unsigned_abs(), max_timestamp: TimestampMs(1) }
    }

    #[test]
    fn an_offset_is_used_again_only_after_a_seal_that_records_a_loss() {
        let whole = Evidence {
            file: up_to(5),
            has_damaged_end: false,
            reached: Some(up_to(5)),
            may_be_short: false,
        };
        let short = Evidence { reached: Some(up_to(9)), ..whole };
        let damaged = Evidence { has_damaged_end: true, ..whole };
        for (evidence, log_start, is_mirror, expected) in [
            (whole, 0, false, (5, None)),
            (whole, 5, true, (5, None)),
            (Evidence { reached: None, ..whole }, 0, false, (5, None)),
            (Evidence { reached: Some(up_to(3)), ..whole }, 0, false, (5, None)),
            (short, 0, false, (9, None)),
            (short, 7, false, (9, None)),
            (Evidence { has_damaged_end: true, ..short }, 0, false, (9, None)),
            (damaged, 0, false, (5, Some(5))),
            (Evidence { reached: None, ..damaged }, 0, false, (5, Some(5))),
            (Evidence { may_be_short: true, ..whole }, 0, false, (5, Some(5))),
            (Evidence { may_be_short: true, ..short }, 0, false, (9, Some(9))),
            (whole, 7, false, (7, Some(7))),
            (short, 0, true, (5, Some(9))),
        ] {
            let Decision { sealed, seen } = evidence.decide(Offset(log_start), is_mirror);
            let found = (sealed.end.0, seen.map(|seen| seen.0));
            assert_eq!(found, expected, "{evidence:?}, from {log_start}, mirror: {is_mirror}");
        }
    }
}
