//! The part of a world that belongs to a playbook: its faults, its clients, and what they see.

mod event;
mod fields;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::Ordering,
};

use walrus_playbook::timeline::{Span, Timeline};
use walrus_types::{chance::Chance, internal_topics::GROUPS_TOPIC};

pub use self::fields::Happened;
pub(crate) use self::{event::PlaybookEvent, fields::PlaybookState};
use super::{GroupMember, History, Offsets, Parameters, SimulationPlan, ms};
use crate::{
    begin,
    client::{Client, Consumer},
    engine::Engine,
    first::First,
    raft::FirstTopic,
    rules::Rules,
    trace::Steps,
    world::{Event, World},
};

/// Up to this many producers send at the usual rate. More of them send less often each.
const QUICK_CLIENTS: u64 = 4;
/// The greatest number of producers of a workload per partition. More would find nothing new.
const WRITERS_MAX: u32 = 3;
const READERS_MAX: u32 = 3;

impl World {
    /// Creates the world of a playbook.
    pub(crate) fn of_playbook(
        plan: &SimulationPlan,
        parameters: &Parameters,
        steps: Steps,
    ) -> Self {
        let mut rng = Chance::seeded(parameters.chance.unwrap_or(parameters.seed) ^ 0x706c_6179);
        let timeline = Timeline::new(&plan.playbook, parameters.seed);
        let begun_at = ms(parameters.from);
        let ends = ms(parameters.until.unwrap_or(timeline.ends).min(timeline.ends));
        let mut nodes = begin::nodes(usize::try_from(plan.nodes).unwrap(), &mut rng);
        for node in &mut nodes {
            node.disk.engine = Some(Box::new(Engine::new(rng.draw())));
        }
        for (node, rack) in nodes.iter_mut().zip(plan.racks.iter().cycle()) {
            node.rack = Some(rack.clone());
        }
        let topics = plan.topics();
        let mut playbook = PlaybookState {
            actions: timeline.actions,
            begun_at,
            ends: ends.saturating_sub(begun_at),
            happened: Vec::new(),
            history: History::new(),
            topics: topics.iter().map(|topic| topic.name.clone()).collect(),
            racks: plan.racks.clone(),
            moves: BTreeSet::new(),
            offsets: Offsets::default(),
            members: Vec::new(),
            acked_at: BTreeMap::new(),
            longest_pause_ms: 0,
            stop: None,
            only: parameters.only.clone(),
            sends: Vec::new(),
        };
        let clients = playbook.producers(plan, &topics, &timeline.phases);
        let consumers = playbook.consumers(plan, &topics);
        playbook.groups(plan, &topics);
        let rules = Rules {
            loss: 0,
            assigns: false,
            pipelines: true,
            votes: true,
            ignores_leases: false,
            fault_ms: 0,
            slower: u64::try_from(clients.len()).unwrap().div_ceil(QUICK_CLIENTS),
        };
        let playbook = Some(Box::new(playbook));
        Self::of(First { rules, nodes, topics, clients, consumers, playbook }, rng, steps)
    }

    pub(crate) fn begin_playbook(&mut self) {
        let Some(playbook) = &self.playbook else { return };
        let is_played =
            |number: &usize| playbook.only.as_ref().is_none_or(|only| only.contains(number));
        let mut events = Vec::new();
        for number in (0..playbook.actions.len()).filter(is_played) {
            let at = ms(playbook.actions[number].at);
            if at >= playbook.begun_at && at < playbook.begun_at + playbook.ends {
                events.push((1 + at - playbook.begun_at, number));
            }
        }
        let members = playbook.members.len();
        for (at, number) in events {
            self.at(at, Event::Playbook(PlaybookEvent::Begins(number)));
        }
        for member in 0..members {
            self.after(20, Event::Playbook(PlaybookEvent::Member(member)));
        }
    }

    /// Whether a producer sends nothing in the current phase.
    pub(crate) fn is_off(&self, client: usize) -> bool {
        let Some(playbook) = &self.playbook else { return false };
        let now = self.now + playbook.begun_at;
        !playbook.sends[client].iter().any(|(from, upto)| (*from..*upto).contains(&now))
    }

