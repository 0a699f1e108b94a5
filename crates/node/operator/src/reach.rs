//! Tries new connections to the other nodes. Open ones outlive a wrong certificate or a new firewall
//! rule, and two nodes may have none until a third one stops.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use parking_lot::Mutex;
use walrus_admin_api::health::Finding;
use walrus_broker::Broker;
use walrus_diagnosis::health::reported;
use walrus_types::{BrokerEpoch, NodeId};

const TRY_EVERY: Duration = Duration::from_secs(10);
const TRY_AGAIN: Duration = Duration::from_secs(1);
/// Failed attempts in a row before a finding. The controller fences a stopped node sooner.
const FAILURES_MIN: u32 = 4;

/// For each node: the attempts that have failed in a row, and why the last one did.
#[derive(Debug, Default)]
pub(crate) struct Reach(Mutex<BTreeMap<(NodeId, BrokerEpoch), (u32, String)>>);

impl Reach {
    /// Runs until the broker stops.
    pub(crate) async fn run(self: Arc<Self>, broker: Arc<Broker>) {
        let work = async {
            loop {
                let are_reached = self.try_all(&broker).await;
                tokio::time::sleep(if are_reached { TRY_EVERY } else { TRY_AGAIN }).await;
            }
        };
        tokio::select! {
            () = work => {}
            () = broker.draining() => {}
        }
    }

    async fn try_all(&self, broker: &Broker) -> bool {
        let metadata = broker.metadata();
        let others = metadata.serving_except(broker.identity.node);
        let tries = others.map(|(id, node)| async move {
            Some(((*id, node.broker_epoch), broker.peers.probe(node, None).await.err()?.text))
        });
        let failed = join_all(tries).await;
        let mut known = self.0.lock();
        let earlier = std::mem::take(&mut *known);
        for (node, why) in failed.into_iter().flatten() {
            let count = earlier.get(&node).map_or(1, |(count, _)| count.saturating_add(1));
            if count == FAILURES_MIN {
                tracing::warn!(node = %node.0, why, "cannot connect to another node");
            }
            known.insert(node, (count, why));
        }
        known.is_empty()
    }

    pub(crate) fn finding(&self, broker: &Broker) -> Option<Finding> {
        let metadata = broker.metadata();
        let known = self.0.lock();
        let lasting = known.iter().filter(|((id, epoch), (count, _))| {
            *count >= FAILURES_MIN
                && metadata
                    .node(*id)
                    .is_some_and(|known| known.state.serves() && known.broker_epoch == *epoch)
        });
        let lasting: Vec<_> = lasting.map(|((id, _), (_, why))| (*id, why.as_str())).collect();
        reported::peers_unreachable(broker.identity.node, &lasting)
    }
}
