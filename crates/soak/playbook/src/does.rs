//! What a workload writes, and what it needs of programs and of the cluster.

use crate::spec::{Consume, Does, Library, Produce, Transactions};

/// The key of `client-config` that chooses the kind of a group.
pub const GROUP_PROTOCOL: &str = "group.protocol";
/// Its value for a Streams group, as in Kafka Streams.
pub const STREAMS: &str = "streams";

impl Does {
    #[must_use]
    pub const fn library(&self) -> Option<Library> {
        match self {
            Self::Produce(Produce { library, .. }) | Self::Consume(Consume { library, .. }) => {
                *library
            }
            Self::Text(_) | Self::Churn(_) => None,
        }
    }

    /// The topic to which Kafka producers write at a rate or in copies, and their transactions.
    #[must_use]
    pub fn writes(&self) -> Option<(&str, Option<Transactions>)> {
        match self {
            Self::Produce(produce) => Some((&produce.topic, produce.transactions)),
            Self::Consume(Consume { copy: Some(copy), .. }) => {
                Some((&copy.topic, Some(copy.transactions)))
            }
            Self::Consume(_) | Self::Text(_) | Self::Churn(_) => None,
        }
    }

    /// Whether its clients send requests to the schema registry.
    #[must_use]
    pub const fn uses_registry(&self) -> bool {
        match self {
            Self::Produce(produce) => produce.new_schema.is_some(),
            Self::Consume(consume) => consume.resolve_schemas,
            Self::Text(_) | Self::Churn(_) => false,
        }
    }
}

impl Consume {
    /// Whether its `group` is a Streams group.
    #[must_use]
    pub fn is_streams(&self) -> bool {
        self.client_config.get(GROUP_PROTOCOL).is_some_and(|protocol| protocol == STREAMS)
    }
}
