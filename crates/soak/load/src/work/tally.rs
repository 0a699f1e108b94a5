//! Statistics of all clients of a workload since the last sample.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use walrus_playbook::run::{Sample, Slowest};

use super::pauses::Pauses;
use crate::latency::Latencies;

/// Counts for [`Sample`]. Times are microseconds of the run.
#[derive(Debug, Default)]
pub(super) struct Tally(Mutex<Counts>);

#[derive(Debug, Default)]
struct Counts {
    sample: Sample,
    latencies: Latencies,
    pauses: Pauses,
    /// When the newest record was made that a client has handled in a partition.
    newest: BTreeMap<(u32, i32), u64>,
}

/// Stands for all consumers of a workload, because they share its partitions.
pub(super) const CONSUMERS: u32 = u32::MAX;

impl Tally {
    fn counts(&self) -> MutexGuard<'_, Counts> {
        self.0.lock().expect("nothing panics with the counts in hand")
    }

    /// Counts a record that is given to librdkafka and was scheduled at `due_us`.
    pub(super) fn sent(&self, partition: i32, due_us: u64) {
        let mut counts = self.counts();
        counts.sample.sent += 1;
        counts.pauses.waits(partition, due_us);
    }

    /// Takes back [`Self::sent`], because librdkafka's queue was full.
    pub(super) fn not_sent(&self, partition: i32) {
        let mut counts = self.counts();
        counts.sample.sent = counts.sample.sent.saturating_sub(1);
        counts.pauses.given_up(partition);
    }

    pub(super) fn acked(&self, partition: i32, due_us: u64, now_us: u64) {
        let mut counts = self.counts();
        counts.sample.acked += 1;
        counts.latencies.record(Duration::from_micros(now_us.saturating_sub(due_us)));
        counts.pauses.progress(partition, now_us);
    }

    pub(super) fn refused(&self, partition: i32) {
        let mut counts = self.counts();
        counts.sample.refused += 1;
        counts.pauses.given_up(partition);
    }

    pub(super) fn unknown(&self, partition: i32) {
        let mut counts = self.counts();
        counts.sample.unknown += 1;
        counts.pauses.given_up(partition);
    }

    /// Reports that a consumer starts to read a partition.
    pub(super) fn begins(&self, partition: i32, now_us: u64) {
        self.counts().pauses.begins(partition, now_us);
    }

    /// Counts a consumed record with its age.
    pub(super) fn read(&self, partition: i32, age: Duration, now_us: u64) {
        let age_us = u64::try_from(age.as_micros()).unwrap_or(u64::MAX);
        let mut counts = self.counts();
        counts.sample.read += 1;
        counts.latencies.record(age);
        counts.pauses.waits(partition, now_us.saturating_sub(age_us));
        counts.pauses.progress(partition, now_us);
    }

    /// Counts a record that GET of the text protocol returned. Its age is unknown.
    pub(super) fn handed_out(&self) {
        self.counts().sample.read += 1;
    }

    pub(super) fn committed(&self) {
        self.counts().sample.commits += 1;
    }

    /// Adds to one of [`walrus_playbook::counts::OF_WORKLOAD`].
    pub(super) fn count(&self, name: &str, more: u64) {
        if more > 0 {
            *self.counts().sample.counts.entry(name.to_owned()).or_default() += more;
        }
    }

    /// Reports that a client has to make progress in these partitions.
    pub(super) fn expects(&self, client: u32, partitions: i32) {
        let mut counts = self.counts();
        for partition in 0..partitions {
            counts.newest.entry((client, partition)).or_default();
        }
    }

    /// Reports that a client is done with a record that was made at `made_us`.
    pub(super) fn goes_on(&self, client: u32, partition: i32, made_us: u64) {
        if let Some(newest) = self.counts().newest.get_mut(&(client, partition)) {
            *newest = made_us.max(*newest);
        }
    }

    /// Returns the statistics since the last call.
    pub(super) fn take(&self, now_us: u64) -> Sample {
        let mut counts = self.counts();
        let mut sample = std::mem::take(&mut counts.sample);
        sample.pause_ms = counts.pauses.take(now_us) / 1000;
        let slowest = counts.newest.iter().min_by_key(|(_, made_us)| **made_us);
        sample.slowest =
            slowest.map(|(&(_, partition), us)| Slowest { partition, made_ms: us / 1000 });
        let latencies = std::mem::take(&mut counts.latencies);
        drop(counts);
        [sample.p50_us, sample.p99_us, sample.max_us] = latencies.quantiles([0.5, 0.99, 1.0]);
        for (us, records) in latencies.summary().buckets_us {
            sample.latencies.add(us, records);
        }
        sample
    }
}
