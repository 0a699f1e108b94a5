//! Members of a share group, with the client of `walrusctl`. They accept most records, release or
//! reject some, and hold a few until the lock ends. A record counts as progress when the start
//! offset of the group has passed it.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use anyhow::Result;
use tokio::{
    runtime::Builder,
    time::{Instant, sleep},
};
use walrus_checker::entry::InQueue;
use walrus_kafka_client::{AcknowledgeType, Client, Delivered, Limits, Security, Worker};
use walrus_playbook::{counts, spec::Consume};
use walrus_types::chance::Chance;

use super::{
    link::connector,
    reader::{Kind, Reader, age},
    shared::{ASK_AGAIN, METADATA_TIMEOUT, Work},
    tally::CONSUMERS,
    writer::TOMBSTONE_HEADER,
};
use crate::pace::micros;

/// The checker relies on these configs: each record is delivered, and none runs out of attempts.
pub(super) const CONFIGS: [(&str, &str); 3] = [
    ("share.auto.offset.reset", "earliest"),
    ("share.delivery.count.limit", "100"),
    ("share.isolation.level", "read_committed"),
];
const RECORDS_MAX: i32 = 50;
/// How often a member asks for the start offsets of its group.
const STARTS_EVERY: Duration = Duration::from_millis(500);

struct Member<'a> {
    work: &'a Work,
    client: Client,
    group: &'a str,
    topic: &'a str,
    configs: BTreeMap<String, String>,
    reader: Reader,
    chance: Chance,
    /// By partition and offset: when the records were made that it has received, and that the start
    /// offset has not passed.
    made_us: BTreeMap<(i32, i64), u64>,
}

/// The client of `walrusctl`, with the TLS and the login of the other clients.
pub(super) fn client(work: &Work) -> Result<Client> {
    let config = work.cluster.admin()?;
    let mut login = None;
    if let Some(user) = config.get("sasl.username")
        && let Some(password) = config.get("sasl.password")
    {
        login = Some((user.to_owned(), walrus_login::Secret::new(password.to_owned())));
    }
    let security =
        if config.get("sasl.mechanism") == Some("PLAIN") { Security::plain } else { Security::new };
    let limits = Limits { answer: METADATA_TIMEOUT, retry: METADATA_TIMEOUT, ..Limits::default() };
    let bootstrap = work.cluster.bootstrap.split(',').map(str::parse).collect::<Result<_, _>>()?;
    Ok(Client::new(bootstrap, limits).secured(security(connector(&config)?, login)))
}

/// Runs one member until the workload ends. After an error it joins again.
pub(super) fn run(work: &Arc<Work>, consume: &Consume, group: &str) -> Result<()> {
    let client = client(work)?;
    let mut configs = consume.client_config.clone();
    configs.extend(CONFIGS.map(|(name, value)| (name.to_owned(), value.to_owned())));
    let reader = Reader::start(work, &consume.topic, Kind::Member(group));
    let mut member = Member {
        work,
        client,
        group,
        topic: &consume.topic,
        configs,
        chance: Chance::seeded(reader.id()),
        reader,
        made_us: BTreeMap::new(),
    };
    Builder::new_current_thread().enable_all().build()?.block_on(async {
        while !work.ending.has_begun() {
            if let Err(why) = Box::pin(member.session()).await {
                work.log(&why);
                sleep(ASK_AGAIN).await;
            }
        }
    });
    Ok(())
}

/// Sets the configs of a share group, and joins it.
pub(super) async fn join(
    client: &Client,
    group: &str,
    topic: &str,
    configs: &BTreeMap<String, String>,
) -> Result<Worker> {
    client.set_group_configs(group, configs).await?;
    // The leaders need a moment to get the configs.
    sleep(ASK_AGAIN).await;
    Ok(Worker::join(client, group, topic).await?)
}

/// Acknowledges a delivery, and records that in the history.
pub(super) async fn acknowledge(
    work: &Work,
    reader: &Reader,
    worker: &mut Worker,
    delivered: &Delivered,
    verdict: AcknowledgeType,
) -> Result<()> {
    let asked = work.clock.now_us();
    let note = |what| {
        for offset in delivered.offsets.clone() {
            reader.in_queue(asked, delivered.page.partition, offset, what);
        }
    };
    let finishes = matches!(verdict, AcknowledgeType::Accept | AcknowledgeType::Reject);
    // The request may take effect even if it fails, so the checker has to know of it before.
    if finishes {
        note(InQueue::Finishing);
    }
    worker.acknowledge(delivered, verdict).await?;
    note(if finishes { InQueue::Finished } else { InQueue::Released });
    Ok(())
}

impl Member<'_> {
    /// Joins the group, works, and leaves the group whatever the result is.
    async fn session(&mut self) -> Result<()> {
        let mut worker = join(&self.client, self.group, self.topic, &self.configs).await?;
        let worked = self.work_until_the_end(&mut worker).await;
        let left = worker.leave().await;
        worked?;
        Ok(left?)
    }

    async fn work_until_the_end(&mut self, worker: &mut Worker) -> Result<()> {
        let mut starts_noted_at = Instant::now();
        while !self.work.ending.has_begun() {
            let asked = self.work.clock.now_us();
            for delivered in worker.fetch(RECORDS_MAX).await? {
                self.received(&delivered, asked)?;
                self.settle(worker, &delivered).await;
            }
            if starts_noted_at.elapsed() >= STARTS_EVERY {
                self.note_starts().await?;
                starts_noted_at = Instant::now();
            }
        }
        Ok(())
    }

    /// Records the start offsets of the group, and counts the records before them as progress.
    async fn note_starts(&mut self) -> Result<()> {
        let asked = self.work.clock.now_us();
        for start in self.client.group_offsets(self.group).await? {
            self.reader.in_queue(asked, start.partition, start.offset, InQueue::Start);
            self.made_us.retain(|&(partition, offset), made_us| {
                let is_passed = partition == start.partition && offset < start.offset;
                if is_passed {
                    self.work.tally.goes_on(CONSUMERS, partition, *made_us);
                }
                !is_passed
            });
        }
        Ok(())
    }

    fn received(&mut self, delivered: &Delivered, asked: u64) -> Result<()> {
        let partition = delivered.page.partition;
        delivered.page.visit(|record, _| {
            let tombstone_header = || {
                let mut headers = record.headers().flatten();
                let (_, value) = headers.find(|(key, _)| *key == TOMBSTONE_HEADER.as_bytes())?;
                value
            };
            let offset = record.offset.0;
            let value = record.value.or_else(tombstone_header);
            self.reader.acquired(asked, partition, offset, value, delivered.count);
            let age_us = micros(age(record.timestamp.0.try_into().ok()));
            let made_us = self.work.clock.now_us().saturating_sub(age_us);
            self.made_us.insert((partition, offset), made_us);
            self.work.tally.handed_out();
            self.work.tally.count(counts::REDELIVERIES, (delivered.count > 1).into());
            true
        })?;
        Ok(())
    }

    /// Acknowledges a delivery with a random verdict, or holds it until its lock ends.
    async fn settle(&mut self, worker: &mut Worker, delivered: &Delivered) {
        let verdict = match self.chance.below(100) {
            // Only a first delivery is held, so that a record delays the start offset only once.
            0 if delivered.count == 1 => return,
            0..10 => AcknowledgeType::Release,
            10..15 => AcknowledgeType::Reject,
            _ => AcknowledgeType::Accept,
        };
        match acknowledge(self.work, &self.reader, worker, delivered, verdict).await {
            Ok(()) => self.work.tally.committed(),
            Err(why) => self.work.log(&why),
        }
    }
}
