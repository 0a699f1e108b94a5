//! The names of a Kafka cluster. The brokers are asked directly, because a round of the observer
//! takes longer than a Tab may.

use tokio::time::Instant;
use walrus_kafka_client::Client as Kafka;
use walrus_types::NodeId;

use super::names::{Names, ask, plain};

pub(super) async fn topics(kafka: &Kafka, until: Instant) -> Names {
    let topics = ask(until, kafka.topics()).await.unwrap_or_default();
    plain(topics.into_iter().filter(|topic| !topic.is_internal).map(|topic| topic.name), "")
}

pub(super) async fn partitions(kafka: &Kafka, topic: &str, until: Instant) -> Names {
    let found = ask(until, kafka.topic(topic)).await;
    let partitions = found.into_iter().flat_map(|found| found.partitions);
    plain(partitions.map(|partition| format!("{topic}/{}", partition.index)), "")
}

pub(super) async fn groups(kafka: &Kafka, until: Instant) -> Names {
    let groups = ask(until, kafka.groups()).await.unwrap_or_default();
    let mut names: Names = groups.into_iter().map(|group| (group.name, group.state)).collect();
    names.sort();
    names
}

pub(super) async fn nodes(kafka: &Kafka, with_letter: bool, until: Instant) -> Names {
    let mut names = Names::new();
    for (id, address) in ask(until, kafka.nodes()).await.unwrap_or_default() {
        let name = if with_letter { NodeId(id).to_string() } else { id.to_string() };
        names.push((name, address.to_string()));
    }
    names
}
