//! The group configs that a queue follows.

use std::{fmt, str::FromStr};

use walrus_types::units;

/// The greatest number of unfinished records in the window of a queue, whatever its configs are and
/// however large a batch is.
pub const UNFINISHED_MAX: u32 = 20_000;
/// The delay before a redelivery doubles up to this.
pub const DELAY_MS_MAX: u32 = 3_600_000;

/// The configs of a share group that concern its queues. They can change between any two events.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rules {
    pub reset: Reset,
    pub isolation: Isolation,
    /// How long a member holds a record unless it renews the lock.
    pub lock_ms: u32,
    /// A record is archived when this many of its deliveries have failed.
    pub deliveries_max: u8,
    /// No new record is delivered while this many are unfinished.
    pub window: u32,
    /// Whether members may renew their locks.
    pub may_renew: bool,
    /// The delay before the second delivery of a record. It doubles for each later one.
    pub delay_ms: u32,
    /// The name of the dead letter topic, if there is one.
    pub letters: Option<String>,
    /// Whether a dead letter has a copy of the record's key and value.
    pub letters_have_record: bool,
}

impl Default for Rules {
    fn default() -> Self {
        Self {
            reset: Reset::Latest,
            isolation: Isolation::Uncommitted,
            lock_ms: 30_000,
            deliveries_max: 5,
            window: 2_000,
            may_renew: true,
            delay_ms: 0,
            letters: None,
            letters_have_record: false,
        }
    }
}

/// Where a new queue starts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reset {
    /// At the log start offset.
    Earliest,
    /// At the end of the log.
    Latest,
    /// At the first record that is at most `ms` old. `text` is the same duration in ISO 8601.
    Before { ms: u64, text: String },
}

/// Which records of transactions the members get.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Isolation {
    Uncommitted,
    Committed,
}

impl FromStr for Reset {
    type Err = ();

    fn from_str(given: &str) -> Result<Self, ()> {
        match given.to_ascii_uppercase().as_str() {
            "EARLIEST" => Ok(Self::Earliest),
            "LATEST" => Ok(Self::Latest),
            other => {
                let duration = other.strip_prefix("BY_DURATION:").ok_or(())?;
                let ms = iso_duration_ms(duration).ok_or(())?;
                Ok(Self::Before { ms, text: duration.to_owned() })
            }
        }
    }
}

/// The length of a duration such as `P1DT12H`.
fn iso_duration_ms(duration: &str) -> Option<u64> {
    let parts = duration.strip_prefix('P')?;
    let (days, time) = parts.split_once('T').unwrap_or((parts, ""));
    // Before the T, M means months, which have no fixed length.
    if days.contains('M') {
        return None;
    }
    units::millis(&[days, time].concat())
}

impl fmt::Display for Reset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Earliest => f.write_str("earliest"),
            Self::Latest => f.write_str("latest"),
            Self::Before { text, .. } => write!(f, "by_duration:{text}"),
        }
    }
}

impl FromStr for Isolation {
    type Err = ();

    fn from_str(given: &str) -> Result<Self, ()> {
        [Self::Uncommitted, Self::Committed]
            .into_iter()
            .find(|isolation| isolation.to_string().eq_ignore_ascii_case(given))
            .ok_or(())
    }
}

impl fmt::Display for Isolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Uncommitted => "read_uncommitted",
            Self::Committed => "read_committed",
        })
    }
}
