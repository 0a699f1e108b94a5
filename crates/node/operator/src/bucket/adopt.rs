//! Turns plans into topics for the metadata. Only the tails are downloaded: the pieces of each
//! partition become one more segment in this cluster's folder.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Write as _,
    sync::Arc,
};

use bytes::Bytes;
use futures::{FutureExt as _, StreamExt as _, stream};
use walrus_backup::{
    footer::Damage,
    names::ObjectName,
    object::{self, Summary},
    restore::{Adoption, PartitionRestore},
    tail::Piece,
};
use walrus_broker::{
    Broker,
    backup::{
        common::{blocking, propose},
        placed,
        writer::ObjectWriter,
    },
    bucket::BucketFailure,
};
use walrus_bucket::{BucketError, Part};
use walrus_host::fs::{self, File};
use walrus_metadata::{AdoptedTopic, Archived, BucketChange, Feature, Reason, Topic};
use walrus_replication::ProducerTable;
use walrus_types::{Offset, SegmentId, TopicId, TopicPartition, batch, planted, time::believed};

use super::{
    effects::{self, Copy},
    reader::{for_all, usable},
    survey::{Planned, Survey, Unusable},
};
use crate::bucket::tasks::Task;

/// Tails that are downloaded at the same time.
const DOWNLOADS_MAX: usize = 4;

/// Makes the plan that of the task, with all that it affects, and changes nothing.
pub(super) async fn only_plan(
    broker: &Broker,
    task: &Task,
    survey: &Survey,
    copy: &Copy,
) -> Result<(), BucketFailure> {
    let tails = Adopter::download(broker, task, survey, &survey.planned()).await?;
    survey.publish();
    task.set_cuts(effects::cuts(survey, &tails, copy).await);
    Ok(())
}

/// Plans, stores the tails, and returns the topics, each under the id and the name that `rename`
/// gives it. `folder` is the number of this cluster's folder. A partition ends before an object that
/// is damaged or has vanished since it was listed.
///
/// The survey is dropped here, so that its memory is free for the change of the metadata.
pub(super) async fn adopt(
    broker: &Broker,
    task: &Task,
    (mut survey, copy): (Survey, &Copy),
    (how, folder): (Adoption, u8),
    rename: impl Fn(&Topic) -> (TopicId, String) + Sync,
) -> Result<Vec<AdoptedTopic>, BucketFailure> {
    // This ends, because each further round has fewer objects to plan with.
    loop {
        let planned = survey.planned();
        task.set_plan(survey.shown());
        let adopter = Adopter::download(broker, task, &survey, &planned).await?;
        let mut unusable = adopter.damaged(task, &planned).await?;
        if unusable.is_empty() {
            let mut tails = BTreeMap::new();
            for (id, stored) in adopter.store_tails(task, &planned, folder, &rename).await? {
                match stored {
                    Ok(tail) => {
                        tails.insert(id, tail);
                    }
                    Err(part) => unusable.push((id, part)),
                }
            }
            if unusable.is_empty() {
                survey.publish();
                task.set_cuts(effects::cuts(&survey, &adopter, copy).await);
                return topics(broker, &planned, &tails, how, &rename);
            }
        }
        survey.discard(unusable).await?;
    }
}

fn topics(
    broker: &Broker,
    planned: &[Planned<'_>],
    tails: &BTreeMap<TopicPartition, Archived>,
    how: Adoption,
    rename: impl Fn(&Topic) -> (TopicId, String),
) -> Result<Vec<AdoptedTopic>, BucketFailure> {
    let nodes = broker.nodes();
    let mut adopted = Vec::new();
    for (topic, plans) in planned {
        let new = placed::topic((broker, &nodes), topic, rename(topic))?;
        let chains = plans.iter().map(|plan| plan.chain(tails.get(&plan.id).copied(), how));
        adopted.push(AdoptedTopic {
            topic: new,
            first_epoch: topic.first_epoch,
            chains: chains.collect(),
        });
    }
    Ok(adopted)
}

/// The segment that was made of a partition's pieces, or what has prevented that.
type Stored = Result<Archived, Unusable>;

/// The tails that plans need, in a file without a name.
pub(super) struct Adopter<'a> {
    broker: &'a Broker,
    survey: &'a Survey,
    file: Arc<File>,
    /// Where each tail begins in the file. Those that have vanished are missing.
    positions: BTreeMap<usize, u64>,
}

