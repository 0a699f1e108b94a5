//! Starts the task that an operator has requested.

use std::sync::Arc;

use walrus_admin_api::{
    ApiError, Code,
    bucket::{BucketTask, TaskRequest},
};
use walrus_broker::bucket::BucketFailure;
use walrus_metadata::Feature;

use super::{check, fork, replace, restore, skip, verify};
use crate::{
    Operator,
    bucket::tasks::{Failed, Task},
};

pub fn start(operator: &Arc<Operator>, request: TaskRequest) -> Result<BucketTask, ApiError> {
    if !operator.broker.metadata().features().allows(Feature::Bucket) {
        let why = "a bucket needs a finished upgrade: nodes of the previous version do not know it";
        return Err(ApiError::new(Code::OlderNodes, why).hint("walrusctl cluster features"));
    }
    let only_reads = matches!(request, TaskRequest::Restore { only_plan: true, .. });
    if operator.broker.metadata().is_read_only() && !only_reads {
        let why = "this cluster is read-only, and changes nothing in the bucket";
        return Err(ApiError::new(Code::Refused, why).hint("run the command on its source"));
    }
    let task = operator.bucket_tasks.add()?;
    let runs = Arc::clone(operator);
    let shown = task.shown();
    let author = walrus_raft::author().name;
    operator.tasks.spawn("bucket task", async move {
        let work = async {
            let _turn = runs.bucket_tasks.turn.lock().await;
            walrus_raft::on_behalf_of(author, Box::pin(carry_out(&runs, &task, request))).await
        };
        task.end(tokio::select! {
            result = work => result,
            () = runs.broker.draining() => Err(BucketFailure::local("the node stops").into()),
        });
    });
    Ok(shown)
}

async fn carry_out(
    operator: &Arc<Operator>,
    task: &Task,
    request: TaskRequest,
) -> Result<(), Failed> {
    let broker = &operator.broker;
    match request {
        TaskRequest::Add { url } => check::add(operator, task, &url).await,
        TaskRequest::Check { url } => check::check(operator, task, url.as_deref()).await,
        TaskRequest::Verify { all } => verify::run(broker, task, all).await,
        TaskRequest::Restore {
            url,
            cluster,
            at_ms,
            verify,
            take_over,
            hold_ms,
            read_only,
            only_plan,
        } => {
            let at = at_ms;
            let wanted =
                restore::Wanted { cluster, at, verify, take_over, hold_ms, read_only, only_plan };
            restore::run(operator, task, &url, wanted).await
        }
        TaskRequest::Fork { source, name, deleted, at_ms, only_plan } => {
            let wanted = fork::Wanted { source, name, deleted, at: at_ms, only_plan };
            fork::run(operator, task, wanted).await
        }
        TaskRequest::Replace { url, discard, only_plan } => {
            replace::run(operator, task, url.as_deref(), discard, only_plan).await
        }
        TaskRequest::Skip { topic, partition, to } => {
            skip::run(operator, task, &topic, partition, to).await
        }
        TaskRequest::Purge { topic } => fork::purge(broker, task, &topic).await,
    }
}
