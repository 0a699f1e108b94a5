//! The only code that reads the system's clocks. Pure code receives its time from here.
//!
//! A wall clock can be wrong. [`Timekeeper`] compares it with the monotonic clock;
//! [`walrus_controller::retention::clock`] decides what follows. The process has one wall clock, so
//! the result is kept for the whole process, and [`Clock::now`] never returns a time that is known
//! to be wrong.

use std::{
    io,
    path::{Path, PathBuf},
    sync::atomic::{AtomicI64, AtomicU64, Ordering},
    time::{Duration, UNIX_EPOCH},
};

use parking_lot::Mutex;
use walrus_controller::retention::clock::{Change, Pause, RetentionClock, believed};
use walrus_host::{PerProcess, fs};
use walrus_metadata::{Feature, Features};
use walrus_replication::UptimeMs;
use walrus_types::{TimestampMs, batch::crc32c};

/// The file in the data directory with the last known time, in milliseconds since 1970. From
/// [`Feature::ClockChecksum`] on, a space and the CRC-32C of that number follow.
const FILE: &str = "clock";
/// How often that file is written.
pub const SAVE_EVERY_MS: u64 = 60_000;

/// What the wall clock should show.
static EXPECTED: PerProcess<Expected> = PerProcess::new(Expected::nothing);
/// Stands for "not known yet".
const NOTHING: i64 = i64::MIN;

#[derive(Debug)]
struct Expected {
    /// Wall time of the machine's boot, from the last known time.
    since_boot_ms: AtomicI64,
    /// The wall clock may be ahead by this much before it counts as wrong.
    ahead_max_ms: AtomicI64,
}

impl Expected {
    const fn nothing() -> Self {
        Self { since_boot_ms: AtomicI64::new(NOTHING), ahead_max_ms: AtomicI64::new(0) }
    }

    fn know(&self, clock: &RetentionClock, boot_ms: u64) {
        let boot_ms = i64::try_from(boot_ms).unwrap_or(i64::MAX);
        let began = clock.known().map_or(NOTHING, |known| known.0.saturating_sub(boot_ms));
        self.ahead_max_ms.store(clock.ahead_max_ms(), Ordering::Relaxed);
        self.since_boot_ms.store(began, Ordering::Relaxed);
    }

    fn known(&self) -> Option<TimestampMs> {
        let began = self.since_boot_ms.load(Ordering::Relaxed);
        let boot_ms = i64::try_from(since_boot_ms()).unwrap_or(i64::MAX);
        (began != NOTHING).then(|| TimestampMs(began.saturating_add(boot_ms)))
    }

    fn time(&self, wall: TimestampMs) -> TimestampMs {
        let ahead_max_ms = self.ahead_max_ms.load(Ordering::Relaxed);
        self.known().map_or(wall, |expected| believed(wall, expected, ahead_max_ms))
    }
}

/// Wall time for records, uptime for durations.
#[derive(Debug, Clone, Copy)]
pub struct Clock {
    origin_ms: u64,
}

impl Clock {
    /// Starts a clock whose uptime is zero.
    pub fn start() -> Self {
        Self { origin_ms: since_boot_ms() }
    }

    /// The wall time for records, corrected while the wall clock is known to be wrong.
    pub fn now(self) -> TimestampMs {
        EXPECTED.time(wall())
    }

    /// The time that this broker reports to others, which compare their clocks with it.
    pub fn known(self) -> TimestampMs {
        EXPECTED.known().unwrap_or_else(wall)
    }

    /// Time since the broker started. It includes time in which the machine was suspended, so that
    /// a lease does not survive a suspend. Changes of the wall clock do not affect it.
    pub fn uptime(self) -> UptimeMs {
        UptimeMs(since_boot_ms().saturating_sub(self.origin_ms))
    }
}

/// The system's wall clock; before 1970 it returns 1970.
fn wall() -> TimestampMs {
    let since = walrus_host::clock::wall().duration_since(UNIX_EPOCH).unwrap_or_default();
    let now_ms = i64::try_from(since.as_millis()).unwrap_or(i64::MAX);
    TimestampMs(now_ms.saturating_add(WRONG.ahead_ms()).max(0))
}

/// Error of the wall clock that a test injects. Only test hooks set it.
pub static WRONG: PerProcess<Wrong> = PerProcess::new(Wrong::default);

/// See [`WRONG`].
#[derive(Debug, Default)]
pub struct Wrong {
    ahead_ms: AtomicI64,
    /// Milliseconds since boot.
    until_ms: AtomicU64,
}

impl Wrong {
    /// Moves the wall clock by `ahead_ms` (negative: behind) for the duration `lasts`.
    pub fn set(&self, ahead_ms: i64, lasts: Duration) {
        let lasts = u64::try_from(lasts.as_millis()).unwrap_or(u64::MAX);
        self.until_ms.store(since_boot_ms().saturating_add(lasts), Ordering::Relaxed);
        self.ahead_ms.store(ahead_ms, Ordering::Relaxed);
    }

    /// The injected error now.
    pub fn ahead_ms(&self) -> i64 {
        match self.ahead_ms.load(Ordering::Relaxed) {
            0 => 0,
            ahead_ms if since_boot_ms() < self.until_ms.load(Ordering::Relaxed) => ahead_ms,
            _ => 0,
        }
    }
}

fn since_boot_ms() -> u64 {
    u64::try_from(walrus_host::clock::since_boot().as_millis()).unwrap_or(0)
}

/// Compares the wall clock with the monotonic clock, and saves the time for the next start.
#[derive(Debug)]
pub struct Timekeeper {
    clock: Clock,
    file: PathBuf,
    state: Mutex<State>,
    expected: &'static Expected,
}

#[derive(Debug)]
struct State {
    clock: RetentionClock,
    saved_at: Option<UptimeMs>,
}

