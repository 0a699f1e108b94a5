//! DescribeProducers, version 0: the producers of a partition and their open transactions, from its
//! leader (KIP-664).

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use walrus_broker::TopicView;
use walrus_replication::{ProducerTable, UptimeMs};
use walrus_types::{TimestampMs, marker::Producer};
use walrus_wire::kafka_protocol::messages::{
    DescribeProducersRequest, DescribeProducersResponse, ProducerId, TopicName,
    describe_producers_response::{PartitionResponse, ProducerState, TopicResponse},
};

use crate::{Frontend, api::Head, codes::Refusal, net::replies::Reply};

/// Returns the producers of the partitions that this node leads, without duplicates.
pub(crate) async fn begin(
    frontend: &Arc<Frontend>,
    head: Head,
    request: DescribeProducersRequest,
) -> Reply {
    let mut asked: BTreeMap<TopicName, BTreeSet<i32>> = BTreeMap::new();
    for topic in request.topics {
        asked.entry(topic.name).or_default().extend(topic.partition_indexes);
    }
    let arrived = frontend.broker.clock.uptime();
    let mut topics = Vec::with_capacity(asked.len());
    for (name, indexes) in asked {
        let view = frontend.topic_for(&head.access, &name);
        let mut partitions = Vec::with_capacity(indexes.len());
        for index in indexes {
            partitions.push(shown(index, producers(frontend, view.as_ref(), index, arrived).await));
        }
        topics.push(TopicResponse::default().with_name(name).with_partitions(partitions));
    }
    head.ready(&DescribeProducersResponse::default().with_topics(topics))
}

async fn producers(
    frontend: &Arc<Frontend>,
    topic: Result<&TopicView, &Refusal>,
    index: i32,
    arrived: UptimeMs,
) -> Result<Vec<ProducerState>, Refusal> {
    let topic = topic.map_err(Refusal::clone)?;
    let partition = frontend
        .broker
        .confirmed(topic, index, arrived)
        .await
        .map_err(|why| Refusal::from(&why))?;
    Ok(partition.with_leader(|leader| states(leader.producers())))
}

fn states(table: &ProducerTable) -> Vec<ProducerState> {
    let mut states: BTreeMap<i64, ProducerState> = BTreeMap::new();
    // Every producer is in one of the three lists at least. The newest epoch and time count.
    let mut see =
        |Producer { id, epoch }, timestamp: TimestampMs, set: &dyn Fn(&mut ProducerState)| {
            let state = states.entry(id.0).or_insert_with(|| {
                let state = ProducerState::default().with_producer_id(ProducerId(id.0));
                state
                    .with_last_sequence(-1)
                    .with_coordinator_epoch(-1)
                    .with_current_txn_start_offset(-1)
            });
            state.producer_epoch = state.producer_epoch.max(epoch.0.into());
            state.last_timestamp = state.last_timestamp.max(timestamp.0);
            set(state);
        };
    for (id, batch) in table.newest() {
        let set = |state: &mut ProducerState| state.last_sequence = batch.last_sequence().0;
        see(Producer { id, epoch: batch.epoch }, batch.timestamp, &set);
    }
    for (id, last) in table.transactions().last_markers() {
        let set = |state: &mut ProducerState| state.coordinator_epoch = last.coordinator_epoch;
        see(Producer { id: *id, epoch: last.epoch }, last.timestamp, &set);
    }
    for (id, open) in table.transactions().open() {
        let set = |state: &mut ProducerState| state.current_txn_start_offset = open.first.0;
        see(Producer { id: *id, epoch: open.epoch }, open.timestamp, &set);
    }
    states.into_values().collect()
}

fn shown(index: i32, outcome: Result<Vec<ProducerState>, Refusal>) -> PartitionResponse {
    let partition = PartitionResponse::default().with_partition_index(index);
    match outcome {
        Ok(states) => partition.with_error_message(None).with_active_producers(states),
        Err(refusal) => {
            partition.with_error_code(refusal.code.code()).with_error_message(refusal.words())
        }
    }
}
