//! How a record names its schema, and the numbers that Avro and Protobuf encode alike.
//!
//! ```text
//! before the payload   0 · i32 id, big-endian · [Protobuf: indexes of the message]
//! or in a header       1 · GUID               · [Protobuf: indexes of the message]
//! ```

use std::fmt;

use prost_reflect::prost::encoding::{decode_varint, encode_varint};
use uuid::Uuid;

use crate::fault::Fault;

/// The first byte of a tag with an id.
const MAGIC_ID: u8 = 0;
/// The first byte of a tag with a GUID.
const MAGIC_GUID: u8 = 1;

/// The parts of a record that can have a schema.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    Key,
    Value,
}

/// The name that a record gives for its schema.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tag {
    Id(i32),
    Guid(Uuid),
}

/// A key or value without its [`Tag`].
#[derive(Debug, Clone, Copy)]
pub struct Body<'a> {
    /// What follows the tag in its header. It is `None` if the tag stood before the payload.
    pub(crate) header_rest: Option<&'a [u8]>,
    pub(crate) payload: &'a [u8],
}

impl Part {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Key => "key",
            Self::Value => "value",
        }
    }

    /// The name of the header that can have the tag of this part.
    pub const fn header(self) -> &'static str {
        match self {
            Self::Key => "__key_schema_id",
            Self::Value => "__value_schema_id",
        }
    }

    /// Finds the tag of this part of a record, in its `headers` or else at the start of its
    /// `bytes`. Returns `None` if the part names no schema.
    pub fn split<'a>(
        self,
        bytes: &'a [u8],
        headers: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
    ) -> Option<(Tag, Body<'a>)> {
        let last_header = headers.filter(|(name, _)| *name == self.header().as_bytes()).last();
        if let Some((_, Some(header))) = last_header {
            let (tag, rest) = split_tag(header)?;
            return Some((tag, Body { header_rest: Some(rest), payload: bytes }));
        }
        let (tag, payload) = split_tag(bytes)?;
        Some((tag, Body { header_rest: None, payload }))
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

/// The tag at the start of `bytes`, and what follows it.
#[inline]
fn split_tag(bytes: &[u8]) -> Option<(Tag, &[u8])> {
    let (magic, rest) = bytes.split_first()?;
    match *magic {
        MAGIC_ID => {
            let (id, rest) = rest.split_first_chunk()?;
            let id = i32::from_be_bytes(*id);
            // Ids begin at 1, so this is a binary value that happens to begin with a zero.
            if id <= 0 {
                return None;
            }
            Some((Tag::Id(id), rest))
        }
        MAGIC_GUID => {
            let (guid, rest) = rest.split_first_chunk()?;
            Some((Tag::Guid(Uuid::from_bytes(*guid)), rest))
        }
        _ => None,
    }
}

/// The bytes before a payload that name the schema `id`.
pub(crate) fn prefix(id: i32) -> Vec<u8> {
    let mut prefix = vec![MAGIC_ID];
    prefix.extend(id.to_be_bytes());
    prefix
}

/// Removes `length` bytes from the start of `rest`. The length comes from the payload, so it may
/// be negative or too large.
pub(crate) fn take<'a>(
    rest: &mut &'a [u8],
    length: impl TryInto<usize>,
) -> Result<&'a [u8], Fault> {
    let taken = length.try_into().ok().and_then(|length| rest.split_off(..length));
    taken.ok_or_else(|| Fault::new("the payload ends too early"))
}

/// Removes an unsigned varint from the start of `rest`.
pub(crate) fn read_varint(rest: &mut &[u8]) -> Result<u64, Fault> {
    decode_varint(rest).map_err(|_invalid| Fault::new("a number is cut off or too long"))
}

/// Reads a varint whose lowest bit is the sign.
pub(crate) fn read_zigzag(rest: &mut &[u8]) -> Result<i64, Fault> {
    Ok(from_zigzag(read_varint(rest)?))
}

/// The number whose sign is the lowest bit of `raw`.
pub(crate) const fn from_zigzag(raw: u64) -> i64 {
    (raw >> 1).cast_signed() ^ -(raw & 1).cast_signed()
}

/// `number` with its sign as the lowest bit.
pub(crate) const fn to_zigzag(number: i64) -> u64 {
    ((number << 1) ^ (number >> 63)).cast_unsigned()
}

/// Writes a varint whose lowest bit is the sign.
pub(crate) fn write_zigzag(number: i64, out: &mut Vec<u8>) {
    encode_varint(to_zigzag(number), out);
}

/// Writes a length or an index as a zigzag number.
pub(crate) fn write_count(count: usize, out: &mut Vec<u8>) {
    encode_varint((count as u64) << 1, out);
}
