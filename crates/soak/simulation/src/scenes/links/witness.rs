//! The clients of a journey: an idempotent producer, a transactional one, and a group's commits.
//!
//! They do not write the history, because its checker knows one log for each partition.

use std::collections::BTreeMap;

use walrus_types::chance::Chance;

use super::{
    ledger::{Fate, Ledger},
    site::{Offsets, Site},
};
use crate::{
    clients::{Committer, Error, Guarantee, Position, Producer, Transactional, commit_offsets},
    operator::act::{eventually, sleep_ms},
    outcome::{Failure, Rule},
    run::Run,
    scenario::{
        Action, Event, Topic,
        faults::Fault,
        workloads::{Isolation, TransactionProtocol},
    },
};

pub(super) const GROUP: &str = "travellers";
/// A demotion and a promotion wait this long for a transaction that was left open.
const TRANSACTION_MS: i32 = 4000;

pub(super) struct Witness<'a> {
    topic: &'a Topic,
    random: Chance,
    ledgers: BTreeMap<i32, Ledger>,
    /// The number of records that it has sent.
    sent: u64,
    /// What the group has committed last.
    pub(super) commits: Offsets,
    /// The greatest offsets that the group has ever committed.
    pub(super) highest_commits: Offsets,
    /// Whether a link can know that `commits` are the newest. It cannot with a wrong clock, or if a
    /// commit without a response may arrive after a later one.
    pub(super) are_commits_ordered: bool,
}

/// A record with its acknowledgement.
struct Acked {
    partition: i32,
    offset: i64,
    value: String,
}

impl<'a> Witness<'a> {
    pub(super) fn new(run: &Run, topic: &'a Topic) -> Self {
        let is_jump =
            |event: &Event| matches!(event.action, Action::Fault(Fault::ClockJump { .. }));
        Self {
            topic,
            random: run.world.new_random(),
            ledgers: BTreeMap::new(),
            sent: 0,
            commits: Offsets::new(),
            highest_commits: Offsets::new(),
            are_commits_ordered: !run.scenario.events.iter().any(is_jump),
        }
    }

    /// Ends some transactions, writes to each partition, and commits the offsets after that.
    pub(super) async fn work(&mut self, site: &Site) -> Result<(), Failure> {
        let what = format!("write {}", self.topic.name);
        site.in_time(&what, Box::pin(self.write(site))).await
    }

    /// Begins one more transaction, which is left open half of the time. The caller goes on at once,
    /// so that the link has not copied all of it.
    pub(super) async fn leave(&mut self, site: &Site) -> Result<(), Failure> {
        let what = format!("write {}", self.topic.name);
        let leaving = async {
            let mut producer = self.transactional(site).await?;
            if self.random.one_in(2) {
                return self.transact(&mut producer).await;
            }
            match self.fill(&mut producer).await {
                Err(why) if !why.is_fenced() => return Err(why),
                _ => producer.abandon(),
            }
            site.run.count("links: transactions left open", 1);
            Ok(())
        };
        site.in_time(&what, Box::pin(leaving)).await
    }

    /// Gives up what a failover with these cuts may lose.
    pub(super) fn fail_over(&mut self, run: &Run, stable_ends: &Offsets, cuts: &Offsets) {
        for (partition, ledger) in &mut self.ledgers {
            let lost = ledger.fail_over(stable_ends[partition], cuts[partition]);
            run.count("links: records past the cut of a failover", lost);
        }
    }

    /// Reads the topic with `read_committed`, as soon as its open transactions have ended.
    pub(super) async fn read_back(&mut self, site: &Site) -> Result<(), Failure> {
        let topic = self.topic;
        let ends = site.ends(topic, Isolation::Uncommitted).await?;
        let wanted = format!("{} has no open transaction at {}", topic.name, site.name);
        let attempt = async || site.has_reached(topic, Isolation::Committed, &ends).await;
        eventually(&site.run, Rule::Recovery, &wanted, attempt).await?;
        for (partition, ledger) in &mut self.ledgers {
            let records = site.records(topic, *partition, Isolation::Committed).await?;
            ledger.settle(&records).map_err(|why| {
                Rule::History.broken(format!("{}/{partition} at {}: {why}", topic.name, site.name))
            })?;
            site.run.count("links: records of the witness read", records.len() as u64);
        }
        Ok(())
    }

