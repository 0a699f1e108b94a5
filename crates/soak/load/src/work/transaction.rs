//! Transactions of a producer: most are committed, some are aborted, and in some the producer ends.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use rdkafka::consumer::ConsumerGroupMetadata;
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::producer::Producer as _;
use rdkafka::{ClientConfig, TopicPartitionList};
use walrus_checker::entry::{Ending, Promise};
use walrus_playbook::counts;
use walrus_playbook::spec::Transactions;

use super::shared::{ASK_AGAIN, Work};
use super::writer::Writer;

/// Timeout of one call of librdkafka, which is repeated until the workload ends.
const CALL_MAX: Duration = Duration::from_secs(8);
/// After one death in this many the successor has another transactional id, so that the transaction
/// stays open until its timeout.
const NEW_ID_EVERY: u64 = 10;
const MILLION: u64 = 1_000_000;

/// One transactional producer after the other.
pub(super) struct Transactor {
    work: Arc<Work>,
    config: ClientConfig,
    number: u32,
    turns: Turns,
}

/// What is left of a producer after a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ended {
    Committed,
    /// The producer can begin the next one.
    Aborted,
    /// The producer must be replaced. Its successor ends the transaction.
    Dead,
}

impl Transactor {
    pub(super) fn new(
        work: &Arc<Work>,
        mut config: ClientConfig,
        plan: Transactions,
        number: u32,
    ) -> Self {
        // librdkafka then uses the timeout of the transaction.
        config.remove("message.timeout.ms");
        Self { work: Arc::clone(work), config, number, turns: Turns::new(plan) }
    }

    /// A producer that has fenced its predecessor. `None`: the workload ends.
    pub(super) fn writer(&mut self, topic: (&str, i32)) -> Result<Option<Writer>> {
        let generation = (self.turns.deaths + NEW_ID_EVERY - 2) / NEW_ID_EVERY;
        let id = format!("{}-{}-{generation}", self.work.name, self.number);
        self.config.set("transactional.id", id);
        while !self.work.ending.has_begun() {
            let writer = Writer::start(&self.work, &self.config, topic, Promise::Once)?;
            if self.call(|| writer.producer().init_transactions(CALL_MAX)).is_ok() {
                return Ok(Some(writer));
            }
            self.work.ending.wait(ASK_AGAIN);
        }
        Ok(None)
    }

    /// Ends the transaction of a writer. `offsets` are committed in it.
    pub(super) fn end(
        &mut self,
        writer: &mut Writer,
        offsets: Option<(&TopicPartitionList, &ConsumerGroupMetadata)>,
    ) -> Ended {
        let wanted = self.turns.next();
        let producer = writer.producer();
        // Records of an aborted transaction only test something if they are in the log.
        let mut done = self.call(|| producer.flush(CALL_MAX));
        if let Some((offsets, group)) = offsets {
            let send = || producer.send_offsets_to_transaction(offsets, group, CALL_MAX);
            done = done.and_then(|()| self.call(send));
        }
        let mut ending = Ending::Aborted;
        if wanted == Ended::Committed && done.is_ok() && writer.has_sent_all() {
            writer.committing();
            let done = self.call(|| producer.commit_transaction(CALL_MAX));
            ending = if done.is_ok() { Ending::Committed } else { Ending::Unknown };
        }
        let (ended, count) = match (ending, wanted) {
            (Ending::Committed, _) => (Ended::Committed, Some(counts::COMMITTED_TRANSACTIONS)),
            (_, Ended::Dead) => (Ended::Dead, done.is_ok().then_some(counts::DEATHS)),
            _ if self.call(|| producer.abort_transaction(CALL_MAX)).is_ok() => {
                (Ended::Aborted, Some(counts::ABORTED_TRANSACTIONS))
            }
            _ => (Ended::Dead, None),
        };
        writer.ended(ending);
        if let Some(count) = count {
            self.work.tally.count(count, 1);
        }
        ended
    }

    /// Repeats a call while librdkafka allows that.
    fn call(&self, mut call: impl FnMut() -> KafkaResult<()>) -> KafkaResult<()> {
        loop {
            let Err(why) = call() else { return Ok(()) };
            self.work.log(&why);
            let is_retriable = match &why {
                KafkaError::Transaction(error) => error.is_retriable(),
                other => matches!(other, KafkaError::Flush(_)),
            };
            if !is_retriable || self.work.ending.has_begun() {
                return Err(why);
            }
            self.work.ending.wait(ASK_AGAIN);
        }
    }
}

/// How the transactions end, in even intervals, so that a short time has each kind.
#[derive(Debug)]
struct Turns {
    plan: Transactions,
    /// The millionths of an abort that are due.
    aborts_due: u64,
    /// The millionths of a death that are due.
    deaths_due: u64,
    deaths: u64,
}

impl Turns {
    const fn new(plan: Transactions) -> Self {
        Self { plan, aborts_due: 0, deaths_due: 0, deaths: 0 }
    }

    const fn next(&mut self) -> Ended {
        self.aborts_due += self.plan.aborts_per_million;
        self.deaths_due += self.plan.deaths_per_million;
        if self.deaths_due >= MILLION {
            self.deaths_due -= MILLION;
            self.deaths += 1;
            Ended::Dead
        } else if self.aborts_due >= MILLION {
            self.aborts_due -= MILLION;
            Ended::Aborted
        } else {
            Ended::Committed
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transactions_end_by_their_shares() {
        for (aborts, deaths, expected) in
            [(0, 0, "CCCCCCCC"), (250_000, 0, "CCCACCCA"), (250_000, 250_000, "CCCDACCD")]
        {
            let mut turns = Turns::new(Transactions {
                lasts: Duration::from_secs(1),
                aborts_per_million: aborts,
                deaths_per_million: deaths,
            });
            let ends = (0..8).map(|_| format!("{:?}", turns.next()).remove(0));
            assert_eq!(ends.collect::<String>(), expected);
        }
    }
}
