//! The requests of a task. It looks at a few partitions at a time, so its memory does not grow with
//! the number of objects in the bucket.

use std::collections::BTreeMap;

use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _, future::BoxFuture, stream};
use tokio::sync::Semaphore;
use walrus_backup::{
    footer::Damage,
    manifest::Manifests,
    names::{self, Object, ObjectName},
    object::Summary,
};
use walrus_broker::bucket::{self, BucketFailure};
use walrus_bucket::{Bucket, BucketError, Listed, Part};
use walrus_metadata::{Chain, Metadata};
use walrus_replication::ProducerTable;
use walrus_types::TopicPartition;

use super::tasks::Task;

/// Concurrent parts of a step, and concurrent small requests of each part.
const AT_ONCE: usize = 16;

pub(super) type Work<'a, T> = BoxFuture<'a, Result<T, BucketFailure>>;

/// Runs `work` for each item, and returns the results in order.
pub(super) fn for_all<'a, I: Send + 'a, T: Send + 'a>(
    items: Vec<I>,
    work: impl FnMut(I) -> Work<'a, T> + Send + 'a,
) -> Work<'a, Vec<T>> {
    stream::iter(items).map(work).buffered(AT_ONCE).try_collect().boxed()
}

/// Runs the futures as one step of the task, and returns their results in order.
pub(super) fn each<'a, T: Send + 'a>(
    task: &'a Task,
    step: &str,
    work: Vec<Work<'a, T>>,
) -> Work<'a, Vec<T>> {
    task.step(step, work.len());
    for_all(work, |future| future.inspect(|_| task.advance()).boxed())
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

pub(super) struct Reader {
    pub(super) task: Task,
    pub(super) bucket: Bucket,
    /// For the segments that are read whole.
    turns: Semaphore,
}

impl Reader {
    pub(super) fn new(task: &Task, bucket: &Bucket) -> Self {
        Self { task: task.clone(), bucket: bucket.clone(), turns: Semaphore::new(AT_ONCE) }
    }

    /// The objects that the bucket has for a partition, and the manifests of its chain. Of manifests
    /// only those count as objects that were read and are intact.
    pub(super) async fn partition(
        &self,
        metadata: &Metadata,
        id: TopicPartition,
        chain: &Chain,
    ) -> Result<(BTreeMap<ObjectName, Listed>, Manifests), BucketFailure> {
        let manifests = self.manifests(metadata, id, chain).await?;
        let mut objects = BTreeMap::new();
        for folder in names::folders_of(metadata, id, chain) {
            let all = self.bucket.list(&folder).await?.into_iter();
            objects
                .extend(all.filter_map(|listed| Some((ObjectName::parse(&listed.name)?, listed))));
        }
        objects.retain(|name, _| !name.is_manifest() || manifests.listed(name).is_some());
        Ok((objects, manifests))
    }

    async fn manifests(
        &self,
        metadata: &Metadata,
        id: TopicPartition,
        chain: &Chain,
    ) -> Result<Manifests, BucketFailure> {
        let mut unread: Vec<_> =
            Object::all_in(metadata, id, chain).map(|(_, object)| object.name).collect();
        unread.retain(ObjectName::is_manifest);
        let mut all = Manifests::default();
        while !unread.is_empty() {
            let read = for_all(std::mem::take(&mut unread), |name| {
                let read = bucket::read_manifest(&self.bucket, name);
                read.map(move |result| usable(&self.task, result.map(|listed| (name, listed))))
                    .boxed()
            });
            for (name, listed) in read.await?.into_iter().flatten() {
                unread.extend(all.add(metadata, id, name, &listed));
            }
        }
        Ok(all)
    }

    /// The producer state at the end of a segment.
    pub(super) async fn producers(&self, object: Object) -> Result<ProducerTable, BucketFailure> {
        let footer = bucket::footer(&self.bucket, object).await?;
        match ProducerTable::decode(&footer.state) {
            Ok(table) if table.end() == object.end => Ok(table),
            Ok(_) | Err(_) => {
                Err(BucketFailure::of(&object.name)(Damage("its producer state is invalid")))
            }
        }
    }

    /// Reads the objects whole, and returns those that are damaged or missing. Each one is a part of
    /// the task's step.
    pub(super) async fn damaged(
        &self,
        objects: Vec<Object>,
    ) -> Result<Vec<ObjectName>, BucketFailure> {
        let mut damaged = Vec::new();
        for (object, why) in self.unreadable(objects, true).await? {
            usable::<()>(&self.task, Err(why))?;
            damaged.push(object.name);
        }
        Ok(damaged)
    }

    /// The same with the causes, and with archived and forbidden ones. Without `whole` it finds only
    /// damage at the end of an object.
    pub(super) async fn unreadable(
        &self,
        objects: Vec<Object>,
        whole: bool,
    ) -> Result<Vec<(Object, BucketFailure)>, BucketFailure> {
        let found = for_all(objects, |object| {
            Box::pin(async move {
                let _turn = self.turns.acquire().await;
                let read = if whole {
                    read(&self.bucket, object).await
                } else {
                    touch(&self.bucket, object).await
                };
                self.task.advance();
                match read {
                    Err(why) if why.of_object().is_none() => Err(why),
                    read => Ok(read.err().map(|why| (object, why))),
                }
            })
        });
        Ok(found.await?.into_iter().flatten().collect())
    }

    /// The segments and manifests of a partition that only the bucket has, oldest first.
    pub(super) async fn only_stored(
        &self,
        metadata: &Metadata,
        id: TopicPartition,
        chain: &Chain,
    ) -> Result<Vec<Object>, BucketFailure> {
        let manifests = self.manifests(metadata, id, chain).await?;
        let remote = chain.sealed().iter().filter(|(_, sealed)| sealed.replicas.is_empty());
        let entries =
            remote.filter_map(|(key, sealed)| Object::in_chain(metadata, id, chain, *key, sealed));
        Ok(entries
            .flat_map(|object| manifests.with_listed(object))
            .filter(|object| object.end > chain.log_start())
            .collect())
    }
}

/// Reads as little of an object as shows that the store gives it.
pub(super) async fn touch(bucket: &Bucket, object: Object) -> Result<(), BucketFailure> {
    if object.name.is_manifest() {
        return read(bucket, object).await;
    }
    bucket::footer(bucket, object).await.map(drop)
}

/// Reads an object whole, and compares it with its digest.
pub(super) async fn read(bucket: &Bucket, object: Object) -> Result<(), BucketFailure> {
    if object.name.is_manifest() {
        return bucket::read_manifest(bucket, object.name).await.map(drop);
    }
    let name = object.name.to_string();
    let damage = BucketFailure::of(&object.name);
    if bucket.head(&name).await?.bytes <= object.bytes {
        return Err(damage(Damage("it is too short")));
    }
    let footer = bucket::footer(bucket, object).await?;
    let mut summary = Summary::new(object.name.segment);
    while let chunk = footer.index.chunk_at(summary.bytes())
        && !chunk.is_empty()
    {
        summary.add(&bucket.get(&name, Part::Range(chunk)).await?).map_err(&damage)?;
    }
    summary.index_of(&footer.segment).map(drop).map_err(damage)
}
