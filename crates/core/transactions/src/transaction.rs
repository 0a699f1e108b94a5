//! One transactional id, and Kafka's rules for its requests.
//!
//! Each rule returns the next state and changes nothing, so a refusal leaves no trace.

use std::collections::BTreeSet;

use walrus_types::{
    ProducerEpoch, ProducerId, TimestampMs,
    marker::{Ending, Producer},
    planted,
};

use crate::{
    connections::RecordedConnection, errors::TransactionError, history::History,
    limits::PARTITIONS_MAX,
};

/// Only markers have this epoch. A producer gets a new id instead.
const EPOCH_SPENT: ProducerEpoch = ProducerEpoch(i16::MAX);

/// A partition by the name of its topic, as Kafka's records have it.
pub type NamedPartition = (String, i32);

/// The rules by which a producer ends its transactions (`transaction.version`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    /// One epoch for all transactions of a producer.
    V1,
    /// Each transaction has an epoch of its own (KIP-890).
    V2,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// The producer has not begun a transaction.
    Empty,
    Ongoing,
    /// The result is decided, and markers are being written.
    Prepare(Ending),
    /// All markers are committed.
    Complete(Ending),
}

impl State {
    /// Kafka's names of all states, by their number in a record. The last two never occur here.
    pub const NAMES: [&str; 8] = [
        "Empty",
        "Ongoing",
        "PrepareCommit",
        "PrepareAbort",
        "CompleteCommit",
        "CompleteAbort",
        "Dead",
        "PrepareEpochFence",
    ];

    pub(crate) const ALL: [Self; 6] = [
        Self::Empty,
        Self::Ongoing,
        Self::Prepare(Ending::Commit),
        Self::Prepare(Ending::Abort),
        Self::Complete(Ending::Commit),
        Self::Complete(Ending::Abort),
    ];

    pub(crate) fn number(self) -> u8 {
        let found = (0..).zip(Self::ALL).find(|(_, state)| *state == self);
        found.expect("ALL has every state").0
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        Self::NAMES[usize::from(self.number())]
    }

    /// Whether partitions may have records of the transaction and no marker.
    #[must_use]
    pub const fn is_open(self) -> bool {
        matches!(self, Self::Ongoing | Self::Prepare(_))
    }
}

/// The state of a transactional id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transaction {
    pub producer: Producer,
    /// The producer before its epoch was raised, if it may not know that yet. Its retry gets
    /// `producer`. A producer that a successor has fenced is not kept here.
    pub previous: Option<Producer>,
    /// The producer id after this transaction, whose markers have the last epoch.
    pub next_id: Option<ProducerId>,
    pub timeout_ms: u32,
    pub state: State,
    pub partitions: BTreeSet<NamedPartition>,
    pub updated_at: TimestampMs,
    /// When the last transaction began. It rises with each one, so it is also its number.
    pub started_at: TimestampMs,
    /// How the last transaction was ended.
    pub protocol: Protocol,
    /// The connection on which `producer` asked for the last change.
    pub connection: Option<RecordedConnection>,
    pub history: History,
}

type Next = Result<Transaction, TransactionError>;

impl Transaction {
    /// A transactional id begins with epoch 0. Flink finds unused ids by that.
    pub(crate) fn new(id: ProducerId, timeout_ms: u32) -> Self {
        Self {
            producer: Producer { id, epoch: ProducerEpoch(0) },
            previous: None,
            next_id: None,
            timeout_ms,
            state: State::Empty,
            partitions: BTreeSet::new(),
            updated_at: TimestampMs::NONE,
            started_at: TimestampMs::NONE,
            protocol: Protocol::V1,
            connection: None,
            history: History::default(),
        }
    }

    /// The id and epoch for the producer's next transaction.
    #[must_use]
    pub fn next_producer(&self) -> Producer {
        self.next_id.map_or(self.producer, |id| Producer { id, epoch: ProducerEpoch(0) })
    }

