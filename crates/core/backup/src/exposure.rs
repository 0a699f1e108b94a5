//! How old the oldest record of a partition is that the bucket lacks: its recovery point objective.

use std::collections::VecDeque;

use walrus_types::{Offset, TimestampMs};

/// Beyond this number, neighbouring samples are joined. The result then errs towards older.
const SAMPLES_MAX: usize = 32;

/// The high watermarks of a partition that the bucket has not reached, oldest first.
#[derive(Debug, Default)]
pub struct Exposure {
    samples: VecDeque<Sample>,
    /// Where the uploaded segments ended at the last look.
    uploaded: Offset,
}

/// The records between the previous sample and `end` were first seen committed at the time `at`.
#[derive(Debug, Clone, Copy)]
struct Sample {
    end: Offset,
    at: TimestampMs,
}

/// A sealed segment with records, which the bucket lacks.
#[derive(Debug, Clone, Copy)]
pub struct Missing {
    pub end: Offset,
    /// The time of its newest record.
    pub newest: TimestampMs,
}

impl Exposure {
    /// For a leader that has not seen the `missing` segments grow. `oldest` is the time of the first
    /// record. The metadata has only the newest time of each segment, so the records of a later
    /// one get the time of the segment before it.
    pub fn inherited(
        oldest: TimestampMs,
        missing: impl IntoIterator<Item = Missing>,
        now: TimestampMs,
    ) -> Self {
        let mut exposure = Self::default();
        let mut began = oldest;
        for Missing { end, newest } in missing {
            exposure.committed(end, began.min(newest).min(now));
            began = newest;
        }
        exposure
    }

    /// The partition had the high watermark `end` at the time `at`.
    pub fn committed(&mut self, end: Offset, at: TimestampMs) {
        if self.samples.back().is_some_and(|newest| newest.end >= end) {
            return;
        }
        if self.samples.len() == SAMPLES_MAX {
            self.join_pairs();
        }
        self.samples.push_back(Sample { end, at });
    }

    /// Notes where the uploaded segments end. Returns whether they reached further before.
    pub fn note_uploaded(&mut self, end: Offset) -> bool {
        end < std::mem::replace(&mut self.uploaded, end)
    }

    /// The bucket has lost records before `end`, the oldest of which is from the time `at`. Their
    /// samples are gone, so all missing records get that time.
    pub fn lost(&mut self, end: Offset, at: TimestampMs) {
        let end = self.samples.back().map_or(end, |newest| newest.end.max(end));
        let at = self.samples.front().map_or(at, |oldest| oldest.at.min(at));
        self.samples = [Sample { end, at }].into();
    }

    /// Halves the number of samples. The records of each pair get the time of its older sample.
    fn join_pairs(&mut self) {
        let (pairs, _odd) = self.samples.make_contiguous().as_chunks();
        let joined = pairs.iter().map(|[older, newer]| Sample { end: newer.end, at: older.at });
        self.samples = joined.collect();
    }

    /// The time of the oldest record from `stored` on; `None` if the bucket has all.
    pub fn since(&mut self, stored: Offset) -> Option<TimestampMs> {
        while self.samples.front().is_some_and(|oldest| oldest.end <= stored) {
            self.samples.pop_front();
        }
        self.samples.front().map(|oldest| oldest.at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_leader_does_not_date_a_segment_by_its_newest_record() {
        let missing = [(10, 500), (20, 900)]
            .map(|(end, newest)| Missing { end: Offset(end), newest: TimestampMs(newest) });
        let mut exposure = Exposure::inherited(TimestampMs(100), missing, TimestampMs(1000));
        assert_eq!(exposure.since(Offset(0)), Some(TimestampMs(100)));
        assert_eq!(exposure.since(Offset(10)), Some(TimestampMs(500)));
        assert_eq!(exposure.since(Offset(20)), None);
    }

    #[test]
    fn records_that_the_bucket_has_lost_count_with_their_own_age() {
        let mut exposure = Exposure::default();
        exposure.committed(Offset(10), TimestampMs(100));
        assert!(!exposure.note_uploaded(Offset(10)));
        assert_eq!(exposure.since(Offset(10)), None);
        exposure.committed(Offset(20), TimestampMs(900));

        assert!(exposure.note_uploaded(Offset(0)));
        exposure.lost(Offset(10), TimestampMs(100));
        assert_eq!(exposure.since(Offset(0)), Some(TimestampMs(100)));
        assert!(exposure.since(Offset(10)).is_some());
        assert_eq!(exposure.since(Offset(20)), None);
    }

    #[test]
    fn the_oldest_missing_record_is_never_taken_for_younger_than_it_is() {
        for (seconds, stored, expected) in
            [(9, 0, Some(1..=1)), (9, 40, Some(5..=5)), (9, 90, None), (500, 4950, Some(470..=496))]
        {
            let mut exposure = Exposure::default();
            (1..=seconds).for_each(|at| exposure.committed(Offset(10 * at), TimestampMs(at)));
            let since = exposure.since(Offset(stored));
            assert_eq!(since.is_some(), expected.is_some());
            assert!(
                since.zip(expected).is_none_or(|(at, range)| range.contains(&at.0)),
                "{since:?}"
            );
            assert!(exposure.samples.len() <= SAMPLES_MAX);
        }
    }
}
