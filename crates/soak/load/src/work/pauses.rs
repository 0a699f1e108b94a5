//! Measures the longest time without progress of a partition while records wait for it. Pure.

use std::collections::BTreeMap;

/// Waiting records and pauses of all partitions. Times are microseconds of the run.
#[derive(Debug, Default)]
pub(super) struct Pauses {
    partitions: BTreeMap<i32, Waiting>,
    /// The longest pause that ended since the last [`Self::take`].
    longest_us: u64,
}

#[derive(Debug, Default)]
struct Waiting {
    records: u64,
    /// Start of the current pause. It continues when records fail, because that is no progress.
    since_us: Option<u64>,
    progress_us: u64,
}

impl Pauses {
    /// Adds a record that waits since `since_us`.
    pub(super) fn waits(&mut self, partition: i32, since_us: u64) {
        let waiting = self.partitions.entry(partition).or_default();
        waiting.records += 1;
        waiting.since_us.get_or_insert(since_us.max(waiting.progress_us));
    }

    /// Removes a waiting record without counting it as progress.
    pub(super) fn given_up(&mut self, partition: i32) {
        let waiting = self.partitions.entry(partition).or_default();
        waiting.records = waiting.records.saturating_sub(1);
    }

    /// Reports that a record was acknowledged or consumed.
    pub(super) fn progress(&mut self, partition: i32, now_us: u64) {
        let waiting = self.partitions.entry(partition).or_default();
        waiting.records = waiting.records.saturating_sub(1);
        if let Some(since_us) = waiting.since_us {
            self.longest_us = self.longest_us.max(now_us.saturating_sub(since_us));
        }
        waiting.since_us = (waiting.records > 0).then_some(now_us);
        waiting.progress_us = now_us;
    }

    /// Reports that a client starts to read a partition. Records from before the first client did
    /// not wait.
    pub(super) fn begins(&mut self, partition: i32, now_us: u64) {
        let first = || Waiting { progress_us: now_us, ..Waiting::default() };
        self.partitions.entry(partition).or_insert_with(first);
    }

    /// The longest pause since the last call. A pause that continues counts from its start.
    pub(super) fn take(&mut self, now_us: u64) -> u64 {
        let going_on = self.partitions.values().filter(|waiting| waiting.records > 0);
        let longest_us = going_on
            .filter_map(|waiting| waiting.since_us)
            .map(|since_us| now_us.saturating_sub(since_us))
            .fold(self.longest_us, u64::max);
        self.longest_us = 0;
        longest_us
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, Clone, Copy)]
    enum Step {
        Waits(u64),
        GivenUp,
        Progress(u64),
        Begins(u64),
        /// Expects the longest pause at a time: (time, pause).
        Take(u64, u64),
    }
    use Step::{Begins, GivenUp, Progress, Take, Waits};

    #[test]
    fn a_pause_is_the_time_without_progress_while_records_wait() {
        let cases: [(&str, &[Step]); 8] = [
            ("nothing waits", &[Take(50, 0), Waits(60), Progress(61), Take(500, 1)]),
            (
                "progress continues",
                &[Waits(10), Take(30, 20), Take(50, 40), Progress(60), Take(61, 50)],
            ),
            (
                "records follow each other",
                &[Waits(1), Waits(2), Progress(5), Progress(9), Take(9, 4)],
            ),
            (
                "a late sender is not a pause",
                &[Waits(1), Progress(90), Waits(20), Progress(92), Take(95, 89)],
            ),
            ("given up is no progress", &[Waits(1), GivenUp, Waits(50), Take(60, 59)]),
            ("nothing waits any more", &[Waits(1), GivenUp, Take(60, 0)]),
            ("old records are read", &[Begins(100), Waits(3), Progress(107), Take(110, 7)]),
            (
                "a rebalance",
                &[
                    Begins(1),
                    Waits(1),
                    Progress(2),
                    Begins(50),
                    Waits(3),
                    Progress(60),
                    Take(60, 57),
                ],
            ),
        ];
        for (name, steps) in cases {
            let mut pauses = Pauses::default();
            for step in steps {
                match *step {
                    Waits(since) => pauses.waits(0, since),
                    GivenUp => pauses.given_up(0),
                    Progress(now) => pauses.progress(0, now),
                    Begins(now) => pauses.begins(0, now),
                    Take(now, longest) => assert_eq!(pauses.take(now), longest, "{name}, {now}"),
                }
            }
        }
    }
}
