//! The topics of the metadata, for coordinators that assign partitions.

use std::sync::Arc;

use tokio::sync::watch;
use walrus_groups::{TopicShape, Topics};
use walrus_metadata::Metadata;

#[derive(Debug)]
pub(super) struct CurrentTopics(pub(super) watch::Receiver<Arc<Metadata>>);

impl Topics for CurrentTopics {
    fn find(&self, name: &str) -> Option<TopicShape> {
        let metadata = self.0.borrow();
        let topic = metadata.topic_named(name)?;
        Some(TopicShape { id: topic.id, partitions: i32::try_from(topic.partitions().len()).ok()? })
    }
}
