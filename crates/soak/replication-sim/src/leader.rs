//! The leader side of a node: carries out what `PartitionLeader` and `Senders` decide.

use std::collections::VecDeque;

use walrus_controller::{
    liveness::PartitionLease,
    placement::{self, LeaderPolicy, Occasion},
};
use walrus_metadata::{Command, Coverage, Reason, Roll, SealedAt};
use walrus_replication::{
    Accepted, Acks, Advance, Append, AppendFailure, AppendRefusal, Effect, Limits, PartitionLeader,
    Phase, Position, ProducerTable, Proposal, Refusal, ReplicaId, RollLimits, RollReason, Rolled,
    SenderLimits, Senders, SequenceError, Writer,
};
use walrus_types::{NodeId, Offset, TimestampMs, batch::BatchHeader};

use crate::{
    message::{Body, key},
    node::{Lead, Waiting},
    raft::Seg,
    world::{By, Event, World},
};

/// The window has room for three batches without records.
const LIMITS: SenderLimits =
    SenderLimits { window_bytes: 200, read_bytes_max: 130, lag_max_ms: 100, commit_idle_ms: 5 };
/// How often the leader of an idle partition contacts its followers to extend its lease.
const PROBE_MS: u64 = 200;
/// A proposal without an outcome is repeated after this time (M1).
const PROPOSE_AGAIN_MS: u64 = 200;

impl World {
    /// Node `at` leads a segment that was just opened.
    pub(crate) fn lead(&mut self, at: usize, seg: Seg, table: Option<ProducerTable>) {
        let record = self.raft.record(seg).unwrap();
        let open = &record.open;
        let base = record.open.base;
        // A leader that was not a replica of the previous segment fetches the table from one.
        let table = table.unwrap_or_else(|| self.truths[seg.part].table(base));
        // Encoded and decoded, as if it came from a file or from another node.
        let table = ProducerTable::decode(&table.encode()).unwrap();
        let roll = RollLimits { bytes: 0, entries: 0, age_ms: 0, interval_ms: 0, burst: 1 };
        let limits = Limits { min_insync: 1, roll };
        let me = self.member(at);
        let now = self.clock(at);
        let leader = PartitionLeader::open(me, open, Offset::ZERO, table, limits, now);
        let senders = Senders::open(me, open, base, LIMITS, now);
        let others = open.replicas.iter().filter(|member| **member != me);
        let lease = PartitionLease::open(open.write_quorum, others.map(|member| member.node));
        let parked = VecDeque::new();
        let proposed_at = None;
        let lead = Lead { leader, senders, lease, parked, proposed_at, probed_at: now };
        self.nodes[at].memory.leads.insert(seg.part, lead);
        self.connect_all(at, seg.part);
        self.update_live_replicas(at, seg.part);
    }

    /// The partitions that node `at` leads.
    pub(crate) fn led(&self, at: usize) -> Vec<usize> {
        self.nodes[at].memory.leads.keys().copied().collect()
    }

    /// The periodic work of a leader.
    pub(crate) fn tick(&mut self, at: usize) {
        if !self.nodes[at].listens() {
            return;
        }
        if self.rng.one_in(10) {
            self.pull(at);
        }
        for part in self.led(at) {
            self.tick_lead(at, part);
        }
        self.tick_groups(at);
        self.check_lease(at);
        self.check_reads(at);
    }

    fn tick_lead(&mut self, at: usize, part: usize) {
        let now = self.clock(at);
        let Some(lead) = self.nodes[at].memory.leads.get_mut(&part) else {
            return;
        };
        let mut out = Vec::new();
        lead.senders.tick(now, &mut out);
        if now.since(lead.probed_at) >= PROBE_MS {
            lead.probed_at = now;
            lead.senders.probe(now, &mut out);
        }
        let again = lead.proposed_at.is_none_or(|then| now.since(then) >= PROPOSE_AGAIN_MS);
        let proposal = if again { lead.leader.proposal() } else { None };
        let waits = lead.proposed_at.is_some();
        self.carry_out(at, part, out);
        if waits && !self.quiet && self.rng.one_in(50) {
            // An operator cancels a roll that takes too long.
            self.cancel_roll(at, part);
        }
        if let Some(proposal) = proposal {
            self.propose_roll(at, part, proposal);
        }
        self.append_parked(at, part);
        self.roll_without_quorum(at, part);
    }

