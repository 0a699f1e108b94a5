//! Splits a client's byte stream into length-prefixed frames.
//!
//! Memory follows the bytes that arrived, not the length that was claimed: the buffer doubles as
//! bytes arrive, or grows at once to the size of the previous frame. A frame that exceeds a small
//! allowance reserves its whole length in a pool, so that half-read frames never wait for each other.

use std::{io, mem, sync::Arc, time::Duration};

use bytes::{Buf as _, Bytes, BytesMut};
use tokio::io::AsyncReadExt as _;
use walrus_tls::ReadHalf;
use walrus_wire::frame::{LENGTH_BYTES, Measure, room};

use crate::pool::{Charge, Holder};

/// Memory per connection that is not charged to the pool.
const FREE_BYTES: usize = 64 << 10;
const BUFFER_BYTES: usize = 8 << 10;
/// As many as a producer has in flight.
const FRAMES_PER_READ: usize = 5;
/// The buffer grows by this much at most in one step.
const GROWTH_BYTES_MAX: usize = 1 << 20;
/// A frame of this size gets a buffer of its own, so that its batch is never copied.
const OWNED_BYTES_MIN: usize = 32 << 10;
/// A frame that has begun must make progress: a client may not hold its part of the pool for
/// ever.
const FRAME_STALL_MAX: Duration = Duration::from_secs(30);
/// The longest wait for a large piece of a frame. After it any byte counts as progress.
const PIECE_WAIT_MAX: Duration = Duration::from_secs(1);

/// Why a connection is closed.
#[derive(Debug, thiserror::Error)]
pub enum FrameError {
    #[error("reading failed: {0}")]
    Io(#[from] io::Error),
    /// The client closed the connection in the middle of a frame.
    #[error("connection closed in the middle of a request, after {have} of {need} bytes")]
    Cut {
        /// Received bytes.
        have: usize,
        /// Bytes of the whole frame.
        need: usize,
    },
    /// The length is not allowed for this kind of request.
    #[error("{0}")]
    Refused(String),
    /// No data for the idle limit.
    #[error("no data for {0:?}")]
    Idle(Duration),
    /// A frame made no progress.
    #[error("request stalled: no data for {0:?} in the middle of it")]
    Stalled(Duration),
    /// The pool had no room for a frame.
    #[error("no memory for its request within {0:?}")]
    NoMemory(Duration),
}

impl FrameError {
    /// A frame is refused for this reason.
    pub fn refused(why: impl ToString) -> Self {
        Self::Refused(why.to_string())
    }
}

/// A frame with its share of the pool, which is returned on drop.
#[derive(Debug)]
pub struct Frame {
    /// Without the length prefix.
    pub bytes: Bytes,
    /// Held while the frame's memory is in use.
    pub charge: Option<Charge>,
}

/// The receiving side of a connection.
#[derive(Debug)]
pub struct FrameReader {
    half: ReadHalf,
    buffer: BytesMut,
    /// The size of the last frame. A frame of that size gets its buffer at once instead of being
    /// copied while the buffer grows.
    last_bytes: usize,
    memory: Arc<Holder>,
    idle_max: Duration,
}

impl FrameReader {
    /// `memory` limits the bytes that all requests hold together.
    pub fn new(half: impl Into<ReadHalf>, memory: Arc<Holder>, idle_max: Duration) -> Self {
        let half = half.into();
        Self { half, buffer: BytesMut::new(), last_bytes: 0, memory, idle_max }
    }

    /// Waits for `count` bytes and returns them without consuming them. Returns fewer when the
    /// client closes the connection.
    pub async fn peek(&mut self, count: usize) -> Result<&[u8], FrameError> {
        while self.buffer.len() < count {
            self.buffer.reserve(BUFFER_BYTES);
            let read = tokio::time::timeout(self.idle_max, self.half.read_buf(&mut self.buffer));
            if read.await.map_err(|_elapsed| FrameError::Idle(self.idle_max))?? == 0 {
                break;
            }
        }
        Ok(&self.buffer[..count.min(self.buffer.len())])
    }

