//! Plans a change: its effects, warnings, reasons against it, and the work that carries it out.
//! Pure.

mod give_up;
mod steer;

use std::collections::BTreeMap;

use walrus_admin_api::{
    ApiError, Code,
    health::count,
    node::{Change, Holding},
    plan::{Impact, TopicOrPartition, Wanted, Which},
};
use walrus_controller::seal::UnsafePlan;
use walrus_metadata::{
    Feature, GiveUp, Metadata, NodeState, OperationRefusal, Rollover, Steer, Target, Topic, Work,
    limits::OPERATION_TARGETS_MAX,
};
use walrus_raft::{QuorumMember, RaftId};
use walrus_types::{NodeId, PartitionIndex, TopicPartition};

use super::{
    census,
    node_change::{self, Facts},
    refusal,
};

/// A voter that lacks more entries cannot become the controller.
const LAG_MAX: u64 = 1_000;

/// The state that a plan is based on.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Known<'a> {
    pub facts: Facts<'a>,
    /// Client connections to the node that is changed, if known.
    pub clients: Option<u64>,
    /// The effects of a forced seal, for each segment that can be sealed by force.
    pub blocked: &'a [UnsafePlan],
    /// What other nodes can take of a node that is to be relieved.
    pub movable_bytes: u64,
    /// Why a node that is to lead a partition cannot.
    pub obstacle: Option<&'a str>,
    /// What no running node has of a partition whose segments are to be given up.
    pub lost: Option<&'a Result<GiveUp, ApiError>>,
}

/// A plan without its id and times.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Judged {
    pub changes: bool,
    pub effects: Vec<String>,
    /// Effects that an operator may not want.
    pub warnings: Vec<String>,
    /// Reasons why the plan cannot run.
    pub refusals: Vec<ApiError>,
    /// The effects in numbers.
    pub impact: Impact,
    /// The work that carries the plan out; `None` if there is none.
    pub work: Option<Work>,
    /// Segments that are moved, rolled or copied.
    pub segments: u64,
}

impl Judged {
    /// Whether an operator who agreed to `work` and its `warnings` has agreed to this too. A
    /// warning that has gone, as when a new node becomes a voter, needs no new agreement.
    pub(crate) fn is_covered_by(&self, work: &Work, warnings: &[String]) -> bool {
        // Partitions that were rolled meanwhile have a new epoch and are skipped, and the size
        // of a node changes all the time.
        let is_same = matches!(work, Work::Rollover(_) | Work::Steer(Steer::Relieve { .. }))
            || self.work.as_ref() == Some(work);
        is_same && self.warnings.iter().all(|warning| warnings.contains(warning))
    }
}

/// Plans a change.
///
/// # Errors
/// The node, topic or partition does not exist.
pub(crate) fn judge(known: Known<'_>, wanted: &Wanted) -> Result<Judged, ApiError> {
    let voters = known.facts.members.iter().filter(|member| member.votes).count();
    let mut judged = match wanted {
        Wanted::Drain { node } => drain(known, *node)?,
        Wanted::Undrain { node } => undrain(known, *node)?,
        Wanted::Remove { node } => {
            let judged = remove(known, *node, voters)?;
            return Ok(beside(known.facts.metadata, judged));
        }
        Wanted::Rollover { which, per_minute } => rollover(known.facts, which, *per_minute)?,
        Wanted::TransferRaft { to } => transfer(known.facts, *to)?,
        Wanted::UnsafeSeal { topic, partition } => unsafe_seal(known, topic, *partition)?,
        Wanted::UnsafeSealWithout { node } => steer::unsafe_seal_without(known, *node),
        Wanted::GiveUpSegments { .. } => {
            let lost = known.lost.expect("the caller has asked the nodes");
            give_up::give_up(known.facts.metadata, lost)
        }
        Wanted::DrainLeaders { node } => steer::drain_leaders(known, *node)?,
        Wanted::Relieve { node, bytes } => steer::relieve(known, *node, *bytes)?,
        Wanted::MoveLeader { topic, partition, to } => {
            steer::move_leader(known, partition_of(known.facts.metadata, topic, *partition)?, *to)
        }
        Wanted::SetVoters { nodes } => steer::set_voters(known.facts, nodes)?,
    };
    if matches!(judged.work, Some(Work::Steer(_)))
        && !known.facts.metadata.features().allows(Feature::Steering)
    {
        judged.refusals.push(not_finalised(Feature::Steering));
    }
    let voters = match wanted {
        Wanted::SetVoters { nodes } if !nodes.is_empty() => nodes.len(),
        _ => voters,
    };
    (judged.impact.voters, judged.impact.quorum) = quorum(voters);
    Ok(beside(known.facts.metadata, judged))
}

