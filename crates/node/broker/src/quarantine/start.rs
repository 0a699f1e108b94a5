//! Puts the files that are newer than the metadata into the quarantine, before any segment is used.
//!
//! The disks are listed while the node opens its metadata. After its registration the node has
//! little time until its first heartbeat is due, and needs only a look at its memory.

use std::{io, sync::Arc};

use tracing::{error, warn};
use walrus_host::spawn_blocking;
use walrus_metadata::{Metadata, ReplicaId};
use walrus_storage::store::{QuarantineError, Stores};
use walrus_types::SegmentId;

use crate::deletion;

/// The segments that have a file at the start.
#[derive(Debug, Clone)]
pub struct Listing {
    stores: Stores,
    segments: Arc<Vec<SegmentId>>,
}

/// The node does not start, because new segments would take the names of these files.
#[derive(Debug, thiserror::Error)]
#[error(
    "this node has segments that its metadata lacks, and cannot move them to its quarantine: \
     {0}\n  next: make room on its disks, check that walrusd may write there, and start it again"
)]
pub struct ScreenError(QuarantineError);

impl Listing {
    /// Blocks on the disks. What cannot be listed stays where it is.
    pub fn of(stores: &Stores) -> Self {
        let mut segments = Vec::new();
        for topic in listed(stores.topics_on_disk()) {
            for partition in listed(stores.partitions_on_disk(topic)) {
                segments.extend(listed(stores.segments_on_disk(partition)));
            }
        }
        // Later calls answer from memory. Health reports a failure.
        drop(stores.quarantined());
        Self { stores: stores.clone(), segments: Arc::new(segments) }
    }

    /// `metadata` must include the registration of this start.
    ///
    /// # Errors
    /// [`ScreenError`].
    pub async fn screen(&self, metadata: Arc<Metadata>, me: ReplicaId) -> Result<(), ScreenError> {
        let Self { stores, segments } = self.clone();
        let screened = spawn_blocking(move || {
            let judged = |id: &SegmentId| Some((*id, deletion::unknown(&metadata, me, *id)?));
            let unknown: Vec<_> = segments.iter().filter_map(judged).collect();
            stores.quarantine_segments(&unknown)
        });
        let stopped = |why| Err(io::Error::other(why).into());
        let entries = screened.await.unwrap_or_else(stopped).map_err(ScreenError)?;
        if !entries.is_empty() {
            error!(
                segments = entries.len(),
                "the metadata lacks segments that this node has, so it is probably older than they \
                 are; they were moved to the quarantine: walrusctl quarantine list"
            );
        }
        Ok(())
    }
}

fn listed<T>(listing: io::Result<Vec<T>>) -> Vec<T> {
    listing.unwrap_or_else(|why| {
        warn!(%why, "cannot list a directory of segments, so its files are not compared with the metadata");
        Vec::new()
    })
}
