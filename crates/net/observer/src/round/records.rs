//! The batch that a group has to read next. It gives the lag in time, and shows whether a lag is
//! only a transaction marker.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use futures::future::join_all;
use walrus_kafka_client::{
    ResponseError::OffsetOutOfRange,
    survey::{FirstRecord, PartitionName},
};
use walrus_types::Offset;

use super::Asker;
use crate::facts::{Facts, Seen, Unseen};

/// The groups with the greatest lags, whose batches are read besides those in the focus.
const WORST_GROUPS: usize = 20;
/// A lag of this size may be only markers, so its batch is read for any group.
pub(crate) const MARKERS_MAX: u64 = 2;
/// Batches in one round, at most.
const BATCHES_MAX: usize = 300;
/// The bytes for each partition in each request to a broker. One request can name a partition only
/// once. The last one is for batches that are too large for the others.
const REQUESTS: [i32; 4] = [16 << 10, 16 << 10, 16 << 10, 1 << 20];
/// Partitions in a request for large batches, at most.
const LARGE_BATCHES_MAX: usize = 8;
const READ: &str = "Read on the topic";

/// A partition, and the offset at which a group stands in it.
type Position = (PartitionName, Offset);

pub(super) async fn ask(asker: &Asker, facts: &mut Facts, focus: &[String]) {
    let mut by_leader = BTreeMap::<i32, Vec<Position>>::new();
    for position in wanted(facts, focus) {
        if let Some(leader) = facts.leader(&position.0) {
            by_leader.entry(leader).or_default().push(position);
        }
    }
    let asking = by_leader.into_iter().map(|(leader, wanted)| of_leader(asker, leader, wanted));
    for (position, seen) in join_all(asking).await.into_iter().flatten() {
        let topic = position.0.topic.clone();
        if let Ok(record) = &seen {
            facts.records.insert(position, *record);
        }
        facts.reads.put(topic, seen.map(drop), facts.round);
    }
}

/// The positions whose batches are to be read, the most important first. It also forgets the batches
/// at which no group stands any more.
fn wanted(facts: &mut Facts, focus: &[String]) -> Vec<Position> {
    let mut groups: Vec<(&String, Vec<(u64, Position)>)> =
        facts.groups.keys().map(|name| (name, lags(facts, name))).collect();
    groups.sort_by_cached_key(|(name, lags)| {
        let records = lags.iter().map(|(lag, _)| *lag).fold(0, u64::saturating_add);
        Reverse((focus.contains(*name), records))
    });
    let mut current = BTreeSet::new();
    let mut wanted = Vec::new();
    for (rank, (_, lags)) in groups.into_iter().enumerate() {
        for (lag, position) in lags {
            let matters = rank < focus.len() + WORST_GROUPS || lag <= MARKERS_MAX;
            let is_known = facts.records.contains_key(&position);
            let may_read = facts.reads.is_due(&position.0.topic, 0, facts.round);
            if matters
                && !is_known
                && may_read
                && wanted.len() < BATCHES_MAX
                && !wanted.contains(&position)
            {
                wanted.push(position.clone());
            }
            current.insert(position);
        }
    }
    facts.records.retain(|position, _| current.contains(position));
    wanted
}

/// The positions of a group that have a lag, the greatest first.
fn lags(facts: &Facts, group: &str) -> Vec<(u64, Position)> {
    let Some(Ok(commits)) = facts.commits.get(group) else { return Vec::new() };
    let mut lags = Vec::new();
    for commit in commits {
        let Some(log) = facts.log(&commit.partition) else { continue };
        let next = log.next(Some(Offset(commit.offset)));
        if next < log.end {
            lags.push((log.end.since(next), (commit.partition.clone(), next)));
        }
    }
    lags.sort_by_key(|(lag, _)| Reverse(*lag));
    lags
}

async fn of_leader(
    asker: &Asker,
    node: i32,
    mut wanted: Vec<Position>,
) -> Vec<(Position, Seen<FirstRecord>)> {
    let mut found = Vec::new();
    for bytes_max in REQUESTS {
        let partitions_max = if bytes_max > REQUESTS[0] { LARGE_BATCHES_MAX } else { BATCHES_MAX };
        let mut named = BTreeMap::new();
        for (partition, offset) in &wanted {
            if named.len() < partitions_max {
                named.entry(partition.clone()).or_insert(*offset);
            }
        }
        let asked: Vec<Position> = named.clone().into_iter().collect();
        if asked.is_empty() {
            break;
        }
        match asker.ask(node, READ, asker.client.first_records(node, &asked, bytes_max)).await {
            Ok(each) => {
                for (partition, result) in each {
                    let Some(position) = named.remove_entry(&partition) else { continue };
                    wanted.retain(|other| *other != position);
                    // Retention has moved the log start offset since it was asked for.
                    if result.as_ref().is_err_and(|why| why.code() == Some(OffsetOutOfRange)) {
                        continue;
                    }
                    found.push((position, result.map_err(|why| Unseen::of(&why, READ))));
                }
                // A denial holds for all offsets of the topic.
                wanted.retain(|(partition, _)| {
                    !found
                        .iter()
                        .any(|((other, _), seen)| seen.is_err() && other.topic == partition.topic)
                });
            }
            Err(why) => {
                found.extend(asked.into_iter().map(|position| (position, Err(why.clone()))));
                break;
            }
        }
    }
    found
}
