//! Requests of operators to the controller: make a plan, run it. Any node accepts them and forwards
//! them to the controller over the peer port.

use std::{sync::Arc, time::Duration};

use serde::{Deserialize, Serialize};
use tracing::info;
use walrus_admin_api::{
    ApiError, Code,
    plan::{Danger, PLAN_LIVES_MS, Plan, RunRequest, Wanted},
};
use walrus_broker::{
    ask::{self, AskError, Request, Service},
    requests,
    rpc::RequestError,
};
use walrus_host::random;
use walrus_metadata::{
    BeginOperation, Command, EndOperation, Metadata, Outcome, Reply, Work, security::Role,
};
use walrus_types::{NodeId, OperationId, PlanId, TimestampMs};

use crate::{
    Operator,
    cuts::{self, Sketch},
    node_stats::others,
    operations::{
        Look,
        kind::Planner,
        kinds,
        plan::{Judged, Known},
        plans::StoredPlan,
        refusal::{not_begun, not_proposed, unexpected},
    },
};

/// The time limit of the controller's response.
const ANSWER_MAX: Duration = Duration::from_secs(10);

requests! {
    enum Message for Service::Operator {
        Plan(MakePlan) -> Result<PlanResponse, ApiError>,
        Planned(GetPlan) -> Result<PlanResponse, ApiError>,
        Run(RunPlan) -> Result<RunResponse, ApiError>,
    }
}

#[derive(Debug, Serialize, Deserialize)]
struct MakePlan(Wanted);

#[derive(Debug, Serialize, Deserialize)]
struct GetPlan(PlanId);

#[derive(Debug, Serialize, Deserialize)]
struct RunPlan(PlanId, RunRequest);

#[derive(Debug, Serialize, Deserialize)]
struct PlanResponse {
    #[serde(rename = "Plan")]
    plan: Box<Plan>,
}

#[derive(Debug, Serialize, Deserialize)]
struct RunResponse {
    #[serde(rename = "Begun")]
    operation: OperationId,
}

/// Has the controller make a plan.
///
/// # Errors
/// The controller rejects the request, or does not respond.
pub async fn make_plan(operator: &Arc<Operator>, wanted: Wanted) -> Result<Plan, ApiError> {
    Ok(*ask(operator, MakePlan(wanted)).await?.plan)
}

/// A plan that the controller has made.
///
/// # Errors
/// The plan has expired, or the controller does not respond.
pub async fn get_plan(operator: &Arc<Operator>, id: PlanId) -> Result<Plan, ApiError> {
    Ok(*ask(operator, GetPlan(id)).await?.plan)
}

/// Has the controller run a plan. Returns the operation that was started.
///
/// # Errors
/// The controller rejects the request, or does not respond.
pub async fn run_plan(
    operator: &Arc<Operator>,
    id: PlanId,
    request: RunRequest,
) -> Result<OperationId, ApiError> {
    Ok(ask(operator, RunPlan(id, request)).await?.operation)
}

/// Sends a request to the controller, which may be this node.
async fn ask<T, R: Request<Response = Result<T, ApiError>>>(
    operator: &Arc<Operator>,
    request: R,
) -> Result<T, ApiError> {
    operator.need_quorum()?;
    let broker = &operator.broker;
    let response = if broker.controller.is_controller() {
        answer(operator, &ask::encode(request)).await.decode::<R>(broker.identity.node)
    } else {
        ask::controller(broker, request, ANSWER_MAX).await
    };
    response.map_err(|why| not_answered(&why))?
}

fn not_answered(why: &AskError) -> ApiError {
    let (code, hint) = match why {
        AskError::NoController => {
            (Code::Unavailable, "try again in a moment; see walrusctl raft status")
        }
        AskError::Request(RequestError::NotHere(_)) => (Code::Unavailable, "try again"),
        AskError::Request(RequestError::Failed(_)) => {
            (Code::Unknown, "try again: repeating the request is safe")
        }
        AskError::Unreadable(_) => (Code::Unavailable, "check that all nodes run the same version"),
    };
    ApiError::new(code, why.to_string()).hint(hint)
}

/// Handles a request of another node, or of this one. The reply is empty if this version does not
/// know the request.
pub async fn answer(operator: &Arc<Operator>, request: &[u8]) -> ask::Reply {
    match Service::Operator.decode(request) {
        Ok(Message::Plan(request)) => request.reply(&make(operator, request.0.clone()).await),
        Ok(Message::Planned(request)) => request.reply(&kept_plan(operator, request.0)),
        Ok(Message::Run(request)) => {
            let begun = run(operator, request.0, request.1.clone()).await;
            request.reply(&begun.map(|operation| RunResponse { operation }))
        }
        Err(_of_a_later_version) => ask::Reply::empty(),
    }
}

fn need_controller(operator: &Operator) -> Result<(), ApiError> {
    if operator.broker.controller.is_controller() {
        return Ok(());
    }
    let what = format!("{} is not the controller, or not yet", operator.broker.identity.node);
    Err(ApiError::new(Code::Unavailable, what).hint("try again in a moment"))
}

