//! Looks at the past: pause, step, play, go to a time, return to the present.

use walrus_recording::Record;
use walrus_types::{TimestampMs, UptimeMs, units};

use super::{Pace, Past, Speed, TimeError};
use crate::{
    app::{App, player::Player},
    source::{
        Update,
        tape::{Direction, Ended, Tape},
    },
};

const DAY_MS: i64 = 86_400_000;

/// While paused, the header counts this many new snapshots one by one.
const COUNTED_MAX: u64 = 3;

impl App {
    /// Switches the console to play a recording. The records arrive later.
    pub fn replay(&mut self, speed: Speed) {
        self.tape = Tape::replayed();
        self.past = Some(Past {
            player: Player::default(),
            pending_seek: None,
            pace: Pace::Plays { since: self.clock, from: UptimeMs(0) },
            speed,
            live: None,
            arrived: 0,
            moved: true,
        });
    }

    /// Whether the console plays a recording.
    #[must_use]
    pub fn is_replay(&self) -> bool {
        self.past.as_ref().is_some_and(|past| past.live.is_none())
    }

    /// Adds a record to the tape.
    pub(in crate::app) fn kept(&mut self, record: Record) {
        let at = record.at;
        let is_first = self.tape.last().is_none();
        self.tape.push(record);
        let Some(past) = self.past.as_mut().filter(|past| past.live.is_none()) else { return };
        if let Pace::Plays { .. } = past.pace
            && is_first
        {
            past.pace = Pace::Plays { since: self.clock, from: at };
        }
    }

    /// Pauses.
    fn hold(&mut self) {
        let model = &self.model;
        let tape = &self.tape;
        let past = self.past.get_or_insert_with(|| Past {
            player: Player::at_end(tape),
            pending_seek: None,
            pace: Pace::Held,
            speed: Speed::ONE,
            live: Some(Box::new(model.clone())),
            arrived: 0,
            moved: false,
        });
        past.pace = Pace::Held;
    }

    /// Toggles between paused and playing.
    pub(in crate::app) fn freeze(&mut self) {
        match &mut self.past {
            Some(past) if past.pace == Pace::Held && (past.moved || past.live.is_none()) => {
                past.pace = Pace::Plays { since: self.clock, from: self.now };
            }
            Some(past) if past.pace == Pace::Held => self.live(),
            Some(_) | None => self.hold(),
        }
    }

    /// Returns to the present, or to the end of a recording.
    pub(in crate::app) fn live(&mut self) {
        match self.past.take() {
            Some(Past { live: Some(model), .. }) => {
                self.model = *model;
                self.now = self.clock;
                self.relist();
            }
            Some(past) => {
                self.past = Some(past);
                match self.tape.last() {
                    Some(last) => self.show(last),
                    None => self.tell("the recording is still loading".to_owned()),
                }
            }
            None => {}
        }
    }

    /// Goes to the previous or next record that matches.
    pub(in crate::app) fn step_time(
        &mut self,
        way: Direction,
        is: impl Fn(&Record) -> bool,
        what: &str,
    ) {
        let tape = &self.tape;
        // Detail data belongs to the sample before it, and a step back must leave that sample.
        let back_from = |at: u64| {
            let sample = tape.find(at + 1, Direction::Back, Record::is_sample);
            tape.find(sample.unwrap_or(at), Direction::Back, &is)
        };
        let found = match (self.past.as_ref().map(|_| self.stands_at()), way) {
            (None, Direction::On) => return self.tell("this is the present".to_owned()),
            (None | Some(None), Direction::Back) => tape.last().and_then(back_from),
            (Some(None), Direction::On) => tape.find(tape.first(), way, &is),
            (Some(Some(at)), Direction::Back) => back_from(at),
            (Some(Some(at)), Direction::On) => tape.find(at, way, &is),
        };
        match (found, way) {
            (Some(number), _) => self.show(number),
            (None, Direction::Back) => self.tell(format!("there is no earlier {what}")),
            (None, Direction::On) => self.tell(format!("there is no later {what}")),
        }
    }

