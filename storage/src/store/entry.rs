//! The format of the store's entries in the WAL.
//!
//! ```text
//! kinds 16 append · 17 truncate · 18 seal · 19 state · 20 prune · 21 remove partition
//!       22 remove topic · 23 control · 24 mark (of nothing) · 25 announce · 26 direct
//!
//! 16-20, 0 topic uuid · 16 i32 partition · 20 i64 base · 28 i32 epoch
//! 25, 26 32 u64 position in the log · 40 i64 offset there · 48 i64 greatest timestamp before it
//!        56 i64 end of the batch (append and direct)
//!        64 i64 greatest timestamp with the batch · 72 u32 its length (direct)
//!        then u32 revision, if it is not 0
//! 21     0 topic uuid · 16 i32 partition        22  0 topic uuid        23  0 u32 key
//! ```
//!
//! All numbers are little-endian. The body is the batch, the state or the control record's value.
//! An append has the position of its batch, so a replay knows that everything before a segment's
//! first entry is durable in the segment's file. The body of a direct entry is the part of its batch
//! that is not durable in the file: less than a page at its end.

use bytes::Bytes;
use uuid::Uuid;
use walrus_types::{
    Epoch, Offset, PartitionIndex, SegmentId, TimestampMs, TopicId, TopicPartition,
};

use super::segment::index::Spot;
use crate::wal::{Entry, EntryHead, HEAD_BYTES_MAX, KIND_FIRST};

const APPEND: u8 = 16;
const TRUNCATE: u8 = 17;
const SEAL: u8 = 18;
const STATE: u8 = 19;
const PRUNE: u8 = 20;
const REMOVE_PARTITION: u8 = 21;
const REMOVE_TOPIC: u8 = 22;
const CONTROL: u8 = 23;
const MARK: u8 = 24;
const ANNOUNCE: u8 = 25;
const DIRECT: u8 = 26;

const PLACE_BYTES: usize = 56;
const APPEND_BYTES: usize = 64;
const DIRECT_BYTES: usize = 76;

const _: () = assert!(APPEND >= KIND_FIRST && DIRECT_BYTES + 4 <= HEAD_BYTES_MAX);

/// The decoded head of an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Head {
    /// The body is the batch of `[spot.offset, end)` at `spot`.
    Append { segment: SegmentId, spot: Spot, end: Offset },
    /// The segment ends at `spot`, and its file may grow before the next entry is durable.
    Announce { segment: SegmentId, spot: Spot },
    /// The batch from `spot` to `end` is durable in the file, but for its last bytes, the body.
    Direct { segment: SegmentId, spot: Spot, end: Spot },
    /// The segment was truncated at `spot`.
    Truncate { segment: SegmentId, spot: Spot },
    /// The segment was sealed at `spot`.
    Seal { segment: SegmentId, spot: Spot },
    /// The body is the segment's state.
    State { segment: SegmentId },
    /// The segment was pruned.
    Prune { segment: SegmentId },
    /// All segments of the partition were deleted.
    RemovePartition(TopicPartition),
    /// All segments of the topic were deleted.
    RemoveTopic(TopicId),
    /// The body is the value of this key.
    Control { key: u32 },
    /// No content: when it is durable, all entries before it are.
    Mark,
}

/// What an entry of a store's WAL is about, for tools that show it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Logged {
    /// The kind of the entry, in a word.
    pub what: &'static str,
    pub segment: Option<SegmentId>,
    /// The first offset of a batch, or the segment's end.
    pub offset: Option<Offset>,
}

/// Describes an entry of a store's WAL by its kind and head.
#[must_use]
pub fn logged(kind: u8, head: &[u8]) -> Logged {
    let at = |what, segment, spot: Spot| (what, Some(segment), Some(spot.offset));
    let (what, segment, offset) = match decode(kind, head) {
        Some(Head::Append { segment, spot, .. }) => at("append", segment, spot),
        Some(Head::Announce { segment, spot }) => at("announce", segment, spot),
        Some(Head::Direct { segment, spot, .. }) => at("direct", segment, spot),
        Some(Head::Truncate { segment, spot }) => at("truncate", segment, spot),
        Some(Head::Seal { segment, spot }) => at("seal", segment, spot),
        Some(Head::State { segment }) => ("state", Some(segment), None),
        Some(Head::Prune { segment }) => ("delete-segment", Some(segment), None),
        Some(Head::RemovePartition(_)) => ("delete-partition", None, None),
        Some(Head::RemoveTopic(_)) => ("delete-topic", None, None),
        Some(Head::Control { .. }) => ("control", None, None),
        Some(Head::Mark) => ("mark", None, None),
        None => ("unknown", None, None),
    };
    Logged { what, segment, offset }
}

