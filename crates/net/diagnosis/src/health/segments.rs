//! The findings about segments without a leader or without enough replicas.

use std::fmt;

use walrus_admin_api::{
    cluster::{AffectedTopics, ClusterStatus, Segments},
    finding::{Finding, FindingCode, ObjectKind, critical, note, warning},
    node::NodeState,
};

use super::next_steps::{ADD_NODE, start};

pub(super) fn findings(status: &ClusterStatus) -> Vec<Finding> {
    let rules = [
        leaderless,
        below_min_insync,
        unreachable,
        loss,
        short_of_copies,
        rack_crowded,
        below_target,
        segments_follow,
        factors_differ,
    ];
    rules.iter().filter_map(|rule| rule(status)).collect()
}

fn leaderless(status: &ClusterStatus) -> Option<Finding> {
    let affected = &status.affected.leaderless;
    let what = match status.segments.leaderless {
        0 => return None,
        1 => "1 partition has no leader: clients cannot use it".to_owned(),
        many => format!("{many} partitions have no leader: clients cannot use them"),
    };
    let next = start_or_else(affected, "wait: the controller elects leaders");
    let finding = with_topics(critical(FindingCode::Leaderless, "cluster", what), affected);
    Some(without_replicas(finding.next(next), affected, "unsafe-seal"))
}

fn below_min_insync(status: &ClusterStatus) -> Option<Finding> {
    const LACK: &str = "fewer live replicas than min.insync.replicas: acks=all is rejected";
    let affected = &status.affected.below_min_insync;
    let what = match status.segments.below_min_insync {
        0 => return None,
        1 => format!("1 partition has {LACK}"),
        many => format!("{many} partitions have {LACK}"),
    };
    // A segment that was opened after a node had stopped does not list that node as a replica.
    let fenced = status.members().filter(|node| node.state == NodeState::Fenced);
    let fenced: Vec<_> = fenced.map(|node| node.node).collect();
    let otherwise = if fenced.is_empty() {
        format!(
            "no node is down, so compare min.insync.replicas with the replication factor \
             (walrusctl topic get TOPIC) and with the number of nodes; to {ADD_NODE}"
        )
    } else {
        start(&fenced)
    };
    let next = start_or_else(affected, &otherwise);
    Some(with_topics(critical(FindingCode::BelowMinInsync, "cluster", what), affected).next(next))
}

fn unreachable(status: &ClusterStatus) -> Option<Finding> {
    let affected = &status.affected.unreachable;
    let what = match status.segments.unreachable {
        0 => return None,
        1 => "1 segment has no replica on a running node: its records cannot be read".to_owned(),
        many => format!(
            "{many} segments have no replica on a running node: their records cannot be read"
        ),
    };
    let next = start_or_else(affected, "see which nodes hold them: walrusctl node list");
    let finding = with_topics(critical(FindingCode::Unreachable, "cluster", what), affected);
    Some(without_replicas(finding.next(next), affected, "give-up"))
}

fn loss(status: &ClusterStatus) -> Option<Finding> {
    const SEALED: &str = "sealed without enough replicas and may lack acknowledged records";
    let affected = &status.affected.losses;
    let what = match status.segments.losses {
        0 => return None,
        1 => format!("1 segment was {SEALED}"),
        many => format!("{many} segments were {SEALED}"),
    };
    let example = affected.example.as_deref().unwrap_or("TOPIC/PARTITION");
    let next = format!("see which offsets: walrusctl segment chain {example}");
    Some(with_topics(warning(FindingCode::Loss, "cluster", what), affected).next(next))
}

fn short_of_copies(status: &ClusterStatus) -> Option<Finding> {
    let affected = &status.affected.repairable;
    let what = match status.segments.repairable {
        0 => return None,
        1 => "1 segment is under-replicated".to_owned(),
        many => format!("{many} segments are under-replicated"),
    };
    let next = if affected.nodes.is_empty() {
        "wait: the missing replicas are being copied".to_owned()
    } else {
        format!(
            "{}; other nodes get copies after repair.delay-ms, unless a whole rack is down; to \
             copy now: walrusctl node drain",
            start(&affected.nodes)
        )
    };
    Some(with_topics(warning(FindingCode::ShortOfCopies, "cluster", what), affected).next(next))
}

