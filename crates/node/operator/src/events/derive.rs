//! Collects the input of events from the metadata. Pure.

use std::{cmp::Reverse, sync::Arc};

use walrus_admin_api::{
    event::{Event, Seen},
    node::NodeState,
    operation::{self, OperationState},
};
use walrus_broker::controller::monitor;
use walrus_controller::retention::{self, Keep, Why};
use walrus_diagnosis::changes::{
    NodeFacts, Step, TopicName, log_start, node, operation, rolls, settings, topic,
};
use walrus_metadata::{Chain, Difference, Metadata, Open, Operation, Outcome, Topic};
use walrus_types::{Epoch, NodeId, Offset, OperationId, TimestampMs, TopicPartition};

use super::journal::{facts, merged};
use crate::operations::documents;

/// Segments in the events for the past, at most. The newest are taken.
const PAST_MAX: usize = 1_000;

/// The events for `differences` between `old` and `new`. `keeps` returns the retention limits of a
/// topic.
pub(super) fn between(
    old: &Metadata,
    new: &Metadata,
    differences: Vec<Difference>,
    seen: Seen,
    keeps: &dyn Fn(&Arc<Topic>) -> Keep,
) -> Vec<Event> {
    let mut out = Vec::new();
    for difference in differences {
        match difference {
            Difference::Node(id) => of_node(old, new, id, seen, &mut out),
            Difference::ClusterConfigs => {
                let old = old.cluster_configs();
                let new = new.cluster_configs();
                settings(seen, "cluster", None, None, old, new, &mut out);
            }
            // Only the journal has these changes.
            Difference::Security => {}
            Difference::Operation(id) => {
                let shown = |of: &Metadata| {
                    of.operations().get(&id).map(|operation| document(of, id, operation))
                };
                let Some(now) = shown(new) else { continue };
                operation(seen, shown(old).as_ref(), &now, &mut out);
            }
            Difference::TopicAdded(id) => {
                let Some(made) = new.topic(id) else { continue };
                let id = made.id.to_string();
                let count = made.partitions().len();
                topic(seen, name(made, &id), None, Some(count), &mut out);
            }
            Difference::TopicRemoved(gone) => {
                let id = gone.id.to_string();
                let count = gone.partitions().len();
                topic(seen, name(&gone, &id), Some(count), None, &mut out);
            }
            Difference::TopicConfigs(id) => {
                let (Some(was), Some(is)) = (old.topic(id), new.topic(id)) else { continue };
                settings(
                    seen,
                    &is.name,
                    None,
                    Some(&*is.name),
                    was.configs(),
                    is.configs(),
                    &mut out,
                );
            }
            Difference::Partition(place) => {
                of_partition(old, new, place, seen, keeps, &mut out);
            }
        }
    }
    merged(new.journal(), old.journal().end(), Some(seen.version), out)
}

/// An operation with the fields that events need.
fn document(metadata: &Metadata, id: OperationId, known: &Operation) -> operation::Operation {
    let (verb, subject) = documents::named(metadata, &known.work);
    let (state, now) = match known.end.as_ref().map(|end| &end.outcome) {
        None => (OperationState::Running, String::new()),
        Some(Outcome::Done) => (OperationState::Done, String::new()),
        Some(Outcome::Cancelled { by }) => {
            (OperationState::Cancelled, format!("cancelled by {by}"))
        }
        Some(Outcome::Failed { why }) => (OperationState::Failed, why.clone()),
    };
    operation::Operation {
        id,
        plan: known.plan,
        verb: verb.to_owned(),
        subject,
        state,
        actor: known.actor.clone(),
        reason: known.reason.clone(),
        began_at_ms: known.began_at,
        ended_at_ms: known.end.as_ref().map(|end| end.at),
        done: 0,
        total: known.segments,
        left_ms: None,
        now,
        blockers: Vec::new(),
    }
}

fn name<'a>(topic: &'a Topic, id: &'a str) -> TopicName<'a> {
    TopicName { name: &topic.name, id: Some(id) }
}

fn of_node(old: &Metadata, new: &Metadata, id: NodeId, seen: Seen, out: &mut Vec<Event>) {
    let was = old.node_facts(id).map(facts);
    let is = new.node_facts(id).map(facts);
    node(seen, id, was.as_ref(), is.as_ref(), out);
    if let (Some(was), Some(is)) = (old.node(id), new.node(id)) {
        let [mut was, mut is] = [was, is].map(|node| node.configs.clone());
        // Every node sets it at its first start. The journal has its changes.
        was.remove(walrus_metadata::SETTINGS_CONFIG);
        is.remove(walrus_metadata::SETTINGS_CONFIG);
        settings(seen, &id.to_string(), Some(id), None, &was, &is, out);
    }
}

