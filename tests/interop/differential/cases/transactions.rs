//! Transactions: each request in each state of its transactional id.

use anyhow::{Result, ensure};
use walrus_testing::wait::eventually;
use walrus_wire::kafka_protocol::messages::{
    add_partitions_to_txn_request::AddPartitionsToTxnTopic,
    fetch_request::{FetchPartition, FetchTopic},
    list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    offset_fetch_request::OffsetFetchRequestTopic,
    produce_request::{PartitionProduceData, TopicProduceData},
    txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic},
    write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic},
    *,
};

use super::{ALL, Case, case};
use crate::scene::{Scene, coordinator, idempotent, stamped, text, topic};

/// The versions of AddPartitionsToTxn that clients send.
const OF_CLIENTS: &[i16] = &[0, 1, 2, 3];

fn id(scene: &Scene) -> TransactionalId {
    TransactionalId(scene.group.0.clone())
}

/// Repeats a step of a set-up until its code is 0.
fn done(scene: &mut Scene, step: impl Fn(&mut Scene) -> Result<i16>) -> Result<()> {
    eventually("a step of the set-up", || {
        let code = step(scene)?;
        ensure!(code == 0, "it gets code {code}");
        Ok(())
    })
}

fn init(scene: &Scene) -> InitProducerIdRequest {
    let request = InitProducerIdRequest::default().with_transactional_id(Some(id(scene)));
    request.with_transaction_timeout_ms(600_000)
}

fn add(scene: &Scene, epoch: i16, partitions: &[i32]) -> AddPartitionsToTxnRequest {
    let topic = AddPartitionsToTxnTopic::default().with_name(scene.topic.clone());
    AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(id(scene))
        .with_v3_and_below_producer_id(scene.producer)
        .with_v3_and_below_producer_epoch(epoch)
        .with_v3_and_below_topics(vec![topic.with_partitions(partitions.to_vec())])
}

fn add_offsets(scene: &Scene, epoch: i16) -> AddOffsetsToTxnRequest {
    AddOffsetsToTxnRequest::default()
        .with_transactional_id(id(scene))
        .with_producer_id(scene.producer)
        .with_producer_epoch(epoch)
        .with_group_id(scene.group.clone())
}

fn commit_offset(scene: &Scene, epoch: i16) -> TxnOffsetCommitRequest {
    let part = TxnOffsetCommitRequestPartition::default().with_committed_offset(7);
    let topic = TxnOffsetCommitRequestTopic::default()
        .with_name(scene.topic.clone())
        .with_topic_id(scene.topic_id);
    TxnOffsetCommitRequest::default()
        .with_transactional_id(id(scene))
        .with_producer_id(scene.producer)
        .with_producer_epoch(epoch)
        .with_group_id(scene.group.clone())
        .with_topics(vec![topic.with_partitions(vec![part])])
}

fn end(scene: &Scene, epoch: i16, commits: bool) -> EndTxnRequest {
    EndTxnRequest::default()
        .with_transactional_id(id(scene))
        .with_producer_id(scene.producer)
        .with_producer_epoch(epoch)
        .with_committed(commits)
}

fn produce(scene: &Scene, epoch: i16, sequence: i32, attributes: u8) -> ProduceRequest {
    let batch = stamped(&idempotent(scene, epoch, sequence, 2), |bytes| bytes[22] |= attributes);
    let data = PartitionProduceData::default().with_records(Some(batch));
    let topic = TopicProduceData::default().with_name(scene.topic.clone());
    ProduceRequest::default()
        .with_transactional_id(Some(id(scene)))
        .with_acks(-1)
        .with_timeout_ms(9_000)
        .with_topic_data(vec![topic.with_partition_data(vec![data])])
}

fn fetch(scene: &Scene, isolation: i8) -> FetchRequest {
    let part = FetchPartition::default().with_partition_max_bytes(1 << 20);
    let topic = FetchTopic::default().with_topic(scene.topic.clone()).with_partitions(vec![part]);
    FetchRequest::default().with_isolation_level(isolation).with_topics(vec![topic])
}

fn stable_offset(scene: &Scene) -> OffsetFetchRequest {
    let topic = OffsetFetchRequestTopic::default().with_name(scene.topic.clone());
    OffsetFetchRequest::default()
        .with_group_id(scene.group.clone())
        .with_require_stable(true)
        .with_topics(Some(vec![topic.with_partition_indexes(vec![0])]))
}

