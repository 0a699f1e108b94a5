//! Converts operations of the metadata to documents, with their progress.

use walrus_admin_api::operation::{Operation, OperationState};
use walrus_metadata::{Metadata, Operation as Known, Outcome, Work};
use walrus_types::{OperationId, TimestampMs};

use super::{
    kinds::{progress, runner},
    node_change::Facts,
    progress::Progress,
};

/// An operation as a document.
pub fn document(id: OperationId, known: &Known, facts: Facts<'_>, now: TimestampMs) -> Operation {
    let (verb, subject) = named(facts.metadata, &known.work);
    let document = Operation {
        id,
        plan: known.plan,
        verb: verb.to_owned(),
        subject,
        state: OperationState::Running,
        actor: known.actor.clone(),
        reason: known.reason.clone(),
        began_at_ms: known.began_at,
        ended_at_ms: known.end.as_ref().map(|end| end.at),
        done: known.segments,
        total: known.segments,
        left_ms: None,
        now: String::new(),
        blockers: Vec::new(),
    };
    let Some(end) = &known.end else {
        let Progress { done, total, now: waits, blockers, .. } = progress(known, facts, now);
        let left_ms =
            if blockers.is_empty() { left_ms(known.began_at, now, done, total) } else { None };
        return Operation { done, total, left_ms, now: waits, blockers, ..document };
    };
    let (state, came_of_it) = match &end.outcome {
        Outcome::Done => (OperationState::Done, "done".to_owned()),
        Outcome::Cancelled { by } => (OperationState::Cancelled, format!("cancelled by {by}")),
        Outcome::Failed { why } => (OperationState::Failed, why.clone()),
    };
    let done = if state == OperationState::Done { document.total } else { 0 };
    Operation { state, now: came_of_it, done, ..document }
}

/// Running operations and the last finished ones, newest first.
pub fn all(facts: Facts<'_>, now: TimestampMs) -> Vec<Operation> {
    let known = facts.metadata.operations().iter();
    let mut documents: Vec<Operation> =
        known.map(|(id, known)| document(*id, known, facts, now)).collect();
    documents.reverse();
    documents
}

/// The verb and the subject of an operation.
pub fn named(metadata: &Metadata, work: &Work) -> (&'static str, String) {
    let kind = runner(work);
    (kind.verb(), kind.subject(metadata))
}

/// The remaining time at the present rate.
fn left_ms(began: TimestampMs, now: TimestampMs, done: u64, total: u64) -> Option<u64> {
    let since = u64::try_from(now.0.saturating_sub(began.0)).ok()?;
    let left = total.saturating_sub(done);
    since.checked_mul(left)?.checked_div(done)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_left_takes_as_long_as_what_is_done_took() {
        for (began, now, done, total, left) in [
            (0, 1_000, 1, 4, Some(3_000)),
            (0, 1_000, 4, 4, Some(0)),
            (0, 1_000, 0, 4, None),
            (5_000, 1_000, 1, 4, None),
            (0, i64::MAX, 1, u64::MAX, None),
        ] {
            let found = left_ms(TimestampMs(began), TimestampMs(now), done, total);
            assert_eq!(found, left, "{done} of {total} at {now}");
        }
    }
}
