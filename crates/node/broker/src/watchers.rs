//! Requests and fetch sessions that wait for the next change of a partition or a replica.

use std::{fmt, sync::Arc};

use tokio::sync::Notify;

/// Learns of a change. It is called under the lock of the partition, so it must be short.
pub trait Watcher: fmt::Debug + Send + Sync + 'static {
    fn wake(&self);
}

impl Watcher for Notify {
    fn wake(&self) {
        self.notify_one();
    }
}

/// Each is woken once.
#[derive(Debug, Default)]
pub struct Watchers {
    waiting: Vec<Arc<dyn Watcher>>,
}

impl Watchers {
    pub fn push<W: Watcher>(&mut self, watcher: &Arc<W>) {
        let watcher: Arc<dyn Watcher> = Arc::<W>::clone(watcher);
        // Those that have left are only referenced here.
        self.waiting.retain(|other| Arc::strong_count(other) > 1 && !Arc::ptr_eq(other, &watcher));
        self.waiting.push(watcher);
    }

    pub fn wake(&mut self) {
        for watcher in self.waiting.drain(..) {
            watcher.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_watcher_is_listed_and_woken_once_and_those_that_left_are_forgotten() {
        let mut watchers = Watchers::default();
        let staying = Arc::new(Notify::new());
        for _ in 0..1_000 {
            watchers.push(&Arc::new(Notify::new()));
            watchers.push(&staying);
        }
        assert_eq!(watchers.waiting.len(), 1);
        watchers.wake();
        assert!(watchers.waiting.is_empty());
    }
}
