//! Sends responses in the order of their requests, as Kafka's protocol requires.
//!
//! The reader queues one [`Reply`] per request, and the writer waits for each in order. A response
//! that takes long (waiting for replicas or new records) is a future that the writer runs when it
//! is its turn, so a connection has only one large response in memory at a time.

use std::{io, io::IoSlice, pin::Pin, sync::Arc, time::Duration};

use bytes::{Buf as _, Bytes};
use futures::FutureExt as _;
use tokio::{
    io::AsyncWriteExt as _,
    sync::{OwnedSemaphorePermit, mpsc},
};

use walrus_tls::WriteHalf;

use super::clients::Connection;

/// The bytes of one or more responses, each starting with its length.
#[derive(Debug, Default)]
pub struct Frames {
    pieces: Vec<Bytes>,
    /// Memory permits of the responses.
    charges: Vec<OwnedSemaphorePermit>,
}

impl From<Vec<Bytes>> for Frames {
    fn from(pieces: Vec<Bytes>) -> Self {
        Self { pieces, charges: Vec::new() }
    }
}

impl From<Bytes> for Frames {
    fn from(piece: Bytes) -> Self {
        Self::from(vec![piece])
    }
}

impl Frames {
    /// Attaches memory permits, which are released when the bytes are sent.
    #[must_use]
    pub fn charged(self, charges: Vec<OwnedSemaphorePermit>) -> Self {
        Self { charges, ..self }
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
}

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
    let written = write_all(half, &mut queue, &connection).await;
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
            Reply::Later(mut answer) => match answer.as_mut().now_or_never() {
                Some(frames) => gathered.add(frames),
                None => {
                    // Send complete responses before waiting for this one.
                    connection.count_sent(gathered.write(&mut half).await?);
                    gathered.add(answer.await);
                }
            },
            Reply::Silent => {}
            Reply::Last(frames) => {
                gathered.add(frames);
                connection.count_finished();
                connection.count_sent(gathered.write(&mut half).await?);
                // The reader closes the queue when the client has read this.
                while queue.recv().await.is_some() {}
                break;
            }
            Reply::Close => break,
        }
        connection.count_finished();
        next = if gathered.bytes() < GATHERED_BYTES_MAX { queue.try_recv().ok() } else { None };
        if next.is_none() {
            connection.count_sent(gathered.write(&mut half).await?);
            next = queue.recv().await;
        }
    }
    connection.count_sent(gathered.write(&mut half).await?);
    half.shutdown().await
}

impl Frames {
    fn add(&mut self, other: Self) {
        self.pieces.extend(other.pieces);
        self.charges.extend(other.charges);
    }

    /// Their size.
    pub fn bytes(&self) -> usize {
        self.pieces.iter().map(Bytes::len).sum()
    }

    /// Sends all bytes and releases their memory permits. Returns the number of bytes.
    async fn write(&mut self, half: &mut WriteHalf) -> io::Result<usize> {
        let bytes = self.bytes();
        write_pieces(half, &mut self.pieces).await?;
        self.charges.clear();
        Ok(bytes)
    }
}

async fn write_pieces(half: &mut WriteHalf, pieces: &mut Vec<Bytes>) -> io::Result<()> {
    let mut first = 0;
    while first < pieces.len() {
        let slices: Vec<IoSlice<'_>> = pieces[first..]
            .iter()
            .take(PIECES_PER_WRITE_MAX)
            .map(|piece| IoSlice::new(piece))
            .collect();
        let written = in_time(half.write_vectored(&slices)).await?;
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
