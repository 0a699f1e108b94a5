//! Parses durations like `5m` and rates like `20/s`.

use std::{str::FromStr, time::Duration};

use walrus_types::units;

/// The longest duration: a year.
const SECONDS_MAX: u64 = 366 * 24 * 3600;

/// Parses `500ms`, `30s`, `5m`, `1h`.
///
/// # Errors
/// The text has another form, or is zero or longer than a year.
pub fn duration(given: &str) -> Result<Duration, String> {
    let duration = duration_or_zero(given)?;
    if duration.is_zero() {
        return Err(format!("{given:?} is not a duration that works here: it must be above zero"));
    }
    Ok(duration)
}

/// The same for a wait that can be left out.
///
/// # Errors
/// The text has another form, or is longer than a year.
pub fn duration_or_zero(given: &str) -> Result<Duration, String> {
    let refuse = || format!("{given:?} is not a duration: use a form like 500ms, 30s, 1h30m or 7d");
    let ms = units::millis(given).filter(|ms| *ms <= SECONDS_MAX * 1000).ok_or_else(refuse)?;
    Ok(Duration::from_millis(ms))
}

/// A maximum rate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rate {
    per_minute: u32,
}

/// The highest number before `/s` or `/m`.
const RATE_MAX: u32 = 100_000;

impl Rate {
    pub const fn per_minute(self) -> u32 {
        self.per_minute
    }
}

impl FromStr for Rate {
    type Err = String;

    fn from_str(given: &str) -> Result<Self, String> {
        let refuse = || format!("{given:?} is not a rate: use a form like 20/s or 30/m");
        let (count, unit) = given.split_once('/').ok_or_else(refuse)?;
        let digits = !count.is_empty() && count.bytes().all(|byte| byte.is_ascii_digit());
        let count = count.parse().ok().filter(|count| digits && (1..=RATE_MAX).contains(count));
        let per_minute = match (count.ok_or_else(refuse)?, unit) {
            (count, "s") => count * 60,
            (count, "m") => count,
            (_, _) => return Err(refuse()),
        };
        Ok(Self { per_minute })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_has_a_unit() {
        for (given, ms) in [("500ms", 500), ("30s", 30_000), ("5m", 300_000), ("7d", 604_800_000)] {
            assert_eq!(duration(given), Ok(Duration::from_millis(ms)));
        }
        for given in ["", "5", "s", "0s", "-1s", "99999999999999999999s", "9999999h"] {
            assert!(duration(given).is_err(), "{given:?}");
        }
    }

    #[test]
    fn a_rate_is_of_a_second_or_a_minute() {
        for (given, per_minute) in [("20/s", 1_200), ("30/m", 30), ("100000/s", 6_000_000)] {
            assert_eq!(given.parse::<Rate>().map(Rate::per_minute), Ok(per_minute), "{given}");
        }
        for given in ["", "20", "0/s", "/s", "20/", "20/h", "+2/s", "200000/s"] {
            assert!(given.parse::<Rate>().is_err(), "{given:?}");
        }
    }
}
