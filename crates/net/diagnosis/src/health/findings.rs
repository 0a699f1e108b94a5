//! Collects the findings of a cluster from all rules, and has the rules that concern all nodes.

use walrus_admin_api::{
    cluster::ClusterStatus,
    finding::{Finding, FindingCode, Object, note},
    health::NodeCheck,
    node::Node,
};
use walrus_types::NodeId;

use super::{next_steps::ADD_NODE, nodes, quorum, racks, segments};

/// All findings of a cluster.
pub(super) fn of(status: &ClusterStatus, checks: &[NodeCheck]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for node in status.members() {
        findings.extend(nodes::of_state(node, status.group.lacks_voters()));
        let check = checks.iter().find(|check| check.node == node.node);
        findings.extend(check.into_iter().flat_map(|check| nodes::of_check(node, check)));
        let is_full = |id| checks.iter().any(|check| check.node == id && check.has_full_disk());
        if is_full(node.node) {
            let has_room = |other: &Node| other.state.serves() && !is_full(other.node);
            findings.push(nodes::full_disk(node, status.members().any(has_room)));
        }
    }
    // Several nodes may report the same finding.
    for new in checks.iter().filter_map(NodeCheck::status).flat_map(|it| &it.findings) {
        if !findings.iter().any(|one| (&one.code, &one.subject) == (&new.code, &new.subject)) {
            findings.push(new.clone());
        }
    }
    for finding in &mut findings {
        finding.object = finding.subject.parse().ok().map(Object::node);
    }
    findings.extend(quorum::finding(status, checks));
    findings.extend(of_reach(status, checks));
    // Without the quorum, the metadata only says what was.
    if status.group.silent_ms.is_none() {
        findings.extend(segments::findings(status));
        findings.extend(racks::of(status));
    }
    if status.members().count() == 1 {
        let what = "the cluster has one node: no record has a second replica";
        findings.push(note(FindingCode::OneNode, "cluster", what).next(ADD_NODE));
    }
    findings.extend(of_upgrade(status, checks));
    findings
}

/// An upgrade that an operator has to finish. No finding while a node still runs the old version.
fn of_upgrade(status: &ClusterStatus, checks: &[NodeCheck]) -> Option<Finding> {
    let used = status.feature_level;
    let known = |node: &Node| {
        let check = checks.iter().find(|check| check.node == node.node)?;
        check.answer.as_ref().map(|answer| answer.feature_level)
    };
    let all = status.members().map(known).min()??;
    (all > used).then(|| {
        let what = format!(
            "the upgrade is not finished: every node supports feature level {all}, but the cluster \
             still uses {used}"
        );
        let next =
            "when no node has to return to its old version: walrusctl cluster upgrade finish";
        note(FindingCode::UpgradeNotFinished, "cluster", what).next(next)
    })
}

/// Nodes that another node reaches, but not the program that runs this check. Their addresses may
/// be valid only in the network of the nodes.
fn of_reach(status: &ClusterStatus, checks: &[NodeCheck]) -> Option<Finding> {
    let serves = |node| status.node(node).is_some_and(|node| node.state.serves());
    let hidden: Vec<(&NodeCheck, NodeId)> = checks
        .iter()
        .filter(|check| serves(check.node))
        .filter_map(|check| Some((check, check.reached_by()?)))
        .collect();
    let (first, by) = *hidden.first()?;
    let names: Vec<String> = hidden.iter().map(|(check, _)| check.node.to_string()).collect();
    let they_run = if names.len() == 1 { "it is running" } else { "they are running" };
    let what = format!(
        "this machine cannot reach {} ({}: {}), but {by} can: {they_run}",
        names.join(", "),
        first.admin,
        first.error.as_deref().unwrap_or("no response"),
    );
    let next = "no action needed; to check every node from here, give addresses that this machine \
                can reach: walrusctl --endpoint, or WALRUS_ENDPOINTS";
    Some(note(FindingCode::NodeHidden, "cluster", what).next(next))
}
