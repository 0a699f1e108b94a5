//! Reads and acquires the records of one ShareFetch.
//!
//! The fetch responds with the first records that it gets, whatever `min_bytes` says, because their
//! locks are running.

use std::{
    collections::BTreeMap,
    ops::Range,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use bytes::Bytes;
use futures::future::join_all;
use tokio::time::{Instant, timeout, timeout_at};
use walrus_broker::partition::{
    Attempt,
    aborted::{aborted_in, is_aborted},
    read::{FetchFailure, locate},
    registry::Unavailable,
    remote_read::read_until,
    served::Served,
};
use walrus_queues::{Delivery, Demand, Isolation, Read};
use walrus_storage::segment::HeldFor;
use walrus_types::{
    Offset, TopicPartition,
    batch::{self, BatchHeader},
};
use walrus_wire::kafka_protocol::error::ResponseError;

use super::queue::{serve::led_partition, task};
use crate::{
    Frontend, Refusal,
    api::{
        Head,
        fetch::{BUCKET_WAIT_MAX, NO_MEMORY, SLOW_BUCKET},
    },
    share::{LiveQueue, Session, SessionPartition, WaitingFetch},
};

/// The least that one read of a partition asks for, if the response has room for it.
const READ_BYTES_MIN: usize = 4 << 10;
/// The most that one read of a partition asks for. A larger batch is still read as a whole.
const READ_BYTES_MAX: usize = 4 << 20;
/// How long a fetch waits for the coordinator, whatever the client requests.
const CLAIM_WAIT: Duration = Duration::from_secs(1);
/// How long other records wait for an old one from the bucket. Its download continues afterwards.
const OLD_RECORD_WAIT: Duration = Duration::from_millis(20);
/// A queue that was reset ends at its next write. The second attempt loads the new state.
const OPEN_ATTEMPTS: usize = 2;

/// The records of one partition that a member has acquired.
pub(super) struct AcquiredRecords {
    pub deliveries: Vec<Delivery>,
    /// The batches that contain these records. They may contain others too.
    pub batches: Vec<Bytes>,
}

/// The partitions for which a fetch has records or an error.
pub(super) type Gathered = BTreeMap<TopicPartition, Result<AcquiredRecords, Refusal>>;

/// The search for the records of one ShareFetch.
pub(super) struct Gathering<'a> {
    pub frontend: &'a Arc<Frontend>,
    pub head: &'a Head,
    pub session: &'a Session,
    /// What the member still wants. It shrinks as records are acquired.
    pub demand: Demand,
    /// The room that is left in the response.
    pub bytes_left: usize,
    /// The memory of the acquired batches, which stays charged until the response is sent.
    pub charges: Vec<walrus_broker::pool::Charge>,
}

/// A part of the log, from which no record is acquired yet.
struct LogPart {
    read: Read,
    /// The bytes of each batch in `read.batches`.
    batches: Vec<Bytes>,
    charge: walrus_broker::pool::Charge,
}

