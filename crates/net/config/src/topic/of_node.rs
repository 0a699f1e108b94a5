//! The defaults of topics, from the settings of a node.

use super::TopicConfig;
use crate::Config;

impl TopicConfig {
    /// The values of a topic without configs of its own.
    pub fn defaults(config: &Config) -> Self {
        config.topics.config_defaults.over(Self {
            retention_ms: config.topics.retention_ms,
            retention_bytes: config.topics.retention_bytes,
            retention_generations: config.topics.retention_generations,
            segment_bytes: config.segments.bytes_max.into(),
            segment_ms: config.segments.age_ms_max,
            segment_entries: config.segments.entries_max.into(),
            batch_bytes_max: config.topics.message_bytes_max.into(),
            min_insync_replicas: config.topics.min_insync_replicas.into(),
            internal: config.topics.internal,
            ..Self::BUILT_IN
        })
    }
}
