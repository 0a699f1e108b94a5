//! The controller deletes from the bucket what no restore needs: old snapshots, objects of deleted
//! segments, and tails whose segments were uploaded. It checks its claim before each deletion.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use tokio::time::{Instant, sleep};
use tracing::info;
use walrus_backup::{
    names::{self, Area},
    sweep::{Sweep, Window},
};
use walrus_bucket::{Bucket, Listed};
use walrus_types::{ClusterId, TopicId, planted};

use super::{common::Backup, contents, set_back};
use crate::{
    Broker,
    bucket::{BucketFailure, claims},
};

/// The most that stores delete with one request.
const DELETIONS_MAX: usize = 1_000;
const EVERY_MAX: Duration = Duration::from_secs(3_600);

pub(super) async fn run(backup: &Backup<'_>) {
    let broker = backup.broker;
    let every =
        || Duration::from_millis(broker.settings().config.bucket.window_ms / 8).min(EVERY_MAX);
    // The first sweep comes sooner, so that a controller which often changes sweeps too.
    let mut due = Instant::now() + every() / 8;
    loop {
        sleep(backup.tick()).await;
        let result = match broker.controller.is_controller() {
            true if Instant::now() < due => continue,
            true => async { sweep(broker, &backup.owned().await?).await }.await,
            false => Ok(0),
        };
        broker.bucket.report("deletions in the bucket", &result);
        let has_swept = result.is_ok() && broker.controller.is_controller();
        due = Instant::now() + if has_swept { every() } else { every() / 8 };
    }
}

/// Deletes the objects of these deleted topics now, and returns how many objects were deleted.
///
/// # Errors
/// The store has failed; the next sweep continues if the topics were marked.
pub async fn purge(
    broker: &Arc<Broker>,
    topics: &BTreeSet<TopicId>,
) -> Result<usize, BucketFailure> {
    let bucket = broker.bucket.store()?;
    let me = broker.identity.cluster;
    set_back::check(broker, &bucket).await?;
    check_claim(&bucket, me, me).await?;
    for topic in topics {
        bucket.put(&format!("{}/{topic}", Area::Purged.of(me)), vec!["purged".into()]).await?;
    }
    sweep(broker, &bucket).await
}

/// Whether the bucket keeps nothing of the topic with this id.
///
/// # Errors
/// The bucket has failed.
pub async fn is_purged(broker: &Broker, topic: TopicId) -> Result<bool, BucketFailure> {
    let Some(known) = broker.metadata().bucket().cloned() else { return Ok(false) };
    Ok(contents::purged(&broker.bucket.store()?, &known.folders).await?.contains(&topic))
}

async fn check_claim(
    bucket: &Bucket,
    folder: ClusterId,
    me: ClusterId,
) -> Result<(), BucketFailure> {
    if planted::is("deleted-without-claim") {
        return Ok(());
    }
    claims::check(bucket, folder, me).await.map(drop)
}

async fn sweep(broker: &Broker, bucket: &Bucket) -> Result<usize, BucketFailure> {
    let me = broker.identity.cluster;
    let folders = broker.metadata().bucket().ok_or(BucketFailure::NoBucket)?.folders.clone();
    // The clock of the store.
    bucket.put(&names::alive(me), vec![broker.identity.node.to_string().into()]).await?;
    let now = bucket.head(&names::alive(me)).await?.at;
    let length_ms = i64::try_from(broker.settings().config.bucket.window_ms).unwrap_or(i64::MAX);
    let sweeper = Sweeper {
        broker,
        bucket,
        window: Window { now, length_ms },
        snapshots: contents::snapshots(bucket, me).await?,
        purged: contents::purged(bucket, &folders).await?,
    };
    let mut deleted = 0;
    for folder in folders {
        deleted += sweeper.folder(folder).await?;
    }
    // After the objects: what these snapshots name stays until the next sweep, for an undelete that
    // has just read one of them.
    let written: Vec<_> = sweeper.snapshots.iter().map(|snapshot| snapshot.at).collect();
    let old = sweeper.window.old_snapshots(&written).into_iter();
    sweeper.delete(me, old.map(|index| sweeper.snapshots[index].name.clone()).collect()).await?;
    if deleted > 0 {
        walrus_types::rare::Branch::BucketSwept.reached();
        info!(objects = deleted, "deleted segments from the bucket");
    }
    Ok(deleted)
}

struct Sweeper<'a> {
    broker: &'a Broker,
    bucket: &'a Bucket,
    window: Window,
    /// Of this cluster, oldest first.
    snapshots: Vec<Listed>,
    purged: BTreeSet<TopicId>,
}

impl Sweeper<'_> {
    /// Returns the number of deleted segments.
    async fn folder(&self, folder: ClusterId) -> Result<usize, BucketFailure> {
        let bucket = self.bucket;
        let me = self.broker.identity.cluster;
        let Some(oldest) = self.snapshots.first() else { return Ok(0) };
        // A restore that chose the wrong time can be repeated for one window.
        let is_kept = folder != me
            && self.window.has(super::reclaim::check(self.broker, bucket, folder).await?.at);
        let objects = contents::objects(bucket, folder, self.broker.metadata()).await?;
        let objects =
            objects.map(|(name, object)| (name, if is_kept { self.window.now } else { object.at }));
        let mut sweep = Sweep::new(objects, self.window, oldest.at, &self.purged);
        // Forks may have the rest.
        sweep.keep_of_snapshot(&self.broker.metadata());
        for listed in &self.snapshots {
            if sweep.needs_snapshots() {
                match contents::snapshot(bucket, &listed.name).await {
                    Ok(snapshot) => sweep.keep_of_snapshot(&snapshot),
                    // No restore can use it.
                    Err(BucketFailure::Damaged { .. }) => {}
                    Err(why) => return Err(why),
                }
            }
        }
        let mut deleted = 0;
        while let names = sweep.take(&self.broker.metadata(), DELETIONS_MAX)
            && !names.is_empty()
        {
            deleted += names.len();
            self.delete(folder, names.iter().map(ToString::to_string).collect()).await?;
        }
        if folder == me {
            self.delete(me, self.spent_tails().await?).await?;
        } else if !is_kept {
            for area in [Area::Snapshots, Area::Tails] {
                let all = bucket.list(&area.of(folder)).await?;
                self.delete(folder, all.into_iter().map(|object| object.name).collect()).await?;
            }
        }
        Ok(deleted)
    }

    async fn spent_tails(&self) -> Result<Vec<String>, BucketFailure> {
        let mut spent = Vec::new();
        for tail in self.bucket.list(&Area::Tails.of(self.broker.identity.cluster)).await? {
            let is_needed = match contents::pieces(self.bucket, &tail).await {
                Ok(pieces) => {
                    let metadata = self.broker.metadata();
                    let may_undelete =
                        |topic| self.window.has(tail.at) && !self.purged.contains(&topic);
                    pieces.iter().any(|piece| {
                        let topic = piece.segment.partition.topic;
                        piece.is_needed(&metadata).unwrap_or_else(|| may_undelete(topic))
                    })
                }
                Err(BucketFailure::Damaged { .. }) => self.window.has(tail.at),
                Err(why) => return Err(why),
            };
            if !is_needed {
                spent.push(tail.name);
            }
        }
        Ok(spent)
    }

    async fn delete(&self, folder: ClusterId, names: Vec<String>) -> Result<(), BucketFailure> {
        for some in names.chunks(DELETIONS_MAX) {
            check_claim(self.bucket, folder, self.broker.identity.cluster).await?;
            self.bucket.delete(some.to_vec()).await?;
        }
        Ok(())
    }
}
