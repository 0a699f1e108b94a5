//! Floors with real sockets and files. Where the order of events matters, the test plays the peers.

use std::{
    fs,
    io::{ErrorKind, Read as _, Write as _},
    net::{SocketAddr, TcpListener, TcpStream},
    path::Path,
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use anyhow::{Result, bail, ensure};
use bytes::BufMut as _;
use kafka_protocol::{messages::MetadataResponse, protocol::Decodable as _};
use tempfile::TempDir;

use super::{
    Log, Node, RUN_BYTES_MAX,
    peers::{CONFIRMATION, GREETING, Members, Peers},
    protocol::respond,
};

const PATIENCE: Duration = Duration::from_secs(20);
/// How long a test waits for a response that must not come.
const SILENCE: Duration = Duration::from_millis(300);

fn listener() -> Result<(TcpListener, SocketAddr)> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    Ok((listener, address))
}

/// The thread ends with the error that ends the node.
fn start(listener: TcpListener, all: &[SocketAddr], file: &Path) -> Result<JoinHandle<Result<()>>> {
    let log = Log::create(file, RUN_BYTES_MAX as u64)?;
    let peers = Peers::connect(Members::new(listener.local_addr()?, all)?)?;
    let node = Node { log, peers: Some(peers), partitions: None };
    Ok(thread::spawn(move || node.serve(listener)))
}

fn connect(address: SocketAddr) -> Result<TcpStream> {
    let stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    Ok(stream)
}

/// A frame with a Produce request for partition 0 of the topic `t`.
fn produce(records: &[u8]) -> Result<Vec<u8>> {
    // Key 0, version 7, correlation id 1 and no client id.
    let mut request: Vec<u8> = vec![0, 0, 0, 7, 0, 0, 0, 1, 0xff, 0xff];
    // No transactional id, acks=all and no timeout.
    request.put_slice(&[0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0]);
    // One topic with one partition.
    request.put_slice(&[0, 0, 0, 1, 0, 1, b't', 0, 0, 0, 1, 0, 0, 0, 0]);
    request.put_u32(records.len().try_into()?);
    request.put_slice(records);
    let mut frame = Vec::new();
    frame.put_u32(request.len().try_into()?);
    frame.extend(request);
    Ok(frame)
}

fn read_frame(mut stream: &TcpStream) -> Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut frame)?;
    Ok(frame)
}

fn stays_silent(stream: &TcpStream) -> Result<bool> {
    stream.set_read_timeout(Some(SILENCE))?;
    let peeked = stream.peek(&mut [0]);
    stream.set_read_timeout(Some(PATIENCE))?;
    Ok(peeked.is_err_and(|why| why.kind() == ErrorKind::WouldBlock))
}

fn contains(file: &Path, bytes: &[u8]) -> Result<bool> {
    let content = fs::read(file)?;
    // The tests that ask write only a few pages.
    Ok(content[..64 << 10].windows(bytes.len()).any(|window| window == bytes))
}

fn wait_until(what: &str, holds: impl Fn() -> Result<bool>) -> Result<()> {
    let began = Instant::now();
    while !holds()? {
        ensure!(began.elapsed() < PATIENCE, "not within {PATIENCE:?}: {what}");
        thread::sleep(Duration::from_millis(10));
    }
    Ok(())
}

/// One real node, a producer, and the connections on which the node sends to its peers.
struct Leader {
    folder: TempDir,
    /// The node first, then its peers.
    addresses: [SocketAddr; 3],
    node: JoinHandle<Result<()>>,
    producer: TcpStream,
    followers: [TcpStream; 2],
}

impl Leader {
    fn start() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let (own, own_address) = listener()?;
        let (first, first_address) = listener()?;
        let (second, second_address) = listener()?;
        let addresses = [own_address, first_address, second_address];
        let node = start(own, &addresses, &folder.path().join("log"))?;
        let followers = [accept_leader(&first)?, accept_leader(&second)?];
        Ok(Self { folder, addresses, node, producer: connect(own_address)?, followers })
    }

    /// Returns when the node has sent the request to both peers, and has written it.
    fn send(&mut self, records: &[u8]) -> Result<()> {
        let request = produce(records)?;
        self.producer.write_all(&request)?;
        for follower in &self.followers {
            ensure!(read_frame(follower)? == request, "a peer got other bytes than the request");
        }
        wait_until("the node writes", || contains(&self.folder.path().join("log"), &request))
    }
}

fn accept_leader(listener: &TcpListener) -> Result<TcpStream> {
    let (mut stream, _) = listener.accept()?;
    stream.set_read_timeout(Some(PATIENCE))?;
    let mut greeting = [0; 2];
    stream.read_exact(&mut greeting)?;
    ensure!(greeting[0] == GREETING, "{greeting:?} is no greeting");
    Ok(stream)
}

/// Confirms every message until the connection fails.
fn confirm_all(mut follower: TcpStream) {
    thread::spawn(move || {
        while read_frame(&follower).is_ok() && follower.write_all(&[CONFIRMATION]).is_ok() {}
    });
}

