//! Segment deletion on every node, and resuming time-based retention.

use axum::http::Uri;
use tracing::info;
use walrus_admin_api::{
    event::Severity,
    gc::{GcStatus, NodeGc, ResumeRequest, Resumed},
    snapshot::NodeStats,
};
use walrus_broker::{gc, node_events};
use walrus_host::spawn_blocking;
use walrus_metadata::NodeState;
use walrus_operator::{Operator, node_stats, node_stats::of_self, operations::refusal::broken_off};
use walrus_types::NodeId;

use super::answer::{Answer, Live, Reply, Sent, parameters};

pub(super) async fn status(Live(operator): Live, uri: Uri) -> Answer<GcStatus> {
    parameters(&uri, &[])?;
    node_stats::others::gather(&operator, node_stats::others::PATIENCE).await;
    // Reads the free space of this node's disk, which may block.
    let look = spawn_blocking(move || {
        let metadata = operator.broker.metadata();
        let known = metadata.nodes().iter().filter(|(_, node)| node.state != NodeState::Removed);
        GcStatus {
            answered_by: operator.broker.identity.node,
            at_ms: operator.broker.clock.now(),
            items: known.map(|(id, _)| of(&operator, *id)).collect(),
        }
    });
    Ok(Reply(look.await.map_err(|why| broken_off(&why))?))
}

/// An operator confirms that this node's clock is right.
pub(super) async fn resume(
    Live(operator): Live,
    Sent(ResumeRequest {}): Sent<ResumeRequest>,
) -> Answer<Resumed> {
    let pause = gc::pause(&operator.broker);
    if operator.broker.time.confirm().is_some() {
        let message = "an operator confirmed its clock: time-based retention continues".to_owned();
        info!("{message}");
        node_events::add_own(&operator.broker, Severity::Info, message);
    }
    Ok(Reply(Resumed { node: operator.broker.identity.node, pause }))
}

fn of(operator: &Operator, node: NodeId) -> NodeGc {
    if node == operator.broker.identity.node {
        return entry(node, Some(&of_self(operator)), Some(0), None);
    }
    let cached = operator.node_stats.of(node);
    let age = cached.stats.as_ref().map(|(_, at)| operator.broker.clock.uptime().since(*at));
    let stats = cached.stats.as_ref().map(|(stats, _)| &**stats);
    entry(node, stats, age, cached.error.map(Into::into))
}

fn entry(
    node: NodeId,
    stats: Option<&NodeStats>,
    age_ms: Option<u64>,
    silent: Option<String>,
) -> NodeGc {
    NodeGc {
        node,
        gc: stats.and_then(|stats| stats.gc.clone()),
        disk: stats.and_then(|stats| stats.disk),
        disk_full: stats.is_some_and(|stats| stats.store.disk_full),
        age_ms,
        silent,
    }
}