fn rack_crowded(status: &ClusterStatus) -> Option<Finding> {
    let affected = &status.affected.crowded;
    let what = match status.segments.crowded {
        0 => return None,
        1 => "1 segment has too many of its replicas in one rack".to_owned(),
        many => format!("{many} segments have too many of their replicas in one rack"),
    };
    let next = "wait: replicas move to the other racks if there is room";
    Some(with_topics(warning(FindingCode::RackCrowded, "cluster", what), affected).next(next))
}

fn below_target(status: &ClusterStatus) -> Option<Finding> {
    let members = status.members().count();
    let active = status.members().filter(|node| node.state == NodeState::Active).count();
    // A node that is only down or drained must not read as advice to add one.
    let why = if active == members {
        "there are too few nodes".to_owned()
    } else {
        format!("too few nodes are active ({active} of {members})")
    };
    let affected = &status.affected.below_target;
    let Segments { below_target, repairable, unreachable, .. } = status.segments;
    // The segments that can be repaired or cannot be read have findings of their own.
    let what = match below_target.saturating_sub(repairable).saturating_sub(unreachable) {
        0 => return None,
        1 => format!("1 segment has fewer replicas than its topic asks for: {why}"),
        many => format!("{many} segments have fewer replicas than their topics ask for: {why}"),
    };
    let next = if active == members {
        start_or_else(affected, ADD_NODE)
    } else if status.members().any(|node| node.drains || node.state == NodeState::Draining) {
        // A drain does not end by itself, and a removal takes the node away.
        let next = format!("a drained node gets no copies: undrain it if it stays, or {ADD_NODE}");
        start_or_else(affected, &next)
    } else {
        start_or_else(affected, "wait: they are copied when all nodes are active again")
    };
    Some(with_topics(note(FindingCode::BelowTarget, "cluster", what), affected).next(next))
}

fn segments_follow(status: &ClusterStatus) -> Option<Finding> {
    let affected = &status.affected.following;
    let what = match status.segments.following {
        0 => return None,
        1 => "1 old segment is not yet on the nodes to which its partition has moved".to_owned(),
        many => format!(
            "{many} old segments are not yet on the nodes to which their partitions have moved"
        ),
    };
    let next = "wait: they are copied at the rate repair.mib-per-second, to disks that are less \
         than 80 % full; until then, Kafka's tools may show further replicas";
    Some(with_topics(note(FindingCode::SegmentsFollow, "cluster", what), affected).next(next))
}

fn factors_differ(status: &ClusterStatus) -> Option<Finding> {
    let affected = &status.affected.other_factor;
    let what = match status.segments.other_factor {
        0 => return None,
        1 => "1 partition differs from the replication factor of its topic".to_owned(),
        many => format!("{many} partitions differ from the replication factor of their topics"),
    };
    let next = "finish the reassignment, or see which they are: walrusctl segment pins";
    Some(with_topics(note(FindingCode::FactorsDiffer, "cluster", what), affected).next(next))
}

/// The next step: to start the nodes that have the missing replicas, or `otherwise` if no node that
/// is down would help.
fn start_or_else(affected: &AffectedTopics, otherwise: &str) -> String {
    if affected.nodes.is_empty() { otherwise.to_owned() } else { start(&affected.nodes) }
}

/// Adds the `walrusctl segment` command that goes on without the replicas that are missing.
fn without_replicas(finding: Finding, affected: &AffectedTopics, command: &str) -> Finding {
    let Some(partition) = &affected.example else { return finding };
    let condition = if affected.nodes.is_empty() {
        "if this lasts for minutes, because too many replicas have lost records"
    } else {
        "if a disk is lost for good"
    };
    finding.last_resort(
        format!("{condition}: walrusctl segment {command} {partition}"),
        format!("the records of {partition} that no running node has, which its plan lists"),
    )
}

/// Adds the affected topics to the message, and one of their partitions as the thing to look at.
fn with_topics(mut finding: Finding, affected: &AffectedTopics) -> Finding {
    finding.message += &Topics(affected).to_string();
    finding.about(affected.example.as_ref().map(|name| ObjectKind::Partition.named(name)))
}

/// Prints ` (orders, payments, users and 4 more topics)`, or nothing without topics.
struct Topics<'a>(&'a AffectedTopics);

impl fmt::Display for Topics<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let AffectedTopics { topics, topics_more, .. } = self.0;
        if topics.is_empty() {
            return Ok(());
        }
        write!(f, " ({}", topics.join(", "))?;
        match topics_more {
            0 => {}
            1 => f.write_str(" and 1 more topic")?,
            more => write!(f, " and {more} more topics")?,
        }
        f.write_str(")")
    }
}
