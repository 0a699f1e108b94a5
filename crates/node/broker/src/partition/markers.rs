//! Appends transaction markers, unless they are late.
//!
//! A coordinator repeats a marker until it gets an answer, so a copy may arrive after the producer
//! has begun its next transaction. This leader knows the number of every transaction that began
//! while it led. A copy that was sent before that is refused, and the coordinator sends it again if
//! it still needs to.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use walrus_replication::{Acks, AppendFailure, WrittenBy};
use walrus_types::{
    Epoch, Offset, ProducerId,
    marker::{self, Marker, Producer},
};

use super::{Partition, Prepared, Receipt, append::Core};

/// What a coordinator knew when it sent a marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarkerOrigin {
    /// The number of the transaction.
    pub serial: i64,
    /// The leader epoch of the partition.
    pub leader_epoch: Epoch,
}

/// Who wants a marker to be written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MarkerSender {
    Coordinator(MarkerOrigin),
    Operator,
    /// The leader, for the transaction that begins at this offset and that a cut divides.
    Cut(Offset),
}

impl Partition {
    /// Appends a marker; `None` if its transaction has ended here already.
    ///
    /// # Errors
    /// [`AppendFailure::NotLeader`] if it was sent to an earlier leader, [`AppendFailure::Busy`]
    /// while the producer has a transaction that a cut divides.
    pub fn append_marker(
        self: &Arc<Self>,
        producer: Producer,
        marker: Marker,
        sender: MarkerSender,
    ) -> Result<Option<Receipt>, AppendFailure> {
        let clock = self.context.clock;
        let batch = Prepared::own(&marker::build(producer, marker, clock.now()));
        let mut core = self.core.lock();
        let is_due = self.is_due(&mut core, producer.id, sender)?;
        if !is_due {
            return Ok(None);
        }
        let (answer, receipt) = Receipt::single();
        self.append_locked(&mut core, batch, None, Acks::All, answer, clock.uptime());
        Ok(Some(receipt))
    }

    /// Whether [`Partition::append_marker`] would append, for a caller that is the only writer of
    /// the partition.
    ///
    /// # Errors
    /// As [`Partition::append_marker`].
    pub fn is_marker_due(
        &self,
        producer: ProducerId,
        sender: MarkerSender,
    ) -> Result<bool, AppendFailure> {
        self.is_due(&mut self.core.lock(), producer, sender)
    }

    /// The leader also learns here that the transaction of a coordinator's marker is over.
    fn is_due(
        &self,
        core: &mut Core,
        producer: ProducerId,
        sender: MarkerSender,
    ) -> Result<bool, AppendFailure> {
        let divided_at = core.leader.divided_at(producer);
        let MarkerOrigin { serial, leader_epoch } = match sender {
            MarkerSender::Coordinator(origin) => origin,
            MarkerSender::Operator => return Ok(true),
            MarkerSender::Cut(first) => return Ok(divided_at == Some(first)),
        };
        if leader_epoch < self.loaded_in {
            return Err(AppendFailure::NotLeader);
        }
        if divided_at.is_some() {
            return Err(AppendFailure::Busy);
        }
        core.leader.note_marker(producer, serial);
        // A partition becomes a mirror only when it has no open transaction.
        Ok(core.leader.written_by() != WrittenBy::Link
            && !core.leader.is_late_marker(producer, serial))
    }
}
