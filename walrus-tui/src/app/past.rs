//! The state while the past is shown. `control.rs` has what the keys do with it.

mod control;

use walrus_types::UptimeMs;

use super::{player::Player, seek::PendingSeek};
use crate::{model::Model, source::tape::Direction};

/// Why a time cannot be shown.
#[derive(Debug, thiserror::Error)]
pub enum TimeError {
    #[error("{0:?} is not a time: use a form like 12:03, 12:03:07, -90s or +5m")]
    NotATime(String),
    #[error("the recording is empty")]
    EmptyRecording,
    #[error("this console has no data of that time; the nodes have: walrus-tui --at {0}")]
    BeforeStart(String),
    #[error("nothing is recorded yet")]
    NothingYet,
}

/// Playback speed, in quarters of the original speed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Speed(u32);

impl Speed {
    /// Original speed.
    pub const ONE: Self = Self(4);
    const MIN: u32 = 1;
    const MAX: u32 = 1_024;

    /// Halves or doubles the speed, from 0.25 to 256.
    #[must_use]
    pub fn times(self, way: Direction) -> Self {
        let next = match way {
            Direction::Back => self.0 / 2,
            Direction::On => self.0 * 2,
        };
        Self(next.clamp(Self::MIN, Self::MAX))
    }

    /// Recorded time that is played in `ms` of real time.
    const fn of(self, ms: u64) -> u64 {
        ms.saturating_mul(self.0 as u64) / 4
    }

    /// Real time to play `ms` of recorded time.
    const fn until(self, ms: u64) -> u64 {
        ms * 4 / self.0 as u64
    }
}

impl std::fmt::Display for Speed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", f64::from(self.0) / 4.0)
    }
}

impl std::str::FromStr for Speed {
    type Err = String;

    #[expect(clippy::cast_possible_truncation, reason = "it is between the least and the greatest")]
    #[expect(clippy::cast_sign_loss, reason = "it is above zero")]
    fn from_str(given: &str) -> Result<Self, String> {
        let times: f64 =
            given.parse().map_err(|_not_one| "use a number, like 4 or 0.5".to_owned())?;
        if !(0.25..=256.0).contains(&times) {
            return Err("use a number from 0.25 to 256".to_owned());
        }
        Ok(Self((times * 4.0).round() as u32))
    }
}

/// Whether the past is playing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pace {
    /// Paused.
    Held,
    Plays {
        /// Console time when playing started.
        since: UptimeMs,
        /// Shown time when playing started.
        from: UptimeMs,
    },
}

/// State while the past is shown.
#[derive(Debug)]
pub struct Past {
    /// Position on the tape.
    pub player: Player,
    /// A seek in progress.
    pub pending_seek: Option<PendingSeek>,
    pub pace: Pace,
    pub speed: Speed,
    /// The present data of the cluster; `None` for a recording.
    pub live: Option<Box<Model>>,
    /// Number of snapshots that arrived since the pause.
    pub arrived: u64,
    /// Whether the shown time differs from the time of the pause.
    pub moved: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn speeds_are_doubled_and_halved_within_what_can_be_watched() {
        let shown = |speed: Speed| speed.to_string();
        assert_eq!(shown(Speed::ONE), "1");
        assert_eq!(shown(Speed::ONE.times(Direction::Back)), "0.5");
        let mut speed = Speed::ONE;
        for _ in 0..20 {
            speed = speed.times(Direction::On);
        }
        assert_eq!((shown(speed), speed.of(1_000), speed.until(1_000)), ("256".into(), 256_000, 3));
        for _ in 0..20 {
            speed = speed.times(Direction::Back);
        }
        assert_eq!((shown(speed), speed.of(1_000)), ("0.25".into(), 250));
        for (given, expected) in [("4", Some(4_000)), ("0.5", Some(500)), ("0", None), ("x", None)]
        {
            assert_eq!(given.parse::<Speed>().ok().map(|speed| speed.of(1_000)), expected);
        }
    }
}
