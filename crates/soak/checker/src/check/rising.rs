//! The history of a number that must not fall.

use std::collections::VecDeque;

/// The number of steps that are kept. The value at an earlier time is unknown.
const STEPS_MAX: usize = 1_000;

#[derive(Debug, Default)]
pub(super) struct Rising(VecDeque<(u64, u64)>);

impl Rising {
    /// A client saw this value at the time `t`. Times do not go back.
    pub(super) fn add(&mut self, t: u64, value: u64) {
        if self.0.back().is_some_and(|(_, known)| *known >= value) {
            return;
        }
        if self.0.len() == STEPS_MAX {
            self.0.pop_front();
        }
        self.0.push_back((t, value));
    }

    /// The greatest value that was seen before `t`.
    pub(super) fn before(&self, t: u64) -> Option<u64> {
        let later = self.0.partition_point(|(at, _)| *at < t);
        later.checked_sub(1).and_then(|last| self.0.get(last)).map(|(_, value)| *value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_observed_at_a_time_is_unknown_before_it() {
        let mut rising = Rising::default();
        for (t, value) in [(10, 5), (20, 3), (30, 8)] {
            rising.add(t, value);
        }
        for (t, expected) in [(10, None), (11, Some(5)), (30, Some(5)), (31, Some(8))] {
            assert_eq!(rising.before(t), expected, "at {t}");
        }
        for t in 100..100 + STEPS_MAX as u64 {
            rising.add(t, t);
        }
        assert_eq!(
            (rising.before(31), rising.before(u64::MAX)),
            (None, Some(99 + STEPS_MAX as u64))
        );
    }
}
