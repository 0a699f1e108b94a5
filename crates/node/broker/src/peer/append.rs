//! Appends from a leader to a follower, and the follower's answers.
//!
//! An append is the body of a push with the subject [`Subject::Append`]:
//!
//! ```text
//!  0  u128  topic
//! 16  i32   partition
//! 20  i64   base offset of the segment
//! 28  i32   epoch of the segment
//! 32  u128  the follower's disk, by the segment's record
//! 48  i64   log end offset that the leader expects on the follower
//! 56  i64   high watermark
//! 64  u32   stream                            repeated in the answer
//! 68  u64   send time in milliseconds of the leader's clock: repeated in the answer
//! 76  …     the batch, as it is stored; without one the message asks for the follower's position
//! ```
//!
//! The leader is the broker that connected, with the epoch in its hello.
//!
//! Answers are the body of a push with the subject [`Subject::Position`], one after the other, each
//! at least 29 bytes long:
//!
//! ```text
//!  0  u128  topic
//! 16  i32   partition
//! 20  i32   epoch of the segment
//! 24  u32   stream
//! 28  u8    kind, and what it carries:
//!             0 position       i64 end, i64 durable end, u64 when the append was sent
//!             1 not yet        u64 applied index
//!             2 fenced         –
//!             3 sealed         i64 end
//!             4 other storage  u128 actual, u128 expected
//!             5 not a replica  –
//!             6 gap            i64 end
//!             7 busy           –
//!             8 malformed      –
//!             9 not fenced     –
//!            10 failed         –
//! ```
//!
//! There are no counts or lengths, so a message cannot claim data that it does not have. The
//! deciders check whether the values make sense.

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut, TryGetError};
use uuid::Uuid;
use walrus_replication::{Append, Position, Refusal, UptimeMs, Writer};
use walrus_types::{Epoch, Offset, PartitionIndex, StorageId, TopicId, TopicPartition};

use super::{
    frame::{Outgoing, PUSH_HEAD_BYTES_MAX, Subject},
    hello::PeerIdentity,
};

/// The bytes before the batch.
pub(crate) const APPEND_HEAD_BYTES: usize = 76;
/// A position; nearly all answers are one.
const POSITION_BYTES: usize = 29 + 24;

const _: () = assert!(APPEND_HEAD_BYTES <= PUSH_HEAD_BYTES_MAX);

/// Why an append or an answer cannot be decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    #[error("message too short: {given} bytes, expected {needed}")]
    Short { needed: usize, given: usize },
    /// A negative offset.
    #[error("{0} is not an offset")]
    Offset(i64),
    /// A later version may use it.
    #[error("unknown message type {0}")]
    Kind(u8),
}

impl From<TryGetError> for Malformed {
    fn from(short: TryGetError) -> Self {
        Self::Short { needed: short.requested, given: short.available }
    }
}

/// An append from the leader to a follower.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppendMessage {
    pub partition: TopicPartition,
    /// The base offset of the segment.
    pub base: Offset,
    /// `from` is not sent: the receiver knows it from the handshake.
    pub append: Append,
    /// `None` asks for the follower's position. Never empty.
    pub batch: Option<Bytes>,
    /// It only brings the high watermark, so the follower answers only to reject it. Only
    /// [`joined`](super::joined) frames say this.
    pub is_quiet: bool,
}

