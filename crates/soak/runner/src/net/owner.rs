//! Identifies the node of a connection by the process that owns the socket.
//!
//! Reading the kernel's tables takes milliseconds, and isolated nodes reconnect often. So all
//! waiting connections share one read.

use std::{
    collections::{BTreeMap, HashMap},
    fs,
    net::{Ipv4Addr, SocketAddr},
    sync::PoisonError,
    time::Duration,
};

use tokio::{
    sync::Mutex,
    time::{Instant, sleep},
};
use walrus_types::NodeId;

use super::Pids;

/// Attempts: a node may connect before its process ID is known here.
const ATTEMPTS: usize = 5;
const RETRY_EVERY: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub struct Owners {
    pids: Pids,
    table: Mutex<Table>,
}

/// When the table was read, and the nodes' sockets by local address.
#[derive(Debug)]
struct Table {
    read_at: Option<Instant>,
    nodes: HashMap<SocketAddr, NodeId>,
}

impl Owners {
    pub fn new(pids: Pids) -> Self {
        Self { pids, table: Mutex::new(Table { read_at: None, nodes: HashMap::new() }) }
    }

    /// The node that connected from this address, if any.
    pub async fn of(&self, from: SocketAddr) -> Option<NodeId> {
        for _ in 0..ATTEMPTS {
            if let Some(node) = self.find(from, Instant::now()).await {
                return Some(node);
            }
            sleep(RETRY_EVERY).await;
        }
        None
    }

    #[cfg(test)]
    pub(super) async fn has_read_the_table(&self) -> bool {
        self.table.lock().await.read_at.is_some()
    }

    /// Searches a table that was read after `asked`.
    async fn find(&self, from: SocketAddr, asked: Instant) -> Option<NodeId> {
        let mut table = self.table.lock().await;
        if table.read_at.is_none_or(|read_at| read_at < asked) {
            let pids = self.pids.lock().unwrap_or_else(PoisonError::into_inner).clone();
            let read_at = Some(Instant::now());
            let nodes = tokio::task::spawn_blocking(move || read(&pids)).await.unwrap_or_default();
            *table = Table { read_at, nodes };
        }
        table.nodes.get(&from).copied()
    }
}

/// The TCP sockets of these processes, by their local address.
fn read(pids: &BTreeMap<NodeId, u32>) -> HashMap<SocketAddr, NodeId> {
    let owners: HashMap<String, NodeId> =
        pids.iter().flat_map(|(id, pid)| sockets(*pid).map(|inode| (inode, *id))).collect();
    let table = fs::read_to_string("/proc/self/net/tcp").unwrap_or_default();
    let sockets = table.lines().skip(1).filter_map(|line| {
        let mut fields = line.split_ascii_whitespace();
        let local = fields.nth(1)?;
        let inode = fields.nth(7)?;
        Some((address(local)?, *owners.get(inode)?))
    });
    sockets.collect()
}

/// The inodes of a process's open sockets. Errors are skipped: processes end and files close
/// meanwhile.
fn sockets(pid: u32) -> impl Iterator<Item = String> {
    let files = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
    files.filter_map(|file| {
        let link = fs::read_link(file.path()).ok()?;
        Some(link.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.to_owned())
    })
}

/// Parses an address of the kernel's table: `0100007F:1F90`.
fn address(text: &str) -> Option<SocketAddr> {
    let (ip, port) = text.split_once(':')?;
    let ip = u32::from_str_radix(ip, 16).ok()?.to_ne_bytes();
    Some(SocketAddr::from((Ipv4Addr::from(ip), u16::from_str_radix(port, 16).ok()?)))
}

#[cfg(test)]
mod tests {
    use std::{
        net::{TcpListener, TcpStream},
        sync::Arc,
    };

    use super::*;

    #[tokio::test]
    async fn a_connection_belongs_to_the_process_that_made_it() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let _made = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (_taken, from) = listener.accept().unwrap();
        let own = std::process::id();
        for (pids, expected) in [
            (vec![(NodeId(1), 1), (NodeId(2), own)], Some(NodeId(2))),
            (vec![(NodeId(1), u32::MAX)], None),
        ] {
            let pids: Pids = Arc::new(std::sync::Mutex::new(pids.into_iter().collect()));
            assert_eq!(Owners::new(pids).of(from).await, expected);
        }
    }

    #[tokio::test]
    async fn connections_that_wait_share_one_table() {
        let owners = Owners::new(Pids::default());
        let from = SocketAddr::from((Ipv4Addr::LOCALHOST, 1));
        let asked = Instant::now();
        owners.find(from, asked).await;
        let read_at = owners.table.lock().await.read_at;
        owners.find(from, asked).await;
        assert_eq!(owners.table.lock().await.read_at, read_at);
        owners.find(from, Instant::now()).await;
        assert!(owners.table.lock().await.read_at > read_at);
    }
}
