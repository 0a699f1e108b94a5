//! The current time that retention compares timestamps with.
//!
//! A wall clock can be wrong: an empty battery, a wrong time server, a mistake by hand. With a
//! clock that is a year ahead, every record is too old, and retention would delete all of them. So
//! the wall clock is compared with a monotonic clock, starting from the last time that was known:
//!
//! | the wall clock | retention |
//! |---|---|
//! | is behind | uses the wall clock and deletes less |
//! | is ahead by up to [`JUMP_MAX_MS`] | follows at twice the normal speed, so no record is deleted before half of its `retention.ms` has passed |
//! | is further ahead | pauses until the clock is right again, or an operator confirms it |
//!
//! After a start the wall clock may be ahead by up to [`AWAY_MAX_MS`], because the node was off.
//! The last known time comes from a file of the node or from the metadata, and other nodes send
//! theirs.
//!
//! All other timestamps of the broker use [`believed`]: the wall clock, unless that is known to be
//! wrong.

use walrus_types::{TimestampMs, UptimeMs, time::is_plausible};

/// A larger jump of the wall clock while the node runs is not accepted: a day.
pub const JUMP_MAX_MS: i64 = 24 * 60 * 60 * 1_000;
/// A node that was off for longer needs its clock confirmed: half a year.
pub const AWAY_MAX_MS: i64 = 180 * JUMP_MAX_MS;
/// A smaller difference is ignored after a start, because the time is saved once a minute, and when
/// the wall clock is set back.
pub const SLACK_MS: i64 = 2 * 60 * 1_000;
/// A wall clock that was set back is accepted after an hour. Until then it may return to the
/// previous time.
pub const SETTLED_MS: u64 = 60 * 60 * 1_000;

/// The time that retention uses. Callers pass the clocks in.
///
/// Invariant: `steady` never advances faster than twice the monotonic clock, unless another node or
/// an operator confirms a later time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RetentionClock {
    /// The latest possible time, from the last known time and the monotonic clock. `None` until a
    /// plausible time is known.
    steady: Option<TimestampMs>,
    /// The monotonic time of `steady`.
    at: UptimeMs,
    /// How far the wall clock may be ahead of it.
    ahead_max_ms: i64,
    /// Since when the wall clock has been behind.
    behind_since: Option<UptimeMs>,
    /// Until then only this node's wall clock is known.
    unconfirmed_until: UptimeMs,
    /// The wall clock at the last check.
    wall: TimestampMs,
    paused_since: Option<UptimeMs>,
}

/// Retention deletes nothing by time, because the wall clock is too far ahead.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pause {
    pub wall: TimestampMs,
    /// The time according to the monotonic clock.
    pub expected: TimestampMs,
    /// Duration of the pause until now.
    pub for_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    /// Deletion by time is paused.
    Paused(Pause),
    /// The wall clock is right again, or was confirmed.
    Resumed,
}

impl RetentionClock {
    /// The state when a node starts. `known` is the latest known time from before.
    #[must_use]
    pub fn start(wall: TimestampMs, now: UptimeMs, known: Option<TimestampMs>) -> Self {
        let known = known.filter(|known| is_plausible(*known));
        Self {
            steady: known,
            at: now,
            ahead_max_ms: AWAY_MAX_MS,
            behind_since: None,
            unconfirmed_until: UptimeMs(if known.is_none() { now.0 + SETTLED_MS } else { 0 }),
            wall,
            paused_since: None,
        }
    }

    /// The metadata contains the time `known`. It counts if no other time is known yet.
    pub fn knew(&mut self, known: TimestampMs) {
        if self.at < self.unconfirmed_until && is_plausible(known) {
            *self = Self::start(self.wall, self.at, Some(known));
        }
    }

