//! A connection for the text protocol: four bytes of length, little-endian, then a command or its
//! response.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use rdkafka::ClientConfig;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::runtime::{Builder, Runtime};
use tokio::time::timeout;
use walrus_admin_api::Endpoint;
use walrus_tls::{Connector, Files, Stream};

use crate::client::Cluster;

const CONNECT_MAX: Duration = Duration::from_secs(3);
const REPLY_MAX: Duration = Duration::from_secs(10);

/// A connection that switches to the next node when it fails. It has the TLS and the login of the
/// Kafka clients.
pub(super) struct Link {
    addresses: Vec<Endpoint>,
    next: usize,
    tls: Option<Connector>,
    /// The command AUTH.
    login: Option<String>,
    stream: Option<Stream>,
    runtime: Runtime,
}

impl Link {
    /// `first` selects the first node.
    pub(super) fn new(cluster: &Cluster, first: u32) -> Result<Self> {
        let config = cluster.admin()?;
        let login = config.get("sasl.username").zip(config.get("sasl.password"));
        let tls = connector(&config)?;
        // PLAIN without TLS goes through a tunnel of the runner.
        let is_safe = tls.is_some() || config.get("sasl.mechanism") == Some("PLAIN");
        ensure!(login.is_none() || is_safe, "the text protocol logs in only over TLS");
        Ok(Self {
            addresses: cluster.bootstrap.split(',').map(str::parse).collect::<Result<_, _>>()?,
            next: usize::try_from(first)?,
            tls,
            login: login.map(|(user, password)| format!("AUTH {user} {password}")),
            stream: None,
            runtime: Builder::new_current_thread().enable_all().build()?,
        })
    }

    /// Connects to the next node if there is no connection. Returns whether there is one.
    pub(super) fn connect(&mut self) -> bool {
        if self.stream.is_none() {
            let address = &self.addresses[self.next % self.addresses.len()];
            self.stream = self.within(CONNECT_MAX, self.open(address)).ok();
            self.next = self.next.wrapping_add(1);
        }
        self.stream.is_some()
    }

    /// Sends a command and returns the response. An error closes the connection.
    pub(super) fn ask(&mut self, command: &[u8]) -> Result<Vec<u8>> {
        let Some(mut stream) = self.stream.take() else { bail!("there is no connection") };
        let reply = self.within(REPLY_MAX, exchange(&mut stream, command))?;
        self.stream = Some(stream);
        Ok(reply)
    }

    fn within<T>(&self, limit: Duration, work: impl Future<Output = Result<T>>) -> Result<T> {
        self.runtime.block_on(async { timeout(limit, work).await? })
    }

    async fn open(&self, at: &Endpoint) -> Result<Stream> {
        let stream = walrus_tls::dial((at.host(), at.port())).await?;
        stream.set_nodelay(true)?;
        let mut stream = match &self.tls {
            Some(tls) => tls.connect(at.host(), stream).await?,
            None => stream.into(),
        };
        if let Some(login) = &self.login {
            ensure!(exchange(&mut stream, login.as_bytes()).await? == b"OK", "the login failed");
        }
        Ok(stream)
    }
}

pub(super) fn connector(config: &ClientConfig) -> Result<Option<Connector>> {
    let Some(ca) = config.get("ssl.ca.location") else { return Ok(None) };
    Ok(Some(match config.get("ssl.certificate.location").zip(config.get("ssl.key.location")) {
        None => Connector::trusting(ca.as_ref())?,
        Some((certificate, key)) => {
            let certificate = certificate.into();
            let key = key.into();
            let authority = ca.into();
            Connector::load(&Files { certificate, key, authority })?
        }
    }))
}

async fn exchange(stream: &mut Stream, command: &[u8]) -> Result<Vec<u8>> {
    let mut frame = u32::try_from(command.len())?.to_le_bytes().to_vec();
    frame.extend_from_slice(command);
    stream.write_all(&frame).await?;
    stream.flush().await?;
    let length = u64::from(stream.read_u32_le().await?);
    let mut reply = Vec::new();
    // Do not allocate `length` in advance: it may be wrong.
    stream.take(length).read_to_end(&mut reply).await?;
    if u64::try_from(reply.len())? < length {
        bail!("the node closed the connection in the middle of a response");
    }
    Ok(reply)
}
