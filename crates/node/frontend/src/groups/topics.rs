//! The topics of the metadata, for coordinators that assign partitions.

use std::{fmt, sync::Arc};

use tokio::sync::watch;
use walrus_groups::{TopicShape, Topics};
use walrus_metadata::Metadata;

pub(super) struct CurrentTopics(pub(super) watch::Receiver<Arc<Metadata>>);

impl fmt::Debug for CurrentTopics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CurrentTopics").finish_non_exhaustive()
    }
}

impl Topics for CurrentTopics {
    fn find(&self, name: &str) -> Option<TopicShape> {
        let metadata = self.0.borrow();
        let topic = metadata.topic_named(name)?;
        Some(TopicShape { id: topic.id, partitions: i32::try_from(topic.partitions().len()).ok()? })
    }
}
