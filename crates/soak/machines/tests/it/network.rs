//! What the other end of a connection learns.

use std::{io::ErrorKind, net::SocketAddr};

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    time::{sleep, timeout},
};
use walrus_host::net::{TcpListener, TcpStream};
use walrus_machines::{Firewall, Link, Machine, Process, World, simulate};

use crate::support::{ADDRESS, HOUR, SECOND, block_on, machine, start};

const SERVER: SocketAddr = SocketAddr::new(ADDRESS, 9092);

/// Starts a server that sends `bytes` to its first client, and keeps the connection open.
fn serve(machine: &Machine, bytes: Vec<u8>) -> Process {
    start(machine, move || {
        block_on(async {
            let listener = TcpListener::bind(SERVER).await.unwrap();
            let (mut stream, _peer) = listener.accept().await.unwrap();
            stream.write_all(&bytes).await.unwrap();
            sleep(HOUR).await;
        });
    })
}

#[test]
fn the_peer_of_a_killed_process_reads_the_end_of_the_stream() {
    let ended = simulate(1, |world| {
        let server = serve(&machine(world), vec![7]);
        block_on(async {
            let mut stream = TcpStream::connect(SERVER).await.unwrap();
            assert_eq!(stream.read_u8().await.unwrap(), 7);
            server.kill();
            assert_eq!(timeout(SECOND, stream.read(&mut [0])).await.unwrap().unwrap(), 0);
        });
    });
    ended.unwrap();
}

#[test]
fn after_a_power_cut_the_peer_learns_nothing_until_the_machine_is_back() {
    let ended = simulate(1, |world| {
        let machine = machine(world);
        serve(&machine, vec![7]);
        block_on(async {
            let mut stream = TcpStream::connect(SERVER).await.unwrap();
            assert_eq!(stream.read_u8().await.unwrap(), 7);
            machine.cut_power();
            stream.write_u8(1).await.unwrap();
            timeout(60 * SECOND, stream.read_u8()).await.unwrap_err();
            machine.switch_on();
            let read = timeout(5 * SECOND, stream.read_u8()).await.unwrap();
            assert_eq!(read.unwrap_err().kind(), ErrorKind::ConnectionReset);
        });
    });
    ended.unwrap();
}

#[test]
fn bytes_arrive_whole_and_in_order_over_a_link_that_is_cut_and_healed() {
    let ended = simulate(1, |world| {
        let sent: Vec<u8> = (0..250_000_u32).flat_map(u32::to_le_bytes).collect();
        serve(&machine(world), sent.clone());
        block_on(async {
            let mut stream = TcpStream::connect(SERVER).await.unwrap();
            let mut received = vec![0; 1000];
            stream.read_exact(&mut received).await.unwrap();
            world.set_link(ADDRESS, World::FIRST_ADDRESS, Link::Cut);
            while let Ok(read) = timeout(10 * SECOND, stream.read_buf(&mut received)).await {
                assert_ne!(read.unwrap(), 0);
            }
            assert!(received.len() < sent.len(), "the cut has held back nothing");
            world.set_link(ADDRESS, World::FIRST_ADDRESS, Link::Healthy);
            let mut rest = vec![0; sent.len() - received.len()];
            stream.read_exact(&mut rest).await.unwrap();
            assert!([received, rest].concat() == sent);
        });
    });
    ended.unwrap();
}

#[test]
fn a_firewall_stops_new_connections_and_spares_open_ones() {
    let ended = simulate(1, |world| {
        serve(&machine(world), vec![7]);
        block_on(async {
            let mut stream = TcpStream::connect(SERVER).await.unwrap();
            world.set_firewall(ADDRESS, Firewall::Refuses);
            let refused = TcpStream::connect(SERVER).await.unwrap_err();
            assert_eq!(refused.kind(), ErrorKind::ConnectionRefused);
            world.set_firewall(ADDRESS, Firewall::Drops);
            stream.write_u8(1).await.unwrap();
            timeout(10 * SECOND, TcpStream::connect(SERVER)).await.unwrap_err();
            assert_eq!(stream.read_u8().await.unwrap(), 7);
            world.set_firewall(ADDRESS, Firewall::Accepts);
            TcpStream::connect(SERVER).await.unwrap();
        });
    });
    ended.unwrap();
}
