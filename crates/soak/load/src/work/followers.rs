//! What librdkafka reports about a consumer: its log, and statistics, which show the records that
//! come from followers.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use rdkafka::config::RDKafkaLogLevel;
use rdkafka::consumer::ConsumerContext;
use rdkafka::{ClientConfig, ClientContext, Statistics};
use walrus_playbook::counts;

use super::shared::Work;

/// Turns the statistics on if the consumer has a rack, and the whole log if it has `debug`.
pub(super) fn watch(config: &mut ClientConfig) {
    if config.get("client.rack").is_some() {
        config.set("statistics.interval.ms", "500");
    }
    if config.get("debug").is_some() {
        config.set("log_level", "7").set_log_level(RDKafkaLogLevel::Debug);
    }
}

/// Receives log and statistics of one consumer.
pub(super) struct Followers {
    work: Arc<Work>,
    /// Records of each partition at the last statistics, if they came from a follower then.
    fetched: Mutex<BTreeMap<i32, u64>>,
}

impl Followers {
    pub(super) fn new(work: &Arc<Work>) -> Self {
        Self { work: Arc::clone(work), fetched: Mutex::default() }
    }
}

impl ClientContext for Followers {
    fn log(&self, _: RDKafkaLogLevel, facility: &str, message: &str) {
        self.work.log(&format_args!("{facility}: {message}"));
    }

    fn stats(&self, statistics: Statistics) {
        let partitions = statistics.topics.into_values().flat_map(|topic| topic.partitions);
        let at_followers = partitions.filter(|(_, partition)| {
            partition.leader >= 0 && partition.broker >= 0 && partition.broker != partition.leader
        });
        let now: BTreeMap<i32, u64> =
            at_followers.map(|(at, partition)| (at, partition.rxmsgs)).collect();
        let mut known = self.fetched.lock().expect("nothing panics with the counts in hand");
        let more = now.iter().filter_map(|(at, records)| records.checked_sub(*known.get(at)?));
        self.work.tally.count(counts::FOLLOWER_READS, more.sum());
        *known = now;
    }
}

impl ConsumerContext for Followers {}
