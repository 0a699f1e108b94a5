//! A node runs and keeps its connections, but no other node can open a new one to it.

use std::{
    io,
    net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
};

use anyhow::{Result, ensure};
use walrus_testing::wait::{eventually, until};
use walrus_tests::{Addresses, Cluster, Node, NodeSettings, folder};

/// The first node advertises this address, where the test forwards to its peer port.
const FRONT: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);
const PARTITIONS: i32 = 6;

/// Forwards new connections to `node` while the returned flag is set.
fn forward_to(node: SocketAddr) -> Result<Arc<AtomicBool>> {
    let listener = TcpListener::bind((FRONT, node.port()))?;
    let is_open = Arc::new(AtomicBool::new(true));
    let flag = Arc::clone(&is_open);
    thread::spawn(move || {
        for near in listener.incoming().flatten().filter(|_| is_open.load(Ordering::Relaxed)) {
            // The node may be down. The other one then sees a closed connection.
            drop(TcpStream::connect(node).and_then(|far| {
                copy(&near, &far)?;
                copy(&far, &near)
            }));
        }
    });
    Ok(flag)
}

fn copy(from: &TcpStream, to: &TcpStream) -> io::Result<()> {
    let mut from = from.try_clone()?;
    let mut to = to.try_clone()?;
    to.set_nodelay(true)?;
    thread::spawn(move || {
        drop(io::copy(&mut from, &mut to));
        drop(to.shutdown(Shutdown::Both));
    });
    Ok(())
}

fn led_by_first(cluster: &Cluster) -> Result<usize> {
    let mut led = 0;
    for index in 0..PARTITIONS {
        led += usize::from(cluster.leader(2, "t", index)? == 1);
    }
    Ok(led)
}

fn health_says(cluster: &Cluster, expected: &[&str]) -> Result<()> {
    eventually("the finding", || {
        let shown = cluster.node(2).ctl(&["cluster", "health"])?.out;
        ensure!(expected.iter().all(|words| shown.contains(words)), "{shown}");
        Ok(())
    })
}

#[test]
#[ignore = "takes a minute: .ci/full runs it"]
fn an_unreachable_controller_gives_up_its_roles_until_it_can_be_reached() -> Result<()> {
    let folder = folder()?;
    let places = Addresses::free(3)?;
    let is_open = forward_to(places[0].peer)?;
    let peers: Vec<String> = places.iter().map(|at| at.peer.to_string()).collect();
    let settings = NodeSettings::default().flag("--peers", peers.join(","));
    let node =
        |id: i32, at, settings| Node::new(id, &folder.path().join(format!("n{id}")), at, settings);
    let mut cluster =
        Cluster::of(node(1, places[0], settings.clone().flag("--raft-advertise-host", FRONT)));
    cluster.add(node(2, places[1], settings.clone()));
    cluster.add(node(3, places[2], settings));
    for id in 1..=3 {
        cluster.node_mut(id).spawn()?;
    }
    for id in 1..=3 {
        cluster.node_mut(id).wait_ready()?;
    }
    cluster.wait_until_all_vote()?;
    cluster.ctl(&["raft", "transfer", "1", "--yes", "--wait"])?;
    cluster.ctl(&["topic", "create", "t", "-p", &PARTITIONS.to_string(), "-r", "3"])?;
    ensure!(led_by_first(&cluster)? > 0 && cluster.controller()? == 1);

    // The third node returns while the only other witness is the second.
    cluster.node_mut(3).terminate()?;
    is_open.store(false, Ordering::Relaxed);
    cluster.node_mut(3).spawn()?;
    cluster.node_mut(3).wait_ready()?;
    ensure!(cluster.shown_by(2)?.controller != 1);
    ensure!(cluster.node(1).log().contains("gives up the controller role"));
    until("other leaders", || led_by_first(&cluster).is_ok_and(|led| led == 0))?;
    health_says(&cluster, &["DEGRADED", "cannot connect to n1", "other nodes lead in its place"])?;

    is_open.store(true, Ordering::Relaxed);
    until("the return of its leaders", || led_by_first(&cluster).is_ok_and(|led| led > 0))?;
    health_says(&cluster, &["OK"])
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn health_fails_while_an_unreachable_node_has_to_lead() -> Result<()> {
    let folder = folder()?;
    let first = Addresses::free(1)?[0];
    let is_open = forward_to(first.peer)?;
    let settings = NodeSettings::default();
    let fronted = settings.clone().flag("--raft-advertise-host", FRONT);
    let mut cluster = Cluster::of(Node::new(1, &folder.path().join("n1"), first, fronted));
    cluster.node_mut(1).restart()?;
    cluster.join(folder.path(), 1, &settings)?;
    cluster.wait_until_all_vote()?;
    cluster.ctl(&["topic", "create", "t", "-p", "2", "-r", "1"])?;

    is_open.store(false, Ordering::Relaxed);
    health_says(&cluster, &["FAILED", "cannot connect to n1", "still leads 1 partition"])
}
