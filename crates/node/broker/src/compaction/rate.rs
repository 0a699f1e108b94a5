//! What this node may spend on compaction. Kafka's dynamic broker configs override its settings.

use walrus_config::CompactionConfig;
use walrus_metadata::Metadata;
use walrus_types::NodeId;

/// Kafka's dynamic broker config for the rate.
pub const RATE_CONFIG: &str = "log.cleaner.io.max.bytes.per.second";

/// Kafka's dynamic broker config for the number of partitions that are compacted at once.
pub const THREADS_CONFIG: &str = "log.cleaner.threads";
/// Kafka's dynamic broker config for the memory that holds keys.
pub const MEMORY_CONFIG: &str = "log.cleaner.dedupe.buffer.size";

/// At a lower rate, the pause after one read would outlast a change of the rate by minutes.
const BYTES_PER_SECOND_MIN: u64 = 64 << 10;

/// The config of this node, or else that of all nodes, or else the node's setting.
pub(super) fn bytes_per_second(metadata: &Metadata, me: NodeId, setting_mib: u32) -> u64 {
    let set = metadata.node_config(me, RATE_CONFIG);
    let rate = set.and_then(|rate| rate.parse().ok()).unwrap_or(u64::from(setting_mib) << 20);
    rate.max(BYTES_PER_SECOND_MIN)
}

/// As [`bytes_per_second`], within the range of `compaction.threads`.
pub(super) fn threads(metadata: &Metadata, me: NodeId, setting: u32) -> u32 {
    let set = metadata.node_config(me, THREADS_CONFIG).and_then(|threads| threads.parse().ok());
    set.unwrap_or(setting).clamp(1, CompactionConfig::THREADS_MAX)
}

/// As [`bytes_per_second`], within the range of `compaction.memory-mib`.
pub(super) fn memory_bytes(metadata: &Metadata, me: NodeId, setting_mib: u32) -> u64 {
    let set = metadata.node_config(me, MEMORY_CONFIG).and_then(|bytes| bytes.parse().ok());
    let bytes_max = u64::from(CompactionConfig::MEMORY_MIB_MAX) << 20;
    set.unwrap_or(u64::from(setting_mib) << 20).clamp(1 << 20, bytes_max)
}

#[cfg(test)]
mod tests {
    use walrus_metadata::{Command, ConfigResource, SetConfigs};
    use walrus_testing::metadata::{apply, cluster};

    use super::*;

    #[test]
    fn kafka_s_configs_replace_the_threads_and_the_memory_within_their_ranges() {
        for (value, expected) in
            [(None, (2, 64 << 20)), (Some("3"), (3, 1 << 20)), (Some("2000000"), (16, 2_000_000))]
        {
            let mut metadata = cluster(1, 0);
            let changes = [THREADS_CONFIG, MEMORY_CONFIG]
                .map(|name| (name.to_owned(), value.map(str::to_owned)));
            let set = SetConfigs { resource: ConfigResource::Cluster, changes: changes.into() };
            apply(&mut metadata, &Command::SetConfigs(vec![set]));
            let me = NodeId(1);
            assert_eq!((threads(&metadata, me, 2), memory_bytes(&metadata, me, 64)), expected);
        }
    }

    #[test]
    fn the_config_of_a_node_counts_before_that_of_all_and_both_before_the_setting() {
        let mut metadata = cluster(2, 0);
        for (resource, value, expected) in [
            (ConfigResource::Node(NodeId(2)), Some("5"), 1 << 20),
            (ConfigResource::Cluster, Some("700000"), 700_000),
            (ConfigResource::Node(NodeId(1)), Some("9"), BYTES_PER_SECOND_MIN),
            (ConfigResource::Node(NodeId(1)), None, 700_000),
        ] {
            let changes = vec![(RATE_CONFIG.to_owned(), value.map(str::to_owned))];
            apply(&mut metadata, &Command::SetConfigs(vec![SetConfigs { resource, changes }]));
            assert_eq!(bytes_per_second(&metadata, NodeId(1), 1), expected);
        }
    }
}
