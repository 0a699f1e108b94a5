//! Decides when the backup of a node is so old that an operator should know.

use walrus_types::UptimeMs;

/// Records may wait this much longer than the time between two tails.
const LATE_MS: u64 = 60_000;
/// They must be late for this long. A new leader does not know the tails of the previous one, so it
/// takes records for missing until it has uploaded their segment.
const LASTS_MS: u64 = 60_000;

/// Follows the age of the oldest record that the bucket lacks.
#[derive(Debug, Default)]
pub struct Behind {
    late_since: Option<UptimeMs>,
}

impl Behind {
    /// Notes that age, and returns whether the backup is behind. With a `tail_ms` of 0, records wait
    /// for their seal by the operator's choice.
    pub fn note(&mut self, age_ms: u64, tail_ms: u64, now: UptimeMs) -> bool {
        if tail_ms == 0 || age_ms <= tail_ms.saturating_add(LATE_MS) {
            self.late_since = None;
            return false;
        }
        now.since(*self.late_since.get_or_insert(now)) >= LASTS_MS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_is_behind_only_when_records_have_been_late_for_a_minute() {
        // The ages in seconds are half a minute apart.
        for (tail_s, ages_s, expected) in [
            (10, [10, 10, 10, 10], false),
            (10, [50, 80, 110, 140], true),
            (10, [20, 50, 80, 110], false),
            (10, [3_600, 0, 3_600, 3_630], false),
            (10, [100, 130, 160, 5], false),
            (600, [500, 530, 560, 590], false),
            (0, [3_000, 3_030, 3_060, 3_090], false),
        ] {
            let mut behind = Behind::default();
            let mut is_behind = false;
            for (step, age_s) in (0..).zip(ages_s) {
                is_behind = behind.note(age_s * 1_000, tail_s * 1_000, UptimeMs(step * 30_000));
            }
            assert_eq!(is_behind, expected, "{tail_s} {ages_s:?}");
        }
    }
}
