//! A connection to a client port that reconnects after it is lost.

use std::{
    io,
    time::{Duration, Instant},
};

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    time::{sleep, timeout},
};
use walrus_admin_api::Endpoint;
use walrus_admin_client::Credentials;
use walrus_tls::Stream;
use walrus_types::limits::INFLATED_BYTES_MAX;

use crate::{
    failure::{Exit, Failure},
    out::Console,
};

/// Timeout of one connection attempt.
const CONNECT_MAX: Duration = Duration::from_secs(2);
/// How long to try to reconnect. Enough for a node to restart.
const RECONNECT_MAX: Duration = Duration::from_secs(10);
/// Pause between two rounds of attempts.
const RECONNECT_EVERY: Duration = Duration::from_millis(200);

/// A client of the text protocol.
#[derive(Debug)]
pub(super) struct Connection<'a> {
    console: &'a Console,
    /// Client ports of one cluster. Any node accepts any command.
    addresses: Vec<Endpoint>,
    /// How to log in.
    credentials: &'a Credentials,
    /// Address of the current or last connection.
    at: Option<Endpoint>,
    /// The connection, while no reply is due. A command that is cancelled drops its connection, so
    /// that the next command cannot receive the old reply.
    idle: Option<Stream>,
    answer_max: Duration,
}

/// Why a command has no reply.
enum Lost {
    /// The connection was closed or failed.
    Connection(io::Error),
    /// No reply within the timeout.
    Time,
    /// The response is not a reply of the text protocol.
    Other,
}

/// Why there is no connection.
enum NotConnected {
    /// Another attempt may succeed.
    Unreachable(String),
    /// A node has refused the login, and every other one would.
    LoginRefused(String),
}

impl<'a> Connection<'a> {
    /// Does not connect yet.
    pub(super) fn new(
        console: &'a Console,
        addresses: Vec<Endpoint>,
        credentials: &'a Credentials,
        answer_max: Duration,
    ) -> Self {
        Self { console, addresses, credentials, at: None, idle: None, answer_max }
    }

    /// Connects if necessary, and returns the address.
    ///
    /// # Errors
    /// No node accepts the connection.
    pub(super) async fn open(&mut self) -> Result<String, Failure> {
        let stream = self.take().await?;
        self.idle = Some(stream);
        Ok(self.at.as_ref().map(ToString::to_string).unwrap_or_default())
    }

    /// Sends a command and returns the reply, both without their length prefixes. If the connection
    /// is lost before the reply, the command is sent again, unless `once` is set.
    ///
    /// # Errors
    /// No node accepts the connection, or there was no reply.
    pub(super) async fn ask(&mut self, command: &[u8], once: bool) -> Result<Vec<u8>, Failure> {
        let mut stream = self.take().await?;
        let mut asked = self.exchange(&mut stream, command).await;
        if matches!(asked, Err(Lost::Connection(_))) && !once {
            stream = self.take().await?;
            asked = self.exchange(&mut stream, command).await;
        }
        match asked {
            Ok((reply, may_go_on)) => {
                self.idle = may_go_on.then_some(stream);
                Ok(reply)
            }
            Err(why) => Err(self.no_reply(&why, once)),
        }
    }

    async fn take(&mut self) -> Result<Stream, Failure> {
        if let Some(stream) = self.idle.take()
            && is_open(&stream).await
        {
            return Ok(stream);
        }
        let before = self.at.clone();
        let until = Instant::now() + if before.is_some() { RECONNECT_MAX } else { Duration::ZERO };
        let mut noted = false;
        loop {
            let why = match self.connect().await {
                Ok(stream) => {
                    if before.is_some()
                        && let Some(at) = &self.at
                    {
                        self.console.note(format_args!("reconnected to {at}"));
                    }
                    return Ok(stream);
                }
                Err(NotConnected::Unreachable(why)) => why,
                Err(NotConnected::LoginRefused(why)) => {
                    let refused = Failure::new(Exit::Forbidden, "the node rejected the login", why);
                    return Err(refused.next("check user and password-file of the context"));
                }
            };
            if Instant::now() >= until {
                return Err(Failure::new(Exit::Unreachable, "no node responds", why).next(
                    "check that walrusd runs there, or use another client port: --addr HOST:PORT",
                ));
            }
            if !noted {
                self.console.note(format_args!("connection lost, reconnecting: {why}"));
                noted = true;
            }
            sleep(RECONNECT_EVERY).await;
        }
    }

