//! Reads and writes the log of a coordinator.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::Notify,
    time::{Instant, timeout},
};
use tracing::warn;
use walrus_broker::{
    Broker,
    partition::{Partition, Prepared, read::FetchFailure, remote_read},
};
use walrus_host::process;
use walrus_metadata::{Command, Prune};
use walrus_quotas::memory;
use walrus_raft::ProposeError;
use walrus_replication::RollReason;
use walrus_storage::segment::HeldFor;
use walrus_types::{
    Offset, TimestampMs,
    batch::{self, BatchHeader},
    fields::DecodeError,
    limits,
    marker::Producer,
};
use walrus_wire::records::{NewRecord, Records, RecordsError, build_batch_in};

/// Bytes per read.
const READ_BYTES: usize = 1 << 20;
/// How often the high watermark is checked while records are not committed yet.
const LOOK_AGAIN: Duration = Duration::from_millis(50);
/// The bytes of keys and values between two checks of the memory of the process. The state that they
/// stand for can be twenty times as large.
const BYTES_PER_CHECK: usize = 64 << 10;
/// The size of a batch. A single record is always smaller.
const BATCH_BYTES: usize = 12 << 20;
/// The shortest time until a rejected change is answered, because clients retry at once.
pub(crate) const REFUSED_AFTER: Duration = Duration::from_millis(500);

/// Why the state of a coordinator could not be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error("another node leads the partition now")]
    NotLeader,
    #[error("{0}")]
    Read(#[from] FetchFailure),
    #[error("a record is damaged: {0}")]
    Damaged(#[from] RecordsError),
    #[error("the log could not be read beyond offset {0}")]
    NoProgress(Offset),
    #[error("records of the log were given up while it was read")]
    Cut,
    #[error("its state does not fit the memory of the node")]
    NoMemory,
}

/// A record of the log, with the header of its batch.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Stored<'a> {
    pub(crate) header: &'a BatchHeader,
    pub(crate) key: &'a [u8],
    pub(crate) value: Option<&'a [u8]>,
}

