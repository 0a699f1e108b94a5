//! Results of retention: expired segments, deleted files, and files that cannot be deleted yet.
//!
//! [`monitor`](crate::controller::monitor) records each retention check here. The store knows which
//! files it deleted and which are still open. Nothing is decided here.

use std::time::Instant;

use tracing::{debug, warn};
use walrus_admin_parts::gc::{
    GcView, HELD_MAX, HeldSegment, Holder, LEFTOVERS_MAX, Leftover, Purpose, RemovedSegments,
    RetentionPause,
};
use walrus_controller::retention::clock::Pause;
use walrus_metadata::Metadata;
use walrus_storage::{
    segment,
    store::{DeletionStats, PrunedHeld, Removal, RetainedLimit},
};
use walrus_types::{PartitionIndex, TimestampMs, TopicId, TopicPartition};

use crate::{Broker, disk, disk::Space};

/// Whether files of expired segments are kept for a while, which they are while the disk has room.
/// Reads the state of the file system.
pub fn keeps_pruned(broker: &Broker) -> bool {
    let limit = keep_limit(broker, disk::space(&broker.store));
    broker.settings().config.segments.pruned_keep_ms > 0 && limit.bytes_missing == 0
}

/// Deletes the files of expired segments that are old enough, or whose space is needed. Blocks on
/// the disk.
pub fn spare(broker: &Broker) {
    for disk in broker.store.members() {
        let limit = keep_limit(broker, disk::space_of(&disk));
        match disk.store.delete_retained(limit) {
            Ok(0) => {}
            Ok(segments) => debug!(segments, "deleted files of expired segments"),
            Err(why) => warn!(%why, "cannot delete files of expired segments now; will retry"),
        }
    }
}

fn keep_limit(broker: &Broker, space: Option<Space>) -> RetainedLimit {
    let keep_ms = broker.settings().config.segments.pruned_keep_ms;
    let since = TimestampMs(broker.clock.now().0.saturating_sub_unsigned(keep_ms));
    limit(since, space, broker.config.storage.disk_reserve_bytes)
}

/// Files of expired segments may use a tenth of the disk while another tenth is free, and at least
/// twice the reserve that producers cannot use.
fn limit(since: TimestampMs, space: Option<Space>, reserve_bytes: u64) -> RetainedLimit {
    let Some(Space { total_bytes, free_bytes, .. }) = space else {
        return RetainedLimit { since, bytes_max: u64::MAX, bytes_missing: 0 };
    };
    let free_min = (total_bytes / 10).max(reserve_bytes.saturating_mul(2));
    let bytes_missing = free_min.saturating_sub(free_bytes);
    RetainedLimit { since, bytes_max: total_bytes / 10, bytes_missing }
}

/// Why time-based retention is paused, if it is.
pub fn pause(broker: &Broker) -> Option<RetentionPause> {
    let Pause { wall, expected, for_ms } = broker.time.pause()?;
    Some(RetentionPause { clock_ms: wall, expected_ms: expected, for_ms })
}

fn kept(broker: &Broker) -> Option<RemovedSegments> {
    let stats = broker.store.retained().ok()?;
    let age = |at: TimestampMs| u64::try_from(broker.clock.now().0.saturating_sub(at.0));
    Some(RemovedSegments {
        segments: u64::try_from(stats.segments).unwrap_or(u64::MAX),
        bytes: stats.bytes,
        oldest_ms: stats.oldest.map(|at| age(at).unwrap_or(0)),
        keep_ms: broker.settings().config.segments.pruned_keep_ms,
    })
}

