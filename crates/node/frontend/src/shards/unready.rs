//! Errors of finding and loading a coordinator.

use std::sync::Arc;

use walrus_broker::partition::{AppendFailure, registry::Unavailable};

/// Why this node does not coordinate a group or a transactional id now.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Unready {
    /// The internal topic does not exist and could not be created.
    #[error("the topic {_0} could not be created: {_1}")]
    NoTopic(&'static str, String),
    /// Another node is the coordinator, or this one is not ready.
    #[error("this node is not the coordinator: {_0}")]
    NotHere(Unavailable),
    /// The coordinator is being loaded.
    #[error("the coordinator is loading: retry in a moment")]
    Loading,
    /// The coordinator could not be loaded. The next request tries again.
    #[error("the coordinator could not load its log: {_0}")]
    Failed(Arc<str>),
    /// The coordinator could not write a change, and is loaded again.
    #[error("the coordinator could not write its log: {_0}")]
    NotWritten(AppendFailure),
}
