//! Topics with their sizes, rates, writers and readers. Each node reports the partitions that it
//! leads, its clients, and the groups that it coordinates.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use walrus_admin_api::{
    topic::{PartitionStatus, TopicList, TopicStatus},
    usage::Flow,
};
use walrus_broker::{ask, controller::monitor};
use walrus_host::spawn_blocking;
use walrus_metadata::{Chain, Topic};
use walrus_types::{TimestampMs, TopicId, TopicPartition};

use crate::{
    Operator,
    lag::{self, Statuses},
    node_stats::others,
    views::snapshot::keeps_of,
    windows::Window,
};

/// Client ids that a node names as writers of a topic, and as readers.
const CLIENTS_MAX: usize = 20;

/// How closely a node looks at topics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Depth {
    /// Opens no partition and measures no group.
    AtHand,
    Sums,
    Partitions,
}

/// Asks a node for its part of these topics.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct DescribeTopics(pub(crate) Vec<TopicId>, pub(crate) Depth);

/// A page of all topics.
pub async fn list(
    operator: &Arc<Operator>,
    after: Option<&str>,
    limit: usize,
    depth: Depth,
) -> TopicList {
    let metadata = operator.broker.metadata();
    let mut topics: Vec<&Arc<Topic>> =
        metadata.topics().filter(|topic| Some(&*topic.name) > after).collect();
    topics.sort_by_key(|topic| &topic.name);
    let has_more = topics.len() > limit;
    topics.truncate(limit);
    let next = if has_more { topics.last().map(|last| last.name.to_string()) } else { None };
    TopicList { next, ..gather(operator, &topics, depth).await }
}

/// A topic with its partitions.
pub async fn one(operator: &Arc<Operator>, topic: &Arc<Topic>) -> TopicStatus {
    gather(operator, &[topic], Depth::Partitions).await.items.remove(0)
}

/// `topics` are in the order of their names.
pub(crate) async fn gather(
    operator: &Arc<Operator>,
    topics: &[&Arc<Topic>],
    depth: Depth,
) -> TopicList {
    let ids: Vec<TopicId> = topics.iter().map(|topic| topic.id).collect();
    let request = DescribeTopics(ids.clone(), depth);
    let patience = if depth == Depth::Partitions { ask::QUICK } else { ask::ANSWER_MAX };
    let others = ask::others(&operator.broker, request, patience);
    let (own, others) = tokio::join!(here(operator, ids, depth), others);
    let status = |topic: &&Arc<Topic>| {
        let config = operator.broker.view(topic).config;
        TopicStatus {
            topic: topic.name.to_string(),
            partitions: topic.partitions().len() as u64,
            keeps: keeps_of(&monitor::keep(&config)),
            compacted: Some(config.cleanup.compact),
            configs: topic.configs().clone(),
            ..TopicStatus::default()
        }
    };
    let mut items: Vec<TopicStatus> = topics.iter().map(status).collect();
    for part in others.received.into_iter().flatten().chain(own) {
        if let Ok(at) = items.binary_search_by(|status| status.topic.cmp(&part.topic)) {
            items[at].add(part);
        }
    }
    TopicList { items, next: None, missing: others.missing }
}

/// The part of this node. Partitions that it leaves out count as unknown.
pub(crate) async fn here(
    operator: &Arc<Operator>,
    ids: Vec<TopicId>,
    depth: Depth,
) -> Vec<TopicStatus> {
    let mut groups = Arc::clone(&operator.lags.watched().statuses);
    if depth != Depth::AtHand {
        // A task of its own: what takes too long for this answer is ready for the next one.
        let fresh = tokio::spawn(refresh(Arc::clone(operator), ids.clone()));
        if let Ok(Ok(Some(fresh))) = timeout(ask::QUICK / 2, fresh).await {
            groups = fresh;
        }
    }
    let operator = Arc::clone(operator);
    spawn_blocking(move || parts(&operator, &ids, depth, &groups)).await.unwrap_or_default()
}

/// Opens the partitions that an earlier run of this node has left open, and measures the groups.
async fn refresh(operator: Arc<Operator>, ids: Vec<TopicId>) -> Option<Arc<Statuses>> {
    let broker = &operator.broker;
    let me = operator.broker.leader();
    for id in ids {
        let Some(view) = broker.topic_by_id(id) else { continue };
        let is_left =
            |chain: &Chain| chain.open().leader.node == me.node && chain.open().leader != me;
        let left: Vec<i32> = view
            .topic
            .partitions()
            .iter()
            .filter(|(_, chain)| is_left(chain))
            .map(|(index, _)| index.0)
            .collect();
        broker.load_partitions(&view, left.clone().into_iter()).await;
        for index in left {
            // One that fails is reported as unknown, and by the health check.
            drop(broker.partition(&view, index).await);
        }
    }
    lag::statuses(&operator).await.ok()
}

