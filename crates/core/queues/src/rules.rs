//! The group configs that a queue follows.

use std::{fmt, str::FromStr};

use walrus_types::units;

/// The unfinished records of a queue, whatever its configs are and however large a batch is.
pub const UNFINISHED_MAX: u32 = 20_000;
/// The delay before a redelivery doubles up to this.
pub const DELAY_MS_MAX: u32 = 3_600_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rules {
    pub reset: Reset,
    pub isolation: Isolation,
    pub lock_ms: u32,
    pub deliveries_max: u8,
    /// No new record is delivered while this many are unfinished.
    pub window: u32,
    pub may_renew: bool,
    /// Before the second delivery.
    pub delay_ms: u32,
    /// The dead letter topic.
    pub letters: Option<String>,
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
    Earliest,
    Latest,
    /// This long ago; the text is ISO 8601.
    Before {
        ms: u64,
        text: String,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Isolation {
    Uncommitted,
    Committed,
}

impl FromStr for Reset {
    type Err = ();

    fn from_str(given: &str) -> Result<Self, ()> {
        match &*given.to_ascii_uppercase() {
            "EARLIEST" => Ok(Self::Earliest),
            "LATEST" => Ok(Self::Latest),
            other => {
                let span = other.strip_prefix("BY_DURATION:P").ok_or(())?;
                let (days, time) = span.split_once('T').unwrap_or((span, ""));
                // Before the T, M means months.
                let ms = units::millis(&[days, time].concat()).filter(|_| !days.contains('M'));
                Ok(Self::Before { ms: ms.ok_or(())?, text: format!("P{span}") })
            }
        }
    }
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
            .find(|it| it.to_string().eq_ignore_ascii_case(given))
            .ok_or(())
    }
}

impl fmt::Display for Isolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Self::Committed { "read_committed" } else { "read_uncommitted" })
    }
}
