//! What a replica asks the transaction coordinators, which are in a layer above it.

use std::sync::Arc;

use futures::future::BoxFuture;
use walrus_replication::DividedTransaction;
use walrus_types::{TopicPartition, marker::Ending};

/// The transaction coordinators of the cluster.
pub trait Coordinators: Send + Sync {
    /// The marker that each of these transactions gets if its own one is lost; `None` for one that is
    /// still ongoing. Fails if a coordinator does not respond.
    fn endings(
        self: Arc<Self>,
        id: TopicPartition,
        open: Vec<DividedTransaction>,
    ) -> BoxFuture<'static, Result<Vec<Option<Ending>>, String>>;
}
