//! Creates missing replicas of sealed segments, and removes replicas that are no longer needed.
//!
//! ```text
//!  survey: metadata ──> segments that need a copy ──> backlog    replicas that leave ──> SetReplicas
//!  next:   backlog ──> `walrus-controller` decides ──> one copy each
//!  make:   request to the target until its copy is complete ──> SetReplicas, by compare-and-set
//! ```
//!
//! A replica whose drop needs a check takes the way of a copy: the request goes to a replica that
//! stays, which only reads its file.
//!
//! A controller inherits nothing from the previous one: the metadata shows which replicas are
//! missing, and a target continues a copy that it had begun.

mod survey;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use tokio::time::{sleep, timeout};
use tracing::{debug, info, warn};
use walrus_controller::{
    placement::{Availability, Fullness, Node, Nodes},
    repair::{CopyWanted, Holders, Rates, Repairs, Task, UnderReplicated, Wish},
};
use walrus_metadata::{
    Assign, Command, Digest, Metadata, NodeState, Reply, Sealed, SegmentKey, SetReplicas, Steer,
    Work, features::Feature,
};
use walrus_replication::{ReplicaId, UptimeMs};
use walrus_types::{NodeId, SegmentId, internal_topics::is_internal};

pub(crate) use self::survey::Survey;
pub use self::survey::arrived;
use crate::{
    controller::{
        cluster::Cluster,
        state::{ControllerState, FailedRepair},
    },
    peer::PeerError,
    replica::messages::{RepairOrder, RepairReply},
    wait,
};

/// Kafka's dynamic broker configs for the rate, which `kafka-reassign-partitions --throttle` sets.
pub const RATE_CONFIGS: [&str; 2] =
    ["follower.replication.throttled.rate", "leader.replication.throttled.rate"];
/// A throttle that was forgotten must not stop the repair.
const BYTES_PER_SECOND_MIN: u64 = 64 << 10;
/// Interval of the surveys while the metadata does not change.
const IDLE_MS: u64 = 5_000;
/// Timeout of one response. A target responds after a while even if the copy is in progress.
const ANSWER_MAX: Duration = Duration::from_secs(20);
/// Missing responses in a row after which the copy counts as failed.
const ANSWERS_MISSED_MAX: u32 = 3;
/// Time for a copy in addition to its length at the given rate.
const COPY_MAX: Duration = Duration::from_secs(600);
/// Pause after a request to a target that got no response.
const ASK_AGAIN: Duration = Duration::from_millis(200);
/// No segments follow their partitions to a broker for this time after an operator has relieved it,
/// because that would undo the operation. It is the default retention.
pub const RELIEVED_DAYS: u64 = 7;

/// Missing replicas, and the copies in progress.
#[derive(Debug, Default)]
pub(crate) struct Repair {
    decider: Repairs,
    backlog: Vec<SegmentId>,
    /// The brokers at the last survey.
    holders: Holders,
    /// Metadata index and time of the last survey.
    looked: Option<(u64, UptimeMs)>,
}

impl Repair {
    /// Whether a survey may find something new: the metadata changed, or time has passed.
    pub(crate) fn is_due(&self, metadata: &Metadata, now: UptimeMs) -> bool {
        let idle = |(applied, at)| applied == metadata.applied() && now.since(at) < IDLE_MS;
        !self.looked.is_some_and(idle)
    }

    /// Returns the work of a survey, which reads every segment.
    pub(crate) fn survey<C: Cluster>(
        &mut self,
        cluster: &C,
        state: &ControllerState,
    ) -> impl FnOnce() -> Survey + use<C> {
        let metadata = Arc::clone(&cluster.views().borrow());
        let now = cluster.uptime();
        self.looked = Some((metadata.applied(), now));
        self.holders = view(cluster, state, &metadata);
        self.decider.rates = rates(&metadata, cluster.repair_config().mib_per_second);
        let holders = self.holders.clone();
        let paused = self.decider.paused(now).collect();
        move || Survey::take(&metadata, &holders, &paused)
    }

