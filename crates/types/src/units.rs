//! Reads numbers, durations and sizes as people write them, for every flag and file. Each function
//! returns `None` for an invalid text: the caller knows the bounds, and what to say.

use std::{fmt, time::Duration};

use chrono::DateTime;

use crate::TimestampMs;

/// `1000`, `1_000`.
pub fn whole(given: &str) -> Option<u64> {
    let digits: String = given.trim().chars().filter(|character| *character != '_').collect();
    let is_whole = digits.bytes().all(|byte| byte.is_ascii_digit());
    if is_whole { digits.parse().ok() } else { None }
}

/// `90s`, `7d`, `1m 30s`, `1.5 minutes`, in milliseconds. Only `0` needs no unit.
pub fn millis(given: &str) -> Option<u64> {
    let mut rest = given.trim();
    if rest == "0" {
        return Some(0);
    }
    let mut sum = 0_u64;
    loop {
        let (number, unit, after) = first_term(rest);
        let unit_ms: u32 = match unit.to_ascii_lowercase().as_str() {
            "ms" | "millisecond" | "milliseconds" => 1,
            "s" | "sec" | "second" | "seconds" => 1_000,
            "m" | "min" | "minute" | "minutes" => 60_000,
            "h" | "hour" | "hours" => 3_600_000,
            "d" | "day" | "days" => 86_400_000,
            _ => return None,
        };
        // Whole numbers stay exact, however large.
        let ms = match whole(number) {
            Some(number) => number.checked_mul(unit_ms.into())?,
            None => {
                let rounded_ms = number.parse::<f64>().ok()? * f64::from(unit_ms) + 0.5;
                Duration::try_from_secs_f64(rounded_ms / 1e3).ok()?.as_millis().try_into().ok()?
            }
        };
        sum = sum.checked_add(ms)?;
        rest = after.trim_start();
        if rest.is_empty() {
            return Some(sum);
        }
    }
}

/// A number with the unit `M`. [`millis`] reads minutes, but the writer may have meant months.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MinutesOrMonths {
    number: String,
}

impl MinutesOrMonths {
    /// Finds the first such number in a valid duration.
    pub fn find(given: &str) -> Option<Self> {
        millis(given)?;
        let mut rest = given.trim();
        while !rest.is_empty() {
            let (number, unit, after) = first_term(rest);
            if unit == "M" {
                return Some(Self { number: number.to_owned() });
            }
            rest = after.trim_start();
        }
        None
    }
}

impl fmt::Display for MinutesOrMonths {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let number = &self.number;
        let days = number.parse::<f64>().unwrap_or_default() * 30.0;
        write!(
            f,
            "{number}M can mean minutes or months; write {number}m for minutes, or {days:.0}d for months"
        )
    }
}

/// The first number of a duration, its unit, and the text after them.
fn first_term(text: &str) -> (&str, &str, &str) {
    let (number, after) = split(text, |character| character.is_ascii_digit() || character == '.');
    let (unit, after) = split(after.trim_start(), char::is_alphabetic);
    (number, unit, after)
}

/// As [`millis`].
pub fn duration(given: &str) -> Option<Duration> {
    millis(given).map(Duration::from_millis)
}

/// As [`millis`], and a number without a unit is seconds.
pub fn millis_or_seconds(given: &str) -> Option<u64> {
    millis(given).or_else(|| whole(given)?.checked_mul(1_000))
}

/// `500`, `10KiB`, `1 MB`.
pub fn bytes(given: &str) -> Option<u64> {
    let (number, unit) =
        split(given.trim(), |character| character.is_ascii_digit() || character == '_');
    let factor = match unit.trim().to_ascii_lowercase().as_str() {
        "" | "b" | "byte" | "bytes" => 1,
        "kib" => 1 << 10,
        "mib" => 1 << 20,
        "gib" => 1 << 30,
        "tib" => 1 << 40,
        "kb" => 1_000,
        "mb" => 1_000_000,
        "gb" => 1_000_000_000,
        "tb" => 1_000_000_000_000,
        _ => return None,
    };
    whole(number)?.checked_mul(factor)
}

fn split(text: &str, is_first: impl Fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|character: char| !is_first(character)).unwrap_or(text.len()))
}

/// Parses a date, or a date and a time of RFC 3339; UTC unless the time has an offset.
pub fn moment(given: &str) -> Option<TimestampMs> {
    let (date, time) = given.split_once(['T', 't', ' ']).unwrap_or((given, "00:00"));
    let (time, offset) =
        time.find(['Z', 'z', '+', '-']).map_or((time, "Z"), |at| time.split_at(at));
    let seconds = if time.len() == 5 { ":00" } else { "" };
    let at = DateTime::parse_from_rfc3339(&format!("{date}T{time}{seconds}{offset}")).ok()?;
    Some(TimestampMs(at.timestamp_millis()))
}

/// A time that is over: as [`moment`], or `15m` for 15 minutes ago, or `03:12` for the last time
/// that it was so late in UTC.
pub fn past(given: &str, now: TimestampMs) -> Option<TimestampMs> {
    let given = given.trim();
    if let Some(ago) = millis(given.trim_start_matches('-')) {
        return Some(TimestampMs(now.0.saturating_sub_unsigned(ago)));
    }
    let zero = if given.find(':') == Some(1) { "0" } else { "" };
    match moment(&format!("1970-01-01T{zero}{given}")) {
        Some(of_day) => Some(TimestampMs(now.0 - (now.0 - of_day.0).rem_euclid(86_400_000))),
        None => moment(given),
    }
}

/// [`past`] for a flag.
///
/// # Errors
/// Says which forms there are.
pub fn past_flag(given: &str) -> Result<TimestampMs, String> {
    let forms =
        "use a time like 03:12 (UTC) or 2026-01-31T08:00:00+01:00, or 15m for 15 minutes ago";
    past(given, std::time::SystemTime::now().into()).ok_or_else(|| forms.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_is_exact_or_refused() {
        for (given, expected) in [
            ("7d", Some(604_800_000)),
            ("1.1 H", Some(3_960_000)),
            ("9223372036854775807ms", Some(i64::MAX.unsigned_abs())),
            ("9223372036854775807s", None),
            ("99999999999999999999ms", None),
            ("7", None),
            ("", None),
        ] {
            assert_eq!(millis(given), expected, "{given:?}");
        }
    }
}
