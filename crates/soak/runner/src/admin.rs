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
    Ok(planned_and_done(client, &wanted, reason).await?.map(|(_, operation)| operation))
}

/// As [`carry_out`], and also returns the plan that was run.
pub(crate) async fn planned_and_done(
    client: &Client,
    wanted: &Wanted,
    reason: &str,
) -> Result<Option<(Plan, Operation)>, Error> {
    let mut plans = 1;
    let (what, plan, mut operation) = loop {
        let plan: Plan = repeated(async || client.send("/v1/plans", wanted).await).await?;
        let what = format!("{} {}", wanted.verb().replace('_', " "), plan.subject);
        if let Some(first) = plan.refusals.first() {
            return Err(Error::new(Kind::Refused, format_args!("cannot {what}"), &first.message));
        }
        if !plan.changes {
            return Ok(None);
        }
        let confirm = (plan.danger >= Danger::Severe).then(|| plan.subject.clone());
        let request = RunRequest { actor: actor(), reason: reason.to_owned(), confirm };
        let path = format!("/v1/plans/{}/run", plan.id);
        match repeated(async || client.send::<Operation>(&path, &request).await).await {
            // The cluster may have changed since the plan was made.
            Err(why) if plans < PLANS_MAX && is_stale(&why) => plans += 1,
            operation => break (what, plan, operation?),
        }
    };
    let path = format!("/v1/operations/{}", operation.id);
    while operation.state == OperationState::Running {
        sleep(POLL_EVERY).await;
        operation = repeated(async || client.get(&path).await).await?;
    }
    if operation.state == OperationState::Done {
        return Ok(Some((plan, operation)));
    }
    Err(Error::failed(format_args!("{what} is {}", operation.state.name()), &operation.now))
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