impl Timekeeper {
    /// Reads the time that was saved in the data directory.
    pub fn start(clock: Clock, dir: &Path) -> Self {
        Self::with(clock, dir, &EXPECTED)
    }

    fn with(clock: Clock, dir: &Path, expected: &'static Expected) -> Self {
        let file = dir.join(FILE);
        let read = fs::read_to_string(&file).ok();
        let saved = read.as_deref().and_then(parse_saved);
        let judged = RetentionClock::start(wall(), clock.uptime(), saved);
        expected.know(&judged, since_boot_ms());
        let state = Mutex::new(State { clock: judged, saved_at: None });
        Self { clock, file, state, expected }
    }

    /// The wall time is at least `known`, by a timestamp in the metadata. Used when the data directory
    /// has no saved time.
    pub fn knew(&self, known: TimestampMs) {
        let mut state = self.state.lock();
        state.clock.knew(known);
        self.expected.know(&state.clock, since_boot_ms());
    }

    /// Compares the clocks. Returns a change of the pause, if there is one.
    pub fn look(&self) -> Option<Change> {
        let wall = wall();
        let now = self.clock.uptime();
        let mut state = self.state.lock();
        let change = state.clock.look(wall, now);
        self.expected.know(&state.clock, since_boot_ms());
        change
    }

    /// The time for time-based retention; `None` while it is paused.
    pub fn retention(&self) -> Option<TimestampMs> {
        self.state.lock().clock.now()
    }

    /// Why time-based retention is paused, if it is.
    pub fn pause(&self) -> Option<Pause> {
        self.state.lock().clock.pause()
    }

    /// The time that another broker reported.
    pub fn heard(&self, other: TimestampMs) {
        self.state.lock().clock.heard(other);
    }

    /// An operator confirmed the wall clock. Returns the pause that this ends.
    pub fn confirm(&self) -> Option<Pause> {
        let wall = wall();
        let now = self.clock.uptime();
        let mut state = self.state.lock();
        let ended = state.clock.confirm(wall, now);
        self.expected.know(&state.clock, since_boot_ms());
        state.saved_at = None;
        ended
    }

    /// Saves the time for the next start, at most once in `every_ms`. Blocks on the disk.
    ///
    /// # Errors
    /// The file cannot be written: the next start begins with an older time.
    pub fn save(&self, every_ms: u64, features: Features) -> io::Result<()> {
        let now = self.clock.uptime();
        let known = {
            let mut state = self.state.lock();
            if state.saved_at.is_some_and(|at| now.since(at) < every_ms) {
                return Ok(());
            }
            state.saved_at = Some(now);
            state.clock.known()
        };
        let Some(TimestampMs(known)) = known else { return Ok(()) };
        let mut line = known.to_string();
        if features.allows(Feature::ClockChecksum) {
            line = with_checksum(&line);
        }
        let aside = self.file.with_extension("new");
        fs::write(&aside, line + "\n")?;
        fs::rename(&aside, &self.file)
    }
}

fn with_checksum(number: &str) -> String {
    format!("{number} {:08x}", crc32c(number.as_bytes()))
}

/// The time in [`FILE`]; `None` if it is damaged. A wrong time would make the clock look wrong.
fn parse_saved(text: &str) -> Option<TimestampMs> {
    let line = text.trim();
    let number = line.split(' ').next()?;
    let is_intact = line == number || line == with_checksum(number);
    if !is_intact {
        return None;
    }
    let milliseconds = number.parse().ok()?;
    Some(TimestampMs(milliseconds))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_flipped_bit_makes_another_plausible_time() {
        let time = TimestampMs(1_797_831_911_000);
        let intact = with_checksum(&time.0.to_string()) + "\n";
        assert_eq!(parse_saved(&intact), Some(time));
        for bit in 0..8 * intact.len() {
            let mut flipped = intact.clone().into_bytes();
            flipped[bit / 8] ^= 1 << (bit % 8);
            let read = parse_saved(&String::from_utf8_lossy(&flipped));
            assert!(read.is_none_or(|read| read == time), "bit {bit}: {read:?}");
        }
    }

    #[test]
    fn the_time_outlives_a_restart_whatever_the_file_holds() {
        static HERE: Expected = Expected::nothing();
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(FILE);
        let clock = Clock::start();
        let year_ago = TimestampMs(wall().0 - 365 * 86_400_000);
        fs::write(&file, year_ago.0.to_string()).unwrap();
        let first = Timekeeper::with(clock, dir.path(), &HERE);
        assert!(matches!(first.look(), Some(Change::Paused(_))), "off for a year");
        assert_eq!(first.retention(), None);
        assert!((HERE.time(wall()).0 - year_ago.0).abs() < 60_000, "no date is of a wrong clock");
        assert!(first.confirm().is_some());
        assert!((HERE.time(wall()).0 - wall().0).abs() < 60_000);
        first.save(SAVE_EVERY_MS, Features::default()).unwrap();
        let as_older_versions_read = fs::read_to_string(&file).unwrap().trim().parse::<i64>();
        assert!(as_older_versions_read.is_ok());
        let next = Timekeeper::with(clock, dir.path(), &HERE);
        assert_eq!(next.look(), None, "{:?}", fs::read_to_string(&file));
        for damaged in ["", "x", "-5", "99999999999999999999999"] {
            fs::write(&file, damaged).unwrap();
            let next = Timekeeper::with(clock, dir.path(), &HERE);
            assert_eq!((next.look(), next.pause()), (None, None), "{damaged:?}");
        }
        let next = Timekeeper::with(clock, dir.path(), &HERE);
        next.knew(year_ago);
        assert!(matches!(next.look(), Some(Change::Paused(_))), "so the metadata says");
    }
}
