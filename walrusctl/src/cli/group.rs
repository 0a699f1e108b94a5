//! The command line of `walrusctl group`.

use std::{str::FromStr, time::SystemTime};

use clap::Subcommand;
use walrus_types::TimestampMs;

use super::{
    consume::Start,
    kafka::{self, Bootstrap},
    order::Consent,
    segment::Place,
};

/// `walrusctl group`.
#[derive(Debug, Subcommand)]
pub enum Group {
    /// List consumer groups with their lag, and records that retention will delete unread
    ///
    /// BEHIND is the age of the oldest unread record. RISK names the records that retention will
    /// delete before the group reads them, at the speed of the last five minutes. A plus means that
    /// the lag of some partitions is unknown; group get shows which, and why.
    #[command(after_help = "\
Examples:
  walrusctl group list
  walrusctl group list -o json | jq -r '.items[] | select(.risk != null) | .group'")]
    List,
    /// Show a group: its members, and its lag in each partition
    ///
    /// A dash is an unknown value; the reason is below the table.
    #[command(after_help = "\
Examples:
  walrusctl group get readers
  walrusctl group get readers -o json | jq '.items[] | {topic, partition, lag_records, lag_ms}'
  walrusctl group get walrus.get.greetings
      The records of a topic that GET of the text protocol has not returned yet")]
    Get {
        /// Group ID
        #[arg(value_name = "GROUP")]
        group: String,
    },
    /// Reset the committed offsets of a group
    ///
    /// First shows the old and the new offset of each partition, and how many records the group
    /// will read again or skip. The group must have no members: stop its consumers first.
    #[command(after_help = "\
Positions:
  earliest, latest      the first record that is stored, or only what is written from now on
  1200                  this offset, in each partition
  -100, +1              100 records before the committed offset, one after it
  2026-12-21T08:30:00Z  the first record of this time or later; UTC unless the time has an offset
  15m, 2h               the first record of the last 15 minutes, of the last 2 hours

Examples:
  walrusctl group reset readers --to earliest --dry-run
  walrusctl group reset readers --to 2h --topic orders --yes
  walrusctl group reset readers --to +1 --topic orders/3
      Skip one record that the consumer cannot process")]
    Reset {
        /// Group ID
        #[arg(value_name = "GROUP", value_parser = kafka::group)]
        group: String,
        /// New position
        #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
        to: Position,
        /// Only this topic or partition; may be repeated [default: all with a committed offset]
        #[arg(long = "topic", value_name = "TOPIC[/PARTITION]")]
        places: Vec<Place>,
        /// Confirmation and dry run.
        #[command(flatten)]
        consent: Consent,
        /// Address of the client port.
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Delete a group and its committed offsets
    ///
    /// Consumers that use this group ID later start where their auto.offset.reset says. The group
    /// must have no members: stop its consumers first.
    #[command(after_help = "\
Examples:
  walrusctl group delete readers --dry-run
  walrusctl group delete readers --yes")]
    Delete {
        /// Group ID
        #[arg(value_name = "GROUP", value_parser = kafka::group)]
        group: String,
        /// Confirmation and dry run.
        #[command(flatten)]
        consent: Consent,
        /// Address of the client port.
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
}

/// The new position of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Position {
    /// The first stored record.
    Earliest,
    /// After the last record.
    Latest,
    /// An offset.
    Offset(i64),
    /// This many records after the committed offset; before it when negative.
    Shift(i64),
    /// The first record of this time or later.
    Time(TimestampMs),
}

impl FromStr for Position {
    type Err = String;

    fn from_str(given: &str) -> Result<Self, String> {
        let refuse = || {
            format!(
                "{given:?} is not a position: give earliest, latest, an offset like 1200, a shift \
                 like -100 or +1, a time like 2026-01-31T08:00:00Z, or 15m for 15 minutes ago"
            )
        };
        if given.starts_with(['+', '-']) {
            return given.parse().map(Self::Shift).map_err(|_not_a_number| refuse());
        }
        Ok(match given.parse() {
            Ok(Start::Beginning) => Self::Earliest,
            Ok(Start::End) => Self::Latest,
            Ok(Start::Offset(offset)) => Self::Offset(offset),
            Ok(Start::Time(at)) => Self::Time(at),
            Ok(Start::Ago(ago)) => {
                let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
                let at = now.saturating_sub(ago).as_millis();
                Self::Time(TimestampMs(i64::try_from(at).unwrap_or(i64::MAX)))
            }
            Ok(Start::Last(_)) | Err(_) => return Err(refuse()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_is_a_word_a_number_a_shift_or_a_time() {
        for (given, expected) in [
            ("earliest", Position::Earliest),
            ("latest", Position::Latest),
            ("end", Position::Latest),
            ("0", Position::Offset(0)),
            ("-100", Position::Shift(-100)),
            ("+1", Position::Shift(1)),
            ("1970-01-01", Position::Time(TimestampMs(0))),
        ] {
            assert_eq!(given.parse(), Ok(expected), "{given}");
        }
        for given in ["", "first", "-", "-2h", "1.5", "99999999999999999999"] {
            assert!(given.parse::<Position>().is_err(), "{given:?}");
        }
    }
}
