//! The events of a playbook.

use walrus_groups::Answer;

use crate::playbook::PendingRequest;

/// An event of a playbook.
#[derive(Debug, Clone)]
pub(crate) enum PlaybookEvent {
    /// A fault begins.
    Begins(usize),
    /// Restarts nodes, each one after the cluster has recovered from the last.
    Restarts(Vec<usize>),
    /// Resets the connections of nodes repeatedly.
    Resets { nodes: Vec<usize>, every: u64, until: u64 },
    /// Rolls partitions, one after another.
    Rolls { part: usize, left: usize, every: u64 },
    /// A draining node gives away its partitions.
    Leaves(usize),
    /// The drain of a node ends.
    Stays(usize),
    /// A member of a consumer group acts.
    Member(usize),
    /// A member of a consumer group receives a response.
    Answered(Box<(PendingRequest, Answer)>),
    /// The group coordinator learns the outcome of its appends.
    Settles(usize),
}
