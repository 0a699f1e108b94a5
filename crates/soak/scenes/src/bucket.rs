//! The scenes that copy a topic from the bucket, or lose an object there. The public functions also
//! serve the scenes that only one stage has, such as a restore.

use walrus_admin_api::bucket::{BucketTask, RestoredPartition, TaskRequest};
use walrus_types::Offset;

use crate::{
    chain::Chain,
    stage::{self, Broken, FIRST_PARTITION, Harm, NotYet, Played, Stage},
    witness::{Loss, Witness as _},
};

const PLAN_LOST: Played = Played::Abandoned("a fault has taken the plan");

/// Transactions are open at the fork, and the bucket may lack the markers of others.
pub(crate) async fn fork<S: Stage>(
    stage: &S,
    witness: &mut S::Witness,
) -> Result<Played, S::Error> {
    witness.prepare().await?;
    wait_until_uploaded(stage).await?;
    witness.write_at_risk().await?;
    let promised = promised(stage).await?;
    let name = fork_name(stage.topic());
    let Some(task) = copy(stage, &name).await? else { return Ok(PLAN_LOST) };
    let kept = kept_by(&task, stage.topic(), &promised)?;
    stage.took_effect(format!("{name} has {} offsets", kept[0].end));
    witness.follow(&name).await?;
    witness.accept(Loss::Copy { kept: &kept, cuts: &task.cuts })?;
    witness.resume().await?;
    Ok(Played::ToTheEnd)
}

/// The producers and groups outlive the topic, and continue when it is back.
pub(crate) async fn undelete<S: Stage>(
    stage: &S,
    witness: &mut S::Witness,
) -> Result<Played, S::Error> {
    witness.prepare().await?;
    wait_until_uploaded(stage).await?;
    witness.write_at_risk().await?;
    wait_until_in_snapshot(stage).await?;
    let promised = promised(stage).await?;
    stage.delete_topic().await?;
    witness.pause(2000).await;
    let topic = stage.topic();
    let Some(task) = copy(stage, topic).await? else { return Ok(PLAN_LOST) };
    let kept = kept_by(&task, topic, &promised)?;
    stage.took_effect(format!("{topic} came back with {} offsets", kept[0].end));
    witness.accept(Loss::Copy { kept: &kept, cuts: &task.cuts })?;
    witness.resume().await?;
    Ok(Played::ToTheEnd)
}

/// The plan has to skip exactly to the end of the harmed object.
pub(crate) async fn skipped_object<S: Stage>(
    stage: &S,
    witness: &mut S::Witness,
    harm: Harm,
) -> Result<Played, S::Error> {
    witness.prepare().await?;
    witness.write_at_risk().await?;
    let end = stage.harm_object(harm, witness).await?;
    let topic = stage.topic();
    let skip = async |to| {
        let request = TaskRequest::Skip { topic: topic.to_owned(), partition: FIRST_PARTITION, to };
        stage.task(&request).await
    };
    // Without an offset the task only says how far it would skip.
    let planned = stage.until("a skip is planned", async || skip(None).await).await?;
    if planned.skip_to != Some(end) {
        let why = format!("the plan skips to {:?}: {}", planned.skip_to, planned.notes.join(" "));
        return Err(Broken::Skip { topic: topic.to_owned(), end, why }.into());
    }
    witness.accept(Loss::Start(end))?;
    stage.until("the object is skipped", async || skip(Some(end)).await).await?;
    let has_moved = async || {
        let start = stage.log_start().await?;
        if start == end { Ok(()) } else { Err(NotYet(format!("it starts at {start}"))) }
    };
    stage.until(&format!("it starts at {end}"), has_moved).await?;
    stage.took_effect(format!("{topic} starts at offset {end}"));
    witness.resume().await?;
    Ok(Played::ToTheEnd)
}

#[must_use]
pub fn fork_name(topic: &str) -> String {
    format!("{topic}-fork")
}

/// Waits until the bucket has all sealed segments.
pub async fn wait_until_uploaded<S: Stage>(stage: &S) -> Result<(), S::Error> {
    let attempt = async || {
        for chain in stage.chains().await? {
            let end = chain.uploaded_to();
            if end < chain.open.base {
                return Err(NotYet(format!("the segment at offset {end} waits")));
            }
        }
        Ok(())
    };
    stage.until("it is uploaded", attempt).await
}

/// Waits until a snapshot in the bucket has the topic. Only then can it come back.
pub async fn wait_until_in_snapshot<S: Stage>(stage: &S) -> Result<(), S::Error> {
    let attempt = async || {
        let rehearsal = stage.task(&TaskRequest::Verify { all: false }).await?;
        if partitions_in(&rehearsal, stage.topic()).is_none() {
            return Err(NotYet("a restore would lack it".to_owned()));
        }
        Ok(())
    };
    stage.until("a snapshot has it", attempt).await
}

/// For each partition, the offset up to which the metadata says that the bucket has it.
pub async fn promised<S: Stage>(stage: &S) -> Result<Vec<Offset>, S::Error> {
    Ok(stage::chains(stage).await?.iter().map(Chain::uploaded_to).collect())
}

/// Forks the topic, or undeletes it under its own name. `None` means that an attempt has succeeded
/// whose result was lost, so that nobody knows where it has cut.
pub async fn copy<S: Stage>(stage: &S, name: &str) -> Result<Option<BucketTask>, S::Error> {
    let request = |only_plan| TaskRequest::Fork {
        source: stage.topic().to_owned(),
        name: name.to_owned(),
        deleted: name == stage.topic(),
        at_ms: None,
        only_plan,
    };
    let mut was_sent = false;
    let attempt = async || {
        if was_sent && stage.has_topic(name).await? {
            return Ok(None);
        }
        stage.task(&request(true)).await?;
        was_sent = true;
        stage.task(&request(false)).await.map(Some)
    };
    stage.until(&format!("the bucket has given {name}"), attempt).await
}

/// The offsets that a copy has of each partition. The result of its task counts, because the bucket
/// changes after a plan.
///
/// # Errors
/// A partition does not begin at 0 or does not reach its `promised` offset, unless that is 0.
pub fn kept_by(
    task: &BucketTask,
    topic: &str,
    promised: &[Offset],
) -> Result<Vec<RestoredPartition>, Broken> {
    let broken = |why| Broken::Copy { topic: topic.to_owned(), why };
    let Some(partitions) = partitions_in(task, topic) else {
        return Err(broken(format!("the plan lacks it: {}", task.notes.join(" "))));
    };
    let mut all = Vec::new();
    for (index, promised) in (0..).zip(promised) {
        let Some(kept) = partitions.iter().find(|kept| kept.partition.0 == index) else {
            return Err(broken(format!("the plan lacks partition {index}")));
        };
        if *promised > Offset::ZERO && (kept.start > Offset::ZERO || kept.end < *promised) {
            return Err(broken(format!("the bucket had {promised} offsets, but gives {kept:?}")));
        }
        all.push(kept.clone());
    }
    Ok(all)
}

/// What the plan of a task says about a topic. The plan of a fork has the name of its source.
fn partitions_in<'a>(task: &'a BucketTask, topic: &str) -> Option<&'a [RestoredPartition]> {
    let planned = task.plan.as_ref()?.topics.iter().find(|planned| planned.name == topic)?;
    Some(&planned.partitions)
}
