//! The clients of one topic: an idempotent producer, a transactional one, and a group's commits.
//!
//! The history of a run allows only one log for each partition, but here each site has one. So the
//! checker gets a separate history for each read of a site.

use std::collections::BTreeMap;

use walrus_types::{TimestampMs, chance::Chance};

use super::{
    link::Link,
    site::{Offsets, Site},
};
use crate::{
    clients::{
        Committer, Error, Guarantee, Position, Producer, Record, Transactional, commit_offsets,
    },
    operator::act::{eventually, sleep_ms},
    outcome::{Failure, Rule},
    run::Run,
    scenario::{
        Topic,
        workloads::{Isolation, TransactionProtocol},
    },
    scenes::ledger::{Ledger, Outcome, PartitionRead, Written},
};

pub(super) const GROUP: &str = "travellers";
/// A demotion and a promotion wait this long for a transaction that was left open.
const TRANSACTION_MS: i32 = 4000;

/// A compacted topic has so few keys that most records replace one.
const KEYS: u64 = 3;
/// The number of old records in each partition.
const HISTORY_RECORDS: u64 = 3;

#[derive(Clone)]
pub(super) struct Witness<'a> {
    pub(super) topic: &'a Topic,
    random: Chance,
    /// It lacks the records of transactions for which no commit was requested.
    pub(super) ledger: Ledger,
    /// The number of records that it has sent.
    sent: u64,
    /// What the group has committed last.
    pub(super) commits: Offsets,
    /// The greatest offsets that the group has ever committed.
    pub(super) highest_commits: Offsets,
    /// Whether a link can know that `commits` are the newest. It cannot with a wrong clock, or if a
    /// commit without a response may arrive after a later one.
    pub(super) are_commits_ordered: bool,
    /// With an id, values are Avro strings in the format of Confluent's serializers.
    pub(super) schema_id: Option<i32>,
    /// By the number of a cluster: the offsets before which it need not have any record.
    starts: BTreeMap<u8, Offsets>,
}

impl<'a> Witness<'a> {
    pub(super) fn new(run: &Run, topic: &'a Topic) -> Self {
        Self {
            topic,
            random: run.world.new_random(),
            ledger: Ledger::new(topic.is_compacted()),
            sent: 0,
            commits: Offsets::new(),
            highest_commits: Offsets::new(),
            are_commits_ordered: !run.scenario.has_clock_jump(),
            schema_id: None,
            starts: BTreeMap::new(),
        }
    }

    /// Writes records with an old timestamp, whose keys no later record has.
    pub(super) async fn write_history(
        &mut self,
        site: &Site,
        timestamp: TimestampMs,
    ) -> Result<(), Failure> {
        let topic = self.topic;
        let writing = async {
            let mut producer =
                Producer::new(site.session(), &topic.name, Guarantee::Idempotent).await?;
            for partition in 0..topic.partitions {
                for number in 0..HISTORY_RECORDS {
                    let key = Some(format!("old key {number}"));
                    let record = self.draft(site, partition, key);
                    let key = record.key.as_deref();
                    let sending = producer.send_at(partition, key, Some(&record.value), timestamp);
                    let offset = Box::pin(sending).await?;
                    self.ledger.add(Written { offset, ..record });
                }
            }
            Ok(())
        };
        site.in_time(&format!("write {}", topic.name), Box::pin(writing)).await
    }

    /// From now on, this site need not have the records before these offsets.
    pub(super) fn release(&mut self, site: &Site, offsets: &Offsets) {
        let starts = self.starts.entry(site.cluster.number).or_default();
        for (partition, offset) in offsets {
            let start = starts.entry(*partition).or_default();
            *start = (*offset).max(*start);
        }
    }

