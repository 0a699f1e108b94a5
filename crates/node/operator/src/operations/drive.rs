//! The controller carries out operations step by step and ends them.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use tokio::time::sleep;
use tracing::{info, warn};
use walrus_admin_api::ApiError;
use walrus_metadata::{Command, EndOperation, Operation, Outcome, Reply};
use walrus_types::{
    Epoch, NodeId, Offset, OperationId, SegmentId, TimestampMs, TopicPartition, UptimeMs,
};

use super::{
    Look,
    ages::Ages,
    kinds::{progress, runner, transfer_raft::may_lead},
    progress::Next,
    refusal::{membership_unchanged, not_begun, not_proposed, unexpected},
    removal,
};
use crate::operator::Operator;

/// The interval of checks while operations run. Each check counts all segments if the metadata has
/// changed.
const TICK: Duration = Duration::from_millis(250);
/// The delay before a transfer of the controller role is requested again.
const REQUEST_AGAIN_MS: u64 = 2_000;

/// The last request for a transfer, by operation.
type Requested = BTreeMap<OperationId, UptimeMs>;

/// Carries out running operations while this node is the controller, until the broker stops.
pub(crate) async fn run(operator: Arc<Operator>) {
    tokio::select! {
        () = drive(&operator) => {}
        () = operator.broker.draining() => {}
    }
}

async fn drive(operator: &Arc<Operator>) {
    let mut views = operator.broker.raft.watch();
    let mut requested = Requested::new();
    let mut ages = Ages::default();
    loop {
        let metadata = Arc::clone(&views.borrow_and_update());
        ages.update(&metadata, operator.broker.clock.uptime());
        let running = metadata.operations().iter().filter(|(_, known)| known.is_running());
        let running: Vec<(OperationId, Arc<Operation>)> =
            running.map(|(id, known)| (*id, Arc::clone(known))).collect();
        requested.retain(|id, _| running.iter().any(|(known, _)| known == id));
        if running.is_empty() {
            match views.changed().await {
                Ok(()) => continue,
                Err(_the_group_stopped) => return,
            }
        }
        if operator.broker.controller.is_controller() {
            for (id, operation) in &running {
                if let Err(why) = carry_on(operator, *id, operation, &ages, &mut requested).await {
                    warn!(operation = %id, %why, "the next step of the operation failed; trying again");
                }
            }
        }
        sleep(TICK).await;
    }
}

async fn carry_on(
    operator: &Arc<Operator>,
    id: OperationId,
    operation: &Operation,
    ages: &Ages,
    requested: &mut Requested,
) -> Result<(), ApiError> {
    let look = Look::take(operator).await?;
    let age_ms = ages.age_ms(id, operator.broker.clock.uptime());
    let time = TimestampMs(operation.began_at.0.saturating_add_unsigned(age_ms));
    let now = progress(operation, look.facts(), time);
    match now.next {
        Next::Wait => Ok(()),
        Next::End(outcome) => end(operator, id, outcome).await,
        Next::DropReplicas(node) => {
            operator.broker.controller.note_removable(node, operator.broker.clock.uptime());
            Ok(())
        }
        Next::Remove(node) => {
            info!(operation = %id, %node, "no data depends on the node any more: removing it");
            removal::remove(operator, node).await
        }
        Next::HandOver(to) => {
            let uptime = operator.broker.clock.uptime();
            let is_due = requested.get(&id).is_none_or(|at| uptime.since(*at) >= REQUEST_AGAIN_MS);
            if is_due {
                requested.insert(id, uptime);
                hand_over(operator, &look, to).await?;
            }
            Ok(())
        }
        Next::SealUnsafe { partition, epoch, end } => {
            seal_unsafe(operator, id, &look, partition, epoch, end).await
        }
        Next::SealAllUnsafe(seals) => {
            let each = seals.into_iter().map(|(target, end)| {
                seal_unsafe(operator, id, &look, target.partition, target.epoch, end)
            });
            join_all(each).await.into_iter().collect()
        }
        Next::OwnStep => {
            let kind = runner(&operation.work);
            let outcome = kind.step(operator, &look).await?;
            match outcome {
                Some(outcome) => end(operator, id, outcome).await,
                None => Ok(()),
            }
        }
    }
}

async fn end(operator: &Operator, id: OperationId, outcome: Outcome) -> Result<(), ApiError> {
    let end = EndOperation { id, outcome: outcome.clone(), at: operator.broker.clock.now() };
    match operator.broker.raft.propose(&Command::EndOperation(end)).await {
        Ok(Reply::Operation(Ok(_))) => {
            info!(operation = %id, ?outcome, "operation ended");
            Ok(())
        }
        // Another controller was faster.
        Ok(Reply::Operation(Err(walrus_metadata::OperationRefusal::Ended { .. }))) => Ok(()),
        Ok(Reply::Operation(Err(refused))) => Err(not_begun(&refused)),
        Ok(other) => Err(unexpected(&other)),
        Err(why) => Err(not_proposed(&why)),
    }
}

async fn hand_over(operator: &Operator, look: &Look, to: NodeId) -> Result<(), ApiError> {
    let member = may_lead(look.facts(), to)?;
    info!(%to, "transferring the controller role");
    let transfer = operator.broker.raft.quorum().transfer(member.id).await;
    transfer.map_err(|why| membership_unchanged(&why))
}

/// Seals only at the offset that the plan showed, because the operator agreed to no other.
async fn seal_unsafe(
    operator: &Arc<Operator>,
    id: OperationId,
    look: &Look,
    partition: TopicPartition,
    epoch: Epoch,
    end: Offset,
) -> Result<(), ApiError> {
    let Some(chain) = look.metadata.partition(partition) else { return Ok(()) };
    let base = chain.open().key.base;
    let segment = SegmentId::original(partition, base, epoch);
    // The segment is being sealed, or a new controller does not know yet that it cannot be.
    let Some(known) = operator.broker.controller.unsafe_plan(segment) else { return Ok(()) };
    let moved_to = if known.end == end {
        warn!(operation = %id, %segment, %end, "sealing a segment by force, as an operator requested: acknowledged records may be lost");
        match operator.broker.controller.seal_unsafe(known).await {
            Ok(()) => None,
            Err(walrus_controller::seal::UnsafeRefusal::Changed { end, .. }) => Some(end),
            // A missing replica has returned: the segment is sealed normally, without loss.
            Err(_not_needed) => None,
        }
    } else {
        Some(known.end)
    };
    match moved_to {
        None => Ok(()),
        Some(now) => {
            let why = format!(
                "the segment would now end at offset {now} instead of {end}: make a new plan with --dry-run"
            );
            self::end(operator, id, Outcome::Failed { why }).await
        }
    }
}
