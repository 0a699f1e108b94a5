//! One topic of the embedded log: a chain of segments, and a cursor.
//!
//! Appends and reads have separate locks. A segment that has reached its size is sealed, and the
//! next one begins at its end. The cursor is stored as the state file of a segment without a log.

use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
        mpsc,
    },
    time::{Duration, Instant},
};

use bytes::Bytes;
use parking_lot::Mutex;
use walrus_types::{
    Epoch, Offset, PartitionIndex, SegmentId, TopicId, TopicPartition,
    batch::{self, BatchHeader, HEADER_BYTES},
    limits::BATCH_BYTES_MAX,
};

use super::{Entry, FsyncSchedule, ReadConsistency, WalrusError, builder::Options, record};
use crate::{
    store::{
        Store,
        segment::{AppendError, Segment},
    },
    wal::{Done, Lsn, WalFailed},
};

/// How long an append waits for the background writer before it fails as busy.
const BUSY_WAIT_MAX: Duration = Duration::from_secs(10);
/// The size of one read from a segment.
const READ_BYTES: usize = 256 << 10;

/// One topic: its segments and its cursor.
#[derive(Debug)]
pub(super) struct Topic {
    options: Options,
    writing: Mutex<Writing>,
    reading: Mutex<Reading>,
    /// Oldest first; the last one takes appends.
    chain: Mutex<Vec<SegmentId>>,
    /// All entries below this offset are durable.
    durable_end: Arc<AtomicI64>,
    /// The segment whose state file holds the cursor.
    cursor_segment: Arc<Segment>,
}

#[derive(Debug)]
struct Writing {
    segment: Arc<Segment>,
    /// Appends that may not be durable yet, oldest first, with their time.
    in_flight: VecDeque<(Instant, Outcome)>,
}

/// Receives the result of one write to the write-ahead log.
type Outcome = mpsc::Receiver<Result<Lsn, WalFailed>>;

#[derive(Debug)]
struct Reading {
    cursor: Offset,
    /// Entries from the cursor on that are in memory already.
    ahead: VecDeque<Entry>,
    /// Entries that the cursor has passed since it was last saved.
    unsaved: u32,
}

impl Topic {
    pub(super) fn open(store: &Store, id: TopicId, options: Options) -> Result<Self, WalrusError> {
        let cursor_segment = store.segment(SegmentId {
            revision: 0,
            partition: TopicPartition { topic: id, partition: PartitionIndex(1) },
            base: Offset::ZERO,
            epoch: Epoch::FIRST,
        });
        let saved = cursor_segment.read_state()?;
        let saved = saved.and_then(|bytes| Some(i64::from_le_bytes(bytes[..].try_into().ok()?)));
        let cursor = Offset(saved.unwrap_or(0));
        let partition = TopicPartition { topic: id, partition: PartitionIndex(0) };
        let mut chain = store.segments_on_disk(partition).map_err(WalrusError::List)?;
        if chain.is_empty() {
            // A new topic, or one whose files were all read and pruned: offsets are not used again.
            chain.push(SegmentId::original(partition, cursor, Epoch::FIRST));
        }
        let first = chain[0].base;
        let mut segment = store.segment(*chain.last().expect("it has one"));
        let mut end = segment.end()?;
        // After a crash between a seal and the next segment's first write to its file.
        while segment.is_sealed()? {
            let SegmentId { epoch, .. } = segment.id();
            let next = SegmentId::original(partition, end, epoch.next());
            chain.push(next);
            segment = store.segment(next);
            end = segment.end()?;
        }
        let cursor = cursor.max(first).min(end);
        Ok(Self {
            options,
            writing: Mutex::new(Writing { segment, in_flight: VecDeque::new() }),
            reading: Mutex::new(Reading { cursor, ahead: VecDeque::new(), unsaved: 0 }),
            chain: Mutex::new(chain),
            durable_end: Arc::new(AtomicI64::new(end.0)),
            cursor_segment,
        })
    }

