//! Why a client, a node, a topic or a partition is slow or unavailable.

use walrus_admin_api::{
    finding::{
        Finding, FindingCode, Object, ObjectKind,
        Severity::{Critical, Note, Warning},
        count, lasting, millis,
    },
    health::ClusterHealth,
    snapshot::{NodeEntry, PartitionEntry},
    topic::{TopicStatus, listed},
    usage::{ClientUsage, Stage, Timing, Usage},
    why::Why,
};
use walrus_types::{NodeId, size::Size};

use crate::health::troubles;

/// Requests that take longer on average are slow.
const SLOW_US: u64 = 100_000;

/// `usage` is that of one client id at each node.
pub fn client(name: &str, usage: &[ClientUsage], health: &ClusterHealth) -> Why {
    let object = ObjectKind::Client.named(name);
    let mut evidence = Vec::new();
    for ClientUsage { node, now, minutes, writes, reads, .. } in usage {
        let [writes, reads] =
            [writes, reads].map(|topics| listed(topics.iter().cloned(), "nothing"));
        evidence.push(format!("at {node} it writes {writes} and reads {reads}"));
        evidence.extend(figures(now, minutes).map(|line| format!("  {line}")));
    }
    let timings =
        usage.iter().flat_map(|one| one.now.latencies.each().map(|(_, it)| (one.node, it)));
    let cause = if let Some(quota) = usage.iter().find_map(|one| one.throttled_by.as_ref()) {
        troubles::throttled(name, quota)
    } else if let Some((node, error)) =
        usage.iter().find_map(|one| Some((one.node, one.error.as_ref()?)))
    {
        let found = object.says(
            Warning,
            FindingCode::ClientErrors,
            format!("gets errors from {node}: {error}"),
        );
        found.next("docs/kafka-errors.md has the cause of each error")
    } else if let Some((node, timing)) = timings.max_by_key(|(_, it)| it.mean_us) {
        waits(&object, node, timing, health)
    } else {
        object
            .says(Note, FindingCode::Idle, "has sent no Produce and no Fetch for 10 s")
            .next("walrusctl client list")
    };
    Why::new(cause, evidence)
}

fn waits(object: &Object, node: NodeId, timing: &Timing, health: &ClusterHealth) -> Finding {
    let longest = timing.stages_us.iter().max_by_key(|(_, us)| **us);
    let Some((stage, us)) = longest.filter(|_| timing.mean_us >= SLOW_US) else {
        return object.says(
            Note,
            FindingCode::Ok,
            format!("is served in {}", millis(timing.mean_us)),
        );
    };
    let mut what = format!(
        "waits {}: {} for the {} of {node}",
        millis(timing.mean_us),
        millis(*us),
        stage.name()
    );
    let mut culprit = Object::node(node);
    let slow = health
        .findings
        .iter()
        .find(|one| one.code == FindingCode::DiskSlow && one.subject != culprit.name);
    if let Some(slow) = slow.filter(|_| *stage == Stage::Followers) {
        what = format!("{what}; {}", slow.message);
        culprit.name.clone_from(&slow.subject);
    }
    object.says(Warning, FindingCode::ClientWaits, what).next(culprit.command())
}

fn figures<'a>(now: &'a Usage, minutes: &'a Usage) -> impl Iterator<Item = String> + 'a {
    [("10 s", now), ("5 min", minutes)].into_iter().flat_map(|(when, usage)| {
        let timings =
            usage.latencies.each().map(move |(name, timing)| format!("{when}: {name} {timing}"));
        std::iter::once(format!("{when}: {}", usage.flow)).chain(timings)
    })
}

/// `usage` is that of the last 10 seconds and the last minutes, if the node has responded.
pub fn node(entry: &NodeEntry, usage: Option<&[Usage; 2]>, health: &ClusterHealth) -> Why {
    let object = Object::node(entry.node.node);
    let holding = entry.node.holding;
    let mut found = concerning(health, |other| *other == object);
    let well = || match usage {
        Some(_) => object.says(
            Note,
            FindingCode::Ok,
            format!("serves clients and leads {}", count(holding.leads, "partition")),
        ),
        None => object
            .says(Warning, FindingCode::Unknown, "has not reported its figures")
            .next("walrusctl cluster health"),
    };
    let cause = found.next().unwrap_or_else(well);
    let mut evidence: Vec<String> = found.map(|one| one.message).collect();
    evidence.push(format!(
        "it has replicas of {} open and {} sealed segments",
        holding.open, holding.sealed
    ));
    if entry.node.state.serves() {
        let is_needed = |one: &Finding| {
            matches!(
                one.known_code(),
                Some(FindingCode::QuorumAtEdge | FindingCode::TwoVoters | FindingCode::OneNode)
            )
        };
        let votes = entry.node.raft.as_ref().is_some_and(|raft| raft.votes);
        let quorum =
            if votes && health.findings.iter().any(is_needed) { "is lost" } else { "holds" };
        let sole = count(holding.sole, "segment");
        evidence.push(format!("if it stops, the quorum {quorum}, and {sole} cannot be read"));
    }
    if let Some(stats) = entry.vitals.as_ref().filter(|_| entry.silent.is_none()) {
        let free =
            stats.disk.map_or_else(|| "?".to_owned(), |disk| Size(disk.free_bytes).to_string());
        evidence.push(format!(
            "version {}, up for {}, {free} free",
            stats.version,
            lasting(stats.uptime_ms)
        ));
    }
    evidence.extend(usage.into_iter().flat_map(|[now, minutes]| figures(now, minutes)));
    Why::new(cause, evidence)
}