    /// InitProducerId. `given` is set by a producer that recovers from an error (KIP-360). An open
    /// transaction is aborted first: the result is then in the state `Prepare`.
    pub(crate) fn init(
        &self,
        given: Option<Producer>,
        timeout_ms: u32,
        unused: Option<ProducerId>,
    ) -> Next {
        if self.history.is_retired && !self.state.is_open() {
            return self.with_new_id(timeout_ms, unused);
        }
        let is_retry = given.is_some() && given == self.previous;
        if self.history.is_retired {
            return Err(TransactionError::Concurrent);
        }
        if !is_retry && given.is_some_and(|given| given != self.next_producer()) {
            return Err(TransactionError::Fenced);
        }
        match self.state {
            State::Prepare(_) => Err(TransactionError::Concurrent),
            State::Ongoing if is_retry => Err(TransactionError::Fenced),
            State::Ongoing => Ok(self.fenced(given)),
            State::Empty | State::Complete(_) if is_retry => self.clone().usable(unused),
            State::Empty | State::Complete(_) => {
                Self { timeout_ms, state: State::Empty, ..self.raised(given) }.usable(unused)
            }
        }
    }

    /// The id as if it had expired. Partitions may still ask for the outcomes of its history.
    fn with_new_id(&self, timeout_ms: u32, unused: Option<ProducerId>) -> Next {
        let new = Self::new(unused.ok_or(TransactionError::NeedsProducerId)?, timeout_ms);
        Ok(Self { started_at: self.started_at, history: self.history.clone(), ..new })
    }

    /// The state of an id whose later records may be lost. Its producer cannot commit any more,
    /// because the coordinator may not know all partitions of its transaction. A decided commit is
    /// not continued either: its markers could end a later transaction of the same producer.
    pub(crate) fn retired(mut self) -> Self {
        self.history.retire();
        match self.state {
            State::Ongoing | State::Prepare(Ending::Commit) => self.fenced(None),
            State::Empty | State::Prepare(Ending::Abort) | State::Complete(_) => self,
        }
    }

    /// Aborts the open transaction and takes its epoch from the producer.
    pub(crate) fn fenced(&self, may_recover: Option<Producer>) -> Self {
        let next =
            if planted::is("fence-keeps-epoch") { self.clone() } else { self.raised(may_recover) };
        Self { state: State::Prepare(Ending::Abort), ..next }
    }

    fn raised(&self, previous: Option<Producer>) -> Self {
        let epoch = ProducerEpoch(self.producer.epoch.0.saturating_add(1));
        let producer = Producer { epoch, ..self.producer };
        Self { producer, previous, connection: None, ..self.clone() }
    }

    /// Replaces a producer id whose epochs are spent.
    fn usable(mut self, unused: Option<ProducerId>) -> Next {
        if self.producer.epoch == EPOCH_SPENT {
            self.next_id = Some(unused.ok_or(TransactionError::NeedsProducerId)?);
            if !self.state.is_open() {
                self.producer = self.next_producer();
                self.next_id = None;
            }
        }
        Ok(self)
    }

    /// Checks that `given` may use the current or the next transaction.
    pub(crate) fn check_current(&self, given: Producer) -> Result<(), TransactionError> {
        let current = self.next_producer();
        let known = [Some(current), Some(self.producer), self.previous];
        let is_known = known.into_iter().flatten().any(|known| known.id == given.id);
        if !is_known || self.history.is_retired {
            return Err(TransactionError::UnknownProducer);
        }
        if given != current || given.epoch == EPOCH_SPENT {
            return Err(TransactionError::Fenced);
        }
        Ok(())
    }

    /// Adds partitions, and begins a transaction if none is open.
    pub(crate) fn add(&self, given: Producer, new: &[NamedPartition], now: TimestampMs) -> Next {
        self.check_current(given)?;
        let mut next = self.clone();
        match self.state {
            State::Prepare(_) => return Err(TransactionError::Concurrent),
            State::Ongoing => {}
            State::Empty | State::Complete(_) => {
                next.state = State::Ongoing;
                next.started_at = now.max(TimestampMs(self.started_at.0.saturating_add(1)));
            }
        }
        next.partitions.extend(new.iter().cloned());
        if next.partitions.len() > PARTITIONS_MAX {
            return Err(TransactionError::TooManyPartitions);
        }
        Ok(next)
    }

    /// Whether the open transaction of `given` has this partition.
    pub(crate) fn includes(&self, partition: &NamedPartition) -> bool {
        self.state == State::Ongoing && self.partitions.contains(partition)
    }

    /// EndTxn of a producer that keeps its epoch.
    pub(crate) fn end_v1(&self, given: Producer, ending: Ending) -> Next {
        self.check_current(given)?;
        match self.state {
            State::Ongoing => {
                Ok(Self { state: State::Prepare(ending), protocol: Protocol::V1, ..self.clone() })
            }
            State::Prepare(decided) if decided == ending => Err(TransactionError::Concurrent),
            State::Complete(decided) if decided == ending => Ok(self.clone()),
            State::Empty | State::Prepare(_) | State::Complete(_) => {
                Err(TransactionError::InvalidState)
            }
        }
    }