/// Encodes an append.
pub(crate) fn append(segment: SegmentId, spot: Spot, end: Offset, batch: Bytes) -> Entry {
    let mut head = place(segment, spot);
    head.extend_from_slice(&end.0.to_le_bytes());
    of_segment(APPEND, segment, head, batch)
}

/// Encodes the announcement of direct writes.
pub(crate) fn announce(segment: SegmentId, spot: Spot) -> Entry {
    of_segment(ANNOUNCE, segment, place(segment, spot), Bytes::new())
}

/// Encodes a batch that was written directly, all but `rest`.
pub(crate) fn direct(segment: SegmentId, spot: Spot, end: Spot, rest: Bytes) -> Entry {
    let bytes = u32::try_from(end.position - spot.position).expect("a batch fits into the WAL");
    let mut head = place(segment, spot);
    head.extend_from_slice(&end.offset.0.to_le_bytes());
    head.extend_from_slice(&end.max_before.0.to_le_bytes());
    head.extend_from_slice(&bytes.to_le_bytes());
    of_segment(DIRECT, segment, head, rest)
}

/// Encodes a truncation.
pub(crate) fn truncate(segment: SegmentId, spot: Spot) -> Entry {
    of_segment(TRUNCATE, segment, place(segment, spot), Bytes::new())
}

/// Encodes a seal.
pub(crate) fn seal(segment: SegmentId, spot: Spot) -> Entry {
    of_segment(SEAL, segment, place(segment, spot), Bytes::new())
}

/// Encodes a new state of a segment.
pub(crate) fn state(segment: SegmentId, bytes: Bytes) -> Entry {
    of_segment(STATE, segment, place(segment, nowhere(segment)), bytes)
}

/// Encodes the pruning of a segment.
pub(crate) fn prune(segment: SegmentId) -> Entry {
    of_segment(PRUNE, segment, place(segment, nowhere(segment)), Bytes::new())
}

/// Encodes the deletion of a partition.
pub(crate) fn remove_partition(partition: TopicPartition) -> Entry {
    let mut head = partition.topic.0.as_bytes().to_vec();
    head.extend_from_slice(&partition.partition.0.to_le_bytes());
    entry(REMOVE_PARTITION, &head, Bytes::new())
}

/// Encodes the deletion of a topic.
pub(crate) fn remove_topic(topic: TopicId) -> Entry {
    entry(REMOVE_TOPIC, topic.0.as_bytes(), Bytes::new())
}

/// Encodes a control record.
pub(crate) fn control(key: u32, value: Bytes) -> Entry {
    entry(CONTROL, &key.to_le_bytes(), value)
}

/// Encodes a mark.
pub(crate) fn mark() -> Entry {
    entry(MARK, &[], Bytes::new())
}

fn of_segment(kind: u8, segment: SegmentId, mut head: EntryHead, body: Bytes) -> Entry {
    if segment.revision > 0 {
        head.extend_from_slice(&segment.revision.to_le_bytes());
    }
    Entry { kind, head, body }
}

fn entry(kind: u8, head: &[u8], body: Bytes) -> Entry {
    Entry { kind, head: EntryHead::new(head), body }
}

const fn nowhere(segment: SegmentId) -> Spot {
    Spot { offset: segment.base, position: 0, max_before: TimestampMs::NONE }
}

fn place(segment: SegmentId, spot: Spot) -> EntryHead {
    let mut head = EntryHead::new(&[]);
    head.extend_from_slice(segment.partition.topic.0.as_bytes());
    head.extend_from_slice(&segment.partition.partition.0.to_le_bytes());
    head.extend_from_slice(&segment.base.0.to_le_bytes());
    head.extend_from_slice(&segment.epoch.0.to_le_bytes());
    head.extend_from_slice(&spot.position.to_le_bytes());
    head.extend_from_slice(&spot.offset.0.to_le_bytes());
    head.extend_from_slice(&spot.max_before.0.to_le_bytes());
    debug_assert_eq!(head.as_slice().len(), PLACE_BYTES);
    head
}