pub(super) fn not_finalised(feature: Feature) -> ApiError {
    let what = format!("this needs feature level {}", feature.since());
    ApiError::new(Code::OlderNodes, what)
        .hint("finish the upgrade first: walrusctl cluster features")
}

/// Adds a reason against the plan if a running operation conflicts with it.
fn beside(metadata: &Metadata, mut judged: Judged) -> Judged {
    let Some(work) = &judged.work else { return judged };
    let mut running = metadata.operations().iter().filter(|(_, known)| known.is_running());
    if let Some((id, _)) = running.find(|(_, known)| known.work.keeps_out(work)) {
        judged.refusals.push(refusal::not_begun(&OperationRefusal::Busy { id: *id }));
        judged.work = None;
    }
    judged
}

fn quorum(voters: usize) -> (u64, u64) {
    let voters = whole(voters);
    (voters, voters / 2 + 1)
}

fn whole(number: usize) -> u64 {
    u64::try_from(number).unwrap_or(u64::MAX)
}

fn of_node(plan: node_change::Plan, work: Work) -> Judged {
    let node_change::Plan { changes, effects, warnings, refusals } = plan;
    let work = (changes && refusals.is_empty()).then_some(work);
    Judged { changes, effects, warnings, refusals, work, ..Judged::default() }
}

fn drain(known: Known<'_>, id: NodeId) -> Result<Judged, ApiError> {
    let mut judged = of_node(node_change::plan(known.facts, id, Change::Drain)?, Work::Drain(id));
    let Holding { leads, open, .. } = known.facts.census.holding(id);
    if !judged.changes && judged.refusals.is_empty() && leads + open > 0 {
        // The node is already draining, but not drained: the operation reports its progress.
        (judged.changes, judged.work) = (true, Some(Work::Drain(id)));
    }
    let impact = Impact {
        leases_move: leads,
        segments_roll: open,
        topics_short: node_change::topics_short_without(known.facts.metadata, id),
        clients: known.clients,
        ..Impact::default()
    };
    Ok(Judged { impact, segments: open, ..judged })
}

fn undrain(known: Known<'_>, id: NodeId) -> Result<Judged, ApiError> {
    let mut judged =
        of_node(node_change::plan(known.facts, id, Change::Undrain)?, Work::Undrain(id));
    for (operation, running) in known.facts.metadata.operations() {
        if running.is_running() && running.work.node() == Some(id) {
            judged.effects.push(format!("operation {operation} on this node is cancelled"));
        }
    }
    judged.impact.clients = known.clients;
    Ok(judged)
}

/// The preceding steps are part of the operation, so they are not reasons against it.
fn remove(known: Known<'_>, id: NodeId, voters: usize) -> Result<Judged, ApiError> {
    let facts = known.facts;
    let node = facts.metadata.node(id).ok_or_else(|| node_change::no_such_node(id))?;
    let node_change::Plan { changes, effects, warnings, refusals } =
        node_change::plan(facts, id, Change::Remove)?;
    let own_step = |refusal: &ApiError| {
        matches!(refusal.code, Code::NotDrained | Code::Needed | Code::LeadsRaft)
    };
    let (steps, refusals): (Vec<ApiError>, Vec<ApiError>) =
        refusals.into_iter().partition(own_step);
    let Holding { leads, open, needed, .. } = facts.census.holding(id);
    let bytes_copy = census::needed_bytes(facts.metadata, id);
    let mut first = Vec::new();
    if node.state == NodeState::Active {
        first.extend(node_change::plan(facts, id, Change::Drain)?.effects);
    }
    if needed > 0 {
        first.push(format!(
            "{needed} sealed segments ({bytes_copy} bytes) are copied to other nodes first"
        ));
    }
    if steps.iter().any(|step| step.code == Code::LeadsRaft) {
        first.push("another voter becomes the active controller".to_owned());
    }
    let votes =
        facts.members.iter().any(|member| member.votes && member.id == RaftId::from(node.storage));
    let (voters, quorum) = quorum(voters - usize::from(votes));
    let impact = Impact {
        leases_move: leads,
        segments_roll: open,
        segments_copy: needed,
        bytes_copy,
        topics_short: node_change::topics_short_without(facts.metadata, id),
        voters,
        quorum,
        clients: known.clients,
    };
    let storage = node.storage;
    let work = (changes && refusals.is_empty()).then_some(Work::Remove { node: id, storage });
    let effects = first.into_iter().chain(effects).collect();
    let segments = open + needed;
    Ok(Judged { changes, effects, warnings, refusals, impact, work, segments })
}