/// Deleted and undeletable files of this broker. May block on the disk.
pub fn view(broker: &Broker, gone: &DeletionStats, metadata: &Metadata) -> GcView {
    let now = broker.clock.uptime();
    let name = |topic| name_of(metadata, topic);
    let more = |all: usize, told: usize| u64::try_from(all.saturating_sub(told)).unwrap_or(0);
    let held = gone.held.iter().take(HELD_MAX).map(|segment| held(segment, &name));
    let leftovers = gone.leftovers.iter().take(LEFTOVERS_MAX).map(|leftover| Leftover {
        what: removal(leftover.what, &name),
        since_ms: milliseconds(leftover.age),
        why: leftover.why.clone(),
    });
    let on_disk = gone.held.iter().filter(|segment| segment.on_disk);
    GcView {
        freed_segments: gone.freed_segments,
        freed_bytes: gone.freed_bytes,
        freed_bytes_per_s: broker.gc.freed_bytes_per_s(gone.freed_bytes, now),
        held: held.collect(),
        held_more: more(gone.held.len(), HELD_MAX),
        held_bytes: on_disk.filter_map(|segment| segment.bytes).sum(),
        leftovers: leftovers.collect(),
        leftovers_more: more(gone.leftovers.len(), LEFTOVERS_MAX),
        look: broker.gc.look(now),
        pause: pause(broker),
        kept: kept(broker),
        wal_files: None,
        compaction: Some(broker.compactions.view()),
    }
}

fn held(pruned: &PrunedHeld, name: &dyn Fn(TopicId) -> String) -> HeldSegment {
    HeldSegment {
        topic: name(pruned.id.partition.topic),
        partition: pruned.id.partition.partition,
        epoch: pruned.id.epoch,
        base: pruned.id.base,
        bytes: pruned.bytes,
        since_ms: milliseconds(pruned.age),
        on_disk: pruned.on_disk,
        holders: pruned.holders.iter().map(holder).collect(),
        unnamed: u64::try_from(pruned.unnamed).unwrap_or(u64::MAX),
    }
}

fn holder(holder: &segment::Holder) -> Holder {
    Holder {
        purpose: match holder.purpose {
            segment::Purpose::Read => Purpose::Read,
            segment::Purpose::Lookup => Purpose::Lookup,
            segment::Purpose::Copy => Purpose::Copy,
            segment::Purpose::Repair => Purpose::Repair,
            segment::Purpose::Write => Purpose::Write,
        },
        whose: holder.whose.as_ref().map(ToString::to_string),
        for_ms: holder
            .since
            .map(|since| milliseconds(Instant::now().saturating_duration_since(since))),
    }
}

/// The topic's name, or the id of a deleted topic.
fn name_of(metadata: &Metadata, topic: TopicId) -> String {
    metadata.topic(topic).map_or_else(|| topic.to_string(), |topic| topic.name.to_string())
}

fn removal(what: Removal, name: &dyn Fn(TopicId) -> String) -> String {
    let of = |id: TopicPartition| {
        let PartitionIndex(index) = id.partition;
        format!("{}/{index}", name(id.topic))
    };
    match what {
        Removal::Segment(id) => format!("{} epoch {}", of(id.partition), id.epoch),
        Removal::Partition(id) => of(id),
        Removal::Topic(topic) => format!("topic {}", name(topic)),
    }
}

fn milliseconds(span: std::time::Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_pruned_makes_room_while_little_of_the_disk_is_free() {
        let since = TimestampMs(5);
        for (space, reserve_bytes, bytes_max, bytes_missing) in [
            (None, 10, u64::MAX, 0),
            (Some((1_000, 900)), 10, 100, 0),
            (Some((1_000, 100)), 10, 100, 0),
            (Some((1_000, 70)), 10, 100, 30),
            (Some((1_000, 150)), 100, 100, 50),
            (Some((0, 0)), 0, 0, 0),
        ] {
            let of =
                |(total_bytes, free_bytes)| Space { total_bytes, free_bytes, reserved_bytes: 0 };
            let found = limit(since, space.map(of), reserve_bytes);
            assert_eq!(found, RetainedLimit { since, bytes_max, bytes_missing }, "{space:?}");
        }
    }
}
