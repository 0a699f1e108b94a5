//! How a record names its schema.
//!
//! ```text
//! before the payload   0 · i32 id, big-endian · [Protobuf: indexes of the message]
//! or in a header       1 · GUID               · [Protobuf: indexes of the message]
//! ```

use std::fmt;

use prost_reflect::prost::encoding::{decode_varint, encode_varint};
use uuid::Uuid;

use crate::fault::Fault;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    Key,
    Value,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tag {
    Id(i32),
    Guid(Uuid),
}

/// What follows a [`Tag`].
#[derive(Debug, Clone, Copy)]
pub struct Body<'a> {
    /// The rest of the header, if the tag was in one.
    pub(crate) of_header: Option<&'a [u8]>,
    pub(crate) payload: &'a [u8],
}

impl Part {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Key => "key",
            Self::Value => "value",
        }
    }

    pub const fn header(self) -> &'static str {
        match self {
            Self::Key => "__key_schema_id",
            Self::Value => "__value_schema_id",
        }
    }

    /// The schema that this part of a record names, if any.
    pub fn split<'a>(
        self,
        bytes: &'a [u8],
        headers: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
    ) -> Option<(Tag, Body<'a>)> {
        match headers.filter(|(name, _)| *name == self.header().as_bytes()).last() {
            Some((_, Some(header))) => {
                tag(header).map(|(tag, rest)| (tag, Body { of_header: Some(rest), payload: bytes }))
            }
            _ => tag(bytes).map(|(tag, payload)| (tag, Body { of_header: None, payload })),
        }
    }
}

impl fmt::Display for Tag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Id(id) => write!(f, "schema {id}"),
            Self::Guid(guid) => write!(f, "schema {guid}"),
        }
    }
}

#[inline]
fn tag(bytes: &[u8]) -> Option<(Tag, &[u8])> {
    match bytes.split_first()? {
        (0, rest) => {
            let (id, rest) = rest.split_first_chunk()?;
            Some((Tag::Id(Some(i32::from_be_bytes(*id)).filter(|id| *id > 0)?), rest))
        }
        (1, rest) => {
            rest.split_first_chunk().map(|(guid, rest)| (Tag::Guid(Uuid::from_bytes(*guid)), rest))
        }
        _ => None,
    }
}

pub(crate) fn prefix(id: i32) -> Vec<u8> {
    [&[0], &id.to_be_bytes()[..]].concat()
}

pub(crate) fn take<'a>(
    rest: &mut &'a [u8],
    length: impl TryInto<usize>,
) -> Result<&'a [u8], Fault> {
    let taken = length.try_into().ok().and_then(|length| rest.split_off(..length));
    taken.ok_or_else(|| Fault::new("the payload ends too early"))
}

pub(crate) fn read_varint(rest: &mut &[u8]) -> Result<u64, Fault> {
    decode_varint(rest).map_err(|_invalid| Fault::new("a number is cut off or too long"))
}

pub(crate) fn read_zigzag(rest: &mut &[u8]) -> Result<i64, Fault> {
    read_varint(rest).map(|raw| (raw >> 1).cast_signed() ^ -(raw & 1).cast_signed())
}

pub(crate) fn write_zigzag(number: i64, out: &mut Vec<u8>) {
    encode_varint(((number << 1) ^ (number >> 63)).cast_unsigned(), out);
}

/// A length or an index, as a zigzag number.
pub(crate) fn write_count(count: usize, out: &mut Vec<u8>) {
    encode_varint((count as u64) << 1, out);
}