impl<'a> Adopter<'a> {
    async fn download(
        broker: &'a Broker,
        task: &Task,
        survey: &'a Survey,
        planned: &[Planned<'_>],
    ) -> Result<Self, BucketFailure> {
        let path = broker.config.node.data_dir.join(format!(".restore-{}", broker.identity.node));
        let file = Arc::new(
            blocking(move || {
                let file = File::options()
                    .read(true)
                    .write(true)
                    .create(true)
                    .truncate(true)
                    .open(&path)?;
                fs::remove_file(&path).map(|()| file)
            })
            .await?,
        );
        let pieces = planned.iter().flat_map(|(_, plans)| plans).flat_map(|plan| &plan.tail);
        let numbers: BTreeSet<usize> = pieces.map(|(number, _)| *number).collect();
        task.step("downloading tails", numbers.len());
        let get = |number: usize| {
            let tail = &survey.tails[number];
            survey
                .reader
                .bucket
                .get(&tail.name, Part::Range(0..tail.bytes))
                .map(move |read| (number, read))
        };
        let mut downloads = stream::iter(numbers).map(get).buffered(DOWNLOADS_MAX).boxed();
        let mut positions = BTreeMap::new();
        let mut end = 0;
        while let Some((number, read)) = downloads.next().await {
            task.advance();
            let Some(bytes) = usable(task, read.map_err(BucketFailure::from))? else { continue };
            let file = Arc::clone(&file);
            positions.insert(number, end);
            end += bytes.len() as u64;
            blocking(move || (&*file).write_all(&bytes)).await?;
        }
        Ok(Self { broker, survey, file, positions })
    }

    async fn store_tails(
        &self,
        task: &Task,
        planned: &[Planned<'_>],
        folder: u8,
        rename: &(impl Fn(&Topic) -> (TopicId, String) + Sync),
    ) -> Result<Vec<(TopicPartition, Stored)>, BucketFailure> {
        let mut with_tail = Vec::new();
        for (topic, plans) in planned {
            for plan in plans {
                with_tail.extend(plan.tail.first().map(|(_, first)| (*topic, *plan, *first)));
            }
        }
        task.step("storing the newest records", with_tail.len());
        let stored = for_all(with_tail, |(topic, plan, first)| {
            Box::pin(async move {
                let stored = self.tail(plan, first, rename(topic), folder).await?;
                task.advance();
                Ok((plan.id, stored))
            })
        });
        stored.await
    }

    /// Uploads the pieces of a plan as a segment of `topic`.
    async fn tail(
        &self,
        plan: &PartitionRestore,
        Piece { segment: id, leader, .. }: Piece,
        (topic, topic_name): (TopicId, String),
        folder: u8,
    ) -> Result<Stored, BucketFailure> {
        let reader = &self.survey.reader;
        if planted::is("footer-read-from-manifest")
            && let Some(entry) =
                plan.objects(&self.survey.snapshot, self.survey.chain(plan.id)).last()
        {
            let _state = reader.producers(entry).await?;
        }
        let mut table = match plan.last {
            Some(last) => match usable(&reader.task, reader.producers(last).await)? {
                Some(table) => table,
                None => return Ok(Err(Unusable::Segment(last.name))),
            },
            None => ProducerTable::starting_at(id.base),
        };
        table.begin_segment(id.base);
        let mut summary = Summary::new(id);
        for (number, piece) in &plan.tail {
            let batches = self.read(*number, piece, summary.end()).await?;
            summary.add(&batches).map_err(BucketFailure::of(&self.survey.tails[*number].name))?;
            batch::batches(&batches).flatten().for_each(|(header, _)| table.appended(&header));
            table.all_committed();
        }
        let segment = SegmentId { partition: TopicPartition { topic, ..id.partition }, ..id };
        let digest = summary.digest();
        let bytes = summary.bytes();
        let key = id.into();
        let name = ObjectName { folder: self.broker.identity.cluster, segment, digest };
        let mut writer = ObjectWriter::new(&self.survey.reader.bucket, name);
        let mut from = id.base;
        for (number, piece) in &plan.tail {
            writer.write(self.read(*number, piece, from).await?).await?;
            from = piece.to;
        }
        let end = plan.end;
        let reason = Reason::Created;
        let max_timestamp = believed(summary.max_timestamp(), self.broker.clock.now());
        let archived = Archived { key, end, bytes, max_timestamp, leader, reason, digest, folder };
        writer.complete(archived, topic_name, table.encode()).await?;
        Ok(Ok(archived))
    }

    /// Calls `add` with the batches of a plan's tail, in order.
    pub(super) async fn read_all(
        &self,
        plan: &PartitionRestore,
        mut add: impl FnMut(&[u8]) -> Result<(), BucketFailure> + Send,
    ) -> Result<(), BucketFailure> {
        let mut from = None;
        for (number, piece) in &plan.tail {
            add(&self.read(*number, piece, from.unwrap_or(piece.segment.base)).await?)?;
            from = Some(piece.to);
        }
        Ok(())
    }

    /// The batches of a piece from offset `from` on.
    async fn read(
        &self,
        number: usize,
        piece: &Piece,
        from: Offset,
    ) -> Result<Bytes, BucketFailure> {
        let vanished = || BucketError::NotFound(self.survey.tails[number].name.clone());
        let position = self.positions.get(&number).ok_or_else(vanished)? + piece.position;
        let file = Arc::clone(&self.file);
        let mut bytes = vec![0; usize::try_from(piece.bytes).map_err(BucketFailure::local)?];
        let bytes =
            blocking(move || file.read_exact_at(&mut bytes, position).map(|()| bytes)).await?;
        let whole =
            object::select(&bytes, piece.from, piece.segment.epoch, from..piece.to, usize::MAX)
                .and_then(|found| {
                    (found.1 == piece.to).then_some(found.0).ok_or(Damage("a batch is damaged"))
                });
        Ok(Bytes::from(bytes)
            .slice(whole.map_err(BucketFailure::of(&self.survey.tails[number].name))?))
    }

    /// The planned pieces whose batches are damaged, or whose tail has vanished.
    async fn damaged(
        &self,
        task: &Task,
        planned: &[Planned<'_>],
    ) -> Result<Vec<(TopicPartition, Unusable)>, BucketFailure> {
        let plans = planned.iter().flat_map(|(_, plans)| plans);
        let pieces: Vec<_> = plans.flat_map(|plan| &plan.tail).copied().collect();
        task.step("checking tails", pieces.len());
        let checks = for_all(pieces, |(number, piece)| {
            Box::pin(async move {
                let is_intact = self.positions.contains_key(&number)
                    && usable(task, self.read(number, &piece, piece.from).await)?.is_some();
                task.advance();
                Ok((!is_intact)
                    .then_some((piece.segment.partition, Unusable::Piece(number, piece))))
            })
        });
        Ok(checks.await?.into_iter().flatten().collect())
    }
}

/// Puts the producer state of new topics into the metadata, so that they take writes while the store
/// is down. The topics exist whether or not this succeeds.
pub(super) async fn record_states(broker: &Broker, task: &Task, is_new: impl Fn(TopicId) -> bool) {
    let metadata = broker.metadata();
    if !metadata.features().allows(Feature::InheritedState) {
        return;
    }
    let new = metadata
        .partitions()
        .filter(|(id, chain)| is_new(id.topic) && chain.remote().next().is_some());
    let cuts: Vec<_> =
        new.filter_map(|(id, chain)| Some((id, chain.inherited().last()?.end))).collect();
    let total = cuts.len();
    task.step("reading the state of producers", total);
    let read = for_all(cuts, |(id, end)| {
        let table = broker.replicas.fetch_producers(id, end).inspect(|_| task.advance());
        table
            .map(move |table| Ok(table.ok().map(|table| (id, table.into_inherited().encode()))))
            .boxed()
    });
    let states: Vec<_> = read.await.into_iter().flatten().flatten().collect();
    let read = states.len();
    let recorded =
        propose(broker, BucketChange::InheritedStates(states)).await.map_or(0, |()| read);
    if recorded < total {
        task.note(format!(
            "{} of {total} partitions need the bucket for their first write: see walrusctl cluster health.",
            total - recorded
        ));
    }
}
