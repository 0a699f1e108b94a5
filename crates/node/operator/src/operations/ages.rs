//! How long operations have run, by this node's uptime. Pure.
//!
//! The start time of an operation comes from the controller's wall clock. A schedule or a time limit
//! that compared it with another wall clock would be off by the error of either clock.

use std::collections::BTreeMap;

use walrus_metadata::Metadata;
use walrus_types::{OperationId, UptimeMs};

/// When this node first saw each running operation. The metadata limits their number.
#[derive(Debug, Default)]
pub(super) struct Ages {
    first_seen: BTreeMap<OperationId, UptimeMs>,
}

impl Ages {
    /// Notes the operations that have started, and forgets those that have ended.
    pub(super) fn update(&mut self, metadata: &Metadata, now: UptimeMs) {
        let operations = metadata.operations();
        self.first_seen.retain(|id, _| operations.get(id).is_some_and(|known| known.is_running()));
        for (id, operation) in operations {
            if operation.is_running() {
                self.first_seen.entry(*id).or_insert(now);
            }
        }
    }

    /// The time since this node first saw the operation.
    pub(super) fn age_ms(&self, id: OperationId, now: UptimeMs) -> u64 {
        self.first_seen.get(&id).map_or(0, |seen| now.since(*seen))
    }
}
