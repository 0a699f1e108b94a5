//! Reads the positions of groups from a log that no coordinator has loaded, for the plan of a
//! restore or a recovery.

use walrus_groups::{At, GroupLimits, GroupPosition, Loader};
use walrus_metadata::Metadata;
use walrus_types::{TimestampMs, TopicPartition, UptimeMs};
use walrus_wire::records::RecordsError;

use super::{records, restored};
use crate::shards::log;

/// The groups of one partition of `__consumer_offsets`, after the batches that were added so far.
#[derive(Debug)]
pub struct Replayed<'a> {
    metadata: &'a Metadata,
    id: TopicPartition,
    loader: Loader,
}

impl<'a> Replayed<'a> {
    /// `metadata` is that of the cluster which wrote the log.
    pub fn new(metadata: &'a Metadata, id: TopicPartition) -> Self {
        Self { metadata, id, loader: Loader::default() }
    }

    /// Adds the next whole batches. Like a coordinator, it skips the records of later versions.
    ///
    /// # Errors
    /// A batch is damaged.
    pub fn add(&mut self, batches: &[u8]) -> Result<(), RecordsError> {
        log::each_record(batches, |stored| {
            let at = stored.header.base_offset;
            if let Ok(Some(record)) = records::decode(stored)
                && let Some(record) =
                    restored::adapt(self.metadata, self.id, at, record, TimestampMs::NONE)
            {
                self.loader.replay(record);
            }
        })
    }

    pub fn positions(self) -> Vec<GroupPosition> {
        let at = At { now: UptimeMs(0), wall: TimestampMs::NONE };
        self.loader.finish(GroupLimits::default(), at, &mut Vec::new()).positions(|_| true)
    }
}