    /// The next frame; `None` when the client closed the connection between two frames. `measure`
    /// sees the bytes so far and can refuse a frame before its body is read.
    ///
    /// # Errors
    /// [`FrameError`]: the connection must be closed.
    pub async fn next(
        &mut self,
        measure: impl Fn(&[u8]) -> Result<Measure, FrameError>,
    ) -> Result<Option<Frame>, FrameError> {
        let mut charge: Option<Charge> = None;
        let need = loop {
            let need = match measure(&self.buffer)? {
                Measure::Frame(need) => break need,
                Measure::Need(need) => need,
            };
            let have = self.buffer.len();
            if !self.read_more(need - have, &mut charge).await? {
                return if have == 0 { Ok(None) } else { Err(FrameError::Cut { have, need }) };
            }
        };
        while self.buffer.len() < need {
            let have = self.buffer.len();
            if !self.read_more(need - have, &mut charge).await? {
                return Err(FrameError::Cut { have: self.buffer.len(), need });
            }
            if charge.is_some() {
                self.memory.waits_for_peer(self.buffer.len() - have);
            }
        }
        if charge.is_some() {
            self.memory.peer_is_done();
        }
        self.last_bytes = need;
        let mut frame = if self.buffer.len() == need && need >= OWNED_BYTES_MIN {
            mem::take(&mut self.buffer)
        } else {
            self.buffer.split_to(need)
        };
        frame.advance(LENGTH_BYTES);
        let bytes = frame.freeze();
        Ok(Some(Frame { bytes, charge }))
    }

    /// Waits until the client closes the connection, at most for `patience`. Drops what it sends.
    pub async fn wait_for_end(&mut self, patience: Duration) {
        let end = async {
            loop {
                self.buffer.clear();
                self.buffer.reserve(BUFFER_BYTES);
                if !matches!(self.half.read_buf(&mut self.buffer).await, Ok(1..)) {
                    break;
                }
            }
        };
        let _ended_or_not = tokio::time::timeout(patience, end).await;
    }

    /// Reads some bytes after making room for up to `missing`. Returns false at the end of the
    /// connection.
    async fn read_more(
        &mut self,
        missing: usize,
        charge: &mut Option<Charge>,
    ) -> Result<bool, FrameError> {
        // Frames that share a buffer come several at a time, and one read should take them.
        let shared = if self.last_bytes < OWNED_BYTES_MIN { self.last_bytes } else { 0 };
        let is_short = self.buffer.is_empty() && self.buffer.capacity() < shared;
        if is_short || self.buffer.capacity() == self.buffer.len() {
            // Grow by what has arrived: a claimed length alone never allocates.
            let have = self.buffer.len();
            let proven = self.last_bytes.saturating_sub(have);
            let growth = room(have + missing, have).min(GROWTH_BYTES_MAX).max(missing.min(proven));
            let growth = growth
                .max(BUFFER_BYTES)
                .max((FRAMES_PER_READ * shared).min(FREE_BYTES).saturating_sub(have));
            if charge.is_none() && have + growth.min(missing) > FREE_BYTES {
                let reserved =
                    tokio::time::timeout(FRAME_STALL_MAX, self.memory.reserve(have + missing));
                *charge =
                    Some(reserved.await.map_err(|_elapsed| FrameError::NoMemory(FRAME_STALL_MAX))?);
                self.memory.waits_for_peer(0);
            }
            self.buffer.reserve(growth);
        }
        if self.half.expect(missing) {
            let read = tokio::time::timeout(PIECE_WAIT_MAX, self.half.read_buf(&mut self.buffer));
            if let Ok(read) = read.await {
                return Ok(read? > 0);
            }
            self.half.expect(0);
        }
        let between_frames = self.buffer.is_empty();
        let patience = if between_frames { self.idle_max } else { FRAME_STALL_MAX };
        let read = tokio::time::timeout(patience, self.half.read_buf(&mut self.buffer)).await;
        match read {
            Ok(read) => Ok(read? > 0),
            Err(_elapsed) if between_frames => Err(FrameError::Idle(patience)),
            Err(_elapsed) => Err(FrameError::Stalled(patience)),
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;
    use walrus_host::net::{TcpListener, TcpStream};

    use super::*;

    #[tokio::test]
    async fn a_few_bytes_of_a_large_frame_count_as_progress() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (half, _write) = listener.accept().await.unwrap().0.into_split();
        let mut reader = FrameReader::new(
            half,
            Holder::new(&crate::pool::Pool::new(1 << 20), 1),
            FRAME_STALL_MAX,
        );
        let mut charge = None;
        let (read, sent) =
            tokio::join!(biased; reader.read_more(1 << 20, &mut charge), client.write_all(b"slow"));
        assert!(sent.is_ok() && read.unwrap());
        assert_eq!(&reader.buffer[..], b"slow");
    }
}
