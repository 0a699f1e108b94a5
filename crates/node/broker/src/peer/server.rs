//! The server side of the peer port.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    pin::pin,
    sync::Arc,
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::{
    io::AsyncWriteExt as _,
    sync::{Semaphore, mpsc},
    task::JoinSet,
};
use tracing::{debug, warn};
use walrus_host::net::TcpListener;
use walrus_raft::Lane;
use walrus_tls::{Stream, WriteHalf};

use super::{
    append::AnswerMessage,
    filled::Filled,
    frame::{
        self, INCOMING_BYTES_MAX, Incoming, Kind, Outgoing, PeerReader, QUEUE_MAX, Subject,
        TOGETHER_MAX,
    },
    hello::{self, Hello, HelloRefusal, PeerIdentity, Welcome},
    misdirected_clients::{FIRST_BYTES, MisdirectedClients},
    tls::PeerTls,
};
use crate::{
    own_flush::with_own_flush,
    pool::Pool,
    runtimes::{Runtimes, run_on},
    tasks::Tasks,
};

/// Connections from other brokers; each opens one for each lane, and up to eight for appends.
const CONNECTIONS_MAX: usize = 4096;
/// Concurrent requests per connection.
const UNDER_WAY_MAX: usize = 256;
/// Timeout of the handshake.
const HELLO_MAX: Duration = Duration::from_secs(5);
/// Pause after the process ran out of file descriptors.
const ACCEPT_RETRY: Duration = Duration::from_millis(100);
/// Answers that wait for a peer to read them: about 300,000.
pub const REPLY_BYTES_MAX: usize = 16 << 20;

/// Handles what arrives on the peer port.
pub trait PeerHandler: Send + Sync + 'static {
    /// Where connections and requests run.
    fn runtimes(&self) -> Runtimes {
        Runtimes::shared()
    }

    /// Accepts or refuses a connection.
    fn welcome(&self, hello: &Hello) -> Welcome;

    /// A connection from this address was accepted. [`PeerHandler::ended`] follows.
    fn accepted(&self, _from: PeerIdentity, _lane: Lane, _address: IpAddr) {}

    fn answer(
        &self,
        from: PeerIdentity,
        subject: Subject,
        body: Bytes,
    ) -> BoxFuture<'static, Bytes>;

    /// Handles a push. Called in order from the connection's task, so it must not block. Answers go
    /// to `back`, at once or later.
    fn pushed(&self, from: PeerIdentity, subject: Subject, body: Bytes, back: &ReplySender);

    /// An accepted connection on this lane has ended. Another one may already exist.
    fn ended(&self, from: PeerIdentity, lane: Lane);
}

/// Sends answers to pushes back on the same connection. Clones share it.
///
/// Answers that arrive while others are being written are sent together, in one frame.
#[derive(Debug, Clone, Default)]
pub struct ReplySender(Arc<Gathered>);

#[derive(Debug, Default)]
struct Gathered {
    answers: Mutex<Answers>,
    filled: Arc<Filled>,
}

#[derive(Debug)]
enum Answers {
    /// Encoded answers.
    Waiting(BytesMut),
    /// The connection is closing or closed.
    Ended,
}

impl Default for Answers {
    fn default() -> Self {
        Self::Waiting(BytesMut::new())
    }
}

impl ReplySender {
    /// Queues an answer without blocking. A peer that does not read its answers is disconnected.
    pub fn answer(&self, message: AnswerMessage) {
        let wakes = match &mut *self.0.answers.lock() {
            Answers::Waiting(bytes) if bytes.len() < REPLY_BYTES_MAX => {
                let first = bytes.is_empty();
                message.encode(bytes);
                first
            }
            answers @ Answers::Waiting(_) => {
                *answers = Answers::Ended;
                true
            }
            Answers::Ended => false,
        };
        if wakes {
            self.0.filled.notify();
        }
    }

    /// Closes the connection after invalid data.
    pub fn end(&self) {
        *self.0.answers.lock() = Answers::Ended;
        self.0.filled.notify();
    }

    /// Waits for answers or the end. Cancel safe, for a single caller.
    pub(super) async fn filled(&self) {
        self.0.filled.wait().await;
    }

    /// Takes the queued answers, in the format of
    /// [`decode_answers`](super::append::decode_answers); `None` after the end.
    pub fn take(&self) -> Option<Bytes> {
        match &mut *self.0.answers.lock() {
            Answers::Waiting(bytes) if bytes.is_empty() => Some(Bytes::new()),
            // The buffer is reused when these bytes have been sent.
            Answers::Waiting(bytes) => Some(bytes.split().freeze()),
            Answers::Ended => None,
        }
    }
}

