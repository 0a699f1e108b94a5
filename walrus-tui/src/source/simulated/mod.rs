//! A simulated cluster for demos, documentation and tests.
//!
//! The same seed and the same steps always give the same cluster. Records are written, segments are
//! rolled and deleted; now and then a node fails and restarts. No clock and no I/O are used.

mod figures;

use std::sync::Arc;

use walrus_admin_api::{
    cluster::MetadataQuorum,
    definition::Definition,
    node::NodeState,
    partition::{Chain, Segment},
    snapshot::{Keeps, PartitionEntry, Snapshot, TopicEntry, Traffic},
};
use walrus_types::{Epoch, NodeId, Offset, PartitionIndex, TimestampMs, chance::Chance};

pub use self::demo::Demo;
use super::{CHAIN_LINKS, Detail, Update};
use crate::model::PartitionName;

mod charts;
mod clients;
mod definition;
mod deletions;
mod demo;
mod groups;
mod nodes;
mod operations;
mod playbooks;
mod records;
mod story;

/// Names of topics; further ones get a number.
const TOPICS: [&str; 6] = ["audit", "clicks", "invoices", "orders", "payments", "sessions"];
/// Simulated time per step.
pub const STEP_MS: u64 = 1_000;
/// Maximum number of sealed segments per partition.
const SEGMENTS_MAX: usize = 40;
/// Time of the first step, in milliseconds since 1970: 2026-01-01 12:00 UTC.
const BEGAN: i64 = 1_767_268_800_000;

/// Size of the simulated cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Size {
    pub nodes: usize,
    /// Number of partitions over all topics.
    pub partitions: usize,
}

impl Default for Size {
    fn default() -> Self {
        Self { nodes: 3, partitions: 48 }
    }
}

#[derive(Debug)]
struct SimulatedNode {
    state: NodeState,
    drains: bool,
    incarnation: u64,
    began_ms: u64,
    traffic: Traffic,
    flushes: u64,
    cpu_ms: u64,
    flush_p99_us: u64,
    /// Time of the restart, if the node is down.
    back_at_ms: Option<u64>,
}

#[derive(Debug)]
struct Log {
    name: PartitionName,
    /// Sealed segments, oldest first.
    sealed: Vec<Segment>,
    epoch: u64,
    base: i64,
    end: i64,
    leader: usize,
    reason: &'static str,
    /// When the open segment was opened.
    opened_ms: u64,
    /// Records per second.
    pace: u64,
}

/// State of the simulated cluster.
#[derive(Debug)]
pub struct Simulated {
    chance: Chance,
    now_ms: u64,
    version: u64,
    term: u64,
    controller: usize,
    nodes: Vec<SimulatedNode>,
    logs: Vec<Log>,
    operators: operations::Operators,
    /// Number and stop time of the playbook run that was stopped.
    stopped: Option<(u64, u64)>,
    is_calm: bool,
    /// What operators have configured, without the topics that have the usual configs.
    configured: Definition,
    /// Topics for the next snapshot. Unchanged topics are shared with the previous one.
    topics: Vec<Arc<TopicEntry>>,
    /// Indexes in `logs` whose entries in `topics` are outdated.
    changed: Vec<usize>,
}

impl Simulated {
    /// Creates a cluster with 40 minutes of history.
    #[must_use]
    pub fn new(seed: u64, size: Size) -> Self {
        let mut chance = Chance::seeded(seed);
        let nodes = size.nodes.clamp(1, 100);
        let topics = size.partitions.div_ceil(12).max(1);
        let mut logs: Vec<Log> = (0..size.partitions)
            .map(|at| {
                let topic = at % topics;
                let index = at / topics;
                let round = topic / TOPICS.len();
                let name = TOPICS[topic % TOPICS.len()];
                let topic = if round == 0 { name.to_owned() } else { format!("{name}-{round}") };
                let partition = PartitionIndex(i32::try_from(index).unwrap_or(i32::MAX));
                let name = PartitionName { topic, partition };
                let pace = 1 << chance.below(12);
                Log {
                    name,
                    sealed: Vec::new(),
                    epoch: 1,
                    base: 0,
                    end: 0,
                    leader: at % nodes,
                    reason: "create",
                    opened_ms: 0,
                    pace,
                }
            })
            .collect();
        logs.sort_by(|a, b| a.name.cmp(&b.name));
        let life = |_| SimulatedNode {
            state: NodeState::Active,
            drains: false,
            incarnation: 1,
            began_ms: 0,
            traffic: Traffic::default(),
            flushes: 0,
            cpu_ms: 0,
            flush_p99_us: 900,
            back_at_ms: None,
        };
        let nodes = (0..nodes).map(life).collect();
        let mut made = Self {
            chance,
            now_ms: 0,
            version: 40,
            term: 1,
            controller: 0,
            nodes,
            logs,
            operators: operations::Operators::default(),
            stopped: None,
            is_calm: false,
            configured: definition::at_start(),
            topics: Vec::new(),
            changed: Vec::new(),
        };
        // Creates the history.
        for _ in 0..4 {
            made.now_ms += 600_000;
            for at in 0..made.logs.len() {
                made.write(at, 600);
                if made.chance.one_in(2) {
                    made.roll(at, "bytes");
                }
            }
        }
        made.topics = made.told_topics();
        made.changed.clear();
        made
    }

