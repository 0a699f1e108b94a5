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
    sync::{OnceCell, Semaphore, mpsc, watch},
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
            if let Some(active) = self.rules.borrow().iter().find(|active| active.shuts(self.id)) {
                active.saw(|| format!("a new connection to {} was rejected", self.id));
                continue;
            }
            let node = self.node;
            let rules = self.rules.clone();
            let ends = Ends {
                source: from,
                source_node: OnceCell::new(),
                target: self.id,
                owners: Arc::clone(&self.owners),
            };
            connections.spawn(async move {
                let _room = room;
                let Ok(upstream) = TcpStream::connect(node).await else { return };
                carry(stream, upstream, &ends, rules).await;
            });
        }
    }
}

/// The two ends of a connection.
#[derive(Debug)]
struct Ends {
    source: SocketAddr,
    /// Holds `None` if the connection does not come from a node.
    source_node: OnceCell<Option<NodeId>>,
    target: NodeId,
    owners: Arc<Owners>,
}

impl Ends {
    /// The node that connected and the node that accepted, if a network fault is active.
    /// Connections that do not come from a node have no faults.
    ///
    /// Finding the source reads the open files of all nodes, which is slow on a busy machine, and nodes
    /// give up a connection after two seconds. So no byte waits for it while there is no fault.
    async fn nodes_under_fault(&self, rules: &mut Rules) -> Option<(NodeId, NodeId)> {
        let find_source = self.source_node.get_or_init(|| self.owners.of(self.source));
        tokio::select! {
            biased;
            _ = rules.wait_for(Vec::is_empty) => None,
            source = find_source => source.map(|source| (source, self.target)),
        }
    }
}

/// Forwards a connection until both sides have closed it, or it is reset.
async fn carry(mut client: TcpStream, mut node: TcpStream, ends: &Ends, rules: Rules) {
    // The proxy must not add its own delays.
    drop(client.set_nodelay(true).and_then(|()| node.set_nodelay(true)));
    let forth = Way { ends, direction: Direction::ToTarget, rules: rules.clone() };
    let back = Way { ends, direction: Direction::ToSource, rules: rules.clone() };
    let is_reset = {
        let (client_in, client_out) = client.split();
        let (node_in, node_out) = node.split();
        tokio::select! {
            _ = async { tokio::join!(
                pump(client_in, node_out, forth),
                pump(node_in, client_out, back),
            ) } => false,
            () = reset(ends, rules) => true,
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
struct Way<'a> {
    ends: &'a Ends,
    direction: Direction,
    rules: Rules,
}

#[derive(Debug, Clone, Copy)]
enum Direction {
    ToTarget,
    ToSource,
}

async fn pump(mut input: ReadHalf<'_>, mut output: WriteHalf<'_>, mut way: Way<'_>) {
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

impl Way<'_> {
    /// Waits until bytes that were read at `at` may be forwarded.
    async fn passes(&mut self, at: Instant, bytes: usize, chance: &mut Chance) {
        let Some((source, target)) = self.ends.nodes_under_fault(&mut self.rules).await else {
            return;
        };
        let (from, to) = match self.direction {
            Direction::ToTarget => (source, target),
            Direction::ToSource => (target, source),
        };
        let share = chance.below(1_000);
        let mut throttled: Option<Instant> = None;
        let mut stalled: Option<Duration> = None;
        loop {
            let mut is_cut = false;
            let mut due = at;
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
                    Some(
                        NetworkFault::Throttle(_)
                        | NetworkFault::Reset(_)
                        | NetworkFault::Unreachable,
                    )
                    | None => {}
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
async fn reset(ends: &Ends, mut rules: Rules) {
    let mut chance = next_chance();
    loop {
        let Some((from, to)) = ends.nodes_under_fault(&mut rules).await else {
            next_change(&mut rules).await;
            continue;
        };
        let found =
            rules.borrow_and_update().iter().find_map(|active| match active.between(from, to) {
                Some(NetworkFault::Reset(every)) => Some((Arc::clone(active), every)),
                _ => None,
            });
        let Some((active, every)) = found else {
            next_change(&mut rules).await;
            continue;
        };
        // Random, from 0 to twice the average.
        let after = every.mul_f64(f64::from(u32::try_from(chance.below(2_000)).unwrap_or(0)) / 1e3);
        tokio::select! {
            () = sleep(after) => {
                active.saw(|| format!("a connection between {from} and {to} was reset"));
                return;
            }
            () = next_change(&mut rules) => {}
        }
    }
}

/// Waits until a fault begins or ends. When the run is over, that never happens.
async fn next_change(rules: &mut Rules) {
    if rules.changed().await.is_err() {
        std::future::pending::<()>().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::Pids;

    #[tokio::test]
    async fn without_a_fault_no_byte_waits_until_the_source_of_its_connection_is_known() {
        let node = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let front = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let front_address = front.local_addr().unwrap();
        let owners = Arc::new(Owners::new(Pids::default()));
        let (_faults, rules) = watch::channel(Vec::new());
        let proxy = Proxy {
            id: NodeId(1),
            node: node.local_addr().unwrap(),
            owners: Arc::clone(&owners),
            rules,
        };
        tokio::spawn(proxy.serve(front));

        let mut client = TcpStream::connect(front_address).await.unwrap();
        client.write_u8(7).await.unwrap();
        let (mut accepted, _) = node.accept().await.unwrap();

        assert_eq!(accepted.read_u8().await.unwrap(), 7);
        assert!(!owners.has_read_the_table().await);
    }
}