/// Ends the answers together with the connection's writer.
struct EndReplies(ReplySender);

impl Drop for EndReplies {
    fn drop(&mut self) {
        self.0.end();
    }
}

/// Reports the end of a connection on drop.
struct ReportEnded {
    handler: Arc<dyn PeerHandler>,
    from: PeerIdentity,
    lane: Lane,
}

impl Drop for ReportEnded {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            self.handler.ended(self.from, self.lane);
        }
    }
}

/// Accepts connections while it is polled, with TLS if there is a certificate.
pub fn accept(
    listener: TcpListener,
    tls: Option<Arc<PeerTls>>,
    handler: Arc<dyn PeerHandler>,
    tasks: Tasks,
) -> BoxFuture<'static, ()> {
    Box::pin(accept_all(listener, tls, handler, tasks))
}

async fn accept_all(
    listener: TcpListener,
    tls: Option<Arc<PeerTls>>,
    handler: Arc<dyn PeerHandler>,
    tasks: Tasks,
) {
    let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let budget = Pool::new(INCOMING_BYTES_MAX);
    let misdirected = Arc::new(MisdirectedClients::default());
    loop {
        let place = Arc::clone(&places).acquire_owned().await;
        let place = place.expect("nobody closes the semaphore");
        match listener.accept().await {
            Ok((stream, address)) => {
                // When this process is killed, other brokers notice it before its clients do.
                let stream = match stream.close_first() {
                    Ok(stream) => stream,
                    Err(error) => {
                        warn!(%error, "cannot set up a broker connection");
                        continue;
                    }
                };
                let handler = Arc::clone(&handler);
                let budget = Arc::clone(&budget);
                let misdirected = Arc::clone(&misdirected);
                let tls = tls.clone();
                tasks.spawn("peer connection", async move {
                    if frame::prepare(&stream).is_err() {
                        return;
                    }
                    let stream = match &tls {
                        Some(tls) => tls.accept(stream, address).await,
                        None => Some(stream.into()),
                    };
                    if let Some(stream) = stream
                        && !is_stranger(&stream, address, &misdirected).await
                    {
                        begin(stream, address, handler, budget).await;
                    }
                    drop(place);
                });
            }
            Err(error) => {
                warn!(%error, "cannot accept a broker connection");
                tokio::time::sleep(ACCEPT_RETRY).await;
            }
        }
    }
}

/// Whether a client connected instead of a broker. [`begin`] closes connections without data.
async fn is_stranger(
    stream: &Stream,
    address: SocketAddr,
    misdirected: &MisdirectedClients,
) -> bool {
    let Stream::Plain(stream) = stream else { return false };
    let mut first = [0; FIRST_BYTES];
    match tokio::time::timeout(HELLO_MAX, stream.peek(&mut first)).await {
        Ok(Ok(count)) => misdirected.note(&first[..count], address),
        Ok(Err(_)) | Err(_) => false,
    }
}

/// Reads the hello, and serves the connection on the runtime of its lane.
async fn begin(
    mut stream: Stream,
    address: SocketAddr,
    handler: Arc<dyn PeerHandler>,
    budget: Arc<Pool>,
) {
    let Ok(Some(first)) = tokio::time::timeout(HELLO_MAX, frame::read_hello(&mut stream)).await
    else {
        return debug!(%address, "connection to the peer port is not from a broker");
    };
    let hello = Hello::decode(&first);
    let Ok(Hello { lane: lane @ (Lane::Control | Lane::Operator), .. }) = hello else {
        return serve(stream, hello, address, handler, budget).await;
    };
    run_on(handler.runtimes().of(lane), async move {
        match stream.move_to_current_runtime() {
            Ok(()) => serve(stream, hello, address, handler, budget).await,
            Err(error) => warn!(%error, "cannot set up a broker connection"),
        }
    })
    .await;
}

