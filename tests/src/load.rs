//! A load whose records are all accounted for.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use walrus_load::{
    client, topic,
    verify::{TopicVerification, VerifyProducer, VerifySettings, read_back},
};
use walrus_testing::wait::{PATIENCE, eventually, until};

use crate::cluster::Cluster;

pub use walrus_load::{topic::Topics, verify::History};

/// Partitions of the topic that is written to.
pub const PARTITIONS: usize = 6;
/// Records each second.
const RATE: u32 = 2_000;

/// A producer whose records are all accounted for.
#[derive(Debug)]
pub struct Load {
    producer: VerifyProducer,
    topics: Topics,
}

impl Load {
    /// Writes to a new topic, each partition of which has so many copies; -1 leaves their number
    /// to the cluster.
    ///
    /// # Errors
    /// When there is no such topic to be had.
    pub fn start(cluster: &Cluster, topic: &str, copies: i32) -> Result<Self> {
        Self::start_at(&cluster.client(), topic, copies)
    }

    /// As [`Load::start`], by the addresses of `client` alone.
    ///
    /// # Errors
    /// As [`Load::start`].
    pub fn start_at(client: &client::Cluster, topic: &str, copies: i32) -> Result<Self> {
        Self::with_rate(client, topic, copies, RATE)
    }

    /// As [`Load::start_at`], with so many records each second.
    ///
    /// # Errors
    /// As [`Load::start`].
    pub fn with_rate(
        client: &client::Cluster,
        topic: &str,
        copies: i32,
        rate: u32,
    ) -> Result<Self> {
        let topics = Topics::one(topic, PARTITIONS);
        topic::create(client, &topics, copies, &[])?;
        let settings = VerifySettings {
            topic: topic.into(),
            partitions: PARTITIONS,
            value_bytes: 300,
            rate: rate.into(),
            linger_ms: 1.0,
            message_timeout_ms: 120_000,
        };
        let producer = VerifyProducer::start(client, settings, History::default())?;
        Ok(Self { producer, topics })
    }

    /// How many records were acknowledged.
    pub fn acked(&self) -> u64 {
        self.producer.acked()
    }

    /// Waits until so many more records were acknowledged.
    ///
    /// # Errors
    /// When they do not come.
    pub fn until_more(&self, records: u64) -> Result<Duration> {
        let enough = self.acked() + records;
        until(&format!("{records} more acks"), || self.acked() > enough)
    }

    /// Waits until every partition has acknowledged what was sent to it up to now and a second
    /// later; returns how long that took. However slow the disk is, a partition that stands still
    /// is seen, and one that continues is not taken for it.
    ///
    /// # Errors
    /// When one does.
    pub fn goes_on(&self, when: &str) -> Result<Duration> {
        thread::sleep(Duration::from_secs(1));
        let acked = self.acked();
        let sent = self.producer.sent_to_each();
        let took = until(&format!("every partition's acks {when}"), || {
            self.acked() > acked && self.producer.settled_of_each() >= sent
        })?;
        Ok(took + Duration::from_secs(1))
    }

    /// Stops; what was promised, and where it is.
    ///
    /// # Errors
    /// When the producer gave up.
    pub fn stop(self) -> Result<(History, Topics)> {
        Ok((self.producer.stop()?, self.topics))
    }

    /// Stops, reads everything back from `alive`, and holds it against what was acked.
    ///
    /// # Errors
    /// When something is lost, there twice, or out of order.
    pub fn verify(self, alive: &client::Cluster) -> Result<TopicVerification> {
        let (history, topics) = self.stop()?;
        read(alive, &topics, &history)
    }
}

/// Reads everything back from `alive`, and holds it against what was acked.
///
/// # Errors
/// When something is lost, there twice, or out of order.
pub fn read(
    alive: &client::Cluster,
    topics: &Topics,
    history: &History,
) -> Result<TopicVerification> {
    let verdict = read_back(alive, topics, history, PATIENCE)?;
    ensure!(verdict.is_clean(), "{verdict:#?}");
    ensure!(verdict.acked > 0 && verdict.records_read >= verdict.acked, "{verdict:#?}");
    Ok(verdict)
}

/// Waits until every partition of a topic is shown by every node that runs with so many replicas,
/// all in sync.
///
/// # Errors
/// When that does not come.
pub fn whole(cluster: &Cluster, topic: &str, copies: usize) -> Result<Duration> {
    let began = Instant::now();
    eventually("every replica in sync", || {
        for id in cluster.ids().into_iter().filter(|id| cluster.node(*id).is_running()) {
            for index in (0..).take(PARTITIONS) {
                let shown = cluster.partition_shown_by(id, topic, index)?;
                let is_whole = shown.isr_nodes.len() == copies && shown.offline_replicas.is_empty();
                ensure!(is_whole, "node {id} shows {shown:?}");
            }
        }
        Ok(began.elapsed())
    })
}