/// A follower's answer to an append.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AppendAnswer {
    /// How far the follower is.
    Position(Position),
    /// The append was not accepted.
    Refused {
        /// The epoch of the segment.
        epoch: Epoch,
        /// The stream of the refused append.
        stream: u32,
        refusal: Refusal,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AnswerMessage {
    pub partition: TopicPartition,
    pub answer: AppendAnswer,
}

impl AppendMessage {
    /// The frame shares the batch and does not copy it.
    ///
    /// # Panics
    /// When the batch is empty.
    pub fn frame(&self) -> Outgoing {
        let batch = self.batch.clone().inspect(|batch| {
            assert!(!batch.is_empty(), "a batch of {} has no bytes", self.partition);
        });
        Outgoing::push(Subject::Append, &self.head(), batch.unwrap_or_default())
    }

    pub(super) fn batch_bytes(&self) -> usize {
        self.batch.as_ref().map_or(0, Bytes::len)
    }

    pub(super) fn head(&self) -> [u8; APPEND_HEAD_BYTES] {
        let Self { partition: TopicPartition { topic, partition }, base, append, .. } = self;
        let Append { from: _, storage, epoch, prev_end, high_watermark, stream, sent_at } = append;
        let mut head = [0; APPEND_HEAD_BYTES];
        let mut out = &mut head[..];
        out.put_u128(topic.0.as_u128());
        out.put_i32(partition.0);
        out.put_i64(base.0);
        out.put_i32(epoch.0);
        out.put_u128(storage.0.as_u128());
        out.put_i64(prev_end.0);
        out.put_i64(high_watermark.0);
        out.put_u32(*stream);
        out.put_u64(sent_at.0);
        assert!(out.is_empty(), "the head of an append is drawn with {APPEND_HEAD_BYTES} bytes");
        head
    }

    /// Decodes an append of `from` without copying the batch.
    pub fn decode(from: &PeerIdentity, mut body: Bytes) -> Result<Self, Malformed> {
        let message = Self::decode_head(from, &body)?;
        body.advance(APPEND_HEAD_BYTES);
        Ok(Self { batch: Some(body).filter(|batch| !batch.is_empty()), ..message })
    }

    /// Decodes the head at the start of `bytes`, as a message without a batch.
    pub(super) fn decode_head(from: &PeerIdentity, bytes: &[u8]) -> Result<Self, Malformed> {
        let Some(mut head) = bytes.get(..APPEND_HEAD_BYTES) else {
            return Err(Malformed::Short { needed: APPEND_HEAD_BYTES, given: bytes.len() });
        };
        let from = Writer { node: from.node, broker_epoch: from.broker_epoch };
        let partition = partition(&mut head)?;
        let base = offset(&mut head)?;
        let append = Append {
            from,
            epoch: Epoch(head.try_get_i32()?),
            storage: StorageId(Uuid::from_u128(head.try_get_u128()?)),
            prev_end: offset(&mut head)?,
            high_watermark: offset(&mut head)?,
            stream: head.try_get_u32()?,
            sent_at: UptimeMs(head.try_get_u64()?),
        };
        Ok(Self { partition, base, append, batch: None, is_quiet: false })
    }
}

impl AnswerMessage {
    /// Appends the encoded answer to `out`.
    pub fn encode(&self, out: &mut BytesMut) {
        let Self { partition: TopicPartition { topic, partition }, answer } = self;
        let (epoch, stream) = match answer {
            AppendAnswer::Position(Position { epoch, stream, .. })
            | AppendAnswer::Refused { epoch, stream, .. } => (epoch, stream),
        };
        out.put_u128(topic.0.as_u128());
        out.put_i32(partition.0);
        out.put_i32(epoch.0);
        out.put_u32(*stream);
        match answer {
            AppendAnswer::Position(Position { epoch: _, end, durable, stream: _, sent_at }) => {
                out.put_u8(0);
                out.put_i64(end.0);
                out.put_i64(durable.0);
                out.put_u64(sent_at.0);
            }
            AppendAnswer::Refused { epoch: _, stream: _, refusal } => encode_refusal(refusal, out),
        }
    }

    fn decode(body: &mut &[u8]) -> Result<Self, Malformed> {
        let partition = partition(body)?;
        let epoch = Epoch(body.try_get_i32()?);
        let stream = body.try_get_u32()?;
        let refusal = match body.try_get_u8()? {
            0 => {
                let end = offset(body)?;
                let durable = offset(body)?;
                let sent_at = UptimeMs(body.try_get_u64()?);
                let answer =
                    AppendAnswer::Position(Position { epoch, end, durable, stream, sent_at });
                return Ok(Self { partition, answer });
            }
            1 => Refusal::NotYet { applied: body.try_get_u64()? },
            2 => Refusal::Fenced,
            3 => Refusal::Sealed { end: offset(body)? },
            4 => Refusal::OtherStorage {
                known: StorageId(Uuid::from_u128(body.try_get_u128()?)),
                given: StorageId(Uuid::from_u128(body.try_get_u128()?)),
            },
            5 => Refusal::NotReplica,
            6 => Refusal::Gap { end: offset(body)? },
            7 => Refusal::Busy,
            8 => Refusal::Malformed,
            9 => Refusal::NotFenced,
            10 => Refusal::Failed,
            kind => return Err(Malformed::Kind(kind)),
        };
        Ok(Self { partition, answer: AppendAnswer::Refused { epoch, stream, refusal } })
    }
}

fn encode_refusal(refusal: &Refusal, out: &mut BytesMut) {
    match refusal {
        Refusal::NotYet { applied } => {
            out.put_u8(1);
            out.put_u64(*applied);
        }
        Refusal::Fenced => out.put_u8(2),
        Refusal::Sealed { end } => {
            out.put_u8(3);
            out.put_i64(end.0);
        }
        Refusal::OtherStorage { known, given } => {
            out.put_u8(4);
            out.put_u128(known.0.as_u128());
            out.put_u128(given.0.as_u128());
        }
        Refusal::NotReplica => out.put_u8(5),
        Refusal::Gap { end } => {
            out.put_u8(6);
            out.put_i64(end.0);
        }
        Refusal::Busy => out.put_u8(7),
        Refusal::Malformed => out.put_u8(8),
        Refusal::NotFenced => out.put_u8(9),
        Refusal::Failed => out.put_u8(10),
    }
}

/// Decodes all answers of a frame, in order. If one is malformed, none is returned.
pub(crate) fn decode_answers(mut body: &[u8]) -> Result<Vec<AnswerMessage>, Malformed> {
    let mut answers = Vec::with_capacity(body.len() / POSITION_BYTES);
    while !body.is_empty() {
        answers.push(AnswerMessage::decode(&mut body)?);
    }
    Ok(answers)
}

fn partition(from: &mut &[u8]) -> Result<TopicPartition, Malformed> {
    let topic = TopicId(Uuid::from_u128(from.try_get_u128()?));
    Ok(TopicPartition { topic, partition: PartitionIndex(from.try_get_i32()?) })
}

fn offset(from: &mut &[u8]) -> Result<Offset, Malformed> {
    match from.try_get_i64()? {
        offset @ 0.. => Ok(Offset(offset)),
        negative => Err(Malformed::Offset(negative)),
    }
}

#[cfg(test)]
pub(super) mod tests;