impl Gathering<'_> {
    /// Waits until a partition of the session has records or an error, or until the deadline.
    pub(super) async fn run(&mut self, deadline: Instant) -> Gathered {
        let mut gathered = Gathered::new();
        let lines = self.join_lines(&mut gathered).await;
        while !lines.is_empty() && !self.session.is_closed() {
            for WaitingFetch { live, .. } in &lines {
                let result = match self.take_from(live).await {
                    Ok(None) => continue,
                    Ok(Some(records)) => Ok(records),
                    Err(why) => Err(Refusal::from(&why)),
                };
                gathered.insert(live.partition.id(), result);
            }
            if !gathered.is_empty() || Instant::now() >= deadline {
                break;
            }
            if timeout_at(deadline, self.session.wake.notified()).await.is_err() {
                break;
            }
            // A fetch wakes itself while it skips a long run of aborted records. Without this it
            // would not let other tasks run.
            tokio::task::consume_budget().await;
        }
        gathered
    }

    /// Joins the line of each queue of the session. Queues that cannot be opened get their error.
    async fn join_lines(&self, gathered: &mut Gathered) -> Vec<WaitingFetch> {
        let partitions = self.session.rotate_partitions();
        let queues = join_all(partitions.iter().map(|partition| self.open(*partition))).await;
        let mut lines = Vec::new();
        for (partition, queue) in partitions.iter().zip(queues) {
            match queue {
                Ok(live) => lines.push(live.join_line(&self.session.wake)),
                Err(why) => {
                    gathered.insert(partition.id, Err(why));
                }
            }
        }
        lines
    }

    /// Returns the queue of a partition when it is loaded.
    ///
    /// Only a group without members can be reset. So it is enough that a member that is new to a
    /// queue has the claim confirmed by a write: no member then reads from the state before a reset.
    async fn open(&self, partition: SessionPartition) -> Result<Arc<LiveQueue>, Refusal> {
        let SessionPartition { id, is_confirmed } = partition;
        self.frontend.topic_for_id(&self.head.access, id.topic)?;
        for _ in 0..OPEN_ATTEMPTS {
            let partition = led_partition(self.frontend, id).await?;
            let live = task::open(self.frontend, &self.session.group, partition)?;
            // A queue that is not loaded yet needs no write, because its claim will be new.
            let write = if is_confirmed { None } else { live.with_queue(|queue, _| queue.touch()) };
            let saved = timeout(CLAIM_WAIT, live.wait_until_saved(write.unwrap_or(0))).await;
            let Ok(claim_holds) = saved else { return Err(not_loaded(&live)) };
            if claim_holds {
                self.session.confirm(id);
                return Ok(live);
            }
        }
        Err(Refusal::from(&Unavailable::NotLeader))
    }

    /// Acquires records at the first of the offsets that the queue wants read which yields any.
    async fn take_from(
        &mut self,
        live: &LiveQueue,
    ) -> Result<Option<AcquiredRecords>, FetchFailure> {
        if self.is_satisfied() {
            return Ok(None);
        }
        live.check_leadership()?;
        let wanted = live.with_queue(|queue, now| {
            queue.tick(now);
            (queue.wanted(now), now.rules.isolation)
        });
        let (starts, isolation) = wanted.ok_or(Unavailable::NotLeader)?;

        let mut last_failure = None;
        for &from in &starts {
            let is_last_chance = starts.last() == Some(&from) && !self.demand.has_some;
            let bucket_wait = if is_last_chance { BUCKET_WAIT_MAX } else { OLD_RECORD_WAIT };
            let result = self.read(live, from, isolation, bucket_wait).await;
            self.frontend.broker.note_outcome(live.partition.id(), Attempt::Read(from), &result);
            match result {
                Ok(Some(part)) => {
                    // The leadership may have ended during the read.
                    live.check_leadership()?;
                    if let Some(records) = self.acquire(live, part) {
                        return Ok(Some(records));
                    }
                }
                // If retention has passed the offset, the queue skips it at its next tick.
                Ok(None) | Err(FetchFailure::OutOfRange { .. }) => {}
                Err(why) => last_failure = Some(why),
            }
        }
        match last_failure {
            Some(why) => Err(why),
            None => Ok(None),
        }
    }

    /// The limit of bytes applies only after the first records, so that any batch can be fetched.
    const fn is_satisfied(&self) -> bool {
        self.demand.records == 0 || (self.demand.has_some && self.bytes_left == 0)
    }

    /// Acquires records from a part of the log. Returns `None` if the member gets none of them.
    fn acquire(&mut self, live: &LiveQueue, part: LogPart) -> Option<AcquiredRecords> {
        let LogPart { read, mut batches, charge } = part;
        let other_fetches = live.waiting_fetches().saturating_sub(1);
        let other_fetches = u32::try_from(other_fetches).unwrap_or(u32::MAX);
        let deliveries = live.with_queue(|queue, now| {
            // This is checked under the lock of the queue. Otherwise the session could close and
            // release its records just before these are acquired.
            if self.session.is_closed() {
                return Vec::new();
            }
            queue.acquire(&read, &mut self.demand, other_fetches, now)
        })?;
        if deliveries.is_empty() {
            return None;
        }

        let mut batch_offsets = read.batches.iter();
        batches.retain(|_| batch_offsets.next().is_some_and(|batch| overlaps(&deliveries, batch)));
        self.bytes_left = self.bytes_left.saturating_sub(batches.iter().map(Bytes::len).sum());
        self.charges.push(charge);
        Some(AcquiredRecords { deliveries, batches })
    }

    /// Reads the batches from `from` on that have records for members. Returns `None` if the log
    /// has nothing there, or if the response has no room for it.
    async fn read(
        &self,
        live: &LiveQueue,
        from: Offset,
        isolation: Isolation,
        bucket_wait: Duration,
    ) -> Result<Option<LogPart>, FetchFailure> {
        let broker = &self.frontend.broker;
        let id = live.partition.id();
        let reads_committed = isolation == Isolation::Committed;
        let marks = live.partition.marks();
        let marks = if reads_committed { marks.stable_only() } else { marks };
        let metadata = broker.metadata();
        let chain = metadata.partition(id).ok_or(Unavailable::Unknown)?;
        let held_for = Arc::clone(&self.session.connection) as HeldFor;
        let Some(source) = locate(&broker.store, chain, id, marks, from, &held_for)? else {
            return Ok(None);
        };

        let bytes_max = self.read_size(live);
        // A fetch that has records does not wait for memory, because their locks are running.
        let may_wait = !self.demand.has_some;
        let reserved = self.session.connection.reserve_for_records(bytes_max, may_wait);
        let Some(mut charge) = reserved.await else {
            return Err(FetchFailure::Storage(NO_MEMORY.into()));
        };
        let until = Some(Instant::now() + bucket_wait);
        let Some(chunk) = read_until(broker, &source, from, bytes_max, until).await? else {
            return Err(FetchFailure::Storage(SLOW_BUCKET.into()));
        };
        charge.set_bytes(chunk.total);
        if self.demand.has_some && chunk.total > self.bytes_left {
            return Ok(None);
        }

        let mut batches = batches_with_records(&chunk.bytes)?;
        if reads_committed && batches.iter().any(|(header, _)| header.is_transactional()) {
            let served = Served::Leader(Arc::clone(&live.partition));
            let aborted = aborted_in(broker, &served, from..chunk.next).await?;
            batches.retain(|(header, _)| !is_aborted(header, &aborted));
        }
        note_record_size(live, chunk.total, &batches);
        let (offsets, batches) = batches
            .into_iter()
            .map(|(header, bytes)| (header.base_offset..header.end(), bytes))
            .unzip();
        let read = Read { offsets: from..chunk.next, batches: offsets };
        Ok(Some(LogPart { read, batches, charge }))
    }

    /// The bytes that probably contain as many records as the member still wants.
    fn read_size(&self, live: &LiveQueue) -> usize {
        let estimate = live.record_bytes.load(Relaxed).saturating_mul(self.demand.records);
        let estimate = usize::try_from(estimate).unwrap_or(usize::MAX);
        estimate.clamp(READ_BYTES_MIN, READ_BYTES_MAX).min(self.bytes_left)
    }
}

