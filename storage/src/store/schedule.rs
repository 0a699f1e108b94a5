//! Decides when the background writer writes segment files, and when it takes a checkpoint.
//!
//! A visit to a file costs the same CPU time for one small batch as for many, and the disk writes
//! whole pages. So the more segments wait in a busy store, the longer they wait. Their batches are
//! durable in the WAL meanwhile, and the limits of the memory and of the WAL end the wait early.
//!
//! There are no clocks here: times are those since any fixed instant.

use std::time::Duration;

use super::{StoreConfig, writer::Flush};

/// Age alone makes the writer visit one file in this time. A store that gets less than one entry in
/// this time is not busy, and delays nothing.
const VISIT_EVERY: Duration = Duration::from_millis(10);
/// The longest delay of a busy store.
const DELAY_MAX: Duration = Duration::from_secs(30);
/// The same while deleted records wait for their erasure, which needs a checkpoint or two.
const ERASURE_DELAY_MAX: Duration = Duration::from_secs(2);
/// A store counts as busy for at most this long after its last entry.
const BUSY_MAX: Duration = Duration::from_secs(2);

/// The writer looks at its backlog each time that a further part of the hot tail is filled.
pub(super) const TAIL_PARTS: u64 = 4;

/// What waits for the writer.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Backlog {
    /// The segments with something to write, and their bytes.
    pub(super) segments: usize,
    pub(super) bytes: u64,
    /// A checkpoint has something to flush.
    pub(super) has_unsynced: bool,
    /// That is as many bytes or files as one checkpoint should have.
    pub(super) is_checkpoint_full: bool,
    pub(super) erasure_waits: bool,
    /// What the WAL has made durable since it was opened.
    pub(super) logged_entries: u64,
    pub(super) logged_bytes: u64,
}

#[derive(Debug)]
pub(super) struct Schedule {
    config: StoreConfig,
    backlog: Backlog,
    now: Duration,
    /// For how long the store still counts as busy without further entries.
    busy_for: Duration,
    /// Since when a segment waits to be written.
    waiting_since: Option<Duration>,
    /// When the writer last went through the waiting segments.
    passed_at: Duration,
    /// That pass wrote all of them, because the hot tail was nearly full.
    has_made_room: bool,
    /// Since when something waits for a checkpoint.
    unreleased_since: Option<Duration>,
    /// [`Backlog::logged_bytes`] at the last checkpoint.
    released_bytes: u64,
}

impl Schedule {
    pub(super) fn new(config: StoreConfig) -> Self {
        Self {
            config,
            backlog: Backlog::default(),
            now: Duration::ZERO,
            busy_for: Duration::ZERO,
            waiting_since: None,
            passed_at: Duration::ZERO,
            has_made_room: false,
            unreleased_since: None,
            released_bytes: 0,
        }
    }

    /// Takes the present state, from which the other methods decide.
    pub(super) fn observe(&mut self, backlog: Backlog, now: Duration) {
        let entries = backlog.logged_entries - self.backlog.logged_entries;
        let busy_for = self.busy_for + visits(entries);
        self.busy_for = busy_for.saturating_sub(now - self.now).min(BUSY_MAX);
        self.backlog = backlog;
        self.now = now;
        if backlog.segments == 0 {
            self.waiting_since = None;
        } else if self.waiting_since.is_none() {
            self.waiting_since = Some(now);
            self.passed_at = now;
        }
        if backlog.segments > 0 || backlog.has_unsynced {
            self.want_checkpoint();
        }
    }

    /// Makes a checkpoint follow. Returns false if one follows anyway.
    pub(super) fn want_checkpoint(&mut self) -> bool {
        let is_new = self.unreleased_since.is_none();
        self.unreleased_since.get_or_insert(self.now);
        is_new
    }

    /// How long the waiting segments may wait, if that is longer than the settings say.
    fn delay(&self) -> Duration {
        if self.busy_for.is_zero() {
            return Duration::ZERO;
        }
        let delay_max = if self.backlog.erasure_waits { ERASURE_DELAY_MAX } else { DELAY_MAX };
        visits(self.backlog.segments as u64).min(delay_max)
    }

    fn next_pass(&self) -> Option<Duration> {
        self.waiting_since.map(|_| self.passed_at + millis(self.config.flush_age_ms))
    }

    fn next_checkpoint(&self) -> Option<Duration> {
        let age = millis(self.config.checkpoint_age_ms).max(self.delay());
        Some(self.unreleased_since? + age)
    }

    /// The segments that the writer has to write now.
    pub(super) fn take_pass(&mut self) -> Option<Flush> {
        let Backlog { bytes, .. } = self.backlog;
        let age = millis(self.config.flush_age_ms).max(self.delay());
        let is_old = self.now >= self.waiting_since? + age;
        let StoreConfig { tail_bytes_max, flush_bytes, .. } = self.config;
        // Each file that is written makes room, so the last quarter is enough for new batches.
        let needs_memory = bytes >= tail_bytes_max / TAIL_PARTS * (TAIL_PARTS - 1);
        let which = if is_old || needs_memory {
            self.waiting_since = None;
            Flush::All
        } else if bytes >= flush_bytes.min(tail_bytes_max / 2) || self.now >= self.next_pass()? {
            Flush::Large
        } else {
            return None;
        };
        self.passed_at = self.now;
        self.has_made_room = needs_memory;
        Some(which)
    }