    /// Whether the leader may write: it has a lease, or this world ignores leases.
    pub(crate) fn may_append(&self, at: usize, part: usize) -> bool {
        let memory = &self.nodes[at].memory;
        let now = self.clock(at);
        memory.leads.get(&part).is_some_and(|lead| {
            self.rules.ignores_leases || memory.lease.may_append(&lead.lease, now)
        })
    }

    /// Updates which replicas are alive according to the metadata.
    pub(crate) fn update_live_replicas(&mut self, at: usize, part: usize) {
        let memory = &mut self.nodes[at].memory;
        let Some(lead) = memory.leads.get_mut(&part) else {
            return;
        };
        let state = self.raft.at(memory.applied);
        for member in &self.raft.record(lead.seg(part)).unwrap().open.replicas {
            let serves = state
                .node(member.node)
                .is_some_and(|node| node.state.serves() && node.storage == member.storage);
            lead.leader.set_live(*member, serves);
        }
        self.roll_without_quorum(at, part);
    }

    /// A leader rolls when too many of its replicas are fenced for a commit (M5).
    fn roll_without_quorum(&mut self, at: usize, part: usize) {
        let lead = self.nodes[at].memory.leads.get(&part);
        if lead.is_some_and(|lead| {
            !lead.leader.has_quorum()
                && matches!(lead.leader.phase(), Phase::Open | Phase::Draining(_))
        }) {
            self.begin_roll(at, part, RollReason::QuorumLost);
        }
    }

    /// The connection to a follower was lost. The leader connects again as soon as possible.
    pub(crate) fn reset(&mut self, at: usize, to: NodeId) {
        self.net.waiting.remove(&(at, to));
        let mut members = Vec::new();
        for (part, lead) in &mut self.nodes[at].memory.leads {
            let record = self.raft.record(lead.seg(*part)).unwrap();
            if let Some(member) = record.open.replicas.iter().find(|member| member.node == to) {
                lead.senders.disconnected(*member);
                members.push((*part, *member));
            }
        }
        self.connect(at, to, &members);
    }

    pub(crate) fn connect_all(&mut self, at: usize, part: usize) {
        let seg = self.nodes[at].memory.leads[&part].seg(part);
        let me = self.nodes[at].id;
        let members = self.raft.record(seg).unwrap().open.replicas.clone();
        for member in members.into_iter().filter(|member| member.node != me) {
            self.connect(at, member.node, &[(part, member)]);
        }
    }

    /// Resets all connections of a leader.
    pub(crate) fn reset_all(&mut self, at: usize) {
        let members = |(part, lead): (&usize, &Lead)| {
            let members = &self.raft.record(lead.seg(*part)).unwrap().open.replicas;
            members.iter().map(|member| member.node)
        };
        let mut nodes: Vec<NodeId> = Vec::new();
        for node in self.nodes[at].memory.leads.iter().flat_map(members) {
            if !nodes.contains(&node) {
                nodes.push(node);
            }
        }
        for node in nodes {
            self.reset(at, node);
        }
    }

