//! A connection to a node. Requests are sent in order, and the responses arrive in the same order.
//!
//! A task owns the socket. Any number of callers can send requests at the same time, up to
//! [`IN_FLIGHT_MAX`], and a caller that stops waiting does not disturb the others. After the first
//! error the connection is closed, and every waiting request gets the reason. The formats of
//! requests and responses are in `walrus-kafka-connection`.

mod sasl;

use std::{
    marker::PhantomData,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicI32, Ordering},
    },
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use tokio::{
    io::AsyncWriteExt as _,
    sync::{Notify, mpsc, oneshot},
    task::JoinHandle,
    time::{Instant, timeout, timeout_at},
};
use walrus_admin_api::{Endpoint, connection::OWN_SOFTWARE};
use walrus_kafka_connection::{
    ReadError, read_frame,
    request::{self, Header},
    response::{self, Decoding},
};
use walrus_tls::{ReadHalf, Stream, WriteHalf};
use walrus_wire::kafka_protocol::{
    error::ResponseError, messages::ApiVersionsRequest, protocol::StrBytes,
};

use self::sasl::Session;
use crate::{
    error::Error,
    security::Security,
    versions::{Ask, Supported},
};

/// The greatest number of requests without a response. The next one is sent after a response.
const IN_FLIGHT_MAX: usize = 32;
/// The key of ApiVersions, and the error that an older node returns for its version 3.
const API_VERSIONS: i16 = 18;
const UNSUPPORTED_VERSION: u8 = 35;
/// The client id of this client.
const CLIENT_ID: &str = "walrus";

/// How a connection presents itself to a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// It is a client like any other.
    Ordinary,
    /// It only looks, so the node does not count it as a client.
    Looking,
}

/// Why a connection was closed.
#[derive(Debug, thiserror::Error)]
enum Closed {
    #[error("it was closed")]
    Here,
    #[error("no response to {0} came in time")]
    Timeout(&'static str),
    #[error("it sent a response without a request")]
    Unrequested,
    #[error("it sent a response to another request than the oldest one")]
    OutOfOrder,
    #[error("the login could not be renewed: {0}")]
    Login(String),
    #[error(transparent)]
    Read(ReadError),
    #[error(transparent)]
    Write(std::io::Error),
}

/// A request that is to be sent.
#[derive(Debug)]
struct Sent {
    correlation_id: i32,
    frame: Bytes,
    response: oneshot::Sender<Bytes>,
}

#[derive(Debug)]
pub(crate) struct Connection {
    address: Endpoint,
    supported: OnceLock<Supported>,
    /// Only a login that ends has a session.
    session: OnceLock<Session>,
    correlation_id: AtomicI32,
    requests: mpsc::Sender<Sent>,
    ended: Arc<OnceLock<Closed>>,
    /// Makes the task stop reading.
    frozen: Arc<Notify>,
    task: JoinHandle<()>,
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Kafka rejects an ApiVersions request of version 3 that does not name the client.
pub(crate) fn versions_request(role: Role) -> ApiVersionsRequest {
    let software = match role {
        Role::Ordinary => CLIENT_ID,
        Role::Looking => OWN_SOFTWARE,
    };
    ApiVersionsRequest::default()
        .with_client_software_name(StrBytes::from_static_str(software))
        .with_client_software_version(StrBytes::from_static_str(env!("CARGO_PKG_VERSION")))
}

impl Connection {
    /// Connects, and logs in if the client has a login.
    pub(crate) async fn open(
        address: &Endpoint,
        security: &Security,
        role: Role,
        connect_max: Duration,
        answer_max: Duration,
    ) -> Result<Arc<Self>, Error> {
        let mut logins = security.logins_to_try().into_iter().peekable();
        // A node closes the connection after a wrong password, so each login gets a new one.
        loop {
            let connection =
                Self::connect(address, security, role, connect_max, answer_max).await?;
            let Some(login) = logins.next() else { return Ok(connection) };
            let Err(why) = connection.log_in(login, answer_max).await else {
                security.note_accepted(login);
                return Ok(connection);
            };
            let is_rejected = why.code() == Some(ResponseError::SaslAuthenticationFailed);
            if !is_rejected || logins.peek().is_none() {
                return Err(why);
            }
        }
    }

