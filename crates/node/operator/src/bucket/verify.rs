//! Compares objects with their digests, and rehearses a restore without a second cluster.
//!
//! Offsets that the plan lacks are no failure by themselves: their upload may be under way, or their
//! topic is not uploaded. The task fails if the bucket has lost something that no node uploads again.

use std::{collections::BTreeMap, sync::Arc};

use futures::FutureExt as _;
use tokio::time::Instant;
use walrus_admin_api::{Code, bucket::RestorePlan};
use walrus_backup::names::Object;
use walrus_broker::{Broker, backup::common::propose, bucket::BucketFailure};
use walrus_host::random;
use walrus_metadata::{BucketChange, BucketRefusal, Chain, Metadata};
use walrus_types::{NodeId, SegmentId, TopicPartition, size::Size, time::Span};

use super::{
    reader::{Reader, for_all},
    survey::rehearse,
    tails,
    unrecorded::record_if_intact,
};
use crate::bucket::tasks::{Failed, Task};

/// The segments of a sample.
const SAMPLE_MAX: usize = 16;

pub(super) async fn run(broker: &Arc<Broker>, task: &Task, all: bool) -> Result<(), Failed> {
    // Before the list: every object that it records is in the bucket by then.
    let bucket = broker.bucket.store()?;
    let metadata = broker.metadata();
    let began = Instant::now();
    let plan = rehearse(task, &bucket, broker.identity.cluster).await?;
    task.set_plan(plan.clone());
    let ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
    task.note(format!("Planning a restore took {}.", Span(ms)));
    let unchecked = tails::check_all(broker, task).await;

    let mut parts = Vec::new();
    let mut total = 0;
    for (id, chain) in metadata.partitions() {
        parts.push((id, chain, total));
        let uploaded = chain.sealed().iter().filter(|(_, sealed)| sealed.folder > 0);
        total += uploaded.map(|(_, sealed)| sealed.segments()).sum::<usize>();
    }
    let every = if all { 1 } else { total.div_ceil(SAMPLE_MAX).max(1) };
    let reader = Reader::new(task, &bucket);
    let first = random::range(0..every);
    let check = Check { broker, reader, metadata: &metadata, every };
    task.step("comparing segments with their digests", total);
    let found =
        for_all(parts, |(id, chain, before)| check.partition(id, chain, first + before).boxed());
    let found = found.await?;
    let sum = |of: fn(&Found) -> u64| found.iter().map(of).sum::<u64>();
    let read = sum(|part| part.read);
    let bytes = Size(sum(|part| part.bytes));
    let lost = sum(|part| part.lost);
    task.note(format!("{read} of {total} objects were checked: {bytes}."));
    if lost == 0 {
        return fail_on_unrepaired_gap(&plan, &metadata, &unchecked);
    }
    let why = format!("{lost} damaged or missing segments have no replica on any node");
    Err(Failed::new(
        Code::Refused,
        why,
        "put back an earlier version of these objects in the store",
    )
    .last_resort("give them up: walrusctl bucket skip", "these segments and all earlier records"))
}

/// A gap in the tails of an open segment stays if its leader is one of the `unchecked` nodes.
fn fail_on_unrepaired_gap(
    plan: &RestorePlan,
    metadata: &Metadata,
    unchecked: &[NodeId],
) -> Result<(), Failed> {
    for planned in &plan.topics {
        let name = &planned.name;
        let Some(topic) = metadata.topic_named(name) else { continue };
        for restored in planned.partitions.iter().filter(|restored| restored.missing > 0) {
            let index = restored.partition;
            let Some(chain) = topic.partitions().get(&index) else { continue };
            let leader = chain.open().leader.node;
            if restored.end >= chain.open().key.base && unchecked.contains(&leader) {
                let why = format!(
                    "the bucket lacks records of {name}/{index}, and {leader} was not able to \
                     upload them again"
                );
                let next = format!("seal and upload its open segment: walrusctl rollover {name}");
                return Err(Failed::new(Code::Refused, why, &next));
            }
        }
    }
    Ok(())
}

struct Check<'a> {
    broker: &'a Broker,
    reader: Reader,
    metadata: &'a Metadata,
    /// One of this many segments is read.
    every: usize,
}

/// Of one partition.
#[derive(Default)]
struct Found {
    read: u64,
    bytes: u64,
    lost: u64,
}

impl Check<'_> {
    /// Reads the sample, and what the list lacks. `number` is that of the first segment.
    async fn partition(
        &self,
        id: TopicPartition,
        chain: &Chain,
        mut number: usize,
    ) -> Result<Found, BucketFailure> {
        let (listed, manifests) = self.reader.partition(self.metadata, id, chain).await?;
        let segments: Vec<SegmentId> = chain.sealed().iter().map(|(key, _)| key.of(id)).collect();
        for segment in segments {
            if let Some(object) = Object::unrecorded(self.metadata, segment)
                && listed.contains_key(&object.name)
            {
                let outcome = record_if_intact(self.broker, segment, object).await?;
                self.reader.task.note(outcome);
            }
        }
        let mut found = Found::default();
        let mut chosen = Vec::new();
        for (entry, object) in Object::all_in(self.metadata, id, chain) {
            for candidate in manifests.with_listed(object) {
                let is_missing = !listed.contains_key(&candidate.name);
                if candidate.name.is_manifest() {
                    if is_missing {
                        chosen.push((entry, candidate));
                    }
                    continue;
                }
                if is_missing || number.is_multiple_of(self.every) {
                    chosen.push((entry, candidate));
                    found.read += 1;
                    found.bytes += candidate.bytes;
                } else {
                    self.reader.task.advance();
                }
                number += 1;
            }
        }
        let failed = self
            .reader
            .unreadable(chosen.iter().map(|(_, object)| *object).collect(), true)
            .await?;
        let mut failed: BTreeMap<_, _> =
            failed.into_iter().map(|(object, why)| (object.name, why)).collect();
        for (entry, object) in chosen {
            let Some(why) = failed.remove(&object.name) else { continue };
            self.reader.task.note(format!(
                "{}: {}.",
                object.name,
                why.of_object().unwrap_or_default()
            ));
            self.broker.bucket.note_read::<()>(id, object, &Err(why));
            found.lost += u64::from(self.is_lost(entry, object).await?);
        }
        Ok(found)
    }

    /// Has a damaged object uploaded again, unless it was the last copy.
    async fn is_lost(&self, id: SegmentId, object: Object) -> Result<bool, BucketFailure> {
        match propose(self.broker, BucketChange::Lost(id)).await {
            Ok(()) => {
                self.reader.task.note(format!("Segment {id} is uploaded again from a replica."));
                Ok(false)
            }
            // It may have been folded since.
            Err(BucketFailure::Refused(BucketRefusal::Gone)) => {
                Ok(object.name.is_recorded_in(&self.broker.metadata()))
            }
            Err(BucketFailure::Refused(BucketRefusal::LastCopy)) => Ok(true),
            Err(why) => Err(why),
        }
    }
}
