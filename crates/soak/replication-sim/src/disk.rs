//! The disk of a node: it keeps what was flushed. With an [`Engine`] the real storage engine decides
//! when that is, and what a crash leaves.

use std::collections::{BTreeMap, VecDeque};

use walrus_replication::{Fences, OnDisk, ProducerTable, Writer};
use walrus_types::{Offset, StorageId, TimestampMs, batch::BatchHeader};

use crate::{
    engine::{Ending, Engine, Recovered},
    raft::Seg,
};

/// A write that is not flushed yet, in the order of the WAL.
pub(crate) enum Write {
    Batch {
        seg: Seg,
        end: Offset,
    },
    Fence(Writer),
    /// The producer table beside a sealed segment.
    State {
        seg: Seg,
        table: Vec<u8>,
    },
}

struct Log {
    batches: Vec<BatchHeader>,
    durable: Offset,
    /// All batches below this offset were compared with the committed ones.
    checked: Offset,
}

impl Log {
    fn between(&self, from: Offset, upto: Offset) -> &[BatchHeader] {
        let first = self.batches.partition_point(|batch| batch.base_offset < from);
        let end = self.batches.partition_point(|batch| batch.end() <= upto);
        self.batches.get(first..end).unwrap_or_default()
    }
}

pub(crate) struct Disk {
    pub(crate) storage: StorageId,
    /// The fences that were flushed.
    pub(crate) fences: Fences,
    pub(crate) states: BTreeMap<Seg, Vec<u8>>,
    logs: BTreeMap<Seg, Log>,
    queue: VecDeque<Write>,
    /// Since when a flush hangs. A flush starts only if there is something to write.
    pub(crate) hangs_since: Option<u64>,
    pub(crate) engine: Option<Box<Engine>>,
}

impl Disk {
    pub(crate) fn new(storage: StorageId) -> Self {
        Self {
            storage,
            fences: Fences::default(),
            states: BTreeMap::new(),
            logs: BTreeMap::new(),
            queue: VecDeque::new(),
            hangs_since: None,
            engine: None,
        }
    }

    pub(crate) fn store(&mut self, part: usize, batch: BatchHeader) {
        let seg = Seg { part, epoch: batch.epoch };
        let end = batch.end();
        let base = batch.base_offset;
        let new = || Log { batches: Vec::new(), durable: base, checked: base };
        let log = self.logs.entry(seg).or_insert_with(new);
        let follows = log.batches.last().is_none_or(|last| last.end() == batch.base_offset);
        assert!(follows, "a log has no gaps");
        log.batches.push(batch);
        self.queue.push_back(Write::Batch { seg, end });
        if let Some(engine) = &mut self.engine {
            engine.append(seg, &batch);
        }
    }

    pub(crate) fn store_fence(&mut self, writer: Writer) {
        self.queue.push_back(Write::Fence(writer));
        if let Some(engine) = &mut self.engine {
            engine.fence(writer);
        }
    }

    /// Writes the producer table of a segment that is sealed and complete.
    pub(crate) fn store_table(&mut self, seg: Seg, table: &ProducerTable) {
        let end = table.end();
        let table = table.encode();
        if let Some(engine) = &mut self.engine {
            engine.finish(seg, end, &table);
        }
        self.queue.push_back(Write::State { seg, table });
    }

    /// The number of writes that are not flushed.
    pub(crate) fn unflushed(&self) -> usize {
        self.queue.len()
    }

    /// Flushes the oldest write. After a failed flush none is flushed any more.
    pub(crate) fn flush_next(&mut self) -> Option<Write> {
        let write = self.queue.pop_front()?;
        self.engine.as_mut().is_none_or(|engine| engine.flush_next()).then_some(write)
    }

    /// The batches of a segment in `[from, upto)`, flushed or not.
    pub(crate) fn batches(&self, seg: Seg, from: Offset, upto: Offset) -> &[BatchHeader] {
        self.logs.get(&seg).map(|log| log.between(from, upto)).unwrap_or_default()
    }

    /// The batches of a segment below `upto` that this has not returned before, unless they were
    /// cut off.
    pub(crate) fn unchecked(&mut self, seg: Seg, upto: Offset) -> &[BatchHeader] {
        let Some(log) = self.logs.get_mut(&seg) else { return &[] };
        let from = log.checked;
        log.checked = from.max(upto);
        log.between(from, upto)
    }

    pub(crate) fn durable(&self, seg: Seg) -> Offset {
        self.logs.get(&seg).map_or(Offset::ZERO, |log| log.durable)
    }

    pub(crate) fn flushed(&mut self, seg: Seg, end: Offset) {
        if let Some(log) = self.logs.get_mut(&seg) {
            let there = log.batches.last().map_or(log.durable, BatchHeader::end);
            log.durable = log.durable.max(end.min(there));
        }
    }

    pub(crate) fn cut(&mut self, seg: Seg, end: Offset) {
        if let Some(log) = self.logs.get_mut(&seg) {
            if let Some(engine) = &mut self.engine
                && log.batches.last().is_some_and(|last| last.end() > end)
            {
                engine.truncate(seg, end);
            }
            log.batches.retain(|batch| batch.end() <= end);
            log.durable = log.durable.min(end);
            log.checked = log.checked.min(end);
        }
    }

    /// Loses what was not flushed. An engine may recover a part of it.
    pub(crate) fn crash(&mut self) {
        self.restart(Ending::PowerCut);
    }

    /// The process ends after it has flushed everything.
    pub(crate) fn close(&mut self) {
        if self.engine.is_some() {
            self.restart(Ending::Clean);
        }
    }

    /// Cuts the power, and checks everything that the engine has ever flushed.
    pub(crate) fn check_engine(&mut self) {
        if let Some(engine) = &mut self.engine {
            engine.read_all_next();
            self.crash();
        }
    }

    fn restart(&mut self, ending: Ending) {
        self.queue.clear();
        self.hangs_since = None;
        for log in self.logs.values_mut() {
            log.batches.retain(|batch| batch.end() <= log.durable);
            log.checked = log.checked.min(log.durable);
        }
        let Some(engine) = &mut self.engine else { return };
        let recovered = engine.restart(ending);
        for writer in self.fences.records() {
            assert!(engine.fences().covers(writer), "the storage engine lost a fence: {writer:?}");
        }
        self.fences = engine.fences().clone();
        for Recovered { seg, batches, table } in recovered {
            let flushed = self.states.remove(&seg);
            assert!(
                table.is_some() || flushed.is_none(),
                "the storage engine lost a state: {seg:?}"
            );
            self.states.extend(table.map(|table| (seg, table)));
            let Some(log) = self.logs.get_mut(&seg) else { continue };
            for (at, flushed) in log.batches.iter().enumerate() {
                let found = batches.get(at);
                let is_kept = found == Some(flushed);
                assert!(
                    is_kept,
                    "the storage engine lost {flushed:?} of {seg:?}; it has {found:?}"
                );
            }
            log.durable = batches.last().map_or(log.durable, BatchHeader::end);
            log.batches = batches;
        }
    }

    pub(crate) fn on_disk(&self, seg: Seg, base: Offset) -> OnDisk {
        let mut has = OnDisk::nothing(base);
        for batch in self.batches(seg, base, Offset(i64::MAX)) {
            has.end = batch.end();
            has.bytes += u64::try_from(batch.batch_bytes).unwrap();
            has.max_timestamp = TimestampMs(has.max_timestamp.0.max(batch.max_timestamp.0));
        }
        has
    }
}