fn of_partition(
    old: &Metadata,
    new: &Metadata,
    place: TopicPartition,
    seen: Seen,
    keeps: &dyn Fn(&Arc<Topic>) -> Keep,
    out: &mut Vec<Event>,
) {
    let (Some(of), Some(is)) = (new.topic(place.topic), new.partition(place)) else { return };
    let id = of.id.to_string();
    let name = name(of, &id);
    let Some(was) = old.partition(place) else {
        // One event covers all new partitions of a topic: the last one creates it.
        let before = old.topic(place.topic).map(|old| old.partitions().len());
        let count = of.partitions().len();
        let is_last = usize::try_from(place.partition.0).is_ok_and(|index| index + 1 == count);
        if before.is_some() && is_last {
            topic(seen, name, before, Some(count), out);
        }
        // The partition may have been rolled since it was created.
        let epoch =
            if of.first_epoch < Epoch::FIRST { is.open().key.epoch } else { of.first_epoch };
        let first = (epoch, is.open().leader.node);
        let steps = since(is, epoch);
        return rolls(seen, name, place.partition, first, steps, out);
    };
    let epoch = was.open().key.epoch;
    let leader = was.open().leader.node;
    rolls(seen, name, place.partition, (epoch, leader), since(is, epoch), out);
    let old_start = was.log_start();
    let start = is.log_start();
    let why = (old_start < start).then(|| why_pruned(was, start, &keeps(of), seen.at_ms));
    log_start(seen, name, place.partition, old_start, start, why.flatten().as_deref(), out);
}

/// The retention limit that deleted the last segment before `log_start`. `None` if no limit did: a
/// client deleted the records.
fn why_pruned(was: &Chain, log_start: Offset, keep: &Keep, now: TimestampMs) -> Option<String> {
    let sealed = monitor::sealed_of(was);
    let decision = retention::judge(&sealed, None, was.log_start(), keep, now);
    let taken =
        sealed.iter().zip(&decision.drop).take_while(|(segment, _)| segment.end <= log_start);
    let (_, (_, why)) = taken.last()?;
    (!matches!(why, Why::BelowLogStart { .. })).then(|| why.to_string())
}

/// The segments of a partition with a greater leader epoch, oldest first.
fn since(chain: &Chain, epoch: Epoch) -> Vec<Step> {
    let mut steps = Vec::new();
    // From the end, because a partition may have very many segments and few are new.
    let mut before = chain.open().key.base;
    while let Some((key, sealed)) = chain.sealed().last_where(|key| key.base < before) {
        if key.epoch <= epoch {
            break;
        }
        steps.push(Step {
            epoch: key.epoch,
            base: key.base,
            leader: sealed.leader,
            reason: sealed.reason.to_string(),
            at_ms: None,
        });
        before = key.base;
    }
    steps.reverse();
    if chain.open().key.epoch > epoch {
        steps.push(step(chain.open()));
    }
    steps
}

fn step(open: &Open) -> Step {
    Step {
        epoch: open.key.epoch,
        base: open.key.base,
        leader: open.leader.node,
        reason: open.reason.to_string(),
        at_ms: Some(open.opened_at),
    }
}

/// Events for the past: the journal, then nodes that are fenced, operations and the newest segments.
pub(super) fn past(metadata: &Metadata, now: TimestampMs) -> Vec<Event> {
    let seen = Seen { version: metadata.applied(), at_ms: now };
    let mut out = Vec::new();
    for (id, _) in metadata.nodes() {
        let Some(is) = metadata.node_facts(*id).map(facts) else { continue };
        if is.state == NodeState::Fenced && is.fenced_at.is_some() {
            let was = NodeFacts {
                state: if is.drains { NodeState::Draining } else { NodeState::Active },
                fenced_at: None,
                leads: 0,
                ..is
            };
            node(seen, *id, Some(&was), Some(&is), &mut out);
        }
    }
    let mut newest: Vec<(TopicPartition, &Arc<Chain>)> = metadata.partitions().collect();
    newest.sort_by_key(|(_, chain)| Reverse(chain.open().opened_at));
    for (place, chain) in newest.into_iter().take(PAST_MAX) {
        let Some(of) = metadata.topic(place.topic) else { continue };
        let open = chain.open();
        let id = of.id.to_string();
        // The number of previous rolls is not known any more.
        let leader = chain.sealed().last().map_or(open.leader.node, |(_, sealed)| sealed.leader);
        let before = (Epoch(open.key.epoch.0 - 1), leader);
        rolls(seen, name(of, &id), place.partition, before, [step(open)], &mut out);
    }
    for (id, known) in metadata.operations() {
        operation(seen, None, &document(metadata, *id, known), &mut out);
    }
    out.sort_by_key(|event| event.at_ms);
    merged(metadata.journal(), 0, None, out)
}

#[cfg(test)]
mod tests;
