//! Applies the faults of a playbook to the simulated nodes.

use walrus_metadata::NodeChange;
use walrus_playbook::{
    spec::{Direction, Fault, Who},
    timeline::{Scheduled, choose},
    words,
};
use walrus_replication::RollReason;
use walrus_types::{NodeId, limits::VOTERS_MAX};

use super::{Happened, PlaybookEvent, ms};
use crate::{
    engine::Engine,
    node::{Node, Process},
    world::{By, Event, World},
};

/// How often a rolling restart checks whether the next node may restart.
const LOOK_AGAIN_MS: u64 = 200;

impl World {
    pub(crate) fn playbook_event(&mut self, event: PlaybookEvent) {
        match event {
            PlaybookEvent::Member(client) => self.member_acts(client),
            PlaybookEvent::Answered(answered) => self.member_answered(answered.0, answered.1),
            PlaybookEvent::Settles(at) => self.groups_settle(at),
            _ if self.healing => {}
            PlaybookEvent::Begins(number) => self.fault_begins(number),
            PlaybookEvent::Restarts(mut left) => {
                if self.is_steady()
                    && let Some(next) = left.pop()
                {
                    self.restart(next);
                }
                if !left.is_empty() {
                    self.after(LOOK_AGAIN_MS, Event::Playbook(PlaybookEvent::Restarts(left)));
                }
            }
            PlaybookEvent::Resets { nodes, every, until } => {
                for at in &nodes {
                    (0..self.nodes.len()).filter(|other| other != at).for_each(|other| {
                        self.reset_link(*at, other);
                    });
                }
                let next = self.rng.between(every.div_ceil(2), 1 + every * 3 / 2);
                if self.now + next < until {
                    self.after(
                        next,
                        Event::Playbook(PlaybookEvent::Resets { nodes, every, until }),
                    );
                }
            }
            PlaybookEvent::Rolls { part, left, every } => {
                self.roll(part);
                if left > 1 {
                    let part = (part + 1) % self.raft.chains.len();
                    self.after(
                        every,
                        Event::Playbook(PlaybookEvent::Rolls { part, left: left - 1, every }),
                    );
                }
            }
            PlaybookEvent::Leaves(at) => {
                if self.is_draining(at) {
                    self.led(at).into_iter().for_each(|part| self.roll(part));
                    self.after(LOOK_AGAIN_MS, Event::Playbook(PlaybookEvent::Leaves(at)));
                }
            }
            PlaybookEvent::Stays(at) => {
                if self.is_draining(at) {
                    self.set_state_of(at, NodeChange::Undrain);
                    self.after(LOOK_AGAIN_MS, Event::Playbook(PlaybookEvent::Stays(at)));
                }
            }
        }
    }

    fn fault_begins(&mut self, number: usize) {
        let playbook = self.playbook.as_ref().unwrap();
        let Scheduled { action, lasts, seed, .. } = playbook.actions[number].clone();
        let now = self.now;
        let begun_at = playbook.begun_at;
        let on = action.on.as_ref().map_or_else(Vec::new, |who| self.chosen(who, seed));
        let until = lasts.map_or(playbook.ends, |lasts| now + ms(lasts));
        let whom = self.whom(&on, action.on.as_ref());
        let mut what = action.fault.in_words(&whom);
        if let Some(lasts) = lasts {
            what += &format!(" for {}", words::span(lasts));
        }
        self.note(|| what.clone());
        // The time of a world starts at 1.
        let at_ms = now + begun_at - 1;
        self.playbook.as_mut().unwrap().happened.push(Happened { number, at_ms, what });
        match &action.fault {
            Fault::RollingRestart => self.playbook_event(PlaybookEvent::Restarts(on)),
            Fault::Reset { every } => {
                self.playbook_event(PlaybookEvent::Resets { nodes: on, every: ms(*every), until });
            }
            Fault::Isolate { direction } => self.isolate_nodes(&on, *direction, until - now),
            Fault::Join => self.join(),
            Fault::TransferController => self.hand_over(),
            Fault::Rollover { per_second } => {
                let left = self.raft.chains.len();
                let per_second = u64::from(*per_second).max(1);
                let left = match lasts {
                    Some(lasts) => usize::try_from(ms(lasts) * per_second / 1000).unwrap(),
                    None => left,
                };
                self.playbook_event(PlaybookEvent::Rolls {
                    part: 0,
                    left,
                    every: 1000_u64.div_ceil(per_second),
                });
            }
            Fault::MoveLeaders { topic } => self.move_leaders(topic),
            fault => on.iter().for_each(|at| self.fault_on(*at, fault, seed, until)),
        }
    }