    /// Halves or doubles the playback speed.
    pub(in crate::app) fn pace(&mut self, way: Direction) {
        let clock = self.clock;
        let now = self.now;
        let Some(past) = &mut self.past else {
            return self.tell("the speed applies only to the past; step back first".to_owned());
        };
        past.speed = past.speed.times(way);
        if let Pace::Plays { since, from } = &mut past.pace {
            *since = clock;
            *from = now;
        }
    }

    /// Goes to a time of day, or forward or back by a duration.
    pub(in crate::app) fn go_to_time(&mut self, typed: &str) {
        if let Err(why) = self.try_time(typed) {
            self.tell(why.to_string());
        }
    }

    /// Shows a time of a loaded recording: a time of day, a duration after its start, or its end.
    ///
    /// # Errors
    /// The recording is empty, or the time is not valid.
    pub fn show_at(&mut self, time: Option<&str>) -> Result<(), TimeError> {
        let first = self.tape.get(self.tape.first()).ok_or(TimeError::EmptyRecording)?;
        self.now = first.at;
        match (time, self.tape.last()) {
            (Some(time), _) => self.try_time(time)?,
            (None, Some(last)) => self.show(last),
            (None, None) => {}
        }
        Ok(())
    }

    /// Shows the last sample up to a time of the cluster.
    pub fn show_wall(&mut self, at: TimestampMs) {
        if let Some(number) = self.tape.at_wall(at) {
            self.show(number);
        }
    }

    fn try_time(&mut self, typed: &str) -> Result<(), TimeError> {
        let time = Time::of(typed).ok_or_else(|| TimeError::NotATime(typed.to_owned()))?;
        let found = match time {
            Time::OfDay(ms) => self.of_day(ms).and_then(|wall| self.tape.at_wall(wall)),
            Time::Before(ms) => self.tape.at(UptimeMs(self.from().0.saturating_sub(ms))),
            Time::After(ms) => self.tape.at(UptimeMs(self.from().0.saturating_add(ms))),
        };
        if found.is_none() && matches!(time, Time::OfDay(_)) && !self.is_replay() {
            return Err(TimeError::BeforeStart(typed.trim().to_owned()));
        }
        let found = found.or_else(|| self.tape.last().map(|_| self.tape.first()));
        self.show(found.ok_or(TimeError::NothingYet)?);
        Ok(())
    }

    /// The shown time, or the target of the current seek.
    fn from(&self) -> UptimeMs {
        let pending_seek =
            self.pending_seek().and_then(|pending_seek| self.tape.get(pending_seek.to));
        pending_seek.map_or(self.now, |record| record.at)
    }

    /// Converts a time of day to the latest such time that is not after the last record.
    fn of_day(&self, ms: i64) -> Option<TimestampMs> {
        let last = self.tape.records().filter_map(|record| record.wall).next_back()?;
        let day = last.0.div_euclid(DAY_MS) * DAY_MS;
        let at = day.saturating_add(ms);
        Some(TimestampMs(if at > last.0 { at.saturating_sub(DAY_MS) } else { at }))
    }

    /// Pauses at a record.
    fn show(&mut self, number: u64) {
        let wanted = self.details();
        self.hold();
        self.seek(number);
        // Only the first snapshot of a recording says which kind of cluster it has.
        if self.details() != wanted {
            self.look_up();
        }
        if self.pending_seek().is_none()
            && let Some(record) = self.tape.get(number)
        {
            self.now = record.at;
        }
    }

