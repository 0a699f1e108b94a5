//! The queue of messages for one connection.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};

use parking_lot::Mutex;
use walrus_metadata::{Feature, FeatureLevel};
use walrus_replication::{ReplicaId, Writer};
use walrus_tls::WriteHalf;

use crate::peer::{
    append::AppendMessage,
    filled::Filled,
    frame::{self, APPEND_FRAME_BYTES_MAX, Outgoing, PREFIX_BYTES},
    joined::{self, entry_bytes},
};

/// Queued bytes per connection; a single message may be larger. The connections to a broker do not
/// divide this among them, because each must have room for the windows of several partitions.
pub(super) const QUEUED_BYTES_MAX: usize = 32 << 20;
/// Queued messages per connection: one for each partition of a large broker.
pub(super) const QUEUED_MAX: usize = 16 << 10;
/// Frames of about this size are encoded and written together.
const TOGETHER_BYTES: usize = 1 << 20;
/// The list of messages keeps room for this many after a burst.
const RETAINED_MAX: usize = 1024;

/// Closed while its connection is not open.
#[derive(Debug, Default)]
pub(super) struct Queue {
    waiting: Mutex<Waiting>,
    /// Queued or being written. Increased under the lock, decreased without it.
    bytes: AtomicUsize,
    messages: AtomicUsize,
    filled: Arc<Filled>,
}

#[derive(Debug, Default)]
struct Waiting {
    /// The receiver, and the broker epoch with which this broker connected; `None` while
    /// disconnected.
    open: Option<(ReplicaId, Writer)>,
    messages: Vec<AppendMessage>,
}

/// What has passed a connection together.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Traffic {
    pub(super) frames: u64,
    pub(super) bytes: usize,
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
            self.messages.store(0, Relaxed);
            std::mem::take(&mut waiting.messages)
        };
        // Buffers are freed without the lock.
        drop(gone);
    }

    /// Queues a message. Returns false in the cases of `ReplicationStreams::push`.
    pub(super) fn push(&self, to: ReplicaId, message: AppendMessage) -> bool {
        let bytes = entry_bytes(&message);
        // The receiver would close the connection because of its frame.
        if PREFIX_BYTES + bytes > APPEND_FRAME_BYTES_MAX {
            return false;
        }
        let mut waiting = self.waiting.lock();
        if waiting.open != Some((to, message.append.from)) {
            return false;
        }
        let queued_bytes = self.bytes.load(Relaxed);
        let queued = self.messages.load(Relaxed);
        if queued >= QUEUED_MAX || (queued > 0 && queued_bytes + bytes > QUEUED_BYTES_MAX) {
            return false;
        }
        self.bytes.fetch_add(bytes, Relaxed);
        self.messages.fetch_add(1, Relaxed);
        let wakes = waiting.messages.is_empty();
        waiting.messages.push(message);
        drop(waiting);
        if wakes {
            self.filled.notify();
        }
        true
    }

    /// Writes queued messages to a follower of this `level`, until the socket fails.
    pub(super) async fn write(
        &self,
        half: &mut WriteHalf,
        level: FeatureLevel,
        count: impl Fn(Traffic),
    ) -> io::Error {
        let mut taken = Vec::new();
        let mut pieces = Vec::new();
        loop {
            if taken.is_empty() {
                taken.shrink_to(RETAINED_MAX);
                std::mem::swap(&mut self.waiting.lock().messages, &mut taken);
            }
            if taken.is_empty() {
                // A push in between is not lost: it ends this wait.
                self.filled.wait().await;
                continue;
            }
            let (messages, traffic) = encode_some(&taken, level, &mut pieces);
            let bytes: usize = taken.drain(..messages).map(|message| entry_bytes(&message)).sum();
            if let Err(error) = frame::write_frames(half, &mut pieces, |_bytes| {}).await {
                return error;
            }
            self.bytes.fetch_sub(bytes, Relaxed);
            self.messages.fetch_sub(messages, Relaxed);
            count(traffic);
        }
    }
}

/// Adds the frames for the first of `messages` to `pieces`, and returns how many messages they have.
fn encode_some(
    messages: &[AppendMessage],
    level: FeatureLevel,
    pieces: &mut Vec<Outgoing>,
) -> (usize, Traffic) {
    let mut encoded = 0;
    let mut traffic = Traffic::default();
    while encoded < messages.len() && traffic.bytes < TOGETHER_BYTES {
        let first_piece = pieces.len();
        if level.knows(Feature::JoinedAppends) {
            encoded += joined::encode(&messages[encoded..], pieces);
        } else {
            pieces.push(messages[encoded].frame());
            encoded += 1;
        }
        traffic.frames += 1;
        traffic.bytes += pieces[first_piece..].iter().map(Outgoing::bytes).sum::<usize>();
    }
    (encoded, traffic)
}
