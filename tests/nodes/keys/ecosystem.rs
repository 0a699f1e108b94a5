//! The rows of transactions, the consumer protocol and quotas. Nobody has used the transactional id.

use walrus_wire::{Api, kafka_protocol::messages::*};

use super::{
    Ask, World,
    requests::{text, topic},
    row,
};

const INVALID_PRODUCER_ID_MAPPING: i16 = 49;

fn id() -> TransactionalId {
    TransactionalId(text("t"))
}

fn add_partitions_as_broker() -> AddPartitionsToTxnRequest {
    let of_client = add_partitions();
    let transaction = add_partitions_to_txn_request::AddPartitionsToTxnTransaction::default()
        .with_transactional_id(of_client.v3_and_below_transactional_id)
        .with_producer_id(of_client.v3_and_below_producer_id)
        .with_topics(of_client.v3_and_below_topics);
    AddPartitionsToTxnRequest::default().with_transactions(vec![transaction])
}

fn add_partitions() -> AddPartitionsToTxnRequest {
    let named =
        add_partitions_to_txn_request::AddPartitionsToTxnTopic::default().with_name(topic());
    AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(id())
        .with_v3_and_below_topics(vec![named.with_partitions(vec![0])])
}

fn markers() -> WriteTxnMarkersRequest {
    use write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
    let named =
        WritableTxnMarkerTopic::default().with_name(topic()).with_partition_indexes(vec![9]);
    WriteTxnMarkersRequest::default()
        .with_markers(vec![WritableTxnMarker::default().with_topics(vec![named])])
}

pub(super) fn offsets(world: &World) -> TxnOffsetCommitRequest {
    use txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic};
    let missing = TxnOffsetCommitRequestPartition::default().with_partition_index(9);
    let named = TxnOffsetCommitRequestTopic::default()
        .with_name(topic())
        .with_topic_id(world.topic.0)
        .with_partitions(vec![missing]);
    TxnOffsetCommitRequest::default()
        .with_transactional_id(id())
        .with_group_id(GroupId(text("g")))
        .with_topics(vec![named])
}

fn quota() -> AlterClientQuotasRequest {
    use alter_client_quotas_request::{EntityData, EntryData, OpData};
    let user =
        EntityData::default().with_entity_type(text("user")).with_entity_name(Some(text("u")));
    let rate = OpData::default().with_key(text("producer_byte_rate")).with_value(9.0);
    AlterClientQuotasRequest::default()
        .with_entries(vec![EntryData::default().with_entity(vec![user]).with_ops(vec![rate])])
}

pub(super) fn rows() -> Vec<(Api, Ask)> {
    transactions().into_iter().chain(quotas_and_groups()).collect()
}

fn transactions() -> Vec<(Api, Ask)> {
    vec![
        row(
            Api::AddPartitionsToTxn,
            |_, version| if version < 4 { add_partitions() } else { add_partitions_as_broker() },
            |r| {
                let of_broker = r.results_by_transaction.iter().flat_map(|one| &one.topic_results);
                let topics = r.results_by_topic_v3_and_below.iter().chain(of_broker);
                topics.map(|topic| topic.results_by_partition[0].partition_error_code).collect()
            },
            &[INVALID_PRODUCER_ID_MAPPING],
            AddPartitionsToTxnRequest::default(),
        ),
        row(
            Api::AddOffsetsToTxn,
            |_, _| {
                AddOffsetsToTxnRequest::default()
                    .with_transactional_id(id())
                    .with_group_id(GroupId(text("g")))
            },
            |r| vec![r.error_code],
            &[INVALID_PRODUCER_ID_MAPPING],
            AddOffsetsToTxnRequest::default(),
        ),
        row(
            Api::EndTxn,
            |_, _| EndTxnRequest::default().with_transactional_id(id()),
            |r| vec![r.error_code],
            &[INVALID_PRODUCER_ID_MAPPING],
            EndTxnRequest::default(),
        ),
        row(
            Api::WriteTxnMarkers,
            |_, _| markers(),
            |r| vec![r.markers[0].topics[0].partitions[0].error_code],
            &[3],
            WriteTxnMarkersRequest::default(),
        ),
        row(
            Api::TxnOffsetCommit,
            |world, _| offsets(world),
            |r| vec![r.topics[0].partitions[0].error_code],
            &[3],
            TxnOffsetCommitRequest::default(),
        ),
    ]
}

fn quotas_and_groups() -> Vec<(Api, Ask)> {
    vec![
        row(
            Api::AlterClientQuotas,
            |_, _| quota(),
            |r| vec![r.entries[0].error_code],
            &[0],
            AlterClientQuotasRequest::default(),
        ),
        row(
            Api::ConsumerGroupHeartbeat,
            |_, _| {
                ConsumerGroupHeartbeatRequest::default()
                    .with_group_id(GroupId(text("none")))
                    .with_member_id(text("m"))
                    .with_member_epoch(1)
            },
            |r| vec![r.error_code],
            &[25],
            ConsumerGroupHeartbeatRequest::default(),
        ),
        row(
            Api::ConsumerGroupDescribe,
            |_, _| {
                ConsumerGroupDescribeRequest::default().with_group_ids(vec![GroupId(text("none"))])
            },
            |r| vec![r.groups[0].error_code],
            &[69],
            ConsumerGroupDescribeRequest::default(),
        ),
    ]
}
