//! Formats timestamps and durations, and recognises impossible record timestamps.
//!
//! Reads no clock: callers pass the current time.

use std::{fmt, time::Duration};

use chrono::{DateTime, Datelike as _, Timelike as _};

use crate::TimestampMs;

/// 2000-01-01 and 2100-01-01, in seconds since 1970.
const SECONDS: std::ops::Range<i64> = 946_684_800..4_102_444_800;

/// 2011-01-01, the month of Kafka's first release.
const BEFORE_KAFKA: TimestampMs = TimestampMs(1_293_840_000_000);

/// Whether a timestamp is in seconds of this century, where Kafka expects milliseconds. As
/// milliseconds it lies in January or February 1970, so time-based retention would delete the
/// record at once.
#[must_use]
pub const fn looks_like_seconds(timestamp: TimestampMs) -> bool {
    SECONDS.start <= timestamp.0 && timestamp.0 < SECONDS.end
}

/// Whether a record can have this timestamp: it has one, and Kafka existed then.
#[must_use]
pub const fn is_plausible(timestamp: TimestampMs) -> bool {
    timestamp.0 >= BEFORE_KAFKA.0
}

/// The max timestamp of some records that retention uses: `claimed`, or `known` if `claimed` is
/// impossible. `known` is a time at which the records existed. Otherwise records stamped in seconds
/// would be deleted at once, and records without a timestamp would keep themselves and all later
/// ones for ever.
#[must_use]
pub fn believed(claimed: TimestampMs, known: TimestampMs) -> TimestampMs {
    [claimed, known].into_iter().find(|time| is_plausible(*time)).unwrap_or(TimestampMs::NONE)
}

/// A date and time in UTC.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Utc {
    /// The year; negative before year 0.
    pub year: i64,
    /// 1 to 12.
    pub month: i64,
    /// 1 to 31.
    pub day: i64,
    /// 0 to 23.
    pub hour: i64,
    /// 0 to 59.
    pub minute: i64,
    /// 0 to 59.
    pub second: i64,
}

impl From<TimestampMs> for Utc {
    fn from(at: TimestampMs) -> Self {
        // Records may have any timestamp. The calendar ends after 262,000 years.
        let last = if at.0 < 0 {
            DateTime::<chrono::Utc>::MIN_UTC
        } else {
            DateTime::<chrono::Utc>::MAX_UTC
        };
        let at = DateTime::from_timestamp_millis(at.0).unwrap_or(last);
        let [month, day, hour, minute, second] =
            [at.month(), at.day(), at.hour(), at.minute(), at.second()].map(i64::from);
        Self { year: at.year().into(), month, day, hour, minute, second }
    }
}

/// Prints `2026-01-03 10:11:05 UTC`; with `{:#}` only the date.
impl fmt::Display for Utc {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { year, month, day, hour, minute, second } = self;
        write!(f, "{year:04}-{month:02}-{day:02}")?;
        if f.alternate() {
            return Ok(());
        }
        write!(f, " {hour:02}:{minute:02}:{second:02} UTC")
    }
}

/// A duration in milliseconds. Prints its two largest units: `7 days`, `1 hour 30 minutes`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span(pub u64);

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const UNITS: [(&str, u64); 4] =
            [("day", 86_400_000), ("hour", 3_600_000), ("minute", 60_000), ("second", 1_000)];
        let greatest = |ms: u64| UNITS.iter().position(|(_, unit)| ms >= *unit);
        let Self(ms) = *self;
        let Some(at) = greatest(ms) else { return write!(f, "{ms} ms") };
        // Rounded to the smaller unit: 59 minutes and 59.9 seconds are an hour.
        let (_, least) = UNITS[(at + 1).min(UNITS.len() - 1)];
        let ms = ms.saturating_add(least / 2) / least * least;
        let at = greatest(ms).unwrap_or(at);
        let (name, unit) = UNITS[at];
        write!(f, "{}", Count(ms / unit, name))?;
        match UNITS.get(at + 1).map(|(name, next)| Count(ms % unit / next, name)) {
            Some(rest @ Count(1.., _)) => write!(f, " {rest}"),
            _ => Ok(()),
        }
    }
}

