//! Finds the coordinator of a group: the leader of the group's partition of `__consumer_offsets`.
//! Creates that topic if a client needs it.

use std::sync::Arc;

use walrus_broker::Broker;
use walrus_metadata::Partition as Chain;
use walrus_types::{NodeId, PartitionIndex};

use crate::{
    api::topics::find_or_create,
    groups::{Groups, TOPIC, Unready, index_of},
};

/// No retention: coordinators delete old segments themselves.
const CONFIGS: &[(&str, &str)] = &[
    ("retention.ms", "-1"),
    ("retention.bytes", "-1"),
    ("walrus.retention.generations", "-1"),
    ("walrus.rollover.leader", "keep"),
];

impl Groups {
    /// The coordinator of `group`; `None` while there is none. Creates `__consumer_offsets` if it
    /// does not exist.
    ///
    /// # Errors
    /// [`Unready::NoTopic`].
    pub async fn coordinator(
        &self,
        broker: &Arc<Broker>,
        group: &str,
    ) -> Result<Option<NodeId>, Unready> {
        let topic = match broker.topic_by_name(TOPIC) {
            Some(topic) => topic,
            None => {
                let partitions = broker.config.groups.offsets_partitions;
                let made = find_or_create(broker, TOPIC, partitions, CONFIGS).await;
                made.map_err(|why| Unready::NoTopic(why.message))?
            }
        };
        let index = PartitionIndex(index_of(&topic, group));
        let Some(chain) = topic.topic.partition(index) else { return Ok(None) };
        Ok(coordinates(broker, chain))
    }

    /// The coordinator of `group`, without creating `__consumer_offsets`.
    pub fn known_coordinator(&self, broker: &Broker, group: &str) -> Option<NodeId> {
        let topic = broker.topic_by_name(TOPIC)?;
        let index = PartitionIndex(index_of(&topic, group));
        coordinates(broker, topic.topic.partition(index)?)
    }
}

/// The leader of a partition of `__consumer_offsets`.
fn coordinates(broker: &Broker, chain: &Chain) -> Option<NodeId> {
    broker.metadata().is_led(chain).then_some(chain.open().leader.node)
}
