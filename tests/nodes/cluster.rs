//! Three nodes: they form a cluster, they share topics, and any one of them may go at any time.

use std::{
    collections::BTreeSet,
    fs,
    net::SocketAddr,
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

use anyhow::{Context as _, Result, anyhow, ensure};
use serde_json::Value;
use walrus_load::topic::{self, Topics};
use walrus_testing::wait::{eventually, until};
use walrus_tests::{
    Addresses, Cluster, Node, NodeSettings,
    fault::Victim,
    files::the_same_on_all,
    folder,
    load::{self, Load, PARTITIONS, read},
    raw::RawClient,
};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        BrokerId, CreatePartitionsRequest, CreateTopicsRequest, TopicName,
        create_partitions_request::CreatePartitionsTopic,
        create_topics_request::{CreatableReplicaAssignment, CreatableTopic},
    },
    protocol::StrBytes,
};

const NODES: usize = 3;

fn three(folder: &tempfile::TempDir) -> Result<Cluster> {
    Cluster::start(folder.path(), NODES, &NodeSettings::default())
}

/// Three that roll their segments often: what happens falls into rolls, too.
fn rolling(folder: &tempfile::TempDir) -> Result<Cluster> {
    Cluster::start(folder.path(), NODES, &small_segments())
}

fn small_segments() -> NodeSettings {
    NodeSettings::default()
        .env("WALRUS_MAX_SEGMENT_BYTES", 128 << 10)
        .env("WALRUS_MONITOR_CHECK_MS", 50)
}

/// Load on a topic of three copies.
fn load(cluster: &Cluster, topic: &str) -> Result<Load> {
    Load::start(cluster, topic, 3)
}

/// Stops the load, reads everything back, and holds it against what was acked.
fn verify(load: Load, cluster: &Cluster) -> Result<()> {
    let (history, topics) = load.stop()?;
    if cluster.ids().into_iter().all(|id| cluster.node(id).is_running()) {
        println!("all nodes had all after {:?}", the_same_on_all(cluster)?);
    }
    let verdict = read(&cluster.client(), &topics, &history)?;
    println!(
        "{} acked, {} unknown, {} refused, {} read",
        verdict.acked, verdict.unknown, verdict.refused, verdict.records_read
    );
    ensure!(verdict.refused == 0 && verdict.unknown == 0, "clients saw errors: {verdict:#?}");
    Ok(())
}