fn describe(scene: &Scene) -> DescribeTransactionsRequest {
    DescribeTransactionsRequest::default().with_transactional_ids(vec![id(scene)])
}

/// The coordinator of the id is loaded, and does not know the id.
fn unknown(scene: &mut Scene) -> Result<()> {
    const TRANSACTIONAL_ID_NOT_FOUND: i16 = 105;
    topic(scene)?;
    done(scene, |scene| {
        let find = FindCoordinatorRequest::default().with_key(id(scene).0).with_key_type(1);
        scene.client.ask(2, &find)?;
        let described = scene.client.ask(0, &describe(scene))?;
        Ok(described.transaction_states[0].error_code - TRANSACTIONAL_ID_NOT_FOUND)
    })
}

/// A producer with epoch 0 and no transaction.
fn empty(scene: &mut Scene) -> Result<()> {
    unknown(scene)?;
    coordinator(scene)?;
    done(scene, |scene| {
        let answer = scene.client.ask(4, &init(scene))?;
        scene.producer = answer.producer_id;
        Ok(answer.error_code)
    })
}

/// Its successor has epoch 1.
fn fenced(scene: &mut Scene) -> Result<()> {
    empty(scene)?;
    done(scene, |scene| Ok(scene.client.ask(4, &init(scene))?.error_code))
}

/// An open transaction with two records and an offset.
fn ongoing(scene: &mut Scene) -> Result<()> {
    empty(scene)?;
    done(scene, |scene| {
        let topics = scene.client.ask(3, &add(scene, 0, &[0]))?.results_by_topic_v3_and_below;
        Ok(topics[0].results_by_partition[0].partition_error_code)
    })?;
    done(scene, |scene| {
        let answer = scene.client.ask(9, &produce(scene, 0, 0, 0x10))?;
        Ok(answer.responses[0].partition_responses[0].error_code)
    })?;
    done(scene, |scene| Ok(scene.client.ask(3, &add_offsets(scene, 0))?.error_code))?;
    done(scene, |scene| {
        Ok(scene.client.ask(3, &commit_offset(scene, 0))?.topics[0].partitions[0].error_code)
    })
}

/// That transaction has ended by an EndTxn of this version, and all its markers are written.
fn ended<const COMMITS: bool, const VERSION: i16>(scene: &mut Scene) -> Result<()> {
    ongoing(scene)?;
    // The second one is a retry, and succeeds when the transaction is complete.
    for _ in 0..2 {
        done(scene, |scene| Ok(scene.client.ask(VERSION, &end(scene, 0, COMMITS))?.error_code))?;
    }
    Ok(())
}

