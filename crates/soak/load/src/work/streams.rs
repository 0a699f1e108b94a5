//! Members of a Streams group that join, read, commit and leave. librdkafka has no such member, so
//! it only fetches the records. The client of `walrusctl` sends the heartbeats and the commits.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context as _, Result};
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use tokio::runtime::{Builder, Runtime};
use walrus_kafka_client::{Client, StreamsMember};
use walrus_playbook::does::GROUP_PROTOCOL;
use walrus_playbook::spec::Consume;

use super::consume::{bounds, poll};
use super::followers::{self, Followers};
use super::member::{COMMIT_EVERY, stays};
use super::queue;
use super::reader::Reader;
use super::shared::{ASK_AGAIN, Work};
use super::tally::CONSUMERS;

/// Runs one member after the other, each until it has to leave or is removed.
pub(super) fn run(work: &Arc<Work>, consume: &Consume, number: u32) -> Result<()> {
    let group = consume.group.as_deref().context("a Streams group needs `group`")?;
    let Some(partitions) = work.partitions(&consume.topic)? else { return Ok(()) };
    work.tally.expects(CONSUMERS, partitions);
    let mut properties = consume.client_config.clone();
    properties.remove(GROUP_PROTOCOL);
    let mut config = work.cluster.with(&properties).consumer()?;
    followers::watch(&mut config);
    let client = queue::client(work)?;
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let began = Instant::now();
    let mut left = 0;
    while !work.ending.has_begun() {
        let leaves_at =
            consume.churn.map(|every| began + stays(every, number, consume.clients, left));
        let mut thread = StreamThread {
            work,
            runtime: &runtime,
            client: &client,
            group,
            topic: &consume.topic,
            member: StreamsMember::new(&client, group, &consume.topic),
            consumer: config.create_with_context(Followers::new(work))?,
            reader: Reader::of(work, consume),
        };
        match thread.work_until(leaves_at) {
            Ok(()) => left += 1,
            Err(why) => {
                work.log(&format_args!("{why:#}"));
                work.ending.wait(ASK_AGAIN);
            }
        }
        thread.leave();
    }
    Ok(())
}

/// A member with its consumer. Its tasks are the partitions that its `reader` reads.
struct StreamThread<'a> {
    work: &'a Work,
    runtime: &'a Runtime,
    client: &'a Client,
    group: &'a str,
    topic: &'a str,
    member: StreamsMember,
    consumer: BaseConsumer<Followers>,
    reader: Reader,
}

impl StreamThread<'_> {
    /// Works until the member has to leave. After an error it cannot be used any more.
    fn work_until(&mut self, leaves_at: Option<Instant>) -> Result<()> {
        let mut heartbeat_at = Instant::now();
        let mut commit_at = Instant::now() + COMMIT_EVERY;
        while !self.work.ending.has_begun() && leaves_at.is_none_or(|at| Instant::now() < at) {
            if Instant::now() >= heartbeat_at {
                heartbeat_at = self.heartbeat()?;
            }
            poll(self.work, &self.consumer, self.topic, &self.reader)?;
            if Instant::now() >= commit_at {
                self.commit();
                commit_at = Instant::now() + COMMIT_EVERY;
            }
        }
        self.commit();
        Ok(())
    }

    fn tasks(&self) -> BTreeSet<i32> {
        self.reader.next_offsets().into_keys().collect()
    }

    /// Sends a heartbeat and follows its assignment. Returns when the next one is due.
    fn heartbeat(&mut self) -> Result<Instant> {
        let running = self.tasks();
        let assigned = match self.runtime.block_on(self.member.heartbeat(&running)) {
            Ok(assigned) => assigned,
            Err(why) if StreamsMember::is_removed(&why) => return Err(why.into()),
            // The member keeps its tasks, and the next coordinator has to know of them.
            Err(why) => {
                self.work.log(&why);
                return Ok(Instant::now() + self.member.interval());
            }
        };
        if !running.is_subset(&assigned) {
            self.commit();
            for &partition in running.difference(&assigned) {
                self.reader.stops(partition);
            }
        }
        // After an error the next heartbeat has these tasks again.
        if let Err(why) = self.start(&(&assigned - &running)) {
            self.work.log(&why);
        }
        if self.tasks() == running {
            return Ok(Instant::now() + self.member.interval());
        }
        self.assign()?;
        // Other members may wait for the tasks that this one has given up.
        Ok(Instant::now())
    }

    /// Starts these tasks at the committed offsets, or else at the log start offsets.
    fn start(&self, partitions: &BTreeSet<i32>) -> Result<()> {
        if partitions.is_empty() {
            return Ok(());
        }
        let asked_us = self.work.clock.now_us();
        let mut offsets = self.runtime.block_on(self.client.group_offsets(self.group))?;
        offsets.retain(|offset| offset.topic == self.topic);
        for &partition in partitions {
            let found = offsets.iter().find(|offset| offset.partition == partition);
            let committed = found.map(|found| found.offset);
            self.reader.fetched(partition, committed, asked_us);
            let position = committed.or_else(|| {
                let (log_start, _) = bounds(self.work, &self.consumer, partition, &self.reader)?;
                Some(log_start)
            });
            if let Some(position) = position {
                self.reader.starts(partition, position);
            }
        }
        Ok(())
    }

    /// Lets the consumer fetch the partitions of the tasks, from their next offsets.
    fn assign(&self) -> Result<()> {
        let mut positions = TopicPartitionList::new();
        for (partition, next) in self.reader.next_offsets() {
            positions.add_partition_offset(self.topic, partition, Offset::Offset(next))?;
        }
        Ok(self.consumer.assign(&positions)?)
    }

    /// After a failure the next commit, or the next member, continues at the last committed offset.
    fn commit(&self) {
        let offsets = self.reader.next_offsets();
        if offsets.is_empty() {
            return;
        }
        if let Err(why) = self.runtime.block_on(self.member.commit(&offsets)) {
            self.work.log(&why);
            return;
        }
        for (partition, offset) in offsets {
            self.reader.committed(partition, offset);
        }
    }

    fn leave(self) {
        for partition in self.tasks() {
            self.reader.stops(partition);
        }
        if let Err(why) = self.runtime.block_on(self.member.leave()) {
            self.work.log(&why);
        }
    }
}
