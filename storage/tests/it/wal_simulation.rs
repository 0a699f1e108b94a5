//! A seeded simulation of the WAL on a disk that fails.
//!
//! Each seed is one history of a log: appends, releases, erasures, steps of the driver in any order, failed
//! writes and flushes, a full disk, kills, power cuts, power cuts during recovery, and damage.
//! After every restart the [`Model`] checks the replay.
//!
//! `WALRUS_SIM_SECONDS` (6) sets how long to run, `WALRUS_SIM_SEED` runs one seed and prints its
//! steps.

use std::{path::Path, sync::Arc};

use bytes::Bytes;
use walrus_storage::{
    disk::{Disk as _, SimDisk, SimFaults},
    wal::{AppendRefused, Entry, Wal, WalConfig, WalDriver, WalOpenError, WalStep},
};
use walrus_testing::{planted_bugs, seeds};
use walrus_types::chance::Chance;

use crate::wal_model::{Allowed, Model, Seen, body_of, head_of};

const DIR: &str = "/node/wal";

/// The steps, repeated by how often they are chosen. A mark is for an idle log, but must do no harm
/// to a busy one.
const STEPS: [WalStep; 9] = [
    WalStep::Begin,
    WalStep::Begin,
    WalStep::Begin,
    WalStep::Complete,
    WalStep::Complete,
    WalStep::Complete,
    WalStep::Complete,
    WalStep::Fill,
    WalStep::Mark,
];

/// The history of one log.
struct Life {
    random: Chance,
    /// Apart from `random`, so that a seed takes the same other steps with and without erasures.
    erasures: Chance,
    disk: SimDisk,
    config: WalConfig,
    model: Model,
    wal: Option<(Wal, WalDriver)>,
    name_next: u64,
    full_disk: bool,
    /// Prints every step, for `WALRUS_SIM_SEED`.
    loud: bool,
}

impl Life {
    fn new(seed: u64) -> Self {
        let mut random = Chance::seeded(seed ^ 0x5741_4C52_5553);
        let disk = SimDisk::new(random.draw());
        disk.create_dir_all(Path::new(DIR).parent().unwrap()).unwrap();
        let config = WalConfig {
            file_bytes: (32 + 16 * random.below(3)) << 10,
            files: u32::try_from(2 + random.below(3)).unwrap(),
            group_bytes_max: 4096 << random.below(3),
            groups_in_flight: usize::try_from(1 + random.below(8)).unwrap(),
            queue_bytes_max: 64 << 10,
            idle_mark_ms: 0,
        };
        let full_disk = random.one_in(10);
        let model = Model::default();
        let erasures = Chance::seeded(seed);
        Self {
            random,
            erasures,
            disk,
            config,
            model,
            wal: None,
            name_next: 0,
            full_disk,
            loud: false,
        }
    }

    fn say(&self, what: impl FnOnce() -> String) {
        if self.loud {
            println!("{}", what());
        }
    }

    fn run(&mut self) {
        self.open(Allowed::NONE);
        for _ in 0..2 + self.random.below(6) {
            self.faults();
            for _ in 0..self.random.below(120) {
                self.act();
            }
            match self.random.below(8) {
                0..=3 => {
                    self.say(|| "power cut".into());
                    self.power_cut();
                }
                4..=5 => {
                    self.say(|| "kill".into());
                    self.kill();
                }
                6 => {
                    self.close();
                }
                _ => {
                    if self.close() {
                        self.rot();
                        return;
                    }
                }
            }
        }
        self.close();
    }

    /// Sets random faults: a failing write or flush, a slow or a full disk.
    fn faults(&mut self) {
        let random = &mut self.random;
        let soon = |random: &mut Chance| random.one_in(4).then(|| 1 + random.below(20));
        let faults = SimFaults {
            write_fails_at: soon(random),
            sync_fails_at: soon(random),
            bytes_max: self.full_disk.then_some(2 * self.config.file_bytes),
            waits_max: u32::try_from(random.below(4)).unwrap(),
            ..SimFaults::default()
        };
        self.disk.set_faults(faults);
    }

    fn act(&mut self) {
        if self.erasures.one_in(4) {
            self.erase();
        }
        match self.random.below(5 + STEPS.len() as u64) {
            0..=3 => self.append(),
            4 => self.release(),
            drawn => {
                let step = STEPS[usize::try_from(drawn).unwrap() - 5];
                let done = self.driver().take(step);
                let stats = self.wal.as_ref().unwrap().0.stats();
                self.say(|| {
                    let next = stats.next;
                    let durable = stats.durable;
                    let full = stats.ring_full;
                    format!("{step:?} {done}: next {next}, durable {durable}, full {full}")
                });
            }
        }
        self.model.check_order();
    }

    fn erase(&mut self) {
        if self.erasures.one_in(8) {
            self.wal.as_ref().unwrap().0.erase();
        }
        let done = self.driver().erase();
        self.say(|| format!("erase {done}"));
    }

    fn driver(&mut self) -> &mut WalDriver {
        &mut self.wal.as_mut().unwrap().1
    }