pub(super) fn cases() -> Vec<Case> {
    let committed = ended::<true, 3>;
    let aborted = ended::<false, 3>;
    let committed_2 = ended::<true, 5>;
    let aborted_2 = ended::<false, 5>;
    vec![
        case("init a new transactional id", ALL, unknown, init),
        case("init a transactional id again", ALL, empty, init),
        case("init with a timeout of 0", &[4], unknown, |s| init(s).with_transaction_timeout_ms(0)),
        case("init with a timeout of a day", &[4], unknown, |s| {
            init(s).with_transaction_timeout_ms(86_400_000)
        }),
        case("init with the own epoch", &[3, 4, 5], empty, |s| {
            init(s).with_producer_id(s.producer).with_producer_epoch(0)
        }),
        case("init with a fenced epoch", &[3, 4, 5], fenced, |s| {
            init(s).with_producer_id(s.producer).with_producer_epoch(0)
        }),
        case("init during a transaction", &[4], ongoing, init),
        case("add a partition", OF_CLIENTS, empty, |s| add(s, 0, &[0, 1])),
        case("add a partition that is not there", &[3], empty, |s| add(s, 0, &[0, 9])),
        case("add a partition to an unknown id", &[3], unknown, |s| add(s, 0, &[0])),
        case("add a partition with a fenced epoch", OF_CLIENTS, fenced, |s| add(s, 0, &[0])),
        case("add offsets", ALL, empty, |s| add_offsets(s, 0)),
        case("add offsets to an unknown id", &[3], unknown, |s| add_offsets(s, 0)),
        case("add offsets with a fenced epoch", ALL, fenced, |s| add_offsets(s, 0)),
        case("commit an offset in a transaction", ALL, ongoing, |s| commit_offset(s, 0)),
        case("commit an offset without a transaction", ALL, empty, |s| commit_offset(s, 0)),
        case("commit an offset with a fenced epoch", ALL, fenced, |s| commit_offset(s, 0)),
        case("commit an offset as an unknown member", &[3, 6], ongoing, |s| {
            commit_offset(s, 0).with_member_id(text("nobody")).with_generation_id_or_member_epoch(1)
        }),
        case("commit an offset of an unknown topic", &[5, 6], ongoing, |s| {
            let mut request = commit_offset(s, 0);
            request.topics[0].name = TopicName(text("not-there"));
            request.topics[0].topic_id = uuid::Uuid::from_u128(7);
            request
        }),
        case("fetch an offset of an open transaction", &[7], ongoing, stable_offset),
        case("fetch an offset of a committed transaction", &[7], committed, stable_offset),
        case("fetch an offset of an aborted transaction", &[7], aborted, stable_offset),
        case("commit a transaction", ALL, ongoing, |s| end(s, 0, true)),
        case("abort a transaction", ALL, ongoing, |s| end(s, 0, false)),
        case("commit no transaction", &[3, 5], empty, |s| end(s, 0, true)),
        case("abort no transaction", &[3, 5], empty, |s| end(s, 0, false)),
        case("commit for an unknown id", &[3, 5], unknown, |s| end(s, 0, true)),
        case("commit with a fenced epoch", ALL, fenced, |s| end(s, 0, true)),
        case("commit again", &[3], committed, |s| end(s, 0, true)),
        case("abort what is committed", &[3], committed, |s| end(s, 0, false)),
        case("commit what is aborted", &[3], aborted, |s| end(s, 0, true)),
        case("commit again with the old epoch", &[5], committed_2, |s| end(s, 0, true)),
        case("commit again with the new epoch", &[5], committed_2, |s| end(s, 1, true)),
        case("abort a commit with the old epoch", &[5], committed_2, |s| end(s, 0, false)),
        case("abort a commit with the new epoch", &[5], committed_2, |s| end(s, 1, false)),
        case("abort again with the old epoch", &[5], aborted_2, |s| end(s, 0, false)),
        case("commit an abort with the old epoch", &[5], aborted_2, |s| end(s, 0, true)),
        case("write without adding the partition", &[9, 11, 12], empty, |s| produce(s, 0, 0, 0x10)),
        case("write with a fenced epoch", &[9, 11, 12], fenced, |s| produce(s, 0, 0, 0x10)),
        case("write a plain batch within a transaction", &[9], ongoing, |s| produce(s, 0, 2, 0)),
        case("write after the end of a transaction", &[9, 11], aborted, |s| produce(s, 0, 2, 0x10)),
        case("write with the epoch of the last transaction", &[12], aborted_2, |s| {
            produce(s, 0, 2, 0x10)
        }),
        case("read an open transaction as committed", &[4, 12], ongoing, |s| fetch(s, 1)),
        case("read an open transaction as uncommitted", &[12], ongoing, |s| fetch(s, 0)),
        case("read a committed transaction", &[12], committed, |s| fetch(s, 1)),
        case("read an aborted transaction", &[4, 12], aborted, |s| fetch(s, 1)),
        case("read an aborted transaction as uncommitted", &[12], aborted, |s| fetch(s, 0)),
        case("list the last stable offset", &[2, 7], ongoing, |s| {
            let topic = ListOffsetsTopic::default().with_name(s.topic.clone());
            let latest = ListOffsetsPartition::default().with_timestamp(-1);
            ListOffsetsRequest::default()
                .with_replica_id(BrokerId(-1))
                .with_isolation_level(1)
                .with_topics(vec![topic.with_partitions(vec![latest])])
        }),
        case("describe an unknown transaction", &[0], unknown, describe),
        case("describe a committed transaction", &[0], committed_2, describe),
        case("abort a transaction by a marker", &[1], ongoing, |s| {
            let topic = WritableTxnMarkerTopic::default().with_name(s.topic.clone());
            let marker = WritableTxnMarker::default().with_producer_id(s.producer);
            let marker = marker.with_topics(vec![topic.with_partition_indexes(vec![0, 9])]);
            WriteTxnMarkersRequest::default().with_markers(vec![marker])
        }),
    ]
}
