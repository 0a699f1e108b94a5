//! Brokers to which others cannot open a new connection (L26).

use std::collections::BTreeSet;

use walrus_controller::liveness::{
    Dial, Fence, FenceReason, Reach, ResignReason, Voter, continues_without,
};
use walrus_metadata::{Metadata, Open};
use walrus_replication::UptimeMs;
use walrus_types::NodeId;

use super::{ActiveTerm, ControllerState};

impl ControllerState {
    /// Sets the evidence that the heartbeats of this broker carry.
    pub fn set_dials(&self, dials: Vec<Dial>) {
        *self.dials.lock() = Some(dials);
    }

    pub(crate) fn dials(&self) -> Option<Vec<Dial>> {
        self.dials.lock().clone()
    }

    /// Whether this broker itself has found that it cannot connect to `node`.
    pub(crate) fn cannot_dial(&self, node: NodeId) -> bool {
        self.dials.lock().iter().flatten().any(|dial| dial.node == node && !dial.works)
    }

    /// Judges the evidence of all brokers. Placement and the replies to heartbeats use the result.
    pub(crate) fn judge_reach(&self, now: UptimeMs) -> Reach {
        let mut active = self.active.lock();
        let Some(ActiveTerm { watch, reach, .. }) = active.as_mut() else {
            return Reach::default();
        };
        *reach = watch.reach(reach, now);
        reach.clone()
    }

    /// The voter that should become the controller in place of this broker.
    pub(crate) fn resigns_for(
        &self,
        reach: &Reach,
        others: &[Voter],
        now: UptimeMs,
    ) -> Option<(NodeId, ResignReason)> {
        self.resignation.lock().look(self.me, reach, others, now)
    }

    /// The fence of an unreachable leader to which the controller has no old connection either, so
    /// that it gets no request to roll. Every partition and the `voters` must continue without it.
    pub(crate) fn unreachable_leader(
        &self,
        metadata: &Metadata,
        voters: &[NodeId],
        now: UptimeMs,
    ) -> Option<Fence> {
        let mut active = self.active.lock();
        let ActiveTerm { watch, reach, .. } =
            active.as_mut().filter(|active| now <= *active.quorum_until.borrow())?;
        let unconnected = &watch.last_beat(self.me)?.unreachable;
        let is_stranded =
            |node: &NodeId| unconnected.contains(node) && metadata.leases_of(*node) > 0;
        let node = reach.unreachable.iter().copied().find(is_stranded)?;
        let works = |other: &NodeId| {
            !reach.unreachable.contains(other) && watch.silent_ms(*other, now).is_none()
        };
        let others: BTreeSet<NodeId> = watch.nodes().filter(works).collect();
        let continues = |open: &Open| {
            let replicas: Vec<NodeId> = open.replicas.iter().map(|replica| replica.node).collect();
            continues_without(node, &others, &replicas, usize::from(open.write_quorum))
        };
        let voting = voters.iter().filter(|voter| others.contains(voter)).count();
        let is_spared = 2 * voting > voters.len()
            && metadata.partitions().all(|(_, chain)| continues(chain.open()));
        if is_spared { watch.condemn_for(node, FenceReason::Unreachable, now) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use walrus_testing::metadata as fake;
    use walrus_types::BrokerEpoch;

    use super::*;
    use crate::controller::state::tests::{active_controller, beat};

    const NOW: UptimeMs = UptimeMs(10);

    /// Whom the controller fences if nobody can dial `target`.
    fn fenced(target: i32, is_connected: bool, voters: &[i32]) -> Option<NodeId> {
        let metadata = fake::cluster(3, 1);
        let mut state = active_controller(&metadata);
        // Broker 1 leads the partition, so broker 2 plays the controller.
        std::sync::Arc::get_mut(&mut state).unwrap().me = NodeId(2);
        for node in 1..=3 {
            let dial =
                |to| Dial { node: NodeId(to), broker_epoch: BrokerEpoch(1), works: to != target };
            let mut request = beat(node, 1);
            request.beat.dials = Some((1..=3).filter(|to| *to != node).map(dial).collect());
            request.beat.unreachable.extend((!is_connected).then_some(NodeId(target)));
            state.heard(request, NOW);
        }
        state.judge_reach(NOW);
        assert_eq!(
            state.heard(beat(3, 1), NOW).undialable,
            [NodeId(target)],
            "every reply names it"
        );
        let voters: Vec<NodeId> = voters.iter().copied().map(NodeId).collect();
        state.unreachable_leader(&metadata, &voters, NOW).map(|fence| fence.node)
    }

    #[test]
    fn an_unreachable_broker_is_fenced_only_if_it_leads_cannot_be_asked_and_is_not_needed() {
        assert_eq!(fenced(1, false, &[1, 2, 3]), Some(NodeId(1)));
        assert_eq!(fenced(1, true, &[1, 2, 3]), None, "it can be asked to roll");
        assert_eq!(fenced(3, false, &[1, 2, 3]), None, "it leads nothing");
        assert_eq!(fenced(1, false, &[1, 2]), None, "the quorum needs it");
    }
}
