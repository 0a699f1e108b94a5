//! The world: its state, and the order of its events.

use std::collections::BTreeMap;

use walrus_controller::liveness::LeaseTimes;
use walrus_metadata::{Command, Reply};
use walrus_replication::{ReplicaId, UptimeMs, Writer};
use walrus_types::{NodeId, Offset, SegmentId, chance::Chance};

use crate::{
    client::{Client, Consumer},
    counts::Counts,
    disk::Disk,
    first::First,
    invariants::Truth,
    message::Body,
    network::Network,
    node::{Node, Waiting},
    playbook::{PlaybookEvent, PlaybookState},
    raft::{Raft, Seg, storage},
    rules::Rules,
    trace::{Steps, Trace},
};

/// How long faults occur.
const FAULTS_MS: u64 = 20_000;

/// The proposer of a command.
#[derive(Debug, Clone)]
pub(crate) enum By {
    Leader,
    Controller { term: u64, fenced: Writer, segment: SegmentId, decided_at: u64 },
    Operator,
}

#[derive(Debug, Clone)]
pub(crate) struct Proposed {
    pub(crate) slot: usize,
    pub(crate) writer: Writer,
    pub(crate) by: By,
    pub(crate) command: Command,
    pub(crate) at: u64,
}

#[derive(Debug, Clone)]
pub(crate) enum Event {
    Deliver {
        from: usize,
        to: NodeId,
        sent: u64,
        body: Body,
    },
    /// The periodic work of a node.
    Tick(usize),
    Flush(usize),
    Heartbeat(usize),
    Control(usize),
    Follow(usize),
    /// A process starts.
    Start(usize),
    /// A fenced process ends.
    End(usize, Writer),
    /// A process whose log failed ends.
    LogGone(usize, Writer),
    Produce(usize),
    Consume,
    PlannedRoll,
    Fault,
    Elect,
    Apply(Box<Proposed>),
    /// The outcome of a proposal; `None` if it is unknown.
    Answer(Box<Proposed>, Option<Reply>),
    /// A leader's connection to a follower was lost.
    Reset {
        at: usize,
        to: NodeId,
    },
    /// A connection was reset and the next one refused.
    ProcessGone(Writer),
    /// An event of a playbook.
    Playbook(PlaybookEvent),
}

pub(crate) struct World {
    pub(crate) rng: Chance,
    pub(crate) now: u64,
    pub(crate) rules: Rules,
    pub(crate) raft: Raft,
    pub(crate) nodes: Vec<Node>,
    pub(crate) clients: Vec<Client>,
    pub(crate) consumers: Vec<Consumer>,
    /// What really happened, by partition.
    pub(crate) truths: Vec<Truth>,
    pub(crate) counts: Counts,
    /// Producers send nothing new.
    pub(crate) healing: bool,
    /// There are no random faults.
    pub(crate) quiet: bool,
    pub(crate) net: Network,
    pub(crate) trace: Trace,
    /// The Raft leader, which is also the controller.
    pub(crate) raft_leader: Option<usize>,
    pub(crate) term: u64,
    pub(crate) raft_leader_missed: u32,
    /// When a disk was last lost.
    pub(crate) lost_at: u64,
    /// A disk was lost while a segment was being sealed with records that no other disk had.
    pub(crate) hole: bool,
    /// The state of a playbook.
    pub(crate) playbook: Option<Box<PlaybookState>>,
    events: BTreeMap<(u64, u64), Event>,
    events_total: u64,
    disks: u64,
}

impl World {
    pub(crate) fn of(first: First, rng: Chance, steps: Steps) -> Self {
        let First { rules, nodes, topics, clients, consumers, playbook } = first;
        let members: Vec<_> = nodes.iter().map(|node| (node.member(), node.rack.clone())).collect();
        let raft = Raft::new(&members, &topics);
        let mut world = Self {
            truths: raft.chains.iter().map(|_| Truth::default()).collect(),
            raft,
            rng,
            now: 1,
            rules,
            disks: u64::try_from(nodes.len()).unwrap(),
            nodes,
            clients,
            consumers,
            counts: Counts::default(),
            healing: false,
            quiet: playbook.is_some(),
            net: Network::default(),
            trace: Trace::new(steps),
            raft_leader: None,
            term: 0,
            raft_leader_missed: u32::MAX,
            lost_at: 0,
            hole: false,
            playbook,
            events: BTreeMap::new(),
            events_total: 0,
        };
        world.choose_voters();
        world.begin();
        world
    }

