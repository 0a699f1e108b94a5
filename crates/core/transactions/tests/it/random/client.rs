//! A producer that behaves as Kafka's clients do.

use walrus_transactions::{Protocol, TransactionError};
use walrus_types::{
    chance::Chance,
    marker::{Ending, Producer},
};

use super::message::{Batch, From, Message, PARTITIONS, Request};

/// What a producer knows about one of its transactions.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Attempt {
    /// Records that were acknowledged.
    pub(crate) records: usize,
    pub(crate) asked_to_commit: bool,
    pub(crate) committed: bool,
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Init(Option<Producer>),
    Add(usize),
    Send(usize),
    /// With whether a batch has no response, so that the sequence numbers are unknown.
    End(Ending, bool),
    Stopped,
}

#[derive(Debug)]
pub(crate) struct Client {
    from: From,
    producer: Producer,
    step: Step,
    sequences: [i32; PARTITIONS],
    attempt: usize,
    is_waiting: bool,
}

impl Client {
    pub(crate) const fn new(from: From) -> Self {
        let producer = Producer::new(-1, -1);
        let step = Step::Init(None);
        Self { from, producer, step, sequences: [0; PARTITIONS], attempt: 0, is_waiting: false }
    }

    pub(crate) const fn is_stopped(&self) -> bool {
        matches!(self.step, Step::Stopped)
    }

    /// Sends the next request, or after a while the last one again.
    pub(crate) fn act(
        &mut self,
        chance: &mut Chance,
        connection: u64,
        attempts: &mut [Attempt],
    ) -> Option<Message> {
        if self.is_waiting && !chance.one_in(12) {
            return None;
        }
        if self.is_waiting && matches!(self.step, Step::Send(_)) && chance.one_in(2) {
            self.step = Step::End(Ending::Abort, true);
        }
        self.is_waiting = true;
        self.from.connection = connection;
        let Self { from, producer, .. } = *self;
        let request = match self.step {
            Step::Stopped => return None,
            Step::Init(given) => Request::Init(given),
            Step::Add(partition) => Request::Add(producer, partition),
            Step::End(ending, _) => {
                attempts[self.attempt].asked_to_commit |= ending == Ending::Commit;
                Request::End(producer, ending)
            }
            Step::Send(partition) => {
                let value = (self.attempt, attempts[self.attempt].records);
                let sequence = self.sequences[partition];
                return Some(Message::Produce(Batch {
                    from,
                    producer,
                    partition,
                    sequence,
                    value,
                }));
            }
        };
        Some(Message::Request(from, request))
    }

    /// Takes a response, unless its connection was given up.
    pub(crate) fn receive(
        &mut self,
        chance: &mut Chance,
        to: From,
        result: Result<Option<Producer>, TransactionError>,
        attempts: &mut Vec<Attempt>,
    ) {
        if to.connection != self.from.connection || !std::mem::take(&mut self.is_waiting) {
            return;
        }
        if let Some(next) = result.ok().flatten().filter(|next| *next != self.producer) {
            self.producer = next;
            self.sequences = [0; PARTITIONS];
        }
        self.step = match (self.step, result) {
            (step, Err(TransactionError::Concurrent)) => step,
            (Step::Send(_), Err(_)) => Step::End(Ending::Abort, true),
            (Step::Add(_) | Step::End(..), Err(_)) => Step::Init(Some(self.producer)),
            (Step::Stopped, _) | (Step::Init(_), Err(_)) => Step::Stopped,
            (Step::Add(partition), Ok(_)) => Step::Send(partition),
            (Step::Send(partition), Ok(_)) => {
                self.sequences[partition] += 1;
                attempts[self.attempt].records += 1;
                let ending = Ending::of(!chance.one_in(3));
                if chance.one_in(2) { Step::End(ending, false) } else { self.next_batch(chance) }
            }
            (Step::End(_, true), Ok(_)) if self.from.protocol == Protocol::V1 => {
                Step::Init(Some(self.producer))
            }
            (step @ (Step::End(..) | Step::Init(_)), Ok(_)) => {
                if matches!(step, Step::End(Ending::Commit, _)) {
                    attempts[self.attempt].committed = true;
                }
                self.attempt = attempts.len();
                attempts.push(Attempt::default());
                self.next_batch(chance)
            }
        };
    }

    fn next_batch(&self, chance: &mut Chance) -> Step {
        let partition = chance.index(PARTITIONS);
        if self.from.protocol == Protocol::V1 {
            Step::Add(partition)
        } else {
            Step::Send(partition)
        }
    }
}
