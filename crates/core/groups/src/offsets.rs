//! The committed offsets of a group, and those that wait for the end of a transaction.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use walrus_types::{
    Epoch, Offset, ProducerId, TimestampMs,
    marker::{Ending, Producer},
};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommittedOffset {
    /// The next offset to read.
    pub offset: i64,
    /// The leader epoch of the record before it, or [`NO_LEADER_EPOCH`].
    pub leader_epoch: i32,
    /// Free text of the client.
    pub metadata: String,
    pub committed_at: TimestampMs,
    /// Set only if the client sent a retention time.
    pub expires_at: Option<TimestampMs>,
    /// If the client sent no leader epoch: that of the partition's open segment at the commit.
    /// Clients never see it.
    pub committed_in: Option<Epoch>,
}

impl CommittedOffset {
    /// Whether a link has copied it. A copy never expires, which no commit of a client asks for.
    #[must_use]
    pub fn is_copy(&self) -> bool {
        self.expires_at == Some(TimestampMs(i64::MAX))
    }

    /// An epoch that shows which cuts of the partition came after the commit.
    #[must_use]
    pub fn epoch(&self) -> Option<Epoch> {
        // Clients without an epoch send -1, some of them 0.
        let sent = Epoch(self.leader_epoch);
        if sent >= Epoch::FIRST { Some(sent) } else { self.committed_in }
    }

    /// Goes back to a cut, if the offset lies beyond it. Returns whether it did.
    pub(crate) fn lower_to(&mut self, cut: Offset) -> bool {
        let is_beyond = self.offset > cut.0;
        if is_beyond {
            self.offset = cut.0;
            // It was the epoch of a record that is lost.
            self.leader_epoch = NO_LEADER_EPOCH;
        }
        is_beyond
    }
}

/// The client did not send a leader epoch.
pub const NO_LEADER_EPOCH: i32 = -1;

/// Whether the topic for which an offset was committed with this leader epoch was deleted.
pub type IsGone<'a> = &'a dyn Fn(&str, i32) -> bool;

/// A partition by the name of its topic: clients commit offsets by name.
pub(crate) type NamedPartition = (String, i32);

/// The groups for which each producer has offsets in its open transaction.
pub(crate) type GroupsInTransactions = BTreeMap<ProducerId, BTreeSet<String>>;

/// The order of the log decides: a pending offset is dropped when a later one is committed.
/// Records that only repeat the state, as those of a snapshot do, change nothing.
///
/// Invariant: `count` is the number of committed offsets, and `metadata_bytes` the length of their
/// texts; no map has an empty entry.
#[derive(Debug, Default)]
pub(crate) struct Offsets {
    topics: BTreeMap<String, BTreeMap<i32, CommittedOffset>>,
    count: usize,
    metadata_bytes: usize,
    /// The offsets of open transactions, oldest first.
    pending: BTreeMap<NamedPartition, Vec<(Producer, CommittedOffset)>>,
    /// When a client last committed a lower offset than the one before it. It is not stored.
    pub(crate) lowered_at: Option<TimestampMs>,
}

impl Offsets {
    pub(crate) fn len(&self) -> usize {
        self.count + self.pending.len()
    }

