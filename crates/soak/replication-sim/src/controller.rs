//! The controller of a node: carries out what `Watch` and `ForcedSeal` decide. Several nodes may
//! consider themselves the controller. Each acts on the metadata that its node has applied.

mod state;

use std::collections::BTreeMap;

use walrus_controller::{
    liveness::{self, Answer, Heartbeat, LeaseTimes, Watch},
    placement::{self, Availability, Occasion},
    seal::{Effect, ForcedSeal, Outcome, Report, SealDecision},
};
use walrus_metadata::{Command, Coverage, Fence, Reason, Reply, Roll, RollRefusal, SealedAt};
use walrus_replication::{Held, ReplicaId, Writer};
use walrus_types::{NodeId, SegmentId, TimestampMs};

pub(crate) use self::state::Controller;
use crate::{
    election::QUORUM_AGE_MAX_MS,
    message::{Body, CopyOrder},
    raft::{Record, Seg},
    world::{By, World},
};

/// A controller has extended its last lease this long before another one replaces it.
const SILENT_BEFORE_MS: u64 = 250;

impl World {
    pub(crate) fn become_controller(&mut self, at: usize, before: Option<usize>) {
        let watch = Watch::take_over(LeaseTimes::default(), self.clock(at));
        let watch = match before {
            Some(before) => watch.after(self.nodes[before].id, SILENT_BEFORE_MS),
            None => watch,
        };
        let term = self.term;
        let quorum_at = self.now;
        let seals = BTreeMap::new();
        let decided_at = BTreeMap::new();
        let controller = Controller { term, quorum_at, watch, seals, decided_at };
        self.nodes[at].memory.controller = Some(controller);
        self.control(at);
    }

    /// The periodic work of a controller.
    pub(crate) fn control(&mut self, at: usize) {
        let newest = self.term;
        let deposed =
            !self.rules.votes && self.reaches_raft(at) && (self.quiet || self.rng.one_in(3));
        let now = self.clock(at);
        let up = self.nodes[at].is_up();
        let memory = &mut self.nodes[at].memory;
        let applied = memory.applied;
        memory.controller.take_if(|controller| !up || deposed && controller.term < newest);
        let Some(controller) = &mut memory.controller else {
            return;
        };
        let state = self.raft.at(applied);
        for (id, node) in state.nodes() {
            controller.watch.registered(*id, node.broker_epoch, now);
            if node.state == walrus_metadata::NodeState::Fenced {
                controller.watch.fenced(*id, node.broker_epoch, now);
            }
        }
        // Like the broker: a controller without a majority fences no node.
        let is_heard = !self.rules.votes || self.now <= controller.quorum_at + QUORUM_AGE_MAX_MS;
        let mut fences = if is_heard { controller.watch.tick(now) } else { Vec::new() };
        if let Some(stuck) = controller.watch.stuck_disk(now)
            && is_heard
        {
            let spares = |record: &Record| {
                let members = record.open.replicas.iter().map(|member| member.node);
                stuck.spares(members, record.open.write_quorum)
            };
            if self.raft.opened(applied).all(spares) {
                fences.extend(controller.watch.condemn(&stuck, now));
            }
        }
        let mut todo = Vec::new();
        for (writer, seal) in &mut controller.seals {
            // The metadata shows that these segments are sealed.
            let sealed = self.raft.sealed_of(applied, *writer);
            let over: Vec<_> = sealed.map(|old| (old.id(), Outcome::OtherEpoch)).collect();
            todo.push((*writer, seal.proposed(&over, now)));
            todo.push((*writer, seal.tick(now)));
        }
        for (writer, orphans) in self.raft.orphans(applied) {
            let effects = match controller.seals.get_mut(&writer) {
                Some(seal) => seal.add(orphans, now),
                None => {
                    let (seal, effects) = ForcedSeal::begin(writer, orphans, now);
                    controller.seals.insert(writer, seal);
                    effects
                }
            };
            todo.push((writer, effects));
        }
        for fence in fences {
            if self.rules.votes {
                self.check_silent(&fence);
            }
            self.check_disk_fence(applied, &fence);
            self.propose_fence(at, fence);
        }
        for (writer, effects) in todo {
            self.seal_on(at, writer, effects);
        }
    }

    fn propose_fence(&mut self, at: usize, fence: liveness::Fence) {
        let liveness::Fence { node, broker_epoch, .. } = fence;
        let at_ms = TimestampMs(i64::try_from(self.now).unwrap());
        let command = Command::Fence(Fence { node, broker_epoch, at: at_ms });
        self.propose(at, By::Operator, command);
    }

