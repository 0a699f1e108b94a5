//! A node: a crash clears its memory, and its clock drifts.

use std::collections::{BTreeMap, VecDeque};

use walrus_controller::liveness::{LeaseTimes, NodeLease, PartitionLease};
use walrus_replication::{
    Fences, Gaps, PartitionLeader, ReplicaId, ReplicaSegment, Senders, UptimeMs, Writer,
};
use walrus_types::{BrokerEpoch, NodeId, Offset, SegmentId, batch::BatchHeader};

use crate::{
    controller::Controller,
    disk::Disk,
    election::Voter,
    message::{CopyOrder, Key},
    playbook::Shard,
    raft::Seg,
};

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
    /// It is no learner.
    pub(crate) votes: bool,
    pub(crate) rack: Option<String>,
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
            votes: true,
            rack: None,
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
