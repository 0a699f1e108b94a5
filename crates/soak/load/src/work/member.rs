//! Members of a consumer group that join, read, commit and leave.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::consumer::{
    BaseConsumer, CommitMode, Consumer as _, ConsumerContext, RebalanceProtocol,
};
use rdkafka::error::KafkaResult;
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use rdkafka::types::RDKafkaRespErr;
use rdkafka::{ClientConfig, ClientContext, Statistics};
use walrus_playbook::spec::Consume;

use super::consume::{Polled, bounds, poll};
use super::copy::Copier;
use super::followers::{self, Followers};
use super::reader::Reader;
use super::shared::{ASK_AGAIN, METADATA_TIMEOUT, Work};

/// How often a member commits what it has read.
pub(super) const COMMIT_EVERY: Duration = Duration::from_millis(500);

/// Runs one member after the other, each until it has to leave.
pub(super) fn run(work: &Arc<Work>, consume: &Consume, group: &str, number: u32) -> Result<()> {
    let config = config(work, consume, group)?;
    let mut copier = None;
    if let Some(copy) = &consume.copy {
        copier = Copier::start(work, consume, copy, number)?;
    }
    let commit_every = consume.copy.as_ref().map_or(COMMIT_EVERY, |copy| copy.transactions.lasts);
    let began = Instant::now();
    let mut left = 0;
    while !work.ending.has_begun() {
        let leaves_at =
            consume.churn.map(|every| began + stays(every, number, consume.clients, left));
        let reader = Arc::new(Reader::of(work, consume));
        let membership = Membership {
            work: Arc::clone(work),
            topic: consume.topic.clone(),
            reader: Arc::clone(&reader),
            followers: Followers::new(work),
            is_joining: AtomicBool::new(true),
            to_copy: copier.is_some().then(Mutex::default),
        };
        let consumer: BaseConsumer<Membership> = config.create_with_context(membership)?;
        consumer.subscribe(&[&consume.topic])?;
        if let Err(why) = read_and_commit(&consumer, copier.as_mut(), commit_every, leaves_at) {
            work.log(&format_args!("{why:#}"));
            work.ending.wait(ASK_AGAIN);
        }
        // This leaves the group and revokes the partitions.
        drop(consumer);
        for partition in reader.next_offsets().into_keys() {
            reader.stops(partition);
        }
        left += 1;
    }
    Ok(())
}

/// Works until the member has to leave. With a copier its commits are transactions. After an error
/// the consumer cannot be used any more.
fn read_and_commit(
    consumer: &BaseConsumer<Membership>,
    mut copier: Option<&mut Copier>,
    commit_every: Duration,
    leaves_at: Option<Instant>,
) -> Result<()> {
    let membership = consumer.context();
    let mut committed_at = Instant::now();
    while !membership.has_to_leave(leaves_at) {
        membership.poll(consumer)?;
        if committed_at.elapsed() >= commit_every {
            match &mut copier {
                Some(copier) => membership.copy(consumer, copier)?,
                None => membership.commit(consumer),
            }
            committed_at = Instant::now();
        }
    }
    Ok(())
}

/// When a member leaves next, since the start of the workload. The members take turns: one leaves
/// after each `every`.
pub(super) fn stays(every: Duration, number: u32, clients: u32, left: u32) -> Duration {
    every.saturating_mul(left.saturating_mul(clients).saturating_add(number).saturating_add(1))
}

fn config(work: &Work, consume: &Consume, group: &str) -> Result<ClientConfig> {
    let mut config = work.cluster.with(&consume.client_config).member(group)?;
    // With another policy librdkafka goes to the end of a truncated log by itself.
    let reset = consume.client_config.get("auto.offset.reset").map_or("error", String::as_str);
    config.set("enable.auto.commit", "false").set("auto.offset.reset", reset);
    followers::watch(&mut config);
    Ok(config)
}

/// Handles rebalances of one member, on the thread that polls.
struct Membership {
    work: Arc<Work>,
    topic: String,
    reader: Arc<Reader>,
    followers: Followers,
    /// Whether it waits for an assignment.
    is_joining: AtomicBool,
    /// If the member copies: partitions and offsets of the records for its next transaction.
    to_copy: Option<Mutex<Vec<(i32, i64)>>>,
}

impl Membership {
    fn has_to_leave(&self, leaves_at: Option<Instant>) -> bool {
        if self.work.ending.has_begun() {
            return true;
        }
        // A member that leaves while it joins stays in the group until its session ends. If each
        // did, no rebalance would ever complete.
        !self.is_joining.load(Ordering::Relaxed) && leaves_at.is_some_and(|at| Instant::now() >= at)
    }