/// The findings and troubles about these objects; notes last.
fn concerning(
    health: &ClusterHealth,
    is_it: impl Fn(&Object) -> bool,
) -> std::vec::IntoIter<Finding> {
    let all = health.findings.iter().chain(&health.troubles);
    let mut found: Vec<Finding> =
        all.filter(|one| one.object.as_ref().is_some_and(&is_it)).cloned().collect();
    found.sort_by_key(|one| one.severity == Note);
    found.into_iter()
}

/// What is wrong with these partitions of a topic, with their leaders, or with its clients.
fn wrong(
    status: &TopicStatus,
    entries: &[PartitionEntry],
    min_insync: usize,
    health: &ClusterHealth,
) -> Vec<Finding> {
    let is_down = |node: &&NodeId| {
        health
            .findings
            .iter()
            .any(|one| one.code == FindingCode::NodeFenced && one.subject == node.to_string())
    };
    let unusable = entries.iter().find_map(|entry| {
        let object = ObjectKind::Partition.named(format!("{}/{}", status.topic, entry.partition));
        let leader = entry.leader;
        let live = entry.members.len() - entry.members.iter().filter(is_down).count();
        let found = if !entry.leader_serves {
            object.says(
                Critical,
                FindingCode::Leaderless,
                format!("has no leader: {leader} is down"),
            )
        } else if live < min_insync {
            let what = format!(
                "rejects acks=all: it has {}, and min.insync.replicas is {min_insync}",
                count(live, "live replica")
            );
            object.says(Critical, FindingCode::BelowMinInsync, what)
        } else if status.partition(entry.partition).is_none() {
            object.says(
                Warning,
                FindingCode::Unknown,
                format!("is in an unknown state: its leader {leader} does not report it"),
            )
        } else {
            return None;
        };
        Some(found.next("walrusctl cluster health"))
    });
    let others = concerning(health, |Object { kind, name }| match kind {
        ObjectKind::Node => {
            name.parse().is_ok_and(|node: NodeId| entries.iter().any(|one| one.leader == node))
        }
        ObjectKind::Partition => {
            entries.iter().any(|one| *name == format!("{}/{}", status.topic, one.partition))
        }
        ObjectKind::Topic => *name == status.topic,
        ObjectKind::Group => status.groups.contains_key(name),
        ObjectKind::Client => status.writers.contains(name) || status.readers.contains(name),
    });
    unusable
        .into_iter()
        .chain(
            others.filter(|one| one.severity > Note || one.code == FindingCode::TransactionHolds),
        )
        .collect()
}

fn explained(
    object: &Object,
    wrong: Vec<Finding>,
    now: walrus_admin_api::usage::Flow,
    facts: Vec<String>,
) -> Why {
    let mut wrong = wrong.into_iter();
    let cause = wrong.next().unwrap_or_else(|| {
        if now.errors() > 0.0 {
            let what = format!("returns {:.1} errors/s", now.errors());
            object
                .says(Warning, FindingCode::Errors, what)
                .next("see which: walrusctl why client NAME")
        } else {
            object.says(
                Note,
                FindingCode::Ok,
                format!("is available and takes {:.1} records/s", now.records_in),
            )
        }
    });
    Why::new(cause, wrong.map(|one| one.message).chain(facts).collect())
}

pub fn topic(
    status: &TopicStatus,
    entries: &[PartitionEntry],
    min_insync: usize,
    health: &ClusterHealth,
) -> Why {
    let bytes = status.at_least(Size(status.bytes));
    let records = status.at_least(count(status.records, "record"));
    let mut facts = vec![
        format!(
            "{bytes}, {records} in {}; retention: {}",
            count(status.partitions, "partition"),
            status.retention()
        ),
        format!("10 s: {}", status.now),
        format!("5 min: {}", status.minutes),
        format!("writers: {}", status.written_by()),
        format!("readers: {}", status.read_by()),
    ];
    facts.extend(status.items.iter().max_by_key(|one| one.bytes).and_then(|one| {
        Some(format!(
            "partition {} is the largest, {:.1} times the mean",
            one.partition,
            status.skew(one)?
        ))
    }));
    let wrong = wrong(status, entries, min_insync, health);
    explained(&ObjectKind::Topic.named(&status.topic), wrong, status.now, facts)
}

pub fn partition(
    status: &TopicStatus,
    entry: &PartitionEntry,
    min_insync: usize,
    health: &ClusterHealth,
) -> Why {
    let PartitionEntry { partition, leader, epoch, base, reason, members, .. } = entry;
    let mut facts = vec![
        format!(
            "its open segment has the leader {leader} and replicas on {}",
            listed(members.iter().map(NodeId::to_string), "-")
        ),
        format!("that is segment {epoch}, opened at offset {base} ({reason})"),
    ];
    let known = status.partition(*partition);
    facts.extend(
        known.map(|it| format!("offsets {} to {}, {}", it.log_start, it.end, Size(it.bytes))),
    );
    facts.extend(known.map(|it| format!("10 s: {}", it.now)));
    let wrong = wrong(status, std::slice::from_ref(entry), min_insync, health);
    let object = ObjectKind::Partition.named(format!("{}/{partition}", status.topic));
    explained(&object, wrong, known.map(|it| it.now).unwrap_or_default(), facts)
}
