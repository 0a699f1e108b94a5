//! The schedule of a stream. No clock of its own: times go in, the next message comes out.
//!
//! Snapshots are sent after a change, once per `every_ms` on average. After a pause a few may
//! follow each other, because changes come in steps: a node is fenced, then its segments are
//! sealed. Node stats are sent at times that all watchers with the same interval share, so that
//! they are built once for all.

use walrus_admin_api::snapshot::LONG_EVERY_MS;
use walrus_types::UptimeMs;

use super::{
    lists::{LIST_MS, List},
    subscription::Subscription,
};

/// The longest silence. Then a heartbeat is sent.
pub(super) const HEARTBEAT_MS: u64 = 10_000;

/// Snapshots that may follow each other after a pause.
const DELTAS_AT_ONCE: u64 = 3;
/// They keep this fraction of the interval even then.
const CLOSEST: u64 = 10;

/// The next message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Due {
    /// Changes of the cluster.
    Delta,
    /// Node stats.
    Stats,
    /// A list to request from other nodes.
    List(List),
    Heartbeat,
    /// Nothing for this many milliseconds, unless the cluster changes.
    Nothing(u64),
}

/// The schedule of one watcher.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Pace {
    every_ms: u64,
    /// The next snapshot is sent after this.
    delta_from: UptimeMs,
    /// The time at which the sent snapshots would have been due at regular intervals.
    sent_until: UptimeMs,
    /// The next node stats, if requested.
    vitals_at: Option<UptimeMs>,
    /// The next request of each list, if requested.
    lists_at: [Option<UptimeMs>; List::ALL.len()],
    /// Snapshots include the node stats.
    has_vitals: bool,
    /// The next node stats with their long lists.
    all_from: UptimeMs,
    heartbeat_at: UptimeMs,
}

impl Pace {
    pub(super) fn new(subscription: &Subscription, now: UptimeMs) -> Self {
        Self {
            every_ms: subscription.every_ms,
            delta_from: now,
            sent_until: now,
            vitals_at: subscription.vitals.then_some(now),
            lists_at: subscription.lists.map(|wanted| wanted.then_some(now)),
            has_vitals: subscription.snapshots,
            all_from: now,
            heartbeat_at: UptimeMs(now.0 + HEARTBEAT_MS),
        }
    }

    /// What is due now. `changed` is true if there is an unsent metadata version.
    pub(super) fn due(&self, now: UptimeMs, changed: bool) -> Due {
        let is_due = |at: UptimeMs| now >= at;
        // Requests for lists go first, because they do not delay anything.
        let list = |list: &List| self.lists_at[list.place()].is_some_and(is_due);
        if let Some(list) = List::ALL.into_iter().find(list) {
            return Due::List(list);
        }
        if changed && is_due(self.delta_from) {
            return Due::Delta;
        }
        if self.vitals_at.is_some_and(is_due) {
            return Due::Stats;
        }
        if is_due(self.heartbeat_at) {
            return Due::Heartbeat;
        }
        let delta = changed.then_some(self.delta_from);
        let next = [delta, self.vitals_at].into_iter().chain(self.lists_at).flatten().min();
        let next = next.map_or(self.heartbeat_at, |next| next.min(self.heartbeat_at));
        Due::Nothing(next.since(now).max(1))
    }

    /// Whether the long lists of the node stats are due.
    pub(super) fn sends_all(&self, now: UptimeMs) -> bool {
        now >= self.all_from
    }

    pub(super) fn sent_all(&mut self, now: UptimeMs) {
        self.all_from = next_shared(self.every_ms.max(LONG_EVERY_MS), now);
    }

    /// Records that a message was sent.
    pub(super) fn sent(&mut self, what: Due, now: UptimeMs) {
        match what {
            Due::Delta => {
                self.sent_until = UptimeMs(self.sent_until.max(now).0 + self.every_ms);
                let ahead = (DELTAS_AT_ONCE - 1) * self.every_ms;
                let closest = now.0 + self.every_ms / CLOSEST;
                self.delta_from = UptimeMs(closest.max(self.sent_until.0.saturating_sub(ahead)));
                if self.has_vitals {
                    self.stats_sent(now);
                }
            }
            Due::Stats => self.stats_sent(now),
            Due::List(list) => {
                let next = next_shared(self.every_ms.max(LIST_MS), now);
                self.lists_at[list.place()] = self.lists_at[list.place()].map(|_| next);
                // Only a request: nothing was sent yet.
                return;
            }
            Due::Heartbeat | Due::Nothing(_) => {}
        }
        self.heartbeat_at = UptimeMs(now.0 + HEARTBEAT_MS);
    }

    fn stats_sent(&mut self, now: UptimeMs) {
        let next = next_shared(self.every_ms, now);
        self.vitals_at = self.vitals_at.map(|_| next);
    }
}