    fn records_to_copy(&self) -> Option<MutexGuard<'_, Vec<(i32, i64)>>> {
        Some(self.to_copy.as_ref()?.lock().expect("nothing panics with the records in hand"))
    }

    fn poll(&self, consumer: &BaseConsumer<Self>) -> Result<()> {
        if let Polled::Record(p, offset) = poll(&self.work, consumer, &self.topic, &self.reader)?
            && let Some(mut records) = self.records_to_copy()
        {
            records.push((p, offset));
        }
        Ok(())
    }

    /// Copies what was received since the last transaction. No rebalance comes between, because
    /// the member does not poll meanwhile.
    fn copy(&self, consumer: &BaseConsumer<Self>, copier: &mut Copier) -> Result<()> {
        let records = self.records_to_copy().map(|mut all| std::mem::take(&mut *all));
        let Some(records) = records.filter(|records| !records.is_empty()) else { return Ok(()) };
        let group = consumer.group_metadata().context("the consumer has no group")?;
        if copier.copy(&records, &self.reader, &group)? {
            return Ok(());
        }
        // The transaction may not have committed, so the member returns to its group's offsets.
        let mut copied = TopicPartitionList::new();
        for partition in records.iter().map(|(p, _)| *p).collect::<BTreeSet<_>>() {
            copied.add_partition(&self.topic, partition);
        }
        let positions =
            self.positions(consumer, &copied).context("the member lost its partitions")?;
        for (partition, position) in positions {
            consumer.seek(&self.topic, partition, Offset::Offset(position), METADATA_TIMEOUT)?;
            self.reader.starts(partition, position);
        }
        Ok(())
    }

    /// Commits all consumed records and waits for the result. Several commits in flight would have
    /// no defined order: librdkafka stores some while the coordinator is unavailable, and sends
    /// them after newer ones.
    fn commit(&self, consumer: &BaseConsumer<Self>) {
        let offsets = self.reader.next_offsets();
        let mut next = TopicPartitionList::new();
        for (&partition, &offset) in &offsets {
            let added = next.add_partition_offset(&self.topic, partition, Offset::Offset(offset));
            debug_assert!(added.is_ok(), "an offset of a record is one");
        }
        // After a failure the next commit, or the next member, continues at the last committed
        // offset.
        if !offsets.is_empty() && consumer.commit(&next, CommitMode::Sync).is_ok() {
            for (partition, offset) in offsets {
                self.reader.committed(partition, offset);
            }
        }
    }

    /// The offsets at which the group continues. Retries while the partitions belong to this
    /// member.
    fn positions(
        &self,
        consumer: &BaseConsumer<Self>,
        given: &TopicPartitionList,
    ) -> Option<Vec<(i32, i64)>> {
        let (committed, asked_us) = loop {
            if self.work.ending.has_begun() || consumer.assignment_lost() {
                return None;
            }
            let asked_us = self.work.clock.now_us();
            let committed = consumer.committed_offsets(given.clone(), METADATA_TIMEOUT);
            if let Ok(committed) = committed
                && committed.elements().iter().all(|element| element.error().is_ok())
            {
                break (committed, asked_us);
            }
            self.work.ending.wait(ASK_AGAIN);
        };
        let mut positions = Vec::with_capacity(committed.count());
        for element in committed.elements() {
            let partition = element.partition();
            let committed = match element.offset() {
                Offset::Offset(offset) => Some(offset),
                _ => None,
            };
            self.reader.fetched(partition, committed, asked_us);
            let position = match committed {
                Some(offset) => offset,
                None => {
                    let (log_start, _) = bounds(&self.work, consumer, partition, &self.reader)?;
                    log_start
                }
            };
            positions.push((partition, position));
        }
        Some(positions)
    }

    /// Drops positions and uncopied records of these partitions. An eager rebalance concerns all.
    fn forget(&self, consumer: &BaseConsumer<Self>, named: &TopicPartitionList) {
        let is_cooperative =
            matches!(consumer.rebalance_protocol(), RebalanceProtocol::Cooperative);
        let stays = |p: i32| is_cooperative && named.find_partition(&self.topic, p).is_none();
        if let Some(mut all) = self.records_to_copy() {
            all.retain(|(p, _)| stays(*p));
        }
        for partition in self.reader.next_offsets().into_keys().filter(|p| !stays(*p)) {
            self.reader.stops(partition);
        }
    }

    fn assign(
        &self,
        consumer: &BaseConsumer<Self>,
        given: &mut TopicPartitionList,
    ) -> KafkaResult<()> {
        // librdkafka may report an assignment without a revocation before it.
        self.forget(consumer, given);
        let Some(positions) = self.positions(consumer, given) else {
            return match consumer.rebalance_protocol() {
                RebalanceProtocol::Cooperative => {
                    consumer.incremental_assign(&TopicPartitionList::new())
                }
                RebalanceProtocol::Eager | RebalanceProtocol::None => consumer.unassign(),
            };
        };
        for &(partition, position) in &positions {
            given.set_partition_offset(&self.topic, partition, Offset::Offset(position))?;
        }
        match consumer.rebalance_protocol() {
            RebalanceProtocol::Cooperative => consumer.incremental_assign(given)?,
            RebalanceProtocol::Eager | RebalanceProtocol::None => consumer.assign(given)?,
        }
        for (partition, position) in positions {
            self.reader.starts(partition, position);
        }
        Ok(())
    }

    fn revoke(&self, consumer: &BaseConsumer<Self>, taken: &TopicPartitionList) -> KafkaResult<()> {
        if self.to_copy.is_none() {
            self.commit(consumer);
        }
        self.forget(consumer, taken);
        match consumer.rebalance_protocol() {
            RebalanceProtocol::Cooperative => consumer.incremental_unassign(taken),
            RebalanceProtocol::Eager | RebalanceProtocol::None => consumer.unassign(),
        }
    }
}

