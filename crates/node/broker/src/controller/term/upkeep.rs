//! Balance and repair. Their passes over all partitions and segments run on threads for blocking
//! work: the controller's loop must continue, or no lease is extended.

use std::{sync::Arc, time::Duration};

use tokio::time::{sleep, timeout};
use tracing::{debug, info};
use walrus_controller::placement::Move;
use walrus_host::{spawn_blocking, spawn_blocking_in};
use walrus_replication::UptimeMs;

use super::{BALANCE_EACH_MS, Cluster, ControllerTerm, Event, REPAIR_EACH_MS};
use crate::{
    controller::repair::{self, Survey},
    nodes::is_alone,
    peer::PeerError,
    tasks::whole,
};

/// Timeout of a roll request.
const ORDER_MAX: Duration = Duration::from_secs(2);

impl<C: Cluster> ControllerTerm<C> {
    /// Looks for open segments that should be on other brokers.
    pub(super) fn look_at_balance(&mut self, now: UptimeMs) {
        let metadata = self.metadata();
        if !self.balance.is_due(&metadata, now) {
            self.balance_at = Some(UptimeMs(now.0 + BALANCE_EACH_MS));
            return;
        }
        self.balance_at = None;
        let nodes = self.state.nodes(&metadata, now, self.cluster.now());
        let nodes = nodes.with_waiting(&self.reach.unproven);
        let cluster = Arc::clone(&self.cluster);
        let terms = move |topic: &_| cluster.terms_of(topic);
        let plan = self.balance.look(metadata, nodes, self.state.partition_loads(), terms, now);
        spawn_blocking_in(&mut self.under_way, move || Event::Planned(plan()));
    }

    /// Asks the leaders for these rolls.
    pub(super) fn order(&mut self, moves: Vec<Move>) {
        let metadata = self.metadata();
        let now = self.cluster.uptime();
        self.balance_at = Some(UptimeMs(now.0 + BALANCE_EACH_MS));
        for (node, orders) in self.balance.order(moves, &metadata, now) {
            info!(%node, rolls = orders.0.len(), "asking a leader to move partitions for balance");
            let cluster = Arc::clone(&self.cluster);
            self.under_way.spawn(async move {
                let given = timeout(ORDER_MAX, cluster.order(node, orders.clone())).await;
                let late = |_elapsed| Err(PeerError::NoAnswer("timed out".into()));
                let given = given.unwrap_or_else(late);
                if let Err(why) = &given {
                    debug!(%node, %why, "cannot reach the leader to move its partitions; will retry");
                }
                Event::Ordered { orders, given: given.is_ok() }
            });
        }
    }

    /// Looks for sealed segments that need a copy, and for replicas to remove.
    pub(super) fn look_at_copies(&mut self, now: UptimeMs) {
        // A broker becomes removable without a change of the metadata.
        if !self.repair.is_due(&self.metadata(), now) && self.state.removable(now).is_empty() {
            self.repair_at = Some(UptimeMs(now.0 + REPAIR_EACH_MS));
            return;
        }
        self.repair_at = None;
        let survey = self.repair.survey(&*self.cluster, &self.state);
        spawn_blocking_in(&mut self.under_way, move || Event::Surveyed(survey()));
    }

    pub(super) fn surveyed(&mut self, Survey { backlog, sets, arrived }: Survey) {
        self.repair.found(backlog);
        let cluster = Arc::clone(&self.cluster);
        self.under_way.spawn(async move {
            if !arrived.is_empty() {
                repair::note_arrived(Arc::clone(&cluster), arrived).await;
            }
            if !sets.is_empty() {
                repair::remove_replicas(cluster, sets).await;
            }
            Event::Regrouped
        });
    }

    /// Starts the copies that are due.
    pub(super) fn make_copies(&mut self) {
        let metadata = self.metadata();
        for wanted in self.repair.next(&metadata, self.cluster.uptime()) {
            let cluster = Arc::clone(&self.cluster);
            let state = Arc::clone(&self.state);
            let segment = wanted.segment;
            self.under_way.spawn(async move {
                let is_made = repair::make(cluster, state, wanted).await;
                Event::Copied { segment, is_made }
            });
        }
    }
}

/// Ends the completed reassignments of a single broker, which makes no surveys. Returns when the
/// metadata quorum has stopped.
pub(super) async fn end_reassignments_while_alone<C: Cluster>(cluster: &Arc<C>) {
    let mut views = cluster.views();
    while views.wait_for(|metadata| is_alone(metadata)).await.is_ok() {
        let metadata = Arc::clone(&views.borrow_and_update());
        let arrived = whole(spawn_blocking(move || repair::arrived(&metadata)).await);
        if !arrived.is_empty() {
            repair::note_arrived(Arc::clone(cluster), arrived).await;
        } else if views.changed().await.is_err() {
            return;
        }
        // Each pass reads all partitions, so it must not follow every change.
        sleep(Duration::from_millis(REPAIR_EACH_MS)).await;
    }
}
