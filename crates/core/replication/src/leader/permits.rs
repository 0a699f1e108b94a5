//! What the leader knows from transaction coordinators (KIP-890).
//!
//! A batch may open a transaction only if its coordinator knows the partition: otherwise no marker
//! would ever end it. The broker asks the coordinator and reports the answer as a [`Permit`]. A
//! marker in between makes the answer worthless.
//!
//! Producers without KIP-890 use one epoch for many transactions. So the coordinator numbers them,
//! and a marker that arrives late cannot end the next one. Permits are only in the leader's memory:
//! the producer table stays a function of the log.

use std::collections::BTreeMap;

use walrus_types::{
    Offset, ProducerEpoch, ProducerId, limits::OPEN_TRANSACTIONS_MAX, marker::Producer, planted,
};

use super::{AppendRefusal, PartitionLeader};

/// The coordinator's answer that a transaction includes this partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Permit {
    pub producer: Producer,
    /// The number of the transaction. It rises with each transaction of a transactional id.
    pub serial: i64,
    /// The log end before the coordinator was asked.
    pub asked_at: Offset,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Permits(BTreeMap<ProducerId, LatestTransaction>);

#[derive(Debug, Clone, Copy)]
struct LatestTransaction {
    /// `None` after a marker.
    epoch: Option<ProducerEpoch>,
    /// The highest number in a permit or a marker.
    serial: i64,
    /// Whether a coordinator has sent the marker of that transaction.
    is_decided: bool,
}

impl LatestTransaction {
    /// Whether the transaction with this number is known to accept no more batches.
    const fn is_over(self, serial: i64) -> bool {
        serial < self.serial || (serial == self.serial && self.is_decided)
    }
}

impl Permits {
    /// A marker of the producer was appended.
    pub(super) fn void(&mut self, producer: ProducerId) {
        if let Some(kept) = self.0.get_mut(&producer) {
            kept.epoch = None;
        }
    }
}

impl PartitionLeader {
    /// Lets the producer open a transaction. Returns false if a marker was appended since the
    /// coordinator was asked, or if the transaction is over: it has to be asked again.
    pub fn permit(&mut self, permit: Permit) -> bool {
        let Permit { producer, serial, asked_at } = permit;
        let transactions = self.producers.transactions();
        let last = transactions.last_markers().get(&producer.id);
        let is_overtaken = last.is_some_and(|last| last.offset >= asked_at);
        let is_over = self.permits.0.get(&producer.id).is_some_and(|kept| kept.is_over(serial));
        if (is_overtaken || is_over) && !planted::is("old-permit-used") {
            return false;
        }
        self.keep(
            producer.id,
            LatestTransaction { epoch: Some(producer.epoch), serial, is_decided: false },
        );
        true
    }

    /// A coordinator has sent the marker of the transaction with this number. A replaced
    /// coordinator still confirms that transaction while its lease lasts, but no second marker
    /// would follow, so the leader has to reject such a permit.
    pub fn note_marker(&mut self, producer: ProducerId, serial: i64) {
        match self.permits.0.get_mut(&producer) {
            Some(kept) if kept.is_over(serial) => {}
            Some(kept) => *kept = LatestTransaction { serial, is_decided: true, ..*kept },
            None => {
                self.keep(producer, LatestTransaction { epoch: None, serial, is_decided: true });
            }
        }
    }

    fn keep(&mut self, producer: ProducerId, kept: LatestTransaction) {
        let transactions = self.producers.transactions();
        let Permits(permits) = &mut self.permits;
        if permits.len() >= 2 * OPEN_TRANSACTIONS_MAX {
            permits.retain(|producer, _| transactions.open().contains_key(producer));
        }
        permits.insert(producer, kept);
    }

    /// Whether the transaction with this number is over, because a later one is known. Its
    /// marker must not be appended again.
    #[must_use]
    pub fn is_late_marker(&self, producer: ProducerId, serial: i64) -> bool {
        self.permits.0.get(&producer).is_some_and(|kept| kept.serial > serial)
            && !planted::is("late-marker-appended")
    }

    /// Checks that a transactional batch of `producer` belongs to an open transaction, or may open
    /// one.
    pub(super) fn check_permit(&self, producer: Producer) -> Result<(), AppendRefusal> {
        let transactions = self.producers.transactions();
        if transactions.is_open(producer) {
            return Ok(());
        }
        let permitted = self.permits.0.get(&producer.id).and_then(|kept| kept.epoch);
        // An open transaction of an older epoch has to end first.
        if permitted != Some(producer.epoch) || transactions.open().contains_key(&producer.id) {
            return Err(AppendRefusal::Unverified);
        }
        if transactions.open().len() >= OPEN_TRANSACTIONS_MAX {
            return Err(AppendRefusal::TooManyTransactions);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::{
        Epoch, NodeId, StorageId, TimestampMs, UptimeMs,
        batch::BatchHeader,
        marker::{self, Ending, Marker},
    };

    use super::*;
    use crate::{Acks, Limits, OpenSegment, ProducerTable, ReplicaId, RollLimits};

    fn leader() -> PartitionLeader {
        let me = ReplicaId { node: NodeId(1), storage: StorageId::default() };
        let segment = OpenSegment {
            epoch: Epoch(0),
            base: Offset::ZERO,
            replicas: vec![me],
            write_quorum: 1,
        };
        let roll = RollLimits {
            bytes: 1 << 40,
            entries: 1 << 40,
            age_ms: 1 << 40,
            interval_ms: 1,
            burst: 1,
        };
        let limits = Limits { min_insync: 1, roll };
        PartitionLeader::open(
            me,
            &segment,
            Offset::ZERO,
            ProducerTable::default(),
            limits,
            UptimeMs(0),
        )
    }

    fn permit(leader: &mut PartitionLeader, producer: Producer, serial: i64) -> bool {
        let asked_at = leader.cursors().log_end();
        leader.permit(Permit { producer, serial, asked_at })
    }

    #[test]
    fn a_transaction_gets_no_permit_after_its_marker() {
        for had_permit in [false, true] {
            let mut leader = leader();
            let producer = Producer::new(7, 1);
            if had_permit {
                assert!(permit(&mut leader, producer, 5));
            }
            let abort = Marker { ending: Ending::Abort, coordinator_epoch: 2 };
            let header =
                BatchHeader::parse(&marker::build(producer, abort, TimestampMs(1))).unwrap();
            leader.note_marker(producer.id, 5);
            leader.append(&header, Acks::All, UptimeMs(0)).unwrap();

            assert!(!permit(&mut leader, producer, 5));
            assert!(matches!(leader.check_permit(producer), Err(AppendRefusal::Unverified)));
            assert!(!leader.is_late_marker(producer.id, 5), "the marker may be sent again");

            assert!(permit(&mut leader, producer, 6));
            leader.note_marker(producer.id, 5);
            assert!(!permit(&mut leader, producer, 5));
            assert!(permit(&mut leader, producer, 6));
            assert!(leader.check_permit(producer).is_ok());
        }
    }
}
