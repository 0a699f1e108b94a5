//! Makes another voter the active controller.

use walrus_admin_api::{ApiError, Code};
use walrus_metadata::{Metadata, Operation, Outcome, Work};
use walrus_raft::{QuorumMember, RaftId};
use walrus_types::{NodeId, TimestampMs};

use crate::operations::{
    kind::{Planner, Runner},
    node_change::Facts,
    plan::{Judged, Known},
    progress::{Next, Progress, failed, moving, over},
};

/// A voter that lacks more entries cannot become the controller.
pub(crate) const LAG_MAX: u64 = 1_000;
/// The time limit for a transfer of the controller role.
const TRANSFER_MAX_MS: u64 = 20_000;

/// What an operator asks for.
pub(super) struct Request {
    pub to: NodeId,
}

impl Planner for Request {
    fn plan(&self, known: Known<'_>) -> Result<Judged, ApiError> {
        let facts = known.facts;
        let to = self.to;
        let mut judged = Judged::default();
        let leads = facts.leader.and_then(|leader| {
            facts.members.iter().find(|member| member.id == leader).map(|member| member.peer.node)
        });
        if leads == Some(to) {
            judged.effects.push(format!("{to} is already the active controller"));
            return Ok(judged);
        }
        let now = leads.map_or_else(String::new, |node| format!(" instead of {node}"));
        judged.effects.push(format!("{to} becomes the active controller{now}"));
        judged.effects.push("metadata changes wait during the transfer".to_owned());
        judged.refusals.extend(may_lead(facts, to).err());
        judged.changes = true;
        judged.segments = 1;
        judged.work = judged.refusals.is_empty().then_some(Work::TransferRaft { to });
        Ok(judged)
    }
}

/// The operation, as the metadata records it.
pub(super) struct Running {
    pub to: NodeId,
}

impl Runner for Running {
    fn verb(&self) -> &'static str {
        "transfer_raft"
    }

    fn subject(&self, _metadata: &Metadata) -> String {
        self.to.to_string()
    }

    fn progress(&self, operation: &Operation, facts: Facts<'_>, now: TimestampMs) -> Progress {
        let to = self.to;
        let storage = facts.metadata.node(to).map(|node| RaftId::from(node.storage));
        if storage.is_some() && facts.leader == storage {
            return over(1, format!("{to} is the active controller"), Outcome::Done);
        }
        let since = now.0.saturating_sub(operation.began_at.0);
        if u64::try_from(since).is_ok_and(|since| since > TRANSFER_MAX_MS) {
            let why =
                format!("{to} did not become the controller within {} s", TRANSFER_MAX_MS / 1_000);
            return failed(1, why);
        }
        let now = format!("transferring the controller role to {to}");
        moving(1, 1, now, vec![], Next::HandOver(to))
    }
}

/// The voter that can become the controller.
///
/// # Errors
/// It cannot.
pub(crate) fn may_lead<'a>(facts: Facts<'a>, to: NodeId) -> Result<&'a QuorumMember, ApiError> {
    let node = facts.metadata.node(to);
    let member = facts.members.iter().find(|member| {
        member.peer.node == to && node.is_none_or(|node| RaftId::from(node.storage) == member.id)
    });
    let Some(member) = member else {
        let what = format!("{to} is not in the metadata quorum");
        return Err(ApiError::new(Code::NotFound, what).hint("walrusctl raft status"));
    };
    if !member.votes {
        let what = format!("{to} is not a voter of the metadata quorum");
        let error = ApiError::new(Code::NotAVoter, what);
        return Err(error.hint("it becomes a voter when it has caught up: walrusctl raft status"));
    }
    if node.is_none_or(|node| !node.state.serves()) {
        let error =
            ApiError::new(Code::Lags, format!("{to} is fenced and cannot become the controller"));
        return Err(error.hint(format!("start walrusd on {to} again")));
    }
    if let Some(lag) = member.lag_entries.filter(|lag| *lag > LAG_MAX) {
        let what = format!("{to} lacks {lag} entries of the metadata log");
        return Err(ApiError::new(Code::Lags, what).hint("wait until it has caught up"));
    }
    Ok(member)
}
