//! What the lists of replicas say about partitions.

use std::collections::BTreeSet;

use walrus_admin_api::{
    finding::{Finding, FindingCode, Object, ObjectKind, Severity, count, finding},
    observed::{NO_LEADER, NO_MINIMUM},
    snapshot::{PartitionEntry, Snapshot},
    topic::listed,
};
use walrus_types::NodeId;

/// A partition with the name of its topic.
#[derive(Debug, Clone, Copy)]
pub(super) struct Replicas<'a> {
    pub(super) topic: &'a str,
    pub(super) entry: &'a PartitionEntry,
}

pub(super) fn all(snapshot: &Snapshot) -> impl Iterator<Item = Replicas<'_>> {
    snapshot.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|entry| Replicas { topic: &topic.topic, entry })
    })
}

impl<'a> Replicas<'a> {
    pub(super) fn in_sync(self) -> &'a [NodeId] {
        self.entry.in_sync.as_deref().unwrap_or_default()
    }

    /// The in-sync replicas that `acks=all` needs; `None` if the config is not known. Since 3.7,
    /// Kafka never asks for more than the partition has.
    pub(super) fn minimum(self) -> Option<usize> {
        let configured = self.entry.write_quorum;
        (configured != NO_MINIMUM).then(|| usize::from(configured).min(self.entry.members.len()))
    }

    fn out_of_sync(self) -> impl Iterator<Item = NodeId> + 'a {
        self.entry.members.iter().copied().filter(move |node| !self.in_sync().contains(node))
    }

    fn state(self) -> Option<State> {
        if self.entry.leader == NO_LEADER {
            Some(State::Leaderless)
        } else if self.minimum().is_some_and(|minimum| self.in_sync().len() < minimum) {
            Some(State::BelowMinimum)
        } else if self.out_of_sync().next().is_some() {
            Some(State::UnderReplicated)
        } else if usize::from(self.entry.write_quorum) > self.entry.members.len() {
            Some(State::FactorBelowMinimum)
        } else {
            None
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Leaderless,
    BelowMinimum,
    UnderReplicated,
    FactorBelowMinimum,
}

/// `3 partitions of orders, payments`.
pub(super) fn named(partitions: &[Replicas<'_>]) -> String {
    if let [only] = partitions {
        return format!("{}/{}", only.topic, only.entry.partition);
    }
    let topics: BTreeSet<&str> = partitions.iter().map(|one| one.topic).collect();
    let topics = listed(topics.into_iter().map(str::to_owned), "");
    format!("{} of {topics}", count(partitions.len(), "partition"))
}

/// What is wrong with these partitions, the worst first.
pub(super) fn findings(partitions: &[Replicas<'_>]) -> Vec<Finding> {
    let states =
        [State::Leaderless, State::BelowMinimum, State::UnderReplicated, State::FactorBelowMinimum];
    let mut findings = Vec::new();
    for state in states {
        let affected: Vec<Replicas<'_>> =
            partitions.iter().copied().filter(|one| one.state() == Some(state)).collect();
        if !affected.is_empty() {
            findings.push(finding_about(state, &affected));
        }
    }
    findings
}

fn finding_about(state: State, affected: &[Replicas<'_>]) -> Finding {
    let names = named(affected);
    let has = if affected.len() == 1 { "has" } else { "have" };
    let behind: BTreeSet<NodeId> = affected.iter().flat_map(|one| one.out_of_sync()).collect();
    let nodes = listed(behind.iter().map(NodeId::to_string), "");
    let check = format!("start or check the brokers that are not in sync: {nodes}");
    let (severity, code, what, next) = match state {
        State::Leaderless => {
            let last: BTreeSet<&NodeId> = affected.iter().flat_map(|one| one.in_sync()).collect();
            let brokers = listed(last.into_iter().map(NodeId::to_string), &nodes);
            let what = format!("{names} {has} no leader, so clients can neither write nor read");
            (Severity::Critical, FindingCode::Leaderless, what, format!("start {brokers}"))
        }
        State::BelowMinimum => {
            let what = format!(
                "{names} {has} fewer in-sync replicas than min.insync.replicas, so acks=all is \
                 rejected"
            );
            (Severity::Critical, FindingCode::BelowMinInsync, what, check)
        }
        State::UnderReplicated => {
            let mut what = format!("{names} {has} a replica that is not in sync");
            let is_at_edge = |one: &&Replicas<'_>| one.minimum() == Some(one.in_sync().len());
            let at_edge = affected.iter().filter(is_at_edge).count();
            if at_edge > 0 {
                what += &format!("; the next failure stops writes to {at_edge} of them");
            }
            let next = format!("{check}; during a reassignment, wait");
            (Severity::Warning, FindingCode::ShortOfCopies, what, next)
        }
        State::FactorBelowMinimum => {
            let what = format!(
                "{names} {has} fewer replicas than min.insync.replicas, so Kafka before 3.7 \
                 rejects acks=all"
            );
            (Severity::Note, FindingCode::BelowTarget, what, "add replicas".to_owned())
        }
    };
    let topic = affected[0].topic;
    let mut found = finding(severity, code, topic, what).next(next);
    found.concerns = behind.into_iter().map(Object::node).collect();
    found.about(Some(ObjectKind::Topic.named(topic)))
}