    /// Takes the segments that a survey has found.
    pub(crate) fn found(&mut self, backlog: Vec<SegmentId>) {
        self.backlog = backlog;
    }

    /// The copies to start now.
    pub(crate) fn next(&mut self, metadata: &Metadata, now: UptimeMs) -> Vec<CopyWanted> {
        if self.backlog.is_empty() || !self.decider.has_room(&self.holders, now) {
            return Vec::new();
        }
        let lists: Vec<Lists> =
            self.backlog.iter().filter_map(|id| Lists::of(metadata, *id)).collect();
        let short: Vec<UnderReplicated<'_>> = lists.iter().map(Lists::short).collect();
        self.decider.plan(&self.holders, &short, now)
    }

    /// A copy has ended; `is_made` if the metadata has the new replica.
    pub(crate) fn ended(&mut self, segment: SegmentId, is_made: bool, now: UptimeMs) {
        self.decider.ended(segment, is_made, now);
    }
}

/// Kafka's throttles where they are set, and else the setting.
fn rates(metadata: &Metadata, setting_mib: u32) -> Rates {
    let throttle = |node: NodeId| {
        let set = RATE_CONFIGS.iter().filter_map(|key| metadata.node_config(node, key));
        let lowest = set.filter_map(|rate| rate.parse::<u64>().ok()).min()?;
        Some((node, lowest.max(BYTES_PER_SECOND_MIN)))
    };
    let of = metadata.nodes().iter().filter_map(|(node, _)| throttle(*node)).collect();
    Rates { default: u64::from(setting_mib) << 20, of }
}

/// What the metadata says about a segment with too few replicas.
struct Lists {
    segment: SegmentId,
    bytes: u64,
    members: Vec<ReplicaId>,
    beside: Vec<ReplicaId>,
    target: usize,
    is_internal: bool,
    is_uploaded: bool,
    assigned: Vec<ReplicaId>,
    open: Vec<ReplicaId>,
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
            beside: match chain.unconfirmed(key(segment)) {
                [] => chain.open().replicas.to_vec(),
                unconfirmed => unconfirmed.to_vec(),
            },
            target: usize::from(topic.factor_of(chain)),
            is_internal: is_internal(&topic.name),
            is_uploaded: sealed.folder > 0,
            assigned: metadata.assigned(chain),
            open: followed_by(sealed, metadata.settled_replicas(chain)).to_vec(),
        })
    }

    fn short(&self) -> UnderReplicated<'_> {
        UnderReplicated {
            segment: self.segment,
            bytes: self.bytes,
            replicas: &self.members,
            beside: &self.beside,
            is_internal: self.is_internal,
            is_uploaded: self.is_uploaded,
            wish: Wish { target: self.target, assigned: &self.assigned, open: &self.open },
        }
    }
}

/// A segment that the bucket has needs no place in the list of replicas, so it follows nothing.
fn followed_by<'a>(sealed: &Sealed, settled: &'a [ReplicaId]) -> &'a [ReplicaId] {
    if sealed.folder > 0 { &[] } else { settled }
}

fn key(segment: SegmentId) -> SegmentKey {
    SegmentKey::from(segment)
}

/// The brokers as input for copies: a fenced broker that was draining still drains, so does one that
/// reassignments have emptied, and the disk of one that an operator relieves is tight.
fn view<C: Cluster>(cluster: &C, state: &ControllerState, metadata: &Metadata) -> Holders {
    let seen = state.nodes(metadata, cluster.uptime(), cluster.now());
    let drains: BTreeSet<_> = metadata
        .nodes()
        .iter()
        .filter(|(_, node)| node.drains && node.state == NodeState::Fenced)
        .map(|(id, _)| *id)
        .chain(metadata.emptied_nodes())
        .collect();
    let mut relieving = BTreeSet::new();
    let mut relieved = BTreeSet::new();
    for (_, operation) in metadata.operations() {
        let Work::Steer(Steer::Relieve { node, .. }) = operation.work else { continue };
        if operation.is_running() {
            relieving.insert(node);
        } else if cluster.now().0.abs_diff(operation.began_at.0) < RELIEVED_DAYS * 86_400_000 {
            relieved.insert(node);
        }
    }
    let of_copies = |node: &Node| {
        let mut node = node.clone();
        node.is_vacated = relieved.contains(&node.id);
        if relieving.contains(&node.id) {
            node.fullness = Fullness::Tight;
        }
        if drains.contains(&node.id) {
            node.availability = Availability::Draining;
        }
        node
    };
    let delay_ms = cluster.repair_config().delay_ms;
    let holders = Holders::new(seen.iter().map(of_copies).collect(), delay_ms);
    if metadata.features().allows(Feature::ReplicaChecks) {
        holders.with_checks(state.removable(cluster.uptime()))
    } else {
        holders
    }
}

