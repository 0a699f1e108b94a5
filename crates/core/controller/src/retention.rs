//! Which segments of a partition retention deletes, and why.
//!
//! [`judge`] is a pure function of the metadata. Segments are deleted whole and oldest first, and
//! the first one that stays keeps all later ones. The open segment cannot be deleted: the result
//! says to roll it first, and the next run deletes it. The broker turns the result into a command
//! of the metadata log; the files are deleted after that is applied.
//! [`consumer_lag`](crate::consumer_lag) predicts deletions with the same rules.
//!
//! The rules are Kafka's: `retention.ms` counts from a segment's max timestamp, and
//! `retention.bytes` deletes a segment only while the rest is not below the limit. In addition,
//! `WALRUS_RETENTION_GENERATIONS` limits the number of sealed segments.

pub mod clock;

use std::fmt;

use walrus_types::{
    Epoch, Offset, TimestampMs,
    time::{Span, Utc},
};

/// The limits of retention. `None` means no limit (Kafka's -1).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Keep {
    /// `retention.ms`.
    pub ms: Option<u64>,
    /// `retention.bytes`.
    pub bytes: Option<u64>,
    /// `walrus.retention.generations`: the largest number of sealed segments.
    pub generations: Option<usize>,
}

/// The input for one segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Segment {
    pub epoch: Epoch,
    pub base: Offset,
    /// The offset after its last record; for the open segment the high watermark.
    pub end: Offset,
    pub bytes: u64,
    /// [`TimestampMs::NONE`] without one.
    pub max_timestamp: TimestampMs,
    /// When a broker last wrote to it: the time of its seal, or of the last append. Timestamps
    /// later than this are limited to it, because one from the future would keep all segments for
    /// ever (L10).
    pub written_at: Option<TimestampMs>,
}

/// Why a segment is deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Why {
    /// All its records are below the log start offset.
    BelowLogStart { log_start: Offset },
    TooOld {
        /// Its max timestamp.
        newest: TimestampMs,
        /// `retention.ms`.
        keep_ms: u64,
    },
    /// The partition is large enough without it.
    TooLarge {
        /// Size without it.
        rest_bytes: u64,
        /// `retention.bytes`.
        keep_bytes: u64,
    },
    /// There are too many sealed segments.
    TooMany {
        /// Sealed segments, with this one.
        sealed: usize,
        keep: usize,
    },
}

impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::BelowLogStart { log_start } => {
                write!(f, "all its records are below the log start offset {log_start}")
            }
            Self::TooOld { newest, keep_ms } => {
                let newest = Utc::from(*newest);
                let keep = Span(*keep_ms);
                write!(f, "its newest record is from {newest}, retention.ms is {keep}")
            }
            Self::TooLarge { rest_bytes, keep_bytes } => {
                write!(
                    f,
                    "the partition still has {rest_bytes} bytes without it, retention.bytes is {keep_bytes}"
                )
            }
            Self::TooMany { sealed, keep } => {
                write!(
                    f,
                    "it is the oldest of {sealed} sealed segments, walrus.retention.generations is {keep}"
                )
            }
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    /// The log start offset after the deletion. Never decreases.
    pub log_start: Offset,
    /// Sealed segments to delete, oldest first.
    pub drop: Vec<(Epoch, Why)>,
    /// The open segment is due as well: roll it, then judge again.
    pub roll_first: Option<Why>,
    /// The first segment that stays, and what it lacks to be deleted.
    pub next: Option<Next>,
}

/// The segment that is deleted next, and when: the first rule that applies deletes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Next {
    pub epoch: Epoch,
    pub bytes: u64,
    /// When it is too old, if there is a time limit.
    pub too_old_from: Option<TimestampMs>,
    /// Bytes that must be appended after it, if there is a size limit.
    pub lacking_bytes: Option<u64>,
    /// Segments that must be sealed after it, if their number is limited.
    pub lacking_seals: Option<usize>,
}

