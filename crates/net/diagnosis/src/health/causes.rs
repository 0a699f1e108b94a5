//! Puts each cause before its consequences.

use std::cmp::Reverse;

use walrus_admin_api::{
    cluster::{AffectedTopics, ClusterStatus},
    finding::{Finding, FindingCode},
    node::Node,
};

use super::next_steps::start;

/// These codes say that a node does not run or cannot be reached. If a node has several of them, the
/// first one in this order explains the others.
const DOWN: [FindingCode; 4] = [
    FindingCode::NodeFailed,
    FindingCode::NodeFenced,
    FindingCode::NodeUnreachable,
    FindingCode::NodeNotReady,
];

/// A finding with those that it explains.
struct Incident {
    cause: Finding,
    effects: Vec<Finding>,
}

/// The cause with the worst consequences comes first. All sorts are stable, so findings of equal
/// rank keep their order.
pub(super) fn ordered(status: &ClusterStatus, mut findings: Vec<Finding>) -> Vec<Finding> {
    // A finding can only be explained by an earlier one, so the possible causes must come first.
    findings.sort_by_key(rank_as_cause);
    let mut incidents: Vec<Incident> = Vec::new();
    for finding in findings {
        match incidents.iter_mut().find(|incident| explains(status, &incident.cause, &finding)) {
            Some(incident) => {
                let Finding { code, next: next_of_cause, .. } = &incident.cause;
                // Only the finding about the node knows whether it has to be started.
                let is_start = incident.cause.subject.parse().is_ok_and(|node| {
                    *code == FindingCode::NodeFenced && finding.next == Some(start(&[node]))
                });
                let next = if is_start { next_of_cause.clone() } else { finding.next };
                incident.effects.push(Finding { caused_by: Some(code.clone()), next, ..finding });
            }
            None => incidents.push(Incident { cause: finding, effects: Vec::new() }),
        }
    }
    incidents.sort_by_key(|Incident { cause, effects }| {
        Reverse(effects.iter().map(|effect| effect.severity).fold(cause.severity, Ord::max))
    });
    let mut ordered = Vec::new();
    for Incident { cause, mut effects } in incidents {
        effects.sort_by_key(|effect| Reverse(effect.severity));
        ordered.push(cause);
        ordered.extend(effects);
    }
    ordered
}

/// A lost quorum comes first, then the nodes that are down, then everything else.
fn rank_as_cause(finding: &Finding) -> usize {
    if finding.code == FindingCode::NoProvenMajority {
        return 0;
    }
    if finding.code == FindingCode::QuorumLost {
        return 1;
    }
    2 + DOWN.iter().position(|code| finding.code == *code).unwrap_or(DOWN.len())
}

fn is_down(finding: &Finding) -> bool {
    DOWN.iter().any(|code| finding.code == *code)
}

fn explains(status: &ClusterStatus, cause: &Finding, effect: &Finding) -> bool {
    let affected = affected_topics(status, effect);
    if cause.code == FindingCode::QuorumLost || cause.code == FindingCode::NoProvenMajority {
        return is_down(effect)
            || (effect.code == FindingCode::QuorumLost && cause.code != effect.code)
            || affected.is_some()
            || effect.code == FindingCode::PartitionFailing;
    }
    if !is_down(cause) {
        return false;
    }
    let Ok(node) = cause.subject.parse() else { return false };
    if is_down(effect) {
        return effect.subject == cause.subject;
    }
    match effect.known_code() {
        Some(FindingCode::QuorumAtEdge | FindingCode::NoController) => {
            status.node(node).is_some_and(Node::is_voter)
        }
        Some(FindingCode::BelowTarget) => true,
        _ => affected.is_some_and(|affected| affected.nodes.contains(&node)),
    }
}

/// The topics and nodes of a finding about segments that miss the replicas of particular nodes.
fn affected_topics<'a>(status: &'a ClusterStatus, finding: &Finding) -> Option<&'a AffectedTopics> {
    let affected = &status.affected;
    match finding.known_code()? {
        FindingCode::Leaderless => Some(&affected.leaderless),
        FindingCode::BelowMinInsync => Some(&affected.below_min_insync),
        FindingCode::Unreachable => Some(&affected.unreachable),
        FindingCode::ShortOfCopies => Some(&affected.repairable),
        _ => None,
    }
}
