//! The generation and the members of a group.
//!
//! ```text
//! key     i16 kind (2) · string group
//! value   i16 version
//!         string protocol type · i32 generation · string? protocol · string? leader
//!         [2+ i64 state since] · i32 count · count × member · [4 tagged fields]
//! member  string id · [3+ string? instance] · string client id · string client host
//!         [1+ i32 rebalance timeout] · i32 session timeout
//!         bytes subscription · bytes assignment · [4 tagged fields]
//! ```
//!
//! A string is an i16 length and UTF-8, and `string?` may have the length -1 for null. Bytes have
//! an i32 length. In version 4 lengths are varints and one greater. Times are in milliseconds.
//! Versions 0 to 4 are read; like Kafka, this writes version 3. Source: `GroupMetadataKey` and
//! `GroupMetadataValue`.

use bytes::Bytes;
use walrus_types::{
    TimestampMs,
    fields::{DecodeError, Reader, put_blob, put_nullable_text, put_text},
};

/// The kind of record.
pub(super) const KEY_VERSION: i16 = 2;
const VERSION: i16 = 3;
const FLEXIBLE_SINCE: i16 = 4;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupValue {
    /// Such as `consumer` or `connect`.
    pub protocol_type: String,
    pub generation: i32,
    /// The chosen protocol.
    pub protocol: Option<String>,
    /// The member id of the leader.
    pub leader: Option<String>,
    /// The time of the last change of the group's state; [`TimestampMs::NONE`] in old versions.
    pub since: TimestampMs,
    pub members: Vec<MemberValue>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberValue {
    /// The member id.
    pub member: String,
    /// The instance id of a static member.
    pub instance: Option<String>,
    pub client_id: String,
    pub client_host: String,
    pub rebalance_timeout_ms: i32,
    pub session_timeout_ms: i32,
    /// The metadata for the chosen protocol.
    pub subscription: Bytes,
    pub assignment: Bytes,
}

pub(super) fn encode_key(group: &str) -> Vec<u8> {
    let mut out = KEY_VERSION.to_be_bytes().to_vec();
    put_text(&mut out, group);
    out
}

impl GroupValue {
    pub(super) fn encode(&self) -> Vec<u8> {
        let Self { protocol_type, generation, protocol, leader, since, members } = self;
        let mut out = VERSION.to_be_bytes().to_vec();
        put_text(&mut out, protocol_type);
        out.extend_from_slice(&generation.to_be_bytes());
        put_nullable_text(&mut out, protocol.as_deref());
        put_nullable_text(&mut out, leader.as_deref());
        out.extend_from_slice(&since.0.to_be_bytes());
        let count = i32::try_from(members.len()).expect("members are bounded");
        out.extend_from_slice(&count.to_be_bytes());
        for member in members {
            member.encode(&mut out);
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
        let protocol_type = rest.text()?;
        let generation = rest.i32()?;
        let protocol = rest.nullable_text()?;
        let leader = rest.nullable_text()?;
        let since = if version >= 2 { TimestampMs(rest.i64()?) } else { TimestampMs::NONE };
        let mut members = Vec::new();
        for _ in 0..rest.count()? {
            members.push(MemberValue::decode(&mut rest, version)?);
        }
        rest.tags()?;
        Ok(Self { protocol_type, generation, protocol, leader, since, members })
    }
}

impl MemberValue {
    fn encode(&self, out: &mut Vec<u8>) {
        put_text(out, &self.member);
        put_nullable_text(out, self.instance.as_deref());
        put_text(out, &self.client_id);
        put_text(out, &self.client_host);
        out.extend_from_slice(&self.rebalance_timeout_ms.to_be_bytes());
        out.extend_from_slice(&self.session_timeout_ms.to_be_bytes());
        put_blob(out, &self.subscription);
        put_blob(out, &self.assignment);
    }

    fn decode(rest: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError> {
        let member = rest.text()?;
        let instance = if version >= 3 { rest.nullable_text()? } else { None };
        let client_id = rest.text()?;
        let client_host = rest.text()?;
        let rebalance_timeout_ms = if version >= 1 { Some(rest.i32()?) } else { None };
        let session_timeout_ms = rest.i32()?;
        let subscription = Bytes::copy_from_slice(rest.blob()?);
        let assignment = Bytes::copy_from_slice(rest.blob()?);
        rest.tags()?;
        Ok(Self {
            member,
            instance,
            client_id,
            client_host,
            rebalance_timeout_ms: rebalance_timeout_ms.unwrap_or(session_timeout_ms),
            session_timeout_ms,
            subscription,
            assignment,
        })
    }
}
