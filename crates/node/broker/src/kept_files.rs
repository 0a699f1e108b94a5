//! The kept files of version 0.4.0 that a start has left, because no segment's file took some of their
//! batches. Most of these batches were deleted just before the upgrade, which only the metadata knows.

use std::{collections::BTreeMap, path::Path};

use tracing::{info, warn};
use walrus_metadata::{Metadata, ReplicaId, Segment, SegmentKey};
use walrus_storage::store::{LeftFile, Member, QuarantineNote, QuarantineReason, Store};
use walrus_types::SegmentId;

use crate::Broker;

/// The files that wait for the file of a segment, each with those segments. Does not access the disk.
pub fn needed(broker: &Broker) -> Vec<LeftFile> {
    let metadata = broker.metadata();
    let mut files: Vec<_> = broker.store.each().flat_map(|store| store.left_files()).collect();
    for file in &mut files {
        file.segments.retain(|id| !is_deleted(&metadata, broker.replica_id(), *id));
    }
    files.retain(|file| !file.segments.is_empty());
    files
}

/// Deletes the files whose batches are all deleted, or on another disk. Blocks on the disks.
///
/// A file that may have other batches goes to the quarantine instead, as do those of a disk that
/// drains. All others stay where the next start finds them.
pub(crate) fn settle(broker: &Broker) {
    for Member { path: disk, store, drains, .. } in broker.store.members() {
        for file in store.left_files() {
            let metadata = broker.metadata();
            let is_unneeded = |id: &SegmentId| {
                is_deleted(&metadata, broker.replica_id(), *id)
                    || has_moved(broker, &metadata, &disk, *id)
            };
            let waits = !file.segments.iter().all(is_unneeded);
            if !waits && !file.is_damaged {
                delete(&store, &file);
            } else if !waits || drains {
                quarantine(&store, &file);
            }
        }
        store.forget_missing_left_files();
    }
}

fn delete(store: &Store, file: &LeftFile) {
    let path = file.path.display();
    match store.delete_left_file(file) {
        Ok(()) => info!(file = %path, "deleted a kept file that had only deleted records"),
        Err(why) => warn!(file = %path, %why, "cannot delete a kept file now; will retry"),
    }
}

fn quarantine(store: &Store, file: &LeftFile) {
    let note = QuarantineNote { reason: QuarantineReason::KeptFile, is_committed: true };
    if let Err(why) = store.quarantine_file(&file.path, note) {
        let path = file.path.display();
        warn!(file = %path, %why, "cannot move a kept file to the quarantine now; will retry");
    }
}

/// Whether the metadata explains why this node has no file of the segment.
fn is_deleted(metadata: &Metadata, me: ReplicaId, id: SegmentId) -> bool {
    if metadata.topic(id.partition.topic).is_none() {
        // Version 0.4.0 did not record which topics it has deleted.
        return metadata.may_have_deleted_topics();
    }
    let Some(chain) = metadata.partition(id.partition) else { return false };
    let key = SegmentKey::from(id);
    if id.epoch >= chain.open().key.epoch || chain.gaps().get(&key).is_some() {
        return false;
    }
    if chain.contains(key) {
        // Other nodes or the bucket have it.
        return !chain.is_member(key, me);
    }
    // A segment that a cut has dropped is neither expired nor replaced.
    let is_replaced = match chain.segment_at(id.base) {
        Some(Segment::Sealed(other, sealed)) => other.revision > 0 || sealed.is_folded(),
        Some(Segment::Open(_)) | None => false,
    };
    id.base < chain.log_start() || id.revision > 0 || is_replaced
}

/// Whether another disk than `disk` has all of a sealed segment.
fn has_moved(broker: &Broker, metadata: &Metadata, disk: &Path, id: SegmentId) -> bool {
    let sealed = metadata.partition(id.partition).and_then(|chain| chain.sealed().get(&id.into()));
    let Some(sealed) = sealed else { return false };
    let sizes = BTreeMap::from([(id, sealed.bytes)]);
    let has_all = |other: &Store| {
        other.complete_segments(id.partition, &sizes).is_ok_and(|complete| !complete.is_empty())
    };
    broker.store.members().iter().any(|other| other.path != disk && has_all(&other.store))
}
