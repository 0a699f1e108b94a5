//! Changes the members of the metadata quorum. `walrus-metadata` decides, in `quorum.rs`.

use std::{sync::Arc, time::Duration};

use tokio::time::timeout;
use tracing::{info, warn};
use walrus_metadata::quorum::{self, Member, MembershipChange};
use walrus_replication::UptimeMs;
use walrus_types::StorageId;

use super::{Cluster, ControllerTerm, Event, MEMBERSHIP_EACH_MS};

/// Timeout of a change.
const CHANGE_MAX: Duration = Duration::from_secs(10);

impl<C: Cluster> ControllerTerm<C> {
    /// Changes the metadata quorum if necessary, one change at a time.
    pub(super) fn look_at_members(&mut self, now: UptimeMs) {
        if self.membership_at.is_none_or(|at| now < at) {
            return;
        }
        self.membership_at = Some(UptimeMs(now.0 + MEMBERSHIP_EACH_MS));
        let members = self.cluster.members().into_iter().map(|member| Member {
            node: member.peer.node,
            id: member.id.into(),
            votes: member.votes,
            is_changing: member.is_changing,
            lag_entries: member.lag_entries,
            silent_ms: self.state.silent_ms(member.peer.node, now),
        });
        let members = members.collect::<Vec<_>>();
        let me = self.cluster.me();
        let Some(change) = quorum::next_change(&members, me.storage, &self.metadata()) else {
            return;
        };
        self.membership_at = None;
        let cluster = Arc::clone(&self.cluster);
        let what = in_words(change, &members);
        self.under_way.spawn(async move {
            let changed = timeout(CHANGE_MAX, cluster.change_membership(change)).await;
            match &changed {
                Ok(Ok(())) => info!(change = what, "the metadata quorum changes"),
                Ok(Err(why)) => {
                    warn!(change = what, %why, "cannot change the metadata quorum; will retry");
                }
                Err(_elapsed) => {
                    warn!(change = what, "changing the metadata quorum takes too long");
                }
            }
            Event::MembershipChanged { done: matches!(changed, Ok(Ok(()))) }
        });
    }
}

fn in_words(change: MembershipChange, members: &[Member]) -> String {
    let name = |id: StorageId| {
        let member = members.iter().find(|member| member.id == id);
        member.expect("a change is about members").node
    };
    match change {
        MembershipChange::Promote(learner) => format!("{} becomes a voter", name(learner)),
        MembershipChange::Demote(voter) => format!("{} becomes a learner", name(voter)),
        MembershipChange::Swap { voter, learner } => {
            format!("{} becomes a voter in place of {}", name(learner), name(voter))
        }
        MembershipChange::Expel(member) => format!("{} was removed and leaves", name(member)),
        MembershipChange::HandOver(voter) => format!("{} becomes its leader", name(voter)),
    }
}
