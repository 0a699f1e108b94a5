//! The findings about segments without a leader or without enough replicas.

use std::fmt;

use super::{
    Finding, Severity, count,
    next_steps::{ADD_NODE, start},
};
use walrus_admin_api::{
    cluster::{AffectedTopics, ClusterStatus},
    finding::{FindingCode, ObjectKind, finding},
    node::NodeState,
};

/// Segments in one state that needs attention.
struct Row<'a> {
    number: u64,
    places: &'a AffectedTopics,
    severity: Severity,
    code: FindingCode,
    /// The noun, and the sentence for one and for several.
    words: [&'static str; 3],
    next: String,
}

pub(super) fn findings(status: &ClusterStatus) -> Vec<Finding> {
    let rows = unusable(status).into_iter().chain(short_of_copies(status));
    let found = rows.filter(|row| row.number > 0);
    found.map(Row::finding).collect()
}

/// Problems that clients have now.
fn unusable(status: &ClusterStatus) -> [Row<'_>; 3] {
    let segments = &status.segments;
    let affected = &status.affected;
    let start_or = |places: &AffectedTopics, other: &str| match &places.nodes[..] {
        [] => other.to_owned(),
        nodes => start(nodes.iter().copied()),
    };
    [
        Row {
            number: segments.leaderless,
            places: &affected.leaderless,
            severity: Severity::Critical,
            code: FindingCode::Leaderless,
            words: [
                "partition",
                "has no leader: clients cannot use it",
                "have no leader: clients cannot use them",
            ],
            next: start_or(&affected.leaderless, "wait: the controller elects leaders"),
        },
        Row {
            number: segments.below_min_insync,
            places: &affected.below_min_insync,
            severity: Severity::Critical,
            code: FindingCode::BelowMinInsync,
            words: [
                "partition",
                "has fewer live replicas than min.insync.replicas: acks=all is rejected",
                "have fewer live replicas than min.insync.replicas: acks=all is rejected",
            ],
            next: start_or(&affected.below_min_insync, ADD_NODE),
        },
        Row {
            number: segments.unreachable,
            places: &affected.unreachable,
            severity: Severity::Critical,
            code: FindingCode::Unreachable,
            words: [
                "segment",
                "has no replica on a running node: its records cannot be read",
                "have no replica on a running node: their records cannot be read",
            ],
            next: start_or(&affected.unreachable, "see which nodes hold them: walrusctl node list"),
        },
    ]
}

/// Records that may be lost, and missing replicas.
fn short_of_copies(status: &ClusterStatus) -> [Row<'_>; 4] {
    let segments = &status.segments;
    let affected = &status.affected;
    let example = affected.losses.example.as_deref().unwrap_or("TOPIC/PARTITION");
    [
        Row {
            number: segments.losses,
            places: &affected.losses,
            severity: Severity::Warning,
            code: FindingCode::Loss,
            words: [
                "segment",
                "was sealed without enough replicas and may lack acknowledged records",
                "were sealed without enough replicas and may lack acknowledged records",
            ],
            next: format!("see which offsets: walrusctl segment chain {example}"),
        },
        Row {
            number: segments.repairable,
            places: &affected.repairable,
            severity: Severity::Warning,
            code: FindingCode::ShortOfCopies,
            words: ["segment", "is under-replicated", "are under-replicated"],
            next: match &affected.repairable.nodes[..] {
                [] => "wait: the missing replicas are being copied".to_owned(),
                nodes => format!(
                    "{}; other nodes get copies after repair.delay-ms, unless a whole rack is \
                     down, and at once with walrusctl node drain",
                    start(nodes.iter().copied())
                ),
            },
        },
        Row {
            number: segments.crowded,
            places: &affected.crowded,
            severity: Severity::Warning,
            code: FindingCode::RackCrowded,
            words: [
                "segment",
                "has too many of its replicas in one rack",
                "have too many of their replicas in one rack",
            ],
            next: "wait: they move to the other racks, as far as those have room".to_owned(),
        },
        Row {
            number: segments
                .below_target
                .saturating_sub(segments.repairable.saturating_add(segments.unreachable)),
            places: &affected.below_target,
            severity: Severity::Note,
            code: FindingCode::BelowTarget,
            words: [
                "segment",
                "has fewer replicas than its topic asks for: there are too few nodes",
                "have fewer replicas than their topics ask for: there are too few nodes",
            ],
            next: match &affected.below_target.nodes[..] {
                [] if status.members().any(|node| node.state != NodeState::Active) => {
                    "wait: they are copied when all nodes are active again".to_owned()
                }
                [] => ADD_NODE.to_owned(),
                nodes => start(nodes.iter().copied()),
            },
        },
    ]
}

impl Row<'_> {
    fn finding(self) -> Finding {
        let Self { number, places, severity, code, words: [noun, one, more], next } = self;
        let number = usize::try_from(number).unwrap_or(usize::MAX);
        let what = if number == 1 { one } else { more };
        let message = format!("{} {what}{}", count(number, noun), Topics(places));
        let object = places.example.as_ref().map(|name| ObjectKind::Partition.named(name));
        finding(severity, code, "cluster", message).next(next).about(object)
    }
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
