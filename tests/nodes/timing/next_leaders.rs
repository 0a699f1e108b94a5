//! Clients of a killed leader ask another node at once who leads now. They are never sent back to
//! the dead one: the answer waits until the next leaders are known.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use walrus_testing::wait::{PATIENCE, until};
use walrus_tests::{Cluster, NodeSettings, folder, raw::RawClient, text::TextClient};
use walrus_wire::kafka_protocol::{
    messages::{
        ApiVersionsRequest, FindCoordinatorRequest, MetadataRequest, TopicName,
        metadata_request::MetadataRequestTopic,
    },
    protocol::StrBytes,
};

const TOPICS: usize = 12;
const CLUSTERS: usize = 2;
/// How long an answer is held at least before it says that nobody leads.
const HELD: Duration = Duration::from_millis(90);
/// For so long after a kill answers are held.
const LATELY: Duration = Duration::from_millis(500);

/// Who leads each topic, as a connection is answered.
fn leaders(client: &mut RawClient) -> Result<BTreeMap<String, i32>> {
    let topic = |number| {
        let name = TopicName(StrBytes::from_string(format!("t{number}")));
        MetadataRequestTopic::default().with_name(Some(name))
    };
    let request = MetadataRequest::default().with_topics(Some((0..TOPICS).map(topic).collect()));
    let answer = client.ask(9, &request)?;
    let led = answer.topics.iter().map(|topic| {
        let name = topic.name.as_ref().map(|name| name.to_string()).unwrap_or_default();
        (name, topic.partitions.first().map_or(-1, |partition| partition.leader_id.0))
    });
    Ok(led.collect())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn nobody_is_sent_back_to_a_leader_that_was_killed() -> Result<()> {
    for _ in 0..CLUSTERS {
        let folder = folder()?;
        let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
        for number in 0..TOPICS {
            let register = format!("REGISTER t{number}");
            let made =
                TextClient::connect(cluster.node(1).client_address())?.ask(register.as_bytes())?;
            ensure!(made == b"OK", "{}", String::from_utf8_lossy(&made));
        }
        // Without it nothing is decided for half a second. Each of the others is killed once: one
        // that comes back leads nothing for a while.
        let controller = cluster.controller()?;
        for victim in cluster.ids().into_iter().filter(|id| *id != controller) {
            kill(&mut cluster, victim)?;
            cluster.node_mut(victim).restart()?;
            cluster.wait_until_all_are_shown()?;
        }
    }
    Ok(())
}

/// Kills a node, and asks the others as soon as its clients know.
fn kill(cluster: &mut Cluster, victim: i32) -> Result<()> {
    let connect = |id: i32| RawClient::connect(cluster.node(id).client_address());
    let mut served = connect(victim)?;
    let led = leaders(&mut served)?.values().filter(|leader| **leader == victim).count();
    ensure!(led > 0, "n{victim} leads nothing");
    let alive: Vec<i32> = cluster.ids().into_iter().filter(|id| *id != victim).collect();
    let mut clients: Vec<RawClient> = alive.iter().map(|id| connect(*id)).collect::<Result<_>>()?;
    cluster.node(victim).signal("KILL")?;
    ensure!(served.is_closed());
    let killed = Instant::now();
    for (client, id) in clients.iter_mut().zip(&alive) {
        loop {
            let asked = Instant::now();
            let led = leaders(client)?;
            let held = asked.elapsed();
            let took = killed.elapsed();
            let dead: Vec<_> = led.iter().filter(|(_, leader)| **leader == victim).collect();
            ensure!(dead.is_empty(), "after {took:?} n{id} names n{victim}: {dead:?}");
            if led.values().all(|leader| *leader != -1) {
                break;
            }
            ensure!(took > LATELY || held >= HELD, "n{id} says after {held:?} that nobody leads");
            ensure!(took < PATIENCE, "nobody leads at n{id}: {led:?}");
        }
    }
    cluster.node_mut(victim).ended().map(drop)
}

/// The coordinator of a group, or -1 with an error.
fn coordinator(client: &mut RawClient, group: usize) -> Result<i32> {
    let key = StrBytes::from_string(format!("g{group}"));
    Ok(client.ask(2, &FindCoordinatorRequest::default().with_key(key))?.node_id.0)
}

/// For `send_offsets_to_transaction` it asks three times, and then the call may never return.
#[test]
fn librdkafka_finds_a_coordinator_in_three_requests_although_the_controller_was_killed()
-> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    let victim = cluster.controller()?;
    let mut served = RawClient::connect(cluster.node(victim).client_address())?;
    let mut client = RawClient::connect(cluster.node(victim % 3 + 1).client_address())?;
    let software = ApiVersionsRequest::default()
        .with_client_software_name(StrBytes::from_static_str("librdkafka"))
        .with_client_software_version(StrBytes::from_static_str("2.12.1"));
    client.ask(3, &software)?;
    let mut group = 0;
    until("a group that the controller coordinates", || {
        group += 1;
        coordinator(&mut client, group).is_ok_and(|node| node == victim)
    })?;
    coordinator(&mut served, group)?;
    cluster.node(victim).signal("KILL")?;
    ensure!(served.is_closed());
    let killed = Instant::now();
    let mut errors = 0;
    loop {
        match coordinator(&mut client, group)? {
            -1 => errors += 1,
            node if node != victim => return Ok(()),
            _ => {}
        }
        ensure!(errors < 3, "three errors within {:?}", killed.elapsed());
        ensure!(killed.elapsed() < PATIENCE, "n{victim} is still named");
    }
}
