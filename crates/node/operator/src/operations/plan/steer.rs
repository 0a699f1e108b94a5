//! The plans of [`Steer`].

use std::collections::BTreeSet;

use walrus_admin_api::{ApiError, Code, health::count};
use walrus_controller::seal::UnsafePlan;
use walrus_metadata::{Node, NodeState, Steer, Target, Work, limits::OPERATION_TARGETS_MAX};
use walrus_types::{NodeId, TopicPartition, limits::VOTERS_MAX, size::Size};

use super::{Judged, Known, whole};
use crate::operations::{
    documents::place,
    node_change::{Facts, leaders_of, no_such_node},
};

/// Partitions that the plan of an unsafe seal names.
const NAMED_MAX: usize = 1_000;

fn planned(work: Steer, segments: u64, effect: String) -> Judged {
    let work = Some(Work::Steer(work));
    let effects = vec![effect];
    Judged { changes: true, effects, work, segments, ..Judged::default() }
}

fn refused(code: Code, what: String, next: impl Into<String>) -> Judged {
    Judged { refusals: vec![ApiError::new(code, what).hint(next.into())], ..Judged::default() }
}

fn node_of(facts: Facts<'_>, id: NodeId) -> Result<&Node, ApiError> {
    let node = facts.metadata.node(id).filter(|node| node.state != NodeState::Removed);
    node.map(AsRef::as_ref).ok_or_else(|| no_such_node(id))
}

pub(super) fn drain_leaders(known: Known<'_>, id: NodeId) -> Result<Judged, ApiError> {
    node_of(known.facts, id)?;
    let (free, bound) = leaders_of(known.facts.metadata, id);
    let effect = format!(
        "other replicas lead {} of {id}, and it gets no others until walrusctl node undrain {}",
        count(free, "partition"),
        id.0
    );
    let mut judged = planned(Steer::DrainLeaders(id), whole(free), effect);
    judged.effects.push("nothing is copied, unless it is down for repair.delay-ms".to_owned());
    judged.warnings.extend(
        (bound > 0).then(|| {
            format!("{id} keeps {}: no other replica may lead", count(bound, "partition"))
        }),
    );
    let impact = &mut judged.impact;
    (impact.leases_move, impact.segments_roll, impact.clients) =
        (whole(free), whole(free), known.clients);
    Ok(judged)
}

pub(super) fn relieve(known: Known<'_>, node: NodeId, bytes: u64) -> Result<Judged, ApiError> {
    node_of(known.facts, node)?;
    let has = known.facts.census.sealed_bytes.get(&node).copied().unwrap_or(0);
    if known.movable_bytes < bytes {
        let what = format!(
            "{node} has {} of sealed segments, and other nodes can take {} of them",
            Size(has),
            Size(known.movable_bytes)
        );
        let next =
            "name less, or add a node to its rack; a disk takes segments while under 80 % full";
        return Ok(refused(Code::Refused, what, next));
    }
    let effect =
        format!("the oldest {} of the {} on {node} move to other nodes", Size(bytes), Size(has));
    let mut judged =
        planned(Steer::Relieve { node, bytes_left: has.saturating_sub(bytes) }, bytes, effect);
    judged.impact.bytes_copy = bytes;
    Ok(judged)
}

pub(super) fn move_leader(known: Known<'_>, partition: TopicPartition, to: NodeId) -> Judged {
    let name = place(known.facts.metadata, partition);
    if let Some(why) = known.obstacle {
        return refused(Code::Refused, why.to_owned(), format!("walrusctl segment chain {name}"));
    }
    let effect =
        format!("{to} leads {name}; the balance moves other partitions first to make up for it");
    let mut judged = planned(Steer::MoveLeader { partition, to }, 1, effect);
    (judged.impact.leases_move, judged.impact.segments_roll) = (1, 1);
    judged
}

pub(super) fn set_voters(facts: Facts<'_>, ids: &[NodeId]) -> Result<Judged, ApiError> {
    let work = Steer::SetVoters(ids.to_vec());
    if ids.is_empty() {
        return Ok(planned(work, 1, "the controller spreads the voters over the racks".to_owned()));
    }
    if !(3..=VOTERS_MAX).contains(&ids.len()) || BTreeSet::from_iter(ids).len() < ids.len() {
        let what = format!("the metadata quorum needs 3 to {VOTERS_MAX} different voters");
        return Err(
            ApiError::new(Code::BadRequest, what).hint("name all voters, not only new ones")
        );
    }
    let mut racks = Vec::new();
    for id in ids {
        let node = node_of(facts, *id)?;
        if node.state != NodeState::Active {
            return Ok(refused(Code::Quorum, format!("{id} is not active"), "start or undrain it"));
        }
        racks.extend(node.rack.as_deref());
    }
    let effect = "these nodes vote; another one stands in for one that is down for minutes";
    let mut judged = planned(work, 1, effect.to_owned());
    let is_needed =
        |rack: &&&str| 2 * racks.iter().filter(|other| other == rack).count() >= ids.len();
    let needed = racks.iter().find(is_needed);
    judged.warnings.extend(needed.map(|rack| format!("the loss of rack {rack} stops the cluster")));
    Ok(judged)
}

pub(super) fn unsafe_seal_without(known: Known<'_>, node: NodeId) -> Judged {
    let waits = |plan: &&UnsafePlan| plan.blocked.missing.iter().any(|(one, _)| one.node == node);
    let mut plans: Vec<&UnsafePlan> = known.blocked.iter().filter(waits).collect();
    if plans.is_empty() {
        let what = format!("no partition waits for {node} so far");
        return refused(Code::NotBlocked, what, "walrusctl cluster health");
    }
    let waiting = count(plans.len(), "partition");
    plans.truncate(OPERATION_TARGETS_MAX);
    let seal = |UnsafePlan { blocked, end, .. }: &&UnsafePlan| {
        (Target { partition: blocked.segment.partition, epoch: blocked.segment.epoch }, *end)
    };
    let work = Steer::UnsafeSealWithout { node, seals: plans.iter().map(seal).collect() };
    let effect = format!("seals {} of the {waiting} that wait for {node}", plans.len());
    let mut judged = planned(work, whole(plans.len()), effect);
    for UnsafePlan { blocked, end, seen } in plans.iter().take(NAMED_MAX) {
        let lost =
            seen.map_or_else(String::new, |seen| format!(", and loses {}", seen.since(*end)));
        let name = place(known.facts.metadata, blocked.segment.partition);
        judged.effects.push(format!("{name} ends at offset {end}{lost}"));
    }
    judged.warnings.push("acknowledged records after these ends are lost for good".to_owned());
    let missing = plans.iter().flat_map(|plan| &plan.blocked.missing).map(|(one, _)| one.node);
    for node in missing.collect::<BTreeSet<_>>() {
        judged
            .warnings
            .push(format!("if {node} returns first, no records of its partitions are lost"));
    }
    judged.impact.segments_roll = judged.segments;
    judged
}
