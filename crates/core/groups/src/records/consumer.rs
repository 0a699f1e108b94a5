//! The records of a group with the consumer protocol. All values have version 0, which is flexible.
//!
//! ```text
//! kind  key            value
//! 3     group          i32 group epoch · tag 100: i64 when the last member left (not in Kafka)
//! 5     group, member  instance · rack · client id · client host · [topic] · regular expression
//!                      i32 rebalance timeout · assignor · tag 0: i32 session timeout, [protocol]
//! 8     group, member  i32 epoch · i32 previous epoch · i8 state · [topic id, [i32]] assigned
//!                      [topic id, [i32]] to give up
//! ```
//!
//! Source: Kafka's `ConsumerGroupMetadataValue`, `ConsumerGroupMemberMetadataValue` and
//! `ConsumerGroupCurrentMemberAssignmentValue`.

use std::collections::BTreeSet;

use bytes::Bytes;
use walrus_types::{
    PartitionIndex, TimestampMs, TopicId, TopicPartition,
    fields::{DecodeError, Reader, Writer, put_text},
};

use crate::{assignor::Assignor, protocol::Protocol};

const EPOCH: i16 = 3;
const MEMBER: i16 = 5;
const ASSIGNMENT: i16 = 8;
pub(super) const KINDS: [i16; 3] = [EPOCH, MEMBER, ASSIGNMENT];
const CLASSIC_TAG: u8 = 0;
const EMPTY_SINCE_TAG: u8 = 100;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConsumerRecord {
    Epoch {
        epoch: i32,
        empty_since: TimestampMs,
    },
    /// Without a value the member is gone.
    Member {
        member: String,
        value: Option<ConsumerValue>,
    },
    Assignment {
        member: String,
        value: Option<AssignmentValue>,
    },
}

/// What a member has said about itself.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConsumerValue {
    pub instance: Option<String>,
    pub rack: Option<String>,
    pub client_id: String,
    pub client_host: String,
    pub topics: BTreeSet<String>,
    /// A regular expression for further topics.
    pub pattern: Option<String>,
    pub rebalance_timeout_ms: i32,
    pub assignor: Option<Assignor>,
    /// Set if it uses the classic protocol.
    pub classic: Option<ClassicValue>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClassicValue {
    pub session_timeout_ms: i32,
    pub protocols: Vec<Protocol>,
}

/// How far a member is on the way to its target.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    Stable,
    /// It has to give up partitions.
    Revoking,
    /// Other members still have partitions of its target.
    Waiting,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AssignmentValue {
    pub epoch: i32,
    pub previous_epoch: i32,
    pub progress: Progress,
    pub assigned: BTreeSet<TopicPartition>,
    pub revoking: BTreeSet<TopicPartition>,
}

impl ConsumerRecord {
    pub(super) fn encode(&self, group: &str) -> (Vec<u8>, Option<Vec<u8>>) {
        let mut out = Writer(0_i16.to_be_bytes().to_vec());
        let (kind, member, is_there) = match self {
            Self::Epoch { epoch, empty_since } => {
                out.fixed(epoch.to_be_bytes());
                out.tags(&[(EMPTY_SINCE_TAG, empty_since.0.to_be_bytes().to_vec())]);
                (EPOCH, None, true)
            }
            Self::Member { member, value } => (
                MEMBER,
                Some(member),
                value.as_ref().map(|stored| stored.encode(&mut out)).is_some(),
            ),
            Self::Assignment { member, value } => (
                ASSIGNMENT,
                Some(member),
                value.as_ref().map(|stored| stored.encode(&mut out)).is_some(),
            ),
        };
        let mut key = kind.to_be_bytes().to_vec();
        put_text(&mut key, group);
        if let Some(member) = member {
            put_text(&mut key, member);
        }
        (key, is_there.then_some(out.0))
    }

