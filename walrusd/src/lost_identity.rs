//! Opens a data directory that has lost its identity or its broker epoch, and all marks with them.
//!
//! The metadata log knows both. Nothing says what else the directory has lost, so the node starts as
//! unproven.

use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use tracing::{debug, warn};
use walrus_config::Config;
use walrus_host::fs;
use walrus_metadata::{Feature, NodeState};
use walrus_raft::{MetadataNode, Stored};
use walrus_storage::disk::{Backend, Disk, UntouchedDisk};
use walrus_types::ReplicaId;

use crate::data_dir::{self, DataDir, DataDirError, marks::Marks};

/// As [`DataDir::open`], and writes the marks again if that needs them. Blocks on the disk.
pub(crate) fn open_data_dir(config: &Config) -> Result<DataDir, DataDirError> {
    let open = || DataDir::open(&config.node.data_dir, config.node.id, None);
    match open() {
        Err(damage @ (DataDirError::Damaged { .. } | DataDirError::Foreign { .. })) => {
            if let Err(why) = write_marks(config) {
                debug!(%why, "the metadata log cannot replace the identity of this node");
                return Err(damage);
            }
            warn!("the marks of this node are lost, and are written again from its metadata log");
            open()
        }
        outcome => outcome,
    }
}

fn write_marks(config: &Config) -> Result<()> {
    let me = config.node.id;
    let dir = data_dir::folder_of(&config.node.data_dir, me);
    ensure!(Marks::of_node(&dir).is_none(), "the node has its marks");
    let raft_meta = dir.join("raft_meta");
    let untouched = UntouchedDisk::new(fs::disk(Backend::Blocking));
    let disk: Arc<dyn Disk> = Arc::new(untouched.clone());
    let metadata = Stored::salvage(&untouched, &raft_meta)?.metadata;
    ensure!(metadata.features().allows(Feature::DiskHistory), "the feature level has no marks");
    let node = metadata.node(me).context("the metadata lacks this node")?;
    let cluster = metadata.cluster().context("the metadata has no cluster")?;
    match MetadataNode::find(&disk, &raft_meta) {
        Ok(Some(of_log)) => {
            ensure!(node.storage == of_log.storage, "the metadata log is that of another node");
        }
        Err(why) if !why.is_damage() => return Err(why.into()),
        // The same fault has hit the identity of the log, which the start then writes again.
        Ok(None) | Err(_) => {}
    }
    let mut nodes = metadata.nodes().iter();
    let has_others = nodes.any(|(id, other)| *id != me && other.state != NodeState::Removed);
    let owner = ReplicaId { node: me, storage: node.storage };
    Ok(Marks::replace_lost(&dir, owner, cluster, node.broker_epoch, has_others)?)
}
