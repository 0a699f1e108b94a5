//! Tries new connections to the other nodes. Open ones outlive a wrong certificate or a new firewall
//! rule, and two nodes may have none until a third one stops.
//!
//! The results go to the health check, and with the heartbeats to the controller.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use parking_lot::Mutex;
use tokio::time::timeout;
use walrus_admin_api::health::Finding;
use walrus_broker::Broker;
use walrus_controller::liveness::{DIAL_FAILURES_MIN, Dial, Dialer};
use walrus_diagnosis::health::reported;
use walrus_metadata::Metadata;
use walrus_types::{BrokerEpoch, NodeId};

const TRY_EVERY: Duration = Duration::from_secs(10);
const TRY_AGAIN: Duration = Duration::from_secs(1);

/// For each node: the attempts that have failed in a row, and why the last one did.
#[derive(Debug, Default)]
pub(crate) struct Reach(Mutex<BTreeMap<(NodeId, BrokerEpoch), (u32, String)>>);

impl Reach {
    /// Runs until the broker stops.
    pub(crate) async fn run(self: Arc<Self>, broker: Arc<Broker>) {
        let work = async {
            let mut dialer = Dialer::default();
            let mut views = broker.raft.watch();
            loop {
                let metadata = broker.metadata();
                let are_reached = self.try_all(&broker, &metadata, &mut dialer).await;
                // A node that has registered gets no leaderships before somebody has reached it.
                let registered = async {
                    if views.wait_for(|next| has_new_node(&metadata, next)).await.is_err() {
                        std::future::pending::<()>().await;
                    }
                };
                let pause = if are_reached { TRY_EVERY } else { TRY_AGAIN };
                let _is_due = timeout(pause, registered).await;
            }
        };
        tokio::select! {
            () = work => {}
            () = broker.draining() => {}
        }
    }

    /// Returns whether all count as reached.
    async fn try_all(&self, broker: &Broker, metadata: &Metadata, dialer: &mut Dialer) -> bool {
        let me = broker.identity.node;
        let tries = metadata.serving_except(me).map(|(id, node)| async move {
            let failure = broker.peers.probe(node, None).await.err();
            let dial =
                Dial { node: *id, broker_epoch: node.broker_epoch, works: failure.is_none() };
            (dial, failure.map(|failure| failure.text))
        });
        let (tried, failures): (Vec<Dial>, Vec<_>) = join_all(tries).await.into_iter().unzip();
        let reaches_itself = match (&tried[..], metadata.node(me)) {
            ([only], Some(own)) if !only.works => broker.peers.probe(own, None).await.is_ok(),
            _ => false,
        };
        let evidence = dialer.round(&tried, reaches_itself, broker.clock.uptime());
        let are_reached = evidence.iter().filter(|dial| dial.works).count() == tried.len();
        broker.controller.set_dials(evidence);
        let mut known = self.0.lock();
        let earlier = std::mem::take(&mut *known);
        for (dial, why) in tried.iter().zip(failures) {
            let Some(why) = why else { continue };
            let node = (dial.node, dial.broker_epoch);
            let count = earlier.get(&node).map_or(1, |(count, _)| count.saturating_add(1));
            if count == DIAL_FAILURES_MIN {
                tracing::warn!(node = %node.0, why, "cannot connect to another node");
            }
            known.insert(node, (count, why));
        }
        are_reached
    }

    /// The nodes that the controller has found unreachable, and then those that this one cannot reach.
    pub(crate) fn findings(&self, broker: &Broker) -> Vec<Finding> {
        let metadata = broker.metadata();
        let mut findings = Vec::new();
        for id in broker.controller.node_reports().undialable {
            if let Some(node) = metadata.node(id).filter(|node| node.state.serves()) {
                let address = format!("{}:{}", node.addresses.peer.host, node.addresses.peer.port);
                findings.push(reported::unreachable(id, &address, metadata.leases_of(id)));
            }
        }
        let known = self.0.lock();
        let lasting = known.iter().filter(|((id, epoch), (count, _))| {
            *count >= DIAL_FAILURES_MIN
                && metadata
                    .node(*id)
                    .is_some_and(|known| known.state.serves() && known.broker_epoch == *epoch)
        });
        let lasting: Vec<_> = lasting.map(|((id, _), (_, why))| (*id, why.as_str())).collect();
        findings.extend(reported::peers_unreachable(broker.identity.node, &lasting));
        findings
    }
}

/// Whether a broker epoch is in service that was not in `before`.
fn has_new_node(before: &Metadata, next: &Metadata) -> bool {
    next.nodes().iter().any(|(id, node)| {
        let known = before.node(*id).filter(|known| known.state.serves());
        node.state.serves() && known.is_none_or(|known| known.broker_epoch != node.broker_epoch)
    })
}