    /// Connects to a node. One connection carries the streams of all partitions that are led here.
    fn connect(&mut self, at: usize, to: NodeId, members: &[(usize, ReplicaId)]) {
        if members.is_empty() {
            return;
        }
        let there = self.slot_of(to).filter(|there| self.linked(at, *there));
        if there.is_none() {
            // One retry is enough for all partitions.
            if self.net.waiting.insert((at, to)) || self.playbook.is_none() {
                self.after(50, Event::Reset { at, to });
            }
            return;
        }
        let now = self.clock(at);
        for (part, member) in members {
            let mut out = Vec::new();
            if let Some(lead) = self.nodes[at].memory.leads.get_mut(part) {
                lead.senders.connected(*member, now, &mut out);
            }
            self.carry_out(at, *part, out);
        }
    }

    fn carry_out(&mut self, at: usize, part: usize, mut effects: Vec<Effect>) {
        while let Some(effect) = effects.pop() {
            let Some(lead) = self.nodes[at].memory.leads.get_mut(&part) else {
                return;
            };
            match effect {
                Effect::Send { to, stream } => {
                    let seg = lead.seg(part);
                    let end = lead.leader.cursors().log_end();
                    let all = self.nodes[at].disk.batches(seg, Offset::ZERO, end);
                    let last = all.last().copied();
                    self.send_append(at, part, to, stream, last);
                }
                Effect::ReadFromDisk { to, stream, from, bytes_max } => {
                    effects.extend(self.feed(at, part, to, stream, from, bytes_max));
                }
                Effect::Ask { to, stream } | Effect::SendHighWatermark { to, stream } => {
                    self.send_append(at, part, to, stream, None);
                }
                Effect::ReplicaGone(member) => lead.leader.set_live(member, false),
                Effect::Fenced => lead.leader.fenced(),
                Effect::Sealed => lead.leader.replica_sealed(),
            }
        }
    }

    fn feed(
        &mut self,
        at: usize,
        part: usize,
        member: ReplicaId,
        stream: u32,
        from: Offset,
        bytes_max: u64,
    ) -> Vec<Effect> {
        let fails = !self.quiet && self.rng.one_in(20);
        let now = self.clock(at);
        let node = &mut self.nodes[at];
        let lead = node.memory.leads.get_mut(&part).unwrap();
        if fails {
            lead.senders.not_sent(member, stream, now);
            return Vec::new();
        }
        let seg = lead.seg(part);
        let mut bytes = 0;
        let mut read: Vec<BatchHeader> = Vec::new();
        for batch in node.disk.batches(seg, from, lead.leader.cursors().log_end()) {
            let more = u64::try_from(batch.batch_bytes).unwrap();
            if !read.is_empty() && bytes + more > bytes_max {
                break;
            }
            bytes += more;
            read.push(*batch);
        }
        let end = read.last().expect("a member is fed what is there").end();
        let mut effects = Vec::new();
        if lead.senders.read(member, stream, end, bytes, now, &mut effects) {
            for batch in read {
                self.send_append(at, part, member, stream, Some(batch));
            }
        }
        effects
    }

    fn send_append(
        &mut self,
        at: usize,
        part: usize,
        member: ReplicaId,
        stream: u32,
        batch: Option<BatchHeader>,
    ) {
        let memory = &self.nodes[at].memory;
        let leader = &memory.leads[&part].leader;
        let append = Append {
            from: memory.writer,
            storage: member.storage,
            epoch: leader.epoch(),
            prev_end: batch.map_or(Offset::ZERO, |batch| batch.base_offset),
            high_watermark: leader.cursors().high_watermark(),
            stream,
            sent_at: self.clock(at),
        };
        self.send(at, member.node, Body::Append { part, append, batch });
    }

    /// The leader of a segment receives the position of a follower.
    pub(crate) fn answered(
        &mut self,
        at: usize,
        part: usize,
        from: ReplicaId,
        position: &Position,
    ) {
        let now = self.clock(at);
        let memory = &mut self.nodes[at].memory;
        let Some(lead) = memory.leads.get_mut(&part) else {
            return;
        };
        let mut out = Vec::new();
        lead.senders.answered(from, position, now, &mut out);
        if position.epoch == lead.leader.epoch() {
            memory.lease.append_answered(from.node, position.sent_at);
        }
        let advance = lead.leader.acked(position.epoch, from, position.durable);
        self.advance(at, part, advance);
        self.carry_out(at, part, out);
    }

