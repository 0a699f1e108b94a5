//! All nodes are lost, and empty ones are restored from the bucket.

use std::{path::Path, rc::Rc};

use walrus_admin_api::bucket::{BucketTask, TaskRequest};
use walrus_scenes::bucket;
use walrus_types::Offset;

use super::{
    objects,
    shared::{Simulated, note_copy, prepare_upload, write_after_upload},
    site::{Site, plan_with_bucket},
    witness::Witness,
};
use crate::{
    node::{DATA, DRIVE_BYTES},
    operator::act::{Act, sleep_ms},
    outcome::{Failure, Rule},
    run::Run,
    scenario::scenes::{Damage, Harm, Keeping, ObjectKind, Script},
};

pub(super) async fn play(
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
    let stage = Simulated { site: &site, act };
    bucket::wait_until_in_snapshot(&stage).await?;
    if script.keeping == Keeping::Folded {
        // These steps roll the quiet partition too, so they come first.
        witness.play_calmly(script.steps / 10).await?;
        Box::pin(witness.fold()).await?;
        sleep_ms(witness.random.between(1000, 3000)).await;
    } else {
        witness.prepare(script).await?;
        prepare_upload(&mut witness).await?;
        bucket::wait_until_uploaded(&stage).await?;
        Box::pin(write_after_upload(&mut witness)).await?;
    }
    let mut promised = bucket::promised(&stage).await?;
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
    let kept = bucket::kept_by(&task, &site.topic.name, &promised)?;
    note_copy(&mut witness, &kept, &task.cuts);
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
