//! The explanations for an observed cluster.

use walrus_admin_api::{
    finding::{Finding, FindingCode, Object, ObjectKind, Severity, count, lasting, note},
    group::{GroupStatus, ReadState},
    health::ClusterHealth,
    observed::{Fact, Observed, ObservedBroker},
    snapshot::TopicEntry,
    topic::{TopicStatus, listed},
    why::Why,
};
use walrus_types::{NodeId, PartitionIndex, TimestampMs, size::Size};

use super::{
    health::{ending, of_broker, used_percent},
    replicas::{self, Replicas},
};
use crate::why;

/// Each sentence holds while health has none of its codes, and none of its facts is missing.
const RULED_OUT: &[(&str, &[FindingCode], &[Fact])] = &[
    (
        "every broker that has a replica runs and responds",
        &[FindingCode::NodeFenced, FindingCode::AddressUnreachable],
        &[],
    ),
    (
        "every visible partition has a leader, and all its replicas are in sync",
        &[FindingCode::Leaderless, FindingCode::BelowMinInsync, FindingCode::ShortOfCopies],
        &[],
    ),
    ("no log directory has failed", &[FindingCode::DiskFailed], &[Fact::Sizes]),
];

/// The worst finding or trouble.
pub fn cluster(health: &ClusterHealth, observed: &Observed) -> Why {
    let mut why = why::cluster(health, &[]);
    if why.cause.code == FindingCode::Ok {
        let what = format!("nothing is wrong that {} can see", observed.viewer);
        let next = "to look at one group or topic: walrusctl why NAME";
        why.cause = note(FindingCode::Ok, "cluster", what).next(next);
        why.evidence.push(format!("the groups were watched for {}", lasting(observed.watched_ms)));
    }
    why
}

/// The cause that the rules for all groups find, or the weaker one that can be known.
pub fn group(status: &GroupStatus, viewer: &str, now: TimestampMs) -> Why {
    let object = ObjectKind::Group.named(&status.group.group);
    if let Some(gap) = status.group.gap(Fact::Commits) {
        let unknown = object.says(Severity::Note, FindingCode::GroupUnknown, "has an unknown lag");
        return Why::new(unknown.because(format!("its committed offsets: {gap}")), Vec::new());
    }
    let mut why = why::group(status, now);
    let cause = &mut why.cause;
    match cause.known_code() {
        Some(FindingCode::GroupUpToDate | FindingCode::GroupNoMembers)
            if status.items.is_empty() =>
        {
            let what = format!("has no offset and no assigned partition that {viewer} can see");
            *cause = object.says(Severity::Note, FindingCode::GroupUnknown, what);
        }
        Some(FindingCode::GroupUnknown) => {
            cause.why = status.items.iter().find_map(|lag| lag.unknown.first()).cloned();
        }
        Some(FindingCode::GroupNoMembers) => {
            let next = "start its consumers, unless they assign partitions themselves and commit \
                        rarely, as Flink and Spark do";
            cause.next = Some(next.to_owned());
            if let Some(lag) = status.items.iter().find(|lag| lag.state == ReadState::PastEnd) {
                cause.message +=
                    &format!("; its offset is beyond the end of {}/{}", lag.topic, lag.partition);
            }
        }
        Some(FindingCode::GroupHeld) => {
            cause.next = status.items.iter().find_map(|lag| lag.held_by.as_ref()).map(ending);
        }
        Some(FindingCode::GroupRebalancing) if status.rebalancing_ms.is_none() => {
            cause.next = Some("see in the logs of its consumers why they leave".to_owned());
        }
        _ => {}
    }
    why.not_checked.extend(status.group.gaps.iter().map(ToString::to_string));
    if why.cause.severity == Severity::Note {
        let unseen = "where its consumers fetch, and what they did before this tool began to watch";
        why.not_checked.push(unseen.to_owned());
    }
    why
}

