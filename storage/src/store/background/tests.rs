//! The budget on a model of a disk with a producer and workers, in steps of a millisecond.

use std::{collections::VecDeque, ops::Range, time::Duration};

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use super::allowance::Allowance;

const MIB: u64 = 1 << 20;
/// A worker takes this long for a MiB, so it does 100 MiB/s if it never pauses.
const STEP_MS: u64 = 10;
/// An append counts as delayed if it waits longer for the disk.
const DELAYED_MS: u64 = 5;
/// The part of a run in which the rate has settled.
const SETTLED_MS: Range<u64> = 10_000..60_000;

#[derive(Debug, Clone, Copy)]
struct Model {
    /// The time between appends; `None` without a producer.
    append_every_ms: Option<u64>,
    append_bytes: u64,
    /// An append takes a time in this range once the disk is free.
    flush_ms: (u64, u64),
    /// Whether the disk stalls by itself, for up to 13 ms and more often in some seconds.
    is_noisy: bool,
    workers: usize,
    /// A MiB of work occupies the disk for `harm_ms` with the chance `harm_chance`.
    harm_ms: u64,
    harm_chance: f64,
    /// The work does no harm from this time on.
    harm_ends_ms: u64,
    /// How far the disk may be behind before a worker waits for it.
    backlog_ms: u64,
    /// The workers run for the first time, and then rest for the second, again and again.
    shift_ms: (u64, u64),
    mib_per_s_min: u64,
}

const HARMLESS: Model = Model {
    append_every_ms: Some(1),
    append_bytes: 100,
    flush_ms: (0, 1),
    is_noisy: false,
    workers: 1,
    harm_ms: 0,
    harm_chance: 1.0,
    harm_ends_ms: u64::MAX,
    backlog_ms: 0,
    shift_ms: (1, 0),
    mib_per_s_min: 16,
};
const HARMFUL: Model = Model { harm_ms: STEP_MS, ..HARMLESS };

#[derive(Debug, Clone, Copy)]
enum Worker {
    PausesUntil(u64),
    WorksUntil(u64),
}

struct World {
    model: Model,
    random: StdRng,
    allowance: Allowance,
    workers: Vec<Worker>,
    disk_free_at: u64,
    stall_chance: f64,
    /// The begin and the end of the appends that have not ended.
    appends: VecDeque<(u64, u64)>,
    /// When each MiB of work was done.
    done_at: Vec<u64>,
    /// When each delayed append began.
    delayed_at: Vec<u64>,
}

impl World {
    fn play(model: Model, seed: u64, for_ms: u64) -> Self {
        let mut world = Self {
            model,
            random: StdRng::seed_from_u64(seed),
            allowance: Allowance::new(),
            workers: vec![Worker::PausesUntil(0); model.workers],
            disk_free_at: 0,
            stall_chance: 0.0,
            appends: VecDeque::new(),
            done_at: Vec::new(),
            delayed_at: Vec::new(),
        };
        world.allowance.set_rate_min(model.mib_per_s_min * MIB);
        for now in 0..for_ms {
            world.disk_free_at = world.disk_free_at.max(now);
            world.stall(now);
            for at in 0..model.workers {
                world.workers[at] = world.work(world.workers[at], now);
            }
            world.produce(now);
        }
        world
    }

    fn stall(&mut self, now: u64) {
        if !self.model.is_noisy {
            return;
        }
        if now.is_multiple_of(700) {
            self.stall_chance = [0.0, 0.002, 0.01, 0.03][self.random.random_range(0..4_usize)];
        }
        if self.random.random_bool(self.stall_chance) {
            self.disk_free_at += self.random.random_range(1..14_u64);
        }
    }

    fn work(&mut self, mut worker: Worker, now: u64) -> Worker {
        if matches!(worker, Worker::WorksUntil(end) if end <= now) {
            self.done_at.push(now);
            let pause = self.allowance.spend(MIB, Duration::from_millis(now));
            worker = Worker::PausesUntil(now + u64::try_from(pause.as_millis()).unwrap());
        }
        let (runs_ms, rests_ms) = self.model.shift_ms;
        let has_work = now % (runs_ms + rests_ms) < runs_ms;
        if has_work && matches!(worker, Worker::PausesUntil(end) if end <= now) {
            let mut end = now + STEP_MS;
            if now < self.model.harm_ends_ms && self.random.random_bool(self.model.harm_chance) {
                self.disk_free_at += self.model.harm_ms;
                end = end.max(self.disk_free_at.saturating_sub(self.model.backlog_ms));
            }
            worker = Worker::WorksUntil(end);
        }
        worker
    }

    fn produce(&mut self, now: u64) {
        if self.model.append_every_ms.is_some_and(|every_ms| now.is_multiple_of(every_ms)) {
            let (least_ms, most_ms) = self.model.flush_ms;
            let flush_ms = self.random.random_range(least_ms..=most_ms);
            self.appends.push_back((now, self.disk_free_at + flush_ms));
            if self.disk_free_at > now + DELAYED_MS {
                self.delayed_at.push(now);
            }
        }
        while let Some((begin, _)) = self.appends.pop_front_if(|(_, end)| *end <= now) {
            let took = Duration::from_millis(now - begin);
            self.allowance.appended(self.model.append_bytes, took, Duration::from_millis(now));
        }
    }

    fn mib_per_s(&self, during_ms: &Range<u64>) -> u64 {
        let done = self.done_at.iter().filter(|at| during_ms.contains(at)).count();
        done as u64 * 1000 / (during_ms.end - during_ms.start)
    }

