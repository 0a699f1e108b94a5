//! How old the oldest record of a partition is that the bucket lacks: its recovery point objective.

use std::collections::VecDeque;

use walrus_types::{Offset, TimestampMs};

/// Beyond this number, neighbouring samples are joined. The result then errs towards older.
const SAMPLES_MAX: usize = 32;

/// The high watermarks that the bucket has not reached, each with the time when it was first seen.
#[derive(Debug, Default)]
pub struct Exposure(VecDeque<(Offset, TimestampMs)>);

impl Exposure {
    /// The partition had the high watermark `end` at the time `at`.
    pub fn committed(&mut self, end: Offset, at: TimestampMs) {
        if self.0.back().is_some_and(|(known, _)| *known >= end) {
            return;
        }
        if self.0.len() == SAMPLES_MAX {
            let pairs = self.0.make_contiguous().chunks_exact(2);
            self.0 = pairs.map(|pair| (pair[1].0, pair[0].1)).collect();
        }
        self.0.push_back((end, at));
    }

    /// The time of the oldest record from `stored` on; `None` if the bucket has all.
    pub fn since(&mut self, stored: Offset) -> Option<TimestampMs> {
        while self.0.pop_front_if(|(end, _)| *end <= stored).is_some() {}
        self.0.front().map(|(_, at)| *at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
            assert!(exposure.0.len() <= SAMPLES_MAX);
        }
    }
}
