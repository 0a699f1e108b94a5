//! The cuts that make a log from what the bucket has: a fork, an undelete and a restore.

use std::{path::Path, rc::Rc};

use walrus_admin_api::bucket::{BucketTask, TaskRequest};
use walrus_types::Offset;

use super::{
    objects,
    site::{Site, plan_with_bucket, uploaded_to},
    witness::Witness,
};
use crate::{
    node::{DATA, DRIVE_BYTES},
    operator::act::{Act, sleep_ms},
    outcome::{Failure, Rule},
    run::Run,
    scenario::scenes::{Damage, Harm, Keeping, ObjectKind, Script},
};

pub(super) async fn fork(run: &Rc<Run>, act: &Act<'_>, script: &Script) -> Result<(), Failure> {
    let Some(mut witness) = start_shared(run, act, script).await? else { return Ok(()) };
    let site = witness.site.clone();
    let promised = promised(&site).await?;
    let name = format!("{}-fork", site.topic.name);
    let copied = copy(&site, &name).await?;
    let ledger = witness.ledger.forked();
    Box::pin(witness.finish()).await?;
    let Some(task) = copied else {
        act.skip("a fault has taken the plan");
        return Ok(());
    };
    act.took_effect(&[]);
    witness.follow(name, ledger).await?;
    note_plan(&mut witness, &task, &promised)?;
    Box::pin(witness.finish()).await
}

pub(super) async fn undelete(run: &Rc<Run>, act: &Act<'_>, script: &Script) -> Result<(), Failure> {
    let Some(mut witness) = start_shared(run, act, script).await? else { return Ok(()) };
    let site = witness.site.clone();
    site.in_snapshot().await?;
    let promised = promised(&site).await?;
    {
        // A request that a fault delays would delete the topic again after its return.
        let _alone = run.stage.write().await;
        site.delete().await?;
    }
    sleep_ms(witness.random.below(2000)).await;
    let Some(task) = copy(&site, &site.topic.name).await? else {
        act.skip("a fault has taken the plan");
        return witness.end_transactions().await;
    };
    act.took_effect(&[]);
    note_plan(&mut witness, &task, &promised)?;
    Box::pin(witness.finish()).await
}

/// Plays the script on the cluster of the scenario. `None` if that has no bucket.
async fn start_shared(
    run: &Rc<Run>,
    act: &Act<'_>,
    script: &Script,
) -> Result<Option<Box<Witness>>, Failure> {
    if !run.cluster.plan.bucket {
        act.skip("the cluster has no bucket");
        return Ok(None);
    }
    let Some(site) = Site::shared(run, act, script).await? else { return Ok(None) };
    let mut witness = Witness::start(&site, script).await?;
    witness.play(script.steps).await?;
    Box::pin(fill_bucket(&mut witness)).await?;
    Ok(Some(witness))
}

/// Lets the bucket catch up, and takes a few more steps that it may lack.
async fn fill_bucket(witness: &mut Witness) -> Result<(), Failure> {
    let is_compacted = witness.site.topic.is_compacted();
    if is_compacted && !witness.random.one_in(3) {
        witness.compact().await?;
    }
    witness.site.uploaded().await?;
    sleep_ms(witness.random.below(3000)).await;
    let steps = [0, 2, 6][witness.random.index(3)];
    witness.play_calmly(steps).await?;
    witness.commit_offsets().await
}

/// For each partition, the offset up to which the metadata says that the bucket has it.
async fn promised(site: &Site) -> Result<Vec<Offset>, Failure> {
    Ok(site.chains().await?.iter().map(|chain| uploaded_to(chain)).collect())
}

/// Forks the topic, or undeletes it under its own name. `None` means that an attempt has succeeded
/// whose result was lost, so that nobody knows where it has cut.
async fn copy(site: &Site, name: &str) -> Result<Option<BucketTask>, Failure> {
    let request = |only_plan| TaskRequest::Fork {
        source: site.topic.name.clone(),
        name: name.to_owned(),
        deleted: name == site.topic.name,
        at_ms: None,
        only_plan,
    };
    let mut was_sent = false;
    let attempt = async || {
        if was_sent && site.metadata().await?.topic_named(name).is_some() {
            return Ok(None);
        }
        site.task(&request(true)).await?;
        was_sent = true;
        site.task(&request(false)).await.map(Some)
    };
    site.until(&format!("the bucket has given {name}"), attempt).await
}

