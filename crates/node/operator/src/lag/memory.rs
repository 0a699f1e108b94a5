//! What a node remembers of lag.

use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Mutex as LongLock;
use walrus_admin_api::group::GroupStatus;
use walrus_types::UptimeMs;

use super::rates::Rates;

/// The groups of this node with their lag, ordered by name.
pub type Statuses = Vec<GroupStatus>;

/// The last measurements of this node.
#[derive(Debug, Default)]
pub struct Lags {
    rates: Mutex<Rates>,
    /// The last result. Locked while the next one is measured, so that only one measurement runs.
    pub(super) last: LongLock<Option<(UptimeMs, Arc<Statuses>)>>,
}

impl Lags {
    pub(super) fn rates(&self) -> MutexGuard<'_, Rates> {
        self.rates.lock()
    }
}
