//! Whether the record at an offset is the one for which a dead letter was written.
//!
//! An offset gets another record when its topic is created again or its log is cut. Topic ids and
//! epochs cannot decide this, because a mirror has the same records with other ids and epochs. So
//! a letter has a hash of the record itself.

use std::{fmt, num::ParseIntError, str::FromStr};

use walrus_types::{TimestampMs, hash::Hasher};

/// A hash of parts of a record. Letters store it, so its computation can never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fingerprint(u128);

/// What a dead letter shows of its record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Evidence {
    /// [`Fingerprint::of_record`].
    Record(Fingerprint),
    /// [`Fingerprint::of_copy`], for a letter that has a copy of its record and no fingerprint.
    Copy(Fingerprint),
    /// The letter shows only that the record existed when the letter was written.
    Time,
}

/// What the log has at the offset that a letter names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Found {
    Nothing,
    Unreadable,
    Record { timestamp: TimestampMs, whole: Fingerprint, copy: Fingerprint },
}

/// The result of comparing a letter with the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Identity {
    Same,
    /// The record is older than the letter, and nothing else can be compared.
    Presumed,
    /// The record cannot be read, or it is newer than a letter without a fingerprint.
    Unverified,
    /// Another record has the offset.
    Replaced,
    Gone,
}

impl Fingerprint {
    /// The hash of everything that a producer has given to a record.
    pub fn of_record<'a>(
        timestamp: TimestampMs,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
    ) -> Self {
        let mut hasher = Hasher::default();
        hasher.write(&timestamp.0.to_be_bytes());
        write_part(&mut hasher, key);
        write_part(&mut hasher, value);
        for (name, header_value) in headers {
            write_part(&mut hasher, Some(name));
            write_part(&mut hasher, header_value);
        }
        Self(hasher.finish())
    }

    /// The hash of the parts that a record and its copy in a letter have in common.
    pub fn of_copy(key: Option<&[u8]>, value: Option<&[u8]>) -> Self {
        Self::of_record(TimestampMs(0), key, value, std::iter::empty())
    }
}

/// The length keeps neighbouring parts apart, and a null part from an empty one.
fn write_part(hasher: &mut Hasher, part: Option<&[u8]>) {
    let length = part.map_or(u64::MAX, |bytes| bytes.len() as u64);
    hasher.write(&length.to_be_bytes());
    hasher.write(part.unwrap_or_default());
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl FromStr for Fingerprint {
    type Err = ParseIntError;

    fn from_str(given: &str) -> Result<Self, ParseIntError> {
        u128::from_str_radix(given, 16).map(Self)
    }
}

impl Evidence {
    /// Compares a letter that has the timestamp `written_at` with what the log has.
    pub fn compare(self, written_at: TimestampMs, found: Found) -> Identity {
        let (timestamp, whole, copy) = match found {
            Found::Nothing => return Identity::Gone,
            Found::Unreadable => return Identity::Unverified,
            Found::Record { timestamp, whole, copy } => (timestamp, whole, copy),
        };
        match self {
            Self::Record(expected) if expected == whole => Identity::Same,
            Self::Record(_) => Identity::Replaced,
            Self::Copy(expected) if expected != copy => Identity::Replaced,
            // Producers choose their timestamps, so a newer one does not prove a replacement.
            Self::Copy(_) | Self::Time if timestamp > written_at => Identity::Unverified,
            Self::Copy(_) => Identity::Same,
            Self::Time => Identity::Presumed,
        }
    }
}
