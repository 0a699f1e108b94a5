//! What a start does about a metadata log that is damaged, missing or older than it was.
//!
//! | the cluster has | result |
//! |---|---|
//! | other voters | the log is set aside, and the node gets the metadata again, without a vote meanwhile |
//! | no other voter, or no marks that say so | the start fails, and names `walrusd recover` |

use std::{fmt::Display, sync::Arc};

use anyhow::{Context as _, Result, anyhow};
use tracing::{error, warn};
use walrus_admin_api::{LastResort, in_shell};
use walrus_raft::{Gate, Identity, MetadataNode};
use walrus_storage::disk::Disk;

use crate::data_dir::DataDir;

/// Whether other nodes can send the metadata again.
pub(crate) fn has_other_voters(data_dir: &DataDir) -> bool {
    data_dir.marks().is_some_and(|marks| marks.has_other_voters)
}

/// Checks the directory before the log is opened. Returns why it was set aside, if it was.
pub(crate) fn prepare(disk: &Arc<dyn Disk>, data_dir: &DataDir) -> Result<Option<String>> {
    let dir = data_dir.raft_meta();
    let has_wal = MetadataNode::has_wal(&**disk, &dir)
        .with_context(|| format!("cannot read {}", dir.display()))?;
    let found = MetadataNode::find(disk, &dir);
    let identity = data_dir.identity();
    let (Some(marks), Some(cluster)) = (data_dir.marks(), identity.cluster_id) else {
        let found = found.map_err(|why| refusal(data_dir, &why))?;
        let expected = data_dir.expect_metadata(found.is_some() && has_wal);
        return expected.map(|()| None).map_err(|why| refusal(data_dir, &why));
    };
    if marks.doubt.is_forked {
        return set_aside(disk, data_dir, &marks.doubt.why).map(Some);
    }
    if let Err(why) = data_dir.expect_metadata(has_wal) {
        return set_aside(disk, data_dir, &why).map(Some);
    }
    match found {
        Ok(Some(_)) => {}
        Err(why) if !why.is_damage() => return Err(why.into()),
        Ok(None) | Err(_) => {
            warn!("the identity of the metadata log is damaged or missing, and is written again");
            let ours = Identity { storage: identity.storage_id, cluster };
            MetadataNode::restore_identity(disk, &dir, ours)?;
        }
    }
    Ok(None)
}

/// Replaces a log that cannot be used by an empty directory, and returns the reason for events.
///
/// # Errors
/// No other node can send the metadata, or the directory cannot be renamed.
pub(crate) fn set_aside(
    disk: &Arc<dyn Disk>,
    data_dir: &DataDir,
    why: &dyn Display,
) -> Result<String> {
    if !has_other_voters(data_dir) {
        return Err(refusal(data_dir, why));
    }
    let dir = data_dir.raft_meta();
    let aside = walrus_raft::set_aside(disk, &dir)
        .with_context(|| format!("{why}, and {} cannot be set aside", dir.display()))?;
    let kept = aside.map(|aside| format!("; the files are kept in {}", aside.display()));
    let why = format!("{why}{}", kept.unwrap_or_default());
    error!(why, "the metadata log cannot be used, so this node gets it again from the others");
    Ok(why)
}

/// The gate of a node's member of the quorum. A node without marks has nothing that others could check.
pub(crate) fn gate(data_dir: &DataDir) -> Arc<Gate> {
    let marks = data_dir.marks();
    if marks.is_none() && !data_dir.may_have_had_marks() {
        return Arc::default();
    }
    // An empty log must never pass for that of a node with marks.
    let gate = Gate::with_checks(marks.map_or(0, |marks| marks.metadata_index.max(1)));
    if marks.is_some_and(|marks| marks.doubt.metadata) {
        gate.distrust();
    }
    Arc::new(gate)
}

/// The error of a start that cannot get its metadata back by itself.
pub(crate) fn refusal(data_dir: &DataDir, why: &dyn Display) -> anyhow::Error {
    let mut next = "if you have a current and intact copy of raft_meta, put it back".to_owned();
    if data_dir.marks().is_none() {
        next += "; if other nodes have the metadata, replace this node: see \"Replace a lost disk\" \
                 in docs/runbooks.md";
    }
    let dir = data_dir.path().display().to_string();
    let recover = LastResort::new(
        format!("continue with what is intact: walrusd recover --data-dir {}", in_shell(&dir)),
        "the metadata changes that are missing here, and open transactions",
    );
    anyhow!("{why}\n  next: {next}\n  {recover}")
}
