//! The follower side of a node: carries out what `ReplicaSegment` and `Fences` decide.

use walrus_controller::seal::Report;
use walrus_replication::{
    Append, FenceAnswer, FenceEffect, Flushed, Held, NoAnswer, ProducerTable, Refusal, ReplicaId,
    ReplicaSegment, Sealing, Taken, Writer,
};
use walrus_types::{Offset, SegmentId, StorageId, batch::BatchHeader};

use crate::{
    disk::{Disk, Write},
    message::{Body, CopyOrder},
    node::{Node, PendingFence},
    raft::Seg,
    world::World,
};

/// The number of copy orders that a node keeps. The oldest ones are dropped.
const ORDERS_MAX: usize = 8;

impl World {
    /// A follower receives a message of the leader.
    pub(crate) fn append(
        &mut self,
        at: usize,
        part: usize,
        append: &Append,
        batch: Option<BatchHeader>,
    ) {
        let me = self.member(at);
        let full = !self.quiet && self.rng.one_in(40);
        let seg = Seg { part, epoch: append.epoch };
        let Node { disk, memory, .. } = &mut self.nodes[at];
        let applied = u64::try_from(memory.applied).unwrap();
        let known =
            usize::try_from(append.epoch.0).unwrap() <= self.raft.known(part, memory.applied);
        let answer = match (memory.replicas.get_mut(&seg), batch) {
            (None, _) if known => Err(Refusal::NotReplica),
            (None, _) => Err(Refusal::of_unknown(append, &memory.fences, applied)),
            (Some(replica), None) => replica.ask(append, &memory.fences, applied).map(Taken::Known),
            (Some(replica), Some(batch)) => {
                match replica.append(append, &batch, &memory.fences, applied) {
                    Ok(Taken::Store { .. }) if full => {
                        replica.retract();
                        Err(Refusal::Busy)
                    }
                    Ok(Taken::Store { end }) => {
                        self.truths[part].stored(&batch);
                        disk.store(part, batch);
                        Ok(Taken::Store { end })
                    }
                    answer => answer,
                }
            }
        };
        let from = me;
        let stream = append.stream;
        let body = match answer {
            Ok(Taken::Store { .. }) => return,
            Ok(Taken::Known(position)) => Body::Position { part, from, position },
            Err(refusal) => Body::Refused { from: from.node, seg, stream, refusal },
        };
        self.send(at, append.from.node, body);
    }

    /// A controller requests a fence, and the state of the segments that the fenced broker epoch
    /// leads.
    pub(crate) fn fence(
        &mut self,
        at: usize,
        controller: (usize, u64),
        writer: Writer,
        segments: Vec<SegmentId>,
    ) {
        let applied = self.nodes[at].memory.applied;
        assert!(!self.raft.may_lead(applied, writer), "{writer:?} is to be fenced and is not");
        if self.nodes[at].memory.writer == writer {
            self.restart_fenced(at);
        }
        let memory = &mut self.nodes[at].memory;
        if memory.fences.fence(writer) == FenceEffect::FlushThenAnswer {
            self.nodes[at].disk.store_fence(writer);
        }
        let fence = PendingFence { controller, writer, segments };
        let all = &mut self.nodes[at].memory.pending_fences;
        if !all.contains(&fence) {
            all.push(fence);
        }
        self.answer_fences(at);
    }

    /// The node has learned that its broker epoch is fenced: it stops leading, and the process
    /// restarts.
    pub(crate) fn restart_fenced(&mut self, at: usize) {
        let memory = &mut self.nodes[at].memory;
        memory.lease.mark_fenced();
        let writer = memory.writer;
        if !memory.leads.is_empty() {
            self.step_down(at);
        }
        if self.nodes[at].is_up() && !self.nodes[at].memory.ends {
            self.nodes[at].memory.ends = true;
            let ms = self.rng.between(1, 300);
            self.after(ms, crate::world::Event::End(at, writer));
        }
    }

    pub(crate) fn step_down(&mut self, at: usize) {
        let memory = &mut self.nodes[at].memory;
        let writer = memory.writer;
        for (part, mut lead) in std::mem::take(&mut memory.leads) {
            lead.leader.fenced();
            let seg = lead.seg(part);
            memory.replicas.insert(seg, lead.leader.into_follower(writer));
        }
        self.leader_stopped(at, None);
    }

