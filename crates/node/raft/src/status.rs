//! The replication status of the metadata quorum (Kafka's DescribeQuorum). Only the leader knows
//! it, so other nodes ask the leader.

use std::time::Duration;

use openraft::{ServerState, async_runtime::WatchReceiver as _};
use tokio::time::Instant;

use crate::{
    message::{Request, Response},
    quorum::Quorum,
    types::{QuorumReplica, QuorumStatus},
};

/// The timeout of the request to the leader.
const ANSWER_MAX: Duration = Duration::from_secs(2);

impl Quorum {
    /// The status from the leader; `None` if there is no leader or it does not respond.
    pub async fn status(&self) -> Option<QuorumStatus> {
        if let Some(here) = self.status_here() {
            return Some(here);
        }
        let leader = self.leader()?;
        let known = self.members().into_iter().find(|member| member.id == leader)?;
        let to = self.proposer.other(Some((leader, known.peer)))?;
        let until = Instant::now() + ANSWER_MAX;
        match self.proposer.ask(to, &Request::QuorumStatus, until).await? {
            Ok(Response::QuorumStatus(status)) => status,
            Ok(other) => {
                tracing::debug!(?other, "the leader returned no quorum status");
                None
            }
            Err(why) => {
                tracing::debug!(%why, "cannot get the quorum status from the leader");
                None
            }
        }
    }

    /// The status, if this node is the leader.
    pub(crate) fn status_here(&self) -> Option<QuorumStatus> {
        // Cloned at once, because a held borrow blocks openraft.
        let metrics = self.raft.metrics().borrow_watched().clone();
        if metrics.state != ServerState::Leader {
            return None;
        }
        let past = |index: Option<u64>| index.map_or(0, |index| index + 1);
        let reached = |member: crate::membership::QuorumMember| {
            let is_leader = member.id == metrics.id;
            let matched = metrics.replication.as_ref().and_then(|all| all.get(&member.id).copied());
            QuorumReplica {
                end: if is_leader {
                    Some(past(metrics.last_log_index))
                } else {
                    matched.map(|log_id| past(log_id.map(|log_id| log_id.index)))
                },
                heard_ms: if is_leader { Some(0) } else { member.heard_ms },
                id: member.id,
                peer: member.peer,
                votes: member.votes,
            }
        };
        Some(QuorumStatus {
            term: metrics.current_term,
            leader: metrics.id,
            committed_end: past(metrics.cluster_committed.map(|log_id| log_id.index)),
            members: self.members().into_iter().map(reached).collect(),
        })
    }
}
