//! A leader names the end of its log only when another node has confirmed that it still leads (M6).

use anyhow::{Context as _, Result, ensure};
use walrus_load::topic;
use walrus_testing::wait::eventually;
use walrus_tests::{
    Cluster, NodeSettings, folder,
    load::{PARTITIONS, Topics, whole},
    raw::RawClient,
};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        FetchRequest, ListOffsetsRequest, OffsetForLeaderEpochRequest, TopicName,
        fetch_request::{FetchPartition, FetchTopic},
        list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
        offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic},
    },
    protocol::StrBytes,
};

const TOPIC: &str = "ends";
const LATEST: i64 = -1;
const VERSION: i16 = 4;

fn name() -> TopicName {
    TopicName(StrBytes::from_static_str(TOPIC))
}

fn offset_at(index: i32, timestamp: i64) -> ListOffsetsRequest {
    let asked =
        ListOffsetsPartition::default().with_partition_index(index).with_timestamp(timestamp);
    let topic = ListOffsetsTopic::default().with_name(name()).with_partitions(vec![asked]);
    ListOffsetsRequest::default().with_topics(vec![topic])
}

fn end_of_epoch(index: i32) -> OffsetForLeaderEpochRequest {
    let asked = OffsetForLeaderPartition::default().with_partition(index);
    let topic = OffsetForLeaderTopic::default().with_topic(name()).with_partitions(vec![asked]);
    OffsetForLeaderEpochRequest::default().with_topics(vec![topic])
}

fn fetch_past_the_end(index: i32) -> FetchRequest {
    let asked = FetchPartition::default().with_partition(index).with_fetch_offset(7);
    let topic = FetchTopic::default().with_topic(name()).with_partitions(vec![asked]);
    FetchRequest::default().with_topics(vec![topic])
}

/// The error codes of the latest offset, a lookup by time, the end of an epoch, and a Fetch past the
/// end. All are asked at once, so that each arrives within the lease.
fn error_codes(cluster: &Cluster, leader: i32, index: i32) -> Result<[i16; 4]> {
    let connect = || RawClient::connect(cluster.node(leader).client_address());
    let [mut latest, mut by_time, mut epoch, mut fetch] =
        [connect()?, connect()?, connect()?, connect()?];
    latest.send(VERSION, &offset_at(index, LATEST))?;
    by_time.send(VERSION, &offset_at(index, 0))?;
    epoch.send(VERSION, &end_of_epoch(index))?;
    fetch.send(VERSION, &fetch_past_the_end(index))?;
    Ok([
        latest.answer::<ListOffsetsRequest>(VERSION)?.topics[0].partitions[0].error_code,
        by_time.answer::<ListOffsetsRequest>(VERSION)?.topics[0].partitions[0].error_code,
        epoch.answer::<OffsetForLeaderEpochRequest>(VERSION)?.topics[0].partitions[0].error_code,
        fetch.answer::<FetchRequest>(VERSION)?.responses[0].partitions[0].error_code,
    ])
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_leader_that_nobody_confirms_names_no_end_although_its_lease_lasts() -> Result<()> {
    let folder = folder()?;
    // The lease has to outlast the questions, or its end would explain their errors.
    let cluster =
        Cluster::start(folder.path(), 3, &NodeSettings::with("failover: {lease-ms: 5s}"))?;
    topic::create(&cluster.client(), &Topics::one(TOPIC, PARTITIONS), 3, &[])?;
    whole(&cluster, TOPIC, 3)?;
    let (leader, index) = eventually("a leader that answers, and is not the controller", || {
        let controller = cluster.controller()?;
        let led = |index| Some((cluster.leader(1, TOPIC, index).ok()?, index));
        let mut all = (0..).take(PARTITIONS).filter_map(led);
        let (leader, index) = all.find(|(leader, _)| *leader != controller).context("none")?;
        let codes = error_codes(&cluster, leader, index)?;
        ensure!(codes == [0, 0, 0, ResponseError::OffsetOutOfRange.code()], "{codes:?}");
        Ok((leader, index))
    })?;

    // The leader cannot tell whether the silent nodes have replaced it.
    for id in cluster.ids().into_iter().filter(|id| *id != leader) {
        cluster.node(id).freeze()?;
    }
    let codes = error_codes(&cluster, leader, index)?;
    ensure!(codes == [ResponseError::NotLeaderOrFollower.code(); 4], "{codes:?}");
    Ok(())
}