    /// Connects, and requests the versions that the node supports.
    async fn connect(
        address: &Endpoint,
        security: &Security,
        role: Role,
        connect_max: Duration,
        answer_max: Duration,
    ) -> Result<Arc<Self>, Error> {
        let failed = |why: String| Error::Connect { address: address.clone(), why };
        let connecting = async {
            let stream = walrus_tls::dial((address.host(), address.port())).await?;
            stream.set_nodelay(true)?;
            security.begin(address.host(), stream).await
        };
        let stream = match timeout(connect_max, connecting).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(why)) => return Err(failed(why.to_string())),
            Err(_elapsed) => return Err(failed(format!("no connection within {connect_max:?}"))),
        };
        let (requests, queue) = mpsc::channel(IN_FLIGHT_MAX);
        let ended = Arc::new(OnceLock::new());
        let frozen = Arc::new(Notify::new());
        let task = tokio::spawn(drive(stream, queue, Arc::clone(&ended), Arc::clone(&frozen)));
        let connection = Arc::new(Self {
            address: address.clone(),
            supported: OnceLock::new(),
            session: OnceLock::new(),
            correlation_id: AtomicI32::new(0),
            requests,
            ended,
            frozen,
            task,
        });
        let supported = connection.negotiate(role, answer_max).await?;
        let _first = connection.supported.set(supported);
        Ok(connection)
    }

    async fn negotiate(self: &Arc<Self>, role: Role, within: Duration) -> Result<Supported, Error> {
        let request = versions_request(role);
        let mut response = self.enqueue(3, &request, within).await?.response().await?;
        if response.error_code == i16::from(UNSUPPORTED_VERSION) {
            // An older node. Its response has the format of version 0.
            let request = ApiVersionsRequest::default();
            response = self.enqueue(0, &request, within).await?.response().await?;
        }
        Error::check(response.error_code, None, || self.address.to_string())?;
        Ok(Supported::of(&response))
    }

    /// Reads no response from now on.
    pub(crate) fn freeze(&self) {
        self.frozen.notify_one();
    }

    /// Whether requests can still be sent.
    pub(crate) fn is_open(&self) -> bool {
        self.ended.get().is_none() && !self.requests.is_closed()
    }

    /// Sends a request with the newest version that both sides support, and waits for the response.
    pub(crate) async fn ask<R: Ask>(
        self: &Arc<Self>,
        request: &R,
        within: Duration,
    ) -> Result<R::Response, Error> {
        self.begin(request, within).await?.response().await
    }

    /// Sends a request. Requests arrive at the node in the order of these calls.
    pub(crate) async fn begin<R: Ask>(
        self: &Arc<Self>,
        request: &R,
        within: Duration,
    ) -> Result<Pending<R>, Error> {
        self.begin_in(self.version::<R>()?, request, within).await
    }

    /// The newest version of a request that both sides support.
    pub(crate) fn version<R: Ask>(&self) -> Result<i16, Error> {
        self.supported.get().unwrap_or(&Supported::default()).newest::<R>(&self.address)
    }

    /// Whether the node supports this version of a request.
    pub(crate) fn supports<R: Ask>(&self, version: i16) -> bool {
        self.supported.get().is_some_and(|supported| supported.has::<R>(version))
    }

    /// Like [`Connection::begin`], with a version that the caller has chosen.
    pub(crate) async fn begin_in<R: Ask>(
        self: &Arc<Self>,
        version: i16,
        request: &R,
        within: Duration,
    ) -> Result<Pending<R>, Error> {
        let _no_login_meanwhile = match self.session.get() {
            Some(session) => Some(self.keep_session(session, within).await?),
            None => None,
        };
        self.enqueue(version, request, within).await
    }

    /// Passes a request to the task, whatever the state of the login is.
    async fn enqueue<R: Ask>(
        self: &Arc<Self>,
        version: i16,
        request: &R,
        within: Duration,
    ) -> Result<Pending<R>, Error> {
        let until = Instant::now() + within;
        let correlation_id = self.correlation_id.fetch_add(1, Ordering::Relaxed);
        let frame = encode(correlation_id, version, request)?;
        let (response, answer) = oneshot::channel();
        let sent = Sent { correlation_id, frame, response };
        match timeout_at(until, self.requests.send(sent)).await {
            Ok(Ok(())) => {}
            Ok(Err(_closed)) => return Err(self.lost()),
            Err(_elapsed) => return Err(self.give_up(R::NAME, within)),
        }
        let connection = Arc::clone(self);
        Ok(Pending { connection, version, within, until, answer, request: PhantomData })
    }

