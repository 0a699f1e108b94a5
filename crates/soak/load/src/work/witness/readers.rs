//! The consumers, groups and share groups of the witness. All have `read_committed`.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use rdkafka::TopicPartitionList;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer as _};
use rdkafka::message::Message as _;
use rdkafka::topic_partition_list::Offset;
use tokio::runtime::Builder;
use tokio::time::{sleep, timeout};
use walrus_checker::entry::InQueue;
use walrus_kafka_client::{AcknowledgeType, Client, Delivered};
use walrus_playbook::witnessed::Reply;

use super::PARTITION;
use crate::work::queue;
use crate::work::reader::{Kind, Reader};
use crate::work::shared::{ASK_AGAIN, METADATA_TIMEOUT, Work};

const POLL: Duration = Duration::from_millis(100);
const RECORDS_MAX: i32 = 100;

pub(super) struct Readers<'a> {
    pub(super) work: &'a Arc<Work>,
    pub(super) topic: &'a str,
    /// Each reader has to reach this offset.
    pub(super) end: i64,
    pub(super) patience: Duration,
}

impl Readers<'_> {
    /// Reads from the log start offset.
    pub(super) fn read(&self, kind: Kind<'_>) -> Result<Reply> {
        let consumer = self.consumer("witness")?;
        let reader = Reader::start(self.work, self.topic, kind);
        let reply = self.read_from(&consumer, &reader, None)?;
        if reply == Reply::Done {
            reader.stops(PARTITION);
        }
        Ok(reply)
    }

    /// Reads from the committed offset of a group, and commits.
    pub(super) fn consume(&self, group: &str) -> Result<Reply> {
        let consumer = self.consumer(group)?;
        let reader = Reader::start(self.work, self.topic, Kind::Member(group));
        let asked_us = self.work.clock.now_us();
        let committed = self.persist(|| self.committed(&consumer))?;
        reader.fetched(PARTITION, committed, asked_us);
        if self.read_from(&consumer, &reader, committed)? == Reply::Stuck {
            return Ok(Reply::Stuck);
        }
        let end = self.at(self.end)?;
        self.persist(|| consumer.commit(&end, CommitMode::Sync).context("cannot commit"))?;
        reader.committed(PARTITION, self.end);
        reader.stops(PARTITION);
        Ok(Reply::Done)
    }

    fn consumer(&self, group: &str) -> Result<BaseConsumer> {
        let mut config = self.work.cluster.consumer()?;
        config.set("group.id", group).set("check.crcs", "true");
        config.set("reconnect.backoff.max.ms", "500");
        Ok(config.create()?)
    }

    fn at(&self, offset: i64) -> Result<TopicPartitionList> {
        let mut list = TopicPartitionList::new();
        list.add_partition_offset(self.topic, PARTITION, Offset::Offset(offset))?;
        Ok(list)
    }

    fn committed(&self, consumer: &BaseConsumer) -> Result<Option<i64>> {
        let found = consumer.committed_offsets(self.at(0)?, METADATA_TIMEOUT)?;
        let found = found.find_partition(self.topic, PARTITION).context("no committed offset")?;
        found.error()?;
        Ok(found.offset().to_raw().filter(|offset| *offset >= 0))
    }

    /// Reads to the end. A position before the log start offset moves up to it, as with
    /// `auto.offset.reset=earliest`.
    fn read_from(
        &self,
        consumer: &BaseConsumer,
        reader: &Reader,
        position: Option<i64>,
    ) -> Result<Reply> {
        let mut next = position.unwrap_or(0);
        let bounds = self.persist(|| reader.bounds(consumer, PARTITION, METADATA_TIMEOUT));
        let Ok((log_start, _)) = bounds else {
            reader.stuck(PARTITION, next);
            return Ok(Reply::Stuck);
        };
        next = next.max(log_start);
        reader.starts(PARTITION, next);
        consumer.assign(&self.at(next)?)?;
        let mut received = Instant::now();
        while next < self.end {
            match consumer.poll(POLL) {
                Some(Ok(message)) => {
                    reader.received(&message);
                    next = message.offset() + 1;
                    received = Instant::now();
                }
                Some(Err(why)) => self.work.log(&why),
                None => {}
            }
            if next < self.end && received.elapsed() > self.patience {
                reader.stuck(PARTITION, next);
                return Ok(Reply::Stuck);
            }
        }
        Ok(Reply::Done)
    }

    /// Repeats a request until it succeeds, or the patience ends.
    fn persist<T>(&self, ask: impl Fn() -> Result<T>) -> Result<T> {
        let began = Instant::now();
        loop {
            match ask() {
                Err(why) if began.elapsed() < self.patience => self.work.log(&why),
                answer => return answer,
            }
            std::thread::sleep(ASK_AGAIN);
        }
    }

    /// Accepts records as a member of a share group, until its start offset is at the end.
    pub(super) fn accept(&self, group: &str) -> Result<Reply> {
        let client = queue::client(self.work)?;
        let reader = Reader::start(self.work, self.topic, Kind::Member(group));
        let mut member = Member { readers: self, client, reader, group, start: 0 };
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let accepted = runtime.block_on(async {
            let sessions = async {
                while let Err(why) = Box::pin(member.session()).await {
                    self.work.log(&why);
                    sleep(ASK_AGAIN).await;
                }
            };
            timeout(self.patience, sessions).await
        });
        if accepted.is_err() {
            member.reader.stuck(PARTITION, member.start);
            return Ok(Reply::Stuck);
        }
        Ok(Reply::Done)
    }
}

/// The only member of a share group.
struct Member<'a> {
    readers: &'a Readers<'a>,
    client: Client,
    reader: Reader,
    group: &'a str,
    /// The start offset of the group, as it last saw it.
    start: i64,
}

impl Member<'_> {
    async fn session(&mut self) -> Result<()> {
        let Readers { work, topic, end, .. } = *self.readers;
        let configs = queue::CONFIGS.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let mut worker = queue::join(&self.client, self.group, topic, &configs.into()).await?;
        while self.start < end {
            let asked = work.clock.now_us();
            for delivered in worker.fetch(RECORDS_MAX).await? {
                self.received(&delivered, asked)?;
                queue::acknowledge(
                    work,
                    &self.reader,
                    &mut worker,
                    &delivered,
                    AcknowledgeType::Accept,
                )
                .await?;
            }
            let asked = work.clock.now_us();
            for start in self.client.group_offsets(self.group).await? {
                self.reader.in_queue(asked, PARTITION, start.offset, InQueue::Start);
                self.start = start.offset;
            }
        }
        Ok(worker.leave().await?)
    }

    fn received(&self, delivered: &Delivered, asked: u64) -> Result<()> {
        delivered.page.visit(|record, _| {
            self.reader.acquired(asked, PARTITION, record.offset.0, record.value, delivered.count);
            true
        })?;
        Ok(())
    }
}
