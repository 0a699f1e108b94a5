//! Lets the mirrors that this node leads compact what their source compacts too.
//!
//! Configs reach a mirror later than records. A source that has just stopped compacting keeps
//! records that the mirror would still remove. So a mirror compacts only the records that it had
//! before the source last confirmed its configs.

use std::sync::Arc;

use walrus_broker::{Broker, TopicView, partition::Partition};
use walrus_types::{Offset, TopicPartition};

use crate::source::{Halt, Source};

/// The configs that decide which records compaction removes.
const CONFIGS: [&str; 3] = ["cleanup.policy", "min.compaction.lag.ms", "delete.retention.ms"];

/// A compacted mirror, and those of its partitions that have grown since the last confirmation.
struct Waiting {
    topic: TopicView,
    ends: Vec<(Arc<Partition>, Offset)>,
}

pub(crate) async fn allow(broker: &Broker, source: &Source) -> Result<(), Halt> {
    // The ends are read first, so that the configs are newer than all those records.
    let waiting = waiting(broker, &source.name);
    if waiting.is_empty() {
        return Ok(());
    }
    let contact = source.contact(broker).await?;
    let names: Vec<&str> = waiting.iter().map(|mirror| &*mirror.topic.topic.name).collect();
    let mut values = Vec::new();
    for config in CONFIGS {
        values.push(contact.client.config_of_topics(config, &names).await?);
    }
    for Waiting { topic, ends } in &waiting {
        let [policy, lag_ms, tombstone_ms] =
            [0, 1, 2].map(|index| values[index].get(&*topic.topic.name));
        let removes_as_much = policy.is_some_and(|policy| policy.contains("compact"))
            && is_at_most(lag_ms, topic.config.compaction_lag_min_ms)
            && is_at_most(tombstone_ms, topic.config.tombstone_ms);
        if removes_as_much {
            for (partition, end) in ends {
                partition.allow_compaction(*end);
            }
        }
    }
    Ok(())
}

/// Compares a time of the source with the mirror's. Redpanda writes "for ever" as a negative number.
fn is_at_most(theirs_ms: Option<&String>, ours_ms: i64) -> bool {
    match theirs_ms.map(|ms| ms.parse::<i64>()) {
        Some(Ok(ms)) if ms < 0 => ours_ms == i64::MAX,
        Some(Ok(ms)) => ms <= ours_ms,
        Some(Err(_)) | None => false,
    }
}

fn waiting(broker: &Broker, link: &str) -> Vec<Waiting> {
    let mut waiting = Vec::new();
    for (topic, _) in broker.metadata().topics_of_link(link) {
        let view = broker.view(topic);
        if !view.config.cleanup.compact {
            continue;
        }
        let mut ends = Vec::new();
        for (index, _) in topic.partitions() {
            let id = TopicPartition { topic: topic.id, partition: *index };
            let Some(partition) = broker.partitions().loaded(id) else { continue };
            let end = partition.marks().log_end;
            if partition.compactable_end() < end {
                ends.push((partition, end));
            }
        }
        if !ends.is_empty() {
            waiting.push(Waiting { topic: view, ends });
        }
    }
    waiting
}
