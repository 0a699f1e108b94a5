//! The partitions of this leader whose last stable offset an open transaction holds back.
//!
//! Ages are measured here, because producers choose the timestamps of their records.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use walrus_admin_api::transaction::{HANGING_MAX, HangingTransaction, Hold, TransactionsView};
use walrus_types::{Offset, TopicPartition, UptimeMs, marker::Producer};

use crate::operator::Operator;

/// The coordinators are asked about a transaction after this time, and again at this interval.
const ASK_AFTER_MS: u64 = 5_000;
/// Transactions in one request to the coordinators, at most.
const SUSPECTS_MAX: usize = 1_000;

/// The oldest open transaction of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Open {
    pub producer: Producer,
    pub first: Offset,
    /// The epoch that a marker needs at least.
    pub coordinator_epoch: i32,
}

#[derive(Debug)]
struct Entry {
    open: Open,
    since: UptimeMs,
    asked_at: UptimeMs,
    hangs: bool,
}

/// Has one entry at most for each partition that the node leads.
#[derive(Debug, Default)]
pub struct Held(Mutex<BTreeMap<TopicPartition, Entry>>);

/// Notes the oldest open transaction of each partition that this node leads and has loaded.
pub fn look(operator: &Operator) {
    let all = operator.broker.partitions().all();
    // The transactions of a mirror belong to the coordinators of its source.
    let open = all.iter().filter(|partition| !partition.is_mirror()).filter_map(|partition| {
        partition.with_leader(|leader| {
            let transactions = leader.producers().transactions();
            let (id, open) = transactions.open().iter().min_by_key(|(_, open)| open.first)?;
            let last = transactions.last_markers().get(id);
            let coordinator_epoch = last.map_or(0, |last| last.coordinator_epoch);
            let producer = Producer { id: *id, epoch: open.epoch };
            Some((partition.id(), Open { producer, first: open.first, coordinator_epoch }))
        })
    });
    operator.held.see(open.collect(), operator.broker.clock.uptime());
}

/// The hanging transactions in the partitions that this node leads.
pub fn hanging(operator: &Operator) -> Vec<HangingTransaction> {
    let hanging = operator.held.hanging(operator.broker.clock.uptime());
    hanging.into_iter().filter_map(|transaction| named(operator, transaction)).collect()
}

/// The transactions that have held a partition of this node back for at least this time.
pub fn holds(operator: &Operator, ms_min: u64) -> Vec<Hold> {
    let metadata = operator.broker.metadata();
    let now = operator.broker.clock.uptime();
    let held = operator.held.0.lock();
    let old = held.iter().filter(|(_, hold)| now.since(hold.since) >= ms_min).take(SUSPECTS_MAX);
    let holds = old.filter_map(|(id, hold)| {
        Some(Hold {
            topic: metadata.topic(id.topic)?.name.to_string(),
            partition: id.partition,
            producer_id: hold.open.producer.id.0,
            first_offset: hold.open.first,
            for_ms: now.since(hold.since),
            id: None,
            client: None,
        })
    });
    holds.collect()
}

pub fn named(
    operator: &Operator,
    (id, open, for_ms): (TopicPartition, Open, u64),
) -> Option<HangingTransaction> {
    Some(HangingTransaction {
        topic: operator.broker.metadata().topic(id.topic)?.name.to_string(),
        partition: id.partition,
        producer_id: open.producer.id.0,
        first_offset: open.first,
        for_ms,
    })
}

impl Held {
    /// These transactions are the oldest of their partitions now; other partitions have none.
    fn see(&self, open: Vec<(TopicPartition, Open)>, now: UptimeMs) {
        let mut held = self.0.lock();
        let mut before = std::mem::take(&mut *held);
        held.extend(open.into_iter().map(|(id, open)| {
            let same = before.remove(&id).filter(|known| known.open == open);
            (id, same.unwrap_or(Entry { open, since: now, asked_at: now, hangs: false }))
        }));
    }