impl Next {
    fn of(segment: &Segment, rest: Rest, keep: &Keep) -> Option<Self> {
        let next = Self {
            epoch: segment.epoch,
            bytes: segment.bytes,
            too_old_from: too_old_from(segment, keep),
            lacking_bytes: lacking_bytes(rest.bytes, keep),
            lacking_seals: lacking_seals(rest.sealed, keep),
        };
        let lacks_nothing_known = next.too_old_from.is_none()
            && next.lacking_bytes.is_none()
            && next.lacking_seals.is_none();
        (!lacks_nothing_known).then_some(next)
    }
}

/// Judges the segments of a partition: the sealed ones, oldest first, and the open one if there is
/// one.
///
/// # Panics
/// When segments are missing or out of order, which the metadata rules out.
#[must_use]
pub fn judge(
    sealed: &[Segment],
    open: Option<&Segment>,
    log_start: Offset,
    keep: &Keep,
    now: TimestampMs,
) -> Decision {
    let chain = || sealed.iter().chain(open);
    for (old, new) in chain().zip(chain().skip(1)) {
        let follows = old.epoch < new.epoch && old.end == new.base;
        assert!(follows, "the chain breaks between epochs {} and {}", old.epoch, new.epoch);
    }
    let mut decision = Decision { log_start, drop: Vec::new(), roll_first: None, next: None };
    let mut bytes: u64 = chain().map(|segment| segment.bytes).sum();
    for (at, segment) in sealed.iter().enumerate() {
        let rest = Rest { sealed: sealed.len() - at, bytes: bytes - segment.bytes };
        let Some(why) = below_log_start(segment, log_start)
            .or_else(|| too_many(rest, keep))
            .or_else(|| too_old_or_large(segment, rest, keep, now))
        else {
            decision.next = Next::of(segment, rest, keep);
            return decision;
        };
        decision.drop.push((segment.epoch, why));
        decision.log_start = decision.log_start.max(segment.end);
        bytes = rest.bytes;
    }
    if let Some(open) = open.filter(|open| open.end > open.base) {
        let rest = Rest { sealed: 0, bytes: bytes - open.bytes };
        // Deleted records alone are no reason to roll: consumers of a queue-like topic delete all
        // the time, and the next roll for size comes soon enough.
        decision.roll_first = too_old_or_large(open, rest, keep, now);
        if decision.roll_first.is_none() {
            decision.next = Next::of(open, rest, keep);
        }
    }
    decision
}

/// The rest of the partition, from the oldest remaining segment on.
#[derive(Clone, Copy)]
struct Rest {
    /// Sealed segments, including this one.
    sealed: usize,
    /// Bytes after this one.
    bytes: u64,
}

fn below_log_start(segment: &Segment, log_start: Offset) -> Option<Why> {
    (segment.end <= log_start).then_some(Why::BelowLogStart { log_start })
}

fn too_many(rest: Rest, keep: &Keep) -> Option<Why> {
    (lacking_seals(rest.sealed, keep)? == 0)
        .then(|| Why::TooMany { sealed: rest.sealed, keep: keep.generations.unwrap_or(0) })
}

fn too_old_or_large(segment: &Segment, rest: Rest, keep: &Keep, now: TimestampMs) -> Option<Why> {
    let too_old = || {
        let newest = newest(segment)?;
        let keep_ms = keep.ms?;
        (now >= too_old_from(segment, keep)?).then_some(Why::TooOld { newest, keep_ms })
    };
    let too_large = || {
        (lacking_bytes(rest.bytes, keep)? == 0)
            .then_some(Why::TooLarge { rest_bytes: rest.bytes, keep_bytes: keep.bytes? })
    };
    too_old().or_else(too_large)
}

/// The first time at which a segment is too old; `None` if never.
pub(crate) fn too_old_from(segment: &Segment, keep: &Keep) -> Option<TimestampMs> {
    let keep_ms = i64::try_from(keep.ms?).unwrap_or(i64::MAX);
    Some(TimestampMs(newest(segment)?.0.saturating_add(keep_ms).saturating_add(1)))
}