    /// EndTxn of a producer that gets a new epoch. It may abort without an open transaction,
    /// because it cannot know whether one of its batches has begun one.
    pub(crate) fn end_v2(
        &self,
        given: Producer,
        ending: Ending,
        unused: Option<ProducerId>,
    ) -> Next {
        if Some(given) == self.previous {
            return match self.state {
                State::Empty | State::Ongoing => Err(TransactionError::Fenced),
                State::Prepare(decided) if decided == ending => Err(TransactionError::Concurrent),
                State::Complete(decided) if decided == ending => self.clone().usable(unused),
                // The coordinator has aborted it, for example at its timeout. Kafka Streams recovers
                // from being fenced, but an invalid state ends its thread (KAFKA-20785).
                State::Prepare(Ending::Abort) | State::Complete(Ending::Abort) => {
                    Err(TransactionError::Fenced)
                }
                State::Prepare(Ending::Commit) | State::Complete(Ending::Commit) => {
                    Err(TransactionError::InvalidState)
                }
            };
        }
        self.check_current(given)?;
        match (self.state, ending) {
            (State::Prepare(_), _) => Err(TransactionError::Concurrent),
            (State::Empty | State::Complete(_), Ending::Commit) => {
                Err(TransactionError::InvalidState)
            }
            (State::Ongoing, _) | (State::Empty | State::Complete(_), Ending::Abort) => {
                let state = State::Prepare(ending);
                let protocol = Protocol::V2;
                Self { state, protocol, ..self.raised(Some(given)) }.usable(unused)
            }
        }
    }

    /// All markers are committed.
    pub(crate) fn completed(&self, ending: Ending) -> Self {
        Self {
            producer: self.next_producer(),
            next_id: None,
            state: State::Complete(ending),
            partitions: BTreeSet::new(),
            history: self.history.clone(),
            ..*self
        }
    }

    /// Asserts that `next` may follow this state. The rules are in `docs/internals/transactions.md`.
    pub(crate) fn check_step(&self, next: &Self) {
        let from = self.state;
        let to = next.state;
        let is_allowed = match (from, to) {
            // A decision is final, and its markers come before anything else.
            (State::Prepare(ending), _) => to == State::Complete(ending),
            (State::Ongoing, _) => to.is_open(),
            (_, State::Prepare(ending)) => ending == Ending::Abort,
            (_, State::Complete(_)) => from == to,
            (_, State::Empty | State::Ongoing) => true,
        };
        assert!(is_allowed, "a transaction goes from {from:?} to {to:?}");
        let old = self.producer;
        let new = next.producer;
        assert!(old.id != new.id || old.epoch <= new.epoch, "{new:?} follows {old:?}");
        assert!(self.started_at <= next.started_at, "the number of the transaction falls");
        if from == State::Ongoing {
            assert_eq!(self.started_at, next.started_at, "an open transaction changes its number");
            assert!(self.partitions.is_subset(&next.partitions), "a partition would get no marker");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::panic::catch_unwind;

    use super::*;

    #[test]
    fn a_step_that_breaks_a_rule_stops_the_coordinator() {
        let new = Transaction::new(ProducerId(1), 1_000);
        let open = new.add(new.producer, &[("t".into(), 0)], TimestampMs(5)).unwrap();
        let aborted = open.fenced(None);
        let done = aborted.completed(Ending::Abort);
        for (what, from, to, holds) in [
            ("decided", &open, aborted.clone(), true),
            ("completed", &aborted, done.clone(), true),
            ("the other result", &aborted, aborted.completed(Ending::Commit), false),
            ("no markers", &open, Transaction { state: done.state, ..open.clone() }, false),
            ("an older epoch", &done, open.clone(), false),
            (
                "a lower number",
                &done,
                Transaction { started_at: TimestampMs(4), ..done.clone() },
                false,
            ),
            (
                "a partition less",
                &open,
                Transaction { partitions: [].into(), ..open.clone() },
                false,
            ),
        ] {
            assert_eq!(catch_unwind(|| from.check_step(&to)).is_ok(), holds, "{what}");
        }
    }
}