/// The next multiple of the interval, which all watchers share.
const fn next_shared(every_ms: u64, now: UptimeMs) -> UptimeMs {
    UptimeMs((now.0 / every_ms + 1) * every_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    const AT: UptimeMs = UptimeMs(10_300);

    fn pace(query: &str, now: UptimeMs) -> Pace {
        let uri = format!("/v1/stream?{query}").parse().unwrap();
        Pace::new(&Subscription::read(&uri, &axum::http::HeaderMap::new()).unwrap(), now)
    }

    /// The times of snapshots if the cluster changes all the time.
    fn sent(pace: &mut Pace, from: u64, until: u64) -> Vec<u64> {
        let mut times = Vec::new();
        for at in from..until {
            if pace.due(UptimeMs(at), true) == Due::Delta {
                pace.sent(Due::Delta, UptimeMs(at));
                times.push(at - from);
            }
        }
        times
    }

    #[test]
    fn after_a_pause_a_few_snapshots_follow_each_other_and_then_they_keep_their_interval() {
        let mut pace = pace("kinds=snapshot,event", AT);
        assert_eq!(sent(&mut pace, AT.0, AT.0 + 4_000), [0, 100, 200, 1_000, 2_000, 3_000]);
        // A pause of two intervals allows one more.
        assert_eq!(sent(&mut pace, AT.0 + 5_000, AT.0 + 7_500), [0, 100, 1_000, 2_000]);
        assert_eq!(sent(&mut pace, AT.0 + 60_000, AT.0 + 61_500), [0, 100, 200, 1_000]);
    }

    #[test]
    fn without_a_change_only_heartbeats_are_sent() {
        let mut pace = pace("kinds=snapshot,event", AT);
        pace.sent(Due::Delta, AT);
        for (later, changed, expected) in [
            (1, true, Due::Nothing(99)),
            (1, false, Due::Nothing(9_999)),
            (99, true, Due::Nothing(1)),
            (100, true, Due::Delta),
            (5_000, false, Due::Nothing(5_000)),
            (10_000, false, Due::Heartbeat),
        ] {
            assert_eq!(pace.due(UptimeMs(AT.0 + later), changed), expected, "{later} {changed}");
        }
    }

    #[test]
    fn stats_are_sent_at_times_that_all_watchers_share() {
        for begin in [10_001, 10_300, 10_999] {
            let mut pace = pace("", UptimeMs(begin));
            pace.sent(Due::Delta, UptimeMs(begin));
            assert_eq!(pace.due(UptimeMs(begin), false), Due::Nothing(11_000 - begin));
            assert_eq!(pace.due(UptimeMs(11_000), false), Due::Stats);
            pace.sent(Due::Stats, UptimeMs(11_003));
            assert_eq!(pace.due(UptimeMs(11_003), false), Due::Nothing(997));
        }
    }

    #[test]
    fn lists_are_requested_first_and_at_longer_intervals() {
        let mut pace = pace("kinds=snapshot,vitals,group,client&every_ms=250", AT);
        for list in List::ALL {
            assert_eq!(pace.due(AT, true), Due::List(list));
            pace.sent(Due::List(list), AT);
        }
        assert_eq!(pace.due(AT, false), Due::Stats);
        pace.sent(Due::Stats, AT);
        assert_eq!(pace.due(AT, false), Due::Nothing(200), "the next vitals");
        pace.sent(Due::Stats, UptimeMs(11_999));
        assert_eq!(pace.due(UptimeMs(11_999), false), Due::Nothing(1));
        pace.sent(Due::Stats, UptimeMs(12_000));
        assert_eq!(pace.due(UptimeMs(12_000), false), Due::List(List::Groups));
    }

    #[test]
    fn long_lists_of_the_stats_are_sent_at_once_and_then_at_their_own_interval() {
        for (every_ms, vitals_at, expected) in [
            (250, [10_300, 10_500, 14_750, 15_000, 15_250], &[10_300, 15_000][..]),
            (1_000, [10_300, 11_000, 15_000, 16_000, 20_100], &[10_300, 15_000, 20_100]),
            (
                10_000,
                [10_300, 20_000, 30_000, 40_000, 50_000],
                &[10_300, 20_000, 30_000, 40_000, 50_000],
            ),
        ] {
            let mut pace = pace(&format!("every_ms={every_ms}"), AT);
            let mut sent = Vec::new();
            for at in vitals_at {
                if pace.sends_all(UptimeMs(at)) {
                    pace.sent_all(UptimeMs(at));
                    sent.push(at);
                }
            }
            assert_eq!(sent, expected, "every {every_ms} ms");
        }
    }

    #[test]
    fn events_do_not_delay_stats() {
        let mut pace = pace("kinds=event,vitals", AT);
        pace.sent(Due::Delta, AT);
        assert_eq!(pace.due(AT, false), Due::Stats);
    }

    #[test]
    fn a_slow_watcher_receives_the_newest_snapshot_once() {
        let mut pace = pace("", AT);
        pace.sent(Due::Delta, AT);
        let late = UptimeMs(AT.0 + 60_000);
        assert_eq!(pace.due(late, true), Due::Delta);
        pace.sent(Due::Delta, late);
        assert!(matches!(pace.due(late, false), Due::Nothing(_)));
    }
}
