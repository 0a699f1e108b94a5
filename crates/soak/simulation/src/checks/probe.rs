//! Topics of the checks themselves. The history does not know their records.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use walrus_kafka_client::Client;
use walrus_types::{Offset, TimestampMs};
use walrus_wire::records::{NewRecord, build_batch};

use super::partition::Partition;
use crate::{
    cluster::{Cluster, POLL_EVERY},
    scenario::Topic,
};

const ATTEMPT_MAX: Duration = Duration::from_secs(8);

/// The partitions of the probe topic with this many replicas, or with one on each node. Creates the
/// topic, and returns no partitions if that is not possible now.
pub(super) async fn partitions(cluster: &Cluster, replicas: i16) -> Vec<Partition> {
    let replicas = replicas.min(cluster.plan.nodes.into());
    let min_insync = if replicas >= 3 { "2" } else { "1" };
    let config = [("min.insync.replicas", min_insync), ("retention.ms", "-1")];
    let topic = Topic {
        name: format!("probe-{replicas}"),
        partitions: 2,
        replicas,
        config: config.into_iter().map(|(key, value)| (key.into(), value.into())).collect(),
    };
    let Some(metadata) = cluster.metadata().await else { return Vec::new() };
    let exists = metadata.topic_named(&topic.name).is_some()
        || matches!(timeout(ATTEMPT_MAX, Box::pin(cluster.create(&topic))).await, Ok(Ok(())));
    if exists { Partition::of_topic(&topic) } else { Vec::new() }
}

/// Sends one record with `acks=all`, as a new client.
pub(super) async fn write(cluster: &Cluster, partition: &Partition) -> Result<(), String> {
    write_with(&cluster.kafka(), partition, ATTEMPT_MAX).await.map(drop)
}

/// Sends one record with `acks=all`, and returns its offset.
pub(super) async fn write_with(
    client: &Client,
    partition: &Partition,
    limit: Duration,
) -> Result<Offset, String> {
    // A leader with a wrong clock could reject any other timestamp.
    let timestamp = TimestampMs::NONE;
    let text = Some(&b"probe"[..]);
    let batch = build_batch(&[NewRecord { timestamp, key: text, value: text, headers: &[] }]);
    let attempt = async {
        let topic = client.topic(&partition.topic.name).await.map_err(|why| why.to_string())?;
        let located = topic.locate(partition.index).ok_or("it has no leader")?;
        let written = client.produce_batch(&located, batch.into()).await;
        written.map(|(offset, _)| offset).map_err(|why| why.to_string())
    };
    let outcome = timeout(limit, Box::pin(attempt)).await;
    outcome.unwrap_or_else(|_elapsed| Err(format!("a write takes more than {limit:?}")))
}

/// Repeats an attempt until it succeeds. After `limit` it returns the last error.
pub(super) async fn patiently<T>(
    limit: Duration,
    mut attempt: impl AsyncFnMut() -> Result<T, String>,
) -> Result<T, String> {
    let until = Instant::now() + limit;
    loop {
        let outcome = attempt().await;
        if outcome.is_ok() || Instant::now() >= until {
            return outcome;
        }
        sleep(POLL_EVERY).await;
    }
}
