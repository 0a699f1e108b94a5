//! Members of a consumer group that join, read, commit and leave.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use rdkafka::consumer::{
    BaseConsumer, CommitMode, Consumer as _, ConsumerContext, RebalanceProtocol,
};
use rdkafka::error::KafkaResult;
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use rdkafka::types::RDKafkaRespErr;
use rdkafka::{ClientConfig, ClientContext};
use walrus_playbook::spec::Consume;

use super::consume::{bounds, poll};
use super::reader::{Kind, Reader};
use super::shared::{ASK_AGAIN, METADATA_TIMEOUT, Work};

/// How often a member commits what it has read.
const COMMIT_EVERY: Duration = Duration::from_millis(500);

/// Runs one member after the other, each until it has to leave.
pub(super) fn run(work: &Arc<Work>, consume: &Consume, group: &str, number: u32) -> Result<()> {
    let config = config(work, consume, group)?;
    let began = Instant::now();
    let mut left = 0;
    while !work.ending.has_begun() {
        let leaves = consume.churn.map(|every| began + stays(every, number, consume.clients, left));
        let reader = Arc::new(Reader::start(work, &consume.topic, Kind::Member(group)));
        let membership = Membership {
            work: Arc::clone(work),
            topic: consume.topic.clone(),
            reader: Arc::clone(&reader),
        };
        let consumer: BaseConsumer<Membership> = config.create_with_context(membership)?;
        consumer.subscribe(&[&consume.topic])?;
        let mut committed = Instant::now();
        while !work.ending.has_begun() && leaves.is_none_or(|at| Instant::now() < at) {
            if poll(work, &consumer, &consume.topic, &reader).is_err() {
                work.ending.wait(ASK_AGAIN);
                break;
            }
            if committed.elapsed() >= COMMIT_EVERY {
                consumer.context().commit(&consumer);
                committed = Instant::now();
            }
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

/// When a member leaves next, since the start of the workload. The members take turns: one leaves
/// after each `every`.
fn stays(every: Duration, number: u32, clients: u32, left: u32) -> Duration {
    every.saturating_mul(left.saturating_mul(clients).saturating_add(number).saturating_add(1))
}

fn config(work: &Work, consume: &Consume, group: &str) -> Result<ClientConfig> {
    let mut config = work.cluster.with(&consume.client_config).member(group)?;
    // With another policy librdkafka goes to the end of a truncated log by itself.
    let reset = consume.client_config.get("auto.offset.reset").map_or("error", String::as_str);
    config.set("enable.auto.commit", "false").set("auto.offset.reset", reset);
    Ok(config)
}

/// Handles rebalances of one member, on the thread that polls.
struct Membership {
    work: Arc<Work>,
    topic: String,
    reader: Arc<Reader>,
}

impl Membership {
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
    fn places(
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
        let mut places = Vec::with_capacity(committed.count());
        for element in committed.elements() {
            let partition = element.partition();
            let committed = match element.offset() {
                Offset::Offset(offset) => Some(offset),
                _ => None,
            };
            self.reader.fetched(partition, committed, asked_us);
            let place = match committed {
                Some(offset) => offset,
                None => bounds(&self.work, consumer, partition, &self.reader)?.0,
            };
            places.push((partition, place));
        }
        Some(places)
    }

    fn assign(
        &self,
        consumer: &BaseConsumer<Self>,
        given: &mut TopicPartitionList,
    ) -> KafkaResult<()> {
        let Some(places) = self.places(consumer, given) else { return consumer.unassign() };
        for &(partition, place) in &places {
            given.set_partition_offset(&self.topic, partition, Offset::Offset(place))?;
        }
        match consumer.rebalance_protocol() {
            RebalanceProtocol::Cooperative => consumer.incremental_assign(given)?,
            RebalanceProtocol::Eager | RebalanceProtocol::None => consumer.assign(given)?,
        }
        for (partition, place) in places {
            self.reader.starts(partition, place);
        }
        Ok(())
    }

    fn revoke(&self, consumer: &BaseConsumer<Self>, taken: &TopicPartitionList) -> KafkaResult<()> {
        self.commit(consumer);
        for element in taken.elements() {
            self.reader.stops(element.partition());
        }
        match consumer.rebalance_protocol() {
            RebalanceProtocol::Cooperative => consumer.incremental_unassign(taken),
            RebalanceProtocol::Eager | RebalanceProtocol::None => consumer.unassign(),
        }
    }
}

impl ClientContext for Membership {}

impl ConsumerContext for Membership {
    fn rebalance(
        &self,
        consumer: &BaseConsumer<Self>,
        event: RDKafkaRespErr,
        partitions: &mut TopicPartitionList,
    ) {
        let done = match event {
            RDKafkaRespErr::RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS => {
                self.assign(consumer, partitions)
            }
            _ => self.revoke(consumer, partitions),
        };
        // An error means that the group has changed again. The next event has the new assignment.
        drop(done);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_leave_one_after_the_other() {
        let every = Duration::from_secs(10);
        let leaves = |number, left| stays(every, number, 3, left).as_secs();
        let first: Vec<u64> = (0..3).map(|number| leaves(number, 0)).collect();
        let second: Vec<u64> = (0..3).map(|number| leaves(number, 1)).collect();
        assert_eq!((first, second), (vec![10, 20, 30], vec![40, 50, 60]));
    }
}
