//! Finds out what the bucket has beyond a snapshot, and plans what each partition gets back.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use futures::{FutureExt as _, StreamExt as _, future::BoxFuture, stream};
use walrus_admin_api::{
    Code,
    bucket::{RestorePlan, RestoredPartition, RestoredTopic},
};
use walrus_backup::{
    manifest::Manifests,
    names::{Area, Object, ObjectName},
    object::Footer,
    restore::{Holdings, Plan},
};
use walrus_broker::{
    backup::contents,
    bucket::{BucketFailure, read_end, read_manifest},
};
use walrus_bucket::{Bucket, BucketError, Listed};
use walrus_metadata::{Metadata, Topic};
use walrus_types::{ClusterId, SegmentId, TimestampMs, TopicPartition, time::Utc};

use crate::bucket::tasks::{Failed, Task};

/// Concurrent requests of a task.
pub(super) const AT_ONCE: usize = 16;

/// Runs the futures as one step of the task, and returns their results in order.
pub(super) async fn each<T: Send>(
    task: &Task,
    step: &str,
    work: Vec<BoxFuture<'_, Result<T, BucketFailure>>>,
) -> Result<Vec<T>, BucketFailure> {
    task.step(step, work.len());
    let (mut results, mut all) = (stream::iter(work).buffered(AT_ONCE), Vec::new());
    while let Some(result) = results.next().await {
        all.push(result?);
        task.advance();
    }
    Ok(all)
}

/// `None` with a note for an object that is damaged, or was deleted since it was listed.
pub(super) fn usable<T>(
    task: &Task,
    read: Result<T, BucketFailure>,
) -> Result<Option<T>, BucketFailure> {
    match read {
        Err(
            why @ (BucketFailure::Damaged { .. } | BucketFailure::Store(BucketError::NotFound(_))),
        ) => {
            task.note(format!("Not used: {why}."));
            Ok(None)
        }
        other => other.map(Some),
    }
}

/// The newest intact snapshot up to the time `at` for which `fits` holds, with its time.
pub(super) async fn newest_snapshot(
    task: &Task,
    bucket: &Bucket,
    folder: ClusterId,
    at: Option<TimestampMs>,
    mut fits: impl FnMut(&Metadata) -> bool,
) -> Result<Option<(Arc<Metadata>, TimestampMs)>, Failed> {
    let mut all = contents::snapshots(bucket, folder).await?;
    if let Some((first, at)) = all.first().zip(at).filter(|(first, at)| first.at > *at) {
        let (first, at) = (Utc::from(first.at), Utc::from(at));
        let why = format!("the bucket has cluster {folder} from {first} on, and not at {at}");
        return Err(Failed::new(Code::NotFound, why, "choose a later time"));
    }
    all.retain(|one| at.is_none_or(|at| one.at <= at));
    task.step("reading snapshots", all.len());
    for one in all.iter().rev() {
        let snapshot = usable(task, contents::snapshot(bucket, &one.name).await)?;
        if let Some(snapshot) = snapshot.filter(|it| it.cluster() == Some(folder) && fits(it)) {
            return Ok(Some((Arc::new(snapshot), one.at)));
        }
        task.advance();
    }
    Ok(None)
}

/// Reads the manifests among `objects`, and those that they list. Leaves out damaged ones.
pub(super) async fn manifests(
    task: &Task,
    bucket: &Bucket,
    metadata: &Metadata,
    objects: Vec<(SegmentId, Object)>,
) -> Result<Manifests, BucketFailure> {
    let named = objects.into_iter().map(|(id, object)| (id.partition, object.name));
    let mut unread: Vec<_> = named.filter(|(_, name)| name.is_manifest()).collect();
    let mut all = Manifests::default();
    while !unread.is_empty() {
        let reads = unread
            .iter()
            .map(|(_, name)| read_manifest(bucket, *name).map(|it| usable(task, it)).boxed());
        let read = each(task, "reading manifests", reads.collect()).await?;
        for ((id, name), listed) in std::mem::take(&mut unread).into_iter().zip(read) {
            let inner = listed.map(|listed| all.add(metadata, id, name, &listed));
            unread.extend(inner.into_iter().flatten().map(|name| (id, name)));
        }
    }
    Ok(all)
}

/// What the bucket has of some topics of a snapshot.
pub(super) struct Survey {
    pub(super) bucket: Bucket,
    pub(super) snapshot: Arc<Metadata>,
    pub(super) holdings: Holdings,
    pub(super) tails: Vec<Listed>,
    topics: Vec<Arc<Topic>>,
    snapshot_ms: TimestampMs,
    written: BTreeMap<ObjectName, TimestampMs>,
}

/// A topic with the plans of its partitions.
pub(super) type Planned = (Arc<Topic>, Vec<Plan>);

