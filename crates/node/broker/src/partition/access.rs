//! Loads partitions when requests need them.

use std::sync::Arc;

use futures::{StreamExt as _, future::BoxFuture, stream};
use walrus_replication::UptimeMs;
use walrus_types::{Offset, PartitionIndex, TopicPartition};

use super::{Attempt, Partition, load, roll, unavailable::Unavailable};
use crate::broker::{Broker, TopicView};

/// Partitions that one request loads concurrently.
const LOADS_MAX: usize = 64;

impl Broker {
    /// The first offset that retention and compaction leave alone, because a link has to send it back.
    pub(crate) fn unsent_from(&self, topic: &TopicView, id: TopicPartition) -> Offset {
        let is_reversed = topic.topic.linked().is_some_and(|link| link.is_reversed);
        match topic.topic.partition(id.partition).and_then(|chain| chain.link_cut()) {
            Some(cut) if is_reversed => {
                self.partitions().loaded(id).map_or(cut, |partition| partition.sent_back().max(cut))
            }
            _ => Offset(i64::MAX),
        }
    }

    /// A partition that this broker leads. The first request loads it.
    pub async fn partition(
        self: &Arc<Self>,
        topic: &TopicView,
        index: i32,
    ) -> Result<Arc<Partition>, Unavailable> {
        let id = TopicPartition { topic: topic.id(), partition: PartitionIndex(index) };
        if let Some(partition) = self.partitions().loaded(id) {
            return Ok(partition);
        }
        self.load_partition(topic, id).await
    }

    fn load_partition<'a>(
        self: &'a Arc<Self>,
        topic: &'a TopicView,
        id: TopicPartition,
    ) -> BoxFuture<'a, Result<Arc<Partition>, Unavailable>> {
        Box::pin(async move {
            topic.topic.partition(id.partition).ok_or(Unavailable::Unknown)?;
            let loaded = self.partitions().get_or_load(id, load::load(self, topic, id)).await;
            match &loaded {
                Ok(_) => self.note_success(id, Attempt::Load),
                Err(Unavailable::Loading(why)) => self.note_failure(id, Attempt::Load, why),
                Err(_) => {}
            }
            let partition = loaded?;
            // A config, a log start, a fence, a roll or a cut that was applied before or during the
            // load has not reached this partition, because it was not registered yet.
            self.obey_configs(&partition);
            if let Some(chain) = self.metadata().partition(id) {
                partition.follow_log_start(chain);
            }
            self.look_at_members(&partition);
            roll::settle(self, &partition, partition.marks().epoch).await;
            self.obey_cuts(&partition);
            Ok(partition)
        })
    }

    /// Gives the partition the limits that follow from the current configs of its topic.
    pub(crate) fn obey_configs(&self, partition: &Partition) {
        // The metadata is read under the lock, so an older version never replaces a newer one.
        let mut core = partition.core.lock();
        let Some(topic) = self.topic_by_id(partition.id().topic) else { return };
        core.leader.set_limits(self.leader_limits(&topic.config), self.clock.uptime());
    }

    /// Like [`Broker::partition`], but fails without a lease. A lease can outlast a failover, so a
    /// response that names the end of the log needs [`Broker::confirmed`].
    pub async fn leased(
        self: &Arc<Self>,
        topic: &TopicView,
        index: i32,
    ) -> Result<Arc<Partition>, Unavailable> {
        let partition = self.partition(topic, index).await?;
        partition.check_lease()?;
        Ok(partition)
    }

    /// Like [`Broker::partition`], for a request that arrived at `asked`: the high watermark then
    /// covers every record that any broker had acknowledged by that time.
    pub async fn confirmed(
        self: &Arc<Self>,
        topic: &TopicView,
        index: i32,
        asked: UptimeMs,
    ) -> Result<Arc<Partition>, Unavailable> {
        let partition = self.partition(topic, index).await?;
        partition.confirm_read(asked).await?;
        Ok(partition)
    }

    /// Loads several of `indexes` concurrently, so that the first request for thousands of
    /// partitions after a start is fast. Errors are reported by [`Broker::partition`].
    pub async fn load_partitions(
        self: &Arc<Self>,
        topic: &TopicView,
        indexes: impl Iterator<Item = i32> + Send,
    ) {
        let absent = indexes.filter(|index| {
            let partition = PartitionIndex(*index);
            self.partitions().loaded(TopicPartition { topic: topic.id(), partition }).is_none()
        });
        stream::iter(absent)
            .for_each_concurrent(LOADS_MAX, |index| async move {
                drop(self.partition(topic, index).await);
            })
            .await;
    }
}
