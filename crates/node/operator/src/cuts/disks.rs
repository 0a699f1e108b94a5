//! The cuts of a disk that an operator gives up, on the node that had it.
//!
//! Its sealed segments get gaps, as by `walrusctl segment give-up`. Its open segments are sealed
//! without their records when their partitions are loaded.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use tokio::time::sleep;
use tracing::{debug, warn};
use walrus_admin_api::{ApiError, Code, cut::PlannedCut};
use walrus_broker::disks::only_here;
use walrus_metadata::{Feature, SegmentKey};
use walrus_storage::store::Loss;
use walrus_types::{SegmentId, TopicPartition};

use super::{DESCRIBED_MAX, PLAN_READ_MAX, Sketch, describe, lost};
use crate::Operator;

const LOOK_EVERY: Duration = Duration::from_millis(500);

/// The cuts that follow if the failed disks of this node are given up.
pub(crate) async fn planned(operator: &Arc<Operator>) -> Vec<PlannedCut> {
    let metadata = operator.broker.metadata();
    let mut sketches: Vec<Sketch> = Vec::new();
    for segment in lost_segments(operator, Loss::Failed).into_iter().take(DESCRIBED_MAX) {
        let id = segment.partition;
        let Some(topic) = metadata.topic(id.topic) else { continue };
        let sealed =
            topic.partition(id.partition).and_then(|chain| chain.sealed().get(&segment.into()));
        let follows_gap =
            sketches.last().is_some_and(|last| last.id == id && last.to == Some(segment.base));
        let open = operator.broker.replicas.open_at(segment, segment.base, follows_gap).await;
        sketches.push(Sketch {
            id,
            topic: topic.name.to_string(),
            from: segment.base,
            to: sealed.map(|sealed| sealed.end),
            open: open.map_err(|why| why.to_string()),
        });
    }
    describe(operator, &sketches).await
}

/// The segments that only disks of this node had, oldest first in each partition.
fn lost_segments(operator: &Operator, kind: Loss) -> Vec<SegmentId> {
    let broker = &operator.broker;
    let lost = broker.store.lost().into_iter().filter(|(_, loss)| *loss == kind).map(|(id, _)| id);
    only_here(&broker.metadata(), broker.replica_id(), lost)
}

/// Cuts the partitions of disks that were given up, until the node stops.
pub(crate) async fn run(operator: Arc<Operator>) {
    let work = async {
        loop {
            sleep(LOOK_EVERY).await;
            cut_all(&operator).await;
        }
    };
    tokio::select! {
        () = work => {}
        () = operator.broker.draining() => {}
    }
}

async fn cut_all(operator: &Arc<Operator>) {
    let mut by_partition: BTreeMap<TopicPartition, BTreeSet<SegmentKey>> = BTreeMap::new();
    for segment in lost_segments(operator, Loss::GivenUp) {
        by_partition.entry(segment.partition).or_default().insert(segment.into());
    }
    for (partition, keys) in by_partition {
        // Health shows these records as lost for as long as this fails.
        if let Err(why) = cut(operator, partition, &keys).await {
            debug!(%partition, %why, "cannot give up the segments of a lost disk now; will retry");
        }
    }
}

/// Gives up the segments `keys` of one partition.
async fn cut(
    operator: &Arc<Operator>,
    id: TopicPartition,
    keys: &BTreeSet<SegmentKey>,
) -> Result<(), ApiError> {
    let broker = &operator.broker;
    let metadata = broker.metadata();
    let Some((topic, chain)) = broker.topic_by_id(id.topic).zip(metadata.partition(id)) else {
        return Ok(());
    };
    let unavailable = |why: String| ApiError::new(Code::Unavailable, why);
    let has_sealed = keys.iter().any(|key| *key != chain.open().key);
    if has_sealed && metadata.features().allows(Feature::Cuts) {
        let found = lost::find(operator, &metadata, id, |key| keys.contains(&key), PLAN_READ_MAX);
        let give_up = found.await?.give_up;
        let segments = give_up.segments.len();
        if segments > 0 {
            let reason = "an operator has given up the disk that had the only replicas";
            lost::carry_out(operator, give_up, reason.to_owned()).await?;
            warn!(partition = %id, segments, "the segments of a lost disk are given up");
        }
    }
    // Loading the partition seals its open segment. That must not wait for the first client, or a
    // group or a transaction could miss the cut.
    if keys.contains(&chain.open().key) {
        broker
            .partition(&topic, id.partition.0)
            .await
            .map_err(|why| unavailable(why.to_string()))?;
    }
    Ok(())
}
