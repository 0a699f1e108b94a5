//! The first, the last stable and the last offsets of all partitions.

use std::collections::BTreeMap;

use futures::future::join_all;
use walrus_kafka_client::{At, survey::PartitionName};
use walrus_types::Offset;

use super::{Asker, for_each};
use crate::facts::{Facts, Log, Seen, Unseen};

/// Partitions in one request, at most.
const PER_REQUEST_MAX: usize = 10_000;
/// Partitions whose offsets are asked for, at most.
const WATCHED_MAX: usize = 200_000;
const DESCRIBE: &str = "Describe on the topic";

pub(super) async fn ask(asker: &Asker, facts: &mut Facts) {
    let mut logs = BTreeMap::new();
    let mut by_leader = BTreeMap::<i32, Vec<PartitionName>>::new();
    let mut room = WATCHED_MAX;
    let leaderless = Unseen::failed("the partition has no leader");
    let too_many = Unseen::failed(&format!("only {WATCHED_MAX} partitions are watched"));
    for topic in &facts.topics {
        for partition in &topic.partitions {
            let name = PartitionName::new(&topic.name, partition.index);
            match partition.leader {
                None => drop(logs.insert(name, Err(leaderless.clone()))),
                Some(_) if room == 0 => drop(logs.insert(name, Err(too_many.clone()))),
                Some(leader) => {
                    room -= 1;
                    by_leader.entry(leader).or_default().push(name);
                }
            }
        }
    }
    let asking = by_leader.iter().map(|(leader, partitions)| of_leader(asker, *leader, partitions));
    logs.extend(join_all(asking).await.into_iter().flatten());
    facts.logs = logs;
}

async fn of_leader(
    asker: &Asker,
    node: i32,
    partitions: &[PartitionName],
) -> Vec<(PartitionName, Seen<Log>)> {
    let mut logs = Vec::new();
    for some in partitions.chunks(PER_REQUEST_MAX) {
        // In this order the start is never beyond the end, and the stable offset is below the end
        // only if a transaction is open.
        let starts = offsets(asker, node, some, At::Beginning).await;
        let ends = offsets(asker, node, some, At::End).await;
        let stables = offsets(asker, node, some, At::Stable).await;
        for (((name, start), end), stable) in some.iter().zip(starts).zip(ends).zip(stables) {
            let log = start.and_then(|start| Ok(Log { start, stable: stable.ok(), end: end? }));
            logs.push((name.clone(), log));
        }
    }
    logs
}

/// The offsets in the order of `partitions`.
async fn offsets(
    asker: &Asker,
    node: i32,
    partitions: &[PartitionName],
    at: At,
) -> Vec<Seen<Offset>> {
    let response =
        asker.ask(node, DESCRIBE, asker.client.offsets_of_each(node, partitions, at)).await;
    let each = for_each(partitions.iter().cloned(), response, DESCRIBE);
    each.into_iter().map(|(_, offset)| offset).collect()
}
