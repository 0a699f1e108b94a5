//! The finding about the metadata quorum.

use walrus_admin_api::{
    cluster::ClusterStatus,
    finding::{Finding, FindingCode, Object, critical, lasting, note, warning},
    health::NodeCheck,
    node::Node,
};
use walrus_types::NodeId;

use super::next_steps::{ADD_NODE, start, start_or};

pub(super) fn finding(status: &ClusterStatus, checks: &[NodeCheck]) -> Option<Finding> {
    let group = &status.group;

    let is_silent =
        |node: &Node| checks.iter().any(|check| check.node == node.node && !check.runs());
    let votes = |node: &&Node| node.raft.as_ref().is_some_and(|raft| raft.votes);
    let gone: Vec<NodeId> = status
        .nodes
        .iter()
        .filter(votes)
        .filter(|node| !node.state.serves() || is_silent(node))
        .map(|node| node.node)
        .collect();
    let live = group.voters.saturating_sub(u64::try_from(gone.len()).unwrap_or(u64::MAX));
    let voters = group.voters;
    let quorum = group.quorum;
    let runs = format!("{live} of {voters} voters of the metadata quorum run");
    if live < quorum {
        let names: Vec<String> = gone.iter().map(NodeId::to_string).collect();
        let what = format!(
            "no quorum ({} down or cut off): no client can write or read",
            names.join(", ")
        );
        return Some(
            critical(FindingCode::QuorumLost, "cluster", what)
                .about(gone.first().copied().map(Object::node))
                .next(start_or(gone, "walrusd recover --help")),
        );
    }
    if let Some(ms) = group.silent_ms {
        let me = status.answered_by;
        let silent = lasting(ms);
        let what =
            format!("no quorum has answered {me} for {silent}: no client can write or read there");
        let next =
            "check that a majority of the voters runs, and the network between their peer ports";
        return Some(critical(FindingCode::QuorumLost, "cluster", what).next(next));
    }
    // Followers keep the leases alive during an election.
    if group.leader.is_none() {
        let what = format!(
            "{} knows no active controller: topics and partition leaders cannot change",
            status.answered_by
        );
        let next = "check that a majority of the voters runs: walrusctl raft status";
        return Some(warning(FindingCode::NoController, "cluster", what).next(next));
    }
    if live == quorum && live < voters {
        let what =
            format!("{runs}, {quorum} are needed: after one more failure nothing can change");
        return Some(warning(FindingCode::QuorumAtEdge, "cluster", what).next(start(gone)));
    }
    (voters == 2).then(|| {
        let what = "the metadata quorum has two voters and needs both";
        note(FindingCode::TwoVoters, "cluster", what).next(ADD_NODE)
    })
}
