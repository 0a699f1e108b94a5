//! What a coordinator has to know of topics to assign their partitions.

use std::fmt;

use walrus_types::TopicId;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct TopicShape {
    pub id: TopicId,
    pub partitions: i32,
}

/// The topics of the cluster at the time of an event.
pub trait Topics: fmt::Debug + Send + Sync {
    fn find(&self, name: &str) -> Option<TopicShape>;
}

/// No topics, until the caller has given some.
impl Topics for () {
    fn find(&self, _name: &str) -> Option<TopicShape> {
        None
    }
}