/// Waits until every replica of every partition is shown in sync by every node.
fn whole(cluster: &Cluster, topic: &str) -> Result<Duration> {
    load::whole(cluster, topic, NODES)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn nodes_that_are_told_of_each_other_form_one_cluster_and_find_it_again() -> Result<()> {
    let folder = folder()?;
    let mut cluster = three(&folder)?;
    let first = cluster.shown_by(1)?;
    ensure!(first.nodes.len() == NODES, "{first:?}");
    for id in cluster.ids() {
        ensure!(cluster.shown_by(id)?.id == first.id, "node {id} is in another cluster");
    }
    for id in cluster.ids() {
        ensure!(cluster.node_mut(id).terminate()?.success());
    }
    // In another order than they were started in, and none of them founds anything.
    cluster.restart([3, 1, 2])?;
    cluster.wait_until_all_are_shown()?;
    ensure!(cluster.shown_by(3)?.id == first.id, "the cluster is another one");
    Ok(())
}

#[test]
fn a_cluster_of_one_is_joined_through_any_member() -> Result<()> {
    let folder = folder()?;
    let alone = Node::start(&folder.path().join("n1"), NodeSettings::default())?;
    let mut cluster = Cluster::of(alone);
    let load = Load::start(&cluster, "before", 1)?;
    load.until_more(1_000)?;
    let (history, topics) = load.stop()?;
    ensure!(cluster.join(folder.path(), 1, &NodeSettings::default())? == 2);
    ensure!(cluster.join(folder.path(), 2, &NodeSettings::default())? == 3);
    let shown = cluster.shown_by(3)?;
    ensure!(shown.nodes.len() == NODES && shown == cluster.shown_by(1)?, "{shown:?}");
    // Who leads is no part of it: the cluster balances leaders as soon as there are others.
    read(&cluster.client(), &topics, &history).map(drop)
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_node_without_its_folder_is_sent_away_with_both_storage_ids() -> Result<()> {
    let folder = folder()?;
    let mut cluster = three(&folder)?;
    cluster.node_mut(2).kill()?;
    let data_dir = cluster.node(2).data_dir().to_path_buf();
    let old = storage_id(&data_dir)?;
    fs::remove_dir_all(&data_dir)?;
    let node = cluster.node_mut(2);
    node.spawn()?;
    ensure!(!node.ended()?.success(), "a node without its folder took part");
    let log = node.log();
    let new = storage_id(&data_dir)?;
    ensure!(old != new && log.contains(&old) && log.contains(&new), "{log}");
    ensure!(log.contains("\n  next: ") && log.contains("cluster.replace-lost-disk"), "{log}");
    Ok(())
}

/// What the directory of node 2 says that it is.
fn storage_id(data_dir: &Path) -> Result<String> {
    let text = fs::read_to_string(data_dir.join("node_2").join("identity.json"))?;
    let (_, rest) = text.split_once("\"storage_id\": \"").context("no storage id")?;
    Ok(rest.split('"').next().unwrap_or_default().to_owned())
}

#[test]
fn a_node_of_another_cluster_is_refused_with_both_cluster_ids() -> Result<()> {
    let folder = folder()?;
    let cluster = three(&folder)?;
    let ours = cluster.shown_by(1)?.id;
    let addresses = Addresses::free(1)?.remove(0);
    let data_dir = folder.path().join("stranger");
    let mut alone = Node::new(4, &data_dir, addresses, NodeSettings::default());
    alone.restart()?;
    let mut asked = RawClient::connect(alone.client_address())?;
    let request = walrus_wire::kafka_protocol::messages::DescribeClusterRequest::default();
    let theirs = asked.ask(0, &request)?.cluster_id.to_string();
    ensure!(alone.terminate()?.success());
    let join = NodeSettings::default().flag("--join", cluster.node(1).peer_address());
    let mut stranger = Node::new(4, &data_dir, addresses, join);
    stranger.spawn()?;
    ensure!(!stranger.ended()?.success(), "a node of another cluster took part");
    let log = stranger.log();
    ensure!(log.contains(&ours) && log.contains(&theirs) && log.contains("\n  next: "), "{log}");
    Ok(())
}

#[test]
fn partitions_spread_over_the_nodes_and_assignments_are_kept() -> Result<()> {
    let folder = folder()?;
    let cluster = three(&folder)?;
    topic::create(&cluster.client(), &Topics::one("spread", PARTITIONS), 3, &[])?;
    let mut led = Vec::new();
    for index in (0..).take(PARTITIONS) {
        let partition = cluster.partition_shown_by(2, "spread", index)?;
        ensure!(partition.replica_nodes.len() == NODES, "{partition:?}");
        led.push(partition.leader_id.0);
    }
    for id in cluster.ids() {
        let leads = led.iter().filter(|leader| **leader == id).count();
        ensure!(leads == PARTITIONS / NODES, "node {id} leads {leads}: {led:?}");
    }
    let mut client = RawClient::connect(cluster.node(3).client_address())?;
    let assigned = [[2, 3], [3, 1]];
    let assignments = (0..).zip(&assigned).map(|(index, nodes)| {
        CreatableReplicaAssignment::default()
            .with_partition_index(index)
            .with_broker_ids(nodes.iter().map(|id| BrokerId(*id)).collect())
    });
    let chosen = any_topic("chosen").with_assignments(assignments.collect());
    let many = any_topic("many").with_num_partitions(1).with_replication_factor(4);
    let request = CreateTopicsRequest::default().with_topics(vec![chosen, many]);
    let codes: Vec<i16> =
        client.ask(7, &request)?.topics.iter().map(|topic| topic.error_code).collect();
    ensure!(codes == [0, ResponseError::InvalidReplicationFactor.code()], "{codes:?}");
    for (index, nodes) in (0..).zip(assigned) {
        let partition = cluster.partition_shown_by(1, "chosen", index)?;
        let replicas: Vec<i32> = partition.replica_nodes.iter().map(|id| id.0).collect();
        ensure!(replicas == nodes && partition.leader_id.0 == nodes[0], "{partition:?}");
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn producers_go_on_when_any_node_is_killed_and_nothing_acked_is_lost() -> Result<()> {
    let folder = folder()?;
    let mut cluster = rolling(&folder)?;
    let load = load(&cluster, "kills")?;
    load.goes_on("at first")?;
    for victim in [Victim::Follower, Victim::Leader, Victim::Controller] {
        let id = victim.choose(&cluster, "kills")?;
        cluster.node_mut(id).kill()?;
        let first = load.goes_on(&format!("after the {victim:?} was killed"))?;
        println!("{victim:?} {id} killed: nothing waits after {first:?}");
        cluster.node_mut(id).restart()?;
        whole(&cluster, "kills")?;
        load.goes_on(&format!("after the {victim:?} was back"))?;
    }
    verify(load, &cluster)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn with_several_connections_to_each_node_a_killed_leader_costs_no_record() -> Result<()> {
    let folder = folder()?;
    let settings = small_segments().yaml("raft: { replication-connections: 3 }");
    let mut cluster = Cluster::start(folder.path(), NODES, &settings)?;
    let load = load(&cluster, "spread")?;
    load.until_more(2_000)?;
    let leader = cluster.leader(1, "spread", 0)?;
    cluster.kill([leader])?;
    load.goes_on("without the leader")?;
    cluster.restart([leader])?;
    // Every partition has to use its connection to that node again.
    whole(&cluster, "spread")?;
    load.goes_on("after its return")?;
    verify(load, &cluster)
}

/// A topic without any choice of nodes.
fn any_topic(name: &str) -> CreatableTopic {
    CreatableTopic::default()
        .with_name(TopicName(StrBytes::from_string(name.to_owned())))
        .with_num_partitions(-1)
        .with_replication_factor(-1)
}

/// Makes one topic after the other, and lets it grow, until it is told to stop. Answers how many.
fn make_topics(at: SocketAddr, name: &str, stop: &AtomicBool) -> Result<usize> {
    let mut client = RawClient::connect(at)?;
    for made in 0.. {
        if stop.load(Ordering::Relaxed) {
            return Ok(made);
        }
        let topic = any_topic(&format!("{name}-{made}"));
        let topic = topic.with_num_partitions(12).with_replication_factor(2);
        let request = CreateTopicsRequest::default().with_topics(vec![topic]);
        let answer = client.ask(7, &request)?;
        let topic = answer.topics.first().context("an answer for the topic")?;
        ensure!(topic.error_code == 0, "topic {made}: {:?}", topic.error_message);
        let more = CreatePartitionsTopic::default()
            .with_name(topic.name.clone())
            .with_count(24)
            .with_assignments(None);
        let request = CreatePartitionsRequest::default().with_topics(vec![more]);
        let answer = client.ask(3, &request)?;
        let grown = answer.results.first().context("an answer for the partitions")?;
        ensure!(grown.error_code == 0, "more of topic {made}: {:?}", grown.error_message);
    }
    unreachable!("it makes topics for ever")
}

#[test]
fn no_topic_is_refused_because_a_node_dies_while_it_is_made_or_grows() -> Result<()> {
    let folder = folder()?;
    let mut cluster = three(&folder)?;
    cluster.wait_until_all_vote()?;
    let asked = cluster.controller()?;
    let at = cluster.node(asked).client_address();
    for victim in cluster.ids().into_iter().filter(|id| *id != asked) {
        let stop = AtomicBool::new(false);
        let made = thread::scope(|scope| -> Result<usize> {
            let making = scope.spawn(|| make_topics(at, &format!("made-{victim}"), &stop));
            let killed = kill_and_see(&mut cluster, victim, asked);
            stop.store(true, Ordering::Relaxed);
            let made = making.join().map_err(|_panic| anyhow!("making topics panics"))?;
            killed.and(made)
        })?;
        println!("{made} topics were made while node {victim} died");
        cluster.node_mut(victim).restart()?;
        cluster.wait_until_all_are_shown()?;
    }
    Ok(())
}

/// Kills a node and waits until another says that it is fenced.
fn kill_and_see(cluster: &mut Cluster, victim: i32, asked: i32) -> Result<()> {
    cluster.node_mut(victim).kill()?;
    let is_fenced = |node: &Value| node["node"] == victim && node["state"] == "fenced";
    cluster.node(asked).admin().until_document("/v1/nodes", |list| {
        list["items"].as_array().is_some_and(|nodes| nodes.iter().any(is_fenced))
    })?;
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_whole_cluster_that_was_killed_has_everything_when_it_is_back() -> Result<()> {
    let folder = folder()?;
    let mut cluster = rolling(&folder)?;
    let load = load(&cluster, "all")?;
    load.goes_on("at first")?;
    load.until_more(2_000)?;
    cluster.kill(cluster.ids())?;
    cluster.restart(cluster.ids())?;
    load.goes_on("after all were killed")?;
    verify(load, &cluster)
}

#[test]
fn a_node_alone_has_nothing_to_do_with_others() -> Result<()> {
    let folder = folder()?;
    let nodes: Vec<Node> = ["a", "b"]
        .into_iter()
        .map(|name| Node::start(&folder.path().join(name), NodeSettings::default()))
        .collect::<Result<_>>()?;
    let clusters: BTreeSet<String> = nodes
        .into_iter()
        .map(|node| Cluster::of(node).shown_by(1).map(|shown| shown.id))
        .collect::<Result<_>>()?;
    ensure!(clusters.len() == 2, "{clusters:?}");
    Ok(())
}

#[test]
fn a_node_that_waits_for_others_says_for_whom_and_stops_when_it_is_asked() -> Result<()> {
    let folder = folder()?;
    let [own, absent] = Addresses::free(2)?[..] else { unreachable!("two were asked for") };
    for (name, flag) in [("j", "--join"), ("p", "--peers")] {
        let peers = match flag {
            "--join" => absent.peer.to_string(),
            _ => format!("{},{}", own.peer, absent.peer),
        };
        let settings = NodeSettings::default().flag(flag, peers);
        let mut node = Node::new(1, &folder.path().join(name), own, settings);
        node.spawn()?;
        eventually("whom it waits for", || {
            let probe = node.admin().get("/readyz")?;
            ensure!(
                probe.status == 503 && probe.body.contains(&absent.peer.to_string()),
                "{probe:?}"
            );
            Ok(())
        })?;
        ensure!(RawClient::connect(own.client).is_err(), "clients would wait with it");
        let ended = node.terminate()?;
        ensure!(ended.success(), "{ended}:\n{}", node.log());
    }
    Ok(())
}

mod timing {
    use super::*;

    #[test]
    #[ignore = "takes seconds: .ci/full runs it"]
    fn a_frozen_node_is_replaced_and_finds_itself_fenced_when_it_goes_on() -> Result<()> {
        let folder = folder()?;
        let mut cluster = Cluster::start(folder.path(), NODES, &small_segments())?;
        let load = load(&cluster, "frozen")?;
        load.goes_on("at first")?;
        let id = Victim::Leader.choose(&cluster, "frozen")?;
        cluster.node(id).freeze()?;
        let other = cluster.ids().into_iter().find(|other| *other != id).context("three")?;
        let led_elsewhere = until("another leader of each partition", || {
            (0..).take(PARTITIONS).all(|index| {
                cluster.leader(other, "frozen", index).is_ok_and(|leader| leader != id)
            })
        })?;
        println!("leader {id} frozen: all led elsewhere after {led_elsewhere:?}");
        cluster.node(id).thaw()?;
        load.goes_on("after the frozen node went on")?;
        whole(&cluster, "frozen")?;
        ensure!(cluster.node_mut(id).is_running());
        verify(load, &cluster)
    }
}