    /// Tries every address once, starting with the last one that worked.
    async fn connect(&mut self) -> Result<Stream, NotConnected> {
        let last = self.at.iter().cloned();
        let others = self.addresses.iter().filter(|other| Some(*other) != self.at.as_ref());
        let mut first = None;
        for address in last.chain(others.cloned()).collect::<Vec<_>>() {
            let connecting = async {
                let stream = walrus_tls::dial((address.host(), address.port())).await?;
                // Otherwise Nagle's algorithm may delay a command until the last ACK arrives.
                stream.set_nodelay(true)?;
                self.credentials.begin(address.host(), stream).await
            };
            let why = match timeout(CONNECT_MAX, connecting).await {
                Ok(Ok(stream)) => match self.log_in(stream).await {
                    Ok(stream) => {
                        self.at = Some(address);
                        return Ok(stream);
                    }
                    Err(NotConnected::Unreachable(why)) => why,
                    Err(refused @ NotConnected::LoginRefused(_)) => return Err(refused),
                },
                Ok(Err(why)) => why.to_string(),
                Err(_elapsed) => format!("no connection within {CONNECT_MAX:?}"),
            };
            first.get_or_insert(format!("{address}: {why}"));
        }
        let why = first.unwrap_or_else(|| "the cluster has no client port".into());
        Err(NotConnected::Unreachable(why))
    }

    /// Sends AUTH if there is a user.
    async fn log_in(&self, mut stream: Stream) -> Result<Stream, NotConnected> {
        let Some((user, password)) = self.credentials.login() else { return Ok(stream) };
        let command = format!("AUTH {user} {}", password.expose());
        match self.exchange(&mut stream, command.as_bytes()).await {
            Ok((reply, true)) if reply == b"OK" => Ok(stream),
            Ok((reply, _)) => {
                let why = reply.strip_prefix(b"ERR ").unwrap_or(&reply);
                Err(NotConnected::LoginRefused(String::from_utf8_lossy(why).into_owned()))
            }
            Err(_lost) => {
                Err(NotConnected::Unreachable("the node closed the connection at the login".into()))
            }
        }
    }

    /// Returns the reply, and whether the connection can be used again.
    async fn exchange(&self, stream: &mut Stream, command: &[u8]) -> Result<(Vec<u8>, bool), Lost> {
        let length = u32::try_from(command.len()).map_err(|_too_long| Lost::Other)?;
        let frame = [&length.to_le_bytes()[..], command].concat();
        let (mut from, mut to) = tokio::io::split(stream);
        let exchange = async {
            let receiving = receive(&mut from);
            tokio::pin!(receiving);
            // A node refuses a command that is too long before it has received all of it.
            tokio::select! {
                biased;
                reply = &mut receiving => reply.map(|reply| (reply, false)),
                sent = send(&mut to, &frame) => match (sent, receiving.await) {
                    (Ok(()), reply) => reply.map(|reply| (reply, true)),
                    (Err(_), Ok(reply)) => Ok((reply, false)),
                    (Err(why), Err(_)) => Err(Lost::Connection(why)),
                },
            }
        };
        timeout(self.answer_max, exchange).await.unwrap_or(Err(Lost::Time))
    }

    fn no_reply(&self, why: &Lost, once: bool) -> Failure {
        let why = match why {
            Lost::Connection(why) => format!("the connection was closed: {why}"),
            Lost::Time => format!("no reply within {:?}", self.answer_max),
            Lost::Other => return other_protocol(),
        };
        let at = self.at.as_ref().map(ToString::to_string).unwrap_or_default();
        Failure::new(Exit::Unreachable, format_args!("no reply from {at}"), why).next(if once {
            "the command may have been executed: check before you repeat it"
        } else {
            "repeat the command"
        })
    }
}

/// The error for a port that is not a client port.
pub(super) fn other_protocol() -> Failure {
    let why = "the port does not use the text protocol";
    Failure::new(Exit::Failed, "no reply", why)
        .next("use the client port of a node, not its admin port: --addr HOST:PORT")
}

/// Whether the node has kept the connection open. Nodes close idle connections.
async fn is_open(stream: &Stream) -> bool {
    // Lets the runtime poll its sockets.
    tokio::task::yield_now().await;
    match stream.tcp().try_peek_byte() {
        Err(why) => why.kind() == io::ErrorKind::WouldBlock,
        // No reply is due, so a readable socket means that the node closed it. With TLS there may
        // still be messages of the handshake.
        Ok(count) => count > 0 && stream.is_encrypted(),
    }
}

async fn send(to: &mut (impl tokio::io::AsyncWrite + Unpin), frame: &[u8]) -> io::Result<()> {
    to.write_all(frame).await?;
    to.flush().await
}

async fn receive(from: &mut (impl tokio::io::AsyncRead + Unpin)) -> Result<Vec<u8>, Lost> {
    let length = from.read_u32_le().await.map_err(Lost::Connection)?;
    let length = usize::try_from(length).ok().filter(|length| *length <= INFLATED_BYTES_MAX);
    let length = length.ok_or(Lost::Other)?;
    // The buffer grows with the received bytes, not with the announced length.
    let mut reply = Vec::new();
    let limit = u64::try_from(length).map_err(|_too_long| Lost::Other)?;
    from.take(limit).read_to_end(&mut reply).await.map_err(Lost::Connection)?;
    if reply.len() < length {
        return Err(Lost::Connection(io::ErrorKind::UnexpectedEof.into()));
    }
    Ok(reply)
}