/// The result of a task counts, because the bucket changes after a plan. Each partition has to begin
/// at 0 and reach its `promised` offset, unless that is 0.
fn note_plan(witness: &mut Witness, task: &BucketTask, promised: &[Offset]) -> Result<(), Failure> {
    let name = witness.site.topic.name.clone();
    let broken = |why: String| Rule::BucketRestores.broken(format!("{name}: {why}"));
    let mut topics = task.plan.iter().flat_map(|plan| &plan.topics);
    // The plan of a fork has the name of its source.
    let topic = topics.find(|topic| name.starts_with(&topic.name));
    let topic = topic.ok_or_else(|| broken(format!("the plan lacks it: {:?}", task.notes)))?;
    for (partition, promised) in (0..).zip(promised) {
        let kept = topic.partitions.iter().find(|kept| kept.partition.0 == partition);
        let kept = kept.ok_or_else(|| broken(format!("the plan lacks partition {partition}")))?;
        if *promised > Offset::ZERO && (kept.start > Offset::ZERO || kept.end < *promised) {
            return Err(broken(format!("the bucket had {promised} offsets, but gives {kept:?}")));
        }
        witness.keeps(partition, &(kept.start.0..kept.end.0));
    }
    witness.excuse(&task.cuts);
    Ok(())
}

pub(super) async fn restore(
    run: &Rc<Run>,
    act: &Act<'_>,
    script: &Script,
    damage: Option<Damage>,
) -> Result<(), Failure> {
    let mut plan = plan_with_bucket(run, script);
    // A restore then has to find the segments and revisions that the snapshot does not know.
    if script.keeping != Keeping::Folded && script.seed.is_multiple_of(2) {
        plan.settings.insert("bucket.snapshot-ms".to_owned(), "600000".to_owned());
    }
    let site = Site::own(run, plan, script).await?;
    let mut witness = Witness::start(&site, script).await?;
    site.in_snapshot().await?;
    if script.keeping == Keeping::Folded {
        // These steps roll the quiet partition too, so they come first.
        witness.play_calmly(script.steps / 10).await?;
        Box::pin(witness.fold()).await?;
        sleep_ms(witness.random.between(1000, 3000)).await;
    } else {
        witness.prepare(script).await?;
        Box::pin(fill_bucket(&mut witness)).await?;
    }
    let mut promised = promised(&site).await?;
    let metadata = site.until("a node serves", async || site.metadata().await).await?;
    let down: Vec<_> = site.cluster.nodes().iter().map(|node| node.cut_power()).collect();
    for node in site.cluster.nodes() {
        node.machine.mount(Path::new(DATA), DRIVE_BYTES);
        node.flags.borrow_mut().push("--await-restore".to_owned());
    }
    if let Some(damage) = damage {
        objects::damage(&site, &metadata, damage, &mut witness.random);
        // Segments and manifests are those of the first partition. A tail costs no sealed segment.
        if matches!(damage.object, ObjectKind::Segment | ObjectKind::Manifest) {
            promised[0] = Offset::ZERO;
        }
    }
    drop(down);
    site.calm().await?;
    // Damaged batches of a segment show only with `--verify`.
    let is_flipped = damage.is_some_and(|damage| damage.harm == Harm::FlippedBit);
    let verify = is_flipped || witness.random.one_in(3);
    let task = Box::pin(restore_from_bucket(&site, verify)).await?;
    let mut topics = task.plan.iter().flat_map(|plan| &plan.topics);
    let lacks_snapshot = damage.is_some_and(|damage| damage.object == ObjectKind::Snapshot);
    if lacks_snapshot && !topics.any(|topic| topic.name == site.topic.name) {
        act.skip("only the damaged snapshot had the topic");
        for node in site.cluster.nodes() {
            node.retire();
        }
        return Ok(());
    }
    act.took_effect(&site.cluster.nodes());
    note_plan(&mut witness, &task, &promised)?;
    witness.ledger.divide_open();
    Box::pin(witness.finish()).await?;
    site.close().await
}

/// No fault hinders this, so neither the plan nor the restore may fail.
async fn restore_from_bucket(site: &Site, verify: bool) -> Result<BucketTask, Failure> {
    let request = |only_plan| TaskRequest::Restore {
        url: format!("s3://{}/{}", site.cluster.bucket_name(), objects::PREFIX),
        cluster: None,
        at_ms: None,
        verify,
        take_over: true,
        hold_ms: 0,
        read_only: false,
        only_plan,
    };
    let failed = |why: String| {
        Rule::BucketRestores
            .broken(format!("cluster {} is not restored: {why}", site.cluster.number))
    };
    site.task(&request(true)).await.map_err(failed)?;
    site.task(&request(false)).await.map_err(failed)
}
