//! Waits until the replicas of an unproven node are complete, and reports the begin and the end.
//!
//! The start has taken its votes on the segments that were open (M21), and `replica/end.rs` completes
//! each of its sealed segments. So it is proven when all of them are sealed and whole on this disk.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use tokio::time::sleep;
use tracing::{debug, info, warn};
use walrus_admin_parts::event::Severity;
use walrus_host::spawn_blocking;
use walrus_metadata::{Metadata, Placement, Reason, Segment as Link};
use walrus_types::{NodeId, SegmentId, limits::CHANGES_PER_COMMAND_MAX};

use crate::{
    Broker,
    controller::messages::{self, Order, Orders},
    node_events,
    peer::{Lane, Recipient, Subject},
};

/// The pause between two looks at the segments that are not complete.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The time limit of a request to roll segments.
const ORDER_MAX: Duration = Duration::from_secs(2);

/// Runs until this node is proven, or stops.
pub(crate) async fn run(broker: Arc<Broker>) {
    let Some(why) = &broker.history.doubt_at_start else { return };
    let node = broker.identity.node;
    let what = format!("the disk of {node} has gone back in time: {why}");
    warn!("{what}; the node is unproven until it has caught up");
    node_events::add_own(
        &broker,
        Severity::Warn,
        format!("{what}; it is unproven until it has caught up"),
    );
    tokio::select! {
        () = prove_records(&broker) => {}
        () = broker.draining() => return,
    }
    let what = format!("{node} has caught up and is proven again");
    info!("{what}");
    node_events::add_own(&broker, Severity::Info, what);
}

async fn prove_records(broker: &Arc<Broker>) {
    if !broker.history.doubt().records {
        return;
    }
    let metadata = broker.metadata();
    let held = metadata.held_by(broker.identity.node);
    let mut left: Vec<SegmentId> = held.map(|(partition, link)| link.key().of(partition)).collect();
    drop(metadata);
    loop {
        left = still_unproven(broker, &left).await;
        // Until the node has started over, its witnesses would accuse it again.
        if left.is_empty() && broker.history.doubt().abandoned.is_none() {
            let history = Arc::clone(&broker.history);
            match spawn_blocking(move || history.settle(|marks| marks.doubt.records = false)).await
            {
                Ok(Err(why)) => {
                    warn!(%why, "cannot save that the replicas have caught up; will retry");
                }
                Ok(Ok(())) | Err(_) => return,
            }
        }
        sleep(LOOK_EVERY).await;
    }
}

/// Those of `segments` that may still lack records here. Has the open ones rolled, because they could
/// stay open for days.
async fn still_unproven(broker: &Arc<Broker>, segments: &[SegmentId]) -> Vec<SegmentId> {
    let metadata = broker.metadata();
    let me = broker.replica_id();
    let mut left = Vec::new();
    let mut sealed_here = Vec::new();
    let mut orders: BTreeMap<NodeId, Vec<Order>> = BTreeMap::new();
    for id in segments.iter().copied() {
        match link(&metadata, id).filter(|link| link.replicas().contains(&me)) {
            Some(Link::Open(open)) if broker.store.may_be_short(id) => {
                left.push(id);
                let replicas = open.replicas.to_vec();
                let placement =
                    Placement { leader: open.leader, replicas, write_quorum: open.write_quorum };
                let order = Order {
                    partition: id.partition,
                    epoch: id.epoch,
                    reason: Reason::Widen,
                    placement,
                };
                orders.entry(open.leader.node).or_default().push(order);
            }
            // What an only replica lacks is a loss, which has findings of its own.
            Some(Link::Sealed(_, sealed))
                if sealed.replicas.len() > 1 && !has_gap(&metadata, id) =>
            {
                sealed_here.push((id, sealed.bytes));
            }
            Some(_) | None => {}
        }
    }
    for (leader, mut orders) in orders {
        orders.truncate(CHANGES_PER_COMMAND_MAX);
        order_rolls(broker, &metadata, leader, orders).await;
    }
    for some in sealed_here.chunks(CHANGES_PER_COMMAND_MAX) {
        let complete = broker.replicas.complete_among(some.to_vec()).await.unwrap_or_default();
        left.extend(some.iter().map(|(id, _)| *id).filter(|id| !complete.contains(id)));
    }
    left
}

fn link(metadata: &Metadata, id: SegmentId) -> Option<Link<'_>> {
    metadata.partition(id.partition)?.segment_at(id.base).filter(|link| link.key() == id.into())
}

fn has_gap(metadata: &Metadata, id: SegmentId) -> bool {
    metadata.partition(id.partition).is_some_and(|chain| chain.gaps().get(&id.into()).is_some())
}

async fn order_rolls(broker: &Broker, metadata: &Metadata, leader: NodeId, orders: Vec<Order>) {
    // The controller seals the segments of a leader that is gone, such as this node before its start.
    if leader == broker.identity.node {
        return;
    }
    let Some(node) = metadata.node(leader) else { return };
    let at = &node.addresses.peer;
    let to = Recipient { host: &at.host, port: at.port, storage: Some(node.storage) };
    let body = messages::encode(&Orders(orders));
    if let Err(why) = broker.peers.ask(to, Lane::Request, Subject::Roll, body, ORDER_MAX).await {
        debug!(%leader, %why, "cannot ask a leader to roll unproven segments; will retry");
    }
}