/// A duration for tables: `7 d`, `1 h 30 min`.
pub fn short_span(span: Duration) -> String {
    const UNITS: [(&str, u128); 5] =
        [("d", 86_400_000), ("h", 3_600_000), ("min", 60_000), ("s", 1_000), ("ms", 1)];
    let ms = span.as_millis();
    let Some(at) = UNITS.iter().position(|(_, unit)| ms >= *unit) else { return "0 s".into() };
    let (name, unit) = UNITS[at];
    let whole = format!("{} {name}", ms / unit);
    match UNITS.get(at + 1) {
        Some((name, next)) if ms % unit / next > 0 => {
            format!("{whole} {} {name}", ms % unit / next)
        }
        _ => whole,
    }
}

/// Prints `1 day`, `2 days`.
struct Count<'a>(u64, &'a str);

impl fmt::Display for Count<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(number, name) = self;
        write!(f, "{number} {name}{}", if *number == 1 { "" } else { "s" })
    }
}

impl From<std::time::SystemTime> for TimestampMs {
    fn from(at: std::time::SystemTime) -> Self {
        Self(chrono::DateTime::<chrono::Utc>::from(at).timestamp_millis())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seconds_of_this_century_are_told_from_milliseconds() {
        for (what, timestamp, seconds, plausible) in [
            ("now in seconds", 1_797_831_911, true, false),
            ("2000-01-01 in seconds", 946_684_800, true, false),
            ("just before", 946_684_799, false, false),
            ("none", -1, false, false),
            ("1970", 0, false, false),
            ("a clock that was never set", 86_400_000, false, false),
            ("2010-12-31 in milliseconds", 1_293_839_999_999, false, false),
            ("2011-01-01 in milliseconds", 1_293_840_000_000, false, true),
            ("now in milliseconds", 1_797_831_911_000, false, true),
            ("now in microseconds", 1_797_831_911_000_000, false, true),
        ] {
            let timestamp = TimestampMs(timestamp);
            let found = (looks_like_seconds(timestamp), is_plausible(timestamp));
            assert_eq!(found, (seconds, plausible), "{what}");
        }
    }

    #[test]
    fn records_whose_timestamps_cannot_be_true_are_as_old_as_the_time_that_is_known() {
        let now = 1_797_831_911_000;
        let seal = 1_797_000_000_000;
        for (what, claimed, known, expected) in [
            ("milliseconds", now, seal, now),
            ("seconds", now / 1_000, seal, seal),
            ("none", -1, seal, seal),
            ("a clock that was never set", 5_000, seal, seal),
            ("nothing is known", now / 1_000, 0, -1),
        ] {
            let found = believed(TimestampMs(claimed), TimestampMs(known));
            assert_eq!(found, TimestampMs(expected), "{what}");
        }
    }

    #[test]
    fn a_moment_is_shown_in_utc() {
        for (ms, expected) in [
            (0, "1970-01-01 00:00:00 UTC"),
            (-1, "1969-12-31 23:59:59 UTC"),
            (951_782_400_000, "2000-02-29 00:00:00 UTC"),
            (951_868_799_999, "2000-02-29 23:59:59 UTC"),
            (4_107_542_400_000, "2100-03-01 00:00:00 UTC"),
            (1_767_268_800_000, "2026-01-01 12:00:00 UTC"),
        ] {
            assert_eq!(Utc::from(TimestampMs(ms)).to_string(), expected);
        }
        assert_eq!(format!("{:#}", Utc::from(TimestampMs(1_767_268_800_000))), "2026-01-01");
    }

    #[test]
    fn a_span_is_shown_by_its_two_greatest_units() {
        for (ms, expected) in [
            (0, "0 ms"),
            (999, "999 ms"),
            (1_400, "1 second"),
            (3_599_900, "1 hour"),
            (400 * 86_400_000 - 3, "400 days"),
            (127_000, "2 minutes 7 seconds"),
            (3_600_000, "1 hour"),
            (604_800_000, "7 days"),
            (90_000_000, "1 day 1 hour"),
        ] {
            assert_eq!(Span(ms).to_string(), expected);
        }
    }
}