    /// Checks both clocks. Call this regularly.
    pub fn look(&mut self, wall: TimestampMs, now: UptimeMs) -> Option<Change> {
        let passed = i64::try_from(now.since(self.at)).unwrap_or(i64::MAX);
        self.at = now;
        self.wall = wall;
        let Some(before) = self.steady else {
            self.steady = Some(wall).filter(|wall| is_plausible(*wall));
            return None;
        };
        let steady = before.0.saturating_add(passed);
        let ahead = wall.0.saturating_sub(steady);
        self.steady = Some(TimestampMs(steady));
        if ahead > self.ahead_max_ms {
            self.behind_since = None;
            if self.paused_since.is_some() {
                return None;
            }
            self.paused_since = Some(now);
            return self.pause().map(Change::Paused);
        }
        let has_just_started = self.ahead_max_ms == AWAY_MAX_MS;
        let catches_up_by = if has_just_started { passed.max(SLACK_MS) } else { passed };
        if (-SLACK_MS..=catches_up_by).contains(&ahead) {
            // The normal case: both clocks agree.
            self.steady = Some(wall);
            self.behind_since = None;
            self.ahead_max_ms = JUMP_MAX_MS;
        } else if ahead > 0 {
            self.steady = Some(TimestampMs(steady.saturating_add(passed)));
            self.behind_since = None;
        } else {
            self.fall_back(wall, now);
        }
        self.paused_since.take().map(|_since| Change::Resumed)
    }

    /// The wall clock is behind. It may return to the previous time or stay there.
    fn fall_back(&mut self, wall: TimestampMs, now: UptimeMs) {
        let since = *self.behind_since.get_or_insert(now);
        let is_settled = now < self.unconfirmed_until || now.since(since) >= SETTLED_MS;
        // An implausible time does not replace a known one.
        if is_settled && is_plausible(wall) {
            self.steady = Some(wall);
            self.behind_since = None;
            self.ahead_max_ms = JUMP_MAX_MS;
        }
    }

    /// The time to compare timestamps with; `None` while deletion by time is paused.
    #[must_use]
    pub fn now(&self) -> Option<TimestampMs> {
        if self.paused_since.is_some() {
            return None;
        }
        Some(self.steady.map_or(self.wall, |steady| steady.min(self.wall)))
    }

    /// The best known time, whatever the wall clock shows: for the next start and for other nodes.
    #[must_use]
    pub const fn known(&self) -> Option<TimestampMs> {
        self.steady
    }

    /// How far the wall clock may be ahead of the [known](Self::known) time.
    #[must_use]
    pub const fn ahead_max_ms(&self) -> i64 {
        self.ahead_max_ms
    }

    /// The current pause.
    #[must_use]
    pub fn pause(&self) -> Option<Pause> {
        let since = self.paused_since?;
        let expected = self.steady?;
        Some(Pause { wall: self.wall, expected, for_ms: self.at.since(since) })
    }

    /// Another node sent its [known](Self::known) time.
    pub fn heard(&mut self, other: TimestampMs) {
        let Some(steady) = self.steady else { return };
        if !is_plausible(other) {
            return;
        }
        let is_wrong =
            self.at < self.unconfirmed_until && steady.0.saturating_sub(other.0) > JUMP_MAX_MS;
        self.unconfirmed_until = UptimeMs(0);
        self.steady = Some(if is_wrong { other } else { steady.max(other.min(self.wall)) });
    }

    /// An operator confirms the wall clock. Returns the pause that this ends.
    pub fn confirm(&mut self, wall: TimestampMs, now: UptimeMs) -> Option<Pause> {
        let ended = self.pause();
        *self = Self { ahead_max_ms: JUMP_MAX_MS, ..Self::start(wall, now, Some(wall)) };
        ended
    }
}

