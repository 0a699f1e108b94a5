//! The floor of the benchmarks: a server that only reads a Produce request, writes it, flushes and
//! responds. Nothing can be read from it. It checks nothing, unless it is the honest floor
//! (`partitions.rs`).
//!
//! Each connection has a thread. Requests that have arrived together are a run, and share a flush.
//!
//! Three floors can form a cluster (`peers.rs`). A node then sends each run to the two others before
//! its own write, and responds when it and one of them have flushed.

mod inbox;
mod partitions;
mod peers;
mod protocol;
#[cfg(test)]
mod tests;

use std::{
    fs::File,
    io::Write as _,
    net::{SocketAddr, TcpListener, TcpStream},
    os::unix::fs::{FileExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
        mpsc::{self, SyncSender},
    },
    thread,
};

use anyhow::{Context as _, Error, Result, anyhow};
use bytes::BufMut as _;
use clap::Args;

use inbox::{Inbox, PAGE_BYTES, Run, aligned};
use partitions::Partitions;
use peers::{CONFIRMATION, Lost, Members, Peers};

const FILE_BYTES: u64 = 256 << 20;
/// The longest run of a producer.
const RUN_BYTES_MAX: usize = 2 << 20;
/// The longest run of a peer. It holds the longest run of a producer and its length.
const PEER_RUN_BYTES_MAX: usize = RUN_BYTES_MAX + PAGE_BYTES;

/// The arguments of `walrus-load floor`.
#[derive(Debug, Args)]
pub struct FloorSettings {
    /// Address for producers; a topic named NAME-6 has 6 partitions
    #[arg(long)]
    listen: SocketAddr,
    /// New file that is written, 256 MiB
    #[arg(long)]
    file: PathBuf,
    /// Replicate: the --listen addresses of three floors, this one included, separated by commas
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',')]
    peers: Vec<SocketAddr>,
    /// Also check and number the batches, and keep them in this new directory
    #[arg(long, value_name = "DIRECTORY")]
    keep: Option<PathBuf>,
}

/// Serves until the process is ended.
///
/// # Errors
/// The file or the port cannot be opened, or a peer does not start or is lost.
pub fn run(FloorSettings { listen, file, peers, keep }: &FloorSettings) -> Result<()> {
    let members = if peers.is_empty() { None } else { Some(Members::new(*listen, peers)?) };
    // A port that is taken must not leave the file behind.
    let listener =
        TcpListener::bind(listen).with_context(|| format!("cannot listen on {listen}"))?;
    let log = Log::create(file, FILE_BYTES)?;
    let partitions = keep.as_deref().map(Partitions::create).transpose()?;
    let peers = members.map(Peers::connect).transpose()?;
    writeln!(std::io::stderr(), "listening on {listen}")?;
    Node { log, peers, partitions }.serve(listener)
}

/// A file of zeros that is overwritten again and again, past the page cache.
struct Log {
    file: File,
    /// Every write begins before this position.
    ring_bytes: u64,
    written: AtomicU64,
}

impl Log {
    fn create(path: &Path, ring_bytes: u64) -> Result<Self> {
        let direct = rustix::fs::OFlags::DIRECT.bits().cast_signed();
        let file = File::options().write(true).create_new(true).custom_flags(direct).open(path);
        let file = file.with_context(|| format!("cannot create {}", path.display()))?;
        let mut zeros = vec![0; RUN_BYTES_MAX + PAGE_BYTES];
        // The last piece is for a write that begins in the last page of the ring.
        for at in (0..=ring_bytes).step_by(RUN_BYTES_MAX) {
            file.write_all_at(aligned(&mut zeros), at)?;
        }
        file.sync_all()?;
        Ok(Self { file, ring_bytes, written: AtomicU64::new(0) })
    }

    fn write_and_flush(&self, run: &Run<'_>) -> Result<()> {
        let at = self.written.fetch_add(run.pages.len() as u64, Ordering::Relaxed);
        self.file.write_all_at(run.pages, at % self.ring_bytes).context("cannot write the file")?;
        self.file.sync_data().context("cannot flush the file")
    }
}

struct Node {
    log: Log,
    /// `None` for a single node.
    peers: Option<Peers>,
    /// Only the honest floor has them.
    partitions: Option<Partitions>,
}

impl Node {
    /// Returns only with the error that ends the node, and does not wait for its threads.
    fn serve(self, listener: TcpListener) -> Result<()> {
        let node = Arc::new(self);
        let (end, ended) = mpsc::sync_channel(1);
        thread::spawn(move || {
            loop {
                match listener.accept() {
                    Ok((stream, _)) => Arc::clone(&node).spawn(stream, end.clone()),
                    Err(why) => {
                        drop(end.send(Error::new(why).context("cannot accept a connection")));
                        return;
                    }
                }
            }
        });
        Err(ended.recv()?)
    }

    /// A lost peer ends the node, because figures of two nodes would pass for those of three. Any
    /// other error ends only its connection.
    fn spawn(self: Arc<Self>, stream: TcpStream, end: SyncSender<Error>) {
        thread::spawn(move || match self.serve_connection(&stream) {
            Ok(()) => {}
            Err(why) if why.is::<Lost>() => drop(end.send(why)),
            Err(why) => drop(writeln!(std::io::stderr(), "{why:#}")),
        });
    }

    fn serve_connection(&self, stream: &TcpStream) -> Result<()> {
        stream.set_nodelay(true)?;
        let Some(peers) = &self.peers else {
            return self.serve_producer(stream, &[stream.local_addr()?]);
        };
        match peers.read_greeting(stream)? {
            Some(peer) => self.serve_peer(stream, peer),
            None => self.serve_producer(stream, peers.members()),
        }
    }

    fn serve_producer(&self, mut stream: &TcpStream, brokers: &[SocketAddr]) -> Result<()> {
        let mut inbox = Inbox::new(RUN_BYTES_MAX);
        let mut responses = Vec::new();
        while let Some(run) = inbox.receive(stream)? {
            responses.clear();
            for request in run.frames() {
                let response = protocol::respond(request, brokers, self.partitions.as_ref())?;
                responses.put_u32(response.len().try_into()?);
                responses.extend(response);
            }
            self.make_durable(&run)?;
            stream.write_all(&responses)?;
        }
        Ok(())
    }

    fn make_durable(&self, run: &Run<'_>) -> Result<()> {
        let Some(peers) = &self.peers else {
            return self.log.write_and_flush(run);
        };
        let message = peers.send(run.bytes)?;
        self.log.write_and_flush(run)?;
        peers.wait_for_confirmation(message)
    }

    /// Messages that have arrived together share a flush, so a node that is behind catches up.
    fn serve_peer(&self, mut stream: &TcpStream, peer: SocketAddr) -> Result<()> {
        let mut inbox = Inbox::new(PEER_RUN_BYTES_MAX);
        let mut confirmations = Vec::new();
        while let Some(run) = inbox.receive(stream).context(Lost(peer))? {
            if let Some(partitions) = &self.partitions {
                for request in run.frames().flat_map(inbox::whole_frames) {
                    protocol::respond(request, &[peer], Some(partitions)).context(Lost(peer))?;
                }
            }
            self.log.write_and_flush(&run)?;
            confirmations.resize(run.frames().count(), CONFIRMATION);
            stream.write_all(&confirmations).context(Lost(peer))?;
        }
        Err(anyhow!("it closed the connection").context(Lost(peer)))
    }
}
