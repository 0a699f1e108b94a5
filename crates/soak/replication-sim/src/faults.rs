//! The faults: processes, machines, links, disks and operators.

use walrus_metadata::{Assign, Assignment, Command, Fence, NodeChange, Reply, SetNodeState};
use walrus_replication::{ProducerTable, RollReason, Writer};
use walrus_types::{BrokerEpoch, TimestampMs};

use crate::{
    invariants::Truth,
    node::{Memory, Node, Process},
    raft::{Chain, Seg, register},
    world::{By, Event, World},
};

/// Added to the node id of a node whose disk was lost.
const NEXT_ID: i32 = 10;

impl World {
    pub(crate) fn fault(&mut self) {
        if self.healing {
            return;
        }
        let total = self.nodes.len();
        let at = self.rng.index(total);
        let other = self.rng.index(total);
        match self.rng.index(24) {
            0..=4 => self.crash(at),
            5 if self.rng.one_in(3) => {
                self.counts.power_cuts += 1;
                (0..total).for_each(|at| self.crash(at));
            }
            6..=8 => self.pause(at),
            9..=11 => {
                self.counts.one_way += 1;
                let ms = self.rng.between(50, 4000);
                self.cut(at, other, ms);
            }
            12..=14 => self.isolate(at),
            15 | 16 => self.lose_disk(at),
            17 => self.suspect(),
            18 => {
                self.counts.drains += 1;
                let change = [NodeChange::Drain, NodeChange::Undrain][self.rng.index(2)];
                self.set_state(at, change);
            }
            19 if self.reaches_raft(at) && self.nodes[at].is_up() && !self.rules.votes => {
                self.take_over(at);
            }
            20 if self.rules.pipelines => self.fail_leaders_log(at),
            20 | 21 => {
                let ms = self.rng.between(100, 4000);
                let stuck = Some(self.now + ms);
                // The disks may be on the same storage system.
                if ms.is_multiple_of(4) {
                    self.counts.stuck_alike += 1;
                    self.nodes.iter_mut().for_each(|node| node.disk_stuck = stuck);
                } else {
                    self.nodes[at].disk_stuck = stuck;
                }
            }
            22 => {
                self.counts.behind += 1;
                let ms = self.rng.between(500, 6000);
                self.nodes[at].behind_until = self.now + ms;
            }
            _ if self.rules.assigns => self.reassign(at),
            _ if self.rules.pipelines => self.fail_leaders_log(at),
            _ => {}
        }
    }

    fn fail_leaders_log(&mut self, at: usize) {
        if !self.nodes[at].memory.leads.is_empty() {
            self.fail_log(at);
        }
    }

    fn set_state(&mut self, at: usize, change: NodeChange) {
        let set = SetNodeState { node: self.nodes[at].id, expected: None, change };
        self.propose(at, By::Operator, Command::SetNodeState(set));
    }

    /// An operator reassigns the partition, or cancels that.
    fn reassign(&mut self, at: usize) {
        let part = 0;
        let chain = &self.raft.chains[part];
        let partition = chain.id;
        let target = chain.target;
        let expected = self.raft.assignment(part).cloned();
        let mut to: Vec<_> = self.nodes.iter().map(|node| node.id).collect();
        while to.len() > target {
            let gone = self.rng.index(to.len());
            to.remove(gone);
        }
        let first = self.rng.index(to.len());
        to.rotate_left(first);
        let from = self.raft.open(part).open.replicas.iter().map(|member| member.node).collect();
        let assignment =
            (expected.is_none() || self.rng.one_in(2)).then_some(Assignment { to, from });
        self.note(|| format!("the partition is assigned to {assignment:?}"));
        let assign = Assign { partition, expected, assignment };
        self.propose(at, By::Operator, Command::Assign(vec![assign]));
    }

    /// Undrains all nodes.
    pub(crate) fn undrain_all(&mut self) {
        for at in 0..self.nodes.len() {
            let node = self.nodes[at].id;
            let set = SetNodeState { node, expected: None, change: NodeChange::Undrain };
            self.raft.apply(&Command::SetNodeState(set));
        }
    }

