//! The state that the parts of a run share.

use std::sync::{Arc, atomic::AtomicU32};

use tokio::sync::{Mutex, watch};

use crate::{cluster::Cluster, log::Log, undo::Undos};

/// The shared state of a run.
#[derive(Debug)]
pub struct Run {
    pub log: Arc<Log>,
    pub cluster: Cluster,
    pub undos: Undos,
    /// Locked by the random fault that is in progress.
    pub random: Mutex<()>,
    pub stop: watch::Sender<bool>,
    /// Crashes of nodes so far.
    pub crashes: AtomicU32,
}

impl Run {
    pub fn is_stopped(&self) -> bool {
        *self.stop.borrow()
    }

    /// Waits until the run is stopped.
    pub async fn stopped(&self) {
        // Cannot fail: the run owns the sender.
        drop(self.stop.subscribe().wait_for(|stop| *stop).await);
    }
}