    pub(crate) const fn metadata_bytes(&self) -> usize {
        self.metadata_bytes
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(crate) fn get(&self, topic: &str, partition: i32) -> Option<&CommittedOffset> {
        self.topics.get(topic)?.get(&partition)
    }

    pub(crate) fn set(&mut self, named: NamedPartition, offset: CommittedOffset) {
        if !self.pending.is_empty() && self.get(&named.0, named.1) != Some(&offset) {
            self.pending.remove(&named);
        }
        let new = offset.offset;
        let committed_at = offset.committed_at;
        let is_copy = offset.is_copy();
        let Some(old) = self.put(named, offset) else { return };
        // A cut lowers an offset too, but keeps the time of its commit.
        if new < old.offset && committed_at != old.committed_at && !is_copy {
            self.lowered_at = Some(committed_at);
        }
    }

    /// Adds an offset that is committed when the transaction of `producer` is.
    pub(crate) fn stage(&mut self, named: NamedPartition, new: (Producer, CommittedOffset)) {
        let pending = self.pending.entry(named).or_default();
        if !pending.contains(&new) {
            pending.retain(|(producer, _)| producer.id != new.0.id);
            pending.push(new);
        }
    }

    /// Commits or drops the offsets of a transaction.
    pub(crate) fn end(&mut self, producer: ProducerId, ending: Ending) {
        let mut committed = Vec::new();
        self.pending.retain(|named, pending| {
            if let Some(at) = pending.iter().position(|(of, _)| of.id == producer) {
                let (_, offset) = pending.remove(at);
                if ending == Ending::Commit {
                    pending.drain(..at);
                    committed.push((named.clone(), offset));
                }
            }
            !pending.is_empty()
        });
        for (named, offset) in committed {
            self.put(named, offset);
        }
    }

    /// The offsets of open transactions; those of one partition in the order of the log.
    pub(crate) fn pending(
        &self,
    ) -> impl Iterator<Item = (&NamedPartition, Producer, &CommittedOffset)> {
        self.pending.iter().flat_map(|(named, pending)| {
            pending.iter().map(move |(producer, offset)| (named, *producer, offset))
        })
    }

    /// Changes the offsets of open transactions in place.
    pub(crate) fn pending_mut(
        &mut self,
    ) -> impl Iterator<Item = (&NamedPartition, &mut CommittedOffset)> {
        self.pending
            .iter_mut()
            .flat_map(|(named, pending)| pending.iter_mut().map(move |(_, offset)| (named, offset)))
    }

    /// As [`Offsets::set`], but the offsets of open transactions stay. Returns the replaced offset.
    pub(crate) fn put(
        &mut self,
        (topic, partition): NamedPartition,
        offset: CommittedOffset,
    ) -> Option<CommittedOffset> {
        self.metadata_bytes += offset.metadata.len();
        let replaced = self.topics.entry(topic).or_default().insert(partition, offset);
        match &replaced {
            Some(old) => self.metadata_bytes -= old.metadata.len(),
            None => self.count += 1,
        }
        replaced
    }

    pub(crate) fn forget(&mut self, topic: &str, partition: i32) {
        if !self.pending.is_empty() {
            self.pending.remove(&(topic.to_owned(), partition));
        }
        let Some(partitions) = self.topics.get_mut(topic) else { return };
        if let Some(old) = partitions.remove(&partition) {
            self.metadata_bytes -= old.metadata.len();
            self.count -= 1;
        }
        if partitions.is_empty() {
            self.topics.remove(topic);
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, i32, &CommittedOffset)> {
        self.topics.iter().flat_map(|(topic, partitions)| {
            partitions.iter().map(move |(partition, offset)| (topic.as_str(), *partition, offset))
        })
    }

    /// Asserts the invariant.
    pub(crate) fn check(&self) {
        let mut count = 0;
        for (topic, partitions) in &self.topics {
            assert!(!partitions.is_empty(), "the topic {topic} is listed without offsets");
            count += partitions.len();
        }
        assert!(count == self.count, "{count} offsets are counted as {}", self.count);
        for (named, pending) in &self.pending {
            assert!(!pending.is_empty(), "{named:?} is listed without a transaction");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::assert_caught;

    #[test]
    fn only_a_lower_commit_of_a_client_is_remembered_as_a_reset() {
        let never = Some(TimestampMs(i64::MAX));
        let mut offsets = Offsets::default();
        for (offset, at, expires_at, lowered_at) in [
            (50, 1, None, None),
            (60, 2, None, None),
            (40, 2, None, None),
            (30, 3, never, None),
            (20, 4, None, Some(4)),
            (70, 5, None, Some(4)),
        ] {
            let commit = CommittedOffset {
                offset,
                leader_epoch: NO_LEADER_EPOCH,
                metadata: String::new(),
                committed_at: TimestampMs(at),
                expires_at,
                committed_in: None,
            };
            offsets.set(("t".into(), 0), commit);
            assert_eq!(offsets.lowered_at, lowered_at.map(TimestampMs), "{offset}");
        }
    }

    #[test]
    fn the_check_catches_a_wrong_count_and_empty_entries() {
        assert_caught(
            Offsets::default,
            Offsets::check,
            &[
                (|offsets| offsets.count = 1, "0 offsets are counted as 1"),
                (|offsets| offsets.topics = [("t".into(), [].into())].into(), "without offsets"),
                (|offsets| offsets.pending = [(("t".into(), 0), vec![])].into(), "a transaction"),
            ],
        );
    }
}
