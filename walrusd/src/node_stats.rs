//! The stats of every node: each collects its own, and caches those of the others.
//!
//! A console requests the whole cluster from one node. That node requests the stats of the others
//! over the peer port, once for all clients within 0.7 s, and waits for [`PATIENCE`]. A node that
//! has not responded by then is shown with its last stats and their age; its response is cached
//! when it arrives.

mod cache;

use std::{
    sync::{Arc, LazyLock},
    time::Duration,
};

use bytes::Bytes;
use futures::future::join_all;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::sync::oneshot;
use walrus_admin::{
    connection::{CLIENTS_PAGE_MAX, Client},
    snapshot::{
        BUSIEST_MAX, Busy, DiskView, LeaseView, NodeStats, RaftView, SecurityView, StoreView,
        WalView, WritesView,
    },
};
use walrus_broker::{disk, gc, process::ProcessFacts, rpc::NodeRequest, tasks};
use walrus_storage::{
    store::{PrunedHeld, StoreStats},
    wal::WalStats,
};
use walrus_types::{Epoch, NodeId, Offset, TimestampMs, TopicPartition, UptimeMs};

pub use self::cache::{Cached, StatsCache};
use crate::{
    ask::{self, ANSWER_MAX},
    operator::Operator,
    transactions,
    unavailable::Unavailable,
};

/// How long a snapshot waits for the stats of other nodes.
const PATIENCE: Duration = Duration::from_millis(300);
/// How long a list of segments waits for the end of the open one.
const END_MAX: Duration = Duration::from_millis(500);

/// A request to another node. As JSON, so the names of the variants are part of the protocol.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Question {
    /// Its stats. The response is [`NodeStats`] as JSON.
    #[serde(rename = "Vitals")]
    NodeStats,
    /// The open segment of a partition that it leads. The response is an [`Option`] of [`Open`].
    Open(TopicPartition),
    /// Its client connections. The response is a [`ClientPage`].
    Clients {
        /// Only connections with greater numbers.
        after: Option<u64>,
        /// Connections in the page, at most.
        limit: usize,
    },
}

/// A page of the client connections of one node, oldest first.
#[derive(Debug, Serialize, Deserialize)]
pub struct ClientPage {
    pub items: Vec<Client>,
    /// Whether there are further ones.
    pub more: bool,
}

/// The state of an open segment, from its leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Open {
    /// The leader epoch, which identifies the segment.
    pub epoch: Epoch,
    /// The high watermark.
    pub end: Offset,
    /// Bytes of its batches.
    pub bytes: u64,
    pub max_timestamp: TimestampMs,
}

/// Updates the cache, as far as the nodes respond within [`PATIENCE`].
pub async fn gather(operator: &Arc<Operator>) {
    let metadata = operator.metadata();
    let nodes: Vec<NodeId> = metadata.nodes().iter().map(|(id, _)| *id).collect();
    operator.node_stats.keep_only(&nodes);
    let others = metadata.nodes().iter().filter(|(id, node)| {
        **id != operator.identity.node && node.state != walrus_metadata::NodeState::Removed
    });
    let now = operator.clock.uptime();
    let due: Vec<NodeId> =
        others.map(|(id, _)| *id).filter(|id| operator.node_stats.is_due(*id, now)).collect();
    let mut responses = Vec::with_capacity(due.len());
    for node in due {
        let (done, response) = oneshot::channel::<()>();
        responses.push(response);
        let (asks, mut stopping) = (Arc::clone(operator), operator.tasks.stopping());
        // A task of its own, so that a response is cached even if it comes too late for this call.
        operator.tasks.spawn("node stats", async move {
            tokio::select! {
                stats = ask(&asks, node, Question::NodeStats, ANSWER_MAX) => {
                    asks.node_stats.received(node, stats, asks.clock.uptime());
                }
                () = stopping.requested() => {}
            }
            drop(done);
        });
    }
    drop(tokio::time::timeout(PATIENCE, join_all(responses)).await);
}

/// The open segment of a partition, from its leader. `None` if the leader does not respond in time
/// or has not loaded the partition, which this request does not change.
pub async fn open_at(operator: &Operator, leader: NodeId, id: TopicPartition) -> Option<Open> {
    if leader == operator.identity.node {
        return open_here(operator, id);
    }
    ask(operator, leader, Question::Open(id), END_MAX).await.ok().flatten()
}

