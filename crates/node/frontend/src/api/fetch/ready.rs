//! The list on which the partitions of a fetch session put themselves when they have changed.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use parking_lot::Mutex;
use tokio::sync::Notify;
use walrus_broker::watchers::{Watcher, Watchers};
use walrus_types::planted;

use super::sessions::Key;

/// Partitions take its lock under their own, so no other lock may be taken under it.
#[derive(Debug, Default)]
pub(super) struct ReadyList(Mutex<Ready>);

#[derive(Debug, Default)]
struct Ready {
    /// A partition is added once for each [`Bell::reset`], and each Fetch takes all.
    keys: Vec<Key>,
    requests: Watchers,
}

impl ReadyList {
    pub(super) fn take(&self) -> Vec<Key> {
        std::mem::take(&mut self.0.lock().keys)
    }

    /// Notifies `request` when a partition is added. Returns false if there is one already.
    pub(super) fn watch(&self, request: &Arc<Notify>) -> bool {
        let mut ready = self.0.lock();
        ready.requests.push(request);
        ready.keys.is_empty()
    }
}

/// What one idle partition of one session wakes.
#[derive(Debug)]
pub(super) struct Bell {
    key: Key,
    list: Arc<ReadyList>,
    has_rung: AtomicBool,
}

impl Bell {
    pub(super) fn new(key: Key, list: Arc<ReadyList>) -> Arc<Self> {
        Arc::new(Self { key, list, has_rung: AtomicBool::new(false) })
    }

    pub(super) fn reset(&self) {
        self.has_rung.store(false, Ordering::SeqCst);
    }

    pub(super) fn has_rung(&self) -> bool {
        self.has_rung.load(Ordering::SeqCst)
    }
}

impl Watcher for Bell {
    fn wake(&self) {
        if planted::is("wake-up-lost") || self.has_rung.swap(true, Ordering::SeqCst) {
            return;
        }
        let mut ready = self.list.0.lock();
        ready.keys.push(self.key.clone());
        ready.requests.wake();
    }
}
