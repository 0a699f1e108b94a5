//! Waits for the moment of a trigger. Each node watches its own metadata, and the first one counts.

use std::{sync::Arc, time::Duration};

use futures::{StreamExt as _, stream::FuturesUnordered};
use tokio::time::{sleep, timeout};
use walrus_metadata::{Chain, Metadata, NodeState};
use walrus_operator::Operator;
use walrus_types::NodeId;

use super::act::sleep_ms;
use crate::{
    run::Run,
    scenario::{
        Action,
        operations::Target,
        triggers::{Moment, Trigger},
    },
};

const WAIT_MAX: Duration = Duration::from_millis(Trigger::WAIT_MAX_MS);
/// An election need not change the metadata at once.
const ELECTION_POLL: Duration = Duration::from_millis(20);
/// A node that is down at first is watched when it serves again.
const WATCH_AGAIN_MS: u64 = 50;

impl Trigger {
    /// Returns when the action is due, and aims it if the trigger says so.
    pub(crate) async fn wait(self, run: &Run, action: &mut Action) {
        let moment = self.on;
        let nodes = run.cluster.nodes();
        let mut watches = FuturesUnordered::new();
        for node in &nodes {
            watches.push(async move {
                loop {
                    let seen = node.inspect(move |operator| moment.watch(operator)).await;
                    if let Some(subject) = seen.flatten() {
                        return subject;
                    }
                    sleep_ms(WATCH_AGAIN_MS).await;
                }
            });
        }
        let Ok(Some(subject)) = timeout(WAIT_MAX, watches.next()).await else {
            run.count(&format!("triggers missed: {moment:?}"), 1);
            return;
        };
        tracing::info!(?moment, %subject, "a trigger fires");
        run.count(&format!("triggers fired: {moment:?}"), 1);
        if self.after_ms > 0 {
            sleep_ms(self.after_ms).await;
        }
        if self.aims
            && let Action::Fault(fault) = action
            && let Some(target) = fault.sudden_target()
            && let Some(position) = run.cluster.nodes().iter().position(|node| node.id == subject)
        {
            *target = Target::Node { position };
        }
    }
}

impl Moment {
    /// Runs inside a node, and returns the node that the moment is about.
    async fn watch(self, operator: Arc<Operator>) -> Option<NodeId> {
        let watching = async move {
            if self == Self::NewController {
                return next_controller(operator).await;
            }
            let mut views = operator.broker.raft.watch();
            // The watch must not keep a node alive that shuts down.
            drop(operator);
            let mut before = Arc::clone(&views.borrow_and_update());
            loop {
                views.changed().await.ok()?;
                let after = Arc::clone(&views.borrow_and_update());
                if let Some(subject) = self.between(&before, &after) {
                    return Some(subject);
                }
                before = after;
            }
        };
        timeout(WAIT_MAX, watching).await.ok()?
    }

    fn between(self, before: &Metadata, after: &Metadata) -> Option<NodeId> {
        for (id, node) in after.nodes() {
            let old = before.node(*id);
            if self == Self::Registered
                && old.is_none_or(|old| old.broker_epoch != node.broker_epoch)
            {
                return Some(*id);
            }
            if self == Self::Fenced
                && node.state == NodeState::Fenced
                && old.is_some_and(|old| old.state != NodeState::Fenced)
            {
                return Some(partner(before, *id).unwrap_or(*id));
            }
        }
        for (id, chain) in after.partitions() {
            let Some(old) = before.partition(id) else { continue };
            if Arc::ptr_eq(old, chain) {
                continue;
            }
            if self == Self::Sealed && old.open().key != chain.open().key {
                return Some(chain.open().leader.node);
            }
            if self == Self::SegmentChanged
                && let Some(replica) = changed_replica(old, chain)
            {
                return Some(replica);
            }
        }
        None
    }
}

async fn next_controller(operator: Arc<Operator>) -> Option<NodeId> {
    let known = operator.controller();
    let weak = Arc::downgrade(&operator);
    drop(operator);
    loop {
        sleep(ELECTION_POLL).await;
        let current = weak.upgrade()?.controller();
        if current.is_some() && current != known {
            return current;
        }
    }
}

/// Another replica of an open segment that the node leads.
fn partner(metadata: &Metadata, node: NodeId) -> Option<NodeId> {
    let (_, chain) = metadata.partitions().find(|(_, chain)| chain.open().leader.node == node)?;
    chain.open().replicas.iter().map(|replica| replica.node).find(|other| *other != node)
}

/// A replica of a segment that was sealed before, and has changed.
fn changed_replica(before: &Chain, after: &Chain) -> Option<NodeId> {
    for (key, sealed) in after.sealed() {
        let old = before.sealed().get(key);
        if old == Some(sealed) || (old.is_none() && key.revision == 0) {
            continue;
        }
        let mut replicas = sealed.replicas.iter();
        let added = replicas.find(|replica| old.is_none_or(|old| !old.replicas.contains(replica)));
        let replica = added.or_else(|| sealed.replicas.first());
        return Some(replica.map_or(after.open().leader.node, |replica| replica.node));
    }
    None
}