    pub(crate) fn refused(
        &mut self,
        at: usize,
        seg: Seg,
        from: NodeId,
        stream: u32,
        refusal: &Refusal,
    ) {
        let now = self.clock(at);
        if let Some(lead) = self.nodes[at].memory.leads.get_mut(&seg.part)
            && lead.leader.epoch() == seg.epoch
        {
            let mut out = Vec::new();
            lead.senders.refused(from, stream, refusal, now, &mut out);
            self.carry_out(at, seg.part, out);
        }
    }

    pub(crate) fn advance(&mut self, at: usize, part: usize, advance: Advance) {
        if let Some(commit) = advance.high_watermark {
            let lead = self.nodes[at].memory.leads.get_mut(&part).unwrap();
            lead.senders.committed(commit);
            let record = self.raft.record(lead.seg(part)).unwrap();
            self.truths[part].committed(&self.nodes, record, commit);
            self.answer_waiting(at, part);
        }
        if let Some(proposal) = advance.propose {
            self.propose_roll(at, part, proposal);
        }
    }

    /// Appends a batch of a client.
    pub(crate) fn request(&mut self, at: usize, part: usize, batch: BatchHeader) {
        let now = self.clock(at);
        let memory = &mut self.nodes[at].memory;
        if let Some(why) = memory.gaps.follows_refused(part, &batch, now) {
            return self.client_refused(&batch, &why);
        }
        let lead = memory.leads.get_mut(&part).unwrap();
        let answer = lead.leader.append(&batch, Acks::All, now);
        self.judged(at, part, batch, answer);
    }

    fn judged(
        &mut self,
        at: usize,
        part: usize,
        batch: BatchHeader,
        answer: Result<Accepted, AppendRefusal>,
    ) {
        let memory = &mut self.nodes[at].memory;
        let lead = memory.leads.get_mut(&part).unwrap();
        let seg = lead.seg(part);
        match answer {
            Ok(Accepted::Fresh { base, end }) => {
                if memory.log_failed {
                    lead.leader.retract(base);
                    lead.leader.log_failed();
                    let why = AppendFailure::Storage("the log failed".into());
                    return self.refuse(at, part, &batch, &why);
                }
                // The store is busy. Without a record of gaps this must not happen to the first batch of
                // a producer: the second one would then count as the first one of a producer that has
                // expired, as in Kafka (KIP-360).
                let may = self.rules.pipelines || batch.base_sequence.0 > 0;
                if !self.quiet && may && self.rng.one_in(30) {
                    lead.leader.retract(base);
                    return self.refuse(at, part, &batch, &AppendFailure::Busy);
                }
                memory.waiting.push(Waiting { seg, key: key(&batch), base, end });
                let epoch = seg.epoch;
                self.wrote(at, part, BatchHeader { base_offset: base, epoch, ..batch });
            }
            Ok(Accepted::Duplicate { base, end, .. }) => {
                self.counts.duplicates += 1;
                memory.waiting.push(Waiting { seg, key: key(&batch), base, end });
                self.answer_waiting(at, part);
            }
            Ok(Accepted::Parked) => lead.parked.push_back(batch),
            Err(AppendRefusal::Sequence(SequenceError::DuplicateOld { .. })) => {
                let there = self.truths[part].is_visible(key(&batch));
                assert!(there, "{batch:?} was refused as an old duplicate, but is not in the log");
                self.client_is_done(key(&batch), None);
            }
            Err(AppendRefusal::Fenced(_)) if memory.log_failed => {
                // The partition is closed. Batches that are being written may be stored.
                self.refuse(at, part, &batch, &AppendFailure::Storage("the log failed".into()));
            }
            Err(
                refusal @ (AppendRefusal::Fenced(_)
                | AppendRefusal::Sequence(_)
                | AppendRefusal::NotFirst),
            ) => {
                self.refuse(at, part, &batch, &refusal.into());
            }
            Err(refusal) => panic!("refused: {refusal}"),
        }
    }