/// Applies a record to the state that is being loaded.
pub(crate) type Replay<'a> = &'a mut (dyn FnMut(Stored<'_>) -> Result<(), DecodeError> + Send);

/// How much was read.
pub(crate) struct Read {
    pub(crate) records: u64,
    pub(crate) took_ms: u128,
}

/// Reads the log up to its present end. This includes records that an earlier coordinator appended
/// and that were not committed yet.
pub(crate) async fn read(
    broker: &Arc<Broker>,
    partition: &Arc<Partition>,
    replay: Replay<'_>,
) -> Result<Read, LoadError> {
    let began = Instant::now();
    let marks = partition.marks();
    let mut from = marks.log_start;
    let end = marks.log_end;
    let mut records = 0_u64;
    let mut unread = 0_u64;
    let mut unchecked_bytes = 0;
    let whose: HeldFor = Arc::new("a coordinator, which loads its state");
    while from < end {
        wait_for_commit(partition, from).await?;
        let read = remote_read::read_committed(broker, partition, from, READ_BYTES, &whose).await;
        let Some((at, chunk)) = read? else {
            // This node has not applied the metadata of the segment yet.
            tokio::time::sleep(LOOK_AGAIN).await;
            continue;
        };
        for bytes in &chunk.bytes {
            let mut fits = true;
            each_record(bytes, |stored| {
                unchecked_bytes += stored.key.len() + stored.value.map_or(0, <[u8]>::len);
                if fits && unchecked_bytes >= BYTES_PER_CHECK {
                    unchecked_bytes = 0;
                    fits = has_memory(broker, 0);
                }
                if fits {
                    records += 1;
                    unread += u64::from(replay(stored).is_err());
                }
            })?;
            if !fits {
                return Err(LoadError::NoMemory);
            }
        }
        if chunk.next <= at {
            return Err(LoadError::NoProgress(at));
        }
        from = chunk.next;
    }
    if unread > 0 {
        warn!(
            partition = %partition.id(), unread,
            "a coordinator skipped records of its log: a later version of Walrus wrote them"
        );
    }
    Ok(Read { records, took_ms: began.elapsed().as_millis() })
}

/// State that does not fit stays unloaded, because the kernel would kill the node at each start.
pub(super) fn has_memory(broker: &Broker, further_bytes: u64) -> bool {
    let known = broker.config.memory_budget.zip(process::anonymous_bytes());
    known.is_none_or(|(total, measured)| memory::may_load(total, measured + further_bytes))
}

/// Calls `each` with the records of whole batches.
pub(crate) fn each_record(
    bytes: &[u8],
    mut each: impl FnMut(Stored<'_>),
) -> Result<(), RecordsError> {
    for batch in batch::batches(bytes) {
        let (header, batch) = batch?;
        for record in &Records::decode(batch, limits::INFLATED_BYTES_MAX)? {
            let record = record?;
            each(Stored {
                header: &header,
                key: record.key.unwrap_or_default(),
                value: record.value,
            });
        }
    }
    Ok(())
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

/// Encodes keys and values as batches, which belong to the transaction of a producer if one is given.
pub(crate) fn batches(
    records: impl Iterator<Item = (Vec<u8>, Option<Vec<u8>>)>,
    transaction: Option<Producer>,
    timestamp: TimestampMs,
) -> Vec<Prepared> {
    let encoded: Vec<_> = records.collect();
    let mut batches = Vec::new();
    let mut some = Vec::new();
    let mut bytes = 0;
    for (key, value) in &encoded {
        let more = key.len() + value.as_ref().map_or(0, Vec::len);
        if bytes + more > BATCH_BYTES && !some.is_empty() {
            batches.push(Prepared::own(&build_batch_in(&some, transaction)));
            (some, bytes) = (Vec::new(), 0);
        }
        bytes += more;
        some.push(NewRecord { timestamp, key: Some(key), value: value.as_deref(), headers: &[] });
    }
    if !some.is_empty() {
        batches.push(Prepared::own(&build_batch_in(&some, transaction)));
    }
    batches
}

/// Whether the log has more than `spent_max` outdated records since `tried_at`, beside the `live`
/// ones that make up the state.
pub(crate) fn is_spent(
    partition: &Partition,
    tried_at: Offset,
    live: usize,
    spent_max: u32,
) -> bool {
    let marks = partition.marks();
    let live = u64::try_from(live).unwrap_or(u64::MAX);
    marks.log_end.since(marks.log_start.max(tried_at)) > live.saturating_add(spent_max.into())
}

/// Why the state could not be rewritten. The old segments are still complete.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RewriteError {
    #[error("a part of the state was not committed")]
    NotCommitted,
    #[error("the old segments could not be deleted: {0}")]
    Prune(#[from] ProposeError),
}

/// Deletes the log before `from`, after which the whole state of `records` records was committed.
pub(crate) async fn delete_before(
    broker: &Broker,
    partition: &Arc<Partition>,
    from: Offset,
    records: usize,
) -> Result<(), RewriteError> {
    let marks = partition.marks();
    if marks.high_watermark < from.plus(i64::try_from(records).unwrap_or(i64::MAX)) {
        return Err(RewriteError::NotCommitted);
    }
    if broker.topic_by_id(partition.id().topic).is_some_and(|topic| broker.is_uploaded(&topic)) {
        // Until the bucket has the state, a restore needs the log before it.
        partition.begin_roll(RollReason::Operator, broker.clock.uptime());
        broker.prune_after_upload(partition.id(), from, marks.high_watermark);
        return Ok(());
    }
    let prune = Prune { partition: partition.id(), expected: marks.epoch, log_start: from };
    broker.raft.propose(&Command::Prune(vec![prune])).await?;
    Ok(())
}
