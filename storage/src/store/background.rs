//! The budget of one disk for background work. It follows the latency of producers.
//!
//! While no such work runs, the budget learns the p99 of appends. While it runs, each append that
//! takes clearly longer lowers the rate and each other one raises it a little, so the rate settles
//! where one append in a hundred is late. A disk without producers has no limit.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// An append is late if it takes this many times the usual p99.
const LATE_TIMES: f64 = 1.2;
/// Factors for the estimate of the p99, after an append above it and after one below. One of the
/// first undoes 99 of the second.
const ESTIMATE: (f64, f64) = (1.1, 0.999_038);
/// The same for the rate, after a late append and after another.
const RATE: (f64, f64) = (0.8, 1.002_257);
/// Until the store is given another.
const BYTES_PER_S_MIN: f64 = 16_777_216.0;
const BYTES_PER_S_MAX: f64 = 4e9;
/// Work that has not asked for this long has ended, and so have producers.
const ENDED: Duration = Duration::from_secs(1);
/// Work beside producers rests for a quarter of a second in every five, so that the usual
/// p99 is known even if the work never ends.
const REST_US: (u64, u64) = (250_000, 5_000_000);
/// Uploads and compaction must keep up with producers: they get this many times their bytes anyway.
const CREDIT_TIMES: u64 = 2;
const CREDIT_BYTES_MAX: u64 = 8 << 20;

/// Times are those since any fixed instant.
#[derive(Debug, Default)]
struct Allowance {
    /// The p99 of appends without background work, in seconds.
    usual_s: Option<f64>,
    bytes_per_s: f64,
    bytes_per_s_min: f64,
    credit_bytes: u64,
    /// When the work so far is paid for.
    due: Option<Duration>,
    /// The end of the last append, and its latency.
    last: Option<(Duration, Duration)>,
    paused: Duration,
}

impl Allowance {
    fn new() -> Self {
        Self { bytes_per_s_min: BYTES_PER_S_MIN, ..Self::default() }
    }

    fn appended(&mut self, bytes: u64, took: Duration, now: Duration) {
        self.last = Some((now, took));
        self.credit_bytes = (self.credit_bytes + CREDIT_TIMES * bytes).min(CREDIT_BYTES_MAX);
        let took_s = took.as_secs_f64().max(1e-6);
        let usual_s = self.usual_s.get_or_insert(took_s);
        if self.due.is_some_and(|due| now < due + ENDED) && rest_left(now).is_zero() {
            let factor = if took_s > *usual_s * LATE_TIMES { RATE.0 } else { RATE.1 };
            self.bytes_per_s =
                (self.bytes_per_s * factor).min(BYTES_PER_S_MAX).max(self.bytes_per_s_min);
        } else {
            *usual_s *= if took_s > *usual_s { ESTIMATE.0 } else { ESTIMATE.1 };
        }
    }

    /// Counts work that was done, and returns the pause before the next.
    fn spend(&mut self, bytes: u64, now: Duration) -> Duration {
        let goes_on = self.due.is_some_and(|due| now < due + ENDED);
        self.bytes_per_s = self.bytes_per_s_min.max(if goes_on { self.bytes_per_s } else { 0.0 });
        let yields = self.wait(now).is_some();
        let free = if yields { bytes.min(self.credit_bytes) } else { bytes };
        self.credit_bytes = self.credit_bytes.saturating_sub(free);
        let takes = Duration::from_secs_f64((bytes - free) as f64 / self.bytes_per_s);
        // Time without work is not saved up for a burst.
        let due = now.max(self.due.unwrap_or(now) + takes);
        let pause =
            self.due.insert(if yields { due + rest_left(due) } else { due }).saturating_sub(now);
        self.paused += pause;
        pause
    }

    /// The latency of the last append; `None` without producers.
    fn wait(&self, now: Duration) -> Option<Duration> {
        self.last.filter(|(at, _)| now < *at + ENDED).map(|(_, took)| took)
    }
}

fn rest_left(now: Duration) -> Duration {
    let into_us = u64::try_from(now.as_micros()).unwrap_or(0) % REST_US.1;
    Duration::from_micros(REST_US.0.saturating_sub(into_us))
}

/// The budget with its clock.
#[derive(Debug)]
pub(crate) struct Background {
    allowance: Mutex<Allowance>,
    began: Instant,
}

impl Background {
    pub(crate) fn new() -> Self {
        Self { allowance: Mutex::new(Allowance::new()), began: Instant::now() }
    }

    /// A producer's batch has become durable.
    pub(crate) fn appended(&self, bytes: u64, since: Instant) {
        let now = Instant::now();
        self.allowance.lock().appended(bytes, now - since, now - self.began);
    }

    pub(crate) fn set_rate_min(&self, bytes_per_s: u64) {
        self.allowance.lock().bytes_per_s_min = bytes_per_s.max(1) as f64;
    }

    pub(crate) fn spend(&self, bytes: u64) -> Duration {
        self.allowance.lock().spend(bytes, self.began.elapsed())
    }

    /// How long appends take now.
    pub(crate) fn wait(&self) -> Duration {
        self.allowance.lock().wait(self.began.elapsed()).unwrap_or_default()
    }

    /// The sum of all pauses.
    pub(crate) fn paused(&self) -> Duration {
        self.allowance.lock().paused
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

    use super::*;

    const MIB: u64 = 1 << 20;

    /// A producer appends `bytes` each millisecond. From second 10 on, `workers` do a MiB whenever
    /// they may, which delays the next append with the chance `harm`. Returns the MiB/s of the work
    /// and the share of delayed appends, in seconds 20 to 60.
    fn play(seed: u64, bytes: Option<u64>, workers: usize, harm: f64) -> (u32, f64) {
        let mut random = StdRng::seed_from_u64(seed);
        let mut allowance = Allowance::new();
        let mut next = vec![Duration::from_secs(10); workers];
        let mut done = 0;
        let mut delayed = 0;
        for now in (0..60_000).map(Duration::from_millis) {
            let counts = now.as_secs() >= 20;
            let mut is_delayed = false;
            for next in next.iter_mut().filter(|next| **next <= now) {
                *next = now + allowance.spend(MIB, now);
                is_delayed |= random.random_bool(harm);
                done += u32::from(counts);
            }
            delayed += u32::from(counts && is_delayed);
            let took = Duration::from_micros(if is_delayed {
                3000
            } else {
                random.random_range(100..200)
            });
            if let Some(bytes) = bytes {
                allowance.appended(bytes, took, now);
            }
        }
        (done / 40, f64::from(delayed) / 40_000.0)
    }

    #[test]
    fn work_gets_what_producers_do_not_miss_and_keeps_up_with_them() {
        for (what, bytes, workers, harm, mib_per_s, delayed_max) in [
            ("no producers", None, 1, 1.0, 990..1001, 1.0),
            ("harmless work", Some(100), 1, 0.0, 940..1001, 0.0),
            ("one append in a hundred", Some(100), 1, 0.1, 70..130, 0.012),
            ("workers share the budget", Some(100), 4, 0.1, 70..130, 0.012),
            ("the least rate", Some(100), 1, 1.0, 14..20, 1.0),
            ("busy producers", Some(MIB / 10), 1, 1.0, 190..230, 1.0),
        ] {
            for seed in 0..10 {
                let (done, delayed) = play(seed, bytes, workers, harm);
                assert!(
                    mib_per_s.contains(&done) && delayed <= delayed_max,
                    "{what}, seed {seed}: {done} {delayed}"
                );
            }
        }
    }
}