    /// Applies a fault to one node.
    fn fault_on(&mut self, at: usize, fault: &Fault, seed: u64, until: u64) {
        match fault {
            Fault::Kill => {
                self.nodes[at].down_until = until;
                self.crash(at);
            }
            Fault::Restart => self.restart(at),
            Fault::Pause => self.nodes[at].paused_until = until,
            Fault::Cut => {
                let others = (0..self.nodes.len()).filter(|other| *other != at);
                let others: Vec<NodeId> = others.map(|other| self.nodes[other].id).collect();
                if let Some(other) =
                    choose(&others, 1, seed).first().and_then(|id| self.slot_of(*id))
                {
                    self.cut(at, other, until - self.now);
                    self.cut(other, at, until - self.now);
                }
            }
            Fault::Delay { by } => {
                self.net.delayed.insert(at, (ms(*by), until));
            }
            Fault::Loss { per_million } => {
                self.net.lossy.insert(at, (*per_million, until));
            }
            Fault::SlowDisk { by } => self.nodes[at].slow_flush = (ms(*by), until),
            Fault::FailingDisk => {
                self.nodes[at].down_until = until;
                self.fail_log(at);
            }
            Fault::Drain => {
                self.set_state_of(at, NodeChange::Drain);
                self.after(LOOK_AGAIN_MS, Event::Playbook(PlaybookEvent::Leaves(at)));
                self.at(until, Event::Playbook(PlaybookEvent::Stays(at)));
            }
            other => unreachable!("{} is refused or has no nodes", other.name()),
        }
    }

    /// The slots of the nodes to which a fault applies.
    fn chosen(&self, who: &Who, seed: u64) -> Vec<usize> {
        let part = |topic: &str, partition: i32| {
            let names = &self.playbook.as_ref().unwrap().topics;
            let is_it = |chain: &crate::raft::Chain| {
                names[chain.topic] == topic && chain.id.partition.0 == partition
            };
            self.raft.chains.iter().position(is_it)
        };
        let open = |topic: &str, partition| part(topic, partition).map(|part| self.raft.open(part));
        let ids = || self.nodes.iter().map(|node| node.id);
        let chosen: Vec<NodeId> = match who {
            Who::Leader(topic, partition) => {
                open(topic, *partition).map(|record| record.writer.node).into_iter().collect()
            }
            Who::Follower(topic, partition) => {
                let record = open(topic, *partition);
                let members = record.iter().flat_map(|record| &record.open.replicas);
                let leader = record.map(|record| record.writer.node);
                let others = members.map(|member| member.node).filter(|id| Some(*id) != leader);
                choose(&others.collect::<Vec<_>>(), 1, seed)
            }
            Who::Controller => self.raft_leader.map(|at| self.nodes[at].id).into_iter().collect(),
            Who::Coordinator(_) => {
                self.coordinator().map(|at| self.nodes[at].id).into_iter().collect()
            }
            Who::Random(count) => {
                choose(&ids().collect::<Vec<_>>(), usize::try_from(*count).unwrap(), seed)
            }
            Who::Nodes(nodes) => nodes.clone(),
            Who::Rack(rack) => {
                let there = self.nodes.iter().filter(|node| node.rack.as_ref() == Some(rack));
                there.map(|node| node.id).collect()
            }
            Who::All => ids().collect(),
        };
        chosen.into_iter().filter_map(|id| self.slot_of(id)).collect()
    }

    /// Such as `n2, the leader of orders/0`.
    fn whom(&self, on: &[usize], who: Option<&Who>) -> String {
        let ids: Vec<String> = on.iter().map(|at| self.nodes[*at].id.to_string()).collect();
        let ids = ids.join(", ");
        match who {
            Some(Who::Nodes(_) | Who::Random(_)) | None => ids,
            Some(who) => format!("{ids}, {who}"),
        }
    }