    /// Runs the faults, then checks that everything recovers.
    pub(crate) fn play(&mut self) {
        while self.now < FAULTS_MS && !self.hole {
            self.step();
        }
        if !self.hole {
            self.heal();
        }
    }

    pub(crate) fn step(&mut self) {
        let ((at, _), event) = self.events.pop_first().expect("something always happens");
        self.now = self.now.max(at);
        if let Some(slot) = self.whose(&event) {
            let until = self.nodes[slot].paused_until;
            if until > self.now {
                self.at(until, event);
                return;
            }
        }
        self.happen(event);
    }

    /// The node that handles the event. While its process is paused, the event waits.
    fn whose(&self, event: &Event) -> Option<usize> {
        match event {
            Event::Deliver { to, .. } => self.slot_of(*to),
            Event::Tick(at)
            | Event::Flush(at)
            | Event::Heartbeat(at)
            | Event::Control(at)
            | Event::Follow(at)
            | Event::End(at, _)
            | Event::LogGone(at, _)
            | Event::Reset { at, .. } => Some(*at),
            Event::Answer(proposed, _) => Some(proposed.slot),
            Event::Start(_)
            | Event::Produce(_)
            | Event::Consume
            | Event::PlannedRoll
            | Event::Fault
            | Event::Elect
            | Event::Apply(_)
            | Event::ProcessGone(_)
            | Event::Playbook(_) => None,
        }
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Deliver { from, to, sent, body } => self.deliver(from, to, sent, body),
            Event::Tick(at) => self.again(3, 8, Event::Tick(at), |world| world.tick(at)),
            Event::Flush(at) => self.again(1, 12, Event::Flush(at), |world| world.flush(at)),
            Event::Heartbeat(at) => {
                self.again(95, 105, Event::Heartbeat(at), |world| world.beat(at));
            }
            Event::Control(at) => self.again(40, 60, Event::Control(at), |world| world.control(at)),
            Event::Follow(at) => {
                let slow = !self.quiet && self.rng.one_in(20);
                let most = if slow { 300 } else { 6 };
                self.again(1, most, Event::Follow(at), |world| world.follow(at));
            }
            Event::Start(at) => self.start(at),
            Event::End(at, writer) => self.end(at, writer),
            Event::LogGone(at, writer) => self.log_gone(at, writer),
            Event::Produce(client) => {
                let event = Event::Produce(client);
                let slower = self.rules.slower;
                self.again(5 * slower, 150 * slower, event, |world| world.client_acts(client));
            }
            Event::Consume => self.again(5, 60, Event::Consume, Self::consume),
            Event::PlannedRoll => self.again(100, 1500, Event::PlannedRoll, Self::planned_roll),
            Event::Fault => {
                let mean = self.rules.fault_ms;
                self.again(mean / 4, mean * 2, Event::Fault, Self::fault);
            }
            Event::Elect => self.again(50, 100, Event::Elect, Self::elect),
            Event::Apply(proposed) => self.apply(*proposed),
            Event::Answer(proposed, reply) => self.proposal_answered(&proposed, reply.as_ref()),
            Event::Reset { at, to } => self.reset(at, to),
            Event::ProcessGone(writer) => self.process_gone(writer),
            Event::Playbook(event) => self.playbook_event(event),
        }
    }

    fn again(&mut self, least: u64, most: u64, event: Event, act: impl FnOnce(&mut Self)) {
        act(self);
        let ms = self.rng.between(least, most);
        self.after(ms, event);
    }

    pub(crate) fn after(&mut self, ms: u64, event: Event) {
        self.at(self.now + ms, event);
    }

    pub(crate) fn at(&mut self, when: u64, event: Event) {
        self.events_total += 1;
        self.events.insert((when, self.events_total), event);
    }

    pub(crate) fn note(&mut self, what: impl FnOnce() -> String) {
        let now = self.now;
        self.trace.note(|| format!("{now:>6} {}", what()));
    }

    fn deliver(&mut self, from: usize, to: NodeId, sent: u64, body: Body) {
        let Some(at) = self.slot_of(to).filter(|at| self.nodes[*at].listens()) else {
            return;
        };
        if self.net.was_reset(from, at, sent) {
            return;
        }
        self.note(|| format!("{from} to {at}: {body:?}"));
        match body {
            Body::Append { part, append, batch } => self.append(at, part, &append, batch),
            Body::Position { part, from, position } => self.answered(at, part, from, &position),
            Body::Refused { from, seg, stream, refusal } => {
                self.refused(at, seg, from, stream, &refusal);
            }
            Body::Fence { controller, writer, index, segments } => {
                while self.nodes[at].memory.applied < index {
                    self.apply_event(at);
                }
                self.fence(at, controller, writer, segments);
            }
            Body::FenceAnswer { term, fenced, from, reports } => {
                self.fence_answered(at, term, fenced, from, &reports);
            }
            Body::Order { order, from } => self.ordered(at, order, from),
            Body::Read { seg, from, upto, to, order } => {
                self.read(at, seg, from, upto, to, order);
            }
            Body::Copy { seg, storage, batches, upto, order } => {
                self.take_copy(at, seg, storage, batches, upto, order);
            }
            Body::Copied { order, from, held } => self.copied(at, &order, from, held),
            Body::Heartbeat { beat, sent } => self.receive_heartbeat(at, from, beat, sent),
            Body::BeatAnswer { term, sent, writer, answer } => {
                self.beat_answered(at, term, sent, writer, answer);
            }
        }
    }

    pub(crate) fn slot_of(&self, id: NodeId) -> Option<usize> {
        self.nodes.iter().position(|node| node.id == id)
    }

    pub(crate) fn member(&self, at: usize) -> ReplicaId {
        self.nodes[at].member()
    }

    /// The time of a node's clock.
    pub(crate) fn clock(&self, at: usize) -> UptimeMs {
        UptimeMs(1 + self.now * self.nodes[at].rate / 1000)
    }

    pub(crate) fn new_disk(&mut self) -> Disk {
        self.disks += 1;
        Disk::new(storage(self.disks))
    }

    /// A node that leads the partition, or considers itself the leader.
    pub(crate) fn some_leader(&mut self, part: usize) -> Option<usize> {
        let leads = |at: &usize| {
            let node = &self.nodes[*at];
            node.runs(self.now) && node.memory.leads.contains_key(&part)
        };
        let leading: Vec<usize> = (0..self.nodes.len()).filter(leads).collect();
        (!leading.is_empty()).then(|| leading[self.rng.index(leading.len())])
    }

    /// Proposes a command. It may be applied at any later time, twice, or never.
    pub(crate) fn propose(&mut self, slot: usize, by: By, command: Command) {
        let writer = self.nodes[slot].memory.writer;
        let at = self.now;
        let proposed = Box::new(Proposed { slot, writer, by, command, at });
        if matches!(proposed.by, By::Controller { .. }) {
            self.after(400, Event::Answer(proposed.clone(), None));
        }
        let lost = !self.quiet && self.rng.one_in(20);
        if lost || !self.reaches_raft(slot) {
            return;
        }
        let quick = self.quiet || !self.rng.one_in(12);
        let ms = if quick { self.rng.between(1, 8) } else { self.rng.between(1, 2500) };
        if !self.quiet && self.rng.one_in(15) {
            let again = ms + self.rng.between(0, 2000);
            self.after(again, Event::Apply(proposed.clone()));
        }
        self.after(ms, Event::Apply(proposed));
    }

    fn apply(&mut self, proposed: Proposed) {
        let rolls = match &proposed.command {
            Command::Roll(rolls) => Some(&rolls[0]),
            _ => None,
        };
        if rolls.is_some_and(|roll| !Truth::can_be_sealed(&self.nodes, roll)) {
            return;
        }
        let before = rolls.and_then(|roll| self.raft.part_of(roll.partition));
        let before = before.map(|part| self.raft.open(part).clone());
        let reply = self.raft.apply(&proposed.command);
        self.note(|| format!("applied {:?}: {reply:?}", proposed.command));
        if self.raft.sealed_by(self.raft.len() - 1).is_some() {
            let roll = rolls.unwrap();
            let before = before.unwrap();
            let narrow = matches!(roll.coverage, walrus_metadata::Coverage::Narrow(_));
            if narrow && !Truth::is_kept(&self.nodes, &before, roll.sealed.end) {
                // The holders reported a moment ago that they have it. The controller could not know.
                let By::Controller { decided_at, .. } = proposed.by else { unreachable!("forced") };
                let unknown = self.lost_at + 500 >= decided_at;
                assert!(unknown, "I7: no disk has what was sealed at {}", roll.sealed.end);
                self.hole = true;
                return;
            }
            self.truths[before.part].rolls(&self.nodes, &before, roll, self.now);
            self.count_roll(before.part, roll);
            if let Some(playbook) = &mut self.playbook {
                playbook.moves.remove(&before.part);
            }
            self.counts.late_proposals += u64::from(self.now - proposed.at > 200);
        } else if let Reply::Fenced(Ok(_)) = reply {
            self.counts.fences += 1;
        }
        // The Raft leader applies a command first.
        if let Some(raft_leader) =
            self.raft_leader.filter(|raft_leader| self.nodes[*raft_leader].runs(self.now))
        {
            self.catch_up(raft_leader);
        }
        if !self.quiet && self.rng.one_in(10) {
            self.counts.unknown_outcomes += 1;
            return;
        }
        let ms = self.rng.between(1, 5);
        self.after(ms, Event::Answer(Box::new(proposed), Some(reply)));
    }

    fn count_roll(&mut self, part: usize, roll: &walrus_metadata::Roll) {
        use walrus_metadata::{Coverage, Reason};
        let Counts { planned, forced, narrow, quorum_lost, .. } = &mut self.counts;
        match roll.reason {
            Reason::Failover => *forced += 1,
            Reason::QuorumLost => *quorum_lost += 1,
            _ => *planned += 1,
        }
        *narrow += u64::from(matches!(roll.coverage, Coverage::Narrow(_)));
        let opened = self.raft.open(part).open.replicas.iter().map(|member| member.node);
        let opened: Vec<_> = opened.collect();
        let as_asked = self.raft.assignment(part).is_some_and(|assignment| assignment.to == opened);
        self.counts.assigned += u64::from(as_asked);
    }

    fn proposal_answered(&mut self, proposed: &Proposed, reply: Option<&Reply>) {
        if self.nodes[proposed.slot].memory.writer != proposed.writer {
            return;
        }
        if let By::Controller { term, fenced, segment, .. } = proposed.by {
            self.seal_answered(proposed.slot, term, fenced, segment, reply);
        }
    }

    /// Acknowledges the batches below the end of a sealed segment. The other ones wait for the
    /// successor if this node leads that too.
    pub(crate) fn settle_waiting(&mut self, at: usize, seg: Seg, end: Offset) {
        let memory = &mut self.nodes[at].memory;
        let of_it = |waiting: &mut Waiting| waiting.seg == seg;
        let (done, rest): (Vec<_>, Vec<_>) =
            memory.waiting.extract_if(.., of_it).partition(|waiting| waiting.end <= end);
        if memory.leads.contains_key(&seg.part) {
            let seg = seg.next();
            memory.waiting.extend(rest.into_iter().map(|old| Waiting { seg, ..old }));
        }
        self.acknowledge(at, &done);
    }

    /// Applies the next command of the metadata if the node can receive it.
    fn follow(&mut self, at: usize) {
        let node = &self.nodes[at];
        if node.listens() && node.behind_until <= self.now && self.reaches_raft(at) {
            self.apply_event(at);
        }
    }

    fn catch_up(&mut self, at: usize) {
        while self.nodes[at].listens() && self.nodes[at].memory.applied < self.raft.len() {
            self.apply_event(at);
        }
    }

    /// Chooses another Raft leader if the current one is unavailable for too long.
    fn elect(&mut self) {
        if self.rules.votes {
            self.elect_by_votes();
            return;
        }
        let well = |world: &Self, at: usize| {
            world.nodes[at].is_up() && world.nodes[at].runs(world.now) && world.reaches_raft(at)
        };
        let leads = |raft_leader: usize| {
            // A process that has restarted is not the leader any more.
            let controller = self.nodes[raft_leader].memory.controller.as_ref();
            controller.is_some_and(|controller| controller.term == self.term)
                && well(self, raft_leader)
        };
        if self.raft_leader.is_some_and(leads) {
            self.raft_leader_missed = 0;
            return;
        }
        self.raft_leader_missed = self.raft_leader_missed.saturating_add(1);
        let able: Vec<usize> = (0..self.nodes.len()).filter(|at| well(self, *at)).collect();
        if self.raft_leader_missed < 4 || able.is_empty() {
            return;
        }
        let next = able[self.rng.index(able.len())];
        self.take_over(next);
    }

    pub(crate) fn take_over(&mut self, at: usize) {
        self.term += 1;
        let before = self.raft_leader.replace(at).filter(|before| *before != at);
        self.counts.elections += 1;
        self.note(|| format!("{at} is the raft leader"));
        // It applies all committed commands first. Otherwise it would extend leases of fenced broker
        // epochs.
        self.catch_up(at);
        self.become_controller(at, before);
    }

    pub(crate) fn ttl_ms() -> u64 {
        LeaseTimes::default().ttl_ms
    }
}
