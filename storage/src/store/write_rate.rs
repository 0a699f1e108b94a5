//! Decides whether segment files are written past the page cache.
//!
//! The page cache serves readers that are behind the hot tail, but its new pages cost time: on a
//! virtual machine whose memory is allocated on demand, they took a fifth of all CPU time. So only a
//! store that writes little writes through it.

use std::time::Duration;

/// The time over which the rate is measured.
const WINDOW: Duration = Duration::from_millis(500);

/// The rate at which all segment files of a store grow.
#[derive(Debug)]
pub(super) struct WriteRate {
    /// From this rate on files are written past the cache, until the rate is below half of it.
    past_cache_bytes_per_s: u64,
    window_began: Duration,
    window_bytes: u64,
    is_fast: bool,
}

impl WriteRate {
    pub(super) const fn new(past_cache_bytes_per_s: u64) -> Self {
        Self {
            past_cache_bytes_per_s,
            window_began: Duration::ZERO,
            window_bytes: 0,
            is_fast: past_cache_bytes_per_s == 0,
        }
    }

    /// Counts bytes before they are written; returns whether to write them past the page cache.
    /// `now` is the time since any fixed instant.
    pub(super) fn write(&mut self, bytes: u64, now: Duration) -> bool {
        let passed = now.saturating_sub(self.window_began);
        if passed >= WINDOW {
            let passed_ms = u64::try_from(passed.as_millis()).unwrap_or(u64::MAX);
            let per_s = self.window_bytes.saturating_mul(1000) / passed_ms.max(1);
            let wanted = self.past_cache_bytes_per_s;
            self.is_fast = per_s >= if self.is_fast { wanted / 2 } else { wanted };
            self.window_began = now;
            self.window_bytes = 0;
        }
        self.window_bytes = self.window_bytes.saturating_add(bytes);
        self.is_fast
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    /// (at which millisecond, bytes, past the cache?)
    type Step = (u64, u64, bool);

    #[test]
    fn bytes_go_past_the_cache_while_much_is_written_and_not_at_a_single_burst() {
        let cases: [(&str, u64, &[Step]); 5] = [
            ("little", 64 * MIB, &[(0, MIB, false), (500, MIB, false), (1000, MIB, false)]),
            ("a burst after rest", 64 * MIB, &[(9000, 40 * MIB, false), (9100, MIB, false)]),
            ("much", 64 * MIB, &[(0, 40 * MIB, false), (500, MIB, true), (600, MIB, true)]),
            (
                "less, but not half",
                64 * MIB,
                &[(0, 40 * MIB, false), (500, 20 * MIB, true), (1000, MIB, true)],
            ),
            (
                "much, then little",
                64 * MIB,
                &[(0, 40 * MIB, false), (500, MIB, true), (1000, MIB, false), (1500, MIB, false)],
            ),
        ];
        for (name, wanted, steps) in cases {
            let mut rate = WriteRate::new(wanted);
            for (at_ms, bytes, past) in steps {
                let answer = rate.write(*bytes, Duration::from_millis(*at_ms));
                assert_eq!(answer, *past, "{name}, at {at_ms} ms");
            }
        }
    }

    #[test]
    fn a_rate_of_nothing_means_always() {
        let mut rate = WriteRate::new(0);
        assert!(rate.write(1, Duration::ZERO));
        assert!(rate.write(1, Duration::from_secs(60)));
    }
}