    /// Responds to fence requests as soon as every fence and everything before it is on disk (M7).
    pub(crate) fn answer_fences(&mut self, at: usize) {
        for fence in std::mem::take(&mut self.nodes[at].memory.pending_fences) {
            let memory = &self.nodes[at].memory;
            let raft = &self.raft;
            let report = |id: &SegmentId| match memory.replicas.get(&raft.seg(id)) {
                Some(replica) if replica.writer() == fence.writer => {
                    Ok((*id, Report::from(replica.answer_fence(&memory.fences)?)))
                }
                Some(_) | None => Ok((*id, Report::NoReplica)),
            };
            let reports: Result<Vec<_>, NoAnswer> = fence.segments.iter().map(report).collect();
            match reports {
                Ok(reports) => {
                    let (slot, term) = fence.controller;
                    let to = self.nodes[slot].id;
                    let from = self.nodes[at].id;
                    let body = Body::FenceAnswer { term, fenced: fence.writer, from, reports };
                    self.send(at, to, body);
                }
                Err(_not_yet) => self.nodes[at].memory.pending_fences.push(fence),
            }
        }
    }

    /// A controller orders this node to copy what it lacks from another replica.
    pub(crate) fn ordered(&mut self, at: usize, order: CopyOrder, from: ReplicaId) {
        let to = self.member(at);
        let seg = self.raft.seg(&order.segment);
        let memory = &mut self.nodes[at].memory;
        let Some(replica) = memory.replicas.get(&seg) else {
            self.copy_ended(at, order, None);
            return;
        };
        let lacks = replica.end();
        if memory.orders.len() == ORDERS_MAX {
            memory.orders.remove(0);
        }
        memory.orders.push(order);
        if self.slot_of(from.node).is_none() {
            self.nodes[at].memory.orders.pop();
            self.copy_ended(at, order, None);
            return;
        }
        let from = from.node;
        let upto = order.upto;
        let order = Some(order);
        self.send(at, from, Body::Read { seg, from: lacks, upto, to, order });
        self.settle_orders(at);
    }

    fn copy_ended(&mut self, at: usize, order: CopyOrder, held: Option<Held>) {
        let from = self.nodes[at].id;
        let to = self.nodes[order.controller.0].id;
        self.send(at, to, Body::Copied { order, from, held });
    }

    /// Another replica requests durable batches.
    pub(crate) fn read(
        &mut self,
        at: usize,
        seg: Seg,
        from: Offset,
        upto: Offset,
        to: ReplicaId,
        order: Option<CopyOrder>,
    ) {
        let disk = &self.nodes[at].disk;
        let durable = disk.durable(seg).min(upto);
        let batches = disk.batches(seg, from, durable).to_vec();
        let storage = to.storage;
        self.send(at, to.node, Body::Copy { seg, storage, batches, upto, order });
    }

    pub(crate) fn take_copy(
        &mut self,
        at: usize,
        seg: Seg,
        storage: StorageId,
        batches: Vec<BatchHeader>,
        upto: Offset,
        order: Option<CopyOrder>,
    ) {
        let mut refused = batches.is_empty();
        for batch in batches {
            let Node { disk, memory, .. } = &mut self.nodes[at];
            let Some(replica) = memory.replicas.get_mut(&seg) else {
                return;
            };
            match replica.copy(storage, &batch, upto, &memory.fences) {
                Ok(Taken::Store { .. }) => {
                    let pulled = replica.sealed_end().is_some();
                    self.truths[seg.part].stored(&batch);
                    disk.store(seg.part, batch);
                    if pulled {
                        self.counts.pulls += 1;
                    } else {
                        self.counts.copies += 1;
                    }
                }
                Ok(Taken::Known(_)) => {}
                Err(_) => refused = true,
            }
        }
        if refused && let Some(order) = order {
            self.nodes[at].memory.orders.retain(|other| *other != order);
            self.copy_ended(at, order, None);
        }
        self.settle_orders(at);
    }

    /// Reports copies to the controller after they are on disk.
    fn settle_orders(&mut self, at: usize) {
        for order in std::mem::take(&mut self.nodes[at].memory.orders) {
            let seg = self.raft.seg(&order.segment);
            let memory = &mut self.nodes[at].memory;
            let Some(replica) = memory.replicas.get(&seg) else {
                continue;
            };
            if replica.sealed_end().is_some() {
                continue;
            }
            match replica.answer_fence(&memory.fences) {
                Ok(FenceAnswer::Held(held)) if held.end >= order.upto => {
                    self.copy_ended(at, order, Some(held));
                }
                _ => memory.orders.push(order),
            }
        }
    }

    /// A replica that lacks the end of a sealed segment requests the rest from another one (L3).
    pub(crate) fn pull(&mut self, at: usize) {
        let me = self.member(at);
        let short = |(seg, replica): &(&Seg, &ReplicaSegment)| {
            replica.sealed_end().is_some_and(|end| replica.end() < end)
                && self.raft.record(**seg).unwrap().open.replicas.contains(&me)
        };
        let Some((seg, replica)) = self.nodes[at].memory.replicas.iter().find(short) else {
            return;
        };
        let seg = *seg;
        let from = replica.end();
        let upto = replica.sealed_end().unwrap();
        let source = self.nodes[self.rng.index(self.nodes.len())].id;
        self.send(at, source, Body::Read { seg, from, upto, to: me, order: None });
    }