fn ends_with_loss_of(node: JoinHandle<Result<()>>, peer: SocketAddr) -> Result<()> {
    wait_until("the node ends", || Ok(node.is_finished()))?;
    let Ok(Err(why)) = node.join() else { bail!("the node ended without an error") };
    ensure!(why.to_string().starts_with(&format!("lost the peer {peer};")), "{why:#}");
    Ok(())
}

#[test]
fn no_response_is_sent_before_a_second_node_has_confirmed() -> Result<()> {
    let mut leader = Leader::start()?;
    leader.send(b"first")?;
    ensure!(stays_silent(&leader.producer)?, "a response came without a confirmation");
    leader.followers[0].write_all(&[CONFIRMATION])?;
    read_frame(&leader.producer)?;

    leader.send(b"second")?;
    leader.followers[1].write_all(&[CONFIRMATION])?;
    ensure!(stays_silent(&leader.producer)?, "the confirmation of an earlier message counted");
    leader.followers[1].write_all(&[CONFIRMATION])?;
    read_frame(&leader.producer)?;
    Ok(())
}

#[test]
fn a_slow_third_node_holds_up_the_producer_until_it_reads_again() -> Result<()> {
    // This many megabytes are far more than the buffers of two sockets hold.
    const REQUESTS_MAX: usize = 128;
    let mut leader = Leader::start()?;
    let [quick, slow] = leader.followers;
    confirm_all(quick);
    let request = produce(&vec![7; 1 << 20])?;
    for _ in 0..REQUESTS_MAX {
        leader.producer.write_all(&request)?;
        if stays_silent(&leader.producer)? {
            confirm_all(slow);
            read_frame(&leader.producer)?;
            return Ok(());
        }
        read_frame(&leader.producer)?;
    }
    bail!("{REQUESTS_MAX} MiB were acknowledged while a node read nothing")
}

#[test]
fn a_node_ends_when_it_cannot_replicate_to_a_peer() -> Result<()> {
    let mut leader = Leader::start()?;
    let [_silent, lost] = leader.followers;
    drop(lost);
    leader.producer.write_all(&produce(b"records")?)?;
    ends_with_loss_of(leader.node, leader.addresses[2])
}

#[test]
fn an_idle_node_ends_when_a_peer_does() -> Result<()> {
    let leader = Leader::start()?;
    let peer = leader.addresses[1];
    let index = leader.addresses.iter().filter(|address| **address < peer).count();
    connect(leader.addresses[0])?.write_all(&[GREETING, u8::try_from(index)?])?;
    ends_with_loss_of(leader.node, peer)
}

#[test]
fn every_node_writes_what_any_node_gets() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let listeners = [listener()?, listener()?, listener()?];
    let addresses = [listeners[0].1, listeners[1].1, listeners[2].1];
    let mut files = Vec::new();
    for (listener, address) in listeners {
        let file = folder.path().join(address.port().to_string());
        start(listener, &addresses, &file)?;
        files.push(file);
    }
    for address in addresses {
        let request = produce(format!("records for {address}").as_bytes())?;
        let mut producer = connect(address)?;
        producer.write_all(&request)?;
        read_frame(&producer)?;
        for file in &files {
            wait_until("every node writes", || contains(file, &request))?;
        }
    }
    Ok(())
}

#[test]
fn metadata_names_every_node_and_spreads_the_leaders_evenly() -> Result<()> {
    // Key 3, version 4, correlation id 1, no client id, and the topic `t-6`.
    let request = [0, 3, 0, 4, 0, 0, 0, 1, 0xff, 0xff, 0, 0, 0, 1, 0, 3, b't', b'-', b'6', 0];
    let all = [9091, 9092, 9093].map(|port: u16| SocketAddr::from(([127, 0, 0, 1], port)));
    for (nodes, expected) in [(1, [0; 6]), (3, [0, 1, 2, 0, 1, 2])] {
        let response = respond(&request, &all[..nodes], None)?;
        let mut body = &response[4..];
        let metadata = MetadataResponse::decode(&mut body, 4)?;
        assert!(body.is_empty());
        let ports: Vec<i32> = metadata.brokers.iter().map(|broker| broker.port).collect();
        assert_eq!(ports, [9091, 9092, 9093][..nodes]);
        let partitions = &metadata.topics[0].partitions;
        let leaders: Vec<i32> = partitions.iter().map(|partition| partition.leader_id.0).collect();
        assert_eq!(leaders, expected);
        assert!(partitions.iter().all(|partition| partition.isr_nodes.len() == nodes));
    }
    Ok(())
}

#[test]
fn peers_are_three_different_addresses_with_the_own_one() {
    let [a, b, c, d] = [1, 2, 3, 4].map(|port: u16| SocketAddr::from(([127, 0, 0, 1], port)));
    assert!(Members::new(a, &[c, a, b]).is_ok());
    assert!(Members::new(a, &[a, b]).is_err());
    assert!(Members::new(a, &[a, b, b]).is_err());
    assert!(Members::new(a, &[b, c, d]).is_err());
    assert!(Members::new(a, &[a, b, c, d]).is_err());
}
