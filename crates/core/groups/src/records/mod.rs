//! The records of `__consumer_offsets`, with the same bytes as Kafka's, so that its tools can read
//! them.
//!
//! The key begins with an i16 for the kind of record. A record without a value deletes what the
//! earlier ones with the same key say. All numbers are big-endian.
//!
//! ```text
//! kind    content                           format in
//! 0, 1    committed offset of a partition   offset.rs
//! 2       generation and members of a group group.rs
//! 3, 5, 8 a group with the consumer protocol consumer.rs
//! 1000    a share group or a Streams group  typed.rs; not in Kafka
//! 1001    a position in a deleted topic     the key of an offset; postcard(Shelved); not in Kafka
//! other   ignored
//! ```
//!
//! The bytes come from a disk. They never cause a panic, and decoding uses no more memory than a
//! small multiple of them.

mod consumer;
mod group;
mod offset;
mod typed;

pub use walrus_types::fields::DecodeError;
use walrus_types::{
    fields::Reader,
    marker::{Marker, Producer},
};

pub use self::{
    consumer::{AssignmentValue, ClassicValue, ConsumerRecord, ConsumerValue, Progress},
    group::{GroupValue, MemberValue},
    offset::OffsetKey,
    typed::{Part, Role, Seat, Sharer, StoredQueue, Task, Thread, TypedRecord},
};
use crate::{offsets::CommittedOffset, shelf::Shelved};

/// Since feature level 4.
const SHELVED_KIND: i16 = 1001;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Record {
    /// The committed offset of a partition. Without a value it is deleted.
    Offset { key: OffsetKey, value: Option<CommittedOffset> },
    /// The generation and members of a group. Without a value the group is deleted.
    Group { group: String, value: Option<GroupValue> },
    /// A part of a group with the consumer protocol.
    Consumer { group: String, record: ConsumerRecord },
    /// A part of a share group or a Streams group.
    Typed { group: String, record: TypedRecord },
    /// A position in a deleted topic. Without a value it is deleted.
    Shelved { key: OffsetKey, value: Option<Shelved> },
    /// An offset in a transactional batch of `producer`. Its bytes are those of `Offset`.
    PendingOffset { producer: Producer, key: OffsetKey, value: CommittedOffset },
    /// The end of a transaction. It is a control batch of its own.
    Marker { producer: Producer, marker: Marker },
}

impl Record {
    /// The key and the value. Those of a marker are empty.
    #[must_use]
    pub fn encode(&self) -> (Vec<u8>, Option<Vec<u8>>) {
        match self {
            Self::Offset { key, value } => {
                (key.encode(), value.as_ref().map(CommittedOffset::encode))
            }
            Self::Group { group, value } => {
                (group::encode_key(group), value.as_ref().map(GroupValue::encode))
            }
            Self::Consumer { group, record } => record.encode(group),
            Self::Typed { group, record } => record.encode(group),
            Self::Shelved { key, value } => {
                let value =
                    value.as_ref().map(|value| postcard::to_vec(value).expect("plain data"));
                (key.encode_as(SHELVED_KIND), value)
            }
            Self::PendingOffset { key, value, .. } => (key.encode(), Some(value.encode())),
            Self::Marker { .. } => (Vec::new(), None),
        }
    }

    /// This record as part of a transactional batch of `producer`.
    #[must_use]
    pub fn in_transaction(self, producer: Producer) -> Self {
        if let Self::Offset { key, value: Some(value) } = self {
            return Self::PendingOffset { producer, key, value };
        }
        self
    }

    /// Decodes key and value. `None` for kinds of records that are ignored.
    ///
    /// # Errors
    /// [`DecodeError`].
    pub fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Option<Self>, DecodeError> {
        let mut rest = Reader::new(key, "key");
        let kind = rest.i16()?;
        let record = if offset::KEY_VERSIONS.contains(&kind) {
            let key = OffsetKey::decode(&mut rest)?;
            let value = value.map(CommittedOffset::decode).transpose()?;
            Self::Offset { key, value }
        } else if kind == group::KEY_VERSION {
            let group = rest.text()?;
            let value = value.map(GroupValue::decode).transpose()?;
            Self::Group { group, value }
        } else if kind == typed::KIND {
            Self::Typed {
                group: rest.text()?,
                record: TypedRecord::decode(value.unwrap_or_default())?,
            }
        } else if kind == SHELVED_KIND {
            let key = OffsetKey::decode(&mut rest)?;
            let decode = |value| {
                postcard::from_bytes(value).map_err(|_damaged| Reader::new(value, "value").cut())
            };
            Self::Shelved { key, value: value.map(decode).transpose()? }
        } else if consumer::KINDS.contains(&kind) {
            let group = rest.text()?;
            return Ok(ConsumerRecord::decode(kind, &mut rest, value)?
                .map(|record| Self::Consumer { group, record }));
        } else {
            return Ok(None);
        };
        Ok(Some(record))
    }
}

#[cfg(test)]
mod tests;
