//! What the coordinator of consumer groups knows.

use std::collections::{BTreeMap, VecDeque};

use walrus_groups::{AppendId, Coordinator, Outcome, Waiter, records::Record};

use crate::playbook::PendingRequest;

/// The groups of a node that is their coordinator.
pub(crate) struct Shard {
    pub(super) coordinator: Coordinator,
    /// Appends whose outcome the coordinator does not know yet, by the numbers of their batches.
    pub(super) appends: VecDeque<(AppendId, i32)>,
    pub(super) outcomes: BTreeMap<i32, Outcome>,
    pub(super) waiting: BTreeMap<Waiter, PendingRequest>,
}

/// The state that all groups of a world share.
#[derive(Default)]
pub(crate) struct Offsets {
    /// The partition with the committed offsets. `None` if there are no groups.
    pub(crate) part: Option<usize>,
    /// The records of its batches, by their numbers.
    pub(super) records: BTreeMap<i32, Vec<Record>>,
    pub(super) waiters: u64,
}
