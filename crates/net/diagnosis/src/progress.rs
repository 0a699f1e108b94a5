//! Whether groups stand still, fall behind or rebalance, from one measurement to the next.

use std::collections::{HashMap, VecDeque};

use walrus_admin_api::group::{GroupStatus, PartitionLag, Rebalances};
use walrus_types::{Offset, PartitionIndex, TimestampMs, UptimeMs};

use crate::arrivals::Arrivals;

/// Records wait for this long at least before a group is stuck: clients commit every 5 s.
pub const STUCK_MS_MIN: u64 = 8_000;
/// For this time after a queue has given up a record, it counts as dropping records.
const DROPPING_MS: u64 = 60_000;
/// What is older is forgotten.
const WINDOW_MS: u64 = 300_000;

/// What earlier measurements of groups have shown.
#[derive(Debug)]
pub struct Progress {
    watched_max: usize,
    places: HashMap<(String, String, PartitionIndex), PartitionProgress>,
    groups: HashMap<String, Group>,
}

#[derive(Debug, Default)]
struct PartitionProgress {
    seen_at: UptimeMs,
    committed: Option<Offset>,
    /// Since when records wait behind that commit, and how long they did behind the one before.
    waits_since: Option<UptimeMs>,
    usual_ms: u64,
    /// The lag at that commit, and since when each commit had a greater one.
    lag: u64,
    grows_since: Option<UptimeMs>,
    member: Option<String>,
    /// The time of the last commit, and whether one has repeated the offset while records waited.
    committed_at: Option<TimestampMs>,
    repeats_commit: bool,
    /// The records that a queue has given up, and when that number grew last.
    dropped: Option<u64>,
    dropped_at: Option<UptimeMs>,
    arrivals: Arrivals,
}

#[derive(Debug, Default)]
struct Group {
    seen_at: UptimeMs,
    generation: Option<i32>,
    members_max: u64,
    /// At most one entry a second.
    rebalances: VecDeque<UptimeMs>,
    rebalancing_since: Option<UptimeMs>,
}

impl Progress {
    /// It remembers `watched_max` groups, and as many pairs of group and partition.
    pub fn new(watched_max: usize) -> Self {
        Self { watched_max, places: HashMap::new(), groups: HashMap::new() }
    }

    /// Compares a group with its earlier measurements, and writes the result into it.
    pub fn observe(&mut self, status: &mut GroupStatus, now: UptimeMs) {
        let name = status.group.group.clone();
        for lag in &mut status.items {
            let key = (name.clone(), lag.topic.clone(), lag.partition);
            if self.places.len() < self.watched_max || self.places.contains_key(&key) {
                self.places.entry(key).or_default().observe(lag, now);
            }
        }
        status.group.lag_ms = status.items.iter().filter_map(|lag| lag.lag_ms).max().unwrap_or(0);
        if self.groups.len() < self.watched_max || self.groups.contains_key(&name) {
            let group = self.groups.entry(name).or_default();
            status.rebalances = group.observe(status, now);
            status.rebalancing_ms = group.rebalancing_since.map(|since| now.since(since));
        }
    }

    pub fn forget(&mut self, now: UptimeMs) {
        self.places.retain(|_, place| now.since(place.seen_at) <= WINDOW_MS);
        self.groups.retain(|_, group| now.since(group.seen_at) <= WINDOW_MS);
    }
}