    fn pause(&mut self, at: usize) {
        self.counts.pauses += 1;
        let ms = self.rng.between(50, 3500);
        self.note(|| format!("{at} is paused for {ms} ms"));
        self.nodes[at].paused_until = self.now + ms;
    }

    /// Cuts the links of a node, in both directions or in one.
    fn isolate(&mut self, at: usize) {
        self.counts.partitions += 1;
        let ms = self.rng.between(100, 4000);
        let way = self.rng.index(4);
        self.note(|| format!("{at} is cut off for {ms} ms, {way}"));
        for other in (0..self.nodes.len()).filter(|other| *other != at) {
            if way != 0 {
                self.cut(at, other, ms);
            }
            if way != 1 {
                self.cut(other, at, ms);
            }
        }
    }

    /// Fences a leader without need. It continues until it learns this.
    fn suspect(&mut self) {
        let Writer { node, broker_epoch } = self.raft.open(0).writer;
        let at = TimestampMs(i64::try_from(self.now).unwrap());
        let from = self.rng.index(self.nodes.len());
        let cut = self.rng.one_in(2);
        if let Some(slot) = self.slot_of(node).filter(|slot| cut && *slot != from) {
            self.isolate(slot);
        }
        let command = Command::Fence(Fence { node, broker_epoch, at });
        self.propose(from, By::Operator, command);
    }

    /// An operator rolls the partition, or cancels a roll.
    pub(crate) fn planned_roll(&mut self) {
        let part = 0;
        let Some(at) = self.some_leader(part) else { return };
        if self.healing {
            return;
        }
        match self.rng.index(6) {
            0 => self.cancel_roll(at, part),
            1 if self.rng.one_in(3) => self.begin_roll(at, part, RollReason::QuorumLost),
            _ => self.begin_roll(at, part, RollReason::Operator),
        }
    }

    pub(crate) fn crash(&mut self, at: usize) {
        if self.nodes[at].process == Process::Down {
            return;
        }
        self.note(|| format!("{at} crashes"));
        self.counts.crashes += 1;
        self.nodes[at].disk.crash();
        let ms = self.rng.between(20, 3000);
        self.go_down(at, ms);
    }

    /// The process ends, and starts again after `ms`.
    pub(crate) fn go_down(&mut self, at: usize, ms: u64) {
        let writer = self.nodes[at].memory.writer;
        self.client_lost_leader(writer);
        let node = &mut self.nodes[at];
        node.memory = Memory::new(writer, &node.disk);
        node.process = Process::Down;
        node.paused_until = 0;
        self.after(ms, Event::Start(at));
        if !self.rng.one_in(3) {
            let told = self.rng.between(1, 30);
            self.after(told, Event::ProcessGone(writer));
        }
    }

    /// A fenced process ends by itself, with or without a last flush.
    pub(crate) fn end(&mut self, at: usize, writer: Writer) {
        if self.nodes[at].memory.writer != writer || !self.nodes[at].is_up() {
            return;
        }
        if self.quiet || self.rng.one_in(2) {
            self.flush_and_close(at);
        } else {
            self.nodes[at].disk.crash();
        }
        let ms = self.rng.between(5, 200);
        self.go_down(at, ms);
    }

    fn lose_disk(&mut self, at: usize) {
        let member = self.member(at);
        let keeps = |chain: &Chain, truth: &Truth| truth.can_lose(&self.nodes, chain, member);
        if !self.raft.chains.iter().zip(&self.truths).all(|(chain, truth)| keeps(chain, truth)) {
            return;
        }
        self.lost_at = self.now;
        self.note(|| format!("{at} loses its disk"));
        self.counts.lost_disks += 1;
        self.nodes[at].disk = self.new_disk();
        let ms = self.rng.between(20, 1000);
        self.go_down(at, ms);
    }