/// The bytes of a broker's sealed segments that others could take now, counted until there are
/// `enough`. May read every segment.
pub fn movable_bytes(metadata: &Metadata, nodes: &Nodes, from: NodeId, enough: u64) -> u64 {
    let only_it = |node: &Node| {
        let other = node.fullness.min(Fullness::Filling);
        Node { fullness: if node.id == from { Fullness::Tight } else { other }, ..node.clone() }
    };
    let holders = Holders::new(nodes.iter().map(only_it).collect(), u64::MAX);
    let mut sum = 0;
    for (id, link) in metadata.held_by(from) {
        let Some(lists) = Lists::of(metadata, link.key().of(id)) else { continue };
        let UnderReplicated { replicas, wish, bytes, .. } = lists.short();
        let is_spare =
            holders.regroup(replicas, None, wish).iter().all(|replica| replica.node != from);
        if is_spare || holders.relief(replicas, wish).is_some() {
            sum += bytes;
        }
        if sum >= enough {
            break;
        }
    }
    sum
}

/// The change of a segment's replicas, if there is one.
fn set_members(
    of: SegmentId,
    sealed: &Sealed,
    now: Vec<ReplicaId>,
    digest: Option<Digest>,
) -> Option<SetReplicas> {
    (*now != *sealed.replicas).then(|| SetReplicas {
        partition: of.partition,
        segment: key(of),
        expected: sealed.replicas.to_vec(),
        replicas: now,
        digest,
    })
}