    /// Whether the writer has to begin a checkpoint now, which writes all segments.
    pub(super) fn take_checkpoint(&mut self) -> bool {
        let Backlog { is_checkpoint_full, logged_bytes, .. } = self.backlog;
        let mut distance = self.config.checkpoint_bytes;
        if std::mem::take(&mut self.has_made_room) {
            // All files were just written. A little later, a checkpoint would write them again.
            distance /= 2;
        }
        let log_needs_room = logged_bytes - self.released_bytes >= distance;
        let is_old = self.next_checkpoint().is_some_and(|at| self.now >= at);
        let is_due = is_checkpoint_full || log_needs_room || is_old;
        if is_due {
            self.waiting_since = None;
            self.unreleased_since = None;
            self.released_bytes = logged_bytes;
        }
        is_due
    }

    /// The time until something is due. No checkpoint is while the last one is being flushed.
    pub(super) fn patience(&self, is_flushing: bool) -> Option<Duration> {
        let checkpoint = if is_flushing { None } else { self.next_checkpoint() };
        let next = self.next_pass().into_iter().chain(checkpoint).min()?;
        Some(next.saturating_sub(self.now))
    }
}

fn visits(count: u64) -> Duration {
    VISIT_EVERY * u32::try_from(count).unwrap_or(u32::MAX)
}

fn millis(ms: u32) -> Duration {
    Duration::from_millis(u64::from(ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEP_MS: u64 = 10;

    /// Entries that go to the segments in turn.
    #[derive(Clone, Copy)]
    struct Load {
        segments: usize,
        entries_each_step: u64,
        /// Of one entry, in its segment and in the WAL.
        bytes: u64,
        logged_bytes: u64,
        ends_at_ms: u64,
        erasure_waits: bool,
    }

    const LIGHT: Load = Load {
        segments: 1_000,
        entries_each_step: 20,
        bytes: 100,
        logged_bytes: 200,
        ends_at_ms: u64::MAX,
        erasure_waits: false,
    };

    /// The time at which all segments are first written.
    fn written_at_ms(load: Load) -> u64 {
        let mut schedule = Schedule::new(StoreConfig::default());
        for now_ms in (0..60_000).step_by(10) {
            let entries = (now_ms.min(load.ends_at_ms) / STEP_MS + 1) * load.entries_each_step;
            let backlog = Backlog {
                segments: load.segments.min(usize::try_from(entries).unwrap()),
                bytes: entries * load.bytes,
                erasure_waits: load.erasure_waits,
                logged_entries: entries,
                logged_bytes: entries * load.logged_bytes,
                ..Backlog::default()
            };
            schedule.observe(backlog, Duration::from_millis(now_ms));
            if schedule.take_pass() == Some(Flush::All) || schedule.take_checkpoint() {
                return now_ms;
            }
        }
        panic!("nothing is written within a minute");
    }

    #[test]
    fn the_more_segments_of_a_busy_store_wait_the_later_they_are_written() {
        for (segments, expected_ms) in [(6, 200), (100, 1_000), (1_000, 10_000), (50_000, 30_000)] {
            assert_eq!(written_at_ms(Load { segments, ..LIGHT }), expected_ms, "{segments}");
        }
    }

    #[test]
    fn a_store_that_becomes_quiet_writes_everything_within_seconds() {
        assert_eq!(written_at_ms(Load { ends_at_ms: 3_000, ..LIGHT }), 5_000);
    }

    #[test]
    fn the_memory_the_log_and_an_erasure_each_end_the_wait() {
        assert_eq!(written_at_ms(Load { bytes: 4_096, ..LIGHT }), 3_070);
        assert_eq!(written_at_ms(Load { logged_bytes: 8_192, ..LIGHT }), 4_090);
        assert_eq!(written_at_ms(Load { erasure_waits: true, ..LIGHT }), 2_000);
    }

    #[test]
    fn a_checkpoint_that_is_half_due_follows_a_pass_that_had_to_write_everything() {
        for (waiting_mib, logged_mib, is_taken) in
            [(24, 32, true), (24, 31, false), (23, 32, false)]
        {
            let mut schedule = Schedule::new(StoreConfig::default());
            let backlog = Backlog {
                segments: 1_000,
                bytes: waiting_mib << 20,
                logged_bytes: logged_mib << 20,
                ..Backlog::default()
            };
            schedule.observe(backlog, Duration::ZERO);
            assert!(schedule.take_pass().is_some());
            assert_eq!(schedule.take_checkpoint(), is_taken, "{waiting_mib} {logged_mib}");
        }
    }

    #[test]
    fn seals_and_large_segments_do_not_wait_with_the_others() {
        let mut schedule = Schedule::new(StoreConfig::default());
        let backlog = Backlog { segments: 1_000, logged_entries: 1_000, ..Backlog::default() };
        schedule.observe(backlog, Duration::ZERO);
        assert_eq!(schedule.take_pass(), None);
        let patience = schedule.patience(false).unwrap();
        assert_eq!(patience, Duration::from_millis(200));
        schedule.observe(backlog, patience);
        assert_eq!(schedule.take_pass(), Some(Flush::Large));
        assert_eq!(schedule.take_pass(), None);
    }
}
