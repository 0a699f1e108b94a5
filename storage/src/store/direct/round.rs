//! Decides a round: the waiting entries that go to the WAL together, and the segments that are
//! written directly for them.

use std::{collections::BTreeMap, ops::Range};

use walrus_types::SegmentId;

use crate::{disk::ALIGN_BYTES, store::segment::sizes::in_file};

/// What the decision needs of a waiting entry.
#[derive(Debug, Clone, Copy)]
pub(super) struct Item {
    /// The bytes that it takes in the WAL without its body, and those of its body.
    pub(super) bytes: (u64, u64),
    /// The segment of a batch that may be written directly.
    pub(super) segment: Option<SegmentId>,
    /// So many bytes of this segment wait that a direct write is cheaper.
    pub(super) is_wanted: bool,
}

/// The size of a round. Its first entry may exceed it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    pub(super) bytes: u64,
    /// The WAL releases nothing between an announcement and the last entry of its round, so the
    /// entries must fit into one of its files.
    pub(super) wal_bytes: u64,
    /// A file with this many bytes is worth its flush, and does not wait for other files.
    pub(super) file_bytes: u64,
}

/// The decision.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Round {
    /// The number of entries, from the front.
    pub(super) entries: usize,
    /// The segments to be written, each with the indexes of its first and after its last batch.
    pub(super) segments: BTreeMap<SegmentId, Range<usize>>,
}

/// The segments with a wanted batch near the front, each with the index of its first batch.
pub(super) fn wanted(
    waiting: impl Iterator<Item = Item>,
    limits: Limits,
) -> BTreeMap<SegmentId, usize> {
    let mut bytes = 0;
    let mut segments = BTreeMap::new();
    for (index, item) in waiting.enumerate() {
        if let Some(id) = item.segment {
            segments.entry(id).or_insert((index, false)).1 |= item.is_wanted;
        }
        bytes += item.bytes.0 + item.bytes.1;
        if bytes >= limits.bytes {
            break;
        }
    }
    let wanted = segments.into_iter().filter(|(_, (_, is_wanted))| *is_wanted);
    // Each takes a page in the WAL.
    let most = usize::try_from(limits.wal_bytes / in_file(ALIGN_BYTES)).unwrap_or(usize::MAX);
    let mut wanted: Vec<_> = wanted.map(|(id, (first, _))| (id, first)).collect();
    wanted.sort_unstable_by_key(|(_, first)| *first);
    wanted.into_iter().take(most.max(1)).collect()
}

/// The round that writes the batches of `announced`, which is sorted. It ends before a wanted batch
/// of another segment, which the next round announces.
pub(super) fn plan(
    waiting: impl Iterator<Item = Item>,
    announced: &[SegmentId],
    limits: Limits,
) -> Round {
    let mut round = Round::default();
    let mut bytes = 0;
    let mut wal_bytes = 0;
    let mut direct_bytes = 0;
    for (index, item) in waiting.enumerate() {
        let (head, body) = item.bytes;
        let direct = item.segment.filter(|id| announced.binary_search(id).is_ok());
        wal_bytes += head
            + match direct {
                Some(id) if round.segments.contains_key(&id) => 0,
                // The bytes after its last whole page.
                Some(_) => in_file(ALIGN_BYTES),
                None => body,
            };
        let files = in_file(round.segments.len());
        let is_for_later = match direct {
            Some(id) if round.segments.contains_key(&id) => false,
            Some(_) => files > 0 && direct_bytes / files >= limits.file_bytes,
            None => item.segment.is_some() && item.is_wanted,
        };
        if index > 0 && (is_for_later || bytes >= limits.bytes || wal_bytes > limits.wal_bytes) {
            break;
        }
        bytes += head + body;
        round.entries += 1;
        if let Some(id) = direct {
            direct_bytes += body;
            round.segments.entry(id).or_insert(index..index).end = index + 1;
        }
    }
    round
}

#[cfg(test)]
mod tests {
    use walrus_types::{Epoch, Offset, TopicPartition};

    use super::*;

    const LIMITS: Limits = Limits { bytes: 100_000, wal_bytes: 20_000, file_bytes: 70_000 };

    fn id(name: char) -> SegmentId {
        let epoch =
            i32::try_from(u32::from(name.to_ascii_lowercase())).expect("a char has 21 bits");
        SegmentId::original(TopicPartition::default(), Offset(0), Epoch(epoch))
    }

    /// A capital is a wanted batch of 40 kB, a small letter a batch of 8 kB, `-` another entry.
    fn items(queue: &str) -> impl Iterator<Item = Item> {
        queue.chars().map(|name| Item {
            bytes: (100, if name.is_uppercase() { 40_000 } else { 8000 }),
            segment: (name != '-').then(|| id(name)),
            is_wanted: name.is_uppercase(),
        })
    }

    #[test]
    fn segments_are_announced_when_a_wanted_batch_is_within_one_round() {
        for (queue, expected) in [("ab-", ""), ("aBa", "b"), ("BAB", "ab"), ("AAAB", "a")] {
            let expected: Vec<_> = expected.chars().map(id).collect();
            assert_eq!(
                wanted(items(queue), LIMITS).into_keys().collect::<Vec<_>>(),
                expected,
                "{queue}"
            );
        }
    }

    #[test]
    fn a_round_takes_entries_in_order_until_a_limit_or_a_batch_for_the_next_round() {
        for (why, queue, announced, entries, of_a) in [
            ("small batches go along", "aAaaa", "a", 5, Some(0..5)),
            ("other entries keep their place", "-AAb", "a", 3, Some(1..3)),
            ("b is not announced", "ABA", "a", 1, Some(0..1)),
            ("a is worth its flush", "AABA", "ab", 2, Some(0..2)),
            ("a is not", "ABA", "ab", 3, Some(0..3)),
            ("the round is full", "AAAA", "a", 3, Some(0..3)),
            ("the log's part is full", "bbbA", "a", 2, None),
            ("the first always goes", "A", "", 1, None),
        ] {
            let announced: Vec<_> = announced.chars().map(id).collect();
            let round = plan(items(queue), &announced, LIMITS);
            let found = (round.entries, round.segments.get(&id('a')).cloned());
            assert_eq!(found, (entries, of_a), "{why}");
        }
    }
}
