//! The progress of an operation and its next step, in the terms that all kinds share. Pure.

use walrus_admin_api::{ApiError, Code, health::count};
use walrus_metadata::{Operation, Outcome, Target};
use walrus_types::{Epoch, NodeId, Offset, TimestampMs, TopicPartition};

/// Leaders and votes move in seconds. After this time something is in their way.
const USUAL_MS: i64 = 60_000;

/// The progress of an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Progress {
    /// Steps that are done, out of `total`.
    pub done: u64,
    /// Segments, or 1 for an operation of one step.
    pub total: u64,
    /// What the operation waits for, in one sentence.
    pub now: String,
    /// Problems that an operator has to solve.
    pub blockers: Vec<ApiError>,
    pub next: Next,
}

/// The next step of the controller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Next {
    /// None: nodes do the work.
    Wait,
    /// End the operation.
    End(Outcome),
    /// Let the controller drop the replicas of a node, each after the check of one that stays.
    DropReplicas(NodeId),
    /// Remove a node on which no data depends.
    Remove(NodeId),
    /// Make this voter the active controller.
    HandOver(NodeId),
    /// Seal a segment by force.
    SealUnsafe {
        partition: TopicPartition,
        /// The leader epoch of the segment.
        epoch: Epoch,
        /// The end offset that the plan showed.
        end: Offset,
    },
    /// The same for several.
    SealAllUnsafe(Vec<(Target, Offset)>),
    /// Take the step that only this kind of operation has.
    OwnStep,
}

/// The operation ends with this outcome.
pub(super) fn over(total: u64, now: String, outcome: Outcome) -> Progress {
    let done = if outcome == Outcome::Done { total } else { 0 };
    Progress { done, total, now, blockers: Vec::new(), next: Next::End(outcome) }
}

pub(super) fn failed(total: u64, why: String) -> Progress {
    over(total, why.clone(), Outcome::Failed { why })
}

/// `left` segments remain. Segments that were added meanwhile increase the total.
pub(super) fn moving(
    total: u64,
    left: u64,
    now: String,
    blockers: Vec<ApiError>,
    next: Next,
) -> Progress {
    let total = total.max(left);
    Progress { done: total - left, total, now, blockers, next }
}

/// The operation is done when nothing is `left`.
pub(super) fn until_none_left(total: u64, left: u64, what: String, next: Next) -> Progress {
    if left == 0 {
        return over(total, what, Outcome::Done);
    }
    moving(total, left, what, Vec::new(), next)
}

/// Like [`until_none_left`], for work that takes seconds: it reports a blocker when it is late.
pub(super) fn steered(
    operation: &Operation,
    now: TimestampMs,
    left: u64,
    what: String,
    next: Next,
) -> Progress {
    let mut progress = until_none_left(operation.segments, left, what, next);
    if left > 0 {
        progress.blockers.extend(lateness(operation.began_at, now));
    }
    progress
}

/// The blocker of work that takes seconds, if it has been due for too long.
pub(super) fn lateness(due_at: TimestampMs, now: TimestampMs) -> Option<ApiError> {
    if now.0.saturating_sub(due_at.0) <= USUAL_MS {
        return None;
    }
    let error = ApiError::new(Code::Unavailable, "the operation takes longer than it should");
    Some(error.hint("look for nodes that are down, cut off or full: walrusctl cluster health"))
}

/// A number with its noun.
pub(super) fn counted(number: u64, what: &str) -> String {
    count(usize::try_from(number).unwrap_or(usize::MAX), what)
}

#[cfg(test)]
mod tests;
