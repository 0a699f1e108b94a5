//! Parses the position where reading starts.

use std::{str::FromStr, time::Duration};

use walrus_types::{TimestampMs, time::Utc};

use crate::pace::duration;

/// The position where reading starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Start {
    /// At the oldest record.
    Beginning,
    /// After the newest record.
    End,
    /// At this offset.
    Offset(i64),
    /// This many offsets before the end of each partition.
    Last(i64),
    /// At the first record of this time or later.
    Time(TimestampMs),
    /// At the first record that is not older than this.
    Ago(Duration),
}

impl FromStr for Start {
    type Err = String;

    fn from_str(given: &str) -> Result<Self, String> {
        match given {
            "beginning" | "start" | "earliest" => return Ok(Self::Beginning),
            "end" | "latest" => return Ok(Self::End),
            _ => {}
        }
        if let Ok(offset) = given.parse::<i64>() {
            return Ok(if offset < 0 {
                Self::Last(offset.saturating_neg())
            } else {
                Self::Offset(offset)
            });
        }
        if let Ok(ago) = duration(given) {
            return Ok(Self::Ago(ago));
        }
        let refuse = || {
            format!(
                "{given:?} is not a position: use beginning, end, an offset like 1200, -10 \
                 for the last ten, a time like 2026-01-31T08:00:00Z, or 15m for 15 minutes ago"
            )
        };
        moment(given).map(Self::Time).ok_or_else(refuse)
    }
}

/// Parses a date, or a date and a time of RFC 3339; UTC unless the time has an offset.
fn moment(given: &str) -> Option<TimestampMs> {
    let (date, time) = match given.split_once(['T', 't', ' ']) {
        Some((date, time)) => (date, time),
        None => (given, "00:00:00"),
    };
    let (time, ahead) = offset(time)?;
    let (time, ms) = match time.split_once('.') {
        Some((time, fraction)) => (time, milliseconds(fraction)?),
        None => (time, 0),
    };
    let [year, month, day] = numbers(date, '-', &[4, 2, 2])?;
    let time = if time.len() == 5 { format!("{time}:00") } else { time.to_owned() };
    let [hour, minute, second] = numbers(&time, ':', &[2, 2, 2])?;
    let utc = Utc { year, month, day, hour, minute, second };
    // Years that begin with March end with the leap day.
    let (from_march, year_from_march) =
        if month > 2 { (month - 3, year) } else { (month + 9, year - 1) };
    let leap_days = year_from_march / 4 - year_from_march / 100 + year_from_march / 400;
    let days = 365 * year_from_march + leap_days + (153 * from_march + 2) / 5 + day - 1 - 719_468;
    let at = TimestampMs((days * 86_400 + hour * 3_600 + minute * 60 + second) * 1_000);
    // There is no 30 February and no 25 o'clock.
    (Utc::from(at) == utc).then_some(TimestampMs(at.0 + ms - ahead * 60_000))
}

/// Splits a time into the time itself and its offset from UTC in minutes.
fn offset(time: &str) -> Option<(&str, i64)> {
    if let Some(time) = time.strip_suffix(['Z', 'z']) {
        return Some((time, 0));
    }
    let Some(at) = time.rfind(['+', '-']) else { return Some((time, 0)) };
    let (time, offset) = time.split_at(at);
    let (sign, offset) = offset.split_at(1);
    let [hours, minutes] = numbers(offset, ':', &[2, 2])?;
    let ahead = hours * 60 + minutes;
    (hours < 24 && minutes < 60).then_some((time, if sign == "-" { -ahead } else { ahead }))
}

fn milliseconds(fraction: &str) -> Option<i64> {
    let is_number = !fraction.is_empty() && fraction.bytes().all(|byte| byte.is_ascii_digit());
    let three: String = fraction.chars().chain("000".chars()).take(3).collect();
    three.parse().ok().filter(|_| is_number)
}

/// Parses numbers, each with its exact count of digits.
fn numbers<const N: usize>(text: &str, between: char, digits: &[usize; N]) -> Option<[i64; N]> {
    let mut parts = text.split(between);
    let mut found = [0; N];
    for (number, digits) in found.iter_mut().zip(digits) {
        let part = parts.next()?;
        let fits = part.len() == *digits && part.bytes().all(|byte| byte.is_ascii_digit());
        *number = part.parse().ok().filter(|_| fits)?;
    }
    parts.next().is_none().then_some(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_place_to_begin_is_read_as_people_write_it() {
        let time = |ms| Start::Time(TimestampMs(ms));
        for (given, expected) in [
            ("beginning", Start::Beginning),
            ("end", Start::End),
            ("0", Start::Offset(0)),
            ("1200", Start::Offset(1200)),
            ("-10", Start::Last(10)),
            ("15m", Start::Ago(Duration::from_secs(900))),
            ("1970-01-01", time(0)),
            ("2000-02-29T00:00:00Z", time(951_782_400_000)),
            ("2026-01-01 12:00", time(1_767_268_800_000)),
            ("2026-01-01T12:00:00.25Z", time(1_767_268_800_250)),
            ("2026-01-01T13:30:00+01:30", time(1_767_268_800_000)),
            ("2026-01-01T07:00:00-05:00", time(1_767_268_800_000)),
            ("2099-12-31T23:59:59Z", time(4_102_444_799_000)),
        ] {
            assert_eq!(given.parse(), Ok(expected), "{given}");
        }
    }

    #[test]
    fn what_is_no_place_is_refused_with_examples() {
        for given in [
            "",
            "first",
            "1.5",
            "2026-02-30",
            "2026-1-1",
            "2026-01-01T25:00:00Z",
            "26-01-01",
            "2026-01-01T12:00:00+1",
            "2026-01-01T12:00:00.Z",
            "2026-01-01T",
        ] {
            let refused = given.parse::<Start>().unwrap_err();
            assert!(refused.contains("2026-01-31T08:00:00Z"), "{given:?}");
        }
    }
}