    /// The leader has stored a new batch.
    fn wrote(&mut self, at: usize, part: usize, batch: BatchHeader) {
        self.truths[part].wrote(batch);
        let now = self.clock(at);
        let node = &mut self.nodes[at];
        node.disk.store(part, batch);
        let mut out = Vec::new();
        let bytes = u64::try_from(batch.batch_bytes).unwrap();
        let lead = node.memory.leads.get_mut(&part).unwrap();
        lead.senders.appended(batch.end(), bytes, now, &mut out);
        self.carry_out(at, part, out);
    }

    fn answer_waiting(&mut self, at: usize, part: usize) {
        let memory = &mut self.nodes[at].memory;
        let commit = memory.leads[&part].leader.cursors().high_watermark();
        let is_done = |waiting: &mut Waiting| waiting.seg.part == part && waiting.end <= commit;
        let done: Vec<Waiting> = memory.waiting.extract_if(.., is_done).collect();
        self.acknowledge(at, &done);
    }

    pub(crate) fn acknowledge(&mut self, at: usize, done: &[Waiting]) {
        for waiting in done {
            self.groups_committed(at, waiting.key);
            self.truths[waiting.seg.part].acked(waiting.key, waiting.base);
            self.counts.acked += 1;
            self.client_is_done(waiting.key, Some(waiting.base));
        }
    }

    pub(crate) fn append_parked(&mut self, at: usize, part: usize) {
        let now = self.clock(at);
        let next =
            |world: &mut Self| world.nodes[at].memory.leads.get_mut(&part)?.parked.pop_front();
        while let Some(batch) = next(self) {
            let memory = &mut self.nodes[at].memory;
            let lead = memory.leads.get_mut(&part).unwrap();
            if let Some(why) = memory.gaps.follows_refused(part, &batch, now) {
                lead.leader.parked_gone();
                self.client_refused(&batch, &why);
                continue;
            }
            let answer = lead.leader.append_parked(&batch, Acks::All, now);
            if answer == Ok(Accepted::Parked) {
                lead.parked.push_front(batch);
                return;
            }
            self.judged(at, part, batch, answer);
        }
    }

    pub(crate) fn begin_roll(&mut self, at: usize, part: usize, reason: RollReason) {
        let now = self.clock(at);
        if let Some(lead) = self.nodes[at].memory.leads.get_mut(&part)
            && let Ok(Some(proposal)) = lead.leader.begin_roll(reason, now)
        {
            self.propose_roll(at, part, proposal);
        }
    }

    pub(crate) fn cancel_roll(&mut self, at: usize, part: usize) {
        if let Some(lead) = self.nodes[at].memory.leads.get_mut(&part)
            && lead.leader.cancel_roll()
        {
            self.append_parked(at, part);
        }
    }

    fn propose_roll(&mut self, at: usize, part: usize, proposal: Proposal) {
        let Proposal { expected, end, bytes, max_timestamp, reason } = proposal;
        let now = self.clock(at);
        let lead = self.nodes[at].memory.leads.get_mut(&part).unwrap();
        lead.proposed_at = Some(now);
        lead.lease.proposed(now);
        let seg = Seg { part, epoch: expected };
        let Ok(next) = self.place(at, seg, Occasion::Planned(reason), &[]) else {
            return;
        };
        let reason = match reason {
            RollReason::QuorumLost => Reason::QuorumLost,
            RollReason::Damage => Reason::Damage,
            _ => Reason::Operator,
        };
        let roll = Roll {
            partition: self.raft.chains[part].id,
            expected,
            sealed: SealedAt { end, bytes, max_timestamp },
            coverage: Coverage::Quorum,
            next,
            reason,
            at: TimestampMs(i64::try_from(self.now).unwrap()),
        };
        self.propose(at, By::Leader, Command::Roll(vec![roll]));
    }

