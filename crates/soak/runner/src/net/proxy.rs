//! Forwards bytes between two nodes, with the active network faults.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{
        TcpListener, TcpStream,
        tcp::{ReadHalf, WriteHalf},
    },
    sync::{Semaphore, mpsc, watch},
    time::{Instant, sleep, sleep_until},
};
use walrus_playbook::loss;
use walrus_types::{NodeId, chance::Chance};

use super::{Active, NetworkFault, owner::Owners};

/// Open connections to one node, including abandoned ones that wait for the end of a cut.
const CONNECTIONS_MAX: usize = 2_000;
/// Size of a read.
const CHUNK_BYTES: usize = 16 << 10;
const CHUNKS_MAX: usize = 256;

type Rules = watch::Receiver<Vec<Arc<Active>>>;

/// The proxy of one node.
#[derive(Debug)]
pub struct Proxy {
    pub id: NodeId,
    pub node: SocketAddr,
    pub owners: Arc<Owners>,
    pub rules: Rules,
}

impl Proxy {
    pub async fn serve(self, listener: TcpListener) {
        let room = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        // Dropping the set ends all connections.
        let mut connections = tokio::task::JoinSet::new();
        loop {
            while connections.try_join_next().is_some() {}
            let Ok(room) = Arc::clone(&room).acquire_owned().await else { return };
            let Ok((stream, from)) = listener.accept().await else {
                // Probably too many open files: retried after a pause.
                sleep(Duration::from_millis(100)).await;
                continue;
            };
            let (id, node, owners) = (self.id, self.node, Arc::clone(&self.owners));
            let rules = self.rules.clone();
            connections.spawn(async move {
                let _room = room;
                // Connections that are not from a node have no faults.
                let pair = owners.of(from).await.map(|from| (from, id));
                let Ok(upstream) = TcpStream::connect(node).await else { return };
                carry(stream, upstream, pair, rules).await;
            });
        }
    }
}

/// Forwards a connection until both sides have closed it, or it is reset.
async fn carry(
    mut client: TcpStream,
    mut node: TcpStream,
    pair: Option<(NodeId, NodeId)>,
    rules: Rules,
) {
    // The proxy must not add its own delays.
    drop(client.set_nodelay(true).and_then(|()| node.set_nodelay(true)));
    let way = Way { pair, rules: rules.clone() };
    let back = Way { pair: pair.map(|(from, to)| (to, from)), rules: rules.clone() };
    let is_reset = {
        let (client_in, client_out) = client.split();
        let (node_in, node_out) = node.split();
        tokio::select! {
            _ = async { tokio::join!(
                pump(client_in, node_out, way),
                pump(node_in, client_out, back),
            ) } => false,
            () = reset(pair, rules) => true,
        }
    };
    if is_reset {
        drop(client.set_zero_linger());
        drop(node.set_zero_linger());
    }
}

/// Random numbers that differ from those of every other connection and direction.
fn next_chance() -> Chance {
    static SEEDS: AtomicU64 = AtomicU64::new(0);
    Chance::seeded(SEEDS.fetch_add(1, Ordering::Relaxed))
}

/// One direction of a connection.
#[derive(Debug)]
struct Way {
    pair: Option<(NodeId, NodeId)>,
    rules: Rules,
}

async fn pump(mut input: ReadHalf<'_>, mut output: WriteHalf<'_>, mut way: Way) {
    let (sender, mut receiver) = mpsc::channel::<(Instant, Vec<u8>)>(CHUNKS_MAX);
    let read = async move {
        loop {
            let mut chunk = Vec::with_capacity(CHUNK_BYTES);
            let is_end = !matches!(input.read_buf(&mut chunk).await, Ok(1..));
            // An empty chunk is the end of the stream, which is delayed like all bytes.
            if sender.send((Instant::now(), chunk)).await.is_err() || is_end {
                return;
            }
        }
    };
    let write = async move {
        let mut chance = next_chance();
        while let Some((at, chunk)) = receiver.recv().await {
            way.passes(at, chunk.len(), &mut chance).await;
            if chunk.is_empty() || output.write_all(&chunk).await.is_err() {
                break;
            }
        }
        drop(output.shutdown().await);
    };
    tokio::join!(read, write);
}

impl Way {
    /// Waits until bytes that were read at `at` may be forwarded.
    async fn passes(&mut self, at: Instant, bytes: usize, chance: &mut Chance) {
        let Some((from, to)) = self.pair else { return };
        let share = chance.below(1_000);
        let (mut throttled, mut stalled): (Option<Instant>, Option<Duration>) = (None, None);
        loop {
            let (mut is_cut, mut due) = (false, at);
            for active in self.rules.borrow_and_update().iter() {
                match active.between(from, to) {
                    Some(NetworkFault::Cut(_)) => {
                        is_cut = true;
                        active.saw(|| format!("{bytes} bytes from {from} to {to} are held back"));
                    }
                    Some(NetworkFault::Delay(by)) => {
                        let by = by + by.mul_f64(u32::try_from(share).map_or(0.0, f64::from) / 1e3);
                        due += by;
                        active.saw(|| {
                            let ms = by.as_millis();
                            format!("{bytes} bytes from {from} to {to} arrive {ms} ms later")
                        });
                    }
                    Some(NetworkFault::Loss(share)) => {
                        let by = *stalled.get_or_insert_with(|| loss::stall(bytes, share, chance));
                        due += by;
                        if !by.is_zero() {
                            active.saw(|| {
                                let ms = by.as_millis();
                                format!("a lost packet stalls {from} to {to} for {ms} ms")
                            });
                        }
                    }
                    Some(NetworkFault::Throttle(_)) if throttled.is_none() => {
                        let now = Instant::now();
                        let turn = active.turn(from, to, bytes, now);
                        throttled = Some(turn);
                        if turn > now {
                            active.saw(|| {
                                let ms = (turn - now).as_millis();
                                format!("bytes from {from} to {to} wait {ms} ms for their turn")
                            });
                        }
                    }
                    Some(NetworkFault::Throttle(_) | NetworkFault::Reset(_)) | None => {}
                }
            }
            let due = due.max(throttled.unwrap_or(due));
            if !is_cut && due <= Instant::now() {
                return;
            }
            tokio::select! {
                changed = self.rules.changed() => if changed.is_err() { return },
                () = sleep_until(due), if !is_cut => {}
            }
        }
    }
}

/// Waits until a fault resets the connection.
async fn reset(pair: Option<(NodeId, NodeId)>, mut rules: Rules) {
    let Some((from, to)) = pair else { return std::future::pending().await };
    let mut chance = next_chance();
    loop {
        let found =
            rules.borrow_and_update().iter().find_map(|active| match active.between(from, to) {
                Some(NetworkFault::Reset(every)) => Some((Arc::clone(active), every)),
                _ => None,
            });
        let Some((active, every)) = found else {
            if rules.changed().await.is_err() {
                return std::future::pending().await;
            }
            continue;
        };
        // Random, from 0 to twice the average.
        let after = every.mul_f64(f64::from(u32::try_from(chance.below(2_000)).unwrap_or(0)) / 1e3);
        tokio::select! {
            () = sleep(after) => {
                active.saw(|| format!("a connection between {from} and {to} was reset"));
                return;
            }
            changed = rules.changed() => if changed.is_err() { return std::future::pending().await },
        }
    }
}
