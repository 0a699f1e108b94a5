//! Places the partitions of topics that come from the bucket.

use walrus_controller::placement::{self, NewPartitions, Nodes};
use walrus_metadata::{NewTopic, Placement, Topic};
use walrus_types::{PartitionIndex, TopicId};

use crate::{Broker, bucket::BucketFailure, nodes};

/// Places `count` partitions of a topic like `like`, from the index `first` on.
pub(super) fn partitions(
    (broker, nodes): (&Broker, &Nodes),
    like: &Topic,
    first: usize,
    count: usize,
) -> Result<Vec<Placement>, BucketFailure> {
    let config = broker.settings().topics.with(like.configs());
    let new = NewPartitions {
        first: PartitionIndex(i32::try_from(first).map_err(BucketFailure::local)?),
        count: u16::try_from(count).map_err(BucketFailure::local)?,
        target: like.replicas_target.into(),
        min_insync: usize::try_from(config.min_insync_replicas).unwrap_or(1),
        salt: nodes::salt(like.id),
    };
    let placed = placement::create(nodes, new).map_err(|why| {
        BucketFailure::local(format_args!("{} cannot be placed: {why}", like.name))
    })?;
    Ok(placed.iter().map(nodes::placement).collect())
}

/// A topic with the partitions and configs of `like`.
///
/// # Errors
/// No node is in service.
pub fn topic(
    (broker, nodes): (&Broker, &Nodes),
    like: &Topic,
    (id, name): (TopicId, String),
) -> Result<NewTopic, BucketFailure> {
    Ok(NewTopic {
        id,
        name,
        replicas_target: like.replicas_target,
        partitions: partitions((broker, nodes), like, 0, like.partitions().len())?,
        configs: like.configs().clone().into_iter().collect(),
        at: broker.clock.now(),
    })
}

/// Makes a topic fit a read-only cluster, which is healthy with fewer nodes than its source has.
pub fn for_reading(topic: &mut NewTopic) {
    let placed = topic.partitions.iter().map(|partition| partition.replicas.len()).max();
    topic.replicas_target = placed.and_then(|replicas| replicas.try_into().ok()).unwrap_or(1);
    topic.configs.retain(|(name, _)| name != "min.insync.replicas");
}
