//! What a node remembers of lag.

use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Mutex as LongLock;
use walrus_admin_api::{finding::Finding, group::GroupStatus};
use walrus_diagnosis::progress::Progress;
use walrus_types::UptimeMs;

use super::rates::{Rates, WATCHED_MAX};

/// The groups of this node with their lag, ordered by name.
pub type Statuses = Vec<GroupStatus>;

/// The last measurements of this node.
#[derive(Debug)]
pub struct Lags {
    rates: Mutex<Rates>,
    /// The last result. Locked while the next one is measured, so that only one measurement runs.
    pub(super) last: LongLock<Option<(UptimeMs, Arc<Statuses>)>>,
    pub(super) progress: Mutex<Progress>,
    pub(super) watched: Mutex<Arc<Watched>>,
}

impl Default for Lags {
    fn default() -> Self {
        Self {
            rates: Mutex::default(),
            last: LongLock::default(),
            progress: Mutex::new(Progress::new(WATCHED_MAX)),
            watched: Mutex::default(),
        }
    }
}

impl Lags {
    pub(super) fn rates(&self) -> MutexGuard<'_, Rates> {
        self.rates.lock()
    }

    pub(crate) fn watched(&self) -> Arc<Watched> {
        Arc::clone(&self.watched.lock())
    }
}

/// The last of the measurements that the node makes by itself.
#[derive(Debug, Default)]
pub(crate) struct Watched {
    pub(crate) statuses: Arc<Statuses>,
    pub(crate) troubles: Vec<Finding>,
}
