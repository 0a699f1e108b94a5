//! Requests to the admin API, and the steps of `walrusctl`: plan, confirm, run and wait.

use std::sync::Arc;

use serde::{Serialize, de::DeserializeOwned};
use tokio::time::sleep;
use walrus_admin_api::{
    Code, Kind,
    operation::{CancelRequest, Operation, OperationList, OperationState},
    plan::{Danger, Plan, RunRequest, Wanted},
};
use walrus_admin_client::{Client, ClientError};
use walrus_metadata::Metadata;
use walrus_types::OperationId;

use super::act::{eventually, metadata_where};
use crate::{
    cluster::POLL_EVERY,
    outcome::{Failure, Rule},
    run::Run,
};

/// The name of the real user would make the bytes of a run depend on the real machine.
const ACTOR: &str = "operator@simulation";
/// How often one plan is sent to be run, and how often a change that may be given up is planned.
const ATTEMPTS_MAX: u32 = 8;

/// An operation that the cluster has accepted.
pub(crate) struct Started {
    id: OperationId,
    title: String,
    /// The version of the metadata on which its plan is based.
    planned_at: u64,
}

/// An operation that has ended.
pub(crate) struct Ended {
    /// `Other` if the metadata, which keeps only the newest operations, does not have it any more.
    pub(crate) state: OperationState,
    /// The result in the cluster's words.
    pub(crate) result: String,
    /// The version of the metadata on which its plan was based.
    pub(crate) planned_at: u64,
    /// Metadata from after its end.
    pub(crate) metadata: Arc<Metadata>,
}

/// Each request begins at another node, so that one with an old view cannot answer them all.
fn client(run: &Run) -> Client {
    let usual = run.cluster.admin();
    let mut endpoints = usual.endpoints().to_vec();
    let first = run.world.new_random().index(endpoints.len());
    endpoints.rotate_left(first);
    Client::new(endpoints, usual.answer_max())
}

pub(crate) async fn get<T: Kind + DeserializeOwned>(run: &Run, path: &str) -> Result<T, String> {
    Box::pin(client(run).get(path)).await.map_err(|why| why.to_string())
}

/// Sends a request, and counts a refusal or a lost response.
pub(crate) async fn send<T: Kind + DeserializeOwned>(
    run: &Run,
    path: &str,
    body: &impl Serialize,
) -> Result<T, ClientError> {
    let response = Box::pin(client(run).send(path, body)).await;
    match &response {
        Err(ClientError::Refused { error, .. }) => count_refusal(run, error.code),
        Err(ClientError::NoAnswer { .. }) => run.count("admin requests without a response", 1),
        Ok(_) | Err(ClientError::Unreachable { .. } | ClientError::NotUnderstood { .. }) => {}
    }
    response
}

fn count_refusal(run: &Run, code: Code) {
    run.count(&format!("admin refusals: {}", code.name()), 1);
}

/// Makes a change that must be possible after the faults, and waits until it is done. `None` means
/// that nothing was left to change, or that the cluster has forgotten the result.
pub(crate) async fn carry_out(run: &Run, wanted: &Wanted) -> Result<Option<Ended>, Failure> {
    let Some(started) = start(run, wanted).await? else { return Ok(None) };
    let ended = started.end(run).await?;
    match ended.state {
        OperationState::Done => Ok(Some(ended)),
        OperationState::Other => Ok(None),
        state => {
            let what = format!("`{}` is {}: {}", started.title, state.name(), ended.result);
            Err(Rule::OperationsEnd.broken(what))
        }
    }
}

/// Makes a change that a fault may prevent for good. It has to end if the cluster accepts it.
/// Returns the operation if it is done.
pub(crate) async fn try_out(run: &Run, wanted: &Wanted) -> Result<Option<Ended>, Failure> {
    for _ in 0..ATTEMPTS_MAX {
        match Box::pin(plan_and_run(run, wanted)).await {
            Ok(None) => return Ok(None),
            Ok(Some(started)) => {
                let ended = started.end(run).await?;
                return Ok(Some(ended).filter(|ended| ended.state == OperationState::Done));
            }
            Err(why) => tracing::debug!(%why, "the cluster has not accepted a change"),
        }
        sleep(POLL_EVERY).await;
    }
    Ok(None)
}

