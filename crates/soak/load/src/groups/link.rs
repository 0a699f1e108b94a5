//! A connection that sends one request at a time without a client library, and the search for the
//! coordinator of a group.

use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use kafka_protocol::messages::FindCoordinatorRequest;
use kafka_protocol::protocol::{Request, StrBytes};
use tokio::io::BufReader;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};
use walrus_kafka_connection::{PlainConnection, response::Decoding};

use super::name_of;

/// Timeout of a request: `request.timeout.ms` of the Java client.
const ANSWER_MAX: Duration = Duration::from_secs(30);
const CONNECT_MAX: Duration = Duration::from_secs(10);
/// The pause before a retry: `retry.backoff.ms` of the Java client.
pub const RETRY: Duration = Duration::from_millis(100);
/// With a buffer, one system call reads a small response and its length. The rest of a large
/// response bypasses the buffer.
const READ_BUFFER_BYTES: usize = 4096;
const CLIENT_ID: &str = "walrus-load";
/// A FindCoordinator version for a single group.
const FIND_VERSION: i16 = 2;

/// A connection with one request in flight.
#[derive(Debug)]
pub struct Link(PlainConnection<BufReader<TcpStream>>);

impl Link {
    /// Connects to `host:port`.
    pub async fn connect(address: &str) -> Result<Self> {
        let stream = timeout(CONNECT_MAX, TcpStream::connect(address)).await;
        let stream = stream
            .with_context(|| format!("no connection to {address} within {CONNECT_MAX:?}"))??;
        stream.set_nodelay(true)?;
        let stream = BufReader::with_capacity(READ_BUFFER_BYTES, stream);
        Ok(Self(PlainConnection::new(stream, CLIENT_ID, Decoding::Lenient)))
    }

    /// Sends a request and waits for its response. After an error the connection cannot be used.
    pub async fn ask<R: Request>(&mut self, version: i16, request: &R) -> Result<R::Response> {
        let response = timeout(ANSWER_MAX, self.0.ask(version, request)).await;
        Ok(response.with_context(|| format!("no response within {ANSWER_MAX:?}"))??)
    }
}

/// The coordinator of a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Coordinator {
    pub node: i32,
    pub address: String,
}

/// Finds coordinators by asking the brokers in turn.
#[derive(Debug, Clone)]
pub struct Finder {
    addresses: Vec<String>,
    next: usize,
}

impl Finder {
    /// `bootstrap` is host:port, separated by commas; `first` selects the first broker to ask.
    pub fn new(bootstrap: &str, first: usize) -> Self {
        Self { addresses: bootstrap.split(',').map(str::to_owned).collect(), next: first }
    }

    /// Asks each broker once for the coordinator, and connects to it.
    pub async fn connect(&mut self, group: &StrBytes) -> Result<(Coordinator, Link)> {
        let mut why = None;
        for _ in 0..self.addresses.len() {
            let found = self.ask_next(group).await;
            match found {
                Ok(coordinator) => {
                    let link = Link::connect(&coordinator.address).await?;
                    return Ok((coordinator, link));
                }
                Err(error) => why = Some(error),
            }
        }
        Err(why.context("no address was given")?)
    }

    /// Repeats [`Self::connect`] until it succeeds, at most for `patience`.
    pub async fn wait(
        &mut self,
        group: &StrBytes,
        patience: Duration,
    ) -> Result<(Coordinator, Link)> {
        let until = Instant::now() + patience;
        loop {
            match self.connect(group).await {
                Ok(found) => return Ok(found),
                Err(why) if Instant::now() > until => return Err(why),
                Err(_) => sleep(RETRY).await,
            }
        }
    }

    async fn ask_next(&mut self, group: &StrBytes) -> Result<Coordinator> {
        self.next = (self.next + 1) % self.addresses.len();
        let mut link = Link::connect(&self.addresses[self.next]).await?;
        let request = FindCoordinatorRequest::default().with_key(group.clone());
        let answer = link.ask(FIND_VERSION, &request).await?;
        if answer.error_code != 0 {
            bail!("the group has no coordinator: {}", name_of(answer.error_code));
        }
        let address = format!("{}:{}", answer.host.as_str(), answer.port);
        Ok(Coordinator { node: answer.node_id.0, address })
    }
}