fn kept_plan(operator: &Operator, id: PlanId) -> Result<PlanResponse, ApiError> {
    need_controller(operator)?;
    let kept = operator.operations.plans.lock().of(id, operator.broker.clock.now()).cloned();
    let kept = kept.ok_or_else(|| expired(id))?;
    Ok(PlanResponse { plan: Box::new(kept.plan) })
}

fn expired(id: PlanId) -> ApiError {
    let what = format!("plan {id} does not exist any more: it expired, or the controller changed");
    ApiError::new(Code::Expired, what).hint("make a new plan with --dry-run")
}

/// Plans a change from the current state. Also returns the gaps that it makes.
async fn judge(
    operator: &Arc<Operator>,
    wanted: &Wanted,
) -> Result<(Look, Judged, Vec<Sketch>), ApiError> {
    // Another node may have become the controller without this one knowing it.
    operator.current_metadata().await?;
    let mut planner = kinds::planner(wanted);
    let clients = match planner.clients_at() {
        Some(node) => clients_of(operator, node).await,
        None => None,
    };
    let look = Look::take(operator).await?;
    let gaps = planner.inquire(operator, &look).await?;
    let blocked = &operator.broker.controller.unsafe_plans();
    let known = Known { facts: look.facts(), clients, blocked };
    let mut judged = kinds::judge(known, planner.as_ref())?;
    if let Wanted::Remove { node } = wanted {
        judged.warnings.extend(crate::quarantine::removal_warning(operator, *node));
    }
    Ok((look, judged, gaps))
}

async fn clients_of(operator: &Arc<Operator>, node: NodeId) -> Option<u64> {
    if node == operator.broker.identity.node {
        return Some(operator.broker.metrics.traffic().connections);
    }
    others::gather(operator, others::PATIENCE).await;
    let cached = operator.node_stats.of(node);
    if cached.error.is_some() {
        return None;
    }
    cached.stats.map(|(stats, _)| stats.traffic.connections)
}

async fn make(operator: &Arc<Operator>, wanted: Wanted) -> Result<PlanResponse, ApiError> {
    need_controller(operator)?;
    let (look, mut judged, mut sketches) = judge(operator, &wanted).await?;
    if let Some(work) = &judged.work {
        sketches.extend(cuts::seals::sketches(operator, &look.metadata, work).await);
    }
    let cuts = cuts::describe(operator, &sketches).await;
    // Not warnings: a plan cannot be run after a warning has changed, and positions change all the time.
    judged.effects.extend(walrus_admin_api::cut::sentences(&cuts));
    let id = PlanId::of(random::any());
    let now = operator.broker.clock.now();
    let Judged {
        changes, effects, warnings, refusals, impact, work, segments, only_copies, ..
    } = judged;
    let plan = Plan {
        id,
        subject: wanted.subject(),
        danger: wanted.danger(),
        command: wanted.command_for(id),
        wanted,
        made_by: operator.broker.identity.node,
        metadata_version: look.metadata.applied(),
        at_ms: now,
        expires_at_ms: TimestampMs(now.0.saturating_add_unsigned(PLAN_LIVES_MS)),
        changes,
        effects,
        warnings,
        refusals,
        impact,
        cuts,
    };
    let kept = StoredPlan { plan: plan.clone(), work, segments, only_copies };
    operator.operations.plans.lock().keep(kept, now);
    Ok(PlanResponse { plan: Box::new(plan) })
}

async fn run(
    operator: &Arc<Operator>,
    id: PlanId,
    request: RunRequest,
) -> Result<OperationId, ApiError> {
    need_controller(operator)?;
    let metadata = operator.broker.metadata();
    let begun = metadata.operations().iter().find(|(_, known)| known.plan == id);
    if let Some((operation, _)) = begun {
        return Ok(*operation);
    }
    let kept = operator.operations.plans.lock().of(id, operator.broker.clock.now()).cloned();
    let kept = kept.ok_or_else(|| expired(id))?;
    let RunRequest { actor, reason, confirm } = request;
    confirmed(&kept.plan, confirm.as_deref())?;
    let planner = kinds::planner(&kept.plan.wanted);
    let (work, segments) = still_so(operator, kept).await?;
    let begin = BeginOperation {
        work,
        plan: id,
        actor: actor.clone(),
        reason: reason.clone(),
        segments,
        at: operator.broker.clock.now(),
    };
    let command = Command::BeginOperation(begin);
    let begun = Box::pin(start(operator, planner.as_ref(), &command));
    let operation = walrus_raft::on_behalf_of(actor.clone(), begun).await?;
    info!(%operation, plan = %id, actor, reason, "operation started");
    Ok(operation)
}

/// Starts the work of a kind, and records its operation with `command`.
async fn start(
    operator: &Arc<Operator>,
    planner: &dyn Planner,
    command: &Command,
) -> Result<OperationId, ApiError> {
    // The command is tried on a copy, so that no work starts whose operation would be rejected.
    let metadata = operator.broker.metadata();
    let tried = Metadata::clone(&metadata).apply(metadata.applied() + 1, command);
    operation_of(tried)?;
    planner.begin(operator).await?;
    let reply = operator.broker.raft.propose(command).await;
    operation_of(reply.map_err(|why| not_proposed(&why))?)
}

