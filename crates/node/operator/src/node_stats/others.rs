//! Requests to other nodes for their stats, their clients and their open segments.
//!
//! A console requests the whole cluster from one node. That node requests the stats of the others
//! over the peer port, once for all clients within 0.7 s, and waits for [`PATIENCE`]. A node that
//! has not responded by then is shown with its last stats and their age; its response is cached
//! when it arrives.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures::future::join_all;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::{sync::oneshot, task::spawn_blocking};
use walrus_admin_api::connection::{CLIENTS_PAGE_MAX, Client};
use walrus_broker::rpc::NodeRequest;
use walrus_types::{Epoch, NodeId, Offset, TimestampMs, TopicPartition};

use crate::{
    Operator,
    ask::{self, ANSWER_MAX},
    node_stats::of_self,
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
    let metadata = operator.broker.metadata();
    let nodes: Vec<NodeId> = metadata.nodes().iter().map(|(id, _)| *id).collect();
    operator.node_stats.keep_only(&nodes);
    let others = metadata.nodes().iter().filter(|(id, node)| {
        **id != operator.broker.identity.node && node.state != walrus_metadata::NodeState::Removed
    });
    let now = operator.broker.clock.uptime();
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
                    asks.node_stats.received(node, stats, asks.broker.clock.uptime());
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
    if leader == operator.broker.identity.node {
        return open_here(operator, id);
    }
    ask(operator, leader, Question::Open(id), END_MAX).await.ok().flatten()
}

fn open_here(operator: &Operator, id: TopicPartition) -> Option<Open> {
    let led = operator.broker.partitions().loaded(id)?;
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
    if node == operator.broker.identity.node {
        return Ok(clients_here(operator, after, limit));
    }
    ask(operator, node, Question::Clients { after, limit }, ANSWER_MAX).await
}

fn clients_here(operator: &Operator, after: Option<u64>, limit: usize) -> ClientPage {
    let (page, more) = operator.frontend.clients.page(after, limit.min(CLIENTS_PAGE_MAX));
    let (node, now) = (operator.broker.identity.node, operator.broker.clock.uptime());
    ClientPage { items: page.iter().map(|one| one.statistics(node, now)).collect(), more }
}

async fn ask<T: DeserializeOwned>(
    operator: &Operator,
    node: NodeId,
    question: Question,
    patience: Duration,
) -> Result<T, Unavailable> {
    ask::node(operator, node, NodeRequest::Vitals, question, patience).await
}

/// Handles a request of another node. The response is empty if this version does not know it.
pub async fn answer(operator: &Arc<Operator>, question: &[u8]) -> Bytes {
    let response = match serde_json::from_slice(question) {
        Ok(Question::NodeStats) => {
            let operator = Arc::clone(operator);
            let look = spawn_blocking(move || of_self(&operator)).await;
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
