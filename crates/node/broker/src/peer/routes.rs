//! The ways to other brokers: the addresses of their names, and those to fall back on when a name
//! fails or leads to an old address.

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use parking_lot::Mutex;
use tokio::sync::watch;
use walrus_host::net::lookup_host;
use walrus_raft::Lane;
use walrus_types::{NodeId, StorageId};

use super::hello::PeerIdentity;

/// Brokers whose addresses are remembered; a cluster has far fewer.
const BROKERS_MAX: usize = 4096;
/// Names that are looked up at the same time. Each takes one of the threads that the disks use too.
const LOOKUPS_MAX: usize = 128;

/// `None` until the lookup has ended.
type Found = Option<Result<Vec<SocketAddr>, Arc<io::Error>>>;

#[derive(Debug, Default)]
pub(crate) struct Routes {
    known: Mutex<BTreeMap<StorageId, Known>>,
    /// Changes when a broker connects from a new address.
    moves: watch::Sender<()>,
    /// A lookup is in progress while its sender exists.
    lookups: Mutex<BTreeMap<(String, u16), watch::Receiver<Found>>>,
}

#[derive(Debug, Default)]
struct Known {
    node: NodeId,
    /// The name that was last dialled with success, and the address that has responded.
    worked: Option<(String, SocketAddr)>,
    came_from: Option<IpAddr>,
    /// Its open connections to this broker on [`Lane::Control`].
    control_connections: usize,
}

impl Routes {
    /// The addresses of a host. Callers share a lookup in progress, because one that hangs cannot be
    /// cancelled and keeps its thread.
    pub(super) async fn look_up(&self, host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        if let Ok(ip) = host.parse() {
            return Ok(vec![SocketAddr::new(ip, port)]);
        }
        let mut lookup = self.lookup_of(host, port)?;
        let found = lookup.wait_for(Option::is_some).await.ok().and_then(|found| found.clone());
        let found = found.ok_or_else(|| io::Error::other("this broker is stopping"))?;
        found.map_err(|why| io::Error::new(why.kind(), why))
    }

    fn lookup_of(&self, host: &str, port: u16) -> io::Result<watch::Receiver<Found>> {
        let name = (host.to_owned(), port);
        let mut lookups = self.lookups.lock();
        lookups.retain(|_, lookup| lookup.has_changed().is_ok());
        if let Some(lookup) = lookups.get(&name) {
            return Ok(lookup.clone());
        }
        if lookups.len() >= LOOKUPS_MAX {
            let why = format!("limit of {LOOKUPS_MAX} unanswered lookups of names reached");
            return Err(io::Error::other(why));
        }
        let (result, lookup) = watch::channel(None);
        lookups.insert(name.clone(), lookup.clone());
        tokio::spawn(async move {
            let found = lookup_host((name.0.as_str(), port)).await;
            result.send_replace(Some(found.map(Iterator::collect).map_err(Arc::new)));
        });
        Ok(lookup)
    }

    /// Gives every lookup of a name this result, for as long as the returned value exists.
    #[cfg(test)]
    pub(super) fn pretend(&self, host: &str, port: u16, found: Found) -> watch::Sender<Found> {
        let (result, lookup) = watch::channel(found);
        self.lookups.lock().insert((host.to_owned(), port), lookup);
        result
    }

    fn change(&self, peer: &PeerIdentity, change: impl FnOnce(&mut Known)) {
        let mut all = self.known.lock();
        if all.len() >= BROKERS_MAX && !all.contains_key(&peer.storage) {
            all.pop_first();
        }
        let known = all.entry(peer.storage).or_default();
        known.node = peer.node;
        change(known);
    }

    /// A connection to `host` has led to this broker.
    pub(super) fn worked(&self, peer: &PeerIdentity, host: &str, address: SocketAddr) {
        self.change(peer, |known| known.worked = Some((host.to_owned(), address)));
    }

    /// A connection of this broker was accepted.
    pub(crate) fn accepted(&self, peer: &PeerIdentity, lane: Lane, from: IpAddr) {
        let from = from.to_canonical();
        let mut has_moved = false;
        self.change(peer, |known| {
            has_moved = known.came_from.replace(from) != Some(from);
            known.control_connections += usize::from(lane == Lane::Control);
        });
        if has_moved {
            self.moves.send_replace(());
        }
    }

    /// An accepted connection has ended.
    pub(crate) fn ended(&self, peer: &PeerIdentity, lane: Lane) {
        if lane == Lane::Control
            && let Some(known) = self.known.lock().get_mut(&peer.storage)
        {
            known.control_connections = known.control_connections.saturating_sub(1);
        }
    }

    pub(crate) fn has_control_connection(&self, storage: StorageId) -> bool {
        self.known.lock().get(&storage).is_some_and(|known| known.control_connections > 0)
    }

    pub(super) fn watch_moves(&self) -> watch::Receiver<()> {
        self.moves.subscribe()
    }

    /// Where else the broker with this disk may listen on `port`, and the node that it must be.
    pub(super) fn fallbacks(&self, storage: StorageId, port: u16) -> Vec<(NodeId, SocketAddr)> {
        let all = self.known.lock();
        let Some(known) = all.get(&storage) else { return Vec::new() };
        let worked = known.worked.as_ref().map(|(_, address)| address.ip());
        let ips = known.came_from.into_iter().chain(worked);
        ips.map(|ip| (known.node, SocketAddr::new(ip, port))).collect()
    }

    /// The addresses at which brokers with this name have last responded.
    pub(super) fn worked_for(&self, host: &str, port: u16) -> Vec<SocketAddr> {
        let all = self.known.lock();
        let worked = all.values().filter_map(|known| known.worked.as_ref());
        let named = worked.filter(|(name, address)| name == host && address.port() == port);
        named.map(|(_, address)| *address).collect()
    }
}