    async fn write(&mut self, site: &Site) -> Result<(), Error> {
        let mut transactional = self.transactional(site).await?;
        let mut idempotent =
            Producer::new(site.session(), &self.topic.name, Guarantee::Idempotent).await?;
        let mut positions = BTreeMap::new();
        for _ in 0..self.random.between(1, 5) {
            self.transact(&mut transactional).await?;
            for partition in 0..self.topic.partitions {
                let acked = self.send(&mut idempotent, partition).await?;
                positions.insert(partition, Position::at(acked.offset + 1));
                self.note(acked, Fate::Stored)?;
            }
            sleep_ms(self.random.below(300)).await;
        }
        self.commit(site, &positions).await
    }

    async fn commit(
        &mut self,
        site: &Site,
        positions: &BTreeMap<i32, Position>,
    ) -> Result<(), Error> {
        let mut session = site.session();
        let committer = Committer::outside(GROUP);
        let topic = self.topic;
        while let Err(why) = commit_offsets(&mut session, &committer, &topic.name, positions).await
        {
            self.are_commits_ordered &= !matches!(why, Error::Unanswered(_));
            session.back_off(why).await?;
        }
        for (partition, position) in positions {
            self.commits.insert(*partition, position.offset);
            let highest = self.highest_commits.entry(*partition).or_default();
            *highest = position.offset.max(*highest);
        }
        Ok(())
    }

    async fn transactional(&mut self, site: &Site) -> Result<Producer, Error> {
        let protocol =
            if self.random.one_in(2) { TransactionProtocol::V1 } else { TransactionProtocol::V2 };
        let settings = Transactional { id: GROUP.to_owned(), protocol, timeout_ms: TRANSACTION_MS };
        Producer::new(site.session(), &self.topic.name, Guarantee::Transactional(settings)).await
    }

    /// Commits or aborts one transaction. A fault may make it time out.
    async fn transact(&mut self, producer: &mut Producer) -> Result<(), Error> {
        let records = match self.fill(producer).await {
            Ok(records) => records,
            Err(why) if why.is_fenced() => return producer.abort().await,
            Err(why) => return Err(why),
        };
        if self.random.one_in(3) {
            return producer.abort().await;
        }
        let fate = match producer.commit().await {
            Ok(()) => Fate::Committed,
            Err(why) if why.is_fenced() => {
                producer.abort().await?;
                Fate::Unknown
            }
            Err(why) => return Err(why),
        };
        for acked in records {
            self.note(acked, fate)?;
        }
        Ok(())
    }

    /// Begins a transaction, and writes to most partitions.
    async fn fill(&mut self, producer: &mut Producer) -> Result<Vec<Acked>, Error> {
        producer.begin().await?;
        let mut records = Vec::new();
        for partition in 0..self.topic.partitions {
            for _ in 0..self.random.below(4) {
                records.push(self.send(producer, partition).await?);
            }
        }
        Ok(records)
    }

    async fn send(&mut self, producer: &mut Producer, partition: i32) -> Result<Acked, Error> {
        self.sent += 1;
        let value = format!("record {}", self.sent);
        let offset = Box::pin(producer.send(partition, None, Some(value.as_bytes()))).await?;
        Ok(Acked { partition, offset, value })
    }

    fn note(&mut self, acked: Acked, fate: Fate) -> Result<(), Error> {
        let Acked { partition, offset, value } = acked;
        let noted = self.ledgers.entry(partition).or_default().note(offset, value, fate);
        noted.map_err(|why| Error::Invalid(format!("in partition {partition}, {why}")))
    }
}
