//! Rates, latencies and explanations of the simulated cluster, by the rules of a real one.

use std::{collections::BTreeSet, sync::Arc};

use walrus_admin_api::{
    connection::{Activity, Client},
    finding::{Object, ObjectKind, Severity},
    health::ClusterHealth,
    snapshot::{Snapshot, TopicEntry},
    topic::{PartitionStatus, TopicLag, TopicList, TopicStatus},
    usage::{ClientUsage, Flow, Latencies, Stage, Timing, Usage},
    why::Why,
};
use walrus_diagnosis::why;
use walrus_types::{NodeId, Offset};

use super::{Log, Simulated, node_id};
use crate::model::{figures::Figures, verdict};

const RECORD_BYTES: u64 = 300;

impl Simulated {
    pub(super) fn with_health(&self, mut snapshot: Snapshot) -> Snapshot {
        for vitals in snapshot.nodes.iter_mut().filter_map(|entry| entry.vitals.as_mut()) {
            vitals.latencies = Some(latencies(vitals.wal.flush_p99_us));
        }
        let mut figures = Figures::default();
        figures.partitions = self.logs.len() as u64;
        figures.leaderless =
            self.logs.iter().filter(|log| self.nodes[log.leader].back_at_ms.is_some()).count()
                as u64;
        let causes = self.group("search-index").into_iter().filter_map(|status| status.group.cause);
        let troubles = causes.filter(|cause| cause.severity > Severity::Note).collect();
        let health =
            ClusterHealth { troubles, checks: Vec::new(), ..verdict::judged(&snapshot, &figures) };
        Snapshot { health: Some(Arc::new(health)), ..snapshot }
    }

    pub(super) fn topic_list(&self) -> TopicList {
        let mut items = self.statuses(|_| true);
        for status in &mut items {
            status.items = Vec::new();
        }
        TopicList { items, ..TopicList::default() }
    }

    pub(super) fn topic_status(&self, name: &str) -> Option<TopicStatus> {
        self.statuses(|topic| topic == name).pop()
    }

    fn statuses(&self, is_wanted: impl Fn(&str) -> bool) -> Vec<TopicStatus> {
        let status = |topic: &Arc<TopicEntry>| TopicStatus {
            topic: topic.topic.clone(),
            partitions: topic.partitions.len() as u64,
            keeps: topic.keeps.unwrap_or_default(),
            writers: writers(&topic.topic),
            configs: self.topic_configs(&topic.topic),
            ..TopicStatus::default()
        };
        let mut all: Vec<TopicStatus> =
            self.topics.iter().filter(|topic| is_wanted(&topic.topic)).map(status).collect();
        for log in self.logs.iter().filter(|log| self.nodes[log.leader].back_at_ms.is_none()) {
            let Ok(at) = all.binary_search_by(|status| status.topic.cmp(&log.name.topic)) else {
                continue;
            };
            let led = self.led(log);
            all[at].count(&led);
            all[at].now += led.now;
            all[at].minutes += led.now;
            all[at].items.push(led);
        }
        for group in self.groups().items.iter().filter_map(|listed| self.group(&listed.group).ok())
        {
            let lag = TopicLag {
                lag_records: group.group.lag_records,
                lag_ms: group.group.lag_ms,
                unknown: 0,
            };
            if let Some(first) = group.items.first()
                && let Some(status) = all.iter_mut().find(|status| status.topic == first.topic)
            {
                status.groups.insert(group.group.group, lag);
            }
        }
        all
    }

    fn led(&self, log: &Log) -> PartitionStatus {
        let log_start = log.sealed.first().map_or(Offset(log.base), |first| first.base);
        let end = Offset(log.end);
        PartitionStatus {
            partition: log.name.partition,
            leader: node_id(log.leader),
            log_start,
            end,
            bytes: end.since(log_start) * RECORD_BYTES,
            last_write_ms: Some(self.now()),
            now: flow(log.pace * RECORD_BYTES, 2 * log.pace * RECORD_BYTES),
        }
    }