    /// Disables random failures of nodes.
    #[must_use]
    pub fn calm(self) -> Self {
        Self { is_calm: true, ..self }
    }

    /// Simulates one second.
    pub fn step(&mut self) {
        self.now_ms += STEP_MS;
        self.come_back();
        self.carry_on();
        if self.chance.one_in(90) && !self.is_calm {
            self.kill();
        }
        for at in 0..self.logs.len() {
            self.write(at, 1);
        }
        // The number of rolls grows with the number of partitions.
        for _ in 0..=self.logs.len() / 200 {
            let at = self.chance.index(self.logs.len());
            if !self.logs.is_empty() && self.chance.one_in(3) {
                self.roll(at, "bytes");
            }
        }
        for life in &mut self.nodes {
            if life.back_at_ms.is_none() {
                life.flushes += 180 + self.chance.below(80);
                life.cpu_ms += 60 + self.chance.below(120);
                life.flush_p99_us = 700 + self.chance.below(1_200);
                life.traffic.requests += 900 + self.chance.below(300);
                life.traffic.connections = 24;
            }
        }
        self.tell_changed();
    }

    fn come_back(&mut self) {
        let now = self.now_ms;
        for life in &mut self.nodes {
            if life.back_at_ms.is_some_and(|at| at <= now) {
                *life = SimulatedNode {
                    state: NodeState::Active,
                    drains: false,
                    incarnation: life.incarnation + 1,
                    began_ms: now,
                    traffic: Traffic::default(),
                    flushes: 0,
                    cpu_ms: 0,
                    flush_p99_us: 900,
                    back_at_ms: None,
                };
                self.version += 1;
                self.changed.extend(0..self.logs.len());
            }
        }
    }

    /// Stops a random node and moves its partitions, if a majority of nodes keeps running.
    fn kill(&mut self) {
        let down = self.nodes.iter().filter(|life| life.back_at_ms.is_some()).count();
        if (down + 1) * 2 >= self.nodes.len() {
            return;
        }
        let at = self.chance.index(self.nodes.len());
        let back_at = self.now_ms + 5_000 + self.chance.below(20_000);
        let life = &mut self.nodes[at];
        if life.back_at_ms.is_some() {
            return;
        }
        life.back_at_ms = Some(back_at);
        life.state = NodeState::Fenced;
        self.version += 1;
        if self.controller == at {
            self.controller = self.another(at);
            self.term += 1;
        }
        for log in 0..self.logs.len() {
            if self.logs[log].leader == at {
                self.roll(log, "failover");
            }
        }
    }

    fn another(&mut self, than: usize) -> usize {
        let up: Vec<usize> = (0..self.nodes.len())
            .filter(|at| {
                *at != than && self.nodes[*at].back_at_ms.is_none() && !self.nodes[*at].drains
            })
            .collect();
        if up.is_empty() { than } else { up[self.chance.index(up.len())] }
    }

    fn write(&mut self, at: usize, seconds: u64) {
        let log = &mut self.logs[at];
        let records = log.pace * seconds + self.chance.below(log.pace + 1);
        log.end += i64::try_from(records).unwrap_or(0);
        let traffic = &mut self.nodes[log.leader].traffic;
        traffic.records_in += records;
        traffic.bytes_in += records * 300;
        traffic.bytes_out += records * 550;
    }