    /// The placement of a segment's successor, as node `at` knows the cluster.
    pub(crate) fn place(
        &mut self,
        at: usize,
        seg: Seg,
        occasion: Occasion,
        short: &[NodeId],
    ) -> Result<walrus_metadata::Placement, placement::Refusal> {
        let nodes = self.view(at);
        let record = self.raft.record(seg).unwrap();
        let chain = &self.raft.chains[seg.part];
        let known = self.raft.at(self.nodes[at].memory.applied);
        let assigned = known.assigned(known.partition(chain.id).unwrap());
        let assigned: Vec<NodeId> = assigned.iter().map(|member| member.node).collect();
        let home = known.home(known.partition(chain.id).unwrap());
        let policies = [LeaderPolicy::LeastLoaded, LeaderPolicy::Rotate, LeaderPolicy::Keep];
        let policy = match &self.playbook {
            Some(playbook) if playbook.moves.contains(&seg.part) => LeaderPolicy::Rotate,
            Some(_) => LeaderPolicy::LeastLoaded,
            None => policies[self.rng.index(3)],
        };
        let request = placement::Request {
            partition: chain.id.partition,
            target: chain.target,
            min_insync: chain.min_insync,
            previous: Some(placement::Previous {
                replicas: &record.open.replicas,
                leader: record.writer.node,
                short,
                home: &home,
            }),
            policy,
            occasion,
            salt: 1,
            assigned: &assigned,
            leader_racks: &[],
        };
        let placed = placement::place(&nodes, &request)?;
        let Writer { node, broker_epoch } = placed.leader;
        Ok(walrus_metadata::Placement {
            leader: walrus_metadata::Leader { node, broker_epoch },
            replicas: placed.replicas.clone(),
            write_quorum: u8::try_from(placed.write_quorum).unwrap(),
        })
    }

    /// Seals at `end` the segment that node `at` leads. Returns the producer table for the
    /// successor, unless this node leads it too.
    pub(crate) fn lead_sealed(
        &mut self,
        at: usize,
        seg: Seg,
        end: Offset,
    ) -> Option<ProducerTable> {
        let me = self.member(at);
        let now = self.clock(at);
        let node = &mut self.nodes[at];
        let mut lead = node.memory.leads.remove(&seg.part).unwrap();
        let next = self.raft.record(seg.next()).unwrap();
        let mine = next.writer == node.memory.writer && !node.memory.lease.is_fenced();
        let log_end = lead.leader.cursors().log_end();
        match lead.leader.sealed(end, mine.then_some(&next.open), now) {
            Rolled::Stopped => {
                node.disk.cut(seg, end);
                self.counts.cuts += u64::from(end < log_end);
                self.leader_stopped(at, Some(seg.part));
                Some(lead.leader.producers().clone())
            }
            Rolled::Leads { carry } => {
                assert_eq!(carry, end..log_end);
                let carried = node.disk.batches(seg, end, log_end).to_vec();
                node.disk.cut(seg, end);
                lead.senders = Senders::open(me, &next.open, log_end, LIMITS, now);
                let others = next.open.replicas.iter().filter(|member| **member != me);
                let w = next.open.write_quorum;
                lead.lease = PartitionLease::open(w, others.map(|member| member.node));
                lead.proposed_at = None;
                for batch in carried {
                    let batch = BatchHeader { epoch: seg.next().epoch, ..batch };
                    self.counts.carried += 1;
                    self.truths[seg.part].wrote(batch);
                    node.disk.store(seg.part, batch);
                }
                node.memory.leads.insert(seg.part, lead);
                self.connect_all(at, seg.part);
                None
            }
        }
    }
}