/// The wall clock, or the time `expected` if the wall clock is known to be wrong. A wrong timestamp
/// would keep records too long or not long enough.
#[must_use]
pub const fn believed(wall: TimestampMs, expected: TimestampMs, ahead_max_ms: i64) -> TimestampMs {
    let ahead = wall.0.saturating_sub(expected.0);
    if ahead > ahead_max_ms || ahead < -JUMP_MAX_MS { expected } else { wall }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: i64 = 1_000;
    const HOUR: i64 = 3_600 * SECOND;
    const DAY: i64 = 24 * HOUR;
    const YEAR: i64 = 365 * DAY;
    /// 2026-01-01.
    const T: i64 = 1_767_225_600_000;

    /// What retention goes by, as the distance to the true time.
    #[derive(Debug, PartialEq, Eq)]
    enum By {
        Off(i64),
        Paused,
    }
    use By::{Off, Paused};

    /// Lets time pass in steps of ten seconds, with the wall clock that far off the true time.
    struct Play {
        clock: RetentionClock,
        passed: i64,
        changes: Vec<&'static str>,
    }

    impl Play {
        /// A start at `T`; `known` is how long ago the time was known last.
        fn start(off: i64, known: Option<i64>) -> Self {
            let known = known.map(|ago| TimestampMs(T - ago));
            let clock = RetentionClock::start(TimestampMs(T + off), UptimeMs(0), known);
            Self { clock, passed: 0, changes: Vec::new() }
        }

        fn runs(&mut self, mut ms: i64, off: i64) {
            while ms > 0 {
                let step = ms.min(10 * SECOND);
                ms -= step;
                self.passes(step, off);
            }
        }

        /// One look after all of that time.
        fn passes(&mut self, ms: i64, off: i64) {
            self.passed += ms;
            let now = UptimeMs(u64::try_from(self.passed).unwrap());
            let wall = TimestampMs((T + self.passed).saturating_add(off));
            match self.clock.look(wall, now) {
                Some(Change::Paused(_)) => self.changes.push("paused"),
                Some(Change::Resumed) => self.changes.push("resumed"),
                None => {}
            }
        }

        fn by(&self) -> By {
            self.clock.now().map_or(Paused, |now| Off(now.0 - T - self.passed))
        }
    }

    /// To 1970, where a clock without a battery starts.
    const NEVER_SET: i64 = -T;

    #[test]
    fn retention_follows_the_wall_clock_only_as_far_as_time_can_have_passed() {
        type Steps<'a> = &'a [(i64, i64)];
        let cases: &[(&str, Steps<'_>, By, &[&str])] = &[
            ("a right clock", &[(HOUR, 0)], Off(0), &[]),
            ("a slow slew", &[(HOUR, 0), (10 * SECOND, 5), (10 * SECOND, 10)], Off(10), &[]),
            ("an hour ahead by hand", &[(HOUR, 0), (10 * SECOND, HOUR)], Off(10 * SECOND), &[]),
            ("and later", &[(HOUR, 0), (3 * HOUR, HOUR)], Off(HOUR), &[]),
            ("an hour back by hand", &[(HOUR, 0), (10 * SECOND, -HOUR)], Off(-HOUR), &[]),
            ("a year ahead", &[(HOUR, 0), (10 * SECOND, YEAR)], Paused, &["paused"]),
            ("still, after days", &[(HOUR, 0), (3 * DAY, YEAR)], Paused, &["paused"]),
            (
                "and back",
                &[(HOUR, 0), (10 * SECOND, YEAR), (10 * SECOND, 0)],
                Off(0),
                &["paused", "resumed"],
            ),
            (
                "a year ahead, twice",
                &[(HOUR, 0), (10, YEAR), (10, 0), (10, YEAR), (10, 0), (10, YEAR)],
                Paused,
                &["paused", "resumed", "paused", "resumed", "paused"],
            ),
            ("a year back", &[(HOUR, 0), (10 * SECOND, -YEAR)], Off(-YEAR), &[]),
            ("a moment back", &[(HOUR, 0), (HOUR / 2, -YEAR), (10 * SECOND, 0)], Off(0), &[]),
            (
                "ahead after it was set back for good",
                &[(HOUR, 0), (2 * HOUR, -YEAR), (10 * SECOND, 0)],
                Paused,
                &["paused"],
            ),
            ("1970 for hours", &[(HOUR, 0), (5 * HOUR, NEVER_SET), (10 * SECOND, 0)], Off(0), &[]),
        ];
        for (what, steps, expected, changes) in cases {
            let mut play = Play::start(0, Some(5 * SECOND));
            for (ms, off) in *steps {
                play.runs(*ms, *off);
            }
            assert_eq!((play.by(), &*play.changes), (expected_of(expected), *changes), "{what}");
        }
    }

    fn expected_of(by: &By) -> By {
        match by {
            Off(ms) => Off(*ms),
            Paused => Paused,
        }
    }

    #[test]
    fn a_machine_that_was_suspended_for_weeks_is_no_jump() {
        let mut play = Play::start(0, Some(0));
        play.passes(30 * DAY, 0);
        assert_eq!((play.by(), play.changes.len()), (Off(0), 0));
    }

    #[test]
    fn at_the_start_the_wall_clock_is_held_against_the_last_time_that_was_known() {
        for (what, off, known, expected) in [
            ("it was off for a moment", 0, Some(90 * SECOND), Off(0)),
            (
                "it was off for a week: half of that is caught up in half a week",
                0,
                Some(7 * DAY),
                Off(-7 * DAY + 10 * SECOND),
            ),
            ("it was off for a year", 0, Some(YEAR), Paused),
            ("2098 by a dead battery", 72 * YEAR, Some(90 * SECOND), Paused),
            ("1970 by a dead battery", NEVER_SET, Some(90 * SECOND), Off(NEVER_SET)),
            ("the first start", 0, None, Off(0)),
            ("the first start, in 1970", NEVER_SET, None, Off(NEVER_SET)),
            ("the first start, a year ahead", YEAR, None, Off(YEAR)),
        ] {
            let mut play = Play::start(off, known);
            play.runs(10 * SECOND, off);
            assert_eq!(play.by(), expected, "{what}");
            // A time server sets it right.
            play.runs(10 * SECOND, 0);
            let is_off_for_long = known.is_some_and(|known| known > HOUR);
            assert!(is_off_for_long || play.by() == Off(0), "{what}: {:?}", play.by());
        }
    }

    #[test]
    fn what_is_dated_gets_the_wall_clocks_time_unless_that_is_wrong() {
        let expected = TimestampMs(T);
        for (off, max, by) in [
            (0, JUMP_MAX_MS, 0),
            (HOUR, JUMP_MAX_MS, HOUR),
            (-HOUR, JUMP_MAX_MS, -HOUR),
            (YEAR, JUMP_MAX_MS, 0),
            (-YEAR, JUMP_MAX_MS, 0),
            (NEVER_SET, AWAY_MAX_MS, 0),
            (30 * DAY, JUMP_MAX_MS, 0),
            (30 * DAY, AWAY_MAX_MS, 30 * DAY),
        ] {
            let found = believed(TimestampMs(T + off), expected, max);
            assert_eq!(found.0 - T, by, "{off} off, {max} allowed");
        }
    }

    #[test]
    fn other_nodes_confirm_a_clock_or_show_that_it_is_wrong() {
        let mut long_off = Play::start(0, Some(YEAR));
        long_off.runs(10 * SECOND, 0);
        assert_eq!(long_off.by(), Paused);
        long_off.clock.heard(TimestampMs(T + long_off.passed));
        long_off.runs(10 * SECOND, 0);
        assert_eq!((long_off.by(), &*long_off.changes), (Off(0), &["paused", "resumed"][..]));
        let mut new_and_wrong = Play::start(YEAR, None);
        new_and_wrong.runs(10 * SECOND, YEAR);
        new_and_wrong.clock.heard(TimestampMs(T + new_and_wrong.passed));
        new_and_wrong.runs(10 * SECOND, YEAR);
        assert_eq!(new_and_wrong.by(), Paused);
    }

    #[test]
    fn the_metadata_tells_the_time_where_nothing_else_did() {
        for (known, expected) in [(None, Paused), (Some(0), Off(0))] {
            let off = if known.is_none() { YEAR } else { 0 };
            let mut play = Play::start(off, known);
            play.clock.knew(TimestampMs(T - 2 * YEAR));
            play.runs(10 * SECOND, off);
            assert_eq!(play.by(), expected);
        }
    }

    #[test]
    fn an_operator_ends_the_pause() {
        let mut play = Play::start(0, Some(0));
        play.runs(10 * SECOND, YEAR);
        let ended = play.clock.confirm(
            TimestampMs(T + play.passed + YEAR),
            UptimeMs(u64::try_from(play.passed).unwrap()),
        );
        assert_eq!(ended.map(|pause| pause.wall.0 - pause.expected.0), Some(YEAR));
        play.runs(HOUR, YEAR);
        assert_eq!((play.by(), &*play.changes), (Off(YEAR), &["paused"][..]));
        play.runs(10 * SECOND, 3 * YEAR);
        assert_eq!(play.by(), Paused, "the next jump");
    }
}