    /// Simulates all phases, then checks that everything recovers. Returns `false` if it was
    /// stopped.
    pub(crate) fn play_playbook(&mut self) -> bool {
        let playbook = self.playbook.as_ref().expect("it was made for a playbook");
        let ends = playbook.ends;
        let stop = playbook.stop.clone();
        let is_stopped = || stop.as_ref().is_some_and(|stop| stop.load(Ordering::Relaxed));
        while self.now < ends {
            self.step();
            if is_stopped() {
                return false;
            }
        }
        self.heal();
        true
    }
}

impl SimulationPlan {
    fn topics(&self) -> Vec<FirstTopic> {
        let nodes = usize::try_from(self.nodes).unwrap();
        let offsets = self.consumes().any(|(_, consume)| consume.group.is_some()).then(|| {
            let target = nodes.min(3);
            FirstTopic { name: GROUPS_TOPIC.to_owned(), partitions: 1, target, min_insync: 1 }
        });
        let of = |topic: &walrus_playbook::spec::Topic| {
            let insync = topic.config.get("min.insync.replicas");
            FirstTopic {
                name: topic.name.clone(),
                partitions: usize::try_from(topic.partitions).unwrap(),
                target: topic.replication_factor.map_or(3, usize::from).min(nodes),
                min_insync: insync.and_then(|text| text.parse().ok()).unwrap_or(1),
            }
        };
        self.playbook.topics.iter().map(of).chain(offsets).collect()
    }
}

/// The indexes of a topic's partitions in the list of all partitions.
fn parts_of(topics: &[FirstTopic], name: &str) -> std::ops::Range<usize> {
    let at = topics.iter().position(|topic| topic.name == name).unwrap();
    let first: usize = topics[..at].iter().map(|topic| topic.partitions).sum();
    first..first + topics[at].partitions
}

impl PlaybookState {
    fn producers(
        &mut self,
        plan: &SimulationPlan,
        topics: &[FirstTopic],
        phases: &[Span],
    ) -> Vec<Client> {
        let mut clients = Vec::new();
        for (workload, runs_in, produce) in plan.produces() {
            let named = |phase: &&Span| runs_in.is_empty() || runs_in.contains(&phase.name);
            let when: Vec<_> = phases.iter().filter(named).collect();
            let when: Vec<_> =
                when.iter().map(|phase| (ms(phase.begins), ms(phase.ends))).collect();
            for part in parts_of(topics, &produce.topic) {
                for _ in 0..produce.clients.clamp(1, WRITERS_MAX) {
                    let id = i64::try_from(clients.len()).unwrap() + 1;
                    clients.push(Client::new(id, part));
                    self.history.writer(id, workload, &produce.topic);
                    self.sends.push(when.clone());
                }
            }
        }
        clients
    }

    fn consumers(&mut self, plan: &SimulationPlan, topics: &[FirstTopic]) -> Vec<Consumer> {
        let mut consumers = Vec::new();
        let alone = plan.consumes().filter(|(_, consume)| consume.group.is_none());
        for (workload, consume) in alone {
            let parts = parts_of(topics, &consume.topic);
            let total = usize::try_from(consume.clients.clamp(1, READERS_MAX)).unwrap();
            for client in 0..total {
                let reader = self.history.reader(workload, &consume.topic, None);
                for part in parts.clone().filter(|part| part % total == client) {
                    let partition = i32::try_from(part - parts.start).unwrap();
                    self.history.starts(0, reader, partition);
                    consumers.push(Consumer { part, reader, ..Consumer::default() });
                }
            }
        }
        consumers
    }

    fn groups(&mut self, plan: &SimulationPlan, topics: &[FirstTopic]) {
        self.offsets.part = topics
            .iter()
            .any(|topic| topic.name == GROUPS_TOPIC)
            .then(|| parts_of(topics, GROUPS_TOPIC).start);
        for (workload, consume) in plan.consumes() {
            let Some(group) = &consume.group else { continue };
            for _ in 0..consume.clients.clamp(1, READERS_MAX) {
                let topic = &consume.topic;
                let reader = self.history.reader(workload, topic, Some(group));
                let parts = parts_of(topics, topic);
                let churn = consume.churn.map(ms);
                self.members.push(GroupMember::new(group, topic, parts, reader, churn));
            }
        }
    }
}
