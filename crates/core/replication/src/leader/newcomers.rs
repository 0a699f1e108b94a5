//! The first batch of an unknown producer, if its sequence number is not 0.
//!
//! Either the producer's state has expired, and it must be able to continue (KIP-360). Or its earlier
//! batches were refused, for example by the previous leader, and are still to come: once this one
//! is stored, they never can be. The two look the same, so the batch is refused once with an error
//! that producers retry. They retry in order, so if it comes again, nothing is before it.

use std::collections::BTreeMap;

use walrus_types::{
    ProducerEpoch, ProducerId, Sequence, batch::BatchHeader, limits::PRODUCERS_PER_PARTITION_MAX,
};

use super::{AppendRefusal, PartitionLeader};

/// The batch of each unknown producer that was refused last.
#[derive(Debug, Clone, Default)]
pub(super) struct Newcomers(BTreeMap<ProducerId, (ProducerEpoch, Sequence)>);

impl PartitionLeader {
    pub(super) fn check_first_batch(&mut self, batch: &BatchHeader) -> Result<(), AppendRefusal> {
        let id = batch.producer_id;
        let attempt = (batch.producer_epoch, batch.base_sequence);
        let refused = &mut self.newcomers.0;
        if !id.is_some()
            || batch.base_sequence.0 <= 0
            || self.producers.remembered(id).next().is_some()
        {
            refused.remove(&id);
            return Ok(());
        }
        if refused.len() >= PRODUCERS_PER_PARTITION_MAX {
            // Those who still wait are refused once more.
            refused.clear();
        }
        let is_retry = refused.insert(id, attempt) == Some(attempt);
        if is_retry { Ok(()) } else { Err(AppendRefusal::NotFirst) }
    }
}