/// Plans and runs a change until the cluster accepts it. `None` means that nothing is left to
/// change, which is also the result after an attempt whose response was lost.
pub(crate) async fn start(run: &Run, wanted: &Wanted) -> Result<Option<Started>, Failure> {
    let accepted = format!("`{}` is accepted", wanted.title());
    eventually(run, Rule::OperationsEnd, &accepted, async || plan_and_run(run, wanted).await).await
}

async fn plan_and_run(run: &Run, wanted: &Wanted) -> Result<Option<Started>, String> {
    let plan: Plan = send(run, "/v1/plans", wanted).await.map_err(|why| why.to_string())?;
    if let Some(refusal) = plan.refusals.first() {
        count_refusal(run, refusal.code);
        return Err(refusal.message.clone());
    }
    if !plan.changes {
        return Ok(None);
    }
    let request = run_request(&plan, ACTOR);
    let path = format!("/v1/plans/{}/run", plan.id);
    let mut attempts = 1;
    // A plan that is run again returns the operation that it has started.
    let operation = loop {
        match send::<Operation>(run, &path, &request).await {
            Err(why) if why.is_passing() && attempts < ATTEMPTS_MAX => attempts += 1,
            response => break response.map_err(|why| why.to_string())?,
        }
        sleep(POLL_EVERY).await;
    };
    let title = wanted.title();
    tracing::info!(operation = %operation.id, %title, "the cluster has accepted an operation");
    Ok(Some(Started { id: operation.id, title, planned_at: plan.metadata_version }))
}

/// The request that runs a plan, with the confirmation that its danger needs.
pub(crate) fn run_request(plan: &Plan, actor: &str) -> RunRequest {
    let confirm = if plan.danger >= Danger::Severe { Some(plan.subject.clone()) } else { None };
    RunRequest { actor: actor.to_owned(), reason: String::new(), confirm }
}

/// Fails unless the list shows that the operation has ended, or is forgotten.
pub(crate) fn check_ended(list: &OperationList, id: OperationId) -> Result<(), String> {
    // The id of an operation is the version of the metadata that has started it.
    if list.metadata_version < id.0 {
        return Err("the node does not know the operation yet".to_owned());
    }
    match list.items.iter().find(|operation| operation.id == id) {
        Some(operation) if operation.state == OperationState::Running => {
            Err(format!("{}; blockers: {:?}", operation.now, operation.blockers))
        }
        _ => Ok(()),
    }
}

impl Started {
    /// Cancels the operation, unless it ends first.
    pub(crate) async fn cancel(&self, run: &Run) -> Result<Ended, Failure> {
        let path = format!("/v1/operations/{}/cancel", self.id);
        let request = CancelRequest { actor: ACTOR.to_owned() };
        let attempt = async || match send::<Operation>(run, &path, &request).await {
            Ok(_operation) => Ok(()),
            Err(why) => match why.refusal().map(|error| error.code) {
                Some(Code::Ended | Code::NotFound) => Ok(()),
                _ => Err(why.to_string()),
            },
        };
        let wanted = format!("`{}` is cancelled", self.title);
        eventually(run, Rule::OperationsEnd, &wanted, attempt).await?;
        self.end(run).await
    }

    async fn end(&self, run: &Run) -> Result<Ended, Failure> {
        let attempt = async || {
            let list: OperationList = get(run, "/v1/operations").await?;
            check_ended(&list, self.id)?;
            Ok(list)
        };
        let wanted = format!("`{}` has ended", self.title);
        let list = eventually(run, Rule::OperationsEnd, &wanted, attempt).await?;
        let is_recent = |metadata: &Metadata| metadata.applied() >= list.metadata_version;
        let metadata = metadata_where(run, &wanted, is_recent).await?;
        let operation = self.find(&list);
        let state = operation.map_or(OperationState::Other, |operation| operation.state);
        let result = operation.map(|operation| operation.now.clone()).unwrap_or_default();
        tracing::info!(operation = %self.id, ?state, %result, "an operation has ended");
        run.count(&format!("operations ended: {}", state.name()), 1);
        Ok(Ended { state, result, planned_at: self.planned_at, metadata })
    }

    fn find<'a>(&self, list: &'a OperationList) -> Option<&'a Operation> {
        list.items.iter().find(|operation| operation.id == self.id)
    }
}
