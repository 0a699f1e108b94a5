//! The kept events of a node.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;
use walrus_admin_api::event::Event;
use walrus_metadata::Metadata;

use super::{
    ring::{Page, Ring},
    views::Views,
};

/// Kept events. The oldest are dropped first.
pub const EVENTS_MAX: usize = 10_000;

/// The kept events, and the metadata version up to which they are derived.
#[derive(Debug)]
pub struct Log {
    ring: Mutex<Ring>,
    newest: watch::Sender<Option<Arc<Metadata>>>,
    /// Past metadata versions, for clients that request changes since one of them.
    pub views: Views,
}

impl Default for Log {
    fn default() -> Self {
        Self {
            ring: Mutex::new(Ring::new(EVENTS_MAX)),
            newest: watch::Sender::new(None),
            views: Views::default(),
        }
    }
}

impl Log {
    /// The events after a metadata version, or the newest ones.
    pub fn page(&self, after: Option<u64>, limit: usize) -> Page {
        self.ring.lock().page(after, limit)
    }

    /// The newest metadata version whose events are derived; `None` before the first.
    pub fn watch(&self) -> watch::Receiver<Option<Arc<Metadata>>> {
        self.newest.subscribe()
    }

    pub(super) fn begin(&self, events: Vec<Event>, view: &Arc<Metadata>) {
        self.ring.lock().begin(events, view.applied());
        self.newest.send_replace(Some(Arc::clone(view)));
    }

    pub(super) fn take(&self, events: Vec<Event>, view: &Arc<Metadata>) {
        self.ring.lock().take(events, view.applied());
        self.newest.send_replace(Some(Arc::clone(view)));
    }
}
