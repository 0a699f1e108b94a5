//! Topics and group configs of the metadata, for coordinators.

use std::{fmt, sync::Arc};

use walrus_broker::settings::SettingsCache;
use walrus_groups::{GroupLimits, TopicShape, Topics, UndeletedTopic};
use walrus_metadata::{Feature, Topic};
use walrus_types::{Epoch, Offset, PartitionIndex};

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
        shape(self.0.metadata().topic_named(name)?)
    }

    fn open_epoch(&self, topic: &str, partition: i32) -> Option<Epoch> {
        let metadata = self.0.metadata();
        if !metadata.features().allows(Feature::Cuts) {
            return None;
        }
        let chain = metadata.topic_named(topic)?.partition(PartitionIndex(partition))?;
        Some(chain.open().key.epoch)
    }

    fn lost_from(&self, topic: &str, partition: i32, epoch: Epoch) -> Option<Offset> {
        let metadata = self.0.metadata();
        // Each step with which a read-only cluster follows its source looks like a cut at its end.
        if metadata.is_read_only() {
            return None;
        }
        metadata.topic_named(topic)?.partition(PartitionIndex(partition))?.lost_from(epoch)
    }

    fn undelete_ms(&self) -> Option<u64> {
        let metadata = self.0.metadata();
        let can_undelete = metadata.bucket().is_some() && !metadata.is_read_only();
        if !can_undelete || !metadata.features().allows(Feature::Cuts) {
            return None;
        }
        // The window begins with the last snapshot that has the topic.
        let bucket = &self.0.now().config.bucket;
        Some(bucket.window_ms.saturating_add(bucket.snapshot_ms))
    }

    fn undeleted(&self) -> Vec<UndeletedTopic> {
        let mut found = Vec::new();
        for topic in self.0.metadata().topics() {
            if let Some((deleted, shape)) = topic.undeleted().zip(shape(topic)) {
                found.push(UndeletedTopic {
                    name: topic.name.to_string(),
                    shape,
                    deleted_name: deleted.name.clone(),
                    epochs: deleted.epochs.clone(),
                });
            }
        }
        found
    }
}

fn shape(topic: &Topic) -> Option<TopicShape> {
    Some(TopicShape { id: topic.id, partitions: i32::try_from(topic.partitions().len()).ok()? })
}
