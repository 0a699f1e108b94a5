//! Creates missing replicas of sealed segments, and removes replicas that are no longer needed.
//!
//! ```text
//!  look: metadata ──> segments with too few replicas ──> backlog    replicas that leave ──> SetReplicas
//!  next: backlog ──> `walrus-controller` decides ──> one copy each
//!  make: request to the target until its copy is complete ──> SetReplicas, by compare-and-set
//! ```
//!
//! A controller inherits nothing from the previous one: the metadata shows which replicas are
//! missing, and a target continues a copy that it had begun.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use tokio::time::{sleep, timeout};
use tracing::{debug, info, warn};
use walrus_controller::{
    placement::{Availability, Nodes},
    repair::{CopyWanted, Limits, Repairs, UnderReplicated, anybody_leaves, counts, regroup},
};
use walrus_metadata::{
    Assign, Assignment, Command, Digest, Metadata, NodeState, Reply, Sealed, SegmentKey,
    SetReplicas,
};
use walrus_replication::{ReplicaId, UptimeMs};
use walrus_types::SegmentId;

use crate::{
    controller::{cluster::Cluster, state::ControllerState},
    peer::PeerError,
    replica::messages::{RepairOrder, RepairReply},
};

/// Concurrent copies and their rate, low enough not to slow down producers.
const LIMITS: Limits = Limits { at_once: 4, bytes_per_second: 64 << 20 };
/// Segments found by one check; the others follow when these are copied.
const BACKLOG_MAX: usize = 4_096;
/// Replica changes in one command.
const SETS_MAX: usize = 1_000;
/// Interval of the checks while the metadata does not change.
const IDLE_MS: u64 = 5_000;
/// Timeout of one response. A target responds after a while even if the copy is in progress.
const ANSWER_MAX: Duration = Duration::from_secs(20);
/// Missing responses in a row after which the copy counts as failed.
const ANSWERS_MISSED_MAX: u32 = 3;
/// Time for a copy in addition to its length at the given rate.
const COPY_MAX: Duration = Duration::from_secs(600);
/// Pause between two requests to a target.
const ASK_AGAIN: Duration = Duration::from_millis(200);

/// Missing replicas, and the copies in progress.
#[derive(Debug)]
pub struct Repair {
    decider: Repairs,
    backlog: Vec<SegmentId>,
    /// The brokers at the last check.
    nodes: Nodes,
    /// Metadata index and time of the last check.
    looked: Option<(u64, UptimeMs)>,
    /// A command that removes replicas is in progress.
    is_setting: bool,
}

impl Default for Repair {
    fn default() -> Self {
        Self {
            decider: Repairs::new(LIMITS),
            backlog: Vec::new(),
            nodes: Nodes::default(),
            looked: None,
            is_setting: false,
        }
    }
}

impl Repair {
    /// Whether a check may find something new: the metadata changed, or time has passed.
    pub fn is_due(&self, metadata: &Metadata, now: UptimeMs) -> bool {
        let idle = |(applied, at)| applied == metadata.applied() && now.since(at) < IDLE_MS;
        !self.looked.is_some_and(idle)
    }

    /// Finds segments with too few replicas. Returns the replicas to remove, for one command. Reads
    /// every segment.
    pub fn look(&mut self, metadata: &Metadata, nodes: Nodes, now: UptimeMs) -> Vec<SetReplicas> {
        self.looked = Some((metadata.applied(), now));
        self.nodes = nodes;
        let nodes = &self.nodes;
        let is_copy = |replica: ReplicaId| counts(nodes, replica);
        let short = metadata.short_of_copies(is_copy, BACKLOG_MAX);
        let sealed = short.into_iter().filter(|short| !short.is_open);
        self.backlog = sealed.map(|short| short.segment).collect();
        let is_assigned = metadata.partitions().any(|(_, chain)| chain.assignment().is_some());
        if self.is_setting || !(is_assigned || anybody_leaves(nodes)) {
            return Vec::new();
        }
        let sets = leave(metadata, nodes);
        self.is_setting = !sets.is_empty();
        sets
    }

    /// Completed reassignments, for one command. Returned again until the metadata has it.
    pub fn arrived(metadata: &Metadata) -> Vec<Assign> {
        let done = metadata.partitions().filter_map(|(partition, chain)| {
            let expected = chain.assignment().map(|wish| Assignment::clone(wish))?;
            // If all assigned brokers left the cluster, there is nothing to wait for.
            let outstanding = metadata.outstanding(chain)?;
            let is_over = outstanding.is_done() || outstanding.to.is_empty();
            is_over.then_some(Assign { partition, expected: Some(expected), assignment: None })
        });
        done.take(SETS_MAX).collect()
    }

    /// The command with the result of [`Repair::look`] has ended.
    pub fn is_set(&mut self) {
        self.is_setting = false;
        self.looked = None;
    }