pub(crate) async fn remove_replicas<C: Cluster>(cluster: Arc<C>, sets: Vec<SetReplicas>) {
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
pub(crate) async fn note_arrived<C: Cluster>(cluster: Arc<C>, arrived: Vec<Assign>) {
    let partitions = arrived.len();
    match cluster.propose(Command::Assign(arrived)).await {
        Ok(Reply::Assigned(each)) => {
            if let Some(Err(why)) = each.iter().find(|outcome| outcome.is_err()) {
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

/// Has a segment copied or checked, and changes its replicas in the metadata. Returns whether both
/// succeeded.
pub(crate) async fn make<C: Cluster>(
    cluster: Arc<C>,
    state: Arc<ControllerState>,
    wanted: CopyWanted,
) -> bool {
    let segment = wanted.segment;
    let to = wanted.to.node;
    let begun = cluster.uptime();
    let outcome = match copied(&*cluster, &wanted).await {
        Ok((_bytes, digest)) => record(&*cluster, &state, &wanted, digest).await,
        Err(why) => Err(why.into()),
    };
    match (wanted.task, &outcome) {
        (Task::Copy, Ok(())) => info!(
            %segment, from = ?wanted.sources.first().map(|source| source.node.0), %to,
            bytes = wanted.bytes, took_ms = cluster.uptime().since(begun),
            "copied a sealed segment to a new replica"
        ),
        (Task::Copy, Err(why)) => warn!(%segment, %to, %why, "copying a sealed segment failed"),
        (Task::Check, Ok(())) => debug!(%segment, node = %to, "a replica that stays is intact"),
        (Task::Check, Err(why)) => info!(
            %segment, node = %to, %why,
            "keeping a replica until one that stays is known to be intact; will retry"
        ),
    }
    match &outcome {
        Ok(()) => state.note_repaired(segment),
        Err(why) => {
            let failed = FailedRepair { segment, node: to, why: why.to_string() };
            state.note_repair_failed(failed, cluster.uptime());
        }
    }
    outcome.is_ok()
}

/// Repeats the request until the target has the whole segment, or is fenced.
async fn copied<C: Cluster>(cluster: &C, wanted: &CopyWanted) -> Result<(u64, Digest), PeerError> {
    let order = RepairOrder {
        segment: wanted.segment,
        to_storage: wanted.to.storage,
        index: cluster.views().borrow().applied(),
        sources: wanted.sources.clone(),
        bytes_per_second: wanted.bytes_per_second,
    };
    let at_rate = Duration::from_secs(wanted.bytes / wanted.bytes_per_second);
    let late = || PeerError::NoAnswer("timed out".into());
    let asking = async {
        let mut missed = 0;
        loop {
            let asked = timeout(ANSWER_MAX, cluster.repair(wanted.to.node, order.clone())).await;
            let why = match asked {
                Ok(Ok(RepairReply::Whole { bytes, digest })) => return Ok((bytes, digest)),
                // The target has waited already. A check that ended during a pause would begin again.
                Ok(Ok(RepairReply::UnderWay)) => {
                    missed = 0;
                    continue;
                }
                Ok(Err(why @ PeerError::Failed(_))) => return Err(why),
                Ok(Err(why @ (PeerError::NotReady(_) | PeerError::NoAnswer(_)))) => why,
                Err(_elapsed) => late(),
            };
            missed += 1;
            if missed >= ANSWERS_MISSED_MAX {
                return Err(why);
            }
            sleep(ASK_AGAIN).await;
        }
    };
    tokio::select! {
        biased;
        () = until_down(cluster, wanted.to.node) => Err(PeerError::not_ready("it was fenced")),
        made = timeout(COPY_MAX + 4 * at_rate, asking) => {
            made.unwrap_or_else(|_elapsed| Err(late()))
        }
    }
}

/// Waits until the target is fenced or removed. Its requests can take a minute to time out, and
/// meanwhile no other broker would get the segment.
async fn until_down<C: Cluster>(cluster: &C, target: NodeId) {
    let is_down =
        |metadata: &Arc<Metadata>| metadata.node(target).is_none_or(|node| !node.state.serves());
    wait::until(cluster.views(), is_down).await;
}

/// Changes the replicas after `wanted.to` has read its whole file.
async fn record<C: Cluster>(
    cluster: &C,
    state: &ControllerState,
    wanted: &CopyWanted,
    digest: Digest,
) -> Result<(), RepairError> {
    if wanted.task == Task::Copy {
        regroup(cluster, state, wanted, Some(wanted.to), digest).await?;
    }
    // The last of the previous replicas cannot leave in the command that adds a copy. It leaves now,
    // because later the copy would have to be read again.
    regroup(cluster, state, wanted, None, digest).await
}

/// Adds the replica `new` and drops those that are not needed, by compare-and-set.
async fn regroup<C: Cluster>(
    cluster: &C,
    state: &ControllerState,
    wanted: &CopyWanted,
    new: Option<ReplicaId>,
    digest: Digest,
) -> Result<(), RepairError> {
    let metadata = Arc::clone(&cluster.views().borrow());
    let of = wanted.segment;
    let topic = metadata.topic(of.partition.topic).ok_or(RepairError::Deleted("topic"))?;
    let chain = topic.partition(of.partition.partition);
    let chain = chain.ok_or(RepairError::Deleted("partition"))?;
    let sealed = chain.sealed().get(&key(of)).ok_or(RepairError::Deleted("segment"))?;
    let wish = Wish {
        target: topic.factor_of(chain).into(),
        assigned: &metadata.assigned(chain),
        open: followed_by(sealed, metadata.settled_replicas(chain)),
    };
    let holders = view(cluster, state, &metadata);
    let now = holders.regroup(&sealed.replicas, new, wish);
    if !now.contains(&wanted.to) && holders.needs_check(&sealed.replicas, &now) {
        // The replica that was read is leaving too, so the next survey has another one checked.
        return Ok(());
    }
    let Some(set) = set_members(of, sealed, now, Some(digest)) else {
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