    /// Flushes a random part of the WAL.
    pub(crate) fn flush(&mut self, at: usize) {
        let node = &mut self.nodes[at];
        node.disk_stuck = node.disk_stuck.filter(|until| *until > self.now);
        if !node.listens() {
            return;
        }
        if node.disk_stuck.is_some() {
            if node.disk.unflushed() > 0 {
                node.disk.hangs_since.get_or_insert(self.now);
            }
            return;
        }
        let (slow_ms, until) = node.slow_flush;
        if until > self.now && node.disk.unflushed() > 0 {
            let since = *node.disk.hangs_since.get_or_insert(self.now);
            if self.now < since + slow_ms {
                return;
            }
        }
        node.disk.hangs_since = None;
        let writes = self.rng.index(self.nodes[at].disk.unflushed() + 1);
        for _ in 0..writes {
            self.flush_one(at);
        }
        self.answer_fences(at);
        self.settle_orders(at);
    }

    /// Flushes everything before the process ends.
    pub(crate) fn flush_and_close(&mut self, at: usize) {
        while self.nodes[at].disk.unflushed() > 0 {
            self.flush_one(at);
        }
        self.nodes[at].disk.close();
    }

    pub(crate) fn flush_one(&mut self, at: usize) {
        let from = self.member(at);
        let Node { disk, memory, .. } = &mut self.nodes[at];
        match disk.flush_next() {
            None => {}
            Some(Write::Fence(writer)) => {
                disk.fences.fence(writer);
                disk.fences.durable(writer);
                memory.fences.durable(writer);
            }
            Some(Write::State { seg, table }) => {
                disk.states.insert(seg, table);
            }
            Some(Write::Batch { seg, end }) => {
                disk.flushed(seg, end);
                let part = seg.part;
                if let Some(replica) = memory.replicas.get_mut(&seg) {
                    let Flushed { answer, finish } = replica.flushed(end);
                    let to = replica.writer().node;
                    if finish.is_some() {
                        self.finish(at, seg);
                    }
                    if let Some(position) = answer {
                        self.send(at, to, Body::Position { part, from, position });
                    }
                } else if let Some(lead) = memory.leads.get_mut(&part) {
                    let advance = lead.leader.flushed(seg.epoch, end);
                    self.advance(at, part, advance);
                }
            }
        }
    }

    /// A sealed segment is complete: its producer table is written beside it. If the next segment
    /// was opened before that, it gets the table now.
    pub(crate) fn finish(&mut self, at: usize, seg: Seg) {
        let Node { disk, memory, .. } = &mut self.nodes[at];
        let Some(table) = memory.replicas[&seg].producers().cloned() else {
            return;
        };
        disk.store_table(seg, &table);
        if let Some(next) = memory.replicas.get_mut(&seg.next())
            && next.producers().is_none()
        {
            let table = fed(table, disk, seg.next(), next.end());
            next.learn_producers(table).unwrap();
        }
    }

    /// Opens a segment that the node has learned about. `table` is the producer table at its base,
    /// if it is known.
    pub(crate) fn opened(&mut self, at: usize, seg: Seg, table: Option<ProducerTable>) {
        let me = self.member(at);
        let record = self.raft.record(seg).unwrap();
        let Node { disk, memory, .. } = &mut self.nodes[at];
        if memory.leads.contains_key(&seg.part) {
            return; // it went on
        }
        if record.writer == memory.writer && !memory.lease.is_fenced() {
            self.lead(at, seg, table);
            return;
        }
        let base = record.open.base;
        let Some(named) = record.open.replicas.iter().find(|member| member.node == me.node) else {
            return;
        };
        let has = disk.on_disk(seg, base);
        let table = if named.storage == me.storage { table } else { None };
        let table = table.map(|table| fed(table, disk, seg, has.end));
        let replica = ReplicaSegment::open(me, record.writer, &record.open, has, table);
        memory.replicas.insert(seg, replica);
    }

    /// Seals a segment at `end`. Returns the producer table at the end if the segment is complete.
    pub(crate) fn seal_replica(
        &mut self,
        at: usize,
        seg: Seg,
        end: Offset,
    ) -> Option<ProducerTable> {
        let Node { disk, memory, .. } = &mut self.nodes[at];
        let replica = memory.replicas.get_mut(&seg)?;
        let Sealing { cut, pull: _, finish } = replica.sealed(end);
        let table = if replica.end() == end { replica.producers().cloned() } else { None };
        if let Some(cut) = cut {
            disk.cut(seg, cut);
            self.counts.cuts += 1;
        }
        if finish.is_some() {
            self.finish(at, seg);
        }
        table
    }
}

/// Adds the batches of a segment to a table of everything before it.
fn fed(mut table: ProducerTable, disk: &Disk, seg: Seg, upto: Offset) -> ProducerTable {
    let base = table.end();
    for batch in disk.batches(seg, base, upto) {
        table.appended(batch);
    }
    table
}
