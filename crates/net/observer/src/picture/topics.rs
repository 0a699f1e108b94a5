//! The sizes, rates and readers of topics.

use std::{collections::BTreeMap, sync::Arc};

use walrus_admin_api::{
    group::GroupStatus,
    observed::Unmeasured,
    snapshot::Keeps,
    topic::{PartitionStatus, TopicStatus},
    usage::Flow,
};
use walrus_kafka_client::{Topic, survey::PartitionName};
use walrus_types::{NodeId, PartitionIndex};

use super::samples::{Samples, WINDOW_MS};
use crate::facts::Facts;

/// The window of the current rate.
const NOW_MS: u64 = 10_000;

/// The size of each partition at its leader.
type Sizes<'a> = BTreeMap<&'a PartitionName, u64>;

/// The limits of retention; `None` if the configs are not known.
pub(super) fn keeps(facts: &Facts, topic: &str) -> Option<Keeps> {
    if !facts.config(topic, "cleanup.policy")?.contains("delete") {
        return Some(Keeps::default());
    }
    // The value for no limit is -1, which is not such a number.
    let limit = |name| facts.config(topic, name).and_then(|value| value.parse().ok());
    Some(Keeps { ms: limit("retention.ms"), bytes: limit("retention.bytes"), segments: None })
}

pub(super) fn statuses(
    facts: &Facts,
    ends: &BTreeMap<PartitionName, Samples>,
    groups: &[Arc<GroupStatus>],
) -> Vec<TopicStatus> {
    let mut sizes = Sizes::new();
    for (node, seen) in facts.directories.iter() {
        for replica in seen.iter().flatten().flat_map(|directory| &directory.replicas) {
            if facts.leader(&replica.partition) == Some(*node) {
                // A replica that moves to another directory is listed twice.
                let bytes = sizes.entry(&replica.partition).or_default();
                *bytes = replica.bytes.max(*bytes);
            }
        }
    }
    let mut topics: Vec<TopicStatus> =
        facts.topics.iter().map(|topic| status(facts, topic, &sizes, ends)).collect();
    for status in groups {
        for lag in &status.items {
            let Ok(at) = topics.binary_search_by(|one| one.topic.cmp(&lag.topic)) else { continue };
            let sum = topics[at].groups.entry(status.group.group.clone()).or_default();
            sum.lag_records = sum.lag_records.saturating_add(lag.lag_records.unwrap_or(0));
            sum.lag_ms = sum.lag_ms.max(lag.lag_ms.unwrap_or(0));
            sum.unknown += u64::from(lag.lag_records.is_none());
        }
    }
    topics
}

fn status(
    facts: &Facts,
    topic: &Topic,
    sizes: &Sizes<'_>,
    ends: &BTreeMap<PartitionName, Samples>,
) -> TopicStatus {
    let mut unmeasured = Unmeasured::default();
    let mut status = TopicStatus {
        topic: topic.name.clone(),
        partitions: topic.partitions.len() as u64,
        keeps: keeps(facts, &topic.name).unwrap_or_default(),
        compacted: facts.config(&topic.name, "cleanup.policy").map(|one| one.contains("compact")),
        ..TopicStatus::default()
    };
    match facts.configs.get(&topic.name) {
        Some(Ok(configs)) => {
            for (name, value, is_set) in configs.iter().filter_map(|config| config.parts()) {
                if is_set {
                    status.configs.insert(name.to_owned(), value.to_owned());
                }
            }
        }
        Some(Err(unseen)) => unmeasured.configs = Some(unseen.why.to_string()),
        None => unmeasured.configs = Some("not asked for yet".to_owned()),
    }
    for partition in &topic.partitions {
        let name = PartitionName::new(&topic.name, partition.index);
        let (Some(log), Some(leader)) = (facts.log(&name), partition.leader) else {
            let unseen = facts.logs.get(&name).and_then(|seen| seen.as_ref().err());
            let why = unseen.map(|unseen| unseen.why.to_string());
            unmeasured.size = unmeasured.size.or_else(|| why.clone());
            unmeasured.rate = unmeasured.rate.or(why);
            continue;
        };
        let bytes = sizes.get(&name).copied();
        if bytes.is_none() {
            unmeasured.size.get_or_insert_with(|| why_no_size(facts, leader));
        }
        let rate = |window_ms| ends.get(&name).and_then(|samples| samples.per_second(window_ms));
        if rate(NOW_MS).is_none() {
            unmeasured.rate.get_or_insert_with(|| "it takes two rounds of requests".to_owned());
        }
        let flow =
            |window_ms| Flow { records_in: rate(window_ms).unwrap_or(0.0), ..Flow::default() };
        let item = PartitionStatus {
            partition: PartitionIndex(partition.index),
            leader: NodeId(leader),
            log_start: log.start,
            end: log.end,
            bytes: bytes.unwrap_or(0),
            last_write_ms: None,
            now: flow(NOW_MS),
        };
        status.count(&item);
        status.now += item.now;
        status.minutes += flow(WINDOW_MS);
        status.items.push(item);
    }
    status.unmeasured = Some(unmeasured);
    status
}

fn why_no_size(facts: &Facts, leader: i32) -> String {
    match facts.directories.get(&leader) {
        Some(Err(unseen)) => unseen.why.to_string(),
        _ => "not measured since the partition came to its leader".to_owned(),
    }
}
