//! Loads the groups of a partition of `__consumer_offsets` from its log.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::Notify,
    time::{Instant, timeout},
};
use tracing::{info, warn};
use walrus_broker::{
    Broker,
    partition::{Partition, read::FetchFailure, remote_read},
};
use walrus_groups::Loader;
use walrus_storage::segment::HeldFor;
use walrus_types::Offset;
use walrus_wire::records::RecordsError;

use super::{records, shard::Shard};

/// Bytes per read.
const READ_BYTES: usize = 1 << 20;
/// How often the high watermark is checked while records are not committed yet.
const LOOK_AGAIN: Duration = Duration::from_millis(50);

/// Why the groups of a partition could not be loaded.
#[derive(Debug, thiserror::Error)]
pub(super) enum LoadError {
    #[error("another node leads the partition now")]
    NotLeader,
    #[error("{0}")]
    Read(#[from] FetchFailure),
    #[error("a record is damaged: {0}")]
    Damaged(#[from] RecordsError),
    #[error("the log could not be read beyond offset {0}")]
    NoProgress(Offset),
}

/// Reads the log up to its present end. This includes records that an earlier coordinator appended
/// and that were not committed yet.
pub(super) async fn load(
    broker: &Arc<Broker>,
    partition: &Arc<Partition>,
) -> Result<Arc<Shard>, LoadError> {
    let began = Instant::now();
    let marks = partition.marks();
    let (mut from, end) = (marks.log_start, marks.log_end);
    let (mut loader, mut count, mut unread) = (Loader::default(), 0_u64, 0);
    let whose: HeldFor = Arc::new("the coordinator, which loads its groups");
    while from < end {
        wait_for_commit(partition, from).await?;
        let read = remote_read::read_committed(broker, partition, (from, READ_BYTES), &whose).await;
        let Some((at, chunk)) = read? else {
            // This node has not applied the metadata of the segment yet.
            tokio::time::sleep(LOOK_AGAIN).await;
            continue;
        };
        for bytes in &chunk.bytes {
            unread += records::read(bytes, |record| {
                count += 1;
                loader.replay(record);
            })?;
        }
        if chunk.next <= at {
            return Err(LoadError::NoProgress(at));
        }
        from = chunk.next;
    }
    if unread > 0 {
        warn!(
            partition = %partition.id(), unread,
            "records of consumer groups were skipped: a later version of Walrus wrote them"
        );
    }
    let shard = Shard::begin(broker, partition, loader);
    // Remove offsets of topics that were deleted before these groups were loaded.
    shard.forget_unknown(broker);
    let took_ms = began.elapsed().as_millis();
    info!(partition = %partition.id(), records = count, took_ms, "group coordinator loaded");
    Ok(shard)
}

async fn wait_for_commit(partition: &Partition, from: Offset) -> Result<(), LoadError> {
    loop {
        if partition.is_closed() {
            return Err(LoadError::NotLeader);
        }
        if partition.high_watermark_seen() > from || partition.marks().log_start > from {
            return Ok(());
        }
        let committed = Arc::new(Notify::new());
        if partition.watch(from, &committed) {
            // The loop checks again after a timeout too.
            drop(timeout(LOOK_AGAIN, committed.notified()).await);
        }
    }
}