    fn seal_on(&mut self, at: usize, fenced: Writer, effects: Vec<Effect>) {
        for effect in effects {
            let memory = &mut self.nodes[at].memory;
            let Some(controller) = &mut memory.controller else {
                return;
            };
            let me = (at, controller.term);
            match effect {
                Effect::AskFence { node, segments } => {
                    let index = memory.applied;
                    let body = Body::Fence { controller: me, writer: fenced, index, segments };
                    self.send(at, node, body);
                }
                Effect::CopySuffix { segment, from_member, to_member, to, .. } => {
                    let order = CopyOrder { controller: me, fenced, segment, upto: to };
                    self.send(at, to_member.node, Body::Order { order, from: from_member });
                }
                Effect::ProposeRolls(decisions) => {
                    for decision in decisions {
                        self.propose_seal(at, fenced, decision);
                    }
                }
                Effect::Blocked(_) => {}
                Effect::Done => {
                    controller.seals.remove(&fenced);
                }
            }
        }
    }

    fn propose_seal(&mut self, at: usize, fenced: Writer, decision: SealDecision) {
        let SealDecision { segment, end, bytes, max_timestamp, .. } = decision;
        let holders = decision.holders.clone();
        assert_eq!(decision.may_lack_from, None, "nothing is sealed by hand here");
        let coverage = if decision.short { Coverage::Narrow(holders) } else { Coverage::Quorum };
        let seg = self.raft.seg(&segment);
        let members = &self.raft.record(seg).unwrap().open.replicas;
        let lacks = members.iter().filter(|member| !decision.holders.contains(member));
        let short: Vec<NodeId> = lacks.map(|member| member.node).collect();
        let controller = self.nodes[at].memory.controller.as_mut().unwrap();
        let decided_at = *controller.decided_at.entry(segment).or_insert(self.now);
        let by = By::Controller { term: controller.term, fenced, segment, decided_at };
        let Ok(next) = self.place(at, seg, Occasion::Forced, &short) else {
            self.seal_outcome(at, fenced, segment, Outcome::Refused);
            return;
        };
        let roll = Roll {
            partition: segment.partition,
            expected: segment.epoch,
            sealed: SealedAt { end, bytes, max_timestamp },
            coverage,
            next,
            reason: Reason::Failover,
            at: TimestampMs(i64::try_from(self.now).unwrap()),
        };
        self.propose(at, by, Command::Roll(vec![roll]));
    }

    /// Handles the outcome of a proposal; `None` if it is unknown.
    pub(crate) fn seal_answered(
        &mut self,
        at: usize,
        term: u64,
        fenced: Writer,
        segment: SegmentId,
        reply: Option<&Reply>,
    ) {
        let controller = self.nodes[at].memory.controller.as_ref();
        if controller.is_none_or(|controller| controller.term != term) {
            return;
        }
        let outcome = match reply {
            Some(Reply::Rolled(each)) => match &each[0] {
                Ok(_) => Outcome::Sealed,
                Err(RollRefusal::OtherEpoch { .. }) => Outcome::OtherEpoch,
                Err(RollRefusal::Placement(_)) => Outcome::Refused,
                Err(refusal) => panic!("a seal was refused: {refusal}"),
            },
            _ => Outcome::Unknown,
        };
        self.seal_outcome(at, fenced, segment, outcome);
    }

    fn seal_outcome(&mut self, at: usize, fenced: Writer, segment: SegmentId, outcome: Outcome) {
        let now = self.clock(at);
        self.with_seal(at, fenced, |seal| seal.proposed(&[(segment, outcome)], now));
    }

    fn with_seal(
        &mut self,
        at: usize,
        fenced: Writer,
        act: impl FnOnce(&mut ForcedSeal) -> Vec<Effect>,
    ) {
        let controller = self.nodes[at].memory.controller.as_mut();
        if let Some(seal) = controller.and_then(|controller| controller.seals.get_mut(&fenced)) {
            let effects = act(seal);
            self.seal_on(at, fenced, effects);
        }
    }

    pub(crate) fn fence_answered(
        &mut self,
        at: usize,
        term: u64,
        fenced: Writer,
        from: NodeId,
        reports: &[(SegmentId, Report)],
    ) {
        let now = self.clock(at);
        let controller = self.nodes[at].memory.controller.as_ref();
        if controller.is_some_and(|controller| controller.term == term) {
            self.with_seal(at, fenced, |seal| seal.answered(from, reports, now));
        }
    }

    pub(crate) fn copied(
        &mut self,
        at: usize,
        order: &CopyOrder,
        from: NodeId,
        held: Option<Held>,
    ) {
        let now = self.clock(at);
        let controller = self.nodes[at].memory.controller.as_ref();
        if controller.is_some_and(|controller| controller.term == order.controller.1) {
            let segment = order.segment;
            self.with_seal(at, order.fenced, |seal| seal.copied(segment, from, held, now));
        }
    }