    fn append(&mut self) {
        let name = self.name_next;
        self.name_next += 1;
        let bytes = match self.random.below(20) {
            0 => self.random.below(20_000),
            1..=4 => self.random.below(5000),
            _ => self.random.below(300),
        };
        let body = body_of(name, usize::try_from(bytes).unwrap());
        let entry = Entry { kind: 16, head: head_of(name), body: Bytes::from(body) };
        let done = self.model.appending(name, bytes);
        let (wal, _) = self.wal.as_ref().unwrap();
        match wal.append(entry, done) {
            Ok(()) => {
                self.model.appended();
                self.say(|| format!("append {name} of {bytes} bytes"));
            }
            Err(AppendRefused::Failed(_)) => {
                assert!(wal.failed().is_some());
                self.model.refused();
            }
            Err(AppendRefused::Full | AppendRefused::TooLarge { .. }) => self.model.refused(),
        }
    }

    fn release(&mut self) {
        if let Some(lsn) = self.model.any_done(&mut self.random) {
            self.wal.as_ref().unwrap().0.release(lsn);
            self.model.released(lsn);
            self.say(|| format!("release {lsn}"));
        }
    }

    /// Kills the process.
    fn kill(&mut self) {
        self.wal = None;
        self.disk.set_faults(SimFaults::default());
        self.open(Allowed::NONE);
    }

    fn power_cut(&mut self) {
        let after = self.disk.power_cut();
        self.wal = None;
        self.disk = after;
        // Recovery itself may fail, any number of times.
        while self.random.one_in(3) {
            let fails_at = Some(1 + self.random.below(4));
            let faults = if self.random.one_in(2) {
                SimFaults { write_fails_at: fails_at, ..SimFaults::default() }
            } else {
                SimFaults { sync_fails_at: fails_at, ..SimFaults::default() }
            };
            self.disk.set_faults(faults);
            let opened =
                Wal::open_inline(self.disk(), Path::new(DIR), self.config, &mut |_| Ok(()));
            self.say(|| match &opened {
                Ok((_, _, opened)) => format!("with {faults:?} opened {opened:?}"),
                Err(refused) => format!("with {faults:?} {refused}"),
            });
            drop(opened);
            if self.random.one_in(2) {
                self.disk = self.disk.power_cut();
            }
        }
        self.disk.set_faults(SimFaults::default());
        self.open(Allowed::NONE);
    }

    /// Closes the log; returns whether that was clean: without a failure, and with room for the
    /// last mark.
    fn close(&mut self) -> bool {
        self.disk.set_faults(SimFaults::default());
        while self.driver().step() {}
        let (wal, _) = self.wal.as_ref().unwrap();
        let clean = wal.failed().is_none() && wal.stats().settled;
        self.wal = None;
        if self.random.one_in(2) {
            self.disk = self.disk.power_cut();
        }
        self.open(if clean { Allowed::CLEAN } else { Allowed::NONE });
        while self.driver().step() {}
        clean
    }

    /// Flips a byte of a closed log: the damage must be reported, and nothing else may be lost.
    fn rot(&mut self) {
        self.wal = None;
        let names = self.disk.list(Path::new(DIR)).unwrap();
        let files: Vec<_> = names.iter().filter(|entry| entry.name.ends_with(".wal")).collect();
        let file = usize::try_from(self.random.below(files.len() as u64)).unwrap();
        let path = Path::new(DIR).join(&files[file].name);
        let at = self.random.below(self.config.file_bytes);
        self.say(|| format!("flip {} at {at}", path.display()));
        self.disk.flip(&path, at, 1 << self.random.below(8)).unwrap();
        let header = at < 4096;
        self.open(Allowed { damage: true, refusal: header, clean: false });
        if self.wal.is_some() {
            self.open(Allowed { damage: true, refusal: false, clean: false });
        }
    }

    fn disk(&self) -> Arc<SimDisk> {
        Arc::new(self.disk.clone())
    }

    fn open(&mut self, allowed: Allowed) {
        self.wal = None;
        let mut replayed = Vec::new();
        let mut replay = |entry: walrus_storage::wal::Replayed<'_>| {
            replayed.push(Seen::from(entry));
            Ok(())
        };
        match Wal::open_inline(self.disk(), Path::new(DIR), self.config, &mut replay) {
            Ok((wal, driver, opened)) => {
                self.say(|| format!("opened {opened:?}, {} entries", replayed.len()));
                self.model.check_replay(&replayed, &opened, allowed);
                self.wal = Some((wal, driver));
            }
            Err(WalOpenError::NotOurs { .. }) if allowed.refusal => {}
            Err(refused) => panic!("opening was refused: {refused}"),
        }
    }
}

#[test]
fn a_log_keeps_its_promises_on_a_disk_that_fails() {
    seeds::each(500, |seed| {
        Life { loud: seeds::given().is_some(), ..Life::new(seed) }.run();
    });
}

// Planted bugs, and the number of seeds within which each must be caught.
planted_bugs!(
    |seed| Life::new(seed).run(),
    [
        ("flush-skipped", 100),
        ("ack-before-flush", 100),
        ("tail-not-cut", 5000),
        ("cut-at-later-group", 1000),
        ("unsure-trusted", 5000),
        ("unreleased-erased", 1000),
        ("first-header-erased", 5000),
    ]
);

/// Seeds that have found a bug.
#[test]
fn seeds_that_have_found_a_bug_pass() {
    let found_later = [30_119_697_915_577_606, 30_120_096_206_767_901];
    for seed in [1, 14, 28, 47, 316, 1137, 1269, 1323].into_iter().chain(found_later) {
        println!("seed {seed}");
        Life::new(seed).run();
    }
}