    fn roll(&mut self, at: usize, reason: &'static str) {
        let leader = self.logs[at].leader;
        let moves = matches!(reason, "failover" | "drain") || self.nodes[leader].drains;
        let next = if moves || self.chance.one_in(3) { self.another(leader) } else { leader };
        let members = self.members(leader);
        let now = self.now();
        let log = &mut self.logs[at];
        if log.end > log.base {
            let records = u64::try_from(log.end - log.base).unwrap_or(0);
            log.sealed.push(Segment {
                epoch: Epoch(i32::try_from(log.epoch).unwrap_or(i32::MAX)),
                open: false,
                base: Offset(log.base),
                end: Some(Offset(log.end)),
                bytes: Some(records * 300),
                max_timestamp_ms: Some(now),
                leader: node_id(leader),
                members,
                reason: log.reason.to_owned(),
                digest: None,
                in_bucket: false,
                unconfirmed: Vec::new(),
            });
        }
        if log.sealed.len() > SEGMENTS_MAX {
            log.sealed.remove(0);
        }
        log.base = log.end;
        log.opened_ms = self.now_ms;
        log.epoch += 1;
        log.reason = reason;
        log.leader = next;
        self.version += 1;
        self.changed.push(at);
    }

    /// Three replicas, starting with the leader.
    fn members(&self, leader: usize) -> Vec<NodeId> {
        let nodes = self.nodes.len();
        (0..nodes.min(3)).map(|step| node_id((leader + step) % nodes)).collect()
    }

    fn now(&self) -> TimestampMs {
        TimestampMs(BEGAN + i64::try_from(self.now_ms).unwrap_or(0))
    }

    /// The current snapshot.
    #[must_use]
    pub fn snapshot(&self) -> Snapshot {
        let voters = self.voters();
        self.with_health(Snapshot {
            observed: None,
            cluster: "demo".to_owned(),
            name: None,
            answered_by: node_id(self.controller),
            metadata_version: self.version,
            since: None,
            gone: Vec::new(),
            operations: Some(self.operations()),
            at_ms: self.now(),
            group: MetadataQuorum {
                voters_wanted: None,
                leader: Some(node_id(self.controller)),
                term: self.term,
                voters,
                quorum: voters / 2 + 1,
                silent_ms: None,
            },
            nodes: (0..self.nodes.len()).map(|at| self.node(at)).collect(),
            topics: self.topics.clone(),
            health: None,
            every_ms: None,
        })
    }

    fn told_topics(&self) -> Vec<Arc<TopicEntry>> {
        let of = self.logs.chunk_by(|one, other| one.name.topic == other.name.topic);
        let topic = |logs: &[Log]| TopicEntry {
            topic: logs[0].name.topic.clone(),
            replicas_target: u8::try_from(self.nodes.len().min(3)).unwrap_or(3),
            keeps: Some(Keeps { ms: Some(7_200_000), bytes: Some(4 << 30), segments: None }),
            partitions: logs.iter().map(|log| self.partition(log)).collect(),
        };
        of.map(topic).map(Arc::new).collect()
    }

    /// Updates `topics` for the next snapshot.
    pub(super) fn tell_changed(&mut self) {
        for at in std::mem::take(&mut self.changed) {
            let name = &self.logs[at].name;
            let entry = self.partition(&self.logs[at]);
            let Ok(topic) = self.topics.binary_search_by(|entry| entry.topic.cmp(&name.topic))
            else {
                continue;
            };
            let told = &self.topics[topic].partitions;
            let place = told.binary_search_by_key(&name.partition, |entry| entry.partition);
            if let Some(place) = place.ok().filter(|place| told[*place] != entry) {
                Arc::make_mut(&mut self.topics[topic]).partitions[place] = entry;
            }
        }
    }

    fn partition(&self, log: &Log) -> PartitionEntry {
        PartitionEntry {
            in_sync: None,
            partition: log.name.partition,
            epoch: Epoch(i32::try_from(log.epoch).unwrap_or(i32::MAX)),
            base: Offset(log.base),
            leader: node_id(log.leader),
            leader_serves: self.nodes[log.leader].back_at_ms.is_none(),
            members: self.members(log.leader),
            pinned: Vec::new(),
            write_quorum: 2.min(u8::try_from(self.nodes.len()).unwrap_or(2)),
            log_start: log.sealed.first().map_or(Offset(log.base), |first| first.base),
            segments: u64::try_from(log.sealed.len()).unwrap_or(0) + 1,
            sealed_bytes: log.sealed.iter().filter_map(|segment| segment.bytes).sum(),
            oldest_ms: log.sealed.first().and_then(|first| first.max_timestamp_ms),
            reason: log.reason.to_owned(),
        }
    }

