//! What a coordinator remembers of a transactional id for the day when a partition loses records.
//!
//! The leader of such a partition finds transactions without a marker, and knows only their
//! producers and first offsets. The coordinator's last transaction need not be one of them: without
//! KIP-890 all transactions of a producer have one epoch. So the coordinator remembers, for each
//! partition, the offsets between which all transactions of the producer were committed.
//!
//! ```text
//!  log      T1 abort  T2 commit  T3 commit  T4 abort   T5 (open)
//!                    |<---- committed ---->|          | end
//! ```

use std::{collections::BTreeMap, fmt, ops::Range};

use serde::{Deserialize, Serialize};
use walrus_types::{
    Epoch, Offset, ProducerEpoch, TopicPartition,
    marker::{Ending, Producer},
    planted,
};

use crate::{
    limits::REMEMBERED_PARTITIONS_MAX,
    transaction::{NamedPartition, Protocol, State, Transaction},
};

/// What a coordinator has to know about the logs of the cluster, at the time of an event.
pub trait Logs: fmt::Debug + Send + Sync {
    /// The id of a partition, with the first epoch in which it can still get records.
    fn find(&self, partition: &NamedPartition) -> Option<(TopicPartition, Epoch)>;

    /// The offset from which new records have replaced those of `epoch`.
    fn lost_from(&self, partition: TopicPartition, epoch: Epoch) -> Option<Offset>;

    /// Whether records that were written in `epoch` or later may be lost.
    fn has_lost_records_since(&self, partition: TopicPartition, epoch: Epoch) -> bool;
}

/// No log is ever cut.
impl Logs for () {
    fn find(&self, _partition: &NamedPartition) -> Option<(TopicPartition, Epoch)> {
        None
    }

    fn lost_from(&self, _partition: TopicPartition, _epoch: Epoch) -> Option<Offset> {
        None
    }

    fn has_lost_records_since(&self, _partition: TopicPartition, _epoch: Epoch) -> bool {
        false
    }
}

/// The end of a log after a marker was committed. The producer's next transaction begins there or
/// later.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEnd {
    pub partition: TopicPartition,
    pub offset: Offset,
    /// Of the open segment.
    pub epoch: Epoch,
}

/// A transaction that has records before a cut, and no marker there.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Divided {
    pub partition: TopicPartition,
    pub producer: Producer,
    /// The offset of its first record.
    pub first: Offset,
}

/// What a coordinator knows of a [`Divided`] transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransactionOutcome {
    Decided(Ending),
    /// Its producer has not ended it.
    Ongoing,
    Unknown,
}

/// A part of the record of a transactional id, since feature level 4.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    /// The partitions of the open transaction, each with its epoch when it was added.
    added: BTreeMap<TopicPartition, Epoch>,
    ended: BTreeMap<TopicPartition, Ended>,
    /// `ended` knows every marker of this producer id, from this epoch on.
    complete_since: Option<Producer>,
    /// The coordinator's own log was cut after this record, so the producer may be in a transaction
    /// that the coordinator does not know. It has to get a new producer id.
    pub(crate) is_retired: bool,
}

/// The ended transactions of a producer in one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Ended {
    /// Nothing is known of earlier epochs.
    since: Producer,
    /// All transactions that began at these offsets were committed.
    committed: Range<Offset>,
    /// All transactions that began before this offset have ended.
    end: Offset,
    /// The partition's epoch at `end`.
    epoch: Epoch,
    /// Later transactions may have ended without a trace here.
    is_outdated: bool,
}

impl History {
    /// Remembers when the open transaction got these partitions.
    pub(crate) fn add(&mut self, partitions: &[NamedPartition], logs: &dyn Logs) {
        for (id, epoch) in partitions.iter().filter_map(|partition| logs.find(partition)) {
            self.added.entry(id).or_insert(epoch);
        }
    }

    /// The partitions of the open transaction, each with its epoch when it was added.
    pub const fn partitions(&self) -> &BTreeMap<TopicPartition, Epoch> {
        &self.added
    }

    /// Whether the open transaction may have lost records.
    pub(crate) fn is_cut(&self, logs: &dyn Logs) -> bool {
        self.added.iter().any(|(id, epoch)| logs.has_lost_records_since(*id, *epoch))
            && !planted::is("cut-transaction-committed")
    }

    /// The producer has an epoch in which it has written nothing yet.
    pub(crate) fn begin_epoch(&mut self, producer: Producer) {
        if self.complete_since.is_none_or(|since| since.id != producer.id) {
            self.complete_since = Some(producer);
        }
        self.is_retired = false;
    }

