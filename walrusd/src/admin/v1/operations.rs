//! Plans, and the long-running operations that carry them out.

use std::{str::FromStr, sync::Arc};

use axum::{
    Extension,
    extract::{Path, rejection::PathRejection},
    http::Uri,
};
use walrus_admin_api::{
    ApiError, Code,
    operation::{CancelRequest, Operation, OperationList},
    plan::{Permission, Plan, RunRequest, Wanted},
};
use walrus_metadata::security::Role;
use walrus_operator::{
    Operator,
    operations::{
        Look, documents,
        requests::{self, get_plan, make_plan, role_to_cancel, run_plan},
    },
};
use walrus_types::{OperationId, PlanId};

use super::answer::{Answer, Live, Reply, Sent, parameters};
use crate::admin::caller::Who;
/// A path parameter.
type Named = Result<Path<String>, PathRejection>;

fn id<T: FromStr<Err: std::fmt::Display>>(named: Named) -> Result<T, ApiError> {
    let Path(named) = named.map_err(|why| ApiError::new(Code::BadRequest, why.body_text()))?;
    named.parse().map_err(|why| ApiError::new(Code::BadRequest, format!("{why}")))
}

pub(super) async fn plan(
    Live(operator): Live,
    Extension(who): Extension<Who>,
    Sent(wanted): Sent<Wanted>,
) -> Answer<Plan> {
    if wanted.permission() == Permission::AdminPlansAndRuns {
        who.need(Role::Admin)?;
    }
    Ok(Reply(make_plan(&operator, wanted).await?))
}

pub(super) async fn planned(Live(operator): Live, named: Named, uri: Uri) -> Answer<Plan> {
    parameters(&uri, &[])?;
    let id: PlanId = id(named)?;
    Ok(Reply(get_plan(&operator, id).await?))
}

pub(super) async fn run(
    Live(operator): Live,
    named: Named,
    Extension(who): Extension<Who>,
    Sent(request): Sent<RunRequest>,
) -> Answer<Operation> {
    let id: PlanId = id(named)?;
    if !who.is_admin() {
        let plan = get_plan(&operator, id).await?;
        if plan.wanted.permission() != Permission::OperatorRuns {
            who.need(Role::Admin)?;
        }
    }
    let request = RunRequest { actor: who.actor(request.actor), ..request };
    let operation = run_plan(&operator, id, request).await?;
    // This node may not have applied the entry that starts the operation yet.
    let mut views = operator.broker.raft.watch();
    let has_it = views.wait_for(|view| view.applied() >= operation.0).await;
    has_it.map_err(|_stopped| {
        ApiError::new(Code::Stopping, "the node is stopping").hint("use another node")
    })?;
    Ok(Reply(look(&operator, operation).await?))
}

pub(super) async fn list(Live(operator): Live, uri: Uri) -> Answer<OperationList> {
    parameters(&uri, &[])?;
    let look = Look::take(&operator).await?;
    let items = documents::all(look.facts(), operator.broker.clock.now());
    Ok(Reply(OperationList { metadata_version: look.metadata.applied(), items }))
}

pub(super) async fn one(Live(operator): Live, named: Named, uri: Uri) -> Answer<Operation> {
    parameters(&uri, &[])?;
    Ok(Reply(look(&operator, id(named)?).await?))
}

async fn look(operator: &Arc<Operator>, id: OperationId) -> Result<Operation, ApiError> {
    let look = Look::take(operator).await?;
    let known = look.metadata.operations().get(&id).ok_or_else(|| {
        let what = format!("there is no operation {id}, or it ended too long ago");
        ApiError::new(Code::NotFound, what).hint("walrusctl op list")
    })?;
    Ok(documents::document(id, known, look.facts(), operator.broker.clock.now()))
}

pub(super) async fn cancel(
    Live(operator): Live,
    named: Named,
    Extension(who): Extension<Who>,
    Sent(request): Sent<CancelRequest>,
) -> Answer<Operation> {
    let id = id(named)?;
    who.need(role_to_cancel(&operator, id).await?)?;
    requests::cancel(&operator, id, who.actor(request.actor)).await?;
    Ok(Reply(look(&operator, id).await?))
}