fn rollover(facts: Facts<'_>, which: &Which, per_minute: u32) -> Result<Judged, ApiError> {
    let metadata = facts.metadata;
    let found = match which {
        Which::All => metadata.partitions().map(|(id, _)| id).collect(),
        Which::LedBy(node) => {
            metadata.node(*node).ok_or_else(|| node_change::no_such_node(*node))?;
            let led = metadata.partitions().filter(|(_, chain)| chain.open().leader.node == *node);
            led.map(|(id, _)| id).collect()
        }
        Which::These(places) => these(metadata, places)?,
    };
    if found.len() > OPERATION_TARGETS_MAX {
        let what = format!(
            "{} exceed the limit of {OPERATION_TARGETS_MAX} in one rollover",
            partitions(found.len())
        );
        let error = ApiError::new(Code::BadRequest, what);
        return Err(error.hint("name topics or a --node to roll fewer at a time"));
    }
    let mut judged = Judged::default();
    let mut leaders: BTreeMap<NodeId, usize> = BTreeMap::new();
    let mut targets = Vec::with_capacity(found.len());
    let mut left_open = 0;
    for partition in found {
        let Some(chain) = metadata.partition(partition) else { continue };
        let open = chain.open();
        *leaders.entry(open.leader.node).or_default() += 1;
        left_open += usize::from(!metadata.is_led(chain));
        targets.push(Target { partition, epoch: open.key.epoch });
    }
    let total = targets.len();
    let per_minute = per_minute.max(1);
    let led: Vec<String> =
        leaders.iter().map(|(node, number)| format!("{node} leads {number}")).collect();
    judged.changes = total > 0;
    if total == 0 {
        judged.effects.push("there are no partitions to roll".to_owned());
        return Ok(judged);
    }
    let takes_s = (whole(total) * 60).div_ceil(u64::from(per_minute));
    judged.effects.push(format!(
        "rolls {} ({}) in about {takes_s} s: seals each open segment and opens a new one",
        partitions(total),
        led.join(", ")
    ));
    if left_open > 0 {
        judged.warnings.push(format!(
            "{} have no live leader: the controller rolls them when it can seal their segments",
            partitions(left_open)
        ));
    }
    judged.impact.segments_roll = whole(total);
    judged.segments = whole(total);
    let total = u32::try_from(total).unwrap_or(u32::MAX);
    judged.work = Some(Work::Rollover(Rollover { targets, total, per_minute }));
    Ok(judged)
}

fn partitions(number: usize) -> String {
    count(number, "partition")
}

/// The named partitions without duplicates.
fn these(
    metadata: &Metadata,
    places: &[TopicOrPartition],
) -> Result<Vec<TopicPartition>, ApiError> {
    let mut found = std::collections::BTreeSet::new();
    for place in places {
        let topic = topic_of(metadata, &place.topic)?;
        let id = |partition| TopicPartition { topic: topic.id, partition };
        match place.partition {
            None => found.extend(topic.partitions().iter().map(|(index, _)| id(*index))),
            Some(index) if topic.partition(index).is_some() => {
                found.insert(id(index));
            }
            Some(_) => return Err(no_such_partition(place)),
        }
    }
    Ok(found.into_iter().collect())
}

pub(super) fn partition_of(
    metadata: &Metadata,
    topic: &str,
    index: PartitionIndex,
) -> Result<TopicPartition, ApiError> {
    let place = TopicOrPartition { topic: topic.to_owned(), partition: Some(index) };
    Ok(these(metadata, &[place])?[0])
}

fn no_such_partition(place: &TopicOrPartition) -> ApiError {
    ApiError::new(Code::NotFound, format!("{place}: the topic has no such partition"))
}

fn topic_of<'a>(metadata: &'a Metadata, name: &str) -> Result<&'a Topic, ApiError> {
    metadata.topic_named(name).map(AsRef::as_ref).ok_or_else(|| {
        ApiError::new(Code::NotFound, format!("there is no topic {name:?}"))
            .hint("list topics with any Kafka client, like kcat -L")
    })
}

