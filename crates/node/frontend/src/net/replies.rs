//! Sends responses in the order of their requests, as Kafka's protocol requires.
//!
//! The reader queues one [`Reply`] per request, and the writer waits for each in order. A response
//! that takes long (waiting for replicas or new records) is a future that the writer runs when it
//! is its turn. After a large response that is complete at once, the reader waits until it is sent.
//! So a connection has few large responses in memory, and each is charged to the pool.

use std::{
    io,
    io::IoSlice,
    pin::{Pin, pin},
    sync::Arc,
    time::Duration,
};

use bytes::{Buf as _, Bytes};
use futures::FutureExt as _;
use tokio::{
    io::AsyncWriteExt as _,
    sync::{mpsc, oneshot},
};
use walrus_broker::pool::{Charge, Holder};
use walrus_tls::WriteHalf;

use super::accounts::in_turns;
use super::clients::Connection;

/// The bytes of one or more responses, each starting with its length.
#[derive(Debug, Default)]
pub struct Frames {
    pieces: Vec<Bytes>,
    /// The memory of the responses.
    charges: Vec<Charge>,
    /// Dropped when they are sent.
    awaited: Vec<oneshot::Sender<()>>,
}

impl From<Vec<Bytes>> for Frames {
    fn from(pieces: Vec<Bytes>) -> Self {
        Self { pieces, ..Self::default() }
    }
}

impl From<Bytes> for Frames {
    fn from(piece: Bytes) -> Self {
        Self::from(vec![piece])
    }
}

impl Frames {
    /// Attaches charges, which are released when the bytes are sent.
    #[must_use]
    pub fn charged(self, charges: Vec<Charge>) -> Self {
        Self { charges, ..self }
    }

    /// Charges a large response whose handler has not done so. Returns whether it is one.
    fn charge_if_large(&mut self, memory: &Holder) -> bool {
        let is_large = self.charges.is_empty() && self.bytes() > FREE_BYTES;
        if is_large {
            self.charges.push(memory.charge(self.bytes()));
        }
        is_large
    }
}

/// The response to a request.
pub enum Reply {
    /// The response is complete.
    Ready(Frames),
    /// The future returns the response.
    Later(Pin<Box<dyn Future<Output = Frames> + Send>>),
    /// The request has no response (acks=0).
    Silent,
    /// The response is complete, and the client does not wait for it. See [`HeldReply`].
    ///
    /// [`HeldReply`]: super::held_reply::HeldReply
    Unawaited(Frames),
    /// The response is complete, and the connection is closed after it.
    Last(Frames),
    /// The connection is closed without a response, after those before it.
    Close,
}

impl Reply {
    /// A response that is not complete yet.
    pub fn later(answer: impl Future<Output = Frames> + Send + 'static) -> Self {
        Self::Later(Box::pin(answer))
    }

    /// Charges a large response that is complete. The result ends when it has been sent.
    pub(crate) fn charge(&mut self, memory: &Holder) -> Option<oneshot::Receiver<()>> {
        let Self::Ready(frames) = self else { return None };
        if !frames.charge_if_large(memory) {
            return None;
        }
        let (awaited, sent) = oneshot::channel();
        frames.awaited.push(awaited);
        Some(sent)
    }
}

/// A smaller response is not charged, because the socket takes it at once.
const FREE_BYTES: usize = 16 << 10;
/// Complete responses are combined in one write up to this size.
const GATHERED_BYTES_MAX: usize = 64 << 10;
/// Buffers per system call; Linux allows 1024.
const PIECES_PER_WRITE_MAX: usize = 512;
/// The connection is closed if the client reads nothing for this long.
const WRITE_STALL_MAX: Duration = Duration::from_secs(60);

/// Sends responses until the queue ends or a reply closes the connection.
///
/// # Errors
/// The socket failed, or the client read nothing for a minute (`TimedOut`).
pub(crate) async fn write_in_order(
    half: WriteHalf,
    mut queue: mpsc::Receiver<Reply>,
    connection: Arc<Connection>,
) -> io::Result<()> {
    let written = {
        let writing = pin!(write_all(half, &mut queue, &connection));
        tokio::select! {
            biased;
            written = in_turns(&connection, writing) => written,
            () = connection.closed() => Err(io::Error::other("the client has stalled")),
        }
    };
    let is_gone = |error: &io::Error| {
        matches!(error.kind(), io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset)
    };
    if written.as_ref().is_err_and(is_gone) {
        // The reader still appends the batches that have arrived: with acks=0 the client counts
        // them as sent. It ends the queue behind the last one.
        while queue.recv().await.is_some() {}
    }
    written
}