impl PartitionProgress {
    fn observe(&mut self, lag: &mut PartitionLag, now: UptimeMs) {
        let Some(records) = lag.lag_records else { return };
        self.seen_at = now;
        // A queue continues beyond a record that is held.
        let finished =
            lag.queue.as_ref().map_or(0, |queue| queue.accepted + queue.rejected + queue.exhausted);
        let committed = lag.committed.map(|at| Offset(at.0.saturating_add_unsigned(finished)));
        if self.committed != committed || records == 0 {
            self.usual_ms = self.waits_since.take().map_or(self.usual_ms, |since| now.since(since));
            if records <= self.lag || self.grows_since.is_none() {
                self.grows_since = Some(now);
            }
            self.committed = committed;
            self.lag = records;
            self.repeats_commit = false;
        } else if self.committed_at != lag.committed_at_ms && lag.queue.is_none() {
            self.repeats_commit |=
                self.waits_since.is_some_and(|since| now.since(since) >= STUCK_MS_MIN);
        }
        self.committed_at = lag.committed_at_ms;
        // A new member has not had the time that the records have waited for the one before it.
        if self.member != lag.member {
            self.member.clone_from(&lag.member);
            self.waits_since = None;
            self.repeats_commit = false;
        }
        lag.repeats_commit = self.repeats_commit;
        self.observe_drops(lag, now);
        if let Some((next, end)) = lag.next().zip(lag.end) {
            self.arrivals.observe(next, end, now);
            if records > 0 {
                lag.lag_ms = lag.lag_ms.map(|ms| self.arrivals.age_ms(next, ms, now));
            }
        }
        if records > 0 {
            let since = *self.waits_since.get_or_insert(now);
            let unusual_ms = (2 * self.usual_ms).clamp(STUCK_MS_MIN, 2 * WINDOW_MS);
            lag.stuck_ms = Some(now.since(since)).filter(|ms| *ms >= unusual_ms);
            lag.growing_ms = self.grows_since.map(|from| since.since(from)).filter(|ms| *ms > 0);
        }
    }

    fn observe_drops(&mut self, lag: &mut PartitionLag, now: UptimeMs) {
        let Some(queue) = &lag.queue else { return };
        if self.dropped.replace(queue.dropped).is_some_and(|before| queue.dropped > before) {
            self.dropped_at = Some(now);
        }
        lag.drops_records = self.dropped_at.is_some_and(|at| now.since(at) < DROPPING_MS);
    }
}

impl Group {
    fn observe(&mut self, status: &GroupStatus, now: UptimeMs) -> Option<Rebalances> {
        self.seen_at = now;
        self.rebalances.retain(|at| now.since(*at) <= WINDOW_MS);
        let is_rebalancing = status.group.state.ends_with("Rebalance");
        if !is_rebalancing || self.generation != Some(status.generation) {
            self.rebalancing_since = None;
        }
        if is_rebalancing {
            self.rebalancing_since.get_or_insert(now);
        }
        if self.generation.replace(status.generation) != Some(status.generation) {
            let is_apart = self.rebalances.back().is_none_or(|last| now.since(*last) >= 1_000);
            if self.members_max > 0 && status.group.members <= self.members_max && is_apart {
                self.rebalances.push_back(now);
            }
            self.members_max = self.members_max.max(status.group.members);
        }
        let first = *self.rebalances.front()?;
        let last = *self.rebalances.back()?;
        Some(Rebalances {
            count: self.rebalances.len() as u64,
            first_ms: now.since(first),
            last_ms: now.since(last),
            joiner: None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_is_stuck_when_records_wait_unusually_long() {
        // Seconds, the committed offset and the lag of each measurement.
        for (what, steps, stuck_ms) in [
            ("no commit comes", &[(0, 1, 5), (9, 1, 9)][..], Some(9_000)),
            ("the first record after an hour", &[(0, 1, 0), (3_600, 1, 1)], None),
            ("it commits every 30 s", &[(0, 1, 5), (30, 9, 5), (59, 9, 9)], None),
            ("and then stops", &[(0, 1, 5), (30, 9, 5), (90, 9, 9)], Some(60_000)),
            ("it goes on", &[(0, 1, 5), (20, 1, 5), (21, 2, 4)], None),
        ] {
            let mut place = PartitionProgress::default();
            let mut found = None;
            for (seconds, committed, records) in steps {
                let lag = serde_json::json!({"topic": "t", "partition": 0, "state": "behind",
                    "committed": committed, "lag_records": records});
                let mut lag = serde_json::from_value(lag).unwrap();
                place.observe(&mut lag, UptimeMs(seconds * 1_000));
                found = lag.stuck_ms;
            }
            assert_eq!(found, stuck_ms, "{what}");
        }
    }
}
