//! How fast this node may compact.

use walrus_metadata::Metadata;
use walrus_types::NodeId;

/// Kafka's dynamic broker config for the rate.
pub const RATE_CONFIG: &str = "log.cleaner.io.max.bytes.per.second";

/// The config of this node, or else that of all nodes, or else the node's setting.
pub(super) fn bytes_per_second(metadata: &Metadata, me: NodeId, setting_mib: u32) -> u64 {
    let set = metadata.node_config(me, RATE_CONFIG);
    set.and_then(|rate| rate.parse().ok()).unwrap_or(u64::from(setting_mib) << 20)
}

#[cfg(test)]
mod tests {
    use walrus_metadata::{Command, ConfigResource, SetConfigs};
    use walrus_testing::metadata::{apply, cluster};

    use super::*;

    #[test]
    fn the_config_of_a_node_counts_before_that_of_all_and_both_before_the_setting() {
        let mut metadata = cluster(2, 0);
        for (resource, value, expected) in [
            (ConfigResource::Node(NodeId(2)), Some("5"), 1 << 20),
            (ConfigResource::Cluster, Some("7"), 7),
            (ConfigResource::Node(NodeId(1)), Some("9"), 9),
            (ConfigResource::Node(NodeId(1)), None, 7),
        ] {
            let changes = vec![(RATE_CONFIG.to_owned(), value.map(str::to_owned))];
            apply(&mut metadata, &Command::SetConfigs(vec![SetConfigs { resource, changes }]));
            assert_eq!(bytes_per_second(&metadata, NodeId(1), 1), expected);
        }
    }
}