    fn delayed_share(&self, during_ms: &Range<u64>) -> f64 {
        let delayed = self.delayed_at.iter().filter(|at| during_ms.contains(at)).count();
        let appends = (during_ms.end - during_ms.start) / self.model.append_every_ms.unwrap_or(1);
        delayed as f64 / appends as f64
    }
}

/// Checks the rate of the work in a part of the run, and the share of delayed appends.
#[track_caller]
fn check(model: Model, during_ms: Range<u64>, mib_per_s: Range<u64>, delayed_max: f64) {
    for seed in 0..5 {
        let world = World::play(model, seed, during_ms.end);
        let rate = world.mib_per_s(&during_ms);
        let delayed = world.delayed_share(&during_ms);
        assert!(mib_per_s.contains(&rate), "seed {seed}: {rate} MiB/s");
        assert!(delayed <= delayed_max, "seed {seed}: {delayed} of the appends are delayed");
    }
}

#[test]
fn work_without_producers_never_pauses() {
    let world = World::play(Model { append_every_ms: None, ..HARMFUL }, 0, 10_000);
    assert_eq!(world.allowance.paused, Duration::ZERO);
}

#[test]
fn harmless_work_has_its_full_rate_from_the_first_second() {
    check(HARMLESS, 0..1000, 99..101, 0.0);
    check(HARMLESS, SETTLED_MS, 99..101, 0.0);
    check(Model { workers: 4, ..HARMLESS }, SETTLED_MS, 396..401, 0.0);
}

#[test]
fn noise_that_the_work_does_not_cause_does_not_slow_it() {
    let noisy = Model { is_noisy: true, ..HARMLESS };
    check(noisy, 0..3000, 50..101, 1.0);
    check(noisy, SETTLED_MS, 80..101, 1.0);
    check(Model { append_every_ms: Some(100), ..noisy }, SETTLED_MS, 80..101, 1.0);
}

#[test]
fn a_rise_of_a_few_milliseconds_does_not_slow_the_work() {
    check(Model { harm_ms: 3, ..HARMLESS }, SETTLED_MS, 90..101, 0.0);
    check(Model { harm_ms: 3, flush_ms: (2, 3), ..HARMLESS }, SETTLED_MS, 90..101, 0.0);
    check(Model { harm_ms: 2, is_noisy: true, ..HARMLESS }, SETTLED_MS, 70..101, 1.0);
}

#[test]
fn a_disk_that_is_slow_whatever_the_work_does_does_not_slow_it() {
    check(Model { flush_ms: (8, 30), ..HARMLESS }, SETTLED_MS, 85..101, 0.0);
}

#[test]
fn work_that_delays_producers_is_down_to_its_least_rate_within_seconds() {
    check(HARMFUL, 3000..10_000, 14..19, 0.1);
    check(HARMFUL, SETTLED_MS, 14..19, 0.1);
    check(Model { flush_ms: (8, 12), ..HARMFUL }, SETTLED_MS, 14..19, 0.1);
    check(Model { harm_ms: 30, is_noisy: true, ..HARMFUL }, SETTLED_MS, 14..19, 1.0);
    check(Model { append_every_ms: Some(20), ..HARMFUL }, SETTLED_MS, 14..19, 0.1);
}

#[test]
fn the_rate_settles_where_about_one_append_in_a_hundred_is_delayed() {
    let now_and_then = Model { harm_chance: 0.2, mib_per_s_min: 1, ..HARMFUL };
    check(now_and_then, SETTLED_MS, 5..25, 0.02);
    check(Model { mib_per_s_min: 1, ..HARMFUL }, SETTLED_MS, 1..5, 0.02);
}

#[test]
fn workers_share_the_budget() {
    check(Model { workers: 4, ..HARMFUL }, SETTLED_MS, 14..19, 0.1);
}

#[test]
fn a_very_high_latency_slows_the_work_even_if_no_pause_helps() {
    check(Model { flush_ms: (80, 80), ..HARMLESS }, SETTLED_MS, 14..19, 0.0);
    check(Model { harm_ms: 20, backlog_ms: 2000, ..HARMFUL }, SETTLED_MS, 14..19, 0.3);
}

#[test]
fn work_keeps_up_with_busy_producers() {
    check(Model { append_bytes: MIB / 40, ..HARMFUL }, SETTLED_MS, 55..70, 1.0);
}

#[test]
fn work_that_comes_in_short_runs_is_slowed_too() {
    check(Model { shift_ms: (1000, 4000), ..HARMFUL }, 30_000..60_000, 2..6, 0.03);
}

#[test]
fn work_speeds_up_when_it_does_no_more_harm() {
    let for_a_while = Model { harm_ends_ms: 10_000, ..HARMFUL };
    check(for_a_while, 12_000..15_000, 94..101, 0.0);
    // Noise wins trials too, so an unlucky run stays suspect for long: of 100 seeds, the median gets
    // 92 MiB/s and the worst 61.
    check(Model { is_noisy: true, ..for_a_while }, 60_000..90_000, 50..101, 1.0);
}

#[test]
fn work_after_a_long_break_begins_at_its_full_rate() {
    let twice = Model {
        append_every_ms: Some(20),
        shift_ms: (20_000, 70_000),
        harm_ends_ms: 20_000,
        ..HARMFUL
    };
    check(twice, 15_000..20_000, 14..19, 0.1);
    check(twice, 90_000..91_000, 99..101, 0.0);
}