async fn serve(
    stream: Stream,
    hello: Result<Hello, HelloRefusal>,
    address: SocketAddr,
    handler: Arc<dyn PeerHandler>,
    budget: Arc<Pool>,
) {
    let (read_half, write_half) = stream.into_split();
    let mut reader = PeerReader::new(read_half, &budget);
    let (queue, frames) = mpsc::channel(QUEUE_MAX);
    let back = ReplySender::default();
    // In a set, so that it is aborted together with this task.
    let mut writer = JoinSet::new();
    writer.spawn(write(write_half, frames, EndReplies(back.clone())));
    let mut written = None;
    if let Some(Hello { from, lane, .. }) = greet(hello, &queue, address, &*handler).await {
        reader.greeted(lane);
        handler.accepted(from, lane, address.ip());
        let _said = ReportEnded { handler: Arc::clone(&handler), from, lane };
        let answering = pin!(answer_all(&mut reader, &queue, &back, from, &handler));
        tokio::select! {
            () = with_own_flush(answering) => {}
            // Without a writer nothing can be answered, so nothing more is accepted.
            ended = writer.join_next() => written = ended,
        }
    }
    // Queued frames are still written.
    drop(queue);
    let written = match written {
        Some(written) => Some(written),
        None => writer.join_next().await,
    };
    if let Some(Ok(Err(error))) = written {
        debug!(%address, %error, "cannot write to a broker");
    }
}

/// Writes responses and answers until the queue, the connection or the answers end.
async fn write(
    mut half: WriteHalf,
    mut queue: mpsc::Receiver<Outgoing>,
    ends: EndReplies,
) -> io::Result<()> {
    let back = &ends.0;
    let mut frames = Vec::new();
    loop {
        let open = tokio::select! {
            count = queue.recv_many(&mut frames, TOGETHER_MAX) => count > 0,
            () = back.filled() => true,
        };
        let Some(answers) = back.take() else {
            return Err(io::Error::other("the peer sent invalid data or does not read responses"));
        };
        if !answers.is_empty() {
            frames.push(Outgoing::push(Subject::Position, &[], answers));
        }
        frame::write_frames(&mut half, &mut frames, |_bytes| {}).await?;
        if !open {
            return half.shutdown().await;
        }
    }
}

/// The handshake. Returns `None` when the connection is refused.
async fn greet(
    hello: Result<Hello, HelloRefusal>,
    queue: &mpsc::Sender<Outgoing>,
    address: SocketAddr,
    handler: &dyn PeerHandler,
) -> Option<Hello> {
    let welcome = hello.clone().and_then(|hello| handler.welcome(&hello));
    if let Err(why) = &welcome {
        warn!(%address, %why, "rejected a broker's connection");
    }
    let body = hello::encode_welcome(&welcome);
    queue.send(Outgoing::new(Kind::Welcome, 0, None, body)).await.ok()?;
    welcome.ok()?;
    hello.ok()
}

async fn answer_all(
    reader: &mut PeerReader,
    queue: &mpsc::Sender<Outgoing>,
    back: &ReplySender,
    from: PeerIdentity,
    handler: &Arc<dyn PeerHandler>,
) {
    // Aborted with the connection: nobody would receive the responses.
    let mut under_way = JoinSet::new();
    let data = handler.runtimes().data;
    loop {
        let Incoming { kind, number, subject, body, charge } = match reader.next().await {
            Ok(Some(frame)) => frame,
            Ok(None) => return,
            Err(error) => {
                debug!(peer = %from.node, %error, "broker connection closed");
                return;
            }
        };
        let subject = match (kind, Subject::from_code(subject)) {
            (Kind::Request, Some(subject)) => subject,
            (Kind::Push, Some(subject)) => {
                handler.pushed(from, subject, body, back);
                continue;
            }
            (Kind::Hello | Kind::Welcome | Kind::Answer, _) | (_, None) => {
                // A later version may send frames that this one does not know; closing the
                // connection tells it so.
                warn!(peer = %from.node, ?kind, subject, "unknown frame from a broker; closing the connection");
                return;
            }
        };
        while under_way.try_join_next().is_some() {}
        if under_way.len() >= UNDER_WAY_MAX {
            drop(under_way.join_next().await);
        }
        let answering = handler.answer(from, subject, body);
        let queue = queue.clone();
        let task = async move {
            let body = answering.await;
            drop(charge);
            // The connection may be closed.
            drop(queue.send(Outgoing::new(Kind::Answer, number, None, body)).await);
        };
        // These two come on the controller's connection, but their work is that of partitions.
        if matches!(subject, Subject::Fence | Subject::Roll) {
            under_way.spawn_on(task, &data);
        } else {
            under_way.spawn(task);
        }
    }
}

#[cfg(test)]
mod tests;
