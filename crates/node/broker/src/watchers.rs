//! Requests that wait for the next change of a partition or a replica.

use std::sync::Arc;

use tokio::sync::Notify;

/// Fetches that wait for the high watermark to move. Each is notified once.
#[derive(Debug, Default)]
pub(crate) struct Watchers {
    waiting: Vec<Arc<Notify>>,
}

impl Watchers {
    pub(crate) fn push(&mut self, watcher: &Arc<Notify>) {
        // Fetches that another partition completed are only referenced here.
        if self.waiting.len() >= 64 {
            self.waiting.retain(|other| Arc::strong_count(other) > 1);
        }
        self.waiting.push(Arc::clone(watcher));
    }

    pub(crate) fn wake(&mut self) {
        for watcher in self.waiting.drain(..) {
            watcher.notify_one();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_watcher_is_woken_once_and_those_that_left_are_forgotten() {
        let mut watchers = Watchers::default();
        for _ in 0..1_000 {
            watchers.push(&Arc::new(Notify::new()));
        }
        assert!(watchers.waiting.len() <= 64, "{} are kept", watchers.waiting.len());
        watchers.wake();
        assert!(watchers.waiting.is_empty());
    }
}
