//! Finds out what the bucket has beyond a snapshot, and plans what each partition gets back.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use futures::FutureExt as _;
use walrus_admin_api::{
    Code,
    bucket::{RestorePlan, RestoredPartition, RestoredTopic},
};
use walrus_backup::{
    names::{Area, Object, ObjectName},
    object::Footer,
    restore::{Holdings, Plan},
    tail::Piece,
};
use walrus_broker::{
    backup::contents,
    bucket::{BucketFailure, read_end},
};
use walrus_bucket::{Bucket, Listed};
use walrus_metadata::{Archived, Metadata, Partition as Chain, Topic};
use walrus_types::{ClusterId, TimestampMs, TopicPartition, time::Utc};

use super::reader::{Reader, each, for_all, usable};
use crate::bucket::tasks::{Failed, Task};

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

/// What a restore of a cluster would bring back now. Writes nothing.
///
/// # Errors
/// The store has failed, or has no snapshot of it.
pub async fn rehearse(
    task: &Task,
    bucket: &Bucket,
    cluster: ClusterId,
) -> Result<RestorePlan, Failed> {
    let snapshot =
        newest_snapshot(task, bucket, cluster, None, |_| true).await?.ok_or_else(|| {
            Failed::new(
                Code::Refused,
                "the bucket has no intact snapshot",
                "walrusctl bucket status",
            )
        })?;
    Ok(Survey::take(task, bucket, snapshot, Terms::default(), |_| true).await?.shown())
}

/// Which objects a plan may use.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Terms {
    /// Only those that were written up to this time.
    pub(super) at: Option<TimestampMs>,
    /// Only segments that were read whole and have their digests.
    pub(super) verified: bool,
    pub(super) without_tails: bool,
}

impl Terms {
    fn is_in_time(self, one: &Listed) -> bool {
        self.at.is_none_or(|at| one.at <= at)
    }
}

/// What the bucket has of some topics of a snapshot.
pub(super) struct Survey {
    pub(super) reader: Reader,
    pub(super) snapshot: Arc<Metadata>,
    pub(super) tails: Vec<Listed>,
    snapshot_ms: TimestampMs,
    terms: Terms,
    topics: Vec<Arc<Topic>>,
    /// Each with the number of its tail.
    pieces: BTreeMap<TopicPartition, Vec<(usize, Piece)>>,
    /// Each with the time at which its last object was written.
    plans: BTreeMap<TopicPartition, (Plan, Option<TimestampMs>)>,
}

/// A topic with the plans of its partitions.
pub(super) type Planned<'a> = (&'a Topic, Vec<&'a Plan>);

impl Survey {
    /// Leaves out purged topics.
    pub(super) async fn take(
        task: &Task,
        bucket: &Bucket,
        (snapshot, snapshot_ms): (Arc<Metadata>, TimestampMs),
        terms: Terms,
        is_wanted: impl Fn(&Topic) -> bool,
    ) -> Result<Self, BucketFailure> {
        let folders = &snapshot.bucket().ok_or(BucketFailure::NoBucket)?.folders;
        // First the tails: one is deleted only after its segments can be listed.
        let mut tails =
            bucket.list(&Area::Tails.of(snapshot.cluster().unwrap_or_default())).await?;
        tails.retain(|tail| terms.is_in_time(tail) && !terms.without_tails);
        let purged = contents::purged(bucket, folders).await?;
        let topics =
            snapshot.topics().filter(|topic| is_wanted(topic) && !purged.contains(&topic.id));
        let topics: Vec<_> = topics.cloned().collect();
        let read = tails
            .iter()
            .map(|tail| async move { usable(task, contents::pieces(bucket, tail).await) }.boxed());
        let mut pieces: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (number, of_tail) in
            each(task, "reading tails", read.collect()).await?.iter().enumerate()
        {
            for piece in of_tail.iter().flatten() {
                pieces.entry(piece.segment.partition).or_default().push((number, *piece));
            }
        }
        let ids = topics.iter().flat_map(|topic| partitions_of(topic)).collect();
        let (reader, plans) = (Reader::new(task, bucket), BTreeMap::new());
        let mut survey =
            Self { reader, snapshot, tails, snapshot_ms, terms, topics, pieces, plans };
        survey.plan_all(ids).await?;
        Ok(survey)
    }

    /// Plans the partitions of these pieces again, without them.
    pub(super) async fn discard(
        &mut self,
        damaged: &[(usize, Piece)],
    ) -> Result<(), BucketFailure> {
        for pieces in self.pieces.values_mut() {
            pieces.retain(|piece| !damaged.contains(piece));
        }
        self.plan_all(damaged.iter().map(|(_, piece)| piece.segment.partition).collect()).await
    }

    fn chain(&self, id: TopicPartition) -> &Chain {
        self.snapshot.partition(id).expect("only partitions of the snapshot are planned")
    }

