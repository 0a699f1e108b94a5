//! What TLS costs on this machine: handshakes, and bytes beside a connection without TLS.
//!
//! ```sh
//! cargo run --release -p walrus-authority --example tls
//! ```
//!
//! Both sides run here on one thread, so a server alone does more.
#![expect(clippy::print_stdout, reason = "it is a program")]

use std::{
    error::Error,
    net::Ipv4Addr,
    time::{Duration, Instant},
};

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use walrus_authority::{Purpose, Wanted, hosts_of, make_authorities};
use walrus_host::net::{TcpListener, TcpStream};
use walrus_tls::{Acceptor, Clients, Connector, Stream, folder};

type Failed = Box<dyn Error>;

const HANDSHAKES: u32 = 2_000;
const PIECE_BYTES: usize = 64 << 10;
const BYTES: usize = 1 << 30;

async fn pair(listener: &TcpListener) -> Result<(TcpStream, TcpStream), Failed> {
    let (client, server) =
        tokio::try_join!(TcpStream::connect(listener.local_addr()?), listener.accept())?;
    client.set_nodelay(true)?;
    Ok((client, server.0))
}

/// The time to move [`BYTES`] through a connection.
async fn moved(mut from: Stream, mut to: Stream) -> Result<Duration, Failed> {
    let began = Instant::now();
    let write = async {
        let piece = vec![7; PIECE_BYTES];
        for _ in 0..BYTES / PIECE_BYTES {
            from.write_all(&piece).await?;
        }
        from.flush().await
    };
    let read = async {
        let mut piece = vec![0; PIECE_BYTES];
        for _ in 0..BYTES / PIECE_BYTES {
            to.read_exact(&mut piece).await?;
        }
        Ok(())
    };
    tokio::try_join!(write, read)?;
    Ok(began.elapsed())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Failed> {
    let dir = tempfile::tempdir()?;
    let (clients, _) = make_authorities(dir.path())?;
    let hosts = hosts_of(&[]);
    let files = folder::server(dir.path());
    let wanted =
        Wanted { purpose: Purpose::Server, name: "it", organisation: None, hosts: &hosts, days: 1 };
    clients.issue(&wanted, &files)?;
    let acceptor = Acceptor::load(files.clone(), Clients::MayShow)?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;

    let began = Instant::now();
    for _ in 0..HANDSHAKES {
        // A connector of its own has no session to resume.
        let connector = Connector::trusting(&files.authority)?;
        let (client, server) = pair(&listener).await?;
        tokio::try_join!(connector.connect("localhost", client), acceptor.accept(server))?;
    }
    let rate = f64::from(HANDSHAKES) / began.elapsed().as_secs_f64();
    println!("{rate:.0} full handshakes per second, both sides on one core");

    let connector = Connector::trusting(&files.authority)?;
    for _ in 0..3 {
        let (client, server) = pair(&listener).await?;
        let plain = moved(client.into(), server.into()).await?;
        let (client, server) = pair(&listener).await?;
        let (client, (server, _)) =
            tokio::try_join!(connector.connect("localhost", client), acceptor.accept(server))?;
        let encrypted = moved(client, server).await?;
        println!("1 GiB: {plain:?} without TLS, {encrypted:?} with TLS");
    }
    Ok(())
}
