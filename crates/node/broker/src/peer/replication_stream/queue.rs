//! The queue of messages for one connection.

use std::{
    io,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
};

use parking_lot::Mutex;
use tokio::sync::Notify;
use walrus_replication::{ReplicaId, Writer};
use walrus_tls::WriteHalf;

use crate::peer::{
    append::AppendMessage,
    frame::{self, APPEND_FRAME_BYTES_MAX, Outgoing},
};

/// Queued bytes per connection; a single message may be larger. The connections to a broker do not
/// divide this among them, because each must have room for the windows of several partitions.
pub(super) const QUEUED_BYTES_MAX: usize = 32 << 20;
/// Queued messages per connection: one for each partition of a large broker.
pub(super) const QUEUED_MAX: usize = 16 << 10;

/// Closed while its connection is not open.
#[derive(Debug, Default)]
pub(super) struct Queue {
    waiting: Mutex<Waiting>,
    /// Queued or being written. Increased under the lock, decreased without it.
    bytes: AtomicUsize,
    frames: AtomicUsize,
    filled: Notify,
}

#[derive(Debug, Default)]
struct Waiting {
    /// The receiver, and the broker epoch with which this broker connected; `None` while
    /// disconnected.
    open: Option<(ReplicaId, Writer)>,
    frames: Vec<Outgoing>,
}

impl Queue {
    pub(super) fn open(&self, to: ReplicaId, writer: Writer) {
        self.waiting.lock().open = Some((to, writer));
    }

    /// The connection is lost, and the queued messages with it.
    pub(super) fn close(&self) {
        let gone = {
            let mut waiting = self.waiting.lock();
            waiting.open = None;
            self.bytes.store(0, Relaxed);
            self.frames.store(0, Relaxed);
            std::mem::take(&mut waiting.frames)
        };
        // Buffers are freed without the lock.
        drop(gone);
    }

    /// Queues a message. Returns false in the cases of `ReplicationStreams::push`.
    pub(super) fn push(&self, to: ReplicaId, message: &AppendMessage) -> bool {
        let frame = message.frame();
        // The receiver would close the connection because of this frame.
        if frame.bytes() > APPEND_FRAME_BYTES_MAX {
            return false;
        }
        let mut waiting = self.waiting.lock();
        if waiting.open != Some((to, message.append.from)) {
            return false;
        }
        let bytes = self.bytes.load(Relaxed);
        let frames = self.frames.load(Relaxed);
        if frames >= QUEUED_MAX || (frames > 0 && bytes + frame.bytes() > QUEUED_BYTES_MAX) {
            return false;
        }
        self.bytes.fetch_add(frame.bytes(), Relaxed);
        self.frames.fetch_add(1, Relaxed);
        let wakes = waiting.frames.is_empty();
        waiting.frames.push(frame);
        drop(waiting);
        if wakes {
            self.filled.notify_one();
        }
        true
    }

    /// Writes queued messages until the socket fails. `count` gets the bytes of those that were
    /// written together.
    pub(super) async fn write(&self, half: &mut WriteHalf, count: impl Fn(usize)) -> io::Error {
        let mut frames = Vec::new();
        loop {
            std::mem::swap(&mut self.waiting.lock().frames, &mut frames);
            if frames.is_empty() {
                // A push in between has left a permit, so this returns at once.
                self.filled.notified().await;
                continue;
            }
            let mut written_bytes = 0;
            let left = |bytes| {
                written_bytes += bytes;
                self.bytes.fetch_sub(bytes, Relaxed);
                self.frames.fetch_sub(1, Relaxed);
            };
            let written = frame::write_frames(half, &mut frames, left).await;
            count(written_bytes);
            if let Err(error) = written {
                return error;
            }
        }
    }
}
