//! A leader folds the chains of its partitions into manifests, and unfolds their oldest entries for
//! retention. A manifest is written and read back before the metadata gives up what it lists.

use std::{convert::Infallible, sync::Arc};

use futures::{StreamExt as _, stream};
use tokio::time::sleep;
use walrus_backup::{
    manifest::{Manifest, to_unfold},
    names::{Object, ObjectName},
};
use walrus_bucket::Bucket;
use walrus_metadata::{BucketChange, Feature, Refold};
use walrus_types::TopicPartition;

use super::common::{Backup, blocking, record};
use crate::{
    Broker,
    bucket::{BucketFailure, read_manifest},
    controller::monitor,
};

/// The steps of one round, which fit into one command.
const STEPS_MAX: usize = 256;
const AT_ONCE: usize = 8;

enum Step {
    Fold(TopicPartition, Manifest),
    Unfold(TopicPartition, ObjectName),
}

pub(super) async fn run(backup: &Backup<'_>) {
    loop {
        backup.broker.bucket.report("manifests of old segments", &round(backup).await);
        sleep(backup.tick()).await;
    }
}

/// A step that fails does not hold up the others.
async fn round(backup: &Backup<'_>) -> Result<(), BucketFailure> {
    let broker = Arc::clone(backup.broker);
    let steps = blocking(move || Ok::<_, Infallible>(due(&broker))).await?;
    if steps.is_empty() {
        return Ok(());
    }
    let bucket = backup.owned().await?;
    let each = stream::iter(steps).map(|step| prepare(&bucket, step)).buffer_unordered(AT_ONCE);
    let results: Vec<_> = each.boxed().collect().await;
    let ready: Vec<Refold> = results.iter().flatten().cloned().collect();
    let written = ready.iter().filter(|step| matches!(step, Refold::Fold(..))).count();
    backup.broker.bucket.count(|view| view.manifests += written as u64);
    if !ready.is_empty() {
        record(backup.broker, &bucket, BucketChange::Refold(ready)).await?;
    }
    results.into_iter().try_for_each(|result| result.map(drop))
}

fn due(broker: &Broker) -> Vec<Step> {
    let metadata = broker.metadata();
    let mut steps = Vec::new();
    if !metadata.features().allows(Feature::Manifests) {
        return steps;
    }
    for (id, chain) in metadata.led_by(|leader| leader.node == broker.identity.node) {
        let Some(topic) = chain.remote().next().and_then(|_| broker.topic_by_id(id.topic)) else {
            continue;
        };
        let needs_all =
            topic.config.cleanup.compact || monitor::keep(&topic.config).generations.is_some();
        let unfolds =
            to_unfold(chain, needs_all).filter_map(|key| Object::of(&metadata, key.of(id)));
        let unfolds = unfolds.map(|object| Step::Unfold(id, object.name));
        steps.extend(unfolds.take(STEPS_MAX - steps.len()));
        if !needs_all {
            let folds =
                Manifest::due(&metadata, id, chain).map(|manifest| Step::Fold(id, manifest));
            steps.extend(folds.take(STEPS_MAX - steps.len()));
        }
    }
    steps
}

async fn prepare(bucket: &Bucket, step: Step) -> Result<Refold, BucketFailure> {
    match step {
        Step::Unfold(id, name) => Ok(Refold::Unfold(id, read_manifest(bucket, name).await?)),
        Step::Fold(id, Manifest { entry, name, bytes }) => {
            bucket.put(&name.to_string(), vec![bytes.into()]).await?;
            read_manifest(bucket, name).await.map(|_| Refold::Fold(id, entry))
        }
    }
}
