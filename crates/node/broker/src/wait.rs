//! Waits for a change of the metadata or of the controller, beside a request to another node.

use std::{future::pending, sync::Arc};

use tokio::sync::watch;
use walrus_metadata::Metadata;
use walrus_types::NodeId;

use crate::peer::PeerError;

/// Waits until `is_reached` holds. Once Raft has stopped it waits for ever, because nothing is known
/// then, and the request beside it has a time limit of its own.
pub(crate) async fn until<T>(mut values: watch::Receiver<T>, is_reached: impl FnMut(&T) -> bool) {
    let has_raft_stopped = values.wait_for(is_reached).await.is_err();
    if has_raft_stopped {
        pending::<()>().await;
    }
}

/// Waits until `node` is fenced or restarts, and returns the error for a request to it. A fence from
/// before the first poll does not count, because a fenced node still serves its replicas, and may
/// have the only one.
pub(crate) async fn until_gone(views: watch::Receiver<Arc<Metadata>>, node: NodeId) -> PeerError {
    let state_in = move |metadata: &Metadata| {
        metadata.node(node).map(|known| (known.broker_epoch, known.state.serves()))
    };
    let before = state_in(&views.borrow());
    until(views, |metadata: &Arc<Metadata>| state_in(metadata) != before).await;
    PeerError::NoAnswer(format!("{node} was fenced or has restarted"))
}

/// Waits for `work`, unless `gone` ends first. A node that hangs keeps its connections open, so a
/// request to it would wait for its whole time limit.
pub(crate) async fn unless<T>(
    gone: impl Future<Output = PeerError>,
    work: impl Future<Output = T>,
) -> Result<T, PeerError> {
    tokio::select! {
        biased;
        why = gone => Err(why),
        done = work => Ok(done),
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use walrus_testing::metadata::{apply, cluster, fence, register};

    use super::*;

    #[tokio::test]
    async fn a_node_that_was_fenced_before_a_request_is_awaited_until_it_restarts() {
        let mut metadata = cluster(3, 1);
        apply(&mut metadata, &fence(2, 1));
        let (publish, views) = watch::channel(Arc::new(metadata.clone()));
        let mut gone = Box::pin(until_gone(views, NodeId(2)));
        assert_eq!(gone.as_mut().now_or_never(), None);

        apply(&mut metadata, &fence(3, 1));
        publish.send(Arc::new(metadata.clone())).unwrap();
        assert_eq!(gone.as_mut().now_or_never(), None);

        apply(&mut metadata, &register(2, 2));
        publish.send(Arc::new(metadata)).unwrap();
        assert!(gone.now_or_never().is_some());
    }
}