    /// The copies to start now.
    pub fn next(&mut self, metadata: &Metadata, now: UptimeMs) -> Vec<CopyWanted> {
        if self.backlog.is_empty() || !self.decider.has_room(&self.nodes, now) {
            return Vec::new();
        }
        let lists: Vec<Lists> =
            self.backlog.iter().filter_map(|id| Lists::of(metadata, *id)).collect();
        let short: Vec<UnderReplicated<'_>> = lists.iter().map(Lists::short).collect();
        self.decider.plan(&self.nodes, &short, now)
    }

    /// A copy has ended; `is_made` if the metadata has the new replica.
    pub fn ended(&mut self, segment: SegmentId, is_made: bool, now: UptimeMs) {
        self.decider.ended(segment, is_made, now);
    }
}

/// What the metadata says about a segment with too few replicas.
struct Lists {
    segment: SegmentId,
    bytes: u64,
    members: Vec<ReplicaId>,
    beside: Vec<ReplicaId>,
    target: usize,
    is_internal: bool,
    assigned: Vec<ReplicaId>,
}

impl Lists {
    fn of(metadata: &Metadata, segment: SegmentId) -> Option<Self> {
        let topic = metadata.topic(segment.partition.topic)?;
        let chain = topic.partition(segment.partition.partition)?;
        let sealed = chain.sealed().get(&key(segment))?;
        Some(Self {
            segment,
            bytes: sealed.bytes,
            members: sealed.replicas.to_vec(),
            beside: chain.open().replicas.to_vec(),
            target: usize::from(topic.replicas_target),
            is_internal: topic.name.starts_with("__"),
            assigned: metadata.assigned(chain),
        })
    }

    fn short(&self) -> UnderReplicated<'_> {
        UnderReplicated {
            segment: self.segment,
            bytes: self.bytes,
            replicas: &self.members,
            beside: &self.beside,
            target: self.target,
            is_internal: self.is_internal,
            assigned: &self.assigned,
        }
    }
}

fn key(segment: SegmentId) -> SegmentKey {
    SegmentKey::from(segment)
}

/// The brokers as input for copies: a fenced broker that was draining still drains.
pub fn view<C: Cluster>(cluster: &C, state: &ControllerState, metadata: &Metadata) -> Nodes {
    let seen = state.nodes(metadata, cluster.uptime(), cluster.now());
    let drains: BTreeSet<_> = metadata
        .nodes()
        .iter()
        .filter(|(_, node)| node.drains && node.state == NodeState::Fenced)
        .map(|(id, _)| *id)
        .collect();
    let of_copies = |node: &walrus_controller::placement::Node| {
        let mut node = node.clone();
        if drains.contains(&node.id) {
            node.availability = Availability::Draining;
        }
        node
    };
    seen.iter().map(of_copies).collect()
}

/// Replicas that are no longer needed. Reads every segment.
fn leave(metadata: &Metadata, nodes: &Nodes) -> Vec<SetReplicas> {
    let mut sets = Vec::new();
    for (partition, chain) in metadata.partitions() {
        let Some(topic) = metadata.topic(partition.topic) else { continue };
        let assigned = metadata.assigned(chain);
        let wish = (usize::from(topic.replicas_target), &assigned[..]);
        for (key, sealed) in chain.sealed() {
            let of = key.of(partition);
            let set = set_members(of, sealed, nodes, None, wish, None);
            sets.extend(set);
            if sets.len() >= SETS_MAX {
                return sets;
            }
        }
    }
    sets
}

/// The change of a segment's replicas, if there is one.
fn set_members(
    of: SegmentId,
    sealed: &Sealed,
    nodes: &Nodes,
    with: Option<ReplicaId>,
    wish: (usize, &[ReplicaId]),
    digest: Option<Digest>,
) -> Option<SetReplicas> {
    let now = regroup(nodes, &sealed.replicas, with, wish);
    (*now != *sealed.replicas).then(|| SetReplicas {
        partition: of.partition,
        segment: key(of),
        expected: sealed.replicas.to_vec(),
        replicas: now,
        digest,
    })
}

pub async fn remove_replicas<C: Cluster>(cluster: Arc<C>, sets: Vec<SetReplicas>) {
    let asked = sets.len();
    match cluster.propose(Command::SetReplicas(sets)).await {
        Ok(Reply::ReplicasSet(each)) => {
            let gone = each.iter().filter(|set| set.is_ok()).count();
            info!(segments = gone, "removed replicas that are no longer needed");
            if let Some(Err(why)) = each.iter().find(|set| set.is_err()) {
                debug!(segments = asked - gone, %why, "cannot remove unneeded replicas now; will retry");
            }
        }
        Ok(other) => warn!(?other, "unexpected reply to a replica change"),
        Err(why) => debug!(%why, "cannot remove unneeded replicas now; will retry"),
    }
}

