//! Who has opened the transactions that hold partitions back.

use std::collections::BTreeMap;

use futures::future::join_all;
use walrus_kafka_client::survey::{PartitionName, TransactionalId};
use walrus_types::UptimeMs;

use super::{Asker, for_each};
use crate::facts::{Facts, Log, Transaction};

/// Transactions that are looked up in one round, at most.
const LOOKUPS_MAX: usize = 100;
/// Most transactions end sooner, and are not worth three requests. At the start all are looked up,
/// because their age is not known.
const OPEN_MS_MIN: u64 = 4_000;
const READ: &str = "Read on the topic";
const DESCRIBE: &str = "Describe on the transactional id";

pub(super) async fn ask(asker: &Asker, facts: &mut Facts) {
    let now = facts.round;
    note_open(facts);
    let is_due = |(partition, open): &(&PartitionName, &Transaction)| {
        let may_be_old =
            now.since(open.seen_since) >= OPEN_MS_MIN || open.seen_since < UptimeMs(OPEN_MS_MIN);
        !open.is_looked_up && may_be_old && facts.producers.is_due(&partition.topic, 0, now)
    };
    let mut by_leader = BTreeMap::<i32, Vec<PartitionName>>::new();
    for (partition, _) in facts.transactions.iter().filter(is_due).take(LOOKUPS_MAX) {
        if let Some(leader) = facts.leader(partition) {
            by_leader.entry(leader).or_default().push(partition.clone());
        }
    }
    let asking = by_leader.into_iter().map(async |(node, partitions)| {
        let response =
            asker.ask(node, READ, asker.client.open_transactions(node, &partitions)).await;
        for_each(partitions, response, READ)
    });
    let mut producers = Vec::new();
    for (partition, seen) in join_all(asking).await.into_iter().flatten() {
        if let (Ok(oldest), Some(open)) = (&seen, facts.transactions.get_mut(&partition)) {
            let same = oldest.filter(|oldest| oldest.first_offset == open.first_offset);
            open.producer_id = same.map(|same| same.producer_id);
            open.is_looked_up = true;
            producers.extend(open.producer_id);
        }
        facts.producers.put(partition.topic, seen.map(drop), now);
    }
    if producers.is_empty() {
        return;
    }
    let naming = facts.brokers.iter().map(|broker| names(asker, broker.id, &producers));
    for id in join_all(naming).await.into_iter().flatten() {
        for open in facts.transactions.values_mut() {
            if open.producer_id == Some(id.producer_id) {
                open.id = Some(id.clone());
            }
        }
    }
}

/// Replaces the open transactions by those of this round. One that stays open keeps what is known.
fn note_open(facts: &mut Facts) {
    let mut before = std::mem::take(&mut facts.transactions);
    for (partition, log) in &facts.logs {
        let Ok(Log { stable: Some(first_offset), end, .. }) = *log else {
            // During an election nothing is known, and the transaction may still be open.
            facts.transactions.extend(before.remove_entry(partition));
            continue;
        };
        if first_offset >= end {
            continue;
        }
        let known = before.remove(partition).filter(|open| open.first_offset == first_offset);
        let open = known.unwrap_or(Transaction {
            first_offset,
            seen_since: facts.round,
            producer_id: None,
            id: None,
            is_looked_up: false,
        });
        facts.transactions.insert(partition.clone(), open);
    }
}

/// The transactional ids that one coordinator knows. Without them, a finding names the producer id.
async fn names(asker: &Asker, node: i32, producers: &[i64]) -> Vec<TransactionalId> {
    let listing = asker.ask(node, DESCRIBE, asker.client.transactional_ids(node, producers));
    let ids = listing.await.unwrap_or_default();
    if ids.is_empty() {
        return ids;
    }
    let timed = asker.ask(node, DESCRIBE, asker.client.with_start_times(node, &ids)).await;
    timed.unwrap_or(ids)
}
