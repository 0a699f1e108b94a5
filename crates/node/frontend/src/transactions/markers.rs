//! Writes the markers of a transaction: the coordinator sends them to the leaders of its partitions
//! until each one is committed.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use tokio::time::Instant;
use tracing::warn;
use walrus_broker::{
    Broker, ask,
    partition::{AppendFailure, MarkerOrigin, MarkerSender, Partition, registry::Unavailable},
};
use walrus_groups::{Answer, Effect, GroupError};
use walrus_metadata::Feature;
use walrus_replication::SequenceError;
use walrus_transactions::{LogEnd, Markers};
use walrus_types::{
    NodeId, PartitionIndex, TopicPartition,
    marker::{Marker, Producer},
};

use super::messages::{ANSWER_MAX, MarkerOrder, OrderWithoutEnds, Unwritten, Written};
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

/// Sends markers until every partition has one or is deleted, and returns where they are. `None` if
/// `may_send` ends it: the next coordinator must be the only sender.
pub(super) async fn write_all(
    broker: &Arc<Broker>,
    groups: &Groups,
    markers: &Markers,
    coordinator_epoch: i32,
    may_send: impl Fn() -> bool,
) -> Option<Vec<LogEnd>> {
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
    let mut pause = PAUSE_MIN;
    let mut warn_at = Some(Instant::now() + WARN_AFTER);
    let mut ends = Vec::new();
    loop {
        let orders = by_leader(broker, &left, *serial);
        if !may_send() {
            return None;
        }
        let marker = Marker { ending: *ending, coordinator_epoch };
        let sent = orders.into_iter().map(|(node, partitions)| {
            send(broker, groups, node, MarkerOrder { producer: *producer, marker, partitions })
        });
        let mut unwritten = Unwritten::new();
        for written in join_all(sent).await {
            unwritten.extend(written.unwritten);
            ends.extend(written.ends);
        }
        let Some((partition, why)) = unwritten.first() else { return Some(ends) };
        if warn_at.take_if(|at| *at <= Instant::now()).is_some() {
            warn!(
                transactional_id, %partition, why, partitions = unwritten.len(),
                "a transaction cannot end, because its marker is not written; will retry. Its \
                 producer and read_committed consumers wait; next: walrusctl cluster health"
            );
        }
        left = unwritten.into_iter().map(|(partition, _)| partition).collect();
        broker.marker_retries.wait(pause).await;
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

async fn send(broker: &Arc<Broker>, groups: &Groups, node: NodeId, order: MarkerOrder) -> Written {
    if node == broker.identity.node {
        return carry_out(broker, groups, &order).await;
    }
    let all: Vec<TopicPartition> = order.partitions.iter().map(|(id, _)| *id).collect();
    let without_ends = |unwritten| Written { unwritten, ends: Vec::new() };
    let reply = if broker.metadata().features().allows(Feature::Cuts) {
        ask::node(broker, node, order, ANSWER_MAX).await
    } else {
        ask::node(broker, node, OrderWithoutEnds(order), ANSWER_MAX).await.map(without_ends)
    };
    reply.unwrap_or_else(|why| {
        without_ends(all.into_iter().map(|id| (id, why.to_string())).collect())
    })
}

/// Writes the markers of partitions that this node leads. They share one flush.
pub(super) async fn carry_out(
    broker: &Arc<Broker>,
    groups: &Groups,
    order: &MarkerOrder,
) -> Written {
    let each = order.partitions.iter().map(|(id, origin)| {
        let sender = MarkerSender::Coordinator(*origin);
        write_here(broker, groups, *id, order.producer, order.marker, sender)
    });
    let mut written = Written::default();
    for ((id, _), outcome) in order.partitions.iter().zip(join_all(each).await) {
        match outcome {
            Ok(end) => written.ends.extend(end),
            Err(failure) if failure.is_superseded() => {}
            Err(failure) => written.unwritten.push((*id, failure.to_string())),
        }
    }
    written
}

/// Writes one marker, and waits until it is committed. Returns the end of the log after that, or
/// `None` if the marker was not due.
///
/// # Errors
/// [`MarkerFailure`].
pub async fn write_here(
    broker: &Arc<Broker>,
    groups: &Groups,
    id: TopicPartition,
    producer: Producer,
    marker: Marker,
    sender: MarkerSender,
) -> Result<Option<LogEnd>, MarkerFailure> {
    let topic = broker.topic_by_id(id.topic).ok_or(Unavailable::Unknown)?;
    let partition = broker.partition(&topic, id.partition.0).await?;
    let deadline = Instant::now() + COMMIT_MAX;
    let is_written = if *topic.topic.name == *groups::TOPIC {
        write_for_groups(groups, &partition, producer, marker, sender, deadline).await?
    } else if let Some(receipt) = partition.append_marker(producer, marker, sender)? {
        receipt.wait(deadline).await?;
        true
    } else {
        false
    };
    // Not the log end: uncommitted offsets may be used again without a cut.
    let marks = partition.marks();
    Ok(is_written.then_some(LogEnd {
        partition: id,
        offset: marks.high_watermark,
        epoch: marks.epoch,
    }))
}

/// The group coordinator is the only writer of its partition, and has to see the marker. Returns
/// whether the marker was due.
async fn write_for_groups(
    groups: &Groups,
    partition: &Arc<Partition>,
    producer: Producer,
    marker: Marker,
    sender: MarkerSender,
    deadline: Instant,
) -> Result<bool, MarkerFailure> {
    let shard = groups.shard_of(Arc::clone(partition), LOAD_PATIENCE).await?;
    let mut is_due = false;
    let asked = shard.ask(|coordinator, waiter, at, out| {
        let answer = match partition.is_marker_due(producer.id, sender) {
            Ok(true) => {
                is_due = true;
                return coordinator.end_transaction(producer, marker, waiter, at, out);
            }
            Ok(false) => Ok(()),
            Err(_) => Err(GroupError::NotCoordinator),
        };
        out.push(Effect::Answer { waiter, answer: Answer::Marker(answer) });
    });
    let answer = asked.await?.answer();
    match tokio::time::timeout_at(deadline, answer).await {
        Ok(Ok(Answer::Marker(answer))) => Ok(answer.map(|()| is_due)?),
        Ok(Err(why)) => Err(why.into()),
        Ok(Ok(_)) | Err(_) => Err(GroupError::TimedOut.into()),
    }
}
