//! A leader that restarts before another node could replace it serves its partitions from the first
//! request on: some calls of clients do not retry.

use anyhow::{Context as _, Result, ensure};
use walrus_load::topic;
use walrus_tests::{
    Cluster, NodeSettings, folder, left_out,
    load::{Topics, whole},
    raw::RawClient,
};
use walrus_wire::kafka_protocol::{
    messages::{
        ListOffsetsRequest, TopicName,
        list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    },
    protocol::StrBytes,
};

const TOPIC: &str = "restarted";
/// So many that sealing them takes longer than a client needs to connect.
const PARTITIONS: usize = 90;
/// What a node logs if it has waited for its partitions in vain.
const GAVE_UP: &str = "still recovering";

fn latest(partitions: &[i32]) -> ListOffsetsRequest {
    let asked_partition = |index: &i32| {
        ListOffsetsPartition::default().with_partition_index(*index).with_timestamp(-1)
    };
    let topic = ListOffsetsTopic::default()
        .with_name(TopicName(StrBytes::from_static_str(TOPIC)))
        .with_partitions(partitions.iter().map(asked_partition).collect());
    ListOffsetsRequest::default().with_topics(vec![topic])
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_restarted_leader_answers_its_first_request() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    topic::create(&cluster.client(), &Topics::one(TOPIC, PARTITIONS), 3, &[])?;
    whole(&cluster, TOPIC, 3)?;
    let mut led = Vec::new();
    for index in (0..).take(PARTITIONS) {
        if cluster.leader(2, TOPIC, index)? == 2 {
            led.push(index);
        }
    }
    ensure!(!led.is_empty(), "node 2 leads nothing");

    // All stop before one is killed, so that nobody replaces it.
    for id in cluster.ids() {
        cluster.node(id).freeze()?;
    }
    cluster.kill(cluster.ids())?;
    for id in cluster.ids() {
        cluster.node_mut(id).spawn()?;
    }
    cluster.node_mut(2).wait_ready()?;
    let mut client = RawClient::connect(cluster.node(2).client_address())?;
    let answer = client.ask(5, &latest(&led))?.topics.pop().context("a topic")?;

    let late = |id| cluster.node(id).log().contains("fencing a broker");
    if cluster.node(2).log().contains(GAVE_UP) || cluster.ids().into_iter().any(late) {
        return left_out::not_reached("on this machine a start took more than a lease");
    }
    let refused = answer.partitions.iter().filter(|partition| partition.error_code != 0);
    let refused: Vec<_> =
        refused.map(|partition| (partition.partition_index, partition.error_code)).collect();
    ensure!(refused.is_empty() && answer.partitions.len() == led.len(), "refused: {refused:?}");
    Ok(())
}
