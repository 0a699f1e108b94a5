//! Checks whether a new segment may have the proposed leader and replicas. Finding the best
//! placement is the job of the crate `controller`.

use std::{collections::BTreeSet, sync::Arc};

use walrus_types::{NodeId, TimestampMs};

use crate::{
    command::Placement,
    limits::REPLICAS_MAX,
    metadata::Metadata,
    node::ReplicaId,
    reply::PlacementRefusal,
    segment::{Open, Reason, SegmentKey},
};

impl Metadata {
    /// The segment `key` as proposed, if that is allowed for a topic with the replication factor
    /// `replicas_target`. `before` are the replicas of the previous segment: an equal list is
    /// shared.
    pub(super) fn open_segment(
        &self,
        key: SegmentKey,
        placement: &Placement,
        replicas_target: u8,
        before: Option<&Arc<[ReplicaId]>>,
        reason: Reason,
        opened_at: TimestampMs,
    ) -> Result<Open, PlacementRefusal> {
        self.judge_placement(placement, replicas_target)?;
        let replicas = match before {
            Some(before) if **before == *placement.replicas => Arc::clone(before),
            _ => placement.replicas.as_slice().into(),
        };
        let Placement { leader, write_quorum, .. } = *placement;
        Ok(Open { key, leader, replicas, write_quorum, opened_at, reason })
    }

    /// Also refuses a placement with fewer replicas than there are active nodes for, so that a
    /// leader which cannot reach them does not continue alone (M5), and one with so many fenced
    /// replicas that nothing could be committed. A single fenced replica is allowed: it may be back
    /// in a moment, and is replaced only after a longer absence (L2).
    fn judge_placement(
        &self,
        placement: &Placement,
        replicas_target: u8,
    ) -> Result<(), PlacementRefusal> {
        let Placement { leader, replicas, write_quorum } = placement;
        let different = self.judge_replicas(replicas)?;
        if !different.contains(&leader.node) {
            return Err(PlacementRefusal::LeaderNotReplica { node: leader.node });
        }
        if !self.may_lead(*leader) {
            let known =
                self.nodes.get(&leader.node).map_or(leader.broker_epoch, |n| n.broker_epoch);
            let node = leader.node;
            let given = leader.broker_epoch;
            return Err(PlacementRefusal::StaleBrokerEpoch { node, known, given });
        }
        let least = self.active_total().min(usize::from(replicas_target));
        if replicas.len() < least {
            let given = replicas.len() as u64;
            let least = least as u64;
            return Err(PlacementRefusal::TooFew { given, least });
        }
        let quorum = usize::from(*write_quorum);
        if quorum <= replicas.len() / 2 || quorum > replicas.len() {
            return Err(PlacementRefusal::Quorum {
                write_quorum: *write_quorum,
                replicas: replicas.len() as u64,
            });
        }
        let serves = |id: &&NodeId| self.nodes.get(*id).is_some_and(|node| node.state.serves());
        let live = different.iter().filter(serves).count();
        if live < quorum {
            return Err(PlacementRefusal::Dead { live: live as u64, write_quorum: *write_quorum });
        }
        Ok(())
    }

    /// Checks whether a segment can have these replicas, and returns their nodes.
    pub(super) fn judge_replicas(
        &self,
        replicas: &[ReplicaId],
    ) -> Result<BTreeSet<NodeId>, PlacementRefusal> {
        let different: BTreeSet<_> = replicas.iter().take(REPLICAS_MAX).map(|m| m.node).collect();
        if replicas.is_empty() || different.len() != replicas.len() {
            return Err(PlacementRefusal::Replicas { limit: REPLICAS_MAX as u64 });
        }
        match replicas.iter().find(|replica| !self.may_store(**replica)) {
            Some(ReplicaId { node, storage }) => {
                Err(PlacementRefusal::UnknownReplica { node: *node, storage: *storage })
            }
            None => Ok(different),
        }
    }
}