    /// Starts a process: it registers with a new broker epoch, applies all metadata and opens the
    /// segments on its disk.
    pub(crate) fn start(&mut self, at: usize) {
        let Node { process: before, down_until, .. } = self.nodes[at];
        if before == Process::Up {
            return;
        }
        if down_until > self.now {
            self.at(down_until, Event::Start(at));
            return;
        }
        if before == Process::Down {
            self.nodes[at].process = Process::Starting;
            self.nodes[at].voter = self.nodes[at].voter.again(self.now);
        }
        if !self.reaches_raft(at) {
            self.after(50, Event::Start(at));
            return;
        }
        let member = self.member(at);
        let known = self.raft.newest().node(member.node).map(|node| node.broker_epoch);
        let broker_epoch = known.map_or(BrokerEpoch(1), |known| BrokerEpoch(known.0 + 1));
        let reply = self.raft.apply(&register(member, self.nodes[at].rack.clone(), broker_epoch));
        let writer = match reply {
            Reply::Registered(Ok(_)) => {
                self.nodes[at].process = Process::Up;
                Writer { node: member.node, broker_epoch }
            }
            // The node id belongs to the lost disk. After a while an operator changes the node id.
            Reply::Registered(Err(_)) if before == Process::Refused => {
                self.rename(at);
                return;
            }
            Reply::Registered(Err(refusal)) => {
                self.note(|| format!("{at} is refused: {refusal}"));
                self.counts.refused_disks += 1;
                self.nodes[at].process = Process::Refused;
                let ms = self.rng.between(300, 4000);
                self.after(ms, Event::Start(at));
                Writer { node: member.node, broker_epoch: BrokerEpoch(0) }
            }
            reply => panic!("{reply:?}"),
        };
        self.open_all(at, writer);
    }

    fn rename(&mut self, at: usize) {
        let node = &mut self.nodes[at];
        node.id.0 += NEXT_ID;
        node.disk.crash();
        node.memory = Memory::new(node.memory.writer, &node.disk);
        node.process = Process::Down;
        let id = node.id;
        let ms = self.rng.between(1, 20);
        self.note(|| format!("{at} has the node id {id} from now on"));
        self.after(ms, Event::Start(at));
    }

    /// Opens all segments of the disk.
    fn open_all(&mut self, at: usize, writer: Writer) {
        self.note(|| format!("{at} starts with broker epoch {}", writer.broker_epoch));
        let Node { disk, memory, .. } = &mut self.nodes[at];
        *memory = Memory::new(writer, disk);
        memory.applied = self.raft.len();
        for part in 0..self.raft.chains.len() {
            self.open_chain(at, part);
        }
        for leader in 0..self.nodes.len() {
            let to = self.nodes[at].id;
            self.after(20, Event::Reset { at: leader, to });
        }
    }

    fn open_chain(&mut self, at: usize, part: usize) {
        let newest = self.nodes[at].disk.states.range(Seg::all(part)).next_back();
        let mut table = newest.map_or_else(ProducerTable::default, |(_, table)| {
            ProducerTable::decode(table).unwrap()
        });
        let records = self.raft.chains[part].records.iter();
        let chain: Vec<_> = records.map(|r| (r.seg(), r.open.base, r.end)).collect();
        for (seg, base, end) in chain {
            let known = (table.end() == base).then(|| table.clone());
            self.opened(at, seg, known);
            if let Some(end) = end
                && let Some(after) = self.seal_replica(at, seg, end)
            {
                table = after;
            }
        }
    }

    /// Applies the next command of the metadata.
    pub(crate) fn apply_event(&mut self, at: usize) {
        let memory = &mut self.nodes[at].memory;
        if memory.applied == self.raft.len() {
            return;
        }
        let sealed = self.raft.sealed_by(memory.applied);
        memory.applied += 1;
        if let Some(seg) = sealed {
            let lead = self.nodes[at].memory.leads.get(&seg.part);
            let end = self.raft.record(seg).unwrap().end.unwrap();
            let leads = lead.is_some_and(|lead| lead.leader.epoch() == seg.epoch);
            let table = if leads {
                self.lead_sealed(at, seg, end)
            } else {
                self.seal_replica(at, seg, end)
            };
            self.settle_waiting(at, seg, end);
            self.opened(at, seg.next(), table);
            self.append_parked(at, seg.part);
        }
        let Node { memory, process, .. } = &self.nodes[at];
        let over = !self.raft.may_lead(memory.applied, memory.writer);
        if over && *process == Process::Up {
            self.restart_fenced(at);
        } else {
            for part in self.led(at) {
                self.update_live_replicas(at, part);
            }
        }
    }
}
