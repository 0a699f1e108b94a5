//! The health of an observed cluster.

use std::cmp::Reverse;

use walrus_admin_api::{
    finding::{Finding, FindingCode, Object, count, note, warning},
    health::ClusterHealth,
    in_shell,
    observed::{LogDir, Observed, ObservedBroker, ObservedQuorum},
    snapshot::Snapshot,
    topic::listed,
    transaction::Hold,
};
use walrus_types::NodeId;

use super::replicas::{self, Replicas};
use crate::{
    health::{summary, troubles, verdict_of},
    progress::STUCK_MS_MIN,
};

/// A disk that is fuller is a warning. Kafka gives up a log directory in which a write fails.
const FULL_PERCENT_MAX: u64 = 95;

/// Judges a cluster that should have `brokers_min` brokers. `troubles` are those of its groups and
/// transactions.
pub fn health(
    snapshot: &Snapshot,
    observed: &Observed,
    troubles: Vec<Finding>,
    brokers_min: usize,
) -> ClusterHealth {
    let partitions: Vec<Replicas<'_>> = replicas::all(snapshot).collect();
    let running = observed.brokers.iter().filter(|broker| broker.is_listed).count();
    let mut findings = replicas::findings(&partitions);
    findings.splice(..0, observed.brokers.iter().flat_map(of_broker));
    findings.extend(observed.quorum.iter().flat_map(of_quorum));
    if running < brokers_min {
        let what = format!("the cluster has {}, and not {brokers_min}", count(running, "broker"));
        findings.push(warning(FindingCode::NodesMissing, "cluster", what).next("start the others"));
    }
    for gap in &observed.gaps {
        let what = format!("not checked: {}", gap.fact.words());
        findings.push(note(FindingCode::NotVisible, gap.fact.words(), what).because(&gap.why));
    }
    if observed.watched_ms < STUCK_MS_MIN {
        let what = "not checked: whether groups are stuck or slow";
        let unwatched = note(FindingCode::NotVisible, "groups", what);
        findings
            .push(unwatched.because("that shows only when they are watched").next("walrusctl why"));
    }
    findings.sort_by_key(|finding| Reverse(finding.severity));
    let verdict = verdict_of(&findings);
    let all_is_well = || {
        let mut text = format!(
            "{verdict} as far as {} can see: {}, {}",
            observed.viewer,
            count(running, "broker"),
            count(partitions.len(), "partition")
        );
        if !observed.gaps.is_empty() {
            let facts = observed.gaps.iter().map(|gap| gap.fact.words().to_owned());
            text += &format!("; not checked: {}", listed(facts, ""));
        }
        text
    };
    ClusterHealth {
        verdict,
        summary: summary(verdict, &findings).unwrap_or_else(all_is_well),
        cluster: snapshot.cluster.clone(),
        answered_by: snapshot.answered_by,
        metadata_version: snapshot.metadata_version,
        findings,
        checks: Vec::new(),
        troubles: troubles::merged(troubles),
    }
}

/// A transaction that holds `read_committed` consumers back, if it has done so for long enough.
pub fn holding(hold: &Hold) -> Option<Finding> {
    Some(troubles::holding(hold)?.next(ending(hold)))
}

/// The next step for such a transaction, with Kafka's own tool.
pub(super) fn ending(hold: &Hold) -> String {
    let arguments = match &hold.id {
        Some(id) => format!("describe --transactional-id {}", in_shell(id)),
        None => format!("describe-producers --topic {} --partition {}", hold.topic, hold.partition),
    };
    format!("let its producer end it; to see it: kafka-transactions.sh {arguments}")
}

pub(super) fn of_broker(broker: &ObservedBroker) -> Vec<Finding> {
    let node = broker.node;
    let mut findings = Vec::new();
    if !broker.is_listed {
        let what = format!("{node} is down: it has {}", count(broker.replicas, "replica"));
        let down = warning(FindingCode::NodeFenced, node, what);
        findings.push(down.next("start it, or check its connection to the controller"));
    } else if let Some(why) = &broker.silent {
        let what =
            format!("{node} does not respond to this machine, although the cluster lists it");
        let next = "check its advertised.listeners, the network, and whether its process hangs";
        findings.push(warning(FindingCode::AddressUnreachable, node, what).because(why).next(next));
    }
    findings.extend(broker.log_dirs.iter().filter_map(|dir| of_directory(node, dir)));
    findings.into_iter().map(|finding| finding.about(Some(Object::node(node)))).collect()
}

fn of_directory(node: NodeId, dir: &LogDir) -> Option<Finding> {
    if let Some(why) = &dir.error {
        let what = format!("{node} cannot use its log directory {}", dir.path);
        let failed = warning(FindingCode::DiskFailed, node, what).because(why);
        return Some(failed.next("check the disk, then restart the broker"));
    }
    let percent = used_percent(dir).filter(|percent| *percent >= FULL_PERCENT_MAX)?;
    let what = format!("the disk of {} on {node} is {percent} % full", dir.path);
    Some(warning(FindingCode::DiskFull, node, what).next("give it more space"))
}

pub(super) fn used_percent(dir: &LogDir) -> Option<u64> {
    let total = u128::from(dir.total_bytes?);
    let used = total.saturating_sub(dir.free_bytes?.into());
    u64::try_from((used * 100).checked_div(total)?).ok()
}

fn of_quorum(quorum: &ObservedQuorum) -> Option<Finding> {
    if quorum.leader.is_none() {
        let what = "no leader of the metadata quorum has responded; without one, no failed broker \
                    is replaced";
        return Some(
            warning(FindingCode::NoController, "cluster", what).next("check the controllers"),
        );
    }
    let first = *quorum.silent.first()?;
    let silent = listed(quorum.silent.iter().map(NodeId::to_string), "");
    let next = format!("start or check the controllers {silent}");
    let running = quorum.voters.len().saturating_sub(quorum.silent.len());
    let found = if running <= quorum.majority() {
        let what = "one more failed controller stops the metadata quorum";
        warning(FindingCode::QuorumAtEdge, "cluster", what)
    } else {
        warning(FindingCode::NodeUnreachable, first, "the metadata quorum lacks a voter")
    };
    Some(found.because(format!("its leader has received no fetch from {silent}")).next(next))
}