    /// The transactions about which the coordinators have to be asked now.
    pub fn suspects(&self, now: UptimeMs) -> Vec<(TopicPartition, Open)> {
        let mut held = self.0.lock();
        let due = held
            .iter_mut()
            .filter(|(_, hold)| !hold.hangs && now.since(hold.asked_at) >= ASK_AFTER_MS);
        let asked = due.take(SUSPECTS_MAX).map(|(id, hold)| {
            hold.asked_at = now;
            (*id, hold.open)
        });
        asked.collect()
    }

    /// The coordinators have open transactions with the `known` producer ids and partitions.
    /// Returns the suspects that hang: the others that are still open.
    pub fn judge(
        &self,
        suspects: &[(TopicPartition, Open)],
        known: &[(i64, TopicPartition)],
    ) -> Vec<(TopicPartition, Open)> {
        let mut held = self.0.lock();
        let mut hanging = suspects.to_vec();
        hanging.retain(|(id, open)| {
            let same = held.get_mut(id).filter(|hold| hold.open == *open);
            same.is_some_and(|hold| {
                hold.hangs = !known.contains(&(open.producer.id.0, *id));
                hold.hangs
            })
        });
        hanging
    }

    /// The greatest age, and the number of hanging transactions.
    pub fn figures(&self, now: UptimeMs) -> (u64, usize) {
        let held = self.0.lock();
        let age_ms = held.values().map(|hold| now.since(hold.since)).max();
        (age_ms.unwrap_or(0), held.values().filter(|hold| hold.hangs).count())
    }

    /// The hanging transactions with their ages.
    pub fn hanging(&self, now: UptimeMs) -> Vec<(TopicPartition, Open, u64)> {
        let held = self.0.lock();
        let hanging = held.iter().filter(|(_, hold)| hold.hangs).take(HANGING_MAX);
        hanging.map(|(id, hold)| (*id, hold.open, now.since(hold.since))).collect()
    }
}

/// The figures of this node.
pub fn view(operator: &Operator) -> TransactionsView {
    let shards = operator.frontend.transactions.loaded();
    let open =
        shards.iter().filter_map(|shard| shard.look(|coordinator| coordinator.open_count()).ok());
    let (stable_age_ms, hanging) = operator.held.figures(operator.broker.clock.uptime());
    let count = |count: usize| u64::try_from(count).unwrap_or(u64::MAX);
    TransactionsView { open: count(open.sum()), stable_age_ms, hanging: count(hanging) }
}

#[cfg(test)]
mod tests {
    use walrus_types::{PartitionIndex, TopicId};

    use super::*;

    #[test]
    fn a_transaction_hangs_if_it_is_still_open_after_no_coordinator_knew_it() {
        let of = |index| TopicPartition {
            topic: TopicId::from_bytes([1; 16]),
            partition: PartitionIndex(index),
        };
        let at = |first| {
            let open =
                Open { producer: Producer::new(7, 0), first: Offset(first), coordinator_epoch: 0 };
            vec![(of(0), open)]
        };
        for (what, later, known, hangs) in [
            ("its coordinator knows it", at(5), vec![(7, of(0))], false),
            ("no coordinator knows it", at(5), vec![(8, of(0))], true),
            ("the producer's new transaction lacks the partition", at(5), vec![(7, of(1))], true),
            ("it has ended meanwhile", vec![], vec![], false),
            ("the next one has begun meanwhile", at(9), vec![], false),
        ] {
            let held = Held::default();
            held.see(at(5), UptimeMs(1_000));
            assert_eq!(held.suspects(UptimeMs(5_999)), [], "{what}");
            let suspects = held.suspects(UptimeMs(6_000));
            assert_eq!(held.figures(UptimeMs(6_000)), (5_000, 0), "{what}");
            held.see(later, UptimeMs(6_010));
            assert_eq!(held.judge(&suspects, &known).len(), usize::from(hangs), "{what}");
            assert_eq!(held.hanging(UptimeMs(7_000)).len(), usize::from(hangs), "{what}");
        }
    }
}
