//! The real storage engine under a simulated node, on a simulated disk.
//!
//! Every write of the node goes to the engine. It counts as flushed when the engine has reported
//! that, and after a restart the node has what the engine recovers.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::{Buf as _, BufMut as _, Bytes};
use uuid::Uuid;
use walrus_replication::{Fences, Writer};
use walrus_storage::{
    disk::{SimDisk, SimFaults},
    segment::{AppendError, CutError, Segment, StateError},
    store::{ControlError, Store, StoreConfig, StoreDriver},
    wal::{Done, WalConfig, WalStep},
};
use walrus_types::{
    BrokerEpoch, NodeId, Offset, PartitionIndex, SegmentId, TopicId, TopicPartition,
    batch::{self, BatchHeader, HEADER_BYTES},
    chance::Chance,
};

use crate::raft::Seg;

/// The key of the control record with all fences.
const FENCES: u32 = 0;
/// An engine that finishes no write after this many checkpoints hangs.
const CHECKPOINTS_MAX: u32 = 100;
const READ_BYTES: usize = 1 << 20;

/// How a process ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ending {
    /// The engine is closed.
    Clean,
    /// Sectors that were not flushed are lost, kept or torn.
    PowerCut,
}

/// What the engine has of a segment after a restart.
pub(crate) struct Recovered {
    pub(crate) seg: Seg,
    pub(crate) batches: Vec<BatchHeader>,
    pub(crate) table: Option<Vec<u8>>,
}

pub(crate) struct Engine {
    disk: SimDisk,
    /// `None` only during a restart.
    running: Option<(Store, StoreDriver)>,
    /// Apart from the world's, so that the engine's steps do not change the times of faults.
    chance: Chance,
    /// Writes since the start: those that the engine has made durable, and those of them that the
    /// node knows of.
    durable: Arc<AtomicU64>,
    reported: u64,
    /// Durable or not.
    fences: Fences,
    ids: BTreeMap<Seg, SegmentId>,
    /// The segments that the next restart reads.
    changed: BTreeSet<Seg>,
}

impl Engine {
    /// On an empty disk.
    pub(crate) fn new(seed: u64) -> Self {
        let disk = SimDisk::new(seed);
        Self {
            running: Some(open(&disk)),
            disk,
            chance: Chance::seeded(!seed),
            durable: Arc::default(),
            reported: 0,
            fences: Fences::default(),
            ids: BTreeMap::new(),
            changed: BTreeSet::new(),
        }
    }

    pub(crate) fn append(&mut self, seg: Seg, header: &BatchHeader) {
        let segment = self.segment(seg, header.base_offset);
        let batch = bytes_of(header);
        self.submit(|engine| match segment.append(batch.clone(), engine.done()) {
            Err(AppendError::Busy) => Ok(false),
            other => other.map(|_end| true),
        });
    }

    pub(crate) fn fence(&mut self, writer: Writer) {
        self.fences.fence(writer);
        let mut record = Vec::new();
        for Writer { node, broker_epoch } in self.fences.records() {
            record.put_i32(node.0);
            record.put_u64(broker_epoch.0);
        }
        let record = Bytes::from(record);
        self.submit(|engine| {
            match engine.store().put_control(FENCES, record.clone(), engine.done()) {
                Err(ControlError::Busy) => Ok(false),
                other => other.map(|()| true),
            }
        });
    }

    /// Removes the batches from `end` on. A crash may undo that.
    pub(crate) fn truncate(&mut self, seg: Seg, end: Offset) {
        let segment = self.segment(seg, end);
        self.submit(|_| is_cut(segment.truncate(end, Box::new(|_durable| {}))));
    }

    /// Seals a complete segment, and writes its producer table beside it.
    pub(crate) fn finish(&mut self, seg: Seg, end: Offset, table: &[u8]) {
        let segment = self.segment(seg, end);
        let table = Bytes::copy_from_slice(table);
        self.submit(|_| is_cut(segment.seal(end)));
        self.submit(|engine| match segment.write_state(table.clone(), engine.done()) {
            Err(StateError::Busy) => Ok(false),
            other => other.map(|()| true),
        });
    }

    /// Runs the engine until the oldest write that was not reported is durable. Returns `false` if
    /// the engine has failed instead.
    pub(crate) fn flush_next(&mut self) -> bool {
        let mut checkpoints = 0;
        while self.durable.load(Ordering::Relaxed) == self.reported {
            if self.has_failed() {
                return false;
            }
            if !self.driver().step_wal() {
                checkpoints += 1;
                assert!(checkpoints < CHECKPOINTS_MAX, "the storage engine finishes no write");
                self.checkpoint();
            }
        }
        self.reported += 1;
        let background_work = match self.chance.below(200) {
            0 => self.driver().begin_checkpoint(),
            1..4 => self.driver().finish_checkpoint(),
            4..8 => self.driver().flush(),
            8 => self.driver().sweep(),
            _ => Ok(()),
        };
        // An error is not lost: the engine stops, and the next write finds that.
        drop(background_work);
        true
    }

    /// Every flush fails from now on.
    pub(crate) fn fail(&self) {
        self.disk.set_faults(SimFaults { sync_fails: 1.0, ..SimFaults::default() });
    }