fn parts(
    operator: &Operator,
    ids: &[TopicId],
    depth: Depth,
    groups: &Statuses,
) -> Vec<TopicStatus> {
    let metadata = operator.broker.metadata();
    let has_quorum = operator.silent_ms().is_none();
    let mut parts = BTreeMap::new();
    for topic in ids.iter().filter_map(|id| metadata.topic(*id)) {
        let [now, minutes] = [Window::Now, Window::Minutes]
            .map(|window| operator.windows.lock().topic(window, topic.id));
        let mut part =
            TopicStatus { topic: topic.name.to_string(), now, minutes, ..TopicStatus::default() };
        if has_quorum {
            for (index, chain) in topic.partitions() {
                let id = TopicPartition { topic: topic.id, partition: *index };
                let Some(led) = partition(operator, id, chain) else { continue };
                part.count(&led);
                if depth == Depth::Partitions {
                    part.items.push(PartitionStatus {
                        now: operator.windows.lock().partition(id),
                        ..led
                    });
                }
            }
        }
        parts.insert(topic.id, part);
    }
    let clients = operator.windows.lock().clients(Window::Minutes);
    for (client, tally) in clients.0 {
        crate::schemas::usage::add(&mut parts, metadata.schemas(), &client, &tally);
        for (id, flow) in tally.flows {
            let Some(part) = parts.get_mut(&id.topic) else { continue };
            for (names, bytes) in
                [(&mut part.writers, flow.bytes_in), (&mut part.readers, flow.bytes_out)]
            {
                if bytes > 0.0 && names.len() < CLIENTS_MAX {
                    names.insert(client.to_string());
                }
            }
            if let Some(bytes) = tally.largest_batches.get(&id.topic) {
                part.largest_batches.insert(client.to_string(), *bytes);
            }
            // Only the writers with the largest batches matter for a lower limit.
            if part.largest_batches.len() > CLIENTS_MAX
                && let Some((smallest, _)) =
                    part.largest_batches.iter().min_by_key(|(_, bytes)| **bytes)
            {
                part.largest_batches.remove(&smallest.clone());
            }
        }
    }
    for (group, lag) in
        groups.iter().flat_map(|status| status.items.iter().map(|lag| (&status.group.group, lag)))
    {
        let Some(part) =
            metadata.topic_named(&lag.topic).and_then(|topic| parts.get_mut(&topic.id))
        else {
            continue;
        };
        let sum = part.groups.entry(group.clone()).or_default();
        sum.lag_records += lag.lag_records.unwrap_or(0);
        sum.lag_ms = sum.lag_ms.max(lag.lag_ms.unwrap_or(0));
        sum.unknown += u64::from(lag.lag_records.is_none());
    }
    parts.into_values().collect()
}

/// The size of the partitions that this node leads; `None` if it leads none.
pub(crate) fn led_bytes(operator: &Operator, topic: &Topic) -> Option<u64> {
    let led = topic.partitions().iter().filter_map(|(index, chain)| {
        partition(operator, TopicPartition { topic: topic.id, partition: *index }, chain)
    });
    led.map(|led| led.bytes).reduce(|sum, bytes| sum + bytes)
}

/// `None` unless this node leads the partition.
fn partition(operator: &Operator, id: TopicPartition, chain: &Chain) -> Option<PartitionStatus> {
    let segment = Some(chain.open()).filter(|open| open.leader == operator.broker.leader())?;
    // A segment that its leader has not loaded yet is empty.
    let open = others::open_here(operator, id).filter(|open| open.epoch >= segment.key.epoch);
    let sealed: u64 = chain.sealed().iter().map(|(_, sealed)| sealed.bytes).sum();
    let newest = open
        .map(|segment| segment.max_timestamp)
        .max(chain.sealed().last().map(|(_, segment)| segment.max_timestamp));
    Some(PartitionStatus {
        partition: id.partition,
        leader: segment.leader.node,
        log_start: chain.log_start(),
        end: open.map_or(segment.key.base, |open| open.end),
        bytes: sealed + open.map_or(0, |open| open.bytes),
        last_write_ms: newest.filter(|at| *at > TimestampMs::NONE),
        now: Flow::default(),
    })
}
