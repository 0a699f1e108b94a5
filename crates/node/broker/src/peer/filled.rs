//! Wakes the task that writes a connection.

use std::{sync::Arc, task::Wake};

use tokio::sync::Notify;
use walrus_types::wakes;

/// Says that there is something to write. One task waits for it.
#[derive(Debug, Default)]
pub(super) struct Filled(Notify);

impl Filled {
    /// Ends the current wait or the next one. Inside of [`wakes::together`] that happens at its end, so
    /// that all that the work adds leaves in one frame.
    pub(super) fn notify(self: &Arc<Self>) {
        wakes::wake(Arc::clone(self).into());
    }

    /// Cancel safe.
    pub(super) async fn wait(&self) {
        self.0.notified().await;
    }
}

impl Wake for Filled {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}
