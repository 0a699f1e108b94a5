//! Whether brokers of an observed cluster are safe to stop.

use std::collections::BTreeMap;

use walrus_admin_api::{
    impact::NodeImpact,
    observed::{Fact, NO_LEADER, Observed},
    snapshot::Snapshot,
};
use walrus_types::NodeId;

use super::replicas::{self, Replicas, named};

/// What a partition loses with the brokers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Loss {
    OnlyReplica,
    LastInSync,
    Writes,
    /// Its `min.insync.replicas` is not known.
    MaybeWrites,
    /// It lacks a replica already, or loses several.
    FurtherReplica,
}

/// What would happen without `nodes`. It is not safe if a part of the cluster could not be seen.
pub fn impact(
    snapshot: &Snapshot,
    observed: &Observed,
    nodes: &[NodeId],
    accepts_unreplicated: bool,
) -> NodeImpact {
    let mut impact = NodeImpact { nodes: nodes.to_vec(), ..NodeImpact::default() };
    let mut losses = BTreeMap::<Loss, Vec<Replicas<'_>>>::new();
    for partition in replicas::all(snapshot) {
        if let Some(loss) = loss(partition, observed, nodes) {
            losses.entry(loss).or_default().push(partition);
        }
    }
    for (loss, partitions) in &losses {
        let names = named(partitions);
        match loss {
            Loss::OnlyReplica => {
                let list = if accepts_unreplicated { &mut impact.notes } else { &mut impact.stops };
                list.push(format!("{names} would be offline, for lack of a second replica"));
            }
            Loss::LastInSync => {
                impact.stops.push(format!(
                    "{names} would be offline: no other replica is in sync and responds"
                ));
            }
            Loss::Writes => impact.stops.push(format!(
                "{names} would reject acks=all: too few replicas would be left for \
                 min.insync.replicas"
            )),
            Loss::MaybeWrites => impact.risks.push(format!(
                "{names} may reject acks=all, because min.insync.replicas is not known: {}",
                observed.gap(Fact::Configs).unwrap_or("the cluster does not report it")
            )),
            Loss::FurtherReplica => {
                impact.risks.push(format!("{names} would lack more than one replica"));
            }
        }
    }
    if let Some(why) = observed.gap(Fact::Topics) {
        impact.risks.push(format!("there may be topics that were not checked: {why}"));
    }
    let silent = observed.brokers.iter().filter(|broker| broker.silent.is_some());
    for node in silent.map(|broker| broker.node).filter(|node| !nodes.contains(node)) {
        impact
            .notes
            .push(format!("{node} counts as down, because it does not respond to this machine"));
    }
    add_quorum(&mut impact, observed);
    impact.notes.push(format!("this is the view of {}", observed.viewer));
    impact.safe = impact.stops.is_empty() && impact.risks.is_empty();
    impact
}

fn loss(partition: Replicas<'_>, observed: &Observed, nodes: &[NodeId]) -> Option<Loss> {
    let in_sync = partition.in_sync();
    // A partition that is offline, or in which the brokers are not in sync, loses nothing more.
    if partition.entry.leader == NO_LEADER || !in_sync.iter().any(|node| nodes.contains(node)) {
        return None;
    }
    // A broker that has just failed stays in the list until its session ends.
    let responds = |node: NodeId| {
        observed.broker(node).is_some_and(|broker| broker.is_listed && broker.silent.is_none())
    };
    let left = in_sync.iter().filter(|node| !nodes.contains(node) && responds(**node)).count();
    let factor = partition.entry.members.len();
    match partition.minimum() {
        _ if factor == 1 => Some(Loss::OnlyReplica),
        _ if left == 0 => Some(Loss::LastInSync),
        Some(minimum) if left < minimum => Some(Loss::Writes),
        None => Some(Loss::MaybeWrites),
        Some(_) if left + 1 < factor => Some(Loss::FurtherReplica),
        Some(_) => None,
    }
}

fn add_quorum(impact: &mut NodeImpact, observed: &Observed) {
    let Some(quorum) = &observed.quorum else {
        match observed.gap(Fact::Quorum) {
            Some(why) => impact.risks.push(format!("the metadata quorum was not checked: {why}")),
            None => impact.notes.push(
                "the cluster reports no metadata quorum; ZooKeeper was not checked".to_owned(),
            ),
        }
        return;
    };
    if quorum.leader.is_none() {
        impact.stops.push("no leader of the metadata quorum has responded".to_owned());
        return;
    }
    let stays = |voter: &&NodeId| !impact.nodes.contains(voter) && !quorum.silent.contains(voter);
    if quorum.voters.iter().filter(stays).count() < quorum.majority() {
        impact.stops.push("the metadata quorum would lose its majority".to_owned());
    }
}
