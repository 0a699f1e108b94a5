//! Changes of a Walrus cluster by its admin API.

use std::time::Duration;

use tokio::time::sleep;
use walrus_admin_api::{
    Code, Endpoint,
    bucket::{BucketTask, TaskRequest},
    edit::{Edit, EditRequest, Edited},
    operation::{Operation, OperationState},
    plan::{Danger, Plan, RunRequest, Wanted},
};
use walrus_admin_client::{Client, ClientError, actor};

use crate::error::{Error, Kind};

const POLL_EVERY: Duration = Duration::from_millis(250);
/// Attempts to plan one change.
const PLANS_MAX: u32 = 20;

/// Plans and starts a change, and waits for its end without a timeout. `None`: nothing had to
/// change. Dropping this future does not cancel the operation.
///
/// # Errors
/// The cluster refused the change, or the operation failed.
pub async fn carry_out(
    client: &Client,
    wanted: Wanted,
    reason: &str,
) -> Result<Option<Operation>, Error> {
    Ok(run_plan(client, &wanted, reason).await?.map(|done| done.operation))
}

/// An operation, and the plan that it was started with.
pub(crate) struct PlannedOperation {
    pub(crate) plan: Plan,
    operation: Operation,
}

/// As [`carry_out`], and also returns the plan that was run.
pub(crate) async fn run_plan(
    client: &Client,
    wanted: &Wanted,
    reason: &str,
) -> Result<Option<PlannedOperation>, Error> {
    let Some(PlannedOperation { plan, mut operation }) = start(client, wanted, reason).await?
    else {
        return Ok(None);
    };
    let path = format!("/v1/operations/{}", operation.id);
    while operation.state == OperationState::Running {
        sleep(POLL_EVERY).await;
        operation = repeated(async || client.get(&path).await).await?;
    }
    if operation.state != OperationState::Done {
        let what = format!("{} is {}", describe(wanted, &plan), operation.state.name());
        return Err(Error::failed(what, &operation.now));
    }
    Ok(Some(PlannedOperation { plan, operation }))
}

/// Plans a change and starts it. `None`: nothing has to change.
async fn start(
    client: &Client,
    wanted: &Wanted,
    reason: &str,
) -> Result<Option<PlannedOperation>, Error> {
    let mut plans = 1;
    loop {
        let plan: Plan = repeated(async || client.send("/v1/plans", wanted).await).await?;
        if let Some(refusal) = plan.refusals.first() {
            let what = format!("cannot {}", describe(wanted, &plan));
            return Err(Error::new(Kind::Refused, what, &refusal.message));
        }
        if !plan.changes {
            return Ok(None);
        }
        let confirm = (plan.danger >= Danger::Severe).then(|| plan.subject.clone());
        let request = RunRequest { actor: actor(), reason: reason.to_owned(), confirm };
        let path = format!("/v1/plans/{}/run", plan.id);
        match repeated(async || client.send::<Operation>(&path, &request).await).await {
            Ok(operation) => return Ok(Some(PlannedOperation { plan, operation })),
            // The cluster may have changed since the plan was made.
            Err(why) if plans < PLANS_MAX && is_stale(&why) => plans += 1,
            Err(why) => return Err(why.into()),
        }
    }
}

/// A change in words, for errors: its verb and its subject.
fn describe(wanted: &Wanted, plan: &Plan) -> String {
    format!("{} {}", wanted.verb().replace('_', " "), plan.subject)
}

/// Runs a task of the bucket on the first node that responds, and waits for its end.
///
/// # Errors
/// The task has failed, or the node has.
pub async fn bucket_task(client: &Client, request: &TaskRequest) -> Result<BucketTask, Error> {
    let at = first_running(client).await;
    let mut task: BucketTask = client.send_at(at, "/v1/bucket/tasks", request).await?;
    while !task.ended {
        sleep(POLL_EVERY).await;
        task = client.get_at(at, &format!("/v1/bucket/tasks/{}", task.id)).await?;
    }
    match task.error.take() {
        Some(why) => Err(Error::failed("cannot use the bucket", why.message)),
        None => Ok(task),
    }
}

/// A task exists only on the node that has accepted it, and earlier faults may have removed nodes.
async fn first_running(client: &Client) -> &Endpoint {
    for at in client.endpoints() {
        if client.readiness(at).await.is_ok() {
            return at;
        }
    }
    &client.endpoints()[0]
}

/// Sets a setting of the cluster, or removes it.
pub(crate) async fn set(client: &Client, key: &str, value: Option<&str>) -> Result<(), Error> {
    let values = [(key.to_owned(), value.map(str::to_owned))].into();
    let request = EditRequest { edits: vec![Edit::Settings { node: None, values }] };
    repeated(async || client.send::<Edited>("/v1/edits", &request).await).await?;
    Ok(())
}

/// Releases the pins of a topic's partitions.
pub(crate) async fn unpin(client: &Client, topic: &str) -> Result<(), Error> {
    let edit = Edit::Unpin { topic: topic.to_owned(), partitions: Vec::new() };
    let request = EditRequest { edits: vec![edit] };
    repeated(async || client.send::<Edited>("/v1/edits", &request).await).await?;
    Ok(())
}

/// Whether a new plan may succeed.
fn is_stale(why: &ClientError) -> bool {
    why.refusal().is_some_and(|error| matches!(error.code, Code::Changed | Code::Expired))
}

/// Retries after temporary errors: nodes may be down during a run.
pub(crate) async fn repeated<T>(
    mut ask: impl AsyncFnMut() -> Result<T, ClientError>,
) -> Result<T, ClientError> {
    const TRIES: u32 = 120;
    let mut tried = 1;
    loop {
        match ask().await {
            Err(why) if why.is_passing() && tried < TRIES => {
                tried += 1;
                sleep(POLL_EVERY).await;
            }
            answered => return answered,
        }
    }
}