    /// A node sends its heartbeat.
    pub(crate) fn beat(&mut self, at: usize) {
        let node = &self.nodes[at];
        let heard = node.voter.heard.map(|(leader, _)| leader);
        let raft_leader = if self.rules.votes { heard } else { self.raft_leader };
        let Some(raft_leader) = raft_leader else { return };
        if !node.is_up() {
            return;
        }
        let beat = Heartbeat {
            broker_epoch: node.memory.writer.broker_epoch,
            applied: u64::try_from(node.memory.applied).unwrap(),
            flush_age_ms: node.flush_age(self.now),
            ..Heartbeat::default()
        };
        let to = self.nodes[raft_leader].id;
        let sent = self.clock(at);
        self.send(at, to, Body::Heartbeat { beat, sent });
    }

    /// A controller receives a heartbeat. A deposed one ignores it, because it checks its quorum
    /// first.
    pub(crate) fn receive_heartbeat(
        &mut self,
        at: usize,
        from: usize,
        beat: Heartbeat,
        sent: walrus_replication::UptimeMs,
    ) {
        let now = self.clock(at);
        let newest = self.term;
        let sure = self.reaches_raft(at);
        let Some(controller) = &mut self.nodes[at].memory.controller else {
            return;
        };
        let leads = if self.rules.votes {
            self.now <= controller.quorum_at + QUORUM_AGE_MAX_MS
        } else {
            controller.term == newest && sure
        };
        if !leads {
            return;
        }
        let node = self.nodes[from].id;
        let writer = Writer { node, broker_epoch: beat.broker_epoch };
        let controller = self.nodes[at].memory.controller.as_mut().unwrap();
        let answer = controller.watch.heartbeat(node, beat, now);
        let term = controller.term;
        self.send(at, node, Body::BeatAnswer { term, sent, writer, answer });
    }

    pub(crate) fn beat_answered(
        &mut self,
        at: usize,
        term: u64,
        sent: walrus_replication::UptimeMs,
        writer: Writer,
        answer: Answer,
    ) {
        if self.nodes[at].memory.writer != writer {
            return;
        }
        match answer {
            Answer::Extended => {
                let now = self.clock(at);
                self.nodes[at].memory.lease.heartbeat_answered(term, sent, now);
            }
            Answer::Fenced => self.restart_fenced(at),
            Answer::Withheld => {}
        }
    }

    /// The controller's connection to a process was reset and a new one was refused.
    pub(crate) fn process_gone(&mut self, writer: Writer) {
        let Some(at) = self.raft_leader.filter(|at| self.nodes[*at].runs(self.now)) else {
            return;
        };
        let now = self.clock(at);
        if let Some(controller) = &mut self.nodes[at].memory.controller
            && let Some(fence) =
                controller.watch.process_gone(writer.node, writer.broker_epoch, now)
        {
            self.propose_fence(at, fence);
        }
    }

    /// The cluster as a node knows it when it places a segment.
    pub(crate) fn view(&self, at: usize) -> placement::Nodes {
        let memory = &self.nodes[at].memory;
        let state = self.raft.at(memory.applied);
        let now = self.clock(at);
        let watch = memory.controller.as_ref().map(|controller| &controller.watch);
        let seen = |(id, node): (&NodeId, &std::sync::Arc<walrus_metadata::Node>)| {
            let availability = match node.state {
                walrus_metadata::NodeState::Active => Availability::Active,
                walrus_metadata::NodeState::Draining => Availability::Draining,
                walrus_metadata::NodeState::Fenced => Availability::Fenced,
                walrus_metadata::NodeState::Removed => Availability::Removed,
            };
            placement::Node {
                id: *id,
                storage: node.storage,
                broker_epoch: node.broker_epoch,
                availability,
                rack: node.rack.clone(),
                may_take_leases: watch.is_none_or(|watch| watch.may_take_leases(*id, now)),
                silent_ms: watch.and_then(|watch| watch.silent_ms(*id, now)),
                leases: state.leases_of(*id),
                ..placement::Node::default()
            }
        };
        state.nodes().iter().map(seen).collect()
    }

    /// The replicas that must have a sealed segment.
    pub(crate) fn must_have(&self, seg: Seg) -> Vec<ReplicaId> {
        let state = self.raft.newest().partition(self.raft.chains[seg.part].id).unwrap();
        let sealed = state.sealed().iter().find(|(key, _)| key.epoch == seg.epoch);
        sealed.map_or_else(Vec::new, |(_, sealed)| sealed.replicas.to_vec())
    }
}