impl ClientContext for Membership {
    fn log(&self, level: RDKafkaLogLevel, facility: &str, message: &str) {
        self.followers.log(level, facility, message);
    }

    fn stats(&self, statistics: Statistics) {
        self.followers.stats(statistics);
    }
}

impl ConsumerContext for Membership {
    fn rebalance(
        &self,
        consumer: &BaseConsumer<Self>,
        event: RDKafkaRespErr,
        partitions: &mut TopicPartitionList,
    ) {
        let is_given = event == RDKafkaRespErr::RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS;
        let is_eager = matches!(consumer.rebalance_protocol(), RebalanceProtocol::Eager);
        self.is_joining.store(!is_given && is_eager, Ordering::Relaxed);
        let done = if is_given {
            self.assign(consumer, partitions)
        } else {
            self.revoke(consumer, partitions)
        };
        // An error means that the group has changed again. The next event has the new assignment.
        drop(done);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::Cluster;
    use crate::work::{
        clock::RunClock, ending::Ending, journal::Journal, reader::Kind, schema_ids::SchemaIds,
        tally::Tally,
    };

    #[test]
    fn an_assignment_without_a_revocation_drops_what_was_not_copied() -> Result<()> {
        let folder = tempfile::tempdir()?;
        let clock = RunClock::new(None)?;
        let (journal, writing) = Journal::appending_to(&folder.path().join("history"), clock)?;
        let work = Arc::new(Work {
            name: "w".into(),
            cluster: Cluster::at(""),
            clock,
            ending: Ending::default(),
            tally: Tally::default(),
            journal,
            library: None,
            schema_ids: SchemaIds::default(),
        });
        // So it asks no broker for offsets.
        work.ending.begin();
        let membership = Membership {
            topic: "t".into(),
            reader: Arc::new(Reader::start(&work, "t", Kind::Member("g"))),
            followers: Followers::new(&work),
            is_joining: AtomicBool::new(false),
            to_copy: Some(Mutex::new(vec![(0, 7), (1, 7)])),
            work,
        };
        let consumer: BaseConsumer<_> =
            ClientConfig::new().set("group.id", "g").create_with_context(membership)?;
        let mut given = TopicPartitionList::new();
        given.add_partition("t", 0);
        consumer.context().assign(&consumer, &mut given)?;
        assert_eq!(consumer.context().records_to_copy().as_deref(), Some(&vec![]));
        writing.finish()
    }

    #[test]
    fn members_leave_one_after_the_other() {
        let every = Duration::from_secs(10);
        let leaves = |number, left| stays(every, number, 3, left).as_secs();
        let first: Vec<u64> = (0..3).map(|number| leaves(number, 0)).collect();
        let second: Vec<u64> = (0..3).map(|number| leaves(number, 1)).collect();
        assert_eq!((first, second), (vec![10, 20, 30], vec![40, 50, 60]));
    }
}