/// The error for a queue whose claim the coordinator has not confirmed in time.
fn not_loaded(live: &LiveQueue) -> Refusal {
    let failure = live.save_failure();
    let why =
        failure.as_ref().map_or("its coordinator does not respond", |why| why.message.as_str());
    Refusal::new(ResponseError::KafkaStorageError, format!("the queue is not loaded: {why}"))
}

/// Splits what was read into batches, and leaves out markers and batches without records.
fn batches_with_records(pieces: &[Bytes]) -> Result<Vec<(BatchHeader, Bytes)>, FetchFailure> {
    let mut batches = Vec::new();
    for piece in pieces {
        for batch in batch::batches(piece) {
            let (header, bytes) =
                batch.map_err(|why| FetchFailure::Damaged(why.to_string().into()))?;
            if header.record_count > 0 && !header.is_control() {
                batches.push((header, piece.slice_ref(bytes)));
            }
        }
    }
    Ok(batches)
}

/// Remembers how many bytes were read for each record, for the size of the next read.
fn note_record_size(live: &LiveQueue, read_bytes: usize, batches: &[(BatchHeader, Bytes)]) {
    let records: u64 =
        batches.iter().map(|(header, _)| u64::from(header.record_count.unsigned_abs())).sum();
    // The size gets a margin of one half, because a read ends before the batch that does not fit.
    let bytes_with_margin = read_bytes as u64 * 3 / 2;
    live.record_bytes.store(bytes_with_margin.div_ceil(records.max(1)), Relaxed);
}

/// Whether a batch contains a delivered record. The deliveries are sorted by offset.
fn overlaps(deliveries: &[Delivery], batch: &Range<Offset>) -> bool {
    let before_batch = deliveries.partition_point(|delivery| delivery.offsets.end <= batch.start);
    deliveries.get(before_batch).is_some_and(|delivery| delivery.offsets.start < batch.end)
}
