//! What a broker does while no controller answers: it asks its followers whether it still leads, and
//! sends its clients away when it seems to be cut off.
//!
//! The cause may be an overloaded machine, so none of this grows with the number of partitions.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    ops::Range,
    sync::{Arc, Weak},
    time::Duration,
};

use tracing::{info, warn};
use walrus_types::{NodeId, UptimeMs, planted};

use super::Partition;
use crate::{broker::Broker, nodes::is_alone};

/// Interval of the probes while no controller answers.
const PROBE_EVERY: Duration = Duration::from_millis(150);
/// A controller without an answer for this time counts as silent.
const SILENT_MS: u64 = 300;
/// The shortest time between two passes over all partitions. A probe without an answer for this time
/// is repeated too, because its partition may have been closed.
const PASS_EVERY_MS: u64 = 1_000;
/// Voters flush before they answer, so there is no controller while most of their disks hang. If
/// the disk of this broker hangs too, that is assumed to be the reason: nobody else leads, and
/// clients wait here. A longer hang is a problem of this broker alone.
const DISK_HANGS: Range<Duration> = Duration::from_millis(500)..Duration::from_secs(30);

/// Whether this broker has lost contact with the cluster. Others may have fenced it, so what it
/// knows about leaders may be old, and clients must not rely on it.
pub fn is_cut_off(broker: &Broker) -> bool {
    let since_contact = Duration::from_millis(broker.lease.since_contact_ms(broker.clock.uptime()));
    // After two leases, a controller that others reach has fenced this broker.
    since_contact >= 2 * broker.lease.ttl() && !is_alone(&broker.metadata())
}

/// While no controller answers, probes the followers: their answers then extend the leases, also of
/// idle partitions (L6). Without any contact, fails waiting requests.
pub(crate) async fn run(broker: Arc<Broker>) {
    let mut ticks = tokio::time::interval(PROBE_EVERY);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut probes = Probes::default();
    // When waiting requests were last failed; `None` while the broker has contact.
    let mut failed_at: Option<UptimeMs> = None;
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            () = broker.draining() => return,
        }
        let now = broker.clock.uptime();
        // A single broker sends no heartbeats, so its controller always seems silent. It has no
        // followers to probe.
        let is_single = is_alone(&broker.metadata());
        if !is_single && broker.lease.since_extended_ms(now) >= SILENT_MS {
            probes.send(&broker, now);
        }
        // A single broker is always in contact with its cluster.
        if is_single || DISK_HANGS.contains(&broker.flush_age()) {
            broker.lease.contacted(now);
        }
        if !is_cut_off(&broker) {
            if failed_at.take().is_some() {
                info!("contact with the controller restored");
            }
            continue;
        }
        if failed_at.is_none() {
            warn!(
                "no contact with a controller: rejecting clients so that they look for another leader"
            );
        }
        if failed_at.is_none_or(|at| now.since(at) >= PASS_EVERY_MS) {
            failed_at = Some(now);
            broker.partitions().all().iter().for_each(|partition| partition.fail_waiting(now));
        }
    }
}

/// One probe for each other node. Its answer counts for all partitions.
#[derive(Debug, Default)]
struct Probes {
    /// The partition through which each node is asked.
    ways: BTreeMap<NodeId, Weak<Partition>>,
    chosen_at: Option<UptimeMs>,
    /// The last probe of each node.
    sent: BTreeMap<NodeId, UptimeMs>,
}

impl Probes {
    fn send(&mut self, broker: &Broker, now: UptimeMs) {
        if planted::is("all-partitions-probed") {
            broker.partitions().all().iter().for_each(Partition::probe);
            return;
        }
        if self.chosen_at.is_none_or(|at| now.since(at) >= PASS_EVERY_MS) {
            self.choose_ways(broker);
            self.chosen_at = Some(now);
        }
        for (node, way) in &self.ways {
            let is_awaited = |sent: &UptimeMs| {
                broker.lease.accepted_by(*node) < Some(*sent) && now.since(*sent) < PASS_EVERY_MS
            };
            if self.sent.get(node).is_some_and(is_awaited) {
                continue;
            }
            let Some(partition) = way.upgrade() else { continue };
            for reached in partition.probed_nodes() {
                self.sent.insert(reached, now);
            }
            partition.probe();
        }
    }

    fn choose_ways(&mut self, broker: &Broker) {
        let others = broker.metadata().serving_except(broker.identity.node).count();
        self.ways.clear();
        for partition in broker.partitions().all() {
            for node in partition.probed_nodes() {
                if let Entry::Vacant(way) = self.ways.entry(node) {
                    way.insert(Arc::downgrade(&partition));
                }
            }
            if self.ways.len() >= others {
                break;
            }
        }
        self.sent.retain(|node, _| self.ways.contains_key(node));
    }
}