impl Survey {
    /// Uses the objects that were written up to the time `at`. Leaves out purged topics.
    pub(super) async fn take(
        task: &Task,
        bucket: &Bucket,
        (snapshot, snapshot_ms): (Arc<Metadata>, TimestampMs),
        at: Option<TimestampMs>,
        is_wanted: impl Fn(&Topic) -> bool,
    ) -> Result<Self, BucketFailure> {
        let folders = snapshot.bucket().ok_or(BucketFailure::NoBucket)?.folders.clone();
        let is_in_time = |one: &Listed| at.is_none_or(|at| one.at <= at);
        // First the tails: one is deleted only after its segments can be listed.
        let mut tails =
            bucket.list(&Area::Tails.of(snapshot.cluster().unwrap_or_default())).await?;
        tails.retain(is_in_time);
        let purged = contents::purged(bucket, &folders).await?;
        let topics =
            snapshot.topics().filter(|topic| is_wanted(topic) && !purged.contains(&topic.id));
        let topics: Vec<_> = topics.cloned().collect();
        let (mut holdings, mut written) = (Holdings::default(), BTreeMap::new());
        let read = tails
            .iter()
            .map(|tail| async move { usable(task, contents::pieces(bucket, tail).await) }.boxed());
        for (number, pieces) in
            each(task, "reading tails", read.collect()).await?.iter().enumerate()
        {
            for piece in pieces.iter().flatten() {
                holdings.pieces.entry(piece.segment.partition).or_default().push((number, *piece));
            }
        }
        task.step("listing segments", 0);
        for folder in folders {
            for (name, one) in contents::objects(bucket, folder, Arc::default()).await? {
                // An object that the snapshot records may have been written again later.
                let is_recorded = name.is_manifest() || name.is_recorded_in(&snapshot);
                if is_in_time(&one) || is_recorded {
                    holdings.objects.insert(name, one.bytes);
                    written.insert(name, one.at);
                }
            }
        }
        let ids: BTreeSet<_> = topics.iter().map(|topic| topic.id).collect();
        let recorded = Object::all(&snapshot).filter(|(id, _)| ids.contains(&id.partition.topic));
        holdings.manifests = manifests(task, bucket, &snapshot, recorded.collect()).await?;
        // The footers of its segments replace a manifest that cannot be read.
        holdings
            .objects
            .retain(|name, _| !name.is_manifest() || holdings.manifests.listed(name).is_some());
        let bucket = bucket.clone();
        let mut survey = Self { bucket, snapshot, holdings, tails, topics, snapshot_ms, written };
        survey.describe(task).await?;
        Ok(survey)
    }

    async fn describe(&mut self, task: &Task) -> Result<(), BucketFailure> {
        let mut read = Vec::new();
        for topic in &self.topics {
            for (partition, chain) in topic.partitions() {
                let id = TopicPartition { topic: topic.id, partition: *partition };
                for name in self.holdings.unknown(&self.snapshot, id, chain) {
                    let footer = self.footer(name).map(move |footer| {
                        Ok(usable(task, footer)?.map(|footer| (name, footer.segment)))
                    });
                    read.push(footer.boxed());
                }
            }
        }
        let described =
            each(task, "reading segments that are newer than the snapshot", read).await?;
        self.holdings.described = described.into_iter().flatten().collect();
        Ok(())
    }

    /// The footer of an object that was listed.
    pub(super) async fn footer(&self, name: ObjectName) -> Result<Footer, BucketFailure> {
        let size = self.holdings.objects.get(&name).copied().unwrap_or(0);
        let end = read_end(&self.bucket, &name.to_string(), size).await?;
        Footer::decode(name, &end).map_err(BucketFailure::of(&name))
    }

    /// Later plans do without this object.
    pub(super) fn discard(&mut self, name: &ObjectName) {
        self.holdings.objects.remove(name);
        self.holdings.described.remove(name);
    }

    pub(super) fn plan(&self) -> Vec<Planned> {
        let of_topic = |topic: &Arc<Topic>| {
            let plans = topic.partitions().iter().map(|(partition, chain)| {
                let id = TopicPartition { topic: topic.id, partition: *partition };
                self.holdings.plan(&self.snapshot, id, chain)
            });
            (Arc::clone(topic), plans.collect())
        };
        self.topics.iter().map(of_topic).collect()
    }

    pub(super) fn shown(&self, planned: &[Planned]) -> RestorePlan {
        let of_partition = |plan: &Plan| {
            let was = self.snapshot.partition(plan.id).map_or(plan.log_start, |it| it.log_start());
            let of_tail = plan.tail.last().map(|(number, _)| self.tails[*number].at);
            let of_sealed =
                plan.sealed.last().and_then(|(name, _)| self.written.get(name).copied());
            RestoredPartition {
                partition: plan.id.partition,
                start: plan.log_start,
                end: plan.end,
                missing: plan.log_start.since(was) + plan.seen.0.since(plan.end),
                until_ms: of_tail.or(of_sealed),
            }
        };
        let bytes = |plan: &Plan| {
            let sealed = plan.sealed.iter().map(|(_, one)| one.bytes);
            sealed.chain(plan.tail.iter().map(|(_, piece)| piece.bytes)).sum::<u64>()
        };
        let of_topic = |(topic, plans): &Planned| RestoredTopic {
            name: topic.name.to_string(),
            bytes: plans.iter().map(bytes).sum(),
            partitions: plans.iter().map(of_partition).collect(),
        };
        RestorePlan {
            cluster: self.snapshot.cluster().unwrap_or_default().to_string(),
            snapshot_ms: self.snapshot_ms,
            users: self.snapshot.security().users().len() as u64,
            topics: planned.iter().map(of_topic).collect(),
        }
    }
}
