//! What the store's user has chosen about kept files.

use std::sync::Arc;

use walrus_types::TopicId;

use super::heat::Keeping;

/// Says whether the batches of a topic may stay in kept files.
pub type KeptTopics = Arc<dyn Fn(TopicId) -> bool + Send + Sync>;

/// Which files are kept, and for which topics.
#[derive(Clone, Default)]
pub(crate) struct Choice {
    pub(crate) keeping: Keeping,
    pub(crate) topics: Option<KeptTopics>,
}
