//! How commands and snapshots begin, and which versions of them this program reads.
//!
//! ```text
//!  plain                        levelled
//!  0  u8   version              u8      version
//!  1  …    postcard             varint  feature level, then postcard
//! ```
//!
//! A value that nodes of every feature level can read has the plain form. A value that needs a later
//! level names it, so that an older program can report which version of walrusd it takes.

use serde::{Serialize, de::DeserializeOwned};

use crate::{features::FeatureLevel, malformed::Malformed};

/// The two versions of one format.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Versions {
    pub(crate) plain: u8,
    pub(crate) levelled: u8,
}

/// Why bytes are not a command, or not the content of a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The value needs a feature level that this program does not know.
    #[error(
        "feature level {needed} is needed, and this walrusd ({version}) knows levels up to {known}\n  \
         next: start the version of walrusd that the other nodes run",
        version = env!("CARGO_PKG_VERSION"),
        known = FeatureLevel::NEWEST
    )]
    Level {
        /// The level that the value names.
        needed: FeatureLevel,
    },
    /// The first byte is not a version that this program reads.
    #[error("format version {found} is not supported: this walrusd reads {oldest} to {newest}")]
    Version {
        /// The first byte.
        found: u8,
        /// The oldest version that this program reads.
        oldest: u8,
        /// The newest version that this program reads.
        newest: u8,
    },
    /// The version is supported, but what follows it cannot be decoded.
    #[error("malformed: {0}")]
    Malformed(#[from] Malformed),
    /// Bytes follow the value.
    #[error("{0} bytes follow the end of the value")]
    TooLong(usize),
}

impl Versions {
    /// `value` in the plain form, or with the feature `level` that a reader needs.
    pub(crate) fn encode(self, level: Option<FeatureLevel>, value: &impl Serialize) -> Vec<u8> {
        let head = match level {
            None => vec![self.plain],
            Some(level) => extended(vec![self.levelled], &level),
        };
        extended(head, value)
    }

    /// Whether `bytes` have the form that names a feature level.
    pub(crate) fn names_level(self, bytes: &[u8]) -> bool {
        bytes.first() == Some(&self.levelled)
    }

    /// Decodes exactly one value in either form.
    pub(crate) fn decode<T: DeserializeOwned>(self, bytes: &[u8]) -> Result<T, DecodeError> {
        whole(self.take(bytes)?)
    }

    /// Decodes the first value in either form, and returns the bytes after it.
    pub(crate) fn take<T: DeserializeOwned>(self, bytes: &[u8]) -> Result<(T, &[u8]), DecodeError> {
        let Some((&version, mut body)) = bytes.split_first() else {
            return Err(Malformed::CutShort.into());
        };
        if version == self.levelled {
            let (level, rest) =
                postcard::take_from_bytes::<FeatureLevel>(body).map_err(Malformed::from)?;
            level.check_known()?;
            body = rest;
        } else if version != self.plain {
            let oldest = self.plain;
            let newest = self.levelled;
            return Err(DecodeError::Version { found: version, oldest, newest });
        }
        Ok(postcard::take_from_bytes(body).map_err(Malformed::from)?)
    }
}

/// `bytes`, followed by the encoded `value`.
pub(crate) fn extended(mut bytes: Vec<u8>, value: &impl Serialize) -> Vec<u8> {
    postcard::to_extend(value, &mut bytes).expect("plain data can always be encoded");
    bytes
}

/// The value, if no bytes follow it.
pub(crate) fn whole<T>((value, rest): (T, &[u8])) -> Result<T, DecodeError> {
    if rest.is_empty() { Ok(value) } else { Err(DecodeError::TooLong(rest.len())) }
}