fn open_here(operator: &Operator, id: TopicPartition) -> Option<Open> {
    let led = operator.partitions().loaded(id)?;
    let (epoch, facts) = led.with_leader(|leader| (leader.epoch(), leader.facts()));
    let (bytes, max_timestamp) = (facts.bytes, facts.max_timestamp);
    Some(Open { epoch, end: led.high_watermark_seen(), bytes, max_timestamp })
}

/// The client connections of a node.
///
/// # Errors
/// The node did not respond.
pub async fn clients_of(
    operator: &Operator,
    node: NodeId,
    after: Option<u64>,
    limit: usize,
) -> Result<ClientPage, Unavailable> {
    if node == operator.identity.node {
        return Ok(clients_here(operator, after, limit));
    }
    ask(operator, node, Question::Clients { after, limit }, ANSWER_MAX).await
}

fn clients_here(operator: &Operator, after: Option<u64>, limit: usize) -> ClientPage {
    let (page, more) = operator.clients.page(after, limit.min(CLIENTS_PAGE_MAX));
    let (node, now) = (operator.identity.node, operator.clock.uptime());
    ClientPage { items: page.iter().map(|one| one.statistics(node, now)).collect(), more }
}

async fn ask<T: DeserializeOwned>(
    operator: &Operator,
    node: NodeId,
    question: Question,
    patience: Duration,
) -> Result<T, Unavailable> {
    ask::node(operator, (node, NodeRequest::Vitals), question, patience).await
}

/// The stats of this node. Queries the file system: do not call it on a thread that serves clients.
pub fn of_self(operator: &Operator) -> NodeStats {
    let now = operator.clock.uptime();
    let metadata = operator.metadata();
    let stats = operator.store.stats();
    let group = operator.raft.quorum();
    let metrics = operator.raft.metrics();
    let number = |value: &serde_json::Value| value.as_u64().unwrap_or(0);
    let leader = group.leader().and_then(|leader| {
        group.members().into_iter().find(|member| member.id == leader).map(|one| one.peer.node)
    });
    let holders = |held: &PrunedHeld| held.holders.len() + held.unnamed;
    let ProcessFacts { resident_bytes, cpu_seconds, .. } = ProcessFacts::read();
    let of_disk = |space: disk::Space| DiskView {
        total_bytes: space.total_bytes,
        free_bytes: space.free_bytes,
    };
    NodeStats {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        at_ms: operator.clock.now(),
        uptime_ms: now.0,
        metadata_version: metadata.applied(),
        raft: RaftView {
            state: metrics["state"].as_str().unwrap_or("unknown").to_lowercase(),
            term: number(&metrics["current_term"]),
            leader,
            last: number(&metrics["last_log_index"]),
            applied: metadata.applied(),
            committed: number(&metrics["cluster_committed"]["index"]),
            snapshot: number(&metrics["snapshot"]["index"]),
            purged: number(&metrics["purged"]["index"]),
        },
        leases: leases(operator, now),
        traffic: operator.metrics.traffic(),
        wal: wal(&stats, operator.config.storage.hot_tail_bytes),
        store: StoreView {
            open_files: count(stats.open_files),
            disk_full: stats.disk_full,
            pruned_held: count(stats.deletions.held.len()),
            pruned_holders: count(stats.deletions.held.iter().map(holders).sum()),
            writes: Some(writes(operator, &stats)),
            scrub: Some(operator.scrubs.view()),
        },
        gc: Some(gc::vitals(operator, &stats.deletions, &metadata)),
        disk: disk::space(operator).map(of_disk),
        resident_bytes,
        cpu_ms: cpu_seconds.map(milliseconds),
        busiest: Some(busiest(operator, now)),
        security: Some(security(operator)),
        transactions: Some(transactions::view(operator)),
        bucket: operator.archive.view(),
    }
}

fn security(operator: &Operator) -> SecurityView {
    let counted = operator.metrics.read();
    SecurityView {
        certificate_days: operator.certificate_days(),
        handshakes_failed: counted.handshakes_failed,
        logins_failed: counted.logins_failed,
        requests_denied: operator.authorizer.denied(),
    }
}

