//! The cuts that the bucket causes: a fork, an undelete, and a lost object that is skipped.

use std::fs;

use walrus_admin_api::bucket::{BucketTask, RestoredPartition, TaskRequest};
use walrus_checker::entry::{Entry, Undecided};
use walrus_playbook::witnessed::{Step, Transactor};
use walrus_types::Offset;

use super::{
    scene::{NONE_UNDECIDED, PARTITION, Scene},
    witness::{Halt, Witness},
};
use crate::{act::retry::eventually, admin::bucket_task, error::Error, plans};

const REPLICAS: u8 = 3;

/// One transaction is open in the fork, and aborted at the source. Another one is committed, and
/// the bucket may lack its marker.
pub(super) async fn fork(scene: &Scene<'_>, like: Option<&str>) -> Result<(), Halt> {
    scene.create(REPLICAS, scene.configs_of(like).await?).await?;
    let mut witness = Witness::start(scene)?;
    witness.write().await?;
    witness.begin_transactions().await?;
    scene.upload().await?;
    witness.step(Step::Commit(Transactor::Committing)).await?;
    let end = make_fork(scene).await?;
    scene.record_cut(end, None, Undecided::Any)?;
    scene.act.took_effect(format!("{} has {end} offsets", scene.fork_name()));
    witness.step(Step::Abort(Transactor::Aborting)).await?;
    witness.step(Step::Follow { fork: scene.fork_name() }).await?;
    witness.write_again().await?;
    witness.read_back().await
}

/// Forks the topic, and returns the end of the fork.
pub(super) async fn make_fork(scene: &Scene<'_>) -> Result<Offset, Error> {
    let source = scene.topic.clone();
    let forked = Entry::Forked { t: scene.now_us(), topic: scene.fork_name(), source };
    plans::record(&scene.folder, &[forked])?;
    copy_from_bucket(scene, &fork_request(scene)).await
}

pub(super) async fn undelete(scene: &Scene<'_>, like: Option<&str>) -> Result<(), Halt> {
    scene.create(REPLICAS, scene.configs_of(like).await?).await?;
    let mut witness = Witness::start(scene)?;
    witness.prepare().await?;
    scene.upload().await?;
    // Only a topic that a snapshot in the bucket has can come back.
    eventually(async || {
        let rehearsal = bucket_task(scene.admin, &TaskRequest::Verify { all: false }).await?;
        planned_partition(scene, rehearsal)
    })
    .await?;
    witness.end_transactions().await?;
    witness.write_at_risk().await?;
    scene.delete_topics().await?;
    let end = copy_from_bucket(scene, &undelete_request(scene)).await?;
    scene.record_cut(end, None, Undecided::Any)?;
    scene.act.took_effect(format!("{} came back with {end} offsets", scene.topic));
    witness.continue_after_cut().await?;
    witness.read_back().await
}

fn fork_request(scene: &Scene<'_>) -> TaskRequest {
    TaskRequest::Fork {
        source: scene.topic.clone(),
        name: scene.fork_name(),
        deleted: false,
        at_ms: None,
        only_plan: false,
    }
}

/// An undelete is a fork of a deleted topic under its own name.
fn undelete_request(scene: &Scene<'_>) -> TaskRequest {
    TaskRequest::Fork {
        source: scene.topic.clone(),
        name: scene.topic.clone(),
        deleted: true,
        at_ms: None,
        only_plan: false,
    }
}

/// Runs a fork or an undelete, and returns the end that its plan names. The task is repeated,
/// because the node that takes it may not know of the deletion yet.
async fn copy_from_bucket(scene: &Scene<'_>, request: &TaskRequest) -> Result<Offset, Error> {
    eventually(async || {
        let task = bucket_task(scene.admin, request).await?;
        Ok(planned_partition(scene, task)?.end)
    })
    .await
}

/// What the plan of a task says about the topic.
fn planned_partition(scene: &Scene<'_>, task: BucketTask) -> Result<RestoredPartition, Error> {
    let mut topics = task.plan.unwrap_or_default().topics.into_iter();
    let topic = topics.find(|topic| topic.name == scene.topic);
    topic.and_then(|mut topic| topic.partitions.pop()).ok_or_else(|| {
        let what = format!("the plan of the bucket lacks {}", scene.topic);
        Error::failed(what, task.notes.join(" "))
    })
}

/// The lost segment has the records of two transactions, whose markers stay.
pub(super) async fn skip(scene: &Scene<'_>) -> Result<(), Halt> {
    let tiered = [("remote.storage.enable", "true"), ("local.retention.ms", "1")];
    let configs = tiered.map(|(name, value)| (name.to_owned(), value.to_owned()));
    scene.create(REPLICAS, configs.into()).await?;
    let mut witness = Witness::start(scene)?;
    witness.prepare().await?;
    scene.roll().await?;
    witness.end_transactions().await?;
    witness.write_at_risk().await?;
    // The newest sealed segment stays on the nodes, so the first one needs a successor.
    scene.upload().await?;
    wait_until_only_in_bucket(scene).await?;
    for object in scene.objects(Offset(0)).await? {
        fs::remove_file(&object).map_err(|why| {
            Error::failed(format_args!("cannot delete {}", object.display()), why)
        })?;
    }
    let request = |to| TaskRequest::Skip { topic: scene.topic.clone(), partition: PARTITION, to };
    // Without an offset the task only says how far it would skip.
    let plan = eventually(async || bucket_task(scene.admin, &request(None)).await).await?;
    let Some(to) = plan.skip_to else {
        return Err(Error::failed("nothing is skipped", plan.notes.join(" ")).into());
    };
    scene.record_cut(Offset(0), Some(to), NONE_UNDECIDED)?;
    eventually(async || bucket_task(scene.admin, &request(Some(to))).await).await?;
    scene.act.took_effect(format!("{} starts at offset {to}", scene.topic));
    witness.continue_after_cut().await?;
    witness.read_back().await
}

/// Waits until the nodes have dropped their replicas of the first segment.
async fn wait_until_only_in_bucket(scene: &Scene<'_>) -> Result<(), Error> {
    eventually(async || {
        let chain = scene.chain().await?;
        let first = chain.items.first();
        if first.is_some_and(|first| first.members.is_empty()) {
            return Ok(());
        }
        let what = format!("the first segment of {} stays on the nodes", scene.topic);
        Err(Error::failed(what, format_args!("it is {first:?}")))
    })
    .await
}