    pub(super) fn usage(&self, clients: &[Client]) -> Vec<ClientUsage> {
        clients.iter().filter_map(|client| self.usage_of(client)).collect()
    }

    /// Only producers and consumers have figures.
    fn usage_of(&self, client: &Client) -> Option<ClientUsage> {
        let usual = latencies(900);
        let seconds = (self.now_ms / 1_000).max(1);
        let topic = self.topics.first()?.topic.clone();
        let mut now = Usage::default();
        let mut writes = BTreeSet::new();
        let mut reads = BTreeSet::new();
        match client.mostly? {
            Activity::Produce => {
                now.flow = flow(client.bytes_in / seconds, 0);
                now.latencies.produce = usual.produce;
                writes.insert(topic);
            }
            Activity::Fetch => {
                now.flow = flow(0, client.bytes_out / seconds);
                now.latencies.fetch = usual.fetch;
                reads.insert(topic);
            }
            Activity::Group | Activity::Other => return None,
        }
        Some(ClientUsage {
            client: client.client_id.clone()?,
            node: client.node,
            minutes: now.clone(),
            now,
            writes,
            reads,
            throttled_by: client.throttled_by().map(str::to_owned),
            error: None,
        })
    }

    pub(super) fn why(&self, Object { kind, name }: &Object) -> Option<Why> {
        let snapshot = self.snapshot();
        let health = snapshot.health.as_ref()?;
        let entries =
            |name: &str| Some(&self.topics.iter().find(|topic| topic.topic == name)?.partitions);
        Some(match kind {
            ObjectKind::Group => why::group(&self.group(name).ok()?, self.now()),
            ObjectKind::Client => {
                let mut usage = self.clients().usage;
                usage.retain(|usage| usage.client == *name);
                why::client(name, &usage, health)
            }
            ObjectKind::Topic => why::topic(&self.topic_status(name)?, entries(name)?, 1, health),
            ObjectKind::Partition => {
                let (name, index) = name.rsplit_once('/')?;
                let entry = entries(name)?.get(index.parse::<usize>().ok()?)?;
                why::partition(&self.topic_status(name)?, entry, 1, health)
            }
            ObjectKind::Node => {
                let node: NodeId = name.parse().ok()?;
                let entry = snapshot.nodes.iter().find(|entry| entry.node.node == node)?;
                let mut usage = Usage { flow: Flow::default(), latencies: latencies(900) };
                for log in self.logs.iter().filter(|log| node_id(log.leader) == node) {
                    usage.flow += self.led(log).now;
                }
                why::node(entry, entry.silent.is_none().then_some(&[usage.clone(), usage]), health)
            }
        })
    }
}

fn writers(topic: &str) -> BTreeSet<String> {
    match topic {
        "clicks" => ["clickstream", "mobile-gateway"].map(str::to_owned).into(),
        "orders" => ["checkout-1", "refunds"].map(str::to_owned).into(),
        _ => [format!("{topic}-api")].into(),
    }
}

fn flow(bytes_in: u64, bytes_out: u64) -> Flow {
    Flow {
        bytes_in: bytes_in as f64,
        records_in: (bytes_in / RECORD_BYTES) as f64,
        bytes_out: bytes_out as f64,
        records_out: (bytes_out / RECORD_BYTES) as f64,
        ..Flow::default()
    }
}

fn latencies(flush_p99_us: u64) -> Latencies {
    let timing = |mean_us: u64, stages: &[(Stage, u64)]| {
        Some(Timing {
            count: 1_000,
            mean_us,
            p50_us: mean_us,
            p99_us: mean_us * flush_p99_us / 410,
            stages_us: stages.iter().copied().collect(),
        })
    };
    Latencies {
        produce: timing(790, &[(Stage::Queue, 40), (Stage::Flush, 480), (Stage::Followers, 270)]),
        fetch: timing(90, &[(Stage::Queue, 20), (Stage::Read, 70)]),
        flush: timing(410, &[]),
    }
}
