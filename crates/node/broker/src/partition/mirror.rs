//! What a link does with a partition on its leader.

use std::sync::Arc;

use walrus_metadata::{Chain, Metadata};
use walrus_replication::{AppendFailure, WrittenBy};
use walrus_types::{Offset, planted};

use super::{append::Partition, outcome::Prepared};

/// Who writes the open segment of `chain`.
pub(super) fn written_by(metadata: &Metadata, chain: &Chain) -> WrittenBy {
    match chain.link_cut() {
        Some(cut) => WrittenBy::ClientsAfter { cut, shared_ids: metadata.links().shared_ids },
        None if chain.is_mirror() => WrittenBy::Link,
        None => WrittenBy::Clients,
    }
}

impl Partition {
    pub fn is_mirror(&self) -> bool {
        self.core.lock().leader.written_by() == WrittenBy::Link
    }

    /// Appends a batch of the source that begins at the log's end. The high watermark shows when it
    /// is committed.
    ///
    /// # Errors
    /// [`AppendFailure::Busy`] during a roll, [`AppendFailure::NotLeader`] if the batch is late.
    pub fn copy(self: &Arc<Self>, batch: Prepared) -> Result<(), AppendFailure> {
        let mut core = self.core.lock();
        let now = self.context.clock.uptime();
        self.check_open(&core, now)?;
        core.leader.copy(&batch.header, now)?;
        core.written += batch.bytes.len() as u64;
        let base = batch.header.base_offset;
        self.store(&mut core, batch, base)?;
        self.roll_if_due(&mut core, now);
        Ok(())
    }

    /// The source has confirmed its compaction configs after the mirror had the records before `end`.
    pub fn allow_compaction(&self, end: Offset) {
        self.core.lock().compactable_end = end;
    }

    /// The first offset that compaction leaves alone, because the source may keep those records.
    pub fn compactable_end(&self) -> Offset {
        let core = self.core.lock();
        let is_held =
            core.leader.written_by() == WrittenBy::Link && !planted::is("mirror-compacts-early");
        if is_held { core.compactable_end } else { Offset(i64::MAX) }
    }

    /// The source of a reversed topic has all records before this offset.
    pub fn set_sent_back(&self, end: Offset) {
        self.core.lock().sent_back = end;
    }

    pub fn sent_back(&self) -> Offset {
        self.core.lock().sent_back
    }
}