async fn write_all(
    mut half: WriteHalf,
    queue: &mut mpsc::Receiver<Reply>,
    connection: &Connection,
) -> io::Result<()> {
    let mut gathered = Frames::default();
    let mut next = queue.recv().await;
    while let Some(reply) = next.take() {
        match reply {
            Reply::Ready(frames) | Reply::Unawaited(frames) => gathered.add(frames),
            Reply::Later(mut answer) => {
                let mut frames = if let Some(frames) = answer.as_mut().now_or_never() {
                    frames
                } else {
                    // Send complete responses before waiting for this one.
                    gathered.write(&mut half, connection).await?;
                    answer.await
                };
                frames.charge_if_large(&connection.response_memory);
                gathered.add(frames);
            }
            Reply::Silent => {}
            Reply::Last(frames) => {
                gathered.add(frames);
                connection.count_finished();
                gathered.write(&mut half, connection).await?;
                // The reader closes the queue when the client has read this.
                while queue.recv().await.is_some() {}
                break;
            }
            Reply::Close => break,
        }
        connection.count_finished();
        next = if gathered.bytes() < GATHERED_BYTES_MAX { queue.try_recv().ok() } else { None };
        if next.is_none() {
            gathered.write(&mut half, connection).await?;
            next = queue.recv().await;
        }
    }
    gathered.write(&mut half, connection).await?;
    half.shutdown().await
}

impl Frames {
    fn add(&mut self, other: Self) {
        self.pieces.extend(other.pieces);
        self.charges.extend(other.charges);
        self.awaited.extend(other.awaited);
    }

    pub(crate) fn pieces(&self) -> &[Bytes] {
        &self.pieces
    }

    /// Their size.
    pub fn bytes(&self) -> usize {
        self.pieces.iter().map(Bytes::len).sum()
    }

    /// Sends all bytes and releases their memory.
    async fn write(&mut self, half: &mut WriteHalf, connection: &Connection) -> io::Result<()> {
        let bytes = self.bytes();
        let memory = (!self.charges.is_empty()).then_some(&*connection.response_memory);
        let written = write_pieces(half, &mut self.pieces, memory).await;
        if let Some(memory) = memory {
            memory.peer_is_done();
        }
        self.charges.clear();
        self.awaited.clear();
        written?;
        connection.count_sent(bytes);
        Ok(())
    }
}

/// Records the client's progress in `memory`, if the pieces are charged to it.
async fn write_pieces(
    half: &mut WriteHalf,
    pieces: &mut Vec<Bytes>,
    memory: Option<&Holder>,
) -> io::Result<()> {
    let mut written = 0;
    let mut first = 0;
    while first < pieces.len() {
        let slices: Vec<IoSlice<'_>> = pieces[first..]
            .iter()
            .take(PIECES_PER_WRITE_MAX)
            .map(|piece| IoSlice::new(piece))
            .collect();
        if let Some(memory) = memory {
            memory.waits_for_peer(written);
        }
        written = in_time(half.write_vectored(&slices)).await?;
        if written == 0 && slices.iter().any(|slice| !slice.is_empty()) {
            return Err(io::ErrorKind::WriteZero.into());
        }
        first += consume(&mut pieces[first..], written);
    }
    if !pieces.is_empty() {
        in_time(half.flush()).await?;
    }
    pieces.clear();
    Ok(())
}

/// The result of a write, which fails if the client reads nothing for a minute.
async fn in_time<T>(write: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    tokio::time::timeout(WRITE_STALL_MAX, write).await.map_err(|_elapsed| {
        io::Error::new(io::ErrorKind::TimedOut, "the client read nothing for 60 s")
    })?
}

/// Removes `written` bytes from the front. Returns the number of buffers that are empty now.
fn consume(pieces: &mut [Bytes], mut written: usize) -> usize {
    for (index, piece) in pieces.iter_mut().enumerate() {
        if written < piece.len() {
            piece.advance(written);
            return index;
        }
        written -= piece.len();
        *piece = Bytes::new();
    }
    pieces.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_write_continues_where_it_stopped() {
        for (written, gone, rest) in [(0, 0, 3), (2, 0, 1), (3, 1, 2), (4, 1, 1), (5, 2, 0)] {
            let mut pieces = [Bytes::from_static(b"abc"), Bytes::from_static(b"de")];
            assert_eq!(consume(&mut pieces, written), gone, "{written} bytes");
            assert_eq!(pieces.get(gone).map_or(0, Bytes::len), rest, "{written} bytes");
        }
    }
}
