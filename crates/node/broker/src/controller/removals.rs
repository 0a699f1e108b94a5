//! Finds the files that this broker may not need any more: after a change of the metadata, after
//! the start, and after a failure. `deletion` decides what happens to each.

use std::{io, sync::Arc};

use tracing::{debug, info, warn};
use walrus_host::spawn_blocking;
use walrus_metadata::{Chain, Metadata, Topic};
use walrus_storage::store::{Leftover, Removal};
use walrus_types::{SegmentId, TimestampMs, TopicId, TopicPartition, rare::Branch};

use crate::{
    Broker,
    deletion::{self, Fate, Occasion},
    gc,
};

/// The segments that have left the chain or this broker since `old`.
pub(super) fn gone_since(
    broker: &Broker,
    id: TopicPartition,
    old: &Chain,
    new: &Chain,
) -> Vec<SegmentId> {
    let me = broker.replica_id();
    let mut moved = new.regrouped_since(old);
    // A segment that was open in `old` has no members there. Below feature level 4 a narrow seal
    // leaves this broker out, although what it stores of the segment may still be needed.
    moved.retain(|key| old.is_member(*key, me) && !new.is_member(*key, me));
    new.dropped_since(old).into_iter().chain(moved).map(|key| key.of(id)).collect()
}

/// Removes the result of [`gone_since`] in the background.
pub(super) fn prune(broker: &Arc<Broker>, segments: Vec<SegmentId>) {
    if segments.is_empty() {
        return;
    }
    let broker = Arc::clone(broker);
    spawn_blocking(move || {
        let retain_at = retain_at(&broker);
        for segment in segments {
            broker.replicas.remove_files(segment, Occasion::Released, retain_at);
        }
    });
}

/// Removes the files of a topic whose deletion this broker has seen, in the background.
pub(super) fn remove_topic(broker: &Broker, id: TopicId) {
    let store = broker.store.clone();
    spawn_blocking(move || {
        if let Err(why) = store.remove_topic(id) {
            warn!(%id, %why, "cannot remove the files of a deleted topic now; will retry");
        }
    });
}

/// Deletes what failed runs of the compaction have left. Blocks on the disk.
pub(super) fn remove_unused_revisions(broker: &Broker, id: TopicPartition) {
    let on_disk = broker.store.segments_on_disk(id).unwrap_or_else(|why| {
        warn!(partition = %id, %why, "cannot list segments on disk; unused ones stay until the next start");
        Vec::new()
    });
    let metadata = broker.metadata();
    let Some(chain) = metadata.partition(id) else { return };
    for segment in on_disk {
        let is_unused = !deletion::is_upcoming(chain, segment) && !chain.contains(segment.into());
        if segment.revision > 0 && is_unused {
            broker.replicas.remove_files(segment, Occasion::Found, None);
        }
    }
}

/// Repeats the removals that have failed. Blocks on the disk.
pub(crate) fn remove_leftovers(broker: &Broker) {
    for (segment, _why) in broker.replicas.unsaved() {
        broker.replicas.remove_files(segment, Occasion::Found, None);
    }
    for Leftover { what, why, .. } in broker.store.stats().deletions.leftovers {
        // Read again for each file: newer metadata may need the segment.
        let metadata = broker.metadata();
        let removed = match what {
            Removal::Segment(id) if metadata.partition(id.partition).is_some() => {
                broker.replicas.remove_files(id, Occasion::Found, None);
                continue;
            }
            Removal::Partition(id) if metadata.partition(id).is_some() => continue,
            Removal::Topic(id) if metadata.topic(id).is_some() => continue,
            // These deletions were decided before, and no metadata has the files since.
            Removal::Segment(id) => broker.store.prune(id),
            Removal::Partition(id) => broker.store.remove_partition(id),
            Removal::Topic(id) => broker.store.remove_topic(id),
        };
        match removed {
            Ok(()) => info!(?what, "removed files that could not be removed earlier"),
            Err(again) => debug!(?what, before = why, %again, "files still cannot be removed"),
        }
    }
}

/// Makes up for the changes that this broker has missed while it was down. Files that are newer than
/// the metadata are in the quarantine already. Blocks on the disk.
pub(crate) fn sweep(broker: &Broker) {
    let topics = match broker.store.topics_on_disk() {
        Ok(topics) => topics,
        Err(why) => {
            warn!(%why, "cannot list topics on disk: files of deleted topics stay until the next start");
            return;
        }
    };
    for id in topics {
        // Read again for each: a topic that was created meanwhile must not be deleted.
        let metadata = broker.metadata();
        let removed = if let Some(topic) = metadata.topic(id) {
            sweep_topic(broker, topic)
        } else {
            sweep_missing_topic(broker, &metadata, id)
        };
        if let Err(why) = removed {
            warn!(%id, %why, "cannot remove unused files from disk; they stay until the next start");
        }
    }
}

fn sweep_missing_topic(broker: &Broker, metadata: &Metadata, id: TopicId) -> io::Result<()> {
    if !deletion::is_deleted(metadata, id) || broker.disks.is_log(id) {
        return Ok(());
    }
    Branch::StartRemovesTopic.reached();
    info!(%id, "removing the remaining files of a deleted topic");
    broker.store.remove_topic(id).map_err(io::Error::other)
}

fn sweep_topic(broker: &Broker, topic: &Topic) -> io::Result<()> {
    for (index, chain) in topic.partitions() {
        let id = TopicPartition { topic: topic.id, partition: *index };
        for segment in broker.store.segments_on_disk(id)? {
            if deletion::is_in_use(chain, broker.replica_id(), segment) {
                continue;
            }
            if broker.replicas.remove_files(segment, Occasion::Found, retain_at(broker))
                != Fate::Keep
            {
                Branch::StartRemovesSegment.reached();
                info!(%segment, "removed a segment that this node no longer stores");
            }
        }
    }
    Ok(())
}

/// The time from which the grace time of expired segments counts, if they get one.
fn retain_at(broker: &Broker) -> Option<TimestampMs> {
    gc::keeps_pruned(broker).then(|| broker.clock.now())
}
