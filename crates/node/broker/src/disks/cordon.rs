//! Kafka's dynamic broker config for disks that get no new segments (KIP-1066).

use std::path::PathBuf;

use walrus_config::topic::list;
use walrus_metadata::Metadata;
use walrus_types::NodeId;

pub const CORDON_CONFIG: &str = "cordoned.log.dirs";

/// The disks that the config of this node names.
pub fn cordoned(metadata: &Metadata, node: NodeId) -> Vec<PathBuf> {
    list(metadata.node_config(node, CORDON_CONFIG).unwrap_or_default()).map(PathBuf::from).collect()
}
