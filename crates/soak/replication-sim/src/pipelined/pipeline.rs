//! The state of a producer that behaves like librdkafka.

use std::collections::BTreeSet;

use walrus_replication::{AppendFailure, SequenceError, Stored};
use walrus_types::{Epoch, ProducerEpoch, Sequence};

/// What a producer like librdkafka knows about its batches, by the numbers of their first records.
#[derive(Debug)]
pub(crate) struct Pipeline {
    pub(crate) epoch: ProducerEpoch,
    /// The number of the record that has sequence 0 in this epoch.
    pub(crate) base: Sequence,
    /// On the wire, without a response.
    pub(crate) awaited: BTreeSet<Sequence>,
    /// These may be stored, whatever later responses say.
    pub(super) in_doubt: BTreeSet<Sequence>,
    /// Nothing is sent until every batch on the wire has a response.
    pub(super) drains: bool,
    /// Start the next producer epoch after that.
    pub(super) next_epoch: bool,
    /// The newest leader epoch that the producer knows.
    pub(super) leader_epoch: Epoch,
    /// The number of connections so far. Batches store it in their CRC, on which no decision
    /// depends.
    pub(super) connection: u32,
}

impl Pipeline {
    pub(crate) fn new() -> Self {
        Self {
            epoch: ProducerEpoch(0),
            base: Sequence(0),
            awaited: BTreeSet::new(),
            in_doubt: BTreeSet::new(),
            drains: false,
            next_epoch: false,
            leader_epoch: Epoch(0),
            connection: 0,
        }
    }

    pub(super) fn connection_ended(&mut self) {
        self.in_doubt.append(&mut self.awaited);
        self.drains = true;
        self.connection += 1;
    }

    /// `first` is the first batch without an acknowledgement.
    pub(super) fn refused(&mut self, batch: Sequence, first: Sequence, why: &AppendFailure) {
        self.drains = true;
        match why {
            AppendFailure::Sequence(SequenceError::OutOfOrder { .. }) => {
                assert!(batch > first, "a fatal error: the first batch {batch} is out of order");
                self.next_epoch = true;
            }
            AppendFailure::Sequence(_) => panic!("a fatal error: {why}"),
            other if other.stored() == Stored::No => {}
            _ => {
                self.in_doubt.insert(batch);
            }
        }
    }
}
