//! Logs what repeats once a minute, and counts the rest.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use walrus_types::UptimeMs;

/// The time between two log lines about the same thing.
const AGAIN_MS: u64 = 60_000;
/// Things that are remembered. More are not logged until others are forgotten.
const REMEMBERED_MAX: usize = 1_000;

/// When something was logged last, and how often it has happened since.
#[derive(Debug, Default)]
pub struct LogLimit(Mutex<BTreeMap<String, (UptimeMs, u64)>>);

impl LogLimit {
    /// Counts `what`. Returns how often it happened since it was logged last, including now, if it
    /// is to be logged again.
    pub fn note(&self, what: String, now: UptimeMs) -> Option<u64> {
        let mut known = self.0.lock();
        if let Some((at, count)) = known.get_mut(&what) {
            *count += 1;
            if now.since(*at) < AGAIN_MS {
                return None;
            }
            *at = now;
            return Some(std::mem::take(count));
        }
        if known.len() >= REMEMBERED_MAX {
            known.retain(|_, (at, _)| now.since(*at) < AGAIN_MS);
        }
        if known.len() >= REMEMBERED_MAX {
            return None;
        }
        known.insert(what, (now, 0));
        Some(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_repeats_is_logged_once_a_minute_with_its_count() {
        let limit = LogLimit::default();
        let note = |what: &str, ms| limit.note(what.to_owned(), UptimeMs(ms));
        assert_eq!(note("a", 0), Some(1));
        assert_eq!((note("a", 1), note("a", 59_999)), (None, None));
        assert_eq!(note("b", 2), Some(1));
        assert_eq!(note("a", 60_000), Some(3));
        assert_eq!(note("a", 60_001), None);
    }

    #[test]
    fn a_flood_of_different_things_takes_little_memory() {
        let limit = LogLimit::default();
        let logged = (0..5_000).filter(|n| limit.note(n.to_string(), UptimeMs(0)).is_some());
        assert_eq!(logged.count(), REMEMBERED_MAX);
        assert_eq!(limit.note("later".into(), UptimeMs(AGAIN_MS)), Some(1));
    }
}
