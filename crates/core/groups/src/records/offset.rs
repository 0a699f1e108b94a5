//! The committed offset of a partition.
//!
//! ```text
//! key    i16 kind (0 or 1) · string group · string topic · i32 partition
//! value  i16 version
//!        i64 offset · [3+ i32 leader epoch] · string metadata · i64 committed at
//!        [1 i64 expires at] · [4 tagged fields]
//!        [i32 epoch of the partition, only if the client sent none; Kafka's readers ignore it]
//! ```
//!
//! A string is an i16 length and UTF-8; in version 4 the length is a varint and one greater. Times
//! are milliseconds since 1970. Versions 0 to 4 are read. Like Kafka, this writes version 3, or 1
//! if the client sent a retention time. Source: `OffsetCommitKey` and `OffsetCommitValue`.

use std::ops::RangeInclusive;

use walrus_types::{
    Epoch, TimestampMs,
    fields::{DecodeError, Reader, put_text},
};

use crate::offsets::{CommittedOffset, NO_LEADER_EPOCH};

/// Both kinds have the same format; 1 is written.
pub(super) const KEY_VERSIONS: RangeInclusive<i16> = 0..=1;
const FLEXIBLE_SINCE: i16 = 4;
const EPOCH_SINCE: i16 = 3;
const EXPIRES_IN: i16 = 1;

/// The group and the partition of a committed offset.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct OffsetKey {
    pub group: String,
    pub topic: String,
    pub partition: i32,
}

impl OffsetKey {
    pub(super) fn encode(&self) -> Vec<u8> {
        self.encode_as(*KEY_VERSIONS.end())
    }

    /// The key of a record of this kind.
    pub(super) fn encode_as(&self, kind: i16) -> Vec<u8> {
        let mut out = Vec::with_capacity(10 + self.group.len() + self.topic.len());
        out.extend_from_slice(&kind.to_be_bytes());
        put_text(&mut out, &self.group);
        put_text(&mut out, &self.topic);
        out.extend_from_slice(&self.partition.to_be_bytes());
        out
    }

    pub(super) fn decode(rest: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self { group: rest.text()?, topic: rest.text()?, partition: rest.i32()? })
    }
}

impl CommittedOffset {
    pub(super) fn encode(&self) -> Vec<u8> {
        let version = if self.expires_at.is_some() { EXPIRES_IN } else { EPOCH_SINCE };
        let mut out = version.to_be_bytes().to_vec();
        out.extend_from_slice(&self.offset.to_be_bytes());
        if version >= EPOCH_SINCE {
            out.extend_from_slice(&self.leader_epoch.to_be_bytes());
        }
        put_text(&mut out, &self.metadata);
        out.extend_from_slice(&self.committed_at.0.to_be_bytes());
        if let Some(TimestampMs(expires_at)) = self.expires_at {
            out.extend_from_slice(&expires_at.to_be_bytes());
        }
        if let Some(Epoch(committed_in)) = self.committed_in {
            out.extend_from_slice(&committed_in.to_be_bytes());
        }
        out
    }

    pub(super) fn decode(value: &[u8]) -> Result<Self, DecodeError> {
        let mut rest = Reader::new(value, "value");
        let version = rest.i16()?;
        if !(0..=FLEXIBLE_SINCE).contains(&version) {
            return Err(DecodeError::Version(version));
        }
        if version >= FLEXIBLE_SINCE {
            rest.set_flexible();
        }
        let offset = rest.i64()?;
        let leader_epoch = if version >= EPOCH_SINCE { rest.i32()? } else { NO_LEADER_EPOCH };
        let metadata = rest.text()?;
        let committed_at = TimestampMs(rest.i64()?);
        let expires_at = if version == EXPIRES_IN { Some(rest.i64()?) } else { None };
        let expires_at = expires_at.filter(|at| *at >= 0).map(TimestampMs);
        rest.tags()?;
        let committed_in = if rest.rest().is_empty() { None } else { Some(Epoch(rest.i32()?)) };
        Ok(Self { offset, leader_epoch, metadata, committed_at, expires_at, committed_in })
    }
}