fn transfer(facts: Facts<'_>, to: NodeId) -> Result<Judged, ApiError> {
    let mut judged = Judged::default();
    let leads = facts.leader.and_then(|leader| {
        facts.members.iter().find(|member| member.id == leader).map(|member| member.peer.node)
    });
    if leads == Some(to) {
        judged.effects.push(format!("{to} is already the active controller"));
        return Ok(judged);
    }
    let now = leads.map_or_else(String::new, |node| format!(" instead of {node}"));
    judged.effects.push(format!("{to} becomes the active controller{now}"));
    judged.effects.push("metadata changes wait during the transfer".to_owned());
    judged.refusals.extend(may_lead(facts, to).err());
    judged.changes = true;
    judged.segments = 1;
    judged.work = judged.refusals.is_empty().then_some(Work::TransferRaft { to });
    Ok(judged)
}

/// The voter that can become the controller.
///
/// # Errors
/// It cannot.
pub(crate) fn may_lead<'a>(facts: Facts<'a>, to: NodeId) -> Result<&'a QuorumMember, ApiError> {
    let node = facts.metadata.node(to);
    let member = facts.members.iter().find(|member| {
        member.peer.node == to && node.is_none_or(|node| RaftId::from(node.storage) == member.id)
    });
    let Some(member) = member else {
        let what = format!("{to} is not in the metadata quorum");
        return Err(ApiError::new(Code::NotFound, what).hint("walrusctl raft status"));
    };
    if !member.votes {
        let what = format!("{to} is not a voter of the metadata quorum");
        let error = ApiError::new(Code::NotAVoter, what);
        return Err(error.hint("it becomes a voter when it has caught up: walrusctl raft status"));
    }
    if node.is_none_or(|node| !node.state.serves()) {
        let error =
            ApiError::new(Code::Lags, format!("{to} is fenced and cannot become the controller"));
        return Err(error.hint(format!("start walrusd on {to} again")));
    }
    if let Some(lag) = member.lag_entries.filter(|lag| *lag > LAG_MAX) {
        let what = format!("{to} lacks {lag} entries of the metadata log");
        return Err(ApiError::new(Code::Lags, what).hint("wait until it has caught up"));
    }
    Ok(member)
}

fn unsafe_seal(known: Known<'_>, topic: &str, index: PartitionIndex) -> Result<Judged, ApiError> {
    let metadata = known.facts.metadata;
    let place = TopicOrPartition { topic: topic.to_owned(), partition: Some(index) };
    let partition = partition_of(metadata, topic, index)?;
    let chain = metadata.partition(partition).ok_or_else(|| no_such_partition(&place))?;
    let mut judged = Judged::default();
    let open = chain.open();
    if metadata.is_led(chain) {
        let what = format!("{place} has a live leader: {}", open.leader.node);
        let error = ApiError::new(Code::NotBlocked, what);
        let hint = format!(
            "its open segment is not lost; if a sealed one is: walrusctl segment give-up {place}"
        );
        judged.refusals.push(error.hint(hint));
        return Ok(judged);
    }
    let plan = known.blocked.iter().find(|plan| plan.blocked.segment == open.key.of(partition));
    let Some(UnsafePlan { blocked, end, seen }) = plan else {
        let what = format!("{place} is being sealed normally: no replicas are missing so far");
        let error = ApiError::new(Code::NotBlocked, what);
        judged.refusals.push(error.hint("try again in a few seconds"));
        return Ok(judged);
    };
    judged.changes = true;
    judged.effects.push(format!(
        "the segment of {place} with leader epoch {} ends at offset {end}",
        blocked.segment.epoch
    ));
    judged.effects.push(format!(
        "it is sealed with {} of {} replicas that a normal seal needs",
        blocked.have, blocked.need
    ));
    judged.warnings.push(match seen {
        Some(seen) => format!("{} records from offset {end} on are lost for good", seen.0 - end.0),
        None => format!(
            "acknowledged records from offset {end} on are lost for good; their number is unknown"
        ),
    });
    for (member, why) in &blocked.missing {
        judged
            .warnings
            .push(format!("{}: {why}; if it returns first, no records are lost", member.node));
    }
    judged.segments = 1;
    judged.impact.segments_roll = 1;
    let epoch = blocked.segment.epoch;
    let end = *end;
    judged.work = Some(Work::UnsafeSeal { partition, epoch, end });
    Ok(judged)
}

#[cfg(test)]
mod tests;
