//! Replication between three floors.
//!
//! Each node has one connection to each other node, at the port for producers:
//!
//! ```text
//!  -> GREETING, index of the sender among the members      once
//!  -> length, the requests of one run                      a message
//!  <- CONFIRMATION                                         for each message, after its flush
//! ```
//!
//! The thread of a producer's connection sends its message and reads the confirmations itself, so
//! nothing is handed to another thread. There is no queue but the buffers of the sockets. When those
//! of a slow node are full, sending blocks, and the producers wait.

use std::{
    fmt,
    io::{ErrorKind, IoSlice, Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    sync::{Mutex, PoisonError},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::retry_on_intr,
};

/// No request begins with this byte: its length would be more than a gigabyte.
pub(super) const GREETING: u8 = b'F';
pub(super) const CONFIRMATION: u8 = b'+';
const NODES: usize = 3;
/// How long a node waits for the start of another one.
const START_MAX: Duration = Duration::from_secs(60);
const CONNECT_PAUSE: Duration = Duration::from_millis(20);
/// A peer that lets a node wait for this long is lost.
const SILENCE_MAX: Duration = Duration::from_secs(30);
const CONFIRMATIONS_PER_READ: usize = 1024;

/// The context of an error that ends the node.
#[derive(Debug)]
pub(super) struct Lost(pub(super) SocketAddr);

impl fmt::Display for Lost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "lost the peer {}; next: start all three floors again, with new files", self.0)
    }
}

/// The nodes of a cluster.
pub(super) struct Members {
    /// Sorted, so that all nodes agree on the ids of the brokers.
    addresses: Vec<SocketAddr>,
    own_index: usize,
}

impl Members {
    pub(super) fn new(listen: SocketAddr, peers: &[SocketAddr]) -> Result<Self> {
        let mut addresses = peers.to_vec();
        addresses.sort_unstable();
        addresses.dedup();
        ensure!(addresses.len() == NODES, "--peers needs {NODES} different addresses");
        let Some(own_index) = addresses.iter().position(|address| *address == listen) else {
            bail!("--peers must contain {listen}, the address of --listen");
        };
        Ok(Self { addresses, own_index })
    }
}

/// The connections on which a node sends. All its producers share them.
pub(super) struct Peers {
    members: Members,
    others: [Peer; NODES - 1],
    /// The number of messages. Its lock gives them the same order on both connections.
    sent: Mutex<usize>,
    /// The number of messages that each of `others` has flushed. Whoever has its lock reads.
    confirmed: Mutex<[usize; NODES - 1]>,
}

impl Peers {
    /// Waits until both other nodes listen. They need not accept connections yet.
    pub(super) fn connect(members: Members) -> Result<Self> {
        let own_index = u8::try_from(members.own_index)?;
        let following = |step: usize| members.addresses[(members.own_index + step) % NODES];
        let others =
            [Peer::connect(following(1), own_index)?, Peer::connect(following(2), own_index)?];
        Ok(Self { members, others, sent: Mutex::default(), confirmed: Mutex::default() })
    }

    pub(super) fn members(&self) -> &[SocketAddr] {
        &self.members.addresses
    }

    /// The peer that has opened this connection. `None` for a producer, of which nothing is read.
    pub(super) fn read_greeting(&self, mut stream: &TcpStream) -> Result<Option<SocketAddr>> {
        let mut first = [0];
        stream.peek(&mut first)?;
        if first[0] != GREETING {
            return Ok(None);
        }
        let mut greeting = [0; 2];
        stream.read_exact(&mut greeting)?;
        let peer = self.members().get(usize::from(greeting[1]));
        Ok(Some(*peer.context("a connection is from neither a producer nor a peer")?))
    }

    /// Sends a run to both peers, and returns the number of that message. The first one is 1.
    pub(super) fn send(&self, run: &[u8]) -> Result<usize> {
        let length = u32::try_from(run.len())?.to_be_bytes();
        let mut sent = self.sent.lock().unwrap_or_else(PoisonError::into_inner);
        for peer in &self.others {
            let mut message = [IoSlice::new(&length), IoSlice::new(run)];
            peer.write(&mut message).context(Lost(peer.address))?;
        }
        *sent += 1;
        Ok(*sent)
    }

    /// Waits until either peer has flushed the message with this number.
    pub(super) fn wait_for_confirmation(&self, message: usize) -> Result<()> {
        let timeout = Timespec::try_from(SILENCE_MAX)?;
        let [first, second] = &self.others;
        let mut confirmed = self.confirmed.lock().unwrap_or_else(PoisonError::into_inner);
        while confirmed.iter().all(|flushed| *flushed < message) {
            let mut sockets = [
                PollFd::new(&first.stream, PollFlags::IN),
                PollFd::new(&second.stream, PollFlags::IN),
            ];
            if retry_on_intr(|| poll(&mut sockets, Some(&timeout)))? == 0 {
                let other = second.address;
                let why = anyhow!("neither it nor {other} has confirmed within {SILENCE_MAX:?}");
                return Err(why.context(Lost(first.address)));
            }
            for (index, peer) in self.others.iter().enumerate() {
                if !sockets[index].revents().is_empty() {
                    confirmed[index] += peer.read_confirmations().context(Lost(peer.address))?;
                }
            }
        }
        Ok(())
    }
}

struct Peer {
    address: SocketAddr,
    stream: TcpStream,
}

impl Peer {
    fn connect(address: SocketAddr, own_index: u8) -> Result<Self> {
        let began = Instant::now();
        let mut stream = loop {
            match TcpStream::connect_timeout(&address, START_MAX) {
                Ok(stream) => break stream,
                Err(why) if began.elapsed() >= START_MAX => {
                    bail!("the peer {address} has not started within {START_MAX:?}: {why}");
                }
                Err(_) => thread::sleep(CONNECT_PAUSE),
            }
        };
        stream.set_nodelay(true)?;
        stream.set_write_timeout(Some(SILENCE_MAX))?;
        stream.write_all(&[GREETING, own_index]).context(Lost(address))?;
        Ok(Self { address, stream })
    }

    fn write(&self, mut parts: &mut [IoSlice<'_>]) -> Result<()> {
        let mut stream = &self.stream;
        while !parts.is_empty() {
            match stream.write_vectored(parts) {
                Ok(written) => IoSlice::advance_slices(&mut parts, written),
                Err(why) if why.kind() == ErrorKind::Interrupted => {}
                Err(why) if why.kind() == ErrorKind::WouldBlock => {
                    bail!("it has read nothing for {SILENCE_MAX:?}");
                }
                Err(why) => return Err(why.into()),
            }
        }
        Ok(())
    }

    /// The number of confirmations that have arrived.
    fn read_confirmations(&self) -> Result<usize> {
        let mut stream = &self.stream;
        let mut buffer = [0; CONFIRMATIONS_PER_READ];
        let count = stream.read(&mut buffer)?;
        ensure!(count > 0, "it closed the connection");
        ensure!(
            buffer[..count].iter().all(|byte| *byte == CONFIRMATION),
            "it is not a floor with --peers"
        );
        Ok(count)
    }
}
