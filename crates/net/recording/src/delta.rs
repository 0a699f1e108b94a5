//! Computes the delta between two snapshots, which `Snapshot::onto` applies.

use std::sync::Arc;

use walrus_admin_api::snapshot::{
    NodeEntry, NodeStats, PartitionEntry, Snapshot, TopicEntry, unshared,
};

/// The delta from `before` to `now`; `None` if a delta cannot express it.
pub fn between(before: &Snapshot, now: &Snapshot) -> Option<Snapshot> {
    let is_next = before.cluster == now.cluster && before.metadata_version <= now.metadata_version;
    let is_plain = before.since.is_none() && now.since.is_none() && now.gone.is_empty();
    // A delta cannot express that the list of operations was removed.
    let is_known = now.operations.is_some() || before.operations.is_none();
    if !is_next || !is_plain || !is_known || !has_order(before) || !has_order(now) {
        return None;
    }
    let mut gone = Vec::new();
    let mut topics = Vec::new();
    for two in unshared(before, now) {
        match two {
            (Some(was), None) => gone.push(was.topic.clone()),
            (None, Some(is)) if is_sorted(is) => topics.push(Arc::clone(is)),
            (Some(was), Some(is)) if is == was => {}
            (Some(was), Some(is)) if is_sorted(was) && is_sorted(is) => match changed(was, is) {
                Some(changed) => topics.push(Arc::new(changed)),
                // The topic was deleted and created again.
                None => {
                    gone.push(was.topic.clone());
                    topics.push(Arc::clone(is));
                }
            },
            _ => return None,
        }
    }
    Some(Snapshot {
        cluster: now.cluster.clone(),
        name: now.name.clone(),
        answered_by: now.answered_by,
        metadata_version: now.metadata_version,
        since: Some(before.metadata_version),
        gone,
        at_ms: now.at_ms,
        health: now.health.clone(),
        every_ms: now.every_ms,
        observed: now.observed.clone(),
        group: now.group.clone(),
        nodes: now.nodes.iter().map(|entry| node(before, entry)).collect::<Option<_>>()?,
        topics,
        operations: if now.operations == before.operations { None } else { now.operations.clone() },
    })
}

/// A node without unchanged GC data; `None` if the GC data was removed, which a delta cannot
/// express.
fn node(before: &Snapshot, now: &NodeEntry) -> Option<NodeEntry> {
    let known = before.nodes.iter().find(|known| known.node.node == now.node.node);
    let mut told = now.clone();
    if let Some(mut vitals) = told.vitals.take() {
        let gc = vitals.gc.take();
        let same = vitals.after(known.and_then(|known| known.vitals.as_ref()));
        let gc = match gc {
            gc if gc == same.gc => None,
            None => return None,
            gc => gc,
        };
        told.vitals = Some(NodeStats { gc, ..same });
    }
    Some(told)
}

/// The changed partitions; `None` if a partition was removed.
fn changed(was: &TopicEntry, is: &TopicEntry) -> Option<TopicEntry> {
    let find = |entry: &PartitionEntry, of: &TopicEntry| {
        of.partitions.binary_search_by_key(&entry.partition, |other| other.partition).ok()
    };
    if was.partitions.iter().any(|entry| find(entry, is).is_none()) {
        return None;
    }
    let others = is
        .partitions
        .iter()
        .filter(|entry| find(entry, was).is_none_or(|at| was.partitions[at] != **entry));
    Some(TopicEntry {
        topic: is.topic.clone(),
        replicas_target: is.replicas_target,
        keeps: is.keeps,
        partitions: others.cloned().collect(),
    })
}

/// Whether topics are sorted and unique, as `Snapshot::onto` requires.
fn has_order(snapshot: &Snapshot) -> bool {
    snapshot.topics.is_sorted_by(|one, other| one.topic < other.topic)
}

/// The same for the partitions of a topic.
fn is_sorted(topic: &TopicEntry) -> bool {
    topic.partitions.is_sorted_by(|one, other| one.partition < other.partition)
}
