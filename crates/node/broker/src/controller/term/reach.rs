//! Takes the roles from brokers to which others cannot open a connection. `walrus-controller`
//! decides, in `liveness/reach.rs`.

use std::sync::Arc;

use tracing::{info, warn};
use walrus_controller::liveness::{Reach, Voter};
use walrus_metadata::quorum::MembershipChange;
use walrus_raft::QuorumMember;
use walrus_replication::UptimeMs;
use walrus_types::{NodeId, StorageId};

use super::{Cluster, ControllerTerm, Event};

/// A voter can take over if it has responded within this time, and lacks at most this many entries.
const HEARD_MS_MAX: u64 = 1_000;
const LAG_MAX: u64 = 64;

impl<C: Cluster> ControllerTerm<C> {
    pub(super) fn look_at_reach(&mut self, now: UptimeMs) {
        let reach = self.state.judge_reach(now);
        if reach != self.reach {
            self.reach_changed(reach, now);
        }
        let mut voters = self.cluster.members();
        voters.retain(|member| member.votes);
        let ids: Vec<NodeId> = voters.iter().map(|voter| voter.peer.node).collect();
        if let Some(fence) = self.state.unreachable_leader(&self.metadata(), &ids, now) {
            self.fence(fence);
        }
        // Only one change of the metadata quorum may be in progress.
        if self.membership_at.is_some() {
            self.resign_if_due(&voters, now);
        }
    }

    fn reach_changed(&mut self, reach: Reach, now: UptimeMs) {
        for node in reach.unreachable.difference(&self.reach.unreachable) {
            warn!(
                %node,
                "most other nodes cannot open a connection to a broker: moving partition leaders \
                 away from it; next: check its advertised address and the network"
            );
            self.balance_at = self.balance_at.and(Some(now));
        }
        for node in self.reach.unreachable.difference(&reach.unreachable) {
            info!(%node, "a broker no longer counts as unreachable");
        }
        self.balance.look_again();
        self.reach = reach;
    }

    fn resign_if_due(&mut self, voters: &[QuorumMember], now: UptimeMs) {
        let me = self.cluster.me().storage;
        let others = || voters.iter().filter(|member| StorageId::from(member.id) != me);
        let voter = |member: &QuorumMember| Voter {
            node: member.peer.node,
            follows: member.heard_ms.is_some_and(|ms| ms <= HEARD_MS_MAX)
                && member.lag_entries.is_some_and(|lag| lag <= LAG_MAX),
            is_heard: self.state.silent_ms(member.peer.node, now).is_none()
                || self.cluster.has_connection_from(member.id.into()),
        };
        let seen: Vec<Voter> = others().map(voter).collect();
        let Some((to, why)) = self.state.resigns_for(&self.reach, &seen, now) else { return };
        let Some(successor) = others().find(|member| member.peer.node == to) else { return };
        warn!(
            %to, %why,
            "this node gives up the controller role; next: check its advertised address and the network"
        );
        self.membership_at = None;
        let cluster = Arc::clone(&self.cluster);
        let change = MembershipChange::HandOver(successor.id.into());
        self.under_way.spawn(async move {
            let changed = cluster.change_membership(change).await;
            if let Err(why) = &changed {
                warn!(%to, %why, "cannot hand the controller role over; will retry");
            }
            Event::MembershipChanged { done: changed.is_ok() }
        });
    }
}