    /// `key` is at the member id, if the kind has one. `None` for a deleted epoch.
    pub(super) fn decode(
        kind: i16,
        key: &mut Reader<'_>,
        value: Option<&[u8]>,
    ) -> Result<Option<Self>, DecodeError> {
        let mut value = value.map(|value| Reader::new(value, "value"));
        if let Some(rest) = &mut value {
            match rest.i16()? {
                0 => rest.set_flexible(),
                other => return Err(DecodeError::Version(other)),
            }
        }
        Ok(Some(match (kind, value.as_mut()) {
            (MEMBER, value) => Self::Member {
                member: key.text()?,
                value: value.map(ConsumerValue::decode).transpose()?,
            },
            (ASSIGNMENT, value) => Self::Assignment {
                member: key.text()?,
                value: value.map(AssignmentValue::decode).transpose()?,
            },
            (_, None) => return Ok(None),
            (_, Some(rest)) => {
                let epoch = rest.i32()?;
                let mut empty_since = TimestampMs::NONE;
                rest.each_tag(|tag, mut field| {
                    if tag == u32::from(EMPTY_SINCE_TAG) {
                        empty_since = TimestampMs(field.i64()?);
                    }
                    Ok(())
                })?;
                Self::Epoch { epoch, empty_since }
            }
        }))
    }
}

impl ConsumerValue {
    fn encode(&self, out: &mut Writer) {
        out.nullable_text(self.instance.as_deref());
        out.nullable_text(self.rack.as_deref());
        out.text(&self.client_id);
        out.text(&self.client_host);
        out.array(&self.topics, |out, topic| out.text(topic));
        out.nullable_text(self.pattern.as_deref());
        out.fixed(self.rebalance_timeout_ms.to_be_bytes());
        out.nullable_text(self.assignor.map(Assignor::name));
        let classic = self.classic.as_ref().map(|classic| {
            // The first byte says that the struct is not null.
            let mut field = Writer(vec![1]);
            field.fixed(classic.session_timeout_ms.to_be_bytes());
            field.array(&classic.protocols, |field, protocol| {
                field.text(&protocol.name);
                field.blob(&protocol.metadata);
                field.tags(&[]);
            });
            field.tags(&[]);
            (CLASSIC_TAG, field.0)
        });
        out.tags(classic.as_slice());
    }

    fn decode(rest: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let mut value = Self {
            instance: rest.nullable_text()?,
            rack: rest.nullable_text()?,
            client_id: rest.text()?,
            client_host: rest.text()?,
            topics: rest.array(Reader::text)?.into_iter().collect(),
            pattern: rest.nullable_text()?,
            rebalance_timeout_ms: rest.i32()?,
            assignor: rest.nullable_text()?.and_then(|name| Assignor::named(&name)),
            classic: None,
        };
        rest.each_tag(|tag, mut field| {
            if tag == u32::from(CLASSIC_TAG) && field.fixed()? == [1] {
                let session_timeout_ms = field.i32()?;
                let protocols = field.array(|field| {
                    let protocol = Protocol {
                        name: field.text()?,
                        metadata: Bytes::copy_from_slice(field.blob()?),
                    };
                    field.tags().map(|()| protocol)
                })?;
                value.classic = Some(ClassicValue { session_timeout_ms, protocols });
            }
            Ok(())
        })?;
        Ok(value)
    }
}

impl AssignmentValue {
    fn encode(&self, out: &mut Writer) {
        out.fixed(self.epoch.to_be_bytes());
        out.fixed(self.previous_epoch.to_be_bytes());
        out.fixed([self.progress as u8]);
        for partitions in [&self.assigned, &self.revoking] {
            let partitions: Vec<&TopicPartition> = partitions.iter().collect();
            out.array(
                partitions.chunk_by(|a, b| a.topic == b.topic).collect::<Vec<_>>(),
                |out, of_topic| {
                    out.fixed(*of_topic[0].topic.0.as_bytes());
                    out.array(of_topic, |out, partition| {
                        out.fixed(partition.partition.0.to_be_bytes());
                    });
                    out.tags(&[]);
                },
            );
        }
        out.tags(&[]);
    }

    fn decode(rest: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let epoch = rest.i32()?;
        let previous_epoch = rest.i32()?;
        let progress = match rest.fixed()? {
            [1] => Progress::Revoking,
            [2] => Progress::Waiting,
            _ => Progress::Stable,
        };
        let mut partitions = || {
            let mut all = BTreeSet::new();
            rest.array(|rest| {
                let topic = TopicId::from_bytes(rest.fixed()?);
                for index in rest.array(Reader::i32)? {
                    all.insert(TopicPartition { topic, partition: PartitionIndex(index) });
                }
                rest.tags()
            })?;
            Ok::<_, DecodeError>(all)
        };
        Ok(Self {
            epoch,
            previous_epoch,
            progress,
            assigned: partitions()?,
            revoking: partitions()?,
        })
    }
}