    /// Waits until the cluster of the link has the last commit of the group.
    pub(super) async fn await_commits(&self, link: &Link) -> Result<(), Failure> {
        if !self.are_commits_ordered {
            return Ok(());
        }
        // After a failback the destination may still have a greater offset from before the rewind.
        let attempt = async || {
            let found = link.here.commits(GROUP, self.topic).await;
            let found = found.map_err(|failure| failure.what)?;
            if found == self.commits {
                return Ok(());
            }
            Err(format!("it has {found:?}, and not {:?}", self.commits))
        };
        link.until(&format!("it has copied the offsets of {GROUP}"), attempt).await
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
                return self.transact(site, &mut producer).await;
            }
            match self.fill(site, &mut producer).await {
                Err(why) if !why.is_fenced() => return Err(why),
                _ => producer.abandon(),
            }
            site.run.count("links: transactions left open", 1);
            Ok(())
        };
        site.in_time(&what, Box::pin(leaving)).await
    }

    /// A witness for the site that a failover leaves behind, which writes other records.
    pub(super) fn left_behind(&self, run: &Run) -> Self {
        const APART: u64 = 1_000_000;
        Self { random: run.world.new_random(), sent: self.sent + APART, ..self.clone() }
    }

    /// Gives up what a failover with these cuts may lose.
    pub(super) fn fail_over(
        &mut self,
        run: &Run,
        stable_ends: &Offsets,
        cuts: &Offsets,
    ) -> Result<(), Failure> {
        // After the cut, the checker would not notice an offset past it that two records have got.
        self.ledger.judge(&self.topic.name, &[])?;
        for partition in 0..self.topic.partitions {
            let lost = self.ledger.fail_over(partition, stable_ends[&partition], cuts[&partition]);
            run.count("links: records past the cut of a failover", lost);
        }
        Ok(())
    }

    /// Reads the topic with `read_committed`, as soon as its open transactions have ended.
    /// Returns the records, if they are those that the site must have.
    pub(super) async fn read_back(&mut self, site: &Site) -> Result<Vec<Record>, Failure> {
        let topic = self.topic;
        let ends = site.ends(topic, Isolation::Uncommitted).await?;
        let wanted = format!("{} has no open transaction at {}", topic.name, site.name);
        let attempt = async || site.has_reached(topic, Isolation::Committed, &ends).await;
        eventually(&site.run, Rule::Recovery, &wanted, attempt).await?;
        let starts = self.starts.get(&site.cluster.number);
        let mut reads = Vec::new();
        for partition in 0..topic.partitions {
            let start = starts.and_then(|starts| starts.get(&partition)).copied().unwrap_or(0);
            let records = site.records(topic, partition, Isolation::Committed).await?;
            site.run.count("links: records of the witness read", records.len() as u64);
            reads.push(PartitionRead { partition, records, start, stable_end: None });
        }
        self.ledger.settle(&format!("{} at {}", topic.name, site.name), &reads)?;
        Ok(reads.into_iter().flat_map(|read| read.records).collect())
    }

    async fn write(&mut self, site: &Site) -> Result<(), Error> {
        let mut transactional = self.transactional(site).await?;
        let mut idempotent =
            Producer::new(site.session(), &self.topic.name, Guarantee::Idempotent).await?;
        let mut positions = BTreeMap::new();
        for _ in 0..self.random.between(1, 5) {
            self.transact(site, &mut transactional).await?;
            for partition in 0..self.topic.partitions {
                let record = self.send(site, &mut idempotent, partition).await?;
                positions.insert(partition, Position::at(record.offset + 1));
                self.ledger.add(record);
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
    async fn transact(&mut self, site: &Site, producer: &mut Producer) -> Result<(), Error> {
        let records = match self.fill(site, producer).await {
            Ok(records) => records,
            Err(why) if why.is_fenced() => return producer.abort().await,
            Err(why) => return Err(why),
        };
        if self.random.one_in(3) {
            return producer.abort().await;
        }
        let outcome = match producer.commit().await {
            Ok(()) => Outcome::Committed,
            Err(why) if why.is_fenced() => {
                producer.abort().await?;
                Outcome::Unknown
            }
            Err(why) => return Err(why),
        };
        // A failover decides each partition alone, so each has its own transaction in the ledger.
        let mut transactions = BTreeMap::new();
        for record in records {
            let transaction =
                *transactions.entry(record.partition).or_insert_with(|| self.ledger.begin());
            self.ledger.add(Written { transaction: Some(transaction), ..record });
            self.ledger.end(transaction, outcome);
        }
        Ok(())
    }

    /// Begins a transaction, and writes to most partitions.
    async fn fill(&mut self, site: &Site, producer: &mut Producer) -> Result<Vec<Written>, Error> {
        producer.begin().await?;
        let mut records = Vec::new();
        for partition in 0..self.topic.partitions {
            for _ in 0..self.random.below(4) {
                records.push(self.send(site, producer, partition).await?);
            }
        }
        Ok(records)
    }

    async fn send(
        &mut self,
        site: &Site,
        producer: &mut Producer,
        partition: i32,
    ) -> Result<Written, Error> {
        let mut key = None;
        if self.topic.is_compacted() {
            key = Some(format!("key {}", self.random.below(KEYS)));
        }
        let record = self.draft(site, partition, key);
        let sending = producer.send(partition, record.key.as_deref(), Some(&record.value));
        let offset = Box::pin(sending).await?;
        Ok(Written { offset, ..record })
    }

    /// A record without its offset.
    fn draft(&mut self, site: &Site, partition: i32, key: Option<String>) -> Written {
        self.sent += 1;
        let text = format!("record {}", self.sent);
        let mut value = Vec::new();
        if let Some(id) = self.schema_id {
            value.push(0);
            value.extend(id.to_be_bytes());
            // Avro doubles the length of a string.
            value.push(u8::try_from(2 * text.len()).expect("the text is short"));
        }
        value.extend(text.bytes());
        let drafted_at = site.run.now();
        Written { partition, offset: -1, key, value, transaction: None, drafted_at }
    }
}