    /// Appends one batch and returns its first offset.
    pub(super) fn append(&self, store: &Store, entries: &[&[u8]]) -> Result<u64, WalrusError> {
        let count = i32::try_from(entries.len()).unwrap_or(i32::MAX);
        if count == 0 {
            return Err(WalrusError::EmptyBatch);
        }
        let bytes = entries.iter().map(|entry| entry.len() + 32).sum::<usize>() + HEADER_BYTES;
        if bytes > BATCH_BYTES_MAX || count == i32::MAX {
            return Err(WalrusError::TooLarge { bytes, bytes_max: BATCH_BYTES_MAX });
        }
        let mut records = Vec::with_capacity(bytes);
        for (delta, entry) in (0..).zip(entries) {
            record::encode(delta, entry, &mut records);
        }
        let mut built = batch::build(&batch::plain_header(count), &records);
        let (base, outcome) = {
            let mut writing = self.writing.lock();
            self.roll(store, &mut writing)?;
            let base = writing.segment.end()?;
            batch::set_place(&mut built, base, writing.segment.id().epoch);
            let outcome =
                self.append_batch(&writing.segment, base.plus(i64::from(count)), built)?;
            (base, self.schedule(&mut writing, outcome)?)
        };
        if let Some(outcome) = outcome {
            wait(&outcome)?;
        }
        Ok(base.0.unsigned_abs())
    }

