//! Decides whether the console may change the cluster. Every change needs a [`Permit`].
//!
//! For a production cluster and for a Kafka cluster the console starts read-only, and can be
//! unlocked for [`UNLOCKED_MS`].
//! Changes also require that the screen shows current data.

use thiserror::Error;
use walrus_types::UptimeMs;

use crate::model::STALE_MS;

/// How long a console of a production cluster stays unlocked.
pub const UNLOCKED_MS: u64 = 10 * 60_000;

/// Permission for one change. Only [`Guard::permit`] creates it.
#[derive(Debug, PartialEq, Eq)]
#[must_use = "a permit is for a change that follows"]
pub struct Permit(());

/// Why a change is not allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum Refused {
    /// The console is locked.
    #[error("the console is read-only; :rw unlocks it for 10 minutes")]
    ReadOnly,
    /// The screen shows the past.
    #[error("this screen shows the past; L returns to now")]
    Past,
    /// The console plays a recording.
    #[error("a recording cannot be changed")]
    Recording,
    /// The data is older than [`STALE_MS`].
    #[error("the data is stale, because no node responds")]
    Stale,
}

/// The data on the screen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Shown {
    /// Paused, or of another time.
    pub is_past: bool,
    pub is_recording: bool,
    /// Age of the data; `None` without data.
    pub age_ms: Option<u64>,
}

/// Whether changes are allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Lock {
    Open,
    Shut,
    OpenUntil(UptimeMs),
}

/// The lock of the console.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Guard {
    lock: Lock,
    /// Whether an unlocked console locks itself after [`UNLOCKED_MS`].
    shuts: bool,
}

impl Guard {
    /// A console that starts locked also locks itself again.
    #[must_use]
    pub const fn new(starts_locked: bool) -> Self {
        let lock = if starts_locked { Lock::Shut } else { Lock::Open };
        Self { lock, shuts: starts_locked }
    }

    /// Allows changes from `now` on.
    pub const fn unlock(&mut self, now: UptimeMs) {
        let until = UptimeMs(now.0.saturating_add(UNLOCKED_MS));
        self.lock = if self.shuts { Lock::OpenUntil(until) } else { Lock::Open };
    }

    /// Forbids changes until the next [`Self::unlock`].
    pub const fn shut(&mut self) {
        self.lock = Lock::Shut;
        self.shuts = true;
    }

    /// Whether changes are forbidden at `now`.
    #[must_use]
    pub fn is_shut(&self, now: UptimeMs) -> bool {
        match self.lock {
            Lock::Open => false,
            Lock::Shut => true,
            Lock::OpenUntil(until) => now >= until,
        }
    }

    /// Time until the console locks itself, if it does.
    #[must_use]
    pub fn left_ms(&self, now: UptimeMs) -> Option<u64> {
        match self.lock {
            Lock::OpenUntil(until) if now < until => Some(until.since(now)),
            _ => None,
        }
    }

    /// Returns a permit for one change at `now`.
    ///
    /// # Errors
    /// The console is locked, or does not show current data.
    pub fn permit(&self, now: UptimeMs, shown: Shown) -> Result<Permit, Refused> {
        match shown {
            Shown { is_recording: true, .. } => Err(Refused::Recording),
            Shown { is_past: true, .. } => Err(Refused::Past),
            _ if self.is_shut(now) => Err(Refused::ReadOnly),
            Shown { age_ms: Some(age), .. } if age <= STALE_MS => Ok(Permit(())),
            Shown { .. } => Err(Refused::Stale),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FRESH: Shown = Shown { is_past: false, is_recording: false, age_ms: Some(400) };

    #[test]
    fn only_what_is_shown_as_it_is_now_may_be_changed() {
        let guard = Guard::new(false);
        for (shown, refused) in [
            (FRESH, None),
            (Shown { is_past: true, ..FRESH }, Some(Refused::Past)),
            (Shown { is_past: true, is_recording: true, ..FRESH }, Some(Refused::Recording)),
            (Shown { age_ms: Some(STALE_MS + 1), ..FRESH }, Some(Refused::Stale)),
            (Shown { age_ms: None, ..FRESH }, Some(Refused::Stale)),
        ] {
            assert_eq!(guard.permit(UptimeMs(5), shown).err(), refused, "{shown:?}");
        }
    }

    #[test]
    fn production_is_read_only_but_for_ten_minutes_after_it_is_unlocked() {
        let mut guard = Guard::new(true);
        let refused = |guard: &Guard, now| guard.permit(UptimeMs(now), FRESH).err();
        assert_eq!(refused(&guard, 0), Some(Refused::ReadOnly));
        guard.unlock(UptimeMs(1_000));
        assert_eq!(guard.left_ms(UptimeMs(2_000)), Some(UNLOCKED_MS - 1_000));
        assert_eq!(refused(&guard, 1_000 + UNLOCKED_MS - 1), None);
        assert_eq!(refused(&guard, 1_000 + UNLOCKED_MS), Some(Refused::ReadOnly));
        assert_eq!(guard.left_ms(UptimeMs(1_000 + UNLOCKED_MS)), None);
        guard.unlock(UptimeMs(0));
        guard.shut();
        assert_eq!(refused(&guard, 1), Some(Refused::ReadOnly));
        let mut other = Guard::new(false);
        other.unlock(UptimeMs(0));
        assert_eq!((refused(&other, u64::MAX), other.left_ms(UptimeMs(1))), (None, None));
        other.shut();
        other.unlock(UptimeMs(0));
        assert_eq!(
            refused(&other, UNLOCKED_MS),
            Some(Refused::ReadOnly),
            "once shut, it shuts again"
        );
    }
}
