//! Finds the coordinator of a group or a transactional id: the leader of its partition of an internal
//! topic. Creates that topic if a client needs it.

use std::sync::Arc;

use walrus_broker::Broker;
use walrus_types::NodeId;

use crate::{
    api::topics::find_or_create,
    shards::{Coordinates, Shards, Unready},
};

/// No retention: coordinators delete old segments themselves.
const CONFIGS: &[(&str, &str)] = &[
    ("retention.ms", "-1"),
    ("retention.bytes", "-1"),
    ("walrus.retention.generations", "-1"),
    ("walrus.rollover.leader", "keep"),
];

impl<S: Coordinates> Shards<S> {
    /// The coordinator of `key`; `None` while there is none. Creates the internal topic if it
    /// does not exist.
    ///
    /// # Errors
    /// [`Unready::NoTopic`].
    pub async fn coordinator(
        &self,
        broker: &Arc<Broker>,
        key: &str,
    ) -> Result<Option<NodeId>, Unready> {
        if broker.metadata().topic_named(S::TOPIC).is_none() {
            let made =
                find_or_create(broker, S::TOPIC, S::partitions(&broker.config), CONFIGS).await;
            made.map_err(|why| Unready::NoTopic(S::TOPIC, why.message))?;
        }
        Ok(self.known_coordinator(broker, key))
    }
}
