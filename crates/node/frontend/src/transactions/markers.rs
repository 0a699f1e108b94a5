//! Writes the markers of a transaction: the coordinator sends them to the leaders of its partitions
//! until each one is committed.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use tokio::time::{Instant, sleep};
use tracing::warn;
use walrus_broker::{
    Broker,
    partition::{AppendFailure, MarkerOrigin, registry::Unavailable},
};
use walrus_groups::{Answer, Effect, GroupError};
use walrus_replication::SequenceError;
use walrus_transactions::Markers;
use walrus_types::{
    NodeId, PartitionIndex, TopicPartition,
    marker::{Marker, Producer},
};

use super::messages::{self, MarkerOrder, Message, Unwritten};
use crate::{
    groups::{self, Groups},
    shards::{LOAD_PATIENCE, Unready},
};

/// The first pause before markers are sent again; it doubles each time.
const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// How long a leader waits for a marker to be committed.
const COMMIT_MAX: Duration = Duration::from_millis(1_500);
/// A transaction whose markers take longer is logged, once.
const WARN_AFTER: Duration = Duration::from_secs(30);

/// Why a marker is not known to be committed.
#[derive(Debug, thiserror::Error)]
pub enum MarkerFailure {
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    #[error(transparent)]
    Append(#[from] AppendFailure),
    /// The partition belongs to a group coordinator, which is not loaded.
    #[error(transparent)]
    Unready(#[from] Unready),
    #[error(transparent)]
    Group(#[from] GroupError),
}

impl MarkerFailure {
    /// Whether the partition has a newer marker or batch of the producer, so that the transaction
    /// has ended there.
    const fn is_superseded(&self) -> bool {
        matches!(
            self,
            Self::Group(GroupError::ProducerFenced)
                | Self::Append(AppendFailure::Sequence(
                    SequenceError::InvalidEpoch { .. } | SequenceError::CoordinatorFenced { .. }
                ))
        )
    }
}

/// Sends markers until every partition has one or is deleted. Returns false if `may_send` ends it:
/// the next coordinator must be the only sender.
pub(super) async fn write_all(
    (broker, groups): (&Arc<Broker>, &Groups),
    markers: &Markers,
    coordinator_epoch: i32,
    may_send: impl Fn() -> bool,
) -> bool {
    let Markers { transactional_id, producer, serial, ending, partitions } = markers;
    let metadata = broker.metadata();
    let by_id = partitions.iter().filter_map(|(topic, index)| {
        Some(TopicPartition {
            topic: metadata.topic_named(topic)?.id,
            partition: PartitionIndex(*index),
        })
    });
    let mut left: Vec<TopicPartition> = by_id.collect();
    drop(metadata);
    let (mut pause, mut warn_at) = (PAUSE_MIN, Some(Instant::now() + WARN_AFTER));
    loop {
        let orders = by_leader(broker, &left, *serial);
        if !may_send() {
            return false;
        }
        let marker = Marker { ending: *ending, coordinator_epoch };
        let sent = orders.into_iter().map(|(node, partitions)| {
            send(broker, groups, node, MarkerOrder { producer: *producer, marker, partitions })
        });
        let unwritten: Unwritten = join_all(sent).await.into_iter().flatten().collect();
        let Some((partition, why)) = unwritten.first() else { return true };
        if warn_at.take_if(|at| *at <= Instant::now()).is_some() {
            warn!(
                transactional_id, %partition, why, partitions = unwritten.len(),
                "a transaction cannot end, because its marker is not written; will retry. Its \
                 producer and read_committed consumers wait; next: walrusctl cluster health"
            );
        }
        left = unwritten.into_iter().map(|(partition, _)| partition).collect();
        sleep(pause).await;
        pause = (pause * 2).min(PAUSE_MAX);
    }
}

/// The partitions that still exist, by their leaders.
fn by_leader(
    broker: &Broker,
    partitions: &[TopicPartition],
    serial: i64,
) -> BTreeMap<NodeId, Vec<(TopicPartition, MarkerOrigin)>> {
    let metadata = broker.metadata();
    let mut orders: BTreeMap<NodeId, Vec<_>> = BTreeMap::new();
    for id in partitions {
        let Some(open) = metadata.partition(*id).map(|chain| chain.open()) else { continue };
        let origin = MarkerOrigin { serial, leader_epoch: open.key.epoch };
        orders.entry(open.leader.node).or_default().push((*id, origin));
    }
    orders
}

async fn send(
    broker: &Arc<Broker>,
    groups: &Groups,
    node: NodeId,
    order: MarkerOrder,
) -> Unwritten {
    if node == broker.identity.node {
        return carry_out(broker, groups, &order).await;
    }
    let all: Vec<TopicPartition> = order.partitions.iter().map(|(id, _)| *id).collect();
    let reply = messages::ask(broker, node, &Message::Markers(order)).await;
    reply.unwrap_or_else(|why| all.into_iter().map(|id| (id, why.to_string())).collect())
}

/// Writes the markers of partitions that this node leads. They share one flush.
pub(super) async fn carry_out(
    broker: &Arc<Broker>,
    groups: &Groups,
    order: &MarkerOrder,
) -> Unwritten {
    let each = order.partitions.iter().map(|(id, origin)| async move {
        let written = write_here(broker, groups, *id, order.producer, order.marker, Some(*origin));
        let failure = written.await.err().filter(|failure| !failure.is_superseded())?;
        Some((*id, failure.to_string()))
    });
    join_all(each).await.into_iter().flatten().collect()
}

/// Writes one marker, and waits until it is committed. An operator's marker has no origin.
///
/// # Errors
/// [`MarkerFailure`].
pub async fn write_here(
    broker: &Arc<Broker>,
    groups: &Groups,
    id: TopicPartition,
    producer: Producer,
    marker: Marker,
    origin: Option<MarkerOrigin>,
) -> Result<(), MarkerFailure> {
    let topic = broker.topic_by_id(id.topic).ok_or(Unavailable::Unknown)?;
    let partition = broker.partition(&topic, id.partition.0).await?;
    let deadline = Instant::now() + COMMIT_MAX;
    if *topic.topic.name != *groups::TOPIC {
        if let Some(receipt) = partition.append_marker(producer, marker, origin)? {
            receipt.wait(deadline).await?;
        }
        return Ok(());
    }
    // The group coordinator is the only writer of its partition, and has to see the marker.
    let shard = groups.shard_of(Arc::clone(&partition), LOAD_PATIENCE).await?;
    let asked = shard.ask(|coordinator, waiter, at, out| {
        let answer = match partition.is_marker_due(producer.id, origin) {
            Ok(true) => return coordinator.end_transaction(producer, marker, waiter, at, out),
            Ok(false) => Ok(()),
            Err(_) => Err(GroupError::NotCoordinator),
        };
        out.push(Effect::Answer { waiter, answer: Answer::Marker(answer) });
    });
    match tokio::time::timeout_at(deadline, asked.await?.answer()).await {
        Ok(Ok(Answer::Marker(answer))) => Ok(answer?),
        Ok(Err(why)) => Err(why.into()),
        Ok(Ok(_)) | Err(_) => Err(GroupError::TimedOut.into()),
    }
}
