//! The chains of the metadata, for transaction coordinators.

use std::{fmt, sync::Arc};

use walrus_broker::settings::SettingsCache;
use walrus_transactions::{Logs, NamedPartition};
use walrus_types::{Epoch, Offset, PartitionIndex, TopicPartition};

pub(super) struct CurrentLogs(pub(super) Arc<SettingsCache>);

impl fmt::Debug for CurrentLogs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CurrentLogs").finish_non_exhaustive()
    }
}

impl Logs for CurrentLogs {
    fn find(&self, (name, index): &NamedPartition) -> Option<(TopicPartition, Epoch)> {
        let metadata = self.0.metadata();
        let topic = metadata.topic_named(name)?;
        let partition = PartitionIndex(*index);
        let chain = topic.partition(partition)?;
        let mut epoch = chain.open().key.epoch;
        // Nobody writes that segment any more. If it has lost records, they are not of this
        // transaction, which must not be aborted for them.
        if metadata.is_left_to_its_node(chain) {
            epoch = epoch.next();
        }
        Some((TopicPartition { topic: topic.id, partition }, epoch))
    }

    fn lost_from(&self, partition: TopicPartition, epoch: Epoch) -> Option<Offset> {
        self.0.metadata().partition(partition)?.lost_from(epoch)
    }

    fn has_lost_records_since(&self, partition: TopicPartition, epoch: Epoch) -> bool {
        let metadata = self.0.metadata();
        if let Some(chain) = metadata.partition(partition) {
            return chain.has_lost_records_since(epoch);
        }
        // As in Kafka, a transaction may commit without a deleted topic. But if that topic is back,
        // it lacks the records that were not in the bucket.
        let mut undeleted = metadata.topics().filter_map(|topic| topic.undeleted());
        undeleted.any(|old| old.id == partition.topic)
    }
}
