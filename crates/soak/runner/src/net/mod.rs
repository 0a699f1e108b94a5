//! Network faults between local nodes.
//!
//! A proxy of the runner stands in front of each node's peer port. It identifies the connecting
//! node by the process that owns the socket. A cut works like an unplugged cable: connections stay
//! open, and bytes wait until the cut ends. TLS connections work too.

pub mod owner;
pub mod proxy;
pub mod rules;

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use tokio::{sync::watch, task::JoinHandle};
use walrus_types::NodeId;

use self::owner::Owners;
pub use self::rules::{Active, NetworkFault};
use crate::error::Error;

/// Process IDs of the nodes, to identify connections.
pub type Pids = Arc<Mutex<BTreeMap<NodeId, u32>>>;

/// The proxies of a run, and the active faults.
#[derive(Debug)]
pub struct Net {
    owners: Arc<Owners>,
    rules: watch::Sender<Vec<Arc<Active>>>,
    proxies: Mutex<Vec<Front>>,
}

/// The proxy in front of a node.
#[derive(Debug)]
struct Front {
    id: NodeId,
    listen: SocketAddr,
    node: SocketAddr,
    task: JoinHandle<()>,
}

impl Net {
    /// Without faults.
    pub fn new(pids: Pids) -> Self {
        let owners = Arc::new(Owners::new(pids));
        Self { owners, rules: watch::Sender::new(Vec::new()), proxies: Mutex::default() }
    }

    /// Starts the proxy of a node's peer port.
    ///
    /// # Errors
    /// The address is in use.
    pub fn front(&self, id: NodeId, listen: SocketAddr, node: SocketAddr) -> Result<(), Error> {
        let bound = std::net::TcpListener::bind(listen).and_then(|listener| {
            listener.set_nonblocking(true)?;
            tokio::net::TcpListener::from_std(listener)
        });
        let listener = bound.map_err(|why| {
            let what = format!("cannot listen at {listen} in front of {id}");
            Error::failed(what, why)
        })?;
        let proxy = proxy::Proxy {
            id,
            node,
            owners: Arc::clone(&self.owners),
            rules: self.rules.subscribe(),
        };
        let task = tokio::spawn(proxy.serve(listener));
        self.proxies().push(Front { id, listen, node, task });
        Ok(())
    }

    /// Closes the ports of all proxies for the time of `meanwhile`. A proxy accepts connections
    /// even while its node is down, so a program that probes the port takes that node for running.
    ///
    /// # Errors
    /// Another program has taken a port meanwhile.
    pub async fn closed<T>(&self, meanwhile: impl Future<Output = T>) -> Result<T, Error> {
        let mut fronts = std::mem::take(&mut *self.proxies());
        for front in &mut fronts {
            front.task.abort();
            // The port is closed when the task has ended.
            drop((&mut front.task).await);
        }
        let result = meanwhile.await;
        for Front { id, listen, node, .. } in fronts {
            self.front(id, listen, node)?;
        }
        Ok(result)
    }

    fn proxies(&self) -> MutexGuard<'_, Vec<Front>> {
        self.proxies.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts a fault, until [`Net::end`].
    pub fn begin(&self, active: Active) -> Arc<Active> {
        let active = Arc::new(active);
        self.rules.send_modify(|rules| rules.push(Arc::clone(&active)));
        active
    }

    /// Ends a fault.
    pub fn end(&self, active: &Arc<Active>) {
        self.rules.send_modify(|rules| rules.retain(|rule| !Arc::ptr_eq(rule, active)));
    }
}

impl Drop for Net {
    fn drop(&mut self) {
        for front in self.proxies().drain(..) {
            front.task.abort();
        }
    }
}