    /// The newest `links` segments of a partition, oldest first.
    ///
    /// # Errors
    /// The partition does not exist.
    pub fn chain(&self, name: &PartitionName, links: usize) -> Result<Chain, String> {
        let log = self.logs.iter().find(|log| log.name == *name);
        let log = log.ok_or_else(|| format!("partition {name} does not exist"))?;
        let partition = self.partition(log);
        let records = u64::try_from(log.end - log.base).unwrap_or(0);
        let open = Segment {
            epoch: partition.epoch,
            open: true,
            base: partition.base,
            end: Some(Offset(log.end)),
            bytes: Some(records * 300),
            max_timestamp_ms: (records > 0).then(|| self.now()),
            leader: partition.leader,
            members: partition.members,
            reason: partition.reason,
            digest: None,
            in_bucket: false,
            unconfirmed: Vec::new(),
        };
        let skipped = (log.sealed.len() + 1).saturating_sub(links);
        let items = log.sealed.iter().cloned().chain(std::iter::once(open)).skip(skipped);
        Ok(Chain {
            metadata_version: self.version,
            topic: name.topic.clone(),
            topic_id: String::new(),
            partition: name.partition,
            log_start: partition.log_start,
            segments: partition.segments,
            replicas_target: 3,
            pinned: Vec::new(),
            items: items.collect(),
            losses: Vec::new(),
            gaps: Vec::new(),
        })
    }

    /// Returns the requested detail data.
    #[must_use]
    pub fn tell(&self, detail: &Detail) -> Update {
        match detail {
            Detail::Chain(name) => {
                let chain = self.chain(name, CHAIN_LINKS).map(Arc::new);
                Update::Chain { name: name.clone(), chain }
            }
            Detail::Groups => Update::Groups(Ok(Arc::new(self.groups()))),
            Detail::Clients => Update::Clients(Ok(Arc::new(self.clients()))),
            Detail::Playbooks => Update::Playbooks(Ok(Arc::new(self.playbooks()))),
            Detail::Topics => Update::Topics(Ok(Arc::new(self.topic_list()))),
            Detail::Topic(name) => Update::Topic(
                name.clone(),
                self.topic_status(name)
                    .map(Arc::new)
                    .ok_or_else(|| format!("there is no topic {name}")),
            ),
            Detail::Why(object) => Update::Why(
                object.clone(),
                self.why(object)
                    .map(|why| self.with_timeline(why, object))
                    .map(Arc::new)
                    .ok_or_else(|| format!("the demo has no figures of {}", object.name)),
            ),
            Detail::Definition => Update::Definition(Ok(Arc::new(self.definition()))),
            Detail::Settings => Update::Settings(Ok(Arc::new(self.settings()))),
            Detail::Whoami => Update::Whoami(Ok(Arc::new(clients::whoami()))),
            Detail::Rejections => Update::Rejections(Ok(Arc::new(self.rejections()))),
            Detail::Impact(node) => Update::Impact(*node, Ok(Arc::new(self.impact(*node)))),
            Detail::Timeline(of) => {
                Update::Timeline(of.clone(), Ok(Arc::new(self.timeline(of.as_ref()))))
            }
            Detail::Instances(of) => {
                Update::Instances(of.clone(), Ok(Arc::new(self.instances(of.as_ref()))))
            }
            Detail::Journeys => Update::Journeys(Ok(Arc::new(self.journeys()))),
            Detail::Followed(record) => {
                Update::Followed(record.clone(), self.followed(record).map(Arc::new))
            }
            Detail::Trace(name) => {
                Update::Trace(name.clone(), Ok(Arc::new(self.trace(&name.client))))
            }
            Detail::Charts(name) => Update::Charts(name.clone(), self.charts(name).map(Arc::new)),
            Detail::Moment(moment) => {
                Update::Moment(moment.clone(), Ok(Arc::new(self.timeline_until(moment))))
            }
            Detail::Users => Update::Users(Ok(Arc::new(clients::users()))),
            Detail::Group(name) => {
                Update::Group { name: name.clone(), group: self.group(name).map(Arc::new) }
            }
        }
    }

    /// The current snapshot, for messages.
    #[must_use]
    pub fn shared(&self) -> Arc<Snapshot> {
        Arc::new(self.snapshot())
    }
}

fn node_id(at: usize) -> NodeId {
    NodeId(i32::try_from(at).unwrap_or(i32::MAX - 1) + 1)
}
