//! The finding about the metadata quorum.

use walrus_admin_api::{
    LastResort,
    cluster::{ClusterStatus, MetadataQuorum},
    finding::{Finding, FindingCode, Object, critical, lasting, note, warning},
    health::NodeCheck,
    node::Node,
};
use walrus_types::NodeId;

use super::next_steps::{ADD_NODE, names, start};

/// The worst that can be said about the quorum.
pub(super) fn finding(status: &ClusterStatus, checks: &[NodeCheck]) -> Option<Finding> {
    let MetadataQuorum { voters, quorum, leader, silent_ms, .. } = status.group;
    let down = voters_down(status, checks);
    let live = voters.saturating_sub(down.len() as u64);
    if live < quorum {
        let what =
            format!("no quorum ({} down or cut off): no client can write or read", names(&down));
        let first = down.first().copied().map(Object::node);
        let next = format!("start walrusd on {} again", names(&down));
        let lost = critical(FindingCode::QuorumLost, "cluster", what).about(first).next(next);
        return Some(lost.with_last_resort(LastResort::recover()));
    }
    if let Some(ms) = silent_ms {
        let me = status.answered_by;
        let silent = lasting(ms);
        let what = format!(
            "no quorum has answered {me} for {silent}: it sends new clients to other nodes"
        );
        let next = "check that a majority of the voters runs and is not overloaded, and the network \
             between their peer ports";
        return Some(critical(FindingCode::QuorumLost, "cluster", what).next(next));
    }
    // An election is only a warning, because followers keep the leases alive during it.
    if leader.is_none() {
        let what = format!(
            "{} knows no active controller: topics and partition leaders cannot change",
            status.answered_by
        );
        let next = "check that a majority of the voters runs: walrusctl raft status";
        return Some(warning(FindingCode::NoController, "cluster", what).next(next));
    }
    if live == quorum && live < voters {
        let what = format!(
            "{live} of {voters} voters of the metadata quorum run, {quorum} are needed: after one \
             more failure nothing can change"
        );
        return Some(warning(FindingCode::QuorumAtEdge, "cluster", what).next(start(&down)));
    }
    if voters == 2 {
        let what = "the metadata quorum has two voters and needs both";
        return Some(note(FindingCode::TwoVoters, "cluster", what).next(ADD_NODE));
    }
    None
}

/// The voters that are out of service, or that nobody reaches.
fn voters_down(status: &ClusterStatus, checks: &[NodeCheck]) -> Vec<NodeId> {
    let is_silent =
        |node: &Node| checks.iter().any(|check| check.node == node.node && !check.runs());
    let voters = status.nodes.iter().filter(|node| node.is_voter());
    voters.filter(|node| !node.state.serves() || is_silent(node)).map(|node| node.node).collect()
}