/// Ends completed reassignments in the metadata.
pub async fn note_arrived<C: Cluster>(cluster: Arc<C>, arrived: Vec<Assign>) {
    let partitions = arrived.len();
    match cluster.propose(Command::Assign(arrived)).await {
        Ok(Reply::Assigned(each)) => {
            if let Some(Err(why)) = each.iter().find(|one| one.is_err()) {
                debug!(%why, "the partition was reassigned in the meantime");
            }
            info!(partitions, "partition reassignment completed");
        }
        Ok(other) => warn!(?other, "unexpected reply to the end of a partition reassignment"),
        Err(why) => {
            debug!(%why, "cannot mark partition reassignments as completed now; will retry");
        }
    }
}

/// Why a sealed segment did not get a new replica.
#[derive(Debug, thiserror::Error)]
enum RepairError {
    #[error(transparent)]
    Target(#[from] PeerError),
    #[error("the {0} was deleted in the meantime")]
    Deleted(&'static str),
    #[error("the metadata was not updated: {0}")]
    Metadata(String),
}

/// Copies a segment to a new replica and adds that to the metadata. Returns whether both succeeded.
pub async fn make<C: Cluster>(
    cluster: Arc<C>,
    state: Arc<ControllerState>,
    wanted: CopyWanted,
) -> bool {
    let (segment, to) = (wanted.segment, wanted.to.node);
    let begun = cluster.uptime();
    let outcome = match copied(&*cluster, &wanted).await {
        Ok((_bytes, digest)) => add(&*cluster, &state, &wanted, digest).await,
        Err(why) => Err(why.into()),
    };
    match &outcome {
        Ok(()) => info!(
            %segment, from = ?wanted.sources.first().map(|source| source.node.0), %to,
            bytes = wanted.bytes, took_ms = cluster.uptime().since(begun),
            "copied a sealed segment to a new replica"
        ),
        Err(why) => warn!(%segment, %to, %why, "copying a sealed segment failed"),
    }
    outcome.is_ok()
}

/// Repeats the request until the target has the whole segment.
async fn copied<C: Cluster>(cluster: &C, wanted: &CopyWanted) -> Result<(u64, Digest), PeerError> {
    let order = RepairOrder {
        segment: wanted.segment,
        to_storage: wanted.to.storage,
        index: cluster.views().borrow().applied(),
        sources: wanted.sources.clone(),
        bytes_per_second: LIMITS.bytes_per_second,
    };
    let at_rate = Duration::from_secs(wanted.bytes / LIMITS.bytes_per_second);
    let late = || PeerError::NoAnswer("timed out".into());
    let asking = async {
        let mut missed = 0;
        loop {
            let asked = timeout(ANSWER_MAX, cluster.repair(wanted.to.node, order.clone())).await;
            let why = match asked {
                Ok(Ok(RepairReply::Whole { bytes, digest })) => return Ok((bytes, digest)),
                Ok(Ok(RepairReply::UnderWay)) => None,
                Ok(Err(why @ PeerError::Failed(_))) => return Err(why),
                Ok(Err(why @ (PeerError::NotReady(_) | PeerError::NoAnswer(_)))) => Some(why),
                Err(_elapsed) => Some(late()),
            };
            missed = if why.is_some() { missed + 1 } else { 0 };
            if let Some(why) = why.filter(|_| missed >= ANSWERS_MISSED_MAX) {
                return Err(why);
            }
            sleep(ASK_AGAIN).await;
        }
    };
    let made = timeout(COPY_MAX + 4 * at_rate, asking).await;
    made.unwrap_or_else(|_elapsed| Err(late()))
}

/// Adds the new replica by compare-and-set.
async fn add<C: Cluster>(
    cluster: &C,
    state: &ControllerState,
    wanted: &CopyWanted,
    digest: Digest,
) -> Result<(), RepairError> {
    let metadata = Arc::clone(&cluster.views().borrow());
    let of = wanted.segment;
    let topic = metadata.topic(of.partition.topic).ok_or(RepairError::Deleted("topic"))?;
    let chain = topic.partition(of.partition.partition);
    let chain = chain.ok_or(RepairError::Deleted("partition"))?;
    let sealed = chain.sealed().get(&key(of)).ok_or(RepairError::Deleted("segment"))?;
    let nodes = view(cluster, state, &metadata);
    let assigned = metadata.assigned(chain);
    let (with, wish) = (Some(wanted.to), (usize::from(topic.replicas_target), &assigned[..]));
    let Some(set) = set_members(of, sealed, &nodes, with, wish, Some(digest)) else {
        return Ok(());
    };
    let why = match cluster.propose(Command::SetReplicas(vec![set])).await {
        Ok(Reply::ReplicasSet(each)) => match each.into_iter().next() {
            Some(Ok(())) => return Ok(()),
            Some(Err(why)) => why.to_string(),
            None => "the reply was empty".to_owned(),
        },
        Ok(other) => format!("unexpected reply: {other:?}"),
        Err(why) => why.to_string(),
    };
    Err(RepairError::Metadata(why))
}

#[cfg(test)]
mod tests;
