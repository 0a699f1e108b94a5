//! Changes the members of the metadata quorum. `walrus-metadata` decides, in `quorum.rs`.

use std::{sync::Arc, time::Duration};

use tokio::time::timeout;
use tracing::{info, warn};
use walrus_metadata::{
    Metadata,
    quorum::{self, Member, MembershipChange},
};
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
        let members = self.members(now);
        let me = self.cluster.me();
        let Some(change) = quorum::next_change(&members, me.storage, &self.metadata()) else {
            return;
        };
        // A chosen voter that others cannot reach would hand the role back at once.
        if let MembershipChange::HandOver(to) = change
            && !self.metadata().disk_is_removed(me.storage)
            && self.metadata().node_of(to).is_some_and(|node| {
                self.state.cannot_dial(node) || self.reach.unreachable.contains(&node)
            })
        {
            return;
        }
        if let MembershipChange::Expel(member) = change {
            // If it joins again, it gets the whole time again.
            self.joining.remove(&member);
        }
        self.membership_at = None;
        let cluster = Arc::clone(&self.cluster);
        let what = in_words(change, &members, &self.metadata());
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

    /// The members as input for the decision. Notes those that are joining.
    fn members(&mut self, now: UptimeMs) -> Vec<Member> {
        let metadata = self.metadata();
        let seen_before = std::mem::take(&mut self.joining);
        let mut members = Vec::new();
        for member in self.cluster.members() {
            let id = StorageId::from(member.id);
            let silent_ms = if member.votes || metadata.node_of(id).is_some() {
                self.state.silent_ms(member.peer.node, now)
            } else {
                // It sends no heartbeats before it has registered.
                let first_seen = seen_before.get(&id).copied().unwrap_or(now);
                self.joining.insert(id, first_seen);
                Some(now.since(first_seen).min(member.heard_ms.unwrap_or(u64::MAX)))
            };
            members.push(Member {
                node: member.peer.node,
                id,
                votes: member.votes,
                is_changing: member.is_changing,
                lag_entries: member.lag_entries,
                silent_ms,
            });
        }
        members
    }
}

fn in_words(change: MembershipChange, members: &[Member], metadata: &Metadata) -> String {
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
        MembershipChange::Expel(member) if metadata.disk_is_removed(member) => {
            format!("{} was removed, and leaves", name(member))
        }
        MembershipChange::Expel(member) => format!(
            "{} has not finished its join and has been silent for {} minutes, and leaves",
            name(member),
            quorum::DEAD_MS / 60_000
        ),
        MembershipChange::HandOver(voter) => format!("{} becomes its leader", name(voter)),
    }
}
