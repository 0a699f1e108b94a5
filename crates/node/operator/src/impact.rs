//! What would stop, or be at risk, if some nodes were gone now: the gate of a rolling restart.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use walrus_admin_api::{
    ApiError,
    cluster::ProcessState,
    finding::{FindingCode, count},
    impact::NodeImpact,
    topic::listed,
};
use walrus_broker::ask;
use walrus_host::spawn_blocking;
use walrus_metadata::{Chain, Metadata, NodeState, ReplicaId, Topic};
use walrus_types::{NodeId, internal_topics::is_internal};

use crate::{
    Operator,
    node_stats::others::GetStats,
    operations::{min_insync, node_change::no_such_node, refusal::broken_off},
};

/// The outage that is asked about, and the state of the other nodes.
#[derive(Debug, Default)]
struct Outage {
    gone: BTreeSet<NodeId>,
    /// The nodes that are fenced, are stopping, or do not respond now.
    down: BTreeSet<NodeId>,
    /// The nodes that have the stop lock, and so may be down at any moment.
    locked: BTreeSet<NodeId>,
    voters: Vec<NodeId>,
    /// Topics with the replication factor 1 may stop.
    accepts_unreplicated: bool,
}

/// What an outage does to a partition, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Trouble {
    NoLeader,
    TooFewNodes,
    Unreadable,
    OneReplica,
    Accepted,
}

/// What would stop or be at risk without the nodes in `gone`.
///
/// # Errors
/// A node is unknown, or there is no metadata quorum.
pub async fn of(
    operator: &Arc<Operator>,
    gone: BTreeSet<NodeId>,
    accepts_unreplicated: bool,
) -> Result<NodeImpact, ApiError> {
    // A node is fenced only a while after it has stopped.
    let stats = ask::others(&operator.broker, GetStats, ask::ANSWER_MAX).await;
    let metadata = operator.current_metadata().await?;
    if let Some(unknown) = gone.iter().find(|id| metadata.node(**id).is_none()) {
        return Err(no_such_node(*unknown));
    }
    let fenced = metadata.nodes().iter().filter(|(_, node)| node.state == NodeState::Fenced);
    let mut down: BTreeSet<NodeId> = fenced.map(|(id, _)| *id).collect();
    down.extend(stats.missing.iter().map(|missing| missing.node));
    let mut locked: BTreeSet<NodeId> = metadata.stop_locks(operator.broker.clock.now()).collect();
    for reported in stats.received {
        let Some(status) = reported.status else { continue };
        let Some(identity) = status.identity else { continue };
        // A node that has restarted since its report has no lock any more, and may not serve yet.
        let known = metadata.node(identity.node);
        let has_restarted = known.is_some_and(|node| node.broker_epoch != identity.incarnation);
        if status.state != ProcessState::Ready || has_restarted {
            down.insert(identity.node);
        }
        // A node that got its yes while it did not serve writes its lock a moment later.
        if status.troubles.iter().any(|trouble| trouble.code == FindingCode::StopLocked) {
            locked.insert(identity.node);
        }
    }
    let members = operator.broker.raft.quorum().members();
    let voters =
        members.iter().filter(|member| member.votes).map(|member| member.peer.node).collect();
    let outage = Outage { gone, down, locked, voters, accepts_unreplicated };
    let operator = Arc::clone(operator);
    spawn_blocking(move || outage.judge(&metadata, |topic| min_insync(&operator, topic)))
        .await
        .map_err(|why| broken_off(&why))
}

impl Outage {
    fn stays(&self, node: NodeId) -> bool {
        !self.gone.contains(&node) && !self.down.contains(&node) && !self.locked.contains(&node)
    }

