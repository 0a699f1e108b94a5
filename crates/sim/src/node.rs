//! A node: its disk keeps what was flushed, a crash clears its memory, and its clock drifts.

use std::collections::{BTreeMap, VecDeque};

use walrus_controller::liveness::{LeaseTimes, NodeLease, PartitionLease};
use walrus_replication::{
    Fences, Gaps, OnDisk, PartitionLeader, ReplicaId, ReplicaSegment, Senders, UptimeMs, Writer,
};
use walrus_types::{
    BrokerEpoch, NodeId, Offset, SegmentId, StorageId, TimestampMs, batch::BatchHeader,
};

use crate::{
    controller::Controller,
    election::Voter,
    message::{CopyOrder, Key},
    playbook::Shard,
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
    pub(crate) queue: VecDeque<Write>,
    /// Since when a flush hangs. A flush starts only if there is something to write.
    pub(crate) hangs_since: Option<u64>,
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
        }
    }

    pub(crate) fn store(&mut self, part: usize, batch: BatchHeader) {
        let (seg, end) = (Seg { part, epoch: batch.epoch }, batch.end());
        let base = batch.base_offset;
        let new = || Log { batches: Vec::new(), durable: base, checked: base };
        let log = self.logs.entry(seg).or_insert_with(new);
        let follows = log.batches.last().is_none_or(|last| last.end() == batch.base_offset);
        assert!(follows, "a log has no gaps");
        log.batches.push(batch);
        self.queue.push_back(Write::Batch { seg, end });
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
            log.batches.retain(|batch| batch.end() <= end);
            log.durable = log.durable.min(end);
            log.checked = log.checked.min(end);
        }
    }

    /// Loses everything that was not flushed.
    pub(crate) fn crash(&mut self) {
        self.queue.clear();
        self.hangs_since = None;
        for log in self.logs.values_mut() {
            log.batches.retain(|batch| batch.end() <= log.durable);
            log.checked = log.checked.min(log.durable);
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

/// A producer that waits until its batch is committed.
pub(crate) struct Waiting {
    pub(crate) seg: Seg,
    pub(crate) key: Key,
    pub(crate) base: Offset,
    pub(crate) end: Offset,
}

pub(crate) struct Lead {
    pub(crate) leader: PartitionLeader,
    pub(crate) senders: Senders,
    pub(crate) lease: PartitionLease,
    pub(crate) parked: VecDeque<BatchHeader>,
    /// By the leader's clock.
    pub(crate) proposed_at: Option<UptimeMs>,
    pub(crate) probed_at: UptimeMs,
}

impl Lead {
    pub(crate) fn seg(&self, part: usize) -> Seg {
        Seg { part, epoch: self.leader.epoch() }
    }
}

/// A controller that waits for the response to a fence request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PendingFence {
    pub(crate) controller: (usize, u64),
    pub(crate) writer: Writer,
    pub(crate) segments: Vec<SegmentId>,
}

pub(crate) struct Memory {
    pub(crate) writer: Writer,
    pub(crate) lease: NodeLease,
    pub(crate) fences: Fences,
    pub(crate) replicas: BTreeMap<Seg, ReplicaSegment>,
    /// The partitions that this node leads.
    pub(crate) leads: BTreeMap<usize, Lead>,
    pub(crate) waiting: Vec<Waiting>,
    /// The number of metadata commands that are applied here.
    pub(crate) applied: usize,
    pub(crate) pending_fences: Vec<PendingFence>,
    pub(crate) orders: Vec<CopyOrder>,
    pub(crate) controller: Option<Controller>,
    /// The node is fenced and will restart with a new broker epoch.
    pub(crate) ends: bool,
    /// Batches that were refused a moment ago.
    pub(crate) gaps: Gaps<usize>,
    /// A flush failed, so nothing is written any more.
    pub(crate) log_failed: bool,
    /// The consumer groups, if this node is their coordinator.
    pub(crate) groups: Option<Box<Shard>>,
}

impl Memory {
    pub(crate) fn new(writer: Writer, disk: &Disk) -> Self {
        Self {
            writer,
            lease: NodeLease::new(LeaseTimes::default()),
            fences: Fences::restore(disk.fences.records()),
            replicas: BTreeMap::new(),
            leads: BTreeMap::new(),
            waiting: Vec::new(),
            applied: 0,
            pending_fences: Vec::new(),
            orders: Vec::new(),
            controller: None,
            ends: false,
            gaps: Gaps::default(),
            log_failed: false,
            groups: None,
        }
    }
}

/// The state of a node's process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Process {
    Down,
    /// A member of the Raft quorum, but not registered yet.
    Starting,
    /// It has an empty disk and its old node id, so the metadata refuses it. It responds for a disk
    /// that is lost.
    Refused,
    Up,
}

pub(crate) struct Node {
    pub(crate) id: NodeId,
    pub(crate) process: Process,
    /// The process is stopped until then.
    pub(crate) paused_until: u64,
    /// Flushes hang until then.
    pub(crate) disk_stuck: Option<u64>,
    /// The node applies no new metadata until then.
    pub(crate) behind_until: u64,
    /// The process does not start again before then.
    pub(crate) down_until: u64,
    /// The least duration of a flush, and until when this applies.
    pub(crate) slow_flush: (u64, u64),
    /// How many milliseconds its clock advances per second.
    pub(crate) rate: u64,
    pub(crate) disk: Disk,
    pub(crate) memory: Memory,
    pub(crate) voter: Voter,
}

impl Node {
    pub(crate) fn new(id: NodeId, disk: Disk, rate: u64) -> Self {
        let writer = Writer { node: id, broker_epoch: BrokerEpoch(1) };
        let memory = Memory::new(writer, &disk);
        let process = Process::Up;
        Self {
            id,
            process,
            paused_until: 0,
            disk_stuck: None,
            behind_until: 0,
            down_until: 0,
            slow_flush: (0, 0),
            rate,
            disk,
            memory,
            voter: Voter::default(),
        }
    }

    /// This node with the disk that it has.
    pub(crate) fn member(&self) -> ReplicaId {
        ReplicaId { node: self.id, storage: self.disk.storage }
    }

    /// The batches of a partition from an offset on that this node would return to a consumer.
    pub(crate) fn readable(&self, part: usize, from: Offset) -> Vec<BatchHeader> {
        let memory = &self.memory;
        let replicas = memory.replicas.range(Seg::all(part));
        let replicas = replicas.map(|(seg, replica)| (*seg, replica.readable_end()));
        let lead = memory.leads.get(&part).into_iter();
        let lead = lead.map(|lead| (lead.seg(part), lead.leader.cursors().high_watermark()));
        for (seg, end) in replicas.chain(lead) {
            let batches = self.disk.batches(seg, from, end).to_vec();
            if batches.first().is_some_and(|first| first.base_offset == from) {
                return batches;
            }
        }
        Vec::new()
    }

    /// The age of the oldest unfinished flush.
    pub(crate) fn flush_age(&self, now: u64) -> u64 {
        self.disk.hangs_since.map_or(0, |since| now - since)
    }

    pub(crate) fn is_up(&self) -> bool {
        self.process == Process::Up
    }

    /// Whether the node accepts connections from other nodes.
    pub(crate) fn listens(&self) -> bool {
        matches!(self.process, Process::Refused | Process::Up)
    }

    pub(crate) fn runs(&self, now: u64) -> bool {
        self.process != Process::Down && self.paused_until <= now
    }
}
