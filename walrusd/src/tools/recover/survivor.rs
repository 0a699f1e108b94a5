//! What a stopped node has: the file of `--export` and `--with`.

use std::path::Path;

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};
use walrus_host::fs;
use walrus_metadata::SealedAt;
use walrus_types::{ClusterId, ReplicaId, SegmentId, TimestampMs};

use super::own::OwnMetadata;
use crate::tools::{
    Progress,
    folder::{Folder, segments_on_disk},
};

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Survivor {
    pub(super) cluster: ClusterId,
    pub(super) replica: ReplicaId,
    /// Term and index of the last entry of its metadata log.
    pub(super) last_entry: (u64, u64),
    pub(super) segments: Vec<(SegmentId, SealedAt)>,
    /// Why other segments do not count.
    pub(super) damaged: Vec<String>,
    /// Why it cannot start with its metadata by itself.
    #[serde(default)]
    pub(super) problems: Vec<String>,
}

impl Survivor {
    pub(super) fn of(folder: &Folder, own: &OwnMetadata, now: TimestampMs) -> Result<Self> {
        // What a killed node has left in the page cache counts, so it must be durable.
        for dir in folder.disks()?.into_iter().flatten().flat_map(<[_; 2]>::from) {
            fs::sync_file_system(&dir).context("cannot flush the disk")?;
        }
        let opened = folder.store()?;
        let store = &opened.store;
        let ids = segments_on_disk(store)?;
        let mut progress = Progress::new();
        let mut segments = Vec::new();
        let mut damaged = opened.missing.clone();
        for (done, id) in ids.iter().enumerate() {
            progress.sometimes(format_args!("segment {} of {}", done + 1, ids.len()));
            let segment = store.segment(*id);
            match segment.end().and_then(|_| segment.load()) {
                Ok(scanned) => {
                    segments.push((
                        *id,
                        SealedAt::new(scanned.end, scanned.bytes, scanned.max_timestamp, now),
                    ));
                }
                Err(why) => damaged.push(why.to_string()),
            }
        }
        let identity = &folder.identity;
        Ok(Self {
            cluster: identity.cluster_id.context("this node has never joined a cluster")?,
            replica: ReplicaId { node: identity.node_id, storage: identity.storage_id },
            last_entry: own.last_entry,
            segments,
            damaged,
            problems: own.problems.clone(),
        })
    }

    pub(super) fn read(path: &Path) -> Result<Self> {
        let text = fs::read_to_string(path).with_context(|| format!("cannot read {path:?}"))?;
        serde_json::from_str(text.trim_start_matches('\u{feff}'))
            .with_context(|| format!("{path:?} is not a whole file of walrusd recover --export"))
    }

    pub(super) fn write(&self, path: &Path) -> Result<()> {
        fs::write(path, serde_json::to_vec(self)?).with_context(|| format!("cannot write {path:?}"))
    }
}