/// Bytes that must follow a segment before it exceeds the size limit; `None` without a limit.
pub(crate) fn lacking_bytes(rest_bytes: u64, keep: &Keep) -> Option<u64> {
    Some(keep.bytes?.saturating_sub(rest_bytes))
}

/// Segments that must still be sealed before the oldest of `sealed` exceeds the limit; `None`
/// without a limit.
pub(crate) fn lacking_seals(sealed: usize, keep: &Keep) -> Option<usize> {
    Some(keep.generations?.saturating_add(1).saturating_sub(sealed))
}

/// The max timestamp of a segment, limited to when it was written. Without a timestamp it is the
/// time of writing.
fn newest(segment: &Segment) -> Option<TimestampMs> {
    let claimed = Some(segment.max_timestamp).filter(|time| *time > TimestampMs::NONE);
    match (claimed, segment.written_at) {
        (Some(claimed), Some(written)) => Some(claimed.min(written)),
        (claimed, written) => claimed.or(written),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_000;

    /// A chain out of `bytes@timestamp` or `bytes@timestamp/written`, ten offsets each; the last
    /// is the open one.
    fn chain(text: &str) -> (Vec<Segment>, Segment) {
        let segment = |(at, text): (usize, &str)| {
            let (bytes, times) = text.split_once('@').unwrap();
            let (timestamp, written) = match times.split_once('/') {
                Some((timestamp, written)) => (timestamp, Some(written.parse().unwrap())),
                None => (times, None),
            };
            let at = i32::try_from(at).unwrap();
            let bytes = bytes.parse().unwrap();
            Segment {
                epoch: Epoch(at + 1),
                base: Offset(i64::from(at) * 10),
                end: Offset(i64::from(at) * 10 + if bytes == 0 { 0 } else { 10 }),
                bytes,
                max_timestamp: TimestampMs(timestamp.parse().unwrap()),
                written_at: written.map(TimestampMs),
            }
        };
        let mut all: Vec<Segment> = text.split_whitespace().enumerate().map(segment).collect();
        let open = all.pop().unwrap();
        (all, open)
    }

    fn word(why: Why) -> &'static str {
        match why {
            Why::BelowLogStart { .. } => "below",
            Why::TooOld { .. } => "old",
            Why::TooLarge { .. } => "large",
            Why::TooMany { .. } => "many",
        }
    }

    #[track_caller]
    fn check(keep: &Keep, log_start: i64, segments: &str, expected: &str) {
        let (sealed, open) = chain(segments);
        let decision = judge(&sealed, Some(&open), Offset(log_start), keep, TimestampMs(NOW));
        let mut said = format!("start={}", decision.log_start);
        for (epoch, why) in &decision.drop {
            said += &format!(" {epoch}:{}", word(*why));
        }
        if let Some(why) = decision.roll_first {
            said += &format!(" roll:{}", word(why));
        }
        assert_eq!(said, expected, "{segments}");
    }

    const ALL: Keep = Keep { ms: None, bytes: None, generations: None };
    const HUNDRED_MS: Keep = Keep { ms: Some(100), ..ALL };
    const HUNDRED_BYTES: Keep = Keep { bytes: Some(100), ..ALL };

    #[test]
    fn without_limits_everything_stays() {
        check(&ALL, 0, "50@1 50@2 50@3", "start=0");
    }

    #[test]
    fn a_segment_goes_when_its_newest_record_is_older_than_retention() {
        check(&HUNDRED_MS, 0, "5@899 5@900 5@1000", "start=10 1:old");
        check(&HUNDRED_MS, 0, "5@950 5@100 5@1000", "start=0"); // the first that stays keeps the rest
    }

    #[test]
    fn the_open_segment_is_rolled_when_it_is_all_that_is_left_and_too_old() {
        check(&HUNDRED_MS, 0, "5@1 5@2 5@3", "start=20 1:old 2:old roll:old");
        check(&HUNDRED_MS, 0, "5@1 5@950 5@3", "start=10 1:old");
        check(&HUNDRED_MS, 0, "5@1 5@2 0@-1", "start=20 1:old 2:old"); // an empty one stays
    }

    #[test]
    fn a_timestamp_from_the_future_counts_as_the_time_of_writing() {
        check(&HUNDRED_MS, 0, "5@99999 5@1000", "start=0"); // nothing better is known
        check(&HUNDRED_MS, 0, "5@99999/800 5@1000", "start=10 1:old");
        check(&HUNDRED_MS, 0, "5@99999/950 5@1000", "start=0");
        check(&HUNDRED_MS, 0, "5@-1/800 5@1000", "start=10 1:old"); // no timestamps at all
        check(&HUNDRED_MS, 0, "5@-1 5@1000", "start=0");
    }

    #[test]
    fn the_oldest_go_while_the_rest_is_not_less_than_retention_bytes() {
        check(&HUNDRED_BYTES, 0, "60@1 60@1 60@1", "start=10 1:large");
        check(&HUNDRED_BYTES, 0, "60@1 60@1 40@1", "start=10 1:large");
        check(&HUNDRED_BYTES, 0, "60@1 60@1 39@1", "start=0");
        let nothing = Keep { bytes: Some(0), ..ALL };
        check(&nothing, 0, "60@1 60@1 60@1", "start=20 1:large 2:large roll:large");
    }

    #[test]
    fn only_so_many_sealed_segments_stay() {
        for (generations, expected) in
            [(3, "start=0"), (1, "start=20 1:many 2:many"), (0, "start=30 1:many 2:many 3:many")]
        {
            let keep = Keep { generations: Some(generations), ..ALL };
            check(&keep, 0, "5@1 5@1 5@1 5@1", expected);
        }
    }

    #[test]
    fn what_lies_below_the_log_start_goes_and_the_log_start_never_falls() {
        check(&ALL, 10, "5@1 5@1 5@1", "start=10 1:below");
        check(&ALL, 19, "5@1 5@1 5@1", "start=19 1:below");
        check(&ALL, 30, "5@1 5@1 5@1", "start=30 1:below 2:below");
        check(&HUNDRED_MS, 15, "5@1 5@1 5@1000", "start=20 1:below 2:old");
    }

    #[test]
    fn what_goes_next_says_what_it_still_lacks() {
        let next = |keep: Keep, segments: &str| {
            let (sealed, open) = chain(segments);
            let decision = judge(&sealed, Some(&open), Offset(0), &keep, TimestampMs(NOW));
            let told = |next: Next| {
                let Next { epoch, bytes, too_old_from, lacking_bytes, lacking_seals } = next;
                (epoch.0, bytes, too_old_from.map(|at| at.0), lacking_bytes, lacking_seals)
            };
            decision.next.map(told)
        };
        let both = Keep { ms: Some(100), bytes: Some(100), generations: Some(5) };
        assert_eq!(next(ALL, "5@1 5@1"), None, "nothing takes it");
        assert_eq!(next(HUNDRED_MS, "5@1 7@950 5@1"), Some((2, 7, Some(1_051), None, None)));
        assert_eq!(next(HUNDRED_BYTES, "60@1 60@1"), Some((1, 60, None, Some(40), None)));
        assert_eq!(next(both, "9@950 5@1 5@1"), Some((1, 9, Some(1_051), Some(90), Some(4))));
        assert_eq!(next(HUNDRED_MS, "5@950"), Some((1, 5, Some(1_051), None, None)), "open");
        assert_eq!(next(HUNDRED_MS, "5@1"), None, "it goes as soon as it is sealed");
    }

    #[test]
    fn a_decision_explains_itself() {
        let newest = TimestampMs(1_767_435_065_000);
        let why = Why::TooOld { newest, keep_ms: 7 * 86_400_000 };
        let expected = "its newest record is from 2026-01-03 10:11:05 UTC, retention.ms is 7 days";
        assert_eq!(why.to_string(), expected);
    }

    #[test]
    #[should_panic(expected = "the chain breaks between epochs 1 and 3")]
    fn a_chain_with_a_gap_is_refused() {
        let (sealed, open) = chain("5@1 5@1 5@1");
        let _broken = judge(&sealed[..1], Some(&open), Offset(0), &ALL, TimestampMs(NOW));
    }
}