    /// Stops a process after it has flushed everything, and starts it again.
    fn restart(&mut self, at: usize) {
        if !self.nodes[at].is_up() {
            return;
        }
        self.flush_and_close(at);
        let ms = self.rng.between(300, 1500);
        self.go_down(at, ms);
    }

    /// Whether all nodes serve, and each partition has a leader and all its replicas.
    fn is_steady(&self) -> bool {
        let up = |node: &Node| node.process == Process::Up && !node.memory.ends;
        self.nodes.iter().all(up)
            && self.raft.chains.iter().all(|chain| {
                let seg = chain.open().seg();
                let members = &chain.open().open.replicas;
                let led = |node: &Node| {
                    let lead = node.memory.leads.get(&seg.part);
                    lead.is_some_and(|lead| lead.seg(seg.part) == seg)
                };
                self.nodes.iter().any(led) && members.len() >= chain.target.min(self.nodes.len())
            })
    }

    fn isolate_nodes(&mut self, on: &[usize], direction: Direction, ms: u64) {
        for at in on {
            for other in (0..self.nodes.len()).filter(|other| !on.contains(other)) {
                if direction != Direction::Out {
                    self.cut(other, *at, ms);
                }
                if direction != Direction::In {
                    self.cut(*at, other, ms);
                }
            }
        }
    }

    fn is_draining(&self, at: usize) -> bool {
        let node = self.raft.newest().node(self.nodes[at].id);
        node.is_some_and(|node| node.state == walrus_metadata::NodeState::Draining)
    }

    /// Sends an operator's command to a node that can propose it.
    fn set_state_of(&mut self, at: usize, change: NodeChange) {
        let able = |by: &usize| self.nodes[*by].is_up() && self.reaches_raft(*by);
        if let Some(by) = (0..self.nodes.len()).find(able) {
            let node = self.nodes[at].id;
            let set = walrus_metadata::SetNodeState { node, expected: None, change };
            self.propose(by, By::Operator, walrus_metadata::Command::SetNodeState(set));
        }
    }

    /// The leader of a partition rolls it.
    fn roll(&mut self, part: usize) {
        let leader = self.slot_of(self.raft.open(part).writer.node);
        if let Some(at) = leader.filter(|at| self.nodes[*at].runs(self.now)) {
            self.begin_roll(at, part, RollReason::Operator);
        }
    }

    fn move_leaders(&mut self, topic: &str) {
        for part in 0..self.raft.chains.len() {
            let playbook = self.playbook.as_mut().unwrap();
            if playbook.topics[self.raft.chains[part].topic] == topic {
                playbook.moves.insert(part);
                self.roll(part);
            }
        }
    }

    /// Adds a node with an empty disk.
    fn join(&mut self) {
        let mut disk = self.new_disk();
        disk.engine = Some(Box::new(Engine::new(self.rng.draw())));
        let id = self.nodes.iter().map(|node| node.id.0).max().unwrap() + 1;
        let rate = self.rng.between(960, 1040);
        let mut node = Node::new(NodeId(id), disk, rate);
        node.process = Process::Down;
        node.votes = self.voters().count() < VOTERS_MAX;
        node.rack =
            self.playbook.as_ref().unwrap().racks.iter().cycle().nth(self.nodes.len()).cloned();
        self.nodes.push(node);
        let at = self.nodes.len() - 1;
        self.start_timers(at);
        self.after(1, Event::Start(at));
    }

    /// The controller transfers its leadership to another node.
    fn hand_over(&mut self) {
        let able = |at: &usize| {
            self.nodes[*at].is_up() && self.nodes[*at].runs(self.now) && self.reaches_raft(*at)
        };
        let heirs = self.voters().filter(|at| Some(*at) != self.raft_leader && able(at));
        let heirs: Vec<usize> = heirs.collect();
        let Some(before) = self.raft_leader.filter(|at| able(at) && !heirs.is_empty()) else {
            return;
        };
        self.nodes[before].memory.controller = None;
        self.raft_leader = None;
        let heir = heirs[self.rng.index(heirs.len())];
        self.elected(heir);
    }
}
