//! Several ports for clients: whoever comes by one of them finds all nodes by the addresses of that
//! name, in Metadata, FindCoordinator, DescribeCluster and the leader hints of Produce and Fetch.

use std::{collections::BTreeMap, net::SocketAddr};

use anyhow::{Context as _, Result, ensure};
use walrus_testing::wait::until;
use walrus_tests::{
    Addresses, Cluster, NodeSettings, folder,
    raw::{RawClient, brokers},
    text::TextClient,
};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        DescribeClusterRequest, FetchRequest, FindCoordinatorRequest, MetadataRequest,
        ProduceRequest, TopicName,
        fetch_request::{FetchPartition, FetchTopic},
        metadata_request::MetadataRequestTopic,
        produce_request::{PartitionProduceData, TopicProduceData},
    },
    protocol::StrBytes,
};

/// Three nodes; those of `with` have a listener `inside`, advertised as `inside<id>`.
struct Net {
    cluster: Cluster,
    /// Where each of those listeners is.
    inside: BTreeMap<i32, SocketAddr>,
    _folder: tempfile::TempDir,
}

impl Net {
    fn start(with: &[i32]) -> Result<Self> {
        let folder = folder()?;
        let places = Addresses::free(with.len())?;
        let inside: BTreeMap<i32, SocketAddr> =
            with.iter().copied().zip(places.iter().map(|at| at.client)).collect();
        let cluster = Cluster::start_each(folder.path(), 3, |id| match inside.get(&id) {
            Some(port) => NodeSettings::default()
                .flag("--listener", format!("inside={port},advertise=inside{id}:1909{id}")),
            None => NodeSettings::default(),
        })?;
        Ok(Self { cluster, inside, _folder: folder })
    }

    fn client(&self, id: i32) -> SocketAddr {
        self.cluster.node(id).client_address()
    }

    /// Node 1 by that name.
    fn by_inside(&self) -> Result<RawClient> {
        RawClient::connect(*self.inside.get(&1).context("node 1 has the listener")?)
    }
}

fn name(topic: &str) -> TopicName {
    TopicName(StrBytes::from_string(topic.to_owned()))
}

fn inside(ids: &[i32]) -> BTreeMap<i32, String> {
    ids.iter().map(|id| (*id, format!("inside{id}:1909{id}"))).collect()
}

/// A topic whose partitions several nodes lead: of one that node 1 does not lead, by name, number
/// and leader.
fn led_elsewhere(net: &Net) -> Result<(String, i32, i32)> {
    for number in 0..30 {
        let topic = format!("t{number}");
        let made =
            TextClient::connect(net.client(1))?.ask(format!("REGISTER {topic}").as_bytes())?;
        ensure!(made == b"OK", "{}", String::from_utf8_lossy(&made));
        let asked = MetadataRequestTopic::default().with_name(Some(name(&topic)));
        let request = MetadataRequest::default().with_topics(Some(vec![asked]));
        let answer = RawClient::connect(net.client(1))?.ask(12, &request)?;
        let led = answer.topics[0]
            .partitions
            .iter()
            .find(|partition| ![-1, 1].contains(&partition.leader_id.0));
        if let Some(partition) = led {
            return Ok((topic, partition.partition_index, partition.leader_id.0));
        }
    }
    anyhow::bail!("node 1 leads everything")
}

#[test]
fn a_client_finds_every_node_by_the_listener_through_which_it_came() -> Result<()> {
    let net = Net::start(&[1, 2, 3])?;
    let expected = inside(&[1, 2, 3]);
    until("every node's listener", || {
        net.inside.values().all(|at| brokers(*at).is_ok_and(|found| found == expected))
    })?;
    let by_client = brokers(net.client(1))?;
    let clients = net.cluster.ids().into_iter().map(|id| (id, net.client(id).to_string()));
    ensure!(by_client == clients.collect(), "{by_client:?}");

    let listed = net.cluster.node(1).ctl(&["node", "list"])?.text()?;
    ensure!(listed.contains(&format!("{} inside=inside2:19092 ", net.client(2))), "{listed}");

    let mut client = net.by_inside()?;
    let described = client.ask(0, &DescribeClusterRequest::default())?;
    let hosts: Vec<&str> = described.brokers.iter().map(|broker| &*broker.host).collect();
    ensure!(hosts.iter().all(|host| host.starts_with("inside")), "{hosts:?}");

    let group = FindCoordinatorRequest::default()
        .with_coordinator_keys(vec![StrBytes::from_static_str("readers")]);
    until("a coordinator", || {
        client.ask(4, &group).is_ok_and(|found| {
            let coordinator = &found.coordinators[0];
            coordinator.error_code == 0 && coordinator.host.starts_with("inside")
        })
    })?;

    let (topic, partition, leader) = led_elsewhere(&net)?;
    let data = PartitionProduceData::default()
        .with_index(partition)
        .with_records(Some(bytes::Bytes::from_static(&[0; 61])));
    let data = TopicProduceData::default().with_name(name(&topic)).with_partition_data(vec![data]);
    let request = ProduceRequest::default().with_acks(-1).with_topic_data(vec![data]);
    let refused = client.ask(10, &request)?;
    let code = refused.responses[0].partition_responses[0].error_code;
    ensure!(code == ResponseError::NotLeaderOrFollower.code(), "produce: {code}");
    let hinted = refused.node_endpoints.iter().find(|node| node.node_id.0 == leader);
    ensure!(hinted.is_some_and(|node| node.host.starts_with("inside")), "{refused:?}");

    let partition = FetchPartition::default().with_partition(partition).with_partition_max_bytes(9);
    let topics = FetchTopic::default().with_topic(name(&topic)).with_partitions(vec![partition]);
    let request = FetchRequest::default().with_max_bytes(9).with_topics(vec![topics]);
    // Version 12 is the last that names topics, and hints have come since version 16: by id.
    let answer = client.ask(12, &request)?;
    let code = answer.responses[0].partitions[0].error_code;
    ensure!(code == ResponseError::NotLeaderOrFollower.code(), "fetch: {code}");
    Ok(())
}

/// As in a cluster where some nodes are still of a version without listeners.
#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_node_without_the_listener_is_left_out_and_named_in_the_log() -> Result<()> {
    let net = Net::start(&[1, 2])?;
    let expected = inside(&[1, 2]);
    let at = *net.inside.get(&1).context("node 1 has the listener")?;
    until("both", || brokers(at).is_ok_and(|found| found == expected))?;
    until("a word about node 3", || {
        // Asked again and again, as clients do.
        brokers(at).is_ok() && {
            let log = net.cluster.node(1).log();
            log.contains("clients of this listener cannot use") && log.contains("node=n3")
        }
    })
    .map(drop)
}