/// A topic, or one partition of it. `troubles` are those of the cluster.
pub fn topic(
    entry: &TopicEntry,
    status: &TopicStatus,
    only: Option<PartitionIndex>,
    troubles: &[Finding],
) -> Why {
    let whole = ObjectKind::Topic.named(&entry.topic);
    let object = match only {
        Some(index) => ObjectKind::Partition.named(format!("{}/{index}", entry.topic)),
        None => whole.clone(),
    };
    let chosen =
        entry.partitions.iter().filter(|one| only.is_none_or(|only| one.partition == only));
    let partitions: Vec<Replicas<'_>> =
        chosen.map(|one| Replicas { topic: &entry.topic, entry: one }).collect();
    let mut findings = replicas::findings(&partitions).into_iter();
    let cause = findings.next().unwrap_or_else(|| {
        let what = if only.is_some() { "has a leader" } else { "has a leader for each partition" };
        object.says(
            Severity::Note,
            FindingCode::Ok,
            format!("{what}, and all replicas are in sync"),
        )
    });
    let mut evidence: Vec<String> = findings.map(|other| other.one_line()).collect();
    if let [one] = partitions[..] {
        evidence.push(replicas_line(one));
    }
    evidence.extend(figures(status));
    let related = troubles.iter().filter(|one| one.is_about(&whole) || one.is_about(&object));
    evidence.extend(related.map(|trouble| format!("also: {}", trouble.one_line())));
    Why::new(cause, evidence)
}

fn replicas_line(partition: Replicas<'_>) -> String {
    let names = |nodes: &[NodeId]| listed(nodes.iter().map(NodeId::to_string), "none");
    format!("replicas {}; in sync {}", names(&partition.entry.members), names(partition.in_sync()))
}

/// A line for each figure of a topic that was measured.
fn figures(status: &TopicStatus) -> Vec<String> {
    let unmeasured = status.unmeasured.clone().unwrap_or_default();
    let mut parts = vec![count(status.partitions, "partition")];
    if status.known > 0 {
        parts.push(status.at_least(count(status.records, "record")));
    }
    if unmeasured.size.is_none() {
        parts.push(Size(status.bytes).to_string());
    }
    if unmeasured.rate.is_none() {
        parts.push(format!("{:.1} records/s", status.now.records_in));
    }
    let mut lines = vec![format!("the topic has {}", parts.join(", "))];
    if unmeasured.configs.is_none() {
        lines.push(format!("retention: {}", status.retention()));
    }
    if !status.groups.is_empty() {
        lines.push(format!("read by {}", status.read_by()));
    }
    lines
}

pub fn node(broker: &ObservedBroker, health: &ClusterHealth) -> Why {
    let object = Object::node(broker.node);
    let mut findings = of_broker(broker);
    let others = health.findings.iter().filter(|one| one.concerns.contains(&object));
    findings.extend(others.cloned());
    let mut findings = findings.into_iter();
    let cause = findings.next().unwrap_or_else(|| {
        object.says(Severity::Note, FindingCode::Ok, "runs, and its replicas are in sync")
    });
    let mut evidence: Vec<String> = findings.map(|other| other.one_line()).collect();
    let leads = count(broker.leads, "partition");
    evidence.push(format!("it leads {leads} and has {}", count(broker.replicas, "replica")));
    evidence.extend(broker.address.as_ref().map(|address| format!("it advertises {address}")));
    for dir in broker.log_dirs.iter().filter(|dir| dir.error.is_none()) {
        let full = used_percent(dir).map(|percent| format!("; its disk is {percent} % full"));
        evidence.push(format!("{} has {}{}", dir.path, Size(dir.bytes), full.unwrap_or_default()));
    }
    Why::new(cause, evidence)
}

/// If `why` has found nothing wrong, adds what was checked and what could not be.
pub fn with_limits(mut why: Why, health: &ClusterHealth, observed: &Observed) -> Why {
    if why.cause.severity > Severity::Note {
        return why;
    }
    for (sentence, codes, facts) in RULED_OUT {
        let is_found = |code: &FindingCode| health.findings.iter().any(|one| one.code == *code);
        if !codes.iter().any(is_found) && facts.iter().all(|fact| observed.gap(*fact).is_none()) {
            why.ruled_out.push((*sentence).to_owned());
        }
    }
    for gap in observed.gaps.iter().map(ToString::to_string) {
        if !why.not_checked.contains(&gap) {
            why.not_checked.push(gap);
        }
    }
    why.not_checked.push(format!("topics and groups that {} may not describe", observed.viewer));
    why.not_checked
        .push("producers, quotas and rejected requests: only Walrus reports them".into());
    why
}
