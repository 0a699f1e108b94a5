//! The cuts that the bucket causes: a fork, an undelete, and a lost object that is skipped.

use std::fs;

use walrus_admin_api::bucket::{BucketTask, RestoredPartition, TaskRequest};
use walrus_checker::entry::{Entry, Undecided};
use walrus_playbook::witnessed::{Step, Transactor};
use walrus_types::Offset;

use super::{
    scene::{PARTITION, Scene, eventually},
    witness::{Halt, Witness},
};
use crate::{admin::bucket_task, error::Error, plans};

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
    scene.named(end, None, Undecided::Any)?;
    scene.act.took_effect(format!("{} has {end} offsets", scene.fork_name()));
    witness.step(Step::Abort(Transactor::Aborting)).await?;
    witness.step(Step::Follow { fork: scene.fork_name() }).await?;
    witness.write_again().await?;
    witness.step(Step::ReadBack).await
}

/// Forks the topic, and returns the end of the fork.
pub(super) async fn make_fork(scene: &Scene<'_>) -> Result<Offset, Error> {
    let source = scene.topic.clone();
    let forked = Entry::Forked { t: scene.now_us(), topic: scene.fork_name(), source };
    plans::record(&scene.folder, &[forked])?;
    eventually(async || copy_from_bucket(scene, scene.fork_name()).await).await
}

pub(super) async fn undelete(scene: &Scene<'_>, like: Option<&str>) -> Result<(), Halt> {
    scene.create(REPLICAS, scene.configs_of(like).await?).await?;
    let mut witness = Witness::start(scene)?;
    witness.prepare().await?;
    scene.upload().await?;
    // Only a topic that a snapshot in the bucket has can come back.
    eventually(async || {
        let rehearsal = bucket_task(scene.admin, &TaskRequest::Verify { all: false }).await?;
        planned(scene, rehearsal)
    })
    .await?;
    witness.end_transactions().await?;
    witness.go_ahead().await?;
    scene.delete_topics().await?;
    // The node that takes the task may not know of the deletion yet.
    let end = eventually(async || copy_from_bucket(scene, scene.topic.clone()).await).await?;
    scene.named(end, None, Undecided::Any)?;
    scene.act.took_effect(format!("{} came back with {end} offsets", scene.topic));
    witness.go_on().await?;
    witness.step(Step::ReadBack).await
}

/// A fork, or an undelete if the name is that of the topic. Returns the end that the plan names.
async fn copy_from_bucket(scene: &Scene<'_>, name: String) -> Result<Offset, Error> {
    let deleted = name == scene.topic;
    let source = scene.topic.clone();
    let request = TaskRequest::Fork { source, name, deleted, at_ms: None, only_plan: false };
    Ok(planned(scene, bucket_task(scene.admin, &request).await?)?.end)
}

/// What the plan of a task says about the topic.
fn planned(scene: &Scene<'_>, task: BucketTask) -> Result<RestoredPartition, Error> {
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
    scene.create(REPLICAS, tiered.map(|(name, value)| (name.into(), value.into())).into()).await?;
    let mut witness = Witness::start(scene)?;
    witness.prepare().await?;
    scene.roll().await?;
    witness.end_transactions().await?;
    witness.go_ahead().await?;
    // The newest sealed segment stays on the nodes.
    scene.upload().await?;
    eventually(async || {
        let chain = scene.chain().await?;
        if chain.items.first().is_some_and(|first| first.members.is_empty()) {
            return Ok(());
        }
        let what = format!("the first segment of {} stays on the nodes", scene.topic);
        Err(Error::failed(what, format_args!("it is {:?}", chain.items.first())))
    })
    .await?;
    for object in scene.objects(Offset(0)).await? {
        fs::remove_file(&object).map_err(|why| {
            Error::failed(format_args!("cannot delete {}", object.display()), why)
        })?;
    }
    let request = |to| TaskRequest::Skip { topic: scene.topic.clone(), partition: PARTITION, to };
    let plan = eventually(async || bucket_task(scene.admin, &request(None)).await).await?;
    let to =
        plan.skip_to.ok_or_else(|| Error::failed("nothing is skipped", plan.notes.join(" ")))?;
    scene.named(Offset(0), Some(to), Undecided::Named(Vec::new()))?;
    eventually(async || bucket_task(scene.admin, &request(Some(to))).await).await?;
    scene.act.took_effect(format!("{} starts at offset {to}", scene.topic));
    witness.go_on().await?;
    witness.step(Step::ReadBack).await
}
