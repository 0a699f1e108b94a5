//! Errors of finding and loading a group coordinator.

use std::sync::Arc;

use walrus_broker::partition::registry::Unavailable;

/// Why this node does not coordinate a group now. Nothing was changed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Unready {
    /// The topic `__consumer_offsets` does not exist and could not be created.
    #[error("the topic __consumer_offsets could not be created: {_0}")]
    NoTopic(String),
    /// Another node is the coordinator, or this one is not ready.
    #[error("this node is not the group's coordinator: {_0}")]
    NotHere(Unavailable),
    /// The coordinator is being loaded.
    #[error("the group coordinator is loading: retry in a moment")]
    Loading,
    /// The coordinator could not be loaded. The next request tries again.
    #[error("the group coordinator could not load its log: {_0}")]
    Failed(Arc<str>),
}