/// The operation that a command has started or ended.
fn operation_of(reply: Reply) -> Result<OperationId, ApiError> {
    match reply {
        Reply::Operation(result) => result.map_err(|refused| not_begun(&refused)),
        other => Err(unexpected(&other)),
    }
}

fn confirmed(plan: &Plan, given: Option<&str>) -> Result<(), ApiError> {
    if plan.danger < Danger::Severe || given == Some(plan.subject.as_str()) {
        return Ok(());
    }
    let what = format!("the plan to {} {} needs a confirmation", plan.wanted.verb(), plan.subject);
    Err(ApiError::new(Code::NotConfirmed, what).hint(format!("confirm it with {:?}", plan.subject)))
}

/// The work of a plan, if a plan made now would have the same work and no new warning.
async fn still_so(operator: &Arc<Operator>, kept: StoredPlan) -> Result<(Work, u64), ApiError> {
    let StoredPlan { plan, work, segments, only_copies } = kept;
    let (_look, judged, _gaps) = judge(operator, &plan.wanted).await?;
    if let Some(first) = judged.refusals.first() {
        return Err(first.clone());
    }
    let Some(work) = work else {
        let what =
            plan.effects.into_iter().next().unwrap_or_else(|| "there is nothing to do".into());
        return Err(ApiError::new(Code::Changed, what).hint("the plan changes nothing"));
    };
    if !judged.is_covered_by(&work, &plan.warnings, only_copies.as_ref()) {
        let now: Vec<String> = judged.effects.into_iter().chain(judged.warnings).collect();
        let what = format!("the plan would have other effects now: {}", now.join("; "));
        return Err(ApiError::new(Code::Changed, what).hint("make a new plan with --dry-run"));
    }
    Ok((work, segments))
}

/// The role that may cancel an operation.
///
/// # Errors
/// Its kind cannot be cancelled, or there is no metadata quorum.
pub async fn role_to_cancel(operator: &Operator, id: OperationId) -> Result<Role, ApiError> {
    let mut metadata = operator.broker.metadata();
    // Another node may have started the operation a moment ago.
    if metadata.applied() < id.0 {
        metadata = operator.current_metadata().await?;
    }
    let running = metadata.operations().get(&id).filter(|operation| operation.is_running());
    // For any other id the request fails, and its error says why.
    let Some(operation) = running else { return Ok(Role::Operator) };
    let kind = kinds::runner(&operation.work);
    kind.role_to_cancel()
}

/// Cancels an operation.
///
/// # Errors
/// It does not exist or has ended, or its work could not be stopped.
pub async fn cancel(
    operator: &Arc<Operator>,
    id: OperationId,
    actor: String,
) -> Result<(), ApiError> {
    let known = operator.broker.metadata().operations().get(&id).cloned();
    let running = known.filter(|operation| operation.is_running());
    // The work stops first, so that the request can be repeated if that fails.
    if let Some(operation) = &running {
        let kind = kinds::runner(&operation.work);
        kind.stop(operator).await?;
    }
    let outcome = Outcome::Cancelled { by: actor.clone() };
    let end = EndOperation { id, outcome, at: operator.broker.clock.now() };
    let reply = operator.broker.raft.propose(&Command::EndOperation(end)).await;
    if let Err(why) = operation_of(reply.map_err(|why| not_proposed(&why))?) {
        // The controller may have seen that the work has stopped, and ended the operation first.
        let has_just_ended = running.is_some() && why.code == Code::Ended;
        if !has_just_ended || !is_cancelled(operator, id).await? {
            return Err(why);
        }
    }
    info!(operation = %id, actor, "operation cancelled");
    Ok(())
}

async fn is_cancelled(operator: &Operator, id: OperationId) -> Result<bool, ApiError> {
    let metadata = operator.current_metadata().await?;
    let end = metadata.operations().get(&id).and_then(|operation| operation.end.as_ref());
    Ok(end.is_some_and(|end| matches!(end.outcome, Outcome::Cancelled { .. })))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_and_responses_keep_the_bytes_of_released_versions() {
        let id = PlanId::of(0x9c1f);
        let drain = MakePlan(Wanted::Drain { node: NodeId(2) });
        assert_eq!(ask::encode(drain), r#"{"Plan":{"verb":"drain","node":2}}"#);
        assert_eq!(ask::encode(GetPlan(id)), r#"{"Planned":"000000009c1f"}"#);

        let run = RunPlan(id, RunRequest::default());
        let (_done, begun) = run.reply(&Ok(RunResponse { operation: OperationId(7) })).into_parts();
        assert_eq!(ask::encode(run), r#"{"Run":["000000009c1f",{"actor":"","reason":""}]}"#);
        assert_eq!(begun, r#"{"Ok":{"Begun":7}}"#);
    }
}
