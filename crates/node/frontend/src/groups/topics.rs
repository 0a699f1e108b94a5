//! Topics and group configs of the metadata, for coordinators.

use std::{fmt, sync::Arc};

use walrus_broker::settings::SettingsCache;
use walrus_groups::{GroupLimits, TopicShape, Topics};

pub(super) struct CurrentTopics(pub(super) Arc<SettingsCache>);

impl fmt::Debug for CurrentTopics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CurrentTopics").finish_non_exhaustive()
    }
}

impl Topics for CurrentTopics {
    fn limits(&self, group: &str) -> Option<GroupLimits> {
        Some(self.0.group(group).limits)
    }

    fn find(&self, name: &str) -> Option<TopicShape> {
        let metadata = self.0.metadata();
        let topic = metadata.topic_named(name)?;
        Some(TopicShape { id: topic.id, partitions: i32::try_from(topic.partitions().len()).ok()? })
    }
}
