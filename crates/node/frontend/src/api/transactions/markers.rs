//! WriteTxnMarkers, version 1: `kafka-transactions abort` ends a hanging transaction in a partition.
//! Coordinators do not use it: they reach the leaders by the peer port.

use std::sync::Arc;

use tracing::warn;
use walrus_broker::TRANSACTIONS_TOPIC;
use walrus_broker::partition::MarkerSender;
use walrus_types::{
    PartitionIndex, TopicPartition,
    marker::{Ending, Marker, Producer},
};
use walrus_wire::kafka_protocol::messages::{
    WriteTxnMarkersRequest, WriteTxnMarkersResponse,
    write_txn_markers_request::WritableTxnMarker,
    write_txn_markers_response::{
        WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
    },
};

use crate::{
    Frontend,
    api::{Head, quirks::Library, transactions::check_available},
    codes::Refusal,
    net::replies::Reply,
    transactions::write_here,
};

/// Writes the markers to partitions that this node leads.
pub(crate) async fn begin(
    frontend: &Arc<Frontend>,
    head: Head,
    request: &WriteTxnMarkersRequest,
) -> Reply {
    let may = head.access.cluster().and_then(|()| check_available(frontend, Library::Other));
    let mut markers = Vec::with_capacity(request.markers.len());
    for marker in &request.markers {
        let mut topics = Vec::with_capacity(marker.topics.len());
        for topic in &marker.topics {
            let mut partitions = Vec::with_capacity(topic.partition_indexes.len());
            for index in &topic.partition_indexes {
                let written = match may.clone() {
                    Ok(()) => write(frontend, marker, &topic.name, *index).await,
                    refused => refused,
                };
                let result =
                    WritableTxnMarkerPartitionResult::default().with_partition_index(*index);
                partitions.push(
                    result.with_error_code(written.map_or_else(|why| why.code.code(), |()| 0)),
                );
            }
            topics.push(
                WritableTxnMarkerTopicResult::default()
                    .with_name(topic.name.clone())
                    .with_partitions(partitions),
            );
        }
        markers.push(
            WritableTxnMarkerResult::default()
                .with_producer_id(marker.producer_id)
                .with_topics(topics),
        );
    }
    head.ready(&WriteTxnMarkersResponse::default().with_markers(markers))
}

async fn write(
    frontend: &Arc<Frontend>,
    asked: &WritableTxnMarker,
    topic: &str,
    index: i32,
) -> Result<(), Refusal> {
    let producer = Producer::new(asked.producer_id.0, asked.producer_epoch);
    if !producer.id.is_some() || topic == TRANSACTIONS_TOPIC {
        return Err(Refusal::invalid(
            "a marker needs a producer id, and a topic that has transactions",
        ));
    }
    let view = frontend.broker.topic_by_name(topic).ok_or_else(Refusal::unknown_topic)?;
    let id = TopicPartition { topic: view.id(), partition: PartitionIndex(index) };
    let ending = Ending::of(asked.transaction_result);
    let marker = Marker { ending, coordinator_epoch: asked.coordinator_epoch };
    let written = write_here(
        &frontend.broker,
        &frontend.groups,
        id,
        producer,
        marker,
        MarkerSender::Operator,
    )
    .await;
    written.map_err(|why| Refusal::from(&why))?;
    warn!(topic, partition = index, producer = %producer.id, ?ending, "an operator has ended a transaction in a partition");
    Ok(())
}
