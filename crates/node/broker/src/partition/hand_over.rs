//! Moves all partition leaders away from a broker that stops, so that clients need not wait for a
//! failover.

use std::{sync::Arc, time::Duration};

use futures::future::join_all;
use tokio::time::{Instant, timeout_at};
use tracing::{info, warn};
use walrus_metadata::{Leader, Metadata, Open, Placement};
use walrus_replication::RollReason;

use crate::{broker::Broker, broker::HOLDERS_WAIT_MAX, nodes::is_alone};

/// Interval of the checks whether all are moved.
const LOOK_AGAIN: Duration = Duration::from_millis(10);
/// Partitions that one check loads.
const LOADS_MAX: usize = 256;

/// When every broker knows that this one stops, rolls that they have proposed before may still give
/// it partitions to lead. This much of a lease is left for them to arrive.
const LATE_ROLLS_PART: u32 = 10;

/// Rolls every partition that this broker leads to another in-service replica, including those that
/// it gets meanwhile. Takes `limit` at most. Partitions with a single replica stay.
pub async fn hand_over(broker: &Arc<Broker>, limit: Duration) {
    if is_alone(&broker.metadata()) {
        return;
    }
    let began = Instant::now();
    if let Some(clients) = broker.clients() {
        clients.settle_queues(None, HOLDERS_WAIT_MAX.min(limit / 2)).await;
    }
    let announced = Instant::now();
    broker.controller.leave();
    let _held = broker.hold_cursors().await;
    let mut handed = 0;
    let mut turn = 0;
    let mut known_since: Option<Instant> = None;
    let left = loop {
        let lease = broker.lease.ttl();
        // Without a controller nobody confirms it, but then no partition gets a new leader either.
        if broker.controller.is_known_to_leave() || announced.elapsed() >= lease {
            known_since.get_or_insert_with(Instant::now);
        }
        let gets_no_more =
            known_since.is_some_and(|since| since.elapsed() >= lease / LATE_ROLLS_PART);
        // In this order, so that a partition which a client loads in between is not missed.
        let unused = load_unused(broker, began + limit).await;
        let (loaded, begun) = roll_away(broker, &mut turn);
        handed += begun;
        let left = unused + loaded;
        if (left == 0 && gets_no_more) || began.elapsed() >= limit {
            break left;
        }
        tokio::time::sleep(LOOK_AGAIN).await;
    };
    if left == 0 {
        info!(leases = handed, "moved all partition leaders to other brokers");
    } else {
        warn!(leases = handed, left, "shutdown timeout: some partition leaders were not moved");
    }
}

/// Loads partitions that no client has asked for, so that they can roll too. Otherwise they would
/// have no leader until the controller has sealed them. Returns their number.
async fn load_unused(broker: &Arc<Broker>, until: Instant) -> usize {
    let metadata = broker.metadata();
    let me = broker.leader();
    let mut loads = Vec::new();
    for (id, chain) in metadata.led_by(|leader| leader == me) {
        if broker.partitions().loaded(id).is_none()
            && to_another(&metadata, chain.open(), 0).is_some()
            && let Some(topic) = broker.topic_by_id(id.topic)
        {
            loads.push((topic, id.partition.0));
        }
    }
    let some = loads.iter().take(LOADS_MAX).map(|(topic, index)| broker.partition(topic, *index));
    // One that is not loaded counts as left again.
    drop(timeout_at(until, join_all(some)).await);
    loads.len()
}

/// Starts rolls of all partitions that another replica can lead. Returns their number, and the
/// number of rolls started.
fn roll_away(broker: &Arc<Broker>, turn: &mut usize) -> (usize, usize) {
    let metadata = broker.metadata();
    let mut left = 0;
    let mut begun = 0;
    for partition in broker.partitions().all() {
        let chain = metadata.partition(partition.id());
        let open = chain.map(|chain| chain.open()).filter(|open| open.leader == broker.leader());
        let Some(open) = open else { continue };
        if partition.is_closed() {
            continue;
        }
        let Some(to) = to_another(&metadata, open, *turn) else { continue };
        left += 1;
        if partition.begin_roll_to(open.key.epoch, RollReason::Drain, to, broker.clock.uptime()) {
            *turn += 1;
            begun += 1;
        }
    }
    (left, begun)
}

/// The same replicas with another leader: the `turn`-th of those that can lead.
fn to_another(metadata: &Metadata, open: &Open, turn: usize) -> Option<Placement> {
    let others: Vec<Leader> = open
        .replicas
        .iter()
        .filter(|member| member.node != open.leader.node)
        .filter_map(|member| {
            let node = metadata.node(member.node).filter(|node| node.storage == member.storage)?;
            Some(Leader { node: member.node, broker_epoch: node.broker_epoch })
        })
        .filter(|leader| metadata.may_lead(*leader))
        .collect();
    let leader = *others.get(turn % others.len().max(1))?;
    Some(Placement { leader, replicas: open.replicas.to_vec(), write_quorum: open.write_quorum })
}
