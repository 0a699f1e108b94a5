//! Requests to other nodes for their stats, their clients and their open segments.
//!
//! A console requests the whole cluster from one node. That node requests the stats of the others
//! over the peer port, once for all clients within 0.7 s, and waits for [`PATIENCE`]. A node that
//! has not responded by then is shown with its last stats and their age; its response is cached
//! when it arrives.

use std::{sync::Arc, time::Duration};

use serde::{Deserialize, Serialize};
use walrus_admin_api::connection::{CLIENTS_PAGE_MAX, Client};
use walrus_broker::ask::{self, ANSWER_MAX};
use walrus_types::{Epoch, NodeId, Offset, TimestampMs, TopicPartition};

use crate::{Operator, unavailable::Unavailable};

/// How long a snapshot waits for the stats of other nodes.
pub const PATIENCE: Duration = Duration::from_millis(300);
/// How long a list of segments waits for the end of the open one.
const END_MAX: Duration = Duration::from_millis(500);

/// Asks a node for its stats.
#[derive(Debug, Default)]
pub(crate) struct GetStats;

/// Asks a leader for the state of the open segment of a partition.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct GetOpenSegment(pub(crate) TopicPartition);

/// Asks a node for its client connections.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ListClients {
    /// Only connections with greater numbers.
    pub(crate) after: Option<u64>,
    /// Connections in the page, at most.
    pub(crate) limit: usize,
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

/// Updates the cache, as far as the nodes respond within `patience`. Does not wait for nodes
/// that are fenced .
pub async fn gather(operator: &Arc<Operator>, patience: Duration) {
    let metadata = operator.broker.metadata();
    let nodes: Vec<NodeId> = metadata.nodes().iter().map(|(id, _)| *id).collect();
    operator.node_stats.keep_only(&nodes);
    let others = metadata.nodes().iter().filter(|(id, node)| {
        **id != operator.broker.identity.node && node.state != walrus_metadata::NodeState::Removed
    });
    let now = operator.broker.clock.uptime();
    let due: Vec<NodeId> =
        others.map(|(id, _)| *id).filter(|id| operator.node_stats.is_due(*id, now)).collect();

    for node in due {
        let asks = Arc::clone(operator);
        let mut stopping = operator.tasks.stopping();
        // A task of its own, so that a response is cached even if it comes too late for this call.
        operator.tasks.spawn("node stats", async move {
            tokio::select! {
                stats = ask::node(&asks.broker, node, GetStats, ANSWER_MAX) => {
                    let stats = stats.map_err(Unavailable::from);
                    asks.node_stats.received(node, stats, asks.broker.clock.uptime());
                }
                () = stopping.requested() => {}
            }
        });
    }
    let serves = |id| metadata.node(id).is_some_and(|node| node.state.serves());
    drop(tokio::time::timeout(patience, operator.node_stats.settled(serves)).await);
}

/// The open segment of a partition, from its leader. `None` if the leader does not respond in time
/// or has not loaded the partition, which this request does not change.
pub async fn open_at(operator: &Operator, leader: NodeId, id: TopicPartition) -> Option<Open> {
    if leader == operator.broker.identity.node {
        return open_here(operator, id);
    }
    ask::node(&operator.broker, leader, GetOpenSegment(id), END_MAX).await.ok().flatten()
}

pub(crate) fn open_here(operator: &Operator, id: TopicPartition) -> Option<Open> {
    let led = operator.broker.partitions().loaded(id)?;
    let (epoch, facts) = led.with_leader(|leader| (leader.epoch(), leader.facts()));
    let bytes = facts.bytes;
    let max_timestamp = facts.max_timestamp;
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
    if node == operator.broker.identity.node {
        return Ok(clients_here(operator, after, limit));
    }
    Ok(ask::node(&operator.broker, node, ListClients { after, limit }, ANSWER_MAX).await?)
}

pub(crate) fn clients_here(operator: &Operator, after: Option<u64>, limit: usize) -> ClientPage {
    let (page, more) = operator.frontend.clients.page(after, limit.min(CLIENTS_PAGE_MAX));
    let node = operator.broker.identity.node;
    let now = operator.broker.clock.uptime();
    ClientPage {
        items: page.iter().map(|connection| connection.statistics(node, now)).collect(),
        more,
    }
}
