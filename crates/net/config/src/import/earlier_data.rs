//! Recognises the data of a node that has run before promises could stop a start.
//!
//! Such a node must survive its upgrade, so it starts with a finding where a new one is refused.

use std::path::Path;

use serde_json::Value;
use walrus_host::fs;
use walrus_types::NodeId;

use crate::NodeConfig;

/// The greatest format of `identity.json` that 0.4.0 writes.
const EARLIER_FORMAT_MAX: u64 = 4;

/// Whether `data_dir` has data of `node` from 0.4.0 or earlier.
pub(crate) fn is_in(data_dir: &Path, node: NodeId) -> bool {
    let own = data_dir.join(format!("node_{}", node.0));
    // The format rises when the upgrade is finished.
    if fs::try_exists(own.join(NodeConfig::UNKEPT_PROMISES_FILE)).unwrap_or(false) {
        return true;
    }
    let Ok(bytes) = fs::read(own.join("identity.json")) else { return false };
    let Ok(identity) = serde_json::from_slice::<Value>(&bytes) else { return false };
    let facts = &identity["facts"];
    // A directory has the first format until its node has a cluster.
    let has_cluster = !facts["cluster_id"].is_null();
    has_cluster && facts["format"].as_u64().is_some_and(|format| format <= EARLIER_FORMAT_MAX)
}

/// Whether `data_dir` has the directory of any node.
pub(super) fn has_nodes(data_dir: &Path) -> bool {
    let mut entries = fs::read_dir(data_dir).into_iter().flatten().flatten();
    entries.any(|entry| entry.file_name().to_string_lossy().starts_with("node_"))
}
