//! Waits for a change of the metadata or of the controller, beside a request to another node.

use std::future::pending;

use tokio::sync::watch;

/// Waits until `is_reached` holds. Once Raft has stopped it waits for ever, because nothing is known
/// then, and the request beside it has a time limit of its own.
pub(crate) async fn until<T>(mut values: watch::Receiver<T>, is_reached: impl FnMut(&T) -> bool) {
    let has_raft_stopped = values.wait_for(is_reached).await.is_err();
    if has_raft_stopped {
        pending::<()>().await;
    }
}
