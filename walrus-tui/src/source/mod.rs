//! Data sources: a cluster ([`live`]), a simulated cluster ([`simulated`]) or a recording
//! ([`replay`]). [`tape`] keeps their data.
//!
//! A source runs on its own thread and sends [`Update`] messages. The console requests the detail
//! data of its current screen with [`DataRequest`].

pub mod change;
pub mod history;
pub mod latest;
pub mod live;
pub mod query;
pub mod replay;
pub mod simulated;
pub mod tape;

use std::{
    sync::{Arc, mpsc::SyncSender},
    time::Instant,
};

use tokio::sync::{oneshot, watch};
use walrus_admin_api::Endpoint;
pub use walrus_recording::data::{DataRequest, Detail, Update};

use self::{
    change::{ChangeRequest, ChangeResponse},
    latest::{Page, ReadError, Reading},
};

/// A data source. It runs on its own thread.
pub trait Source: Send {
    /// Sends changes to the cluster; `None` for a recording.
    fn access(&self) -> Option<Arc<dyn ClusterAccess>> {
        None
    }

    /// Sends data, including the detail data of `wanted`, until it has no more or the receiver is
    /// dropped. `began` is the start of the console's clock.
    fn run(
        self: Box<Self>,
        began: Instant,
        wanted: watch::Receiver<DataRequest>,
        tell: SyncSender<Update>,
    );
}

/// Sends changes to the cluster and reads records. Its methods block, so they run on other threads
/// than the one that draws.
pub trait ClusterAccess: Send + Sync {
    /// Sends a request and waits for the response. `known` are the admin ports that the nodes
    /// advertise.
    fn act(&self, act: ChangeRequest, known: Vec<Endpoint>) -> ChangeResponse;

    /// Reads records. Returns `None` if the sender of `stop` is dropped first. `known` as for
    /// [`ClusterAccess::act`].
    fn read(
        &self,
        reading: &Reading,
        known: Vec<Endpoint>,
        stop: oneshot::Receiver<()>,
    ) -> Option<Result<Page, ReadError>>;
}

/// Maximum number of segments to request. More than the largest terminal can show.
pub const CHAIN_LINKS: usize = 500;
