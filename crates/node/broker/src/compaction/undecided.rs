//! Saves the records of transactions that a cut has aborted, before a run removes them.
//!
//! The commit of such a transaction may have been among the lost records. Its abort hides the records
//! from consumers, but is no record of their deletion. Which of these aborts a coordinator has
//! confirmed is not stored, so all of them count.

use bytes::Bytes;
use tracing::warn;
use walrus_host::spawn_blocking;
use walrus_metadata::Chain;
use walrus_replication::Aborted;
use walrus_storage::store::{QuarantineNote, QuarantineReason};
use walrus_types::{SegmentId, batch, planted};

use super::run::RunError;
use crate::{Broker, partition::aborted::is_aborted};

/// The batches wait in memory, so a larger transaction gets several entries.
const ENTRY_BYTES_MAX: usize = 8 << 20;

const NOTE: QuarantineNote =
    QuarantineNote { reason: QuarantineReason::Undecided, is_committed: false };

/// The undecided transactions of one segment.
pub(super) struct Undecided {
    segment: SegmentId,
    transactions: Vec<Aborted>,
    unsaved: Vec<u8>,
}

impl Undecided {
    pub(super) fn among(aborted: &[Aborted], chain: &Chain, segment: SegmentId) -> Self {
        let mut transactions = Vec::new();
        if !chain.cuts().is_empty() && !planted::is("lost-commit-compacted") {
            for transaction in aborted {
                if chain.may_have_lost_outcome(transaction.first, transaction.marker) {
                    transactions.push(*transaction);
                }
            }
        }
        Self { segment, transactions, unsaved: Vec::new() }
    }

    /// Takes the next batches of the segment.
    pub(super) async fn read(&mut self, broker: &Broker, pieces: &[Bytes]) -> Result<(), RunError> {
        if self.transactions.is_empty() {
            return Ok(());
        }
        for piece in pieces {
            for (header, bytes) in batch::batches(piece).flatten() {
                if !header.is_control() && is_aborted(&header, &self.transactions) {
                    self.unsaved.extend_from_slice(bytes);
                }
                if self.unsaved.len() >= ENTRY_BYTES_MAX {
                    self.save(broker).await?;
                }
            }
        }
        Ok(())
    }

    /// Writes the collected batches to the quarantine. The run calls this at the end of each segment,
    /// and must not continue if it fails.
    pub(super) async fn save(&mut self, broker: &Broker) -> Result<(), RunError> {
        if self.unsaved.is_empty() {
            return Ok(());
        }
        let store = broker.store.clone();
        let segment = self.segment;
        let batches = std::mem::take(&mut self.unsaved);
        let saved = spawn_blocking(move || store.quarantine_batches(segment, &batches, NOTE)).await;
        saved.map_err(|_panicked| RunError::Stopped)??;
        warn!(%segment, "records of a transaction that a cut has aborted were put into the quarantine");
        Ok(())
    }
}
