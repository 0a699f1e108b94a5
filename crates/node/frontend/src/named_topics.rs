//! Topics that the command line of a node names.

use crate::{Frontend, Refusal, api::topics::find_or_create};

/// Kafka's number for "the default of the cluster".
const DEFAULT_PARTITIONS: i32 = -1;

impl Frontend {
    /// Creates a topic by the rules of CreateTopics, unless it exists.
    ///
    /// # Errors
    /// The topic could not be created.
    pub async fn ensure_topic(&self, name: &str, partitions: Option<i32>) -> Result<(), Refusal> {
        let partitions = partitions.unwrap_or(DEFAULT_PARTITIONS);
        find_or_create(&self.broker, name, partitions, &[]).await.map(drop)
    }
}
