//! Decides whether the next group waits for the writers that the last one has released.
//!
//! Writers that wait for each append come back a moment after their flush. Without a wait the first
//! of them gets a flush of its own, and the others wait for two. A single writer never waits. If the
//! writers do not come back in time, the log tries again less and less often.

use std::{ops::RangeInclusive, time::Duration};

/// More writers take longer to come back than a flush, and two groups in turn serve them better.
const WRITERS: RangeInclusive<usize> = 3..=32;
/// The longest wait, however slow the disk is. The log's thread does not sleep in it.
const WAIT_MAX: Duration = Duration::from_micros(200);
/// The most groups between two attempts.
const SKIP_MAX: u32 = 1024;

/// A wait for entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Wait {
    pub(super) entries: usize,
    pub(super) at_most: Duration,
}

#[derive(Debug, Default)]
pub(super) struct Gather {
    /// Groups that still begin without a wait, and their number after the next failure.
    skip: u32,
    next_skip: u32,
}

impl Gather {
    /// A flush has released `released` entries after `flush`; `waiting` arrived meanwhile.
    pub(super) fn after(
        &mut self,
        released: usize,
        waiting: usize,
        flush: Duration,
    ) -> Option<Wait> {
        let entries = released + waiting;
        if !WRITERS.contains(&entries) {
            return None;
        }
        if let Some(skip) = self.skip.checked_sub(1) {
            self.skip = skip;
            return None;
        }
        Some(Wait { entries, at_most: flush.min(WAIT_MAX) })
    }

    /// Reports whether the entries came in time.
    pub(super) fn ended(&mut self, have_come: bool) {
        if have_come {
            self.next_skip /= 2;
        } else {
            self.skip = self.next_skip;
            self.next_skip = (self.next_skip * 4).clamp(1, SKIP_MAX);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FLUSH: Duration = Duration::from_micros(100);

    #[test]
    fn several_writers_are_awaited_for_one_flush_at_most_and_a_single_one_never() {
        for (released, waiting, flush, expected) in [
            (1, 0, FLUSH, None),
            (128, 128, FLUSH, None),
            (1, 9, FLUSH, Some(Wait { entries: 10, at_most: FLUSH })),
            (10, 0, 50 * FLUSH, Some(Wait { entries: 10, at_most: WAIT_MAX })),
        ] {
            assert_eq!(Gather::default().after(released, waiting, flush), expected);
        }
    }

    #[test]
    fn writers_that_do_not_come_back_are_hardly_ever_awaited() {
        for (come_back, expected) in [(true, 10_000..=10_000), (false, 10..=20)] {
            let mut gather = Gather::default();
            let mut waits = 0;
            for _ in 0..10_000 {
                if gather.after(5, 5, FLUSH).is_some() {
                    waits += 1;
                    gather.ended(come_back);
                }
            }
            assert!(expected.contains(&waits), "{waits} waits");
        }
    }
}