    async fn plan_all(&mut self, ids: BTreeSet<TopicPartition>) -> Result<(), BucketFailure> {
        let step = if self.terms.verified {
            "comparing segments with their digests"
        } else {
            "listing segments"
        };
        self.reader.task.step(step, ids.iter().map(|id| self.chain(*id).segments()).sum());
        let plans = for_all(Vec::from_iter(ids), |id| self.plan(id).boxed()).await?;
        self.plans.extend(plans.into_iter().map(|one| (one.0.id, one)));
        Ok(())
    }

    async fn plan(&self, id: TopicPartition) -> Result<(Plan, Option<TimestampMs>), BucketFailure> {
        let (snapshot, chain) = (&*self.snapshot, self.chain(id));
        let (mut listed, manifests) = self.reader.partition(snapshot, id, chain).await?;
        // An object that the snapshot records may have been written again later.
        listed.retain(|name, one| {
            self.terms.is_in_time(one) || name.is_manifest() || name.is_recorded_in(snapshot)
        });
        let mut holdings = Holdings {
            objects: listed.iter().map(|(name, one)| (*name, one.bytes)).collect(),
            manifests,
            described: BTreeMap::new(),
            pieces: [(id, self.pieces.get(&id).cloned().unwrap_or_default())].into(),
        };
        // The footers of its segments also replace a manifest that cannot be read.
        let unknown = holdings.unknown(snapshot, id, chain);
        let described = for_all(unknown, |name| self.describe(name, &listed[&name]).boxed());
        holdings.described = described.await?.into_iter().flatten().collect();
        let read =
            if self.terms.verified { self.discard_damaged(id, &mut holdings).await? } else { 0 };
        self.reader.task.advance_by(chain.segments().saturating_sub(read));
        let mut plan = holdings.plan(snapshot, id, chain);
        plan.sealed.shrink_to_fit();
        let written = plan.sealed.last().map(|(name, _)| listed[name].at);
        Ok((plan, written))
    }

    async fn describe(
        &self,
        name: ObjectName,
        object: &Listed,
    ) -> Result<Option<(ObjectName, Archived)>, BucketFailure> {
        let end = read_end(&self.reader.bucket, &object.name, object.bytes).await;
        let footer =
            end.and_then(|end| Footer::decode(name, &end).map_err(BucketFailure::of(&name)));
        usable(&self.reader.task, footer.map(|footer| (name, footer.segment)))
    }

    /// Without a damaged segment the plan may take others, which are then read too. Returns how many
    /// were read.
    async fn discard_damaged(
        &self,
        id: TopicPartition,
        holdings: &mut Holdings,
    ) -> Result<usize, BucketFailure> {
        let mut read = BTreeSet::new();
        loop {
            let mut unread = Vec::new();
            for (name, Archived { end, bytes, .. }) in
                holdings.plan(&self.snapshot, id, self.chain(id)).sealed
            {
                let all = holdings.manifests.with_listed(Object { name, end, bytes });
                unread.extend(all.filter(|it| !it.name.is_manifest() && read.insert(it.name)));
            }
            if unread.is_empty() {
                return Ok(read.len());
            }
            for name in self.reader.damaged(unread).await? {
                holdings.objects.remove(&name);
                holdings.described.remove(&name);
            }
        }
    }

    pub(super) fn planned(&self) -> Vec<Planned<'_>> {
        let plans = |topic| partitions_of(topic).map(|id| &self.plans[&id].0).collect();
        self.topics.iter().map(|topic| (&**topic, plans(topic))).collect()
    }

    pub(super) fn shown(&self) -> RestorePlan {
        let of_partition = |plan: &Plan| {
            let was = self.chain(plan.id).log_start();
            let of_tail = plan.tail.last().map(|(number, _)| self.tails[*number].at);
            RestoredPartition {
                partition: plan.id.partition,
                start: plan.log_start,
                end: plan.end,
                missing: plan.log_start.since(was) + plan.seen.0.since(plan.end),
                until_ms: of_tail.or(self.plans[&plan.id].1),
            }
        };
        let bytes = |plan: &Plan| {
            let sealed = plan.sealed.iter().map(|(_, one)| one.bytes);
            sealed.chain(plan.tail.iter().map(|(_, piece)| piece.bytes)).sum::<u64>()
        };
        let of_topic = |(topic, plans): Planned<'_>| RestoredTopic {
            name: topic.name.to_string(),
            bytes: plans.iter().copied().map(bytes).sum(),
            partitions: plans.into_iter().map(of_partition).collect(),
        };
        RestorePlan {
            cluster: self.snapshot.cluster().unwrap_or_default().to_string(),
            snapshot_ms: self.snapshot_ms,
            users: self.snapshot.security().users().len() as u64,
            topics: self.planned().into_iter().map(of_topic).collect(),
        }
    }
}

fn partitions_of(topic: &Topic) -> impl Iterator<Item = TopicPartition> {
    topic
        .partitions()
        .iter()
        .map(|(index, _)| TopicPartition { topic: topic.id, partition: *index })
}