    /// Returns no outcome if no append ever waits for one. A failed flush then fails later appends.
    fn append_batch(
        &self,
        segment: &Arc<Segment>,
        end: Offset,
        batch: Vec<u8>,
    ) -> Result<Option<Outcome>, WalrusError> {
        let batch = Bytes::from(batch);
        let started = Instant::now();
        loop {
            let is_awaited = self.options.schedule != FsyncSchedule::NoFsync;
            let (sender, outcome) = is_awaited.then(|| mpsc::sync_channel(1)).unzip();
            let durable_end = Arc::clone(&self.durable_end);
            let done: Done = Box::new(move |result| {
                if result.is_ok() {
                    durable_end.fetch_max(end.0, Ordering::Release);
                }
                // The receiver is gone when the log was dropped before the flush.
                let _sent = sender.map(|sender| sender.send(result));
            });
            match segment.append(batch.clone(), done) {
                Ok(_end) => return Ok(outcome),
                Err(AppendError::Busy) if started.elapsed() < BUSY_WAIT_MAX => {
                    std::thread::sleep(Duration::from_millis(1));
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Returns the outcome if the schedule makes the append wait for it. Waits for earlier appends
    /// that are older than the schedule allows.
    fn schedule(
        &self,
        writing: &mut Writing,
        outcome: Option<Outcome>,
    ) -> Result<Option<Outcome>, WalrusError> {
        let FsyncSchedule::Milliseconds(ms) = self.options.schedule else { return Ok(outcome) };
        let age_max = Duration::from_millis(ms);
        if let Some(outcome) = outcome {
            writing.in_flight.push_back((Instant::now(), outcome));
        }
        while let Some((since, outcome)) = writing.in_flight.front() {
            match outcome.try_recv() {
                Ok(result) => {
                    result?;
                }
                Err(mpsc::TryRecvError::Empty) if since.elapsed() < age_max => break,
                Err(_) => wait(outcome)?,
            }
            writing.in_flight.pop_front();
        }
        Ok(None)
    }

    /// Seals the segment if it has reached its size, and begins the next one.
    fn roll(&self, store: &Store, writing: &mut Writing) -> Result<(), WalrusError> {
        let bytes = writing.segment.bytes()?;
        if bytes == 0 || bytes < self.options.segment_bytes {
            return Ok(());
        }
        let end = writing.segment.end()?;
        let id = writing.segment.id();
        writing.segment.seal(end)?;
        let next = SegmentId { base: end, epoch: id.epoch.next(), ..id };
        writing.segment = store.segment(next);
        self.chain.lock().push(next);
        Ok(())
    }

    /// Reads from the cursor on, up to `bytes_max` bytes and `entries_max` entries, but at least
    /// one.
    pub(super) fn read(
        &self,
        store: &Store,
        bytes_max: usize,
        entries_max: usize,
        checkpoint: bool,
    ) -> Result<Vec<Entry>, WalrusError> {
        let mut reading = self.reading.lock();
        let mut entries: Vec<Entry> = Vec::new();
        let mut bytes = 0;
        while entries.len() < entries_max {
            if reading.ahead.len() == entries.len() && !self.read_ahead(store, &mut reading)? {
                break;
            }
            let next = &reading.ahead[entries.len()];
            bytes += next.data.len();
            if bytes > bytes_max && !entries.is_empty() {
                break;
            }
            entries.push(next.clone());
        }
        if checkpoint && !entries.is_empty() {
            reading.ahead.drain(..entries.len());
            let read = i64::try_from(entries.len()).expect("they are in memory");
            reading.cursor = reading.cursor.plus(read);
            self.advanced(&mut reading, u32::try_from(entries.len()).unwrap_or(u32::MAX))?;
        }
        Ok(entries)
    }

    /// Reads the entries behind those in memory; returns false when there are none.
    fn read_ahead(&self, store: &Store, reading: &mut Reading) -> Result<bool, WalrusError> {
        let ahead = i64::try_from(reading.ahead.len()).expect("they are in memory");
        let from = reading.cursor.plus(ahead);
        let durable = Offset(self.durable_end.load(Ordering::Acquire));
        if from >= durable {
            return Ok(false);
        }
        let segment = {
            let chain = self.chain.lock();
            let after = chain.partition_point(|segment| segment.base <= from);
            store.segment(chain[after.saturating_sub(1)])
        };
        let chunk = segment.read(from, durable, READ_BYTES)?;
        for bytes in &chunk.bytes {
            for item in batch::batches(bytes) {
                let (header, batch) = item.expect("a read gives whole, checked batches");
                add_entries(&header, &bytes.slice_ref(batch), from, &mut reading.ahead)?;
            }
        }
        Ok(!chunk.bytes.is_empty())
    }

    /// Counts entries that were read, and saves the cursor when the consistency demands it.
    fn advanced(&self, reading: &mut Reading, entries: u32) -> Result<(), WalrusError> {
        reading.unsaved = reading.unsaved.saturating_add(entries);
        let due = match self.options.consistency {
            ReadConsistency::StrictlyAtOnce => 1,
            ReadConsistency::AtLeastOnce { persist_every } => persist_every.max(1),
        };
        if reading.unsaved < due {
            return Ok(());
        }
        let outcome = self.save_cursor(reading)?;
        if self.options.consistency == ReadConsistency::StrictlyAtOnce {
            wait(&outcome)?;
        }
        Ok(())
    }

    fn save_cursor(&self, reading: &mut Reading) -> Result<Outcome, WalrusError> {
        let (sender, outcome) = mpsc::sync_channel(1);
        let done: Done = Box::new(move |result| {
            // The receiver is gone when the consistency does not wait for the flush.
            let _sent = sender.send(result);
        });
        let cursor = Bytes::copy_from_slice(&reading.cursor.0.to_le_bytes());
        self.cursor_segment.write_state(cursor, done)?;
        reading.unsaved = 0;
        Ok(outcome)
    }

    /// Makes the cursor durable if entries were read since it was last saved.
    pub(super) fn save_cursor_if_moved(&self) -> Result<(), WalrusError> {
        let mut reading = self.reading.lock();
        if reading.unsaved > 0 {
            wait(&self.save_cursor(&mut reading)?)?;
        }
        Ok(())
    }

    pub(super) fn unread(&self) -> u64 {
        let durable = Offset(self.durable_end.load(Ordering::Acquire));
        durable.since(self.reading.lock().cursor)
    }

    /// Deletes segments that lie wholly in front of the cursor; the last one stays.
    pub(super) fn prune_read(&self, store: &Store) -> Result<usize, WalrusError> {
        let cursor = {
            let mut reading = self.reading.lock();
            // A segment ends where the next one begins.
            if self.chain.lock().get(1).is_none_or(|next| next.base > reading.cursor) {
                return Ok(0);
            }
            // Durable before a file goes: a restart must not look for entries that are deleted.
            wait(&self.save_cursor(&mut reading)?)?;
            reading.cursor
        };
        let pruned: Vec<SegmentId> = {
            let mut chain = self.chain.lock();
            let kept = chain.iter().skip(1).position(|next| next.base > cursor);
            let kept = kept.unwrap_or(chain.len() - 1);
            chain.drain(..kept).collect()
        };
        for id in &pruned {
            store.prune(*id)?;
        }
        Ok(pruned.len())
    }
}

fn wait(outcome: &Outcome) -> Result<(), WalrusError> {
    // The WAL reports every outcome, unless its thread panics.
    let result = outcome.recv().map_err(|_dropped| crate::store::segment::StoreFailed::Closed)?;
    result?;
    Ok(())
}

/// Adds the entries of a batch from offset `from` on.
fn add_entries(
    header: &BatchHeader,
    batch: &Bytes,
    from: Offset,
    entries: &mut VecDeque<Entry>,
) -> Result<(), WalrusError> {
    let foreign = || WalrusError::NotAnEntry(header.base_offset.0);
    let count = usize::try_from(header.record_count).map_err(|_negative| foreign())?;
    let values = record::decode(&batch.slice(HEADER_BYTES..), count).ok_or_else(foreign)?;
    let numbered = (header.base_offset.0..).zip(values);
    for (offset, data) in numbered.skip_while(|(offset, _)| *offset < from.0) {
        entries.push_back(Entry { offset: offset.unsigned_abs(), data });
    }
    Ok(())
}