/// The partitions that this node leads, by the write rate of their open segments.
fn busiest(operator: &Operator, now: UptimeMs) -> Vec<Busy> {
    let all = operator.partitions().all();
    let written = all.iter().filter_map(|led| {
        let (epoch, facts) = led.with_leader(|leader| (leader.epoch(), leader.facts()));
        let since_ms = now.since(facts.first_append?);
        let busy = Busy {
            topic: String::new(),
            partition: led.id().partition,
            epoch,
            bytes: facts.bytes,
            since_ms,
        };
        Some((busy.per_second(), led.id().topic, busy))
    });
    let mut written: Vec<_> = written.collect();
    written.sort_by(|(one, ..), (other, ..)| other.total_cmp(one));
    written.truncate(BUSIEST_MAX);
    let metadata = operator.metadata();
    let named = written.into_iter().filter_map(|(_, topic, busy)| {
        Some(Busy { topic: metadata.topic(topic)?.name.to_string(), ..busy })
    });
    named.collect()
}

fn wal(stats: &StoreStats, hot_tail_max_bytes: u64) -> WalView {
    let WalStats { groups, entries, bytes, flush, ring_used_bytes, ring_bytes, .. } = &stats.wal;
    let used = flush.buckets.iter().rposition(|count| *count > 0).map_or(0, |last| last + 1);
    WalView {
        ring_bytes: *ring_bytes,
        used_bytes: *ring_used_bytes,
        flushes: *groups,
        flush_p50_us: flush.quantile_us(0.5),
        flush_p99_us: flush.quantile_us(0.99),
        hot_tail_bytes: stats.unwritten_bytes,
        hot_tail_max_bytes,
        entries: *entries,
        bytes: *bytes,
        flush_counts: flush.buckets[..used].to_vec(),
    }
}

fn writes(operator: &Operator, stats: &StoreStats) -> WritesView {
    static CORES: LazyLock<usize> =
        LazyLock::new(|| std::thread::available_parallelism().map_or(1, usize::from));
    let led = operator.partitions().all();
    let waiting = led.iter().map(|led| {
        led.with_leader(|leader| leader.cursors().uncommitted_at(operator.identity.node))
    });
    // A full hot tail waits for the disk too.
    let is_full = stats.unwritten_bytes >= operator.config.storage.hot_tail_bytes;
    WritesView {
        direct_bytes: stats.direct.bytes,
        queued_bytes: if is_full { stats.unwritten_bytes } else { stats.wal.queued_bytes },
        unreplicated_records: waiting.sum(),
        cores: count(*CORES),
    }
}

fn count(of: usize) -> u64 {
    u64::try_from(of).unwrap_or(u64::MAX)
}

#[expect(clippy::cast_possible_truncation, reason = "2^64 ms exceed the lifetime of a process")]
#[expect(clippy::cast_sign_loss, reason = "CPU time is not negative")]
fn milliseconds(seconds: f64) -> u64 {
    (seconds * 1000.0) as u64
}

fn leases(operator: &Operator, now: UptimeMs) -> LeaseView {
    let mut view =
        LeaseView { silent_ms: operator.lease.since_extended_ms(now), ..LeaseView::default() };
    for partition in operator.partitions().all() {
        view.loaded += 1;
        view.rolling += u64::from(partition.is_rolling());
        view.without_lease += u64::from(partition.check_lease().is_err());
    }
    view
}

/// Handles a request of another node. The response is empty if this version does not know it.
pub async fn answer(operator: &Arc<Operator>, question: &[u8]) -> Bytes {
    let response = match serde_json::from_slice(question) {
        Ok(Question::NodeStats) => {
            let operator = Arc::clone(operator);
            let look = tasks::spawn_blocking(move || of_self(&operator)).await;
            look.ok().and_then(|vitals| serde_json::to_vec(&vitals).ok())
        }
        Ok(Question::Clients { after, limit }) => {
            serde_json::to_vec(&clients_here(operator, after, limit)).ok()
        }
        Ok(Question::Open(id)) => serde_json::to_vec(&open_here(operator, id)).ok(),
        Err(_of_a_later_version) => None,
    };
    response.unwrap_or_default().into()
}
