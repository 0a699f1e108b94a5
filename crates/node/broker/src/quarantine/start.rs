//! Puts the files that are newer than the metadata into the quarantine, before any segment is used.
//!
//! Listing the directories of 50,000 partitions takes longer than the rest of a start. So only a node
//! whose metadata may have gone back in time does that, before its registration: afterwards it has
//! little time until its first heartbeat is due. Any other node looks only at unknown topics, and at
//! the partitions whose record of ends has an unknown segment.

use std::{collections::BTreeSet, io, sync::Arc};

use tracing::{error, warn};
use walrus_host::spawn_blocking;
use walrus_metadata::{Metadata, ReplicaId};
use walrus_storage::store::{QuarantineError, Stores};
use walrus_types::{SegmentId, TopicId};

use crate::deletion;

/// The segments that have a file at the start.
#[derive(Debug, Clone)]
pub struct Listing {
    stores: Stores,
    /// `None` if only suspects are listed, when the metadata is known.
    all: Option<Arc<Vec<SegmentId>>>,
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
    pub fn of(stores: &Stores, may_be_set_back: bool) -> Self {
        let mut all = None;
        if may_be_set_back {
            let topics = listed(stores.topics_on_disk()).into_iter();
            all = Some(Arc::new(topics.flat_map(|topic| of_topic(stores, topic)).collect()));
        }
        // Later calls answer from memory. Health reports a failure.
        drop(stores.quarantined());
        Self { stores: stores.clone(), all }
    }

    /// `metadata` must include the registration of this start.
    ///
    /// # Errors
    /// [`ScreenError`].
    pub async fn screen(&self, metadata: Arc<Metadata>, me: ReplicaId) -> Result<(), ScreenError> {
        let Self { stores, all } = self.clone();
        let screened = spawn_blocking(move || {
            let segments = all.unwrap_or_else(|| Arc::new(suspects(&stores, &metadata, me)));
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

/// The segments of unknown topics, and of partitions that have had an unknown open segment.
fn suspects(stores: &Stores, metadata: &Metadata, me: ReplicaId) -> Vec<SegmentId> {
    let mut segments = Vec::new();
    for topic in listed(stores.topics_on_disk()) {
        if metadata.topic(topic).is_none() {
            segments.extend(of_topic(stores, topic));
        }
    }
    let mut partitions = BTreeSet::new();
    for (id, _reached) in stores.each().flat_map(|store| store.all_reached()) {
        let has_topic = metadata.topic(id.partition.topic).is_some();
        if has_topic && deletion::unknown(metadata, me, id).is_some() {
            partitions.insert(id.partition);
        }
    }
    for partition in partitions {
        segments.extend(listed(stores.segments_on_disk(partition)));
    }
    segments
}

fn of_topic(stores: &Stores, topic: TopicId) -> Vec<SegmentId> {
    let partitions = listed(stores.partitions_on_disk(topic)).into_iter();
    partitions.flat_map(|partition| listed(stores.segments_on_disk(partition))).collect()
}

fn listed<T>(listing: io::Result<Vec<T>>) -> Vec<T> {
    listing.unwrap_or_else(|why| {
        warn!(%why, "cannot list a directory of segments, so its files are not compared with the metadata");
        Vec::new()
    })
}
