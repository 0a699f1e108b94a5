//! Finds out what the bucket has beyond a snapshot, and plans what each partition gets back.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use futures::FutureExt as _;
use tokio::sync::Semaphore;
use walrus_admin_api::{
    Code,
    bucket::{RestorePlan, RestoredPartition, RestoredTopic},
};
use walrus_backup::{
    names::{Area, ObjectName},
    object::Footer,
    restore::{Holdings, PartitionRestore},
    tail::Piece,
};
use walrus_broker::{
    TRANSACTIONS_TOPIC,
    backup::contents,
    bucket::{BucketFailure, read_end},
};
use walrus_bucket::{Bucket, BucketError, Listed};
use walrus_metadata::{Archived, Chain, Metadata, Topic};
use walrus_types::{ClusterId, TimestampMs, TopicPartition, time::Utc};

use super::reader::{Reader, each, for_all, usable};
use crate::bucket::tasks::{Failed, Task};

/// The segments of all partitions that are listed at the same time, at about a kilobyte each. A
/// partition that has more is listed alone.
const LISTED_SEGMENTS_MAX: u32 = 32_768;
/// The snapshots that are searched for older revisions of a missing compacted segment.
const EARLIER_SNAPSHOTS_MAX: usize = 8;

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
        let first = Utc::from(first.at);
        let at = Utc::from(at);
        let why = format!("the bucket has cluster {folder} from {first} on, and not at {at}");
        return Err(Failed::new(Code::NotFound, why, "choose a later time"));
    }
    all.retain(|listed| at.is_none_or(|at| listed.at <= at));
    task.step("reading snapshots", all.len());
    for listed in all.iter().rev() {
        let snapshot = usable(task, contents::snapshot(bucket, &listed.name).await)?;
        if let Some(snapshot) =
            snapshot.filter(|snapshot| snapshot.cluster() == Some(folder) && fits(snapshot))
        {
            return Ok(Some((Arc::new(snapshot), listed.at)));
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
    let is_uploaded = |topic: &Topic| *topic.name != *TRANSACTIONS_TOPIC;
    let survey = Survey::take(task, bucket, snapshot, Terms::default(), is_uploaded).await?;
    survey.note_missing();
    Ok(survey.shown())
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
    fn is_in_time(self, object: &Listed) -> bool {
        self.at.is_none_or(|at| object.at <= at)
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
    /// What was listed and has turned out to be damaged or gone.
    unusable: BTreeMap<TopicPartition, Vec<Unusable>>,
    plans: BTreeMap<TopicPartition, Surveyed>,
    listed_segments: Semaphore,
}

/// A part of a plan that cannot be read.
#[derive(Debug, Clone, Copy)]
pub(super) enum Unusable {
    /// With the number of its tail.
    Piece(usize, Piece),
    Segment(ObjectName),
}

struct Surveyed {
    plan: PartitionRestore,
    /// When its last object was written.
    written: Option<TimestampMs>,
    /// Whether an earlier snapshot may lead to a better plan.
    wants_earlier: bool,
}

/// A topic with the plans of its partitions.
pub(super) type Planned<'a> = (&'a Topic, Vec<&'a PartitionRestore>);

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
        let mut survey = Self {
            reader: Reader::new(task, bucket),
            snapshot,
            tails,
            snapshot_ms,
            terms,
            topics,
            pieces,
            unusable: BTreeMap::new(),
            plans: BTreeMap::new(),
            listed_segments: Semaphore::new(LISTED_SEGMENTS_MAX as usize),
        };
        survey.plan_all(ids).await?;
        Ok(survey)
    }

    /// Plans these partitions again, without what cannot be read.
    pub(super) async fn discard(
        &mut self,
        unusable: Vec<(TopicPartition, Unusable)>,
    ) -> Result<(), BucketFailure> {
        let mut ids = BTreeSet::new();
        for (id, part) in unusable {
            self.unusable.entry(id).or_default().push(part);
            ids.insert(id);
        }
        self.plan_all(ids).await
    }

    pub(super) fn chain(&self, id: TopicPartition) -> &Chain {
        self.snapshot.partition(id).expect("only partitions of the snapshot are planned")
    }

    async fn plan_all(&mut self, ids: BTreeSet<TopicPartition>) -> Result<(), BucketFailure> {
        let step = if self.terms.verified {
            "comparing segments with their digests"
        } else {
            "listing segments"
        };
        self.reader.task.step(step, ids.iter().map(|id| self.chain(*id).segments()).sum());
        let plans = for_all(Vec::from_iter(ids), |id| self.plan(id, self.chain(id)).boxed());
        let mut short = Vec::new();
        for surveyed in plans.await? {
            if surveyed.wants_earlier {
                short.push(surveyed.plan.id);
            }
            self.plans.insert(surveyed.plan.id, surveyed);
        }
        self.plan_with_earlier_snapshots(short).await
    }

    /// A snapshot may name a compacted segment that never reached the bucket. An earlier one knows
    /// the segments that it has replaced.
    async fn plan_with_earlier_snapshots(
        &mut self,
        mut short: Vec<TopicPartition>,
    ) -> Result<(), BucketFailure> {
        if short.is_empty() {
            return Ok(());
        }
        let bucket = self.reader.bucket.clone();
        let cluster = self.snapshot.cluster().unwrap_or_default();
        let mut snapshots = contents::snapshots(&bucket, cluster).await?;
        snapshots.retain(|earlier| {
            earlier.name < Area::Snapshots.numbered(cluster, self.snapshot.applied())
        });
        for listed in snapshots.iter().rev().take(EARLIER_SNAPSHOTS_MAX) {
            let read = contents::snapshot(&bucket, &listed.name).await;
            let Some(earlier) = usable(&self.reader.task, read)? else { continue };
            for id in &short {
                let Some(known) = earlier.partition(*id) else { continue };
                let other = self.plan(*id, known).await?;
                if other.plan.is_better_than(&self.plans[id].plan) {
                    self.plans.insert(*id, other);
                }
            }
            short.retain(|id| self.plans[id].wants_earlier);
            if short.is_empty() {
                break;
            }
        }
        Ok(())
    }

    /// `known` is the chain of the snapshot, or of an earlier one.
    async fn plan(&self, id: TopicPartition, known: &Chain) -> Result<Surveyed, BucketFailure> {
        let snapshot = &*self.snapshot;
        let chain = self.chain(id);
        let segments = u32::try_from(chain.segments()).unwrap_or(u32::MAX);
        let _room = self.listed_segments.acquire_many(segments.min(LISTED_SEGMENTS_MAX)).await;
        let (mut holdings, listed) = self.list(id).await?;
        let mut intact = BTreeSet::new();
        // Without a damaged segment the plan may take others, which are then read too.
        let plan = loop {
            // The footers of its segments also replace a manifest that cannot be read.
            let mut unknown = holdings.unknown(snapshot, id, chain);
            unknown.retain(|name| !holdings.described.contains_key(name));
            let footers =
                for_all(unknown.clone(), |name| self.describe(name, &listed[&name]).boxed());
            for (name, footer) in unknown.into_iter().zip(footers.await?) {
                if let Some(segment) = footer {
                    holdings.described.insert(name, segment);
                } else {
                    holdings.damaged.insert(name);
                }
            }
            let plan = holdings.plan_along(snapshot, id, chain, known);
            let damaged = self.damaged_in(&plan, &holdings, &mut intact).await?;
            if damaged.is_empty() {
                break plan;
            }
            holdings.damaged.extend(damaged);
        };
        self.reader.task.advance_by(chain.segments().saturating_sub(intact.len()));
        let written = plan.last.and_then(|last| listed.get(&last.name)).map(|last| last.at);
        let is_short = plan.log_start > chain.log_start() || plan.end < chain.open().key.base;
        let wants_earlier = is_short && holdings.lacks_compacted(snapshot, id, chain);
        Ok(Surveyed { plan, written, wants_earlier })
    }

    /// What the bucket has of a partition, without the footers.
    async fn list(
        &self,
        id: TopicPartition,
    ) -> Result<(Holdings, BTreeMap<ObjectName, Listed>), BucketFailure> {
        let snapshot = &*self.snapshot;
        let chain = self.chain(id);
        let (mut listed, manifests) = self.reader.partition(snapshot, id, chain).await?;
        listed.retain(|name, object| {
            // An object that the snapshot records may have been written again later. A compacted
            // segment of the snapshot has only records that the bucket had before.
            let is_compacted = name.segment.revision > 0 && chain.contains(name.segment.into());
            self.terms.is_in_time(object)
                || name.is_manifest()
                || name.is_recorded_in(snapshot)
                || is_compacted
        });
        let mut holdings = Holdings {
            objects: listed.iter().map(|(name, object)| (*name, object.bytes)).collect(),
            manifests,
            pieces: [(id, self.pieces.get(&id).cloned().unwrap_or_default())].into(),
            ..Holdings::default()
        };
        for unusable in self.unusable.get(&id).into_iter().flatten() {
            match *unusable {
                Unusable::Piece(number, piece) => holdings.damaged_pieces.push((number, piece)),
                Unusable::Segment(name) => {
                    holdings.damaged.insert(name);
                }
            }
        }
        Ok((holdings, listed))
    }

    async fn describe(
        &self,
        name: ObjectName,
        object: &Listed,
    ) -> Result<Option<Archived>, BucketFailure> {
        let end = read_end(&self.reader.bucket, &object.name, object.bytes).await;
        let footer =
            end.and_then(|end| Footer::decode(name, &end).map_err(BucketFailure::of(&name)));
        usable(&self.reader.task, footer.map(|footer| footer.segment))
    }

    /// The segments of a plan that cannot be used. `intact` has those that were read whole.
    async fn damaged_in(
        &self,
        plan: &PartitionRestore,
        holdings: &Holdings,
        intact: &mut BTreeSet<ObjectName>,
    ) -> Result<Vec<ObjectName>, BucketFailure> {
        if self.terms.verified {
            let mut unread = Vec::new();
            for entry in plan.objects(&self.snapshot, self.chain(plan.id)) {
                let listed = holdings.manifests.with_listed(entry);
                unread.extend(
                    listed
                        .filter(|object| !object.name.is_manifest() && intact.insert(object.name)),
                );
            }
            let damaged = self.reader.damaged(unread).await?;
            if !damaged.is_empty() {
                return Ok(damaged);
            }
        }
        // The partition takes no writes without the producer state of its last segment.
        let Some(last) = plan.last else { return Ok(Vec::new()) };
        let read = self.reader.producers(last).await;
        // An archived or forbidden object is not lost, and health names it after the restore.
        let is_refused = matches!(read, Err(BucketFailure::Store(BucketError::Refused { .. })));
        if is_refused || usable(&self.reader.task, read)?.is_some() {
            return Ok(Vec::new());
        }
        Ok(vec![last.name])
    }

    /// Makes the plan that of the task.
    pub(super) fn publish(&self) {
        self.reader.task.set_plan(self.shown());
        self.note_missing();
    }

    /// Names the offsets that do not come back.
    fn note_missing(&self) {
        for (topic, plans) in self.planned() {
            for plan in plans {
                let place = format!("{}/{}", topic.name, plan.id.partition);
                for offsets in plan.missing(self.chain(plan.id)) {
                    self.reader.task.note(format!(
                        "Offsets {} to {} of {place} do not come back: the bucket lacks an intact \
                         object for offset {0}.",
                        offsets.start,
                        offsets.end.plus(-1)
                    ));
                }
                if plan.may_lack_keys {
                    self.reader.task.note(format!(
                        "{place} is compacted: a key that was written again from offset {} on may \
                         have no value at all.",
                        plan.end
                    ));
                }
            }
        }
    }

    pub(super) fn planned(&self) -> Vec<Planned<'_>> {
        let plans = |topic| partitions_of(topic).map(|id| &self.plans[&id].plan).collect();
        self.topics.iter().map(|topic| (&**topic, plans(topic))).collect()
    }

    pub(super) fn shown(&self) -> RestorePlan {
        let of_partition = |plan: &PartitionRestore| {
            let was = self.chain(plan.id).log_start();
            let of_tail = plan.tail.last().map(|(number, _)| self.tails[*number].at);
            RestoredPartition {
                partition: plan.id.partition,
                start: plan.log_start,
                end: plan.end,
                missing: plan.log_start.since(was) + plan.seen.0.since(plan.end),
                until_ms: of_tail.or(self.plans[&plan.id].written),
            }
        };
        let of_topic = |(topic, plans): Planned<'_>| RestoredTopic {
            name: topic.name.to_string(),
            bytes: plans.iter().copied().map(PartitionRestore::bytes).sum(),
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