    /// Closes the connection, because all later responses would wait for the missing one.
    fn give_up(&self, api: &'static str, within: Duration) -> Error {
        let _was_open = self.ended.set(Closed::Timeout(api));
        self.task.abort();
        Error::NoAnswer { address: self.address.clone(), api, within }
    }

    fn close(&self, why: Closed) -> Error {
        let _was_open = self.ended.set(why);
        self.task.abort();
        self.lost()
    }

    fn lost(&self) -> Error {
        let why = self.ended.get().unwrap_or(&Closed::Here).to_string();
        Error::Lost { address: self.address.clone(), why }
    }
}

/// A request that was sent.
#[derive(Debug)]
pub(crate) struct Pending<R> {
    connection: Arc<Connection>,
    version: i16,
    within: Duration,
    until: Instant,
    answer: oneshot::Receiver<Bytes>,
    request: PhantomData<fn() -> R>,
}

impl<R: Ask> Pending<R> {
    /// Waits for the response. May be cancelled and called again until it has returned once.
    pub(crate) async fn response(&mut self) -> Result<R::Response, Error> {
        let connection = &self.connection;
        let bytes = match timeout_at(self.until, &mut self.answer).await {
            Ok(Ok(bytes)) => bytes,
            Ok(Err(_closed)) => return Err(connection.lost()),
            Err(_elapsed) => return Err(connection.give_up(R::NAME, self.within)),
        };
        let refused = R::KEY == API_VERSIONS && bytes.get(4..6) == Some(&[0, UNSUPPORTED_VERSION]);
        let version = if refused { 0 } else { self.version };
        response::decode::<R>(&bytes, version, Decoding::Guarded).map_err(|why| Error::Malformed {
            address: connection.address.clone(),
            api: R::NAME,
            why: why.to_string(),
        })
    }
}

/// The frame of a request: length, header and body.
fn encode<R: Ask>(correlation_id: i32, version: i16, request: &R) -> Result<Bytes, Error> {
    let header = Header { version, correlation_id, client_id: CLIENT_ID };
    let mut frame = BytesMut::new();
    request::encode(&mut frame, header, request).map_err(|why| Error::Refused {
        about: R::NAME.to_owned(),
        code: ResponseError::InvalidRequest,
        message: Some(why.to_string()),
    })?;
    Ok(frame.freeze())
}

/// Sends and receives frames until the connection is closed or dropped.
async fn drive(
    stream: Stream,
    queue: mpsc::Receiver<Sent>,
    ended: Arc<OnceLock<Closed>>,
    frozen: Arc<Notify>,
) {
    let (mut reader, writer) = stream.into_split();
    let (in_flight, mut waiting) = mpsc::channel(IN_FLIGHT_MAX);
    let mut queue = queue;
    let receiving = async {
        tokio::select! {
            biased;
            () = frozen.notified() => std::future::pending().await,
            why = receive(&mut reader, &mut waiting) => why,
        }
    };
    let why = tokio::select! {
        why = send(writer, &mut queue, in_flight) => why,
        why = receiving => why,
    };
    // Sets the reason before it wakes the waiting callers.
    let _first = ended.set(why);
    drop((queue, waiting));
}

type Waiting = (i32, oneshot::Sender<Bytes>);

async fn send(
    mut writer: WriteHalf,
    queue: &mut mpsc::Receiver<Sent>,
    in_flight: mpsc::Sender<Waiting>,
) -> Closed {
    while let Some(Sent { correlation_id, frame, response }) = queue.recv().await {
        if in_flight.send((correlation_id, response)).await.is_err() {
            break;
        }
        let written = async {
            writer.write_all(&frame).await?;
            writer.flush().await
        };
        if let Err(why) = written.await {
            return Closed::Write(why);
        }
    }
    Closed::Here
}

async fn receive(reader: &mut ReadHalf, waiting: &mut mpsc::Receiver<Waiting>) -> Closed {
    loop {
        // Reads before it waits for a request, so that it notices when an idle connection is closed.
        // Each response has its own buffer, so that an idle connection holds no memory.
        let frame = match read_frame(reader, &mut BytesMut::new()).await {
            Ok(frame) => frame,
            Err(why) => return Closed::Read(why),
        };
        let Ok((correlation_id, response)) = waiting.try_recv() else {
            return Closed::Unrequested;
        };
        if response::correlation_id(&frame) != Some(correlation_id) {
            return Closed::OutOfOrder;
        }
        // The caller may have stopped waiting.
        drop(response.send(frame));
    }
}
