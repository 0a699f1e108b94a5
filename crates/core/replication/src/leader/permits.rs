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
pub(super) struct Permits(BTreeMap<ProducerId, Kept>);

#[derive(Debug, Clone, Copy)]
struct Kept {
    /// `None` after a marker.
    epoch: Option<ProducerEpoch>,
    serial: i64,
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
    /// coordinator was asked: it has to be asked again.
    pub fn permit(&mut self, permit: Permit) -> bool {
        let Permit { producer, serial, asked_at } = permit;
        let transactions = self.producers.transactions();
        let last = transactions.last_markers().get(&producer.id);
        if last.is_some_and(|last| last.offset >= asked_at) && !planted::is("old-permit-used") {
            return false;
        }
        let Permits(permits) = &mut self.permits;
        if permits.len() >= 2 * OPEN_TRANSACTIONS_MAX {
            permits.retain(|producer, _| transactions.open().contains_key(producer));
        }
        permits.insert(producer.id, Kept { epoch: Some(producer.epoch), serial });
        true
    }

    /// Whether the transaction with this number is over, because the next one has a permit. Its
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
