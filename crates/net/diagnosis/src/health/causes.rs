//! Puts each cause before its consequences.

use std::cmp::Reverse;

use walrus_admin_api::{cluster::ClusterStatus, finding::Finding};

/// A node does not run, or cannot be reached. The first of these about a node explains the others.
const DOWN: [&str; 4] = ["node_failed", "node_fenced", "node_unreachable", "node_not_ready"];

/// The cause with the worst consequences comes first.
pub(super) fn ordered(status: &ClusterStatus, mut findings: Vec<Finding>) -> Vec<Finding> {
    // Possible causes first. All sorts here are stable.
    findings.sort_by_key(|one| {
        (
            one.code != "quorum_lost",
            DOWN.iter().position(|code| *code == one.code).unwrap_or(DOWN.len()),
        )
    });
    let mut groups: Vec<Vec<Finding>> = Vec::new();
    for finding in findings {
        match groups.iter_mut().find(|group| explains(status, &group[0], &finding)) {
            Some(group) => {
                group.push(Finding { caused_by: Some(group[0].code.clone()), ..finding });
            }
            None => groups.push(vec![finding]),
        }
    }
    for group in &mut groups {
        group[1..].sort_by_key(|one| Reverse(one.severity));
    }
    groups.sort_by_key(|group| Reverse(group.iter().map(|one| one.severity).max()));
    groups.concat()
}

fn explains(status: &ClusterStatus, cause: &Finding, effect: &Finding) -> bool {
    let affected = &status.affected;
    let places = match effect.code.as_str() {
        "leaderless" => Some(&affected.leaderless),
        "below_min_insync" => Some(&affected.below_min_insync),
        "unreachable" => Some(&affected.unreachable),
        "short_of_copies" => Some(&affected.repairable),
        _ => None,
    };
    let is_down = |finding: &Finding| DOWN.contains(&finding.code.as_str());
    if cause.code == "quorum_lost" {
        return is_down(effect) || places.is_some() || effect.code == "partition_failing";
    }
    let Some(node) = cause.subject.parse().ok().filter(|_| is_down(cause)) else { return false };
    match effect.code.as_str() {
        "quorum_at_edge" | "no_controller" => {
            status.node(node).and_then(|it| it.raft.as_ref()).is_some_and(|raft| raft.votes)
        }
        "below_target" => true,
        _ if is_down(effect) => effect.subject == cause.subject,
        _ => places.is_some_and(|places| places.nodes.contains(&node)),
    }
}