    fn judge(&self, metadata: &Metadata, min_insync: impl Fn(&Arc<Topic>) -> usize) -> NodeImpact {
        let mut impact =
            NodeImpact { nodes: self.gone.iter().copied().collect(), ..NodeImpact::default() };
        let left = self.voters.iter().filter(|voter| self.stays(**voter)).count();
        let voters = self.voters.len();
        if left <= voters / 2 {
            impact.stops.push(format!(
                "the metadata quorum would have {left} of {}: no client could write or read",
                count(voters, "voter")
            ));
        }
        impact
            .risks
            .extend(self.down.difference(&self.gone).map(|node| format!("{node} is down already")));
        impact.locked = self.locked.difference(&self.gone).copied().collect();
        for node in &impact.locked {
            if !self.down.contains(node) {
                impact.risks.push(format!("{node} has the stop lock"));
            }
        }
        let active = metadata
            .nodes()
            .iter()
            .filter(|(id, node)| node.takes_segments() && self.stays(**id))
            .count();
        let mut found = BTreeMap::<Trouble, Vec<String>>::new();
        let mut moves = 0;
        for topic in metadata.topics() {
            let lacks_nodes = active < min_insync(topic);
            for (index, chain) in topic.partitions() {
                let factor = topic.factor_of(chain);
                let trouble = match self.trouble(chain, factor, lacks_nodes) {
                    Some(_) if self.accepts_unreplicated && factor == 1 => Trouble::Accepted,
                    Some(trouble) => trouble,
                    None => {
                        moves += usize::from(self.gone.contains(&chain.open().leader.node));
                        continue;
                    }
                };
                found.entry(trouble).or_default().push(format!("{}/{index}", topic.name));
            }
        }
        for (trouble, names) in found {
            report(&mut impact, trouble, names);
        }
        impact.safe = impact.stops.is_empty() && impact.risks.is_empty();
        if impact.safe {
            impact.notes.push(format!("{} would get another leader", count(moves, "partition")));
        }
        impact
    }

    /// The worst that happens to a partition.
    fn trouble(&self, chain: &Chain, target: u8, lacks_nodes: bool) -> Option<Trouble> {
        let left = |replicas: &[ReplicaId]| {
            replicas.iter().filter(|replica| self.stays(replica.node)).count()
        };
        let open = chain.open();
        // Missing replicas that form a write quorum may have committed records alone.
        if !self.stays(open.leader.node)
            && open.replicas.len() - left(&open.replicas) >= open.write_quorum.into()
        {
            return Some(Trouble::NoLeader);
        }
        if lacks_nodes {
            return Some(Trouble::TooFewNodes);
        }
        // Uploaded segments do not count, because they are read from the bucket.
        let sealed = chain
            .sealed()
            .iter()
            .filter(|(_, sealed)| sealed.folder == 0)
            .map(|(_, sealed)| &sealed.replicas);
        let affected = sealed
            .chain([&open.replicas])
            .filter(|all| all.iter().any(|replica| self.gone.contains(&replica.node)));
        match affected.map(|replicas| left(replicas)).min()? {
            0 => Some(Trouble::Unreadable),
            1 if target >= 3 => Some(Trouble::OneReplica),
            _ => None,
        }
    }
}

/// Adds one sentence about the partitions that have this trouble.
fn report(impact: &mut NodeImpact, trouble: Trouble, mut names: Vec<String>) {
    let (list, what) = match trouble {
        Trouble::NoLeader => (
            &mut impact.stops,
            "could not be written or read, with too few replicas for a new leader",
        ),
        Trouble::TooFewNodes => (
            &mut impact.stops,
            "would reject acks=all, with fewer active nodes than min.insync.replicas",
        ),
        Trouble::Unreadable => (&mut impact.stops, "would lack the only copy of older records"),
        Trouble::OneReplica => {
            (&mut impact.risks, "would have records with only one replica of three or more")
        }
        Trouble::Accepted => (&mut impact.notes, "with the replication factor 1 would stop"),
    };
    // Internal topics come last, because only the first names are shown.
    names.sort_by_key(|name| is_internal(name));
    list.push(format!(
        "{} {what}: {}",
        count(names.len(), "partition"),
        listed(names.into_iter(), "")
    ));
}
