//! Parses the position where reading starts.

use std::{str::FromStr, time::Duration};

use walrus_types::TimestampMs;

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
        walrus_types::units::moment(given).map(Self::Time).ok_or_else(refuse)
    }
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