    /// Ends the engine and opens it again. Returns the segments that changed since the last restart.
    pub(crate) fn restart(&mut self, ending: Ending) -> Vec<Recovered> {
        if ending == Ending::PowerCut && self.chance.one_in(2) {
            self.driver().take_wal(WalStep::Begin);
        }
        let (store, driver) = self.running.take().unwrap();
        // An engine that has failed cannot be closed.
        if ending == Ending::PowerCut || driver.close(store).is_err() {
            self.disk = self.disk.power_cut();
        }
        self.disk.set_faults(SimFaults::default());
        self.running = Some(open(&self.disk));
        self.durable = Arc::default();
        self.reported = 0;
        let mut record = self.store().control(FENCES).unwrap_or_default();
        self.fences = Fences::restore(std::iter::from_fn(|| {
            let node = NodeId(record.try_get_i32().ok()?);
            Some(Writer { node, broker_epoch: BrokerEpoch(record.get_u64()) })
        }));
        std::mem::take(&mut self.changed).into_iter().map(|seg| self.read(seg)).collect()
    }

    /// The next restart reads all segments.
    pub(crate) fn read_all_next(&mut self) {
        self.changed.extend(self.ids.keys());
    }

    /// After a restart, the fences that were recovered.
    pub(crate) const fn fences(&self) -> &Fences {
        &self.fences
    }

    fn read(&self, seg: Seg) -> Recovered {
        let segment = self.store().segment(self.ids[&seg]);
        let mut batches = Vec::new();
        let mut from = segment.id().base;
        let end = segment.end().unwrap();
        while from < end {
            let chunk = segment.read(from, end, READ_BYTES).unwrap();
            assert!(chunk.next > from, "the storage engine returns nothing at {from} of {seg:?}");
            for found in chunk.bytes.iter().flat_map(|bytes| batch::batches(bytes)) {
                let (header, bytes) = found.unwrap();
                let crc = (&bytes[HEADER_BYTES..]).get_u32();
                let header = BatchHeader { batch_bytes: HEADER_BYTES, crc, ..header };
                assert!(bytes_of(&header) == bytes, "the storage engine changed {header:?}");
                batches.push(header);
            }
            from = chunk.next;
        }
        let table = segment.read_state().unwrap().map(Vec::from);
        Recovered { seg, batches, table }
    }

    /// Repeats a write while it returns `false` for a busy engine. One that has failed takes nothing.
    fn submit<E: std::fmt::Display>(&mut self, write: impl Fn(&Self) -> Result<bool, E>) {
        for _ in 0..CHECKPOINTS_MAX {
            match write(self) {
                Ok(true) => return,
                Ok(false) => {
                    while self.driver().step_wal() {}
                    self.checkpoint();
                }
                Err(why) => assert!(self.has_failed(), "the storage engine refuses a write: {why}"),
            }
            if self.has_failed() {
                return;
            }
        }
        panic!("the storage engine stays busy");
    }

    fn checkpoint(&mut self) {
        let ended =
            self.driver().begin_checkpoint().and_then(|()| self.driver().finish_checkpoint());
        assert!(ended.is_ok() || self.has_failed(), "a checkpoint failed and the engine did not");
    }

    fn done(&self) -> Done {
        let durable = Arc::clone(&self.durable);
        Box::new(move |result| {
            durable.fetch_add(u64::from(result.is_ok()), Ordering::Relaxed);
        })
    }

    /// A segment that is about to change. If it is new, it begins at `base`.
    fn segment(&mut self, seg: Seg, base: Offset) -> Arc<Segment> {
        let partition = PartitionIndex(i32::try_from(seg.part).unwrap());
        let partition = TopicPartition { topic: TopicId(Uuid::from_u128(1)), partition };
        let id = *self.ids.entry(seg).or_insert(SegmentId::original(partition, base, seg.epoch));
        self.changed.insert(seg);
        self.store().segment(id)
    }

    fn has_failed(&self) -> bool {
        self.store().failed().is_some()
    }

    fn store(&self) -> &Store {
        &self.running.as_ref().unwrap().0
    }

    fn driver(&mut self) -> &mut StoreDriver {
        &mut self.running.as_mut().unwrap().1
    }
}

fn is_cut<T>(result: Result<T, CutError>) -> Result<bool, CutError> {
    match result {
        Err(CutError::Busy) => Ok(false),
        other => other.map(|_extent| true),
    }
}

/// Opens an engine so small that its log wraps around every few seconds.
fn open(disk: &SimDisk) -> (Store, StoreDriver) {
    let config = StoreConfig {
        wal: WalConfig { file_bytes: 128 << 10, group_bytes_max: 16 << 10, ..WalConfig::small() },
        tail_bytes_max: 256 << 10,
        checkpoint_bytes: 64 << 10,
        index_interval_bytes: 1 << 10,
        open_files_max: 8,
        ..StoreConfig::default()
    };
    let opened = Store::open_inline(Arc::new(disk.clone()), Path::new("/data"), config);
    let (store, driver, opened) = opened.unwrap();
    let is_whole = opened.damage.is_empty() && opened.wal.damage.is_empty();
    assert!(is_whole, "the storage engine finds damage without a cause: {opened:?}");
    (store, driver)
}

/// A batch whose records follow from its header. Most are small; some span several sectors. They begin
/// with the header's `crc`, in which a simulated client has the number of its connection.
fn bytes_of(header: &BatchHeader) -> Bytes {
    let mut chance = Chance::seeded(header.base_offset.0.cast_unsigned());
    let longest = if chance.one_in(50) { 3_000 } else { 40 };
    let mut records = header.crc.to_be_bytes().to_vec();
    records.put_bytes(chance.draw().to_le_bytes()[0], chance.index(longest));
    batch::build(header, &records).into()
}
