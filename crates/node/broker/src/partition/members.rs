//! Keeps a leader informed about the nodes that have the replicas of its open segment.
//!
//! Events about nodes reach only the segments that are being led at that moment. So a partition
//! also looks at its members whenever it begins to lead a segment.

use std::sync::Arc;

use tracing::info;
use walrus_replication::{ReplicaId, RollReason};

use super::Partition;
use crate::{broker::Broker, nodes::is_up};

impl Broker {
    /// Tells the partition which members of its open segment serve and are connected. If too few
    /// serve to commit anything, the segment is rolled (M5): no other roll could end it, because
    /// those wait for its uncommitted batches.
    pub(crate) fn look_at_members(&self, partition: &Arc<Partition>) {
        let mut core = partition.core.lock();
        if core.closed.is_some() {
            return;
        }
        // The metadata is read under the lock, so an older version never replaces a newer one.
        let metadata = self.raft.state();
        if metadata.partition(partition.id()).is_none() {
            // Its topic is deleted, and the partition will be closed in a moment.
            return;
        }
        let replicas = core.leader.cursors().replicas();
        let members: Vec<ReplicaId> = replicas.map(|(member, _durable, _live)| member).collect();
        for member in &members {
            core.leader.set_live(*member, is_up(&metadata, *member));
        }
        let now = self.clock.uptime();
        if !core.leader.has_quorum()
            && partition.begin_roll_locked(&mut core, RollReason::QuorumLost, now)
        {
            walrus_types::rare::Branch::RollWithoutQuorum.reached();
            info!(partition = %partition.id(), "segment lost its write quorum: rolling to a new one");
        }
        drop(core);

        for member in members {
            if self.leader_context().is_connected(member, partition.id()) {
                partition.connected(member);
            }
        }
    }
}
