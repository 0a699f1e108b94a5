//! The kinds of operations. Each has one file with its plan, its progress and its step, and one arm
//! in each of the two functions that choose a kind.

mod drain;
mod drain_disk;
mod drain_leaders;
mod give_up;
mod move_leader;
mod promote;
mod relieve;
mod remove;
mod rollover;
mod set_voters;
pub(super) mod transfer_raft;
mod undrain;
mod unsafe_seal;
mod unsafe_seal_without;

use walrus_admin_api::{ApiError, plan::Wanted};
use walrus_metadata::{Operation, Steer, Work};
use walrus_types::TimestampMs;

use crate::operations::{
    kind::{Planner, Runner},
    node_change::Facts,
    plan::{Judged, Known, beside, not_finalised, whole},
    progress::Progress,
};

/// The kind that plans a request.
pub(super) fn planner(wanted: &Wanted) -> Box<dyn Planner> {
    match wanted.clone() {
        Wanted::Drain { node } => Box::new(drain::Request { node }),
        Wanted::Undrain { node } => Box::new(undrain::Request { node }),
        Wanted::Remove { node } => Box::new(remove::Request { node }),
        Wanted::Rollover { which, per_minute } => Box::new(rollover::Request { which, per_minute }),
        Wanted::TransferRaft { to } => Box::new(transfer_raft::Request { to }),
        Wanted::UnsafeSeal { topic, partition } => {
            Box::new(unsafe_seal::Request { topic, partition })
        }
        Wanted::UnsafeSealWithout { node } => Box::new(unsafe_seal_without::Request { node }),
        Wanted::GiveUpSegments { topic, partition } => {
            Box::new(give_up::Request { topic, partition, lost: None })
        }
        Wanted::DrainLeaders { node } => Box::new(drain_leaders::Request { node }),
        Wanted::Relieve { node, bytes } => {
            Box::new(relieve::Request { node, bytes, movable_bytes: 0 })
        }
        Wanted::MoveLeader { topic, partition, to } => {
            Box::new(move_leader::Request { topic, partition, to, obstacle: None })
        }
        Wanted::SetVoters { nodes } => Box::new(set_voters::Request { nodes }),
        Wanted::DrainDisk { node, path } => Box::new(drain_disk::Request::new(node, &path)),
        Wanted::Promote { link, topics, quiet_ms } => {
            Box::new(promote::Request { link, topics, quiet_ms, planned: None })
        }
    }
}

/// The kind that carries out the work of an operation.
pub(super) fn runner(work: &Work) -> Box<dyn Runner + '_> {
    match *work {
        Work::Drain(node) => Box::new(drain::Running { node }),
        Work::Undrain(node) => Box::new(undrain::Running { node }),
        Work::Remove { node, storage } => Box::new(remove::Running { node, storage }),
        Work::Rollover(ref rollover) => Box::new(rollover::Running { rollover }),
        Work::TransferRaft { to } => Box::new(transfer_raft::Running { to }),
        Work::UnsafeSeal { partition, epoch, end } => {
            Box::new(unsafe_seal::Running { partition, epoch, end })
        }
        Work::Steer(Steer::UnsafeSealWithout { node, ref seals }) => {
            Box::new(unsafe_seal_without::Running { node, seals })
        }
        Work::Steer(Steer::GiveUp(ref lost)) => {
            Box::new(give_up::Running { partition: lost.partition })
        }
        Work::Steer(Steer::DrainLeaders(node)) => Box::new(drain_leaders::Running { node }),
        Work::Steer(Steer::Relieve { node, bytes_left }) => {
            Box::new(relieve::Running { node, bytes_left })
        }
        Work::Steer(Steer::MoveLeader { partition, to }) => {
            Box::new(move_leader::Running { partition, to })
        }
        Work::Steer(Steer::SetVoters(ref nodes)) => Box::new(set_voters::Running { nodes }),
        Work::Steer(Steer::DrainDisk { node, ref path }) => {
            Box::new(drain_disk::Running { node, path })
        }
        Work::Steer(Steer::Promote { ref link, ref topics }) => {
            Box::new(promote::Running { link, topics })
        }
    }
}

/// Plans a change, and adds what applies to all kinds.
///
/// # Errors
/// The node, topic or partition does not exist.
pub(super) fn judge(known: Known<'_>, planner: &dyn Planner) -> Result<Judged, ApiError> {
    let metadata = known.facts.metadata;
    let mut judged = planner.plan(known)?;
    if let Some(Work::Steer(steer)) = &judged.work
        && !metadata.features().allows(steer.feature())
    {
        // It comes first, because the first refusal is the error of a request to run the plan.
        judged.refusals.insert(0, not_finalised(steer.feature()));
    }
    let voters = whole(planner.voters_after(known.facts));
    judged.impact.voters = voters;
    judged.impact.quorum = voters / 2 + 1;
    Ok(beside(metadata, judged))
}

/// The progress of a running operation at `now`.
pub(super) fn progress(operation: &Operation, facts: Facts<'_>, now: TimestampMs) -> Progress {
    runner(&operation.work).progress(operation, facts, now)
}