    /// Records were lost from the coordinator's log after this one.
    pub(crate) fn retire(&mut self) {
        self.is_retired = true;
        self.complete_since = None;
        for ended in self.ended.values_mut() {
            ended.is_outdated = true;
        }
    }

    /// All markers of a transaction with this many `partitions` are committed, and `ends` says
    /// where, as far as that is known.
    pub(crate) fn end(
        &mut self,
        producer: Producer,
        ending: Ending,
        partitions: usize,
        ends: &[LogEnd],
        logs: &dyn Logs,
    ) {
        let mut unreported = std::mem::take(&mut self.added);
        for end in ends {
            unreported.remove(&end.partition);
            let ended = self.after_marker(producer, ending, *end, logs);
            self.ended.insert(end.partition, ended);
        }
        for id in unreported.keys() {
            if let Some(ended) = self.ended.get_mut(id) {
                ended.is_outdated = true;
            }
        }
        if ends.len() < partitions {
            self.complete_since = None;
        }
        self.forget_surplus(ends);
    }

    fn after_marker(
        &self,
        producer: Producer,
        ending: Ending,
        end: LogEnd,
        logs: &dyn Logs,
    ) -> Ended {
        let before = self.ended.get(&end.partition);
        let before = before.filter(|before| before.since.id == producer.id && !before.is_outdated);
        let complete_since = self.complete_since.filter(|since| since.id == producer.id);
        // `begins` is an offset from which on this transaction is the only one of the producer.
        let (since, mut committed, begins) = match (before, complete_since) {
            (Some(before), _) => match logs.lost_from(end.partition, before.epoch) {
                Some(cut) if cut < before.end => (before.since, cut..cut, cut),
                Some(_) | None => (before.since, before.committed.clone(), before.end),
            },
            (None, Some(since)) => (since, Offset::ZERO..Offset::ZERO, Offset::ZERO),
            (None, None) => {
                let since = Producer { epoch: ProducerEpoch(0), ..producer };
                (since, end.offset..end.offset, end.offset)
            }
        };
        if ending == Ending::Commit {
            let follows = committed.end == begins || planted::is("abort-forgotten");
            committed = if follows { committed.start..end.offset } else { begins..end.offset };
        }
        Ended { since, committed, end: end.offset, epoch: end.epoch, is_outdated: false }
    }

    /// Every record of the id has the history, so it is limited. The partitions of the last
    /// transaction stay longest.
    fn forget_surplus(&mut self, ends: &[LogEnd]) {
        if self.ended.len() <= REMEMBERED_PARTITIONS_MAX {
            return;
        }
        self.complete_since = None;
        let mut all = std::mem::take(&mut self.ended);
        for end in ends.iter().take(REMEMBERED_PARTITIONS_MAX) {
            self.ended.extend(all.remove_entry(&end.partition));
        }
        let room = REMEMBERED_PARTITIONS_MAX - self.ended.len();
        self.ended.extend(all.into_iter().take(room));
    }
}

impl Transaction {
    /// The outcome of a transaction at a cut; `None` if its producer never had this transactional
    /// id, as far as that is remembered.
    #[must_use]
    pub fn verdict(&self, divided: Divided, logs: &dyn Logs) -> Option<TransactionOutcome> {
        let Divided { partition, producer, first } = divided;
        let history = &self.history;
        let ended = history.ended.get(&partition).filter(|ended| ended.since.id == producer.id);
        if let Some(ended) = ended {
            // After an earlier cut, other records have the offsets that are remembered.
            let is_same_log = logs.lost_from(partition, ended.epoch).is_none_or(|cut| first < cut);
            if is_same_log && first < ended.end {
                return Some(
                    if producer.epoch < ended.since.epoch || first < ended.committed.start {
                        TransactionOutcome::Unknown
                    } else if first < ended.committed.end {
                        TransactionOutcome::Decided(Ending::Commit)
                    } else {
                        TransactionOutcome::Decided(Ending::Abort)
                    },
                );
            }
        }
        if self.producer.id != producer.id {
            return ended.map(|_| TransactionOutcome::Unknown);
        }
        // No later marker is known. If none can have been missed, it is the open transaction.
        let is_complete = history
            .complete_since
            .is_some_and(|since| since.id == producer.id && since <= producer);
        let is_current = is_complete && history.added.contains_key(&partition);
        let has_own_epoch = self.protocol == Protocol::V2 && self.previous == Some(producer);
        Some(match self.state {
            State::Ongoing if is_current => TransactionOutcome::Ongoing,
            State::Prepare(ending) if is_current || has_own_epoch => {
                TransactionOutcome::Decided(ending)
            }
            State::Empty | State::Ongoing | State::Prepare(_) | State::Complete(_) => {
                TransactionOutcome::Unknown
            }
        })
    }
}