/// Decodes a head; `None` when it is not one of these.
pub(crate) fn decode(kind: u8, head: &[u8]) -> Option<Head> {
    match kind {
        APPEND => {
            let (segment, spot) = decode_place(head, APPEND_BYTES)?;
            let end =
                Offset(i64::from_le_bytes(head.get(PLACE_BYTES..APPEND_BYTES)?.try_into().ok()?));
            (end > spot.offset).then_some(Head::Append { segment, spot, end })
        }
        DIRECT => {
            let (segment, spot) = decode_place(head, DIRECT_BYTES)?;
            let eight = |at: usize| Some(i64::from_le_bytes(*head.get(at..)?.first_chunk()?));
            let bytes = u32::from_le_bytes(*head.get(APPEND_BYTES + 8..)?.first_chunk()?);
            let end = Spot {
                offset: Offset(eight(PLACE_BYTES)?),
                position: spot.position.checked_add(u64::from(bytes))?,
                max_before: TimestampMs(eight(APPEND_BYTES)?),
            };
            (end.offset > spot.offset).then_some(Head::Direct { segment, spot, end })
        }
        ANNOUNCE | TRUNCATE | SEAL | STATE | PRUNE => {
            let (segment, spot) = decode_place(head, PLACE_BYTES)?;
            Some(match kind {
                ANNOUNCE => Head::Announce { segment, spot },
                TRUNCATE => Head::Truncate { segment, spot },
                SEAL => Head::Seal { segment, spot },
                STATE => Head::State { segment },
                _ => Head::Prune { segment },
            })
        }
        REMOVE_PARTITION => {
            let (topic, partition) = head.split_first_chunk::<16>()?;
            let partition = PartitionIndex(i32::from_le_bytes(partition.try_into().ok()?));
            let topic = TopicId(Uuid::from_bytes(*topic));
            Some(Head::RemovePartition(TopicPartition { topic, partition }))
        }
        REMOVE_TOPIC => Some(Head::RemoveTopic(TopicId(Uuid::from_slice(head).ok()?))),
        CONTROL => Some(Head::Control { key: u32::from_le_bytes(head.try_into().ok()?) }),
        MARK if head.is_empty() => Some(Head::Mark),
        _ => None,
    }
}

fn decode_place(head: &[u8], revision_at: usize) -> Option<(SegmentId, Spot)> {
    let revision = match head.get(revision_at..)? {
        [] => 0,
        bytes => u32::from_le_bytes(bytes.try_into().ok()?),
    };
    let head: &[u8; PLACE_BYTES] = head.first_chunk()?;
    let four = |at: usize| [head[at], head[at + 1], head[at + 2], head[at + 3]];
    let eight = |at: usize| {
        let mut bytes = [0; 8];
        bytes.copy_from_slice(&head[at..at + 8]);
        bytes
    };
    let topic = TopicId(Uuid::from_slice(&head[..16]).ok()?);
    let partition = PartitionIndex(i32::from_le_bytes(four(16)));
    let segment = SegmentId {
        partition: TopicPartition { topic, partition },
        base: Offset(i64::from_le_bytes(eight(20))),
        epoch: Epoch(i32::from_le_bytes(four(28))),
        revision,
    };
    let spot = Spot {
        position: u64::from_le_bytes(eight(32)),
        offset: Offset(i64::from_le_bytes(eight(40))),
        max_before: TimestampMs(i64::from_le_bytes(eight(48))),
    };
    Some((segment, spot))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_head_is_read_back_as_it_was_written() {
        let topic = TopicId(Uuid::from_u128(1 << 100 | 5));
        let partition = TopicPartition { topic, partition: PartitionIndex(9) };
        let segment = SegmentId::original(partition, Offset(70), Epoch(4));
        let spot = Spot { offset: Offset(77), position: 4096, max_before: TimestampMs(-1) };
        let end = Offset(80);
        let none = Bytes::new;
        let after = Spot { offset: end, position: 5000, max_before: TimestampMs(7) };
        let cases = [
            (announce(segment, spot), Head::Announce { segment, spot }),
            (direct(segment, spot, after, none()), Head::Direct { segment, spot, end: after }),
            (append(segment, spot, end, none()), Head::Append { segment, spot, end }),
            (truncate(segment, spot), Head::Truncate { segment, spot }),
            (seal(segment, spot), Head::Seal { segment, spot }),
            (state(segment, none()), Head::State { segment }),
            (prune(segment), Head::Prune { segment }),
            (remove_partition(partition), Head::RemovePartition(partition)),
            (remove_topic(topic), Head::RemoveTopic(topic)),
            (control(6, none()), Head::Control { key: 6 }),
            (mark(), Head::Mark),
        ];
        for (entry, head) in cases {
            let bytes = entry.head.as_slice();
            assert_eq!(decode(entry.kind, bytes), Some(head));
            for cut in 0..bytes.len() {
                assert_eq!(decode(entry.kind, &bytes[..cut]), None, "{head:?} cut at {cut}");
            }
        }
        assert_eq!(decode(200, &[]), None);
        let segment = SegmentId { revision: 3, ..segment };
        for (entry, head) in [
            (append(segment, spot, end, none()), Head::Append { segment, spot, end }),
            (prune(segment), Head::Prune { segment }),
            (direct(segment, spot, after, none()), Head::Direct { segment, spot, end: after }),
        ] {
            assert_eq!(decode(entry.kind, entry.head.as_slice()), Some(head));
        }
    }
}