    /// Advances playback to the current console time.
    pub(in crate::app) fn play(&mut self) {
        let Some(past) = &self.past else { return };
        let Pace::Plays { since, from } = past.pace else { return };
        if past.pending_seek.is_some() {
            return;
        }
        let Some(end) =
            self.tape.last().and_then(|last| self.tape.get(last)).map(|record| record.at)
        else {
            return;
        };
        let target = UptimeMs(from.0.saturating_add(past.speed.of(self.clock.since(since))));
        let has_caught_up = past.live.is_some() && target >= self.clock;
        let has_ended = target >= end && self.tape.ended().is_some();
        if has_caught_up {
            return self.live();
        }
        // While the recording still loads, playback waits at its current end.
        let target = if past.live.is_none() { target.min(end) } else { target };
        if has_ended && let Some(past) = &mut self.past {
            past.pace = Pace::Held;
        }
        self.now = target;
        let to = self.tape.at(target).filter(|to| past_of(self) != Some(*to));
        if let Some(to) = to {
            self.seek(to);
        }
    }

    /// Whether this data requires a redraw. While paused, only the number of new snapshots changes.
    /// It is updated for each of the first few, then for every tenth.
    #[must_use]
    pub fn is_seen(&self, told: &Update) -> bool {
        match (told, &self.past) {
            // The data itself arrived in an earlier message.
            (Update::Kept(_), _) => self.is_replay(),
            (told, Some(Past { pace: Pace::Held, live: Some(_), arrived, .. })) => {
                matches!(told, Update::Snapshot(_)) && (*arrived < COUNTED_MAX || arrived % 10 == 9)
            }
            _ => true,
        }
    }

    /// Time until the next redraw without input: a second, or less during fast playback.
    #[must_use]
    pub fn stays_ms(&self) -> u64 {
        match &self.past {
            Some(Past { pace: Pace::Plays { .. }, speed, .. }) => {
                speed.until(1_000).clamp(40, 1_000)
            }
            _ => 1_000,
        }
    }

    /// Whether playback is paused.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.past.as_ref().is_some_and(|past| past.pace == Pace::Held)
    }

    /// How the recording ends, once it is fully loaded.
    #[must_use]
    pub const fn ended(&self) -> Option<&Ended> {
        self.tape.ended()
    }
}

fn past_of(app: &App) -> Option<u64> {
    app.past.as_ref()?.player.at()
}

/// A parsed time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Time {
    /// Milliseconds since midnight.
    OfDay(i64),
    Before(u64),
    After(u64),
}

impl Time {
    fn of(typed: &str) -> Option<Self> {
        let typed = typed.trim();
        if let Some(ago) = typed.strip_prefix('-') {
            return units::millis_or_seconds(ago).map(Self::Before);
        }
        if let Some(on) = typed.strip_prefix('+') {
            return units::millis_or_seconds(on).map(Self::After);
        }
        let mut parts = typed.split(':').map(|part| part.parse::<u32>().ok());
        let hours = parts.next()??;
        let minutes = parts.next()??;
        let seconds = parts.next().unwrap_or(Some(0))?;
        let is_time = hours < 24 && minutes < 60 && seconds < 60 && parts.next().is_none();
        let seconds = i64::from(hours) * 3_600 + i64::from(minutes) * 60 + i64::from(seconds);
        is_time.then_some(Self::OfDay(seconds * 1_000))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_of_the_day_or_from_what_is_shown() {
        for (typed, expected) in [
            ("12:03", Some(Time::OfDay(43_380_000))),
            (" 00:00:07 ", Some(Time::OfDay(7_000))),
            ("-90s", Some(Time::Before(90_000))),
            ("+5m", Some(Time::After(300_000))),
            ("-7", Some(Time::Before(7_000))),
            ("-2h", Some(Time::Before(7_200_000))),
            ("24:00", None),
            ("12:03:07:1", None),
            ("12", None),
            ("", None),
            ("-", None),
            ("+99999999999999999999h", None),
            ("-9999999999999999999h", None),
        ] {
            assert_eq!(Time::of(typed), expected, "{typed:?}");
        }
    }
}
