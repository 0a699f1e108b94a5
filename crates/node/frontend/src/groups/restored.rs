//! Adapts the records that were written before a restore, so that groups skip nothing.
//!
//! A restore cuts partitions, and new records get the offsets of lost ones. So committed offsets are
//! lowered to the cut. And groups lose their members: a member that has read beyond the cut must not
//! commit its position, and finds the lowered offset when it joins again.

use walrus_groups::{records::Record, records::TypedRecord};
use walrus_metadata::Metadata;
use walrus_queues::Stored;
use walrus_types::{Offset, PartitionIndex, TimestampMs, TopicPartition, planted};

/// The record at offset `at` of `log` as the coordinator loads it; `None` if it does not count.
pub(super) fn adapt(
    metadata: &Metadata,
    log: TopicPartition,
    at: Offset,
    mut record: Record,
    now: TimestampMs,
) -> Option<Record> {
    if !metadata.is_before_restore(log, at) {
        return Some(record);
    }
    match &mut record {
        Record::Offset { key, value: Some(value) } | Record::PendingOffset { key, value, .. } => {
            let end = metadata.commit_max(log, at, &key.topic, PartitionIndex(key.partition));
            if let Some(end) = end
                && !planted::is("commit-not-lowered")
            {
                value.offset = value.offset.min(end.0);
            }
        }
        Record::Group { value: Some(group), .. } if !group.members.is_empty() => {
            group.members.clear();
            // The offsets of an empty group expire by this time.
            (group.protocol, group.leader, group.since) = (None, None, now);
        }
        Record::Typed { record: TypedRecord::Queue(id, Some(queue)), .. } => {
            let mut saved = queue.stored.saved.clone();
            saved.cut(
                metadata
                    .commit_max(log, at, &queue.topic, id.partition)
                    .unwrap_or(Offset(i64::MAX)),
            );
            queue.stored = Stored::unclaimed(saved);
        }
        Record::Typed { record: TypedRecord::StreamsEpoch { empty_since, .. }, .. } => {
            *empty_since = now;
        }
        Record::Typed { record: TypedRecord::Sharer(..) | TypedRecord::Thread(..), .. }
        | Record::Consumer { .. } => return None,
        Record::Offset { .. }
        | Record::Group { .. }
        | Record::Marker { .. }
        | Record::Shelved { .. }
        | Record::Typed { .. } => {}
    }
    Some(record)
}
