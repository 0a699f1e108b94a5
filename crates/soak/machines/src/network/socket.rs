//! One end of a connection: what it has to send, and what it has received.

use std::{collections::VecDeque, io::ErrorKind, net::SocketAddr, task::Waker, time::Duration};

use bytes::Bytes;

use crate::schedule::ProcessId;

/// Linux gives up after this time without an acknowledgement, unless the program sets another.
const SILENCE_MAX: Duration = Duration::from_secs(924);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SocketId(pub(super) u64);

#[derive(Debug, Clone, Copy)]
pub(super) struct Ends {
    pub(super) local: SocketAddr,
    pub(super) peer: SocketAddr,
}

#[derive(Debug)]
pub(super) enum Packet {
    /// The whole handshake.
    Connect,
    Data(Bytes),
    /// No more data will come.
    Finish,
    Reset,
    /// A keepalive probe and its acknowledgement.
    Probe,
}

/// Whether a read removes the bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reading {
    Take,
    Peek,
}

#[derive(Debug)]
pub(super) struct Socket {
    pub(super) ends: Ends,
    /// `None` after it was closed. It remains until its packets are sent.
    pub(super) owner: Option<ProcessId>,
    /// `None` until it is connected.
    pub(super) other: Option<SocketId>,
    /// Each with the time at which it arrives, if the packets before it have.
    pub(super) outbox: VecDeque<(Duration, Packet)>,
    /// The bytes that were written, and that the other end has not read yet.
    pub(super) unread_bytes: usize,
    pub(super) inbox: VecDeque<Bytes>,
    pub(super) has_finished: bool,
    pub(super) other_has_finished: bool,
    pub(super) error: Option<ErrorKind>,
    /// When the first packet of the outbox is tried next, or a probe is due.
    pub(super) due: Option<Duration>,
    /// Since when the first packet of the outbox does not get through.
    pub(super) blocked_since: Option<Duration>,
    pub(super) silence_max: Duration,
    pub(super) sends_probes: bool,
    pub(super) reader: Option<Waker>,
    pub(super) writer: Option<Waker>,
}

impl Socket {
    pub(super) const fn new(ends: Ends, owner: ProcessId) -> Self {
        Self {
            ends,
            owner: Some(owner),
            other: None,
            outbox: VecDeque::new(),
            unread_bytes: 0,
            inbox: VecDeque::new(),
            has_finished: false,
            other_has_finished: false,
            error: None,
            due: None,
            blocked_since: None,
            silence_max: SILENCE_MAX,
            sends_probes: false,
            reader: None,
            writer: None,
        }
    }

    /// Passes up to `bytes_max` received bytes to `put`, and returns their number.
    pub(super) fn read(
        &mut self,
        bytes_max: usize,
        reading: Reading,
        mut put: impl FnMut(&[u8]),
    ) -> usize {
        let mut left = bytes_max;
        while left > 0
            && let Some(first) = self.inbox.front_mut()
        {
            let bytes = left.min(first.len());
            put(&first[..bytes]);
            left -= bytes;
            if reading == Reading::Peek {
                break;
            }
            *first = first.slice(bytes..);
            if first.is_empty() {
                self.inbox.pop_front();
            }
        }
        bytes_max - left
    }
}
