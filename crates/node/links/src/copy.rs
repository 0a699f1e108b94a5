//! Copies one partition until it is promoted, and then watches its source.

use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use tokio::time::sleep;
use tracing::warn;
use walrus_admin_api::event::Severity;
use walrus_broker::{
    node_events,
    partition::{Partition, Prepared},
};
use walrus_frontend::Refusal;
use walrus_kafka_client::{Answer, At, Isolation, Located, ResponseError};
use walrus_link::{compare, copy, whole_batches};
use walrus_metadata::{
    Command, PartitionStep, Prune,
    link::{EPOCH_LEAD, Stage, Stop},
};
use walrus_types::{Epoch, Offset};

use crate::{
    source::{Contact, Halt},
    worker::{MOMENT, PATIENCE, Worker, committed, decided_end, read, rolled},
};

/// The name under which released versions log these lines, and `log.filter` selects them.
const LOG_TARGET: &str = "walrus_operator::links::copy";
/// A new leader of Kafka may show an older high watermark for `replica.lag.time.max.ms`.
const SHORTER_MAX: Duration = Duration::from_secs(30);

struct Copying<'a> {
    worker: &'a Worker,
    partition: Arc<Partition>,
    contact: Arc<Contact>,
    located: Located,
}

/// Returns when the partition has changed, or something fails.
pub(crate) async fn run(worker: &Worker) -> Result<(), Halt> {
    let partition = worker.partition().await?;
    let (contact, located) = worker.locate().await?;
    let copying = Copying { worker, partition, contact, located };
    match copying.run().await {
        Err(Halt::Source(why)) if why.code() == Some(ResponseError::OffsetOutOfRange) => {
            copying.out_of_range().await
        }
        other => other,
    }
}

impl Copying<'_> {
    async fn run(&self) -> Result<(), Halt> {
        let Self { worker, partition, contact, located } = self;
        let session = worker.source.session(contact, located.leader);
        let promotes = worker.stage == Stage::Promoted;
        // No batch is forwarded after this one.
        if promotes {
            drop(worker.shared.forwarding.lock().await);
        }
        let mut unchecked = self.last_batch().await?;
        let mut at_once = true;
        loop {
            if worker.links.is_disk_short.load(Ordering::Relaxed) {
                return Err(Halt::Other("the disk of its leader is nearly full".into()));
            }
            let end = partition.marks().log_end;
            let from = unchecked.as_ref().map_or(end, |(from, _)| *from);
            let answer = session.fetch(located, from, at_once).await?;
            worker.shared.progress.lock().waited_until(worker.links.broker.clock.now());
            let Answer { log_start, high_watermark, .. } = answer;
            if let Some((from, ours)) = &mut unchecked {
                *from = compare::overlap(
                    [&answer.batches, ours],
                    *from,
                    worker.topic()?.config.cleanup.compact,
                )?
                .max(*from);
            }
            self.check_end(high_watermark)?;
            unchecked.take_if(|(from, _)| *from >= end);
            if unchecked.is_none() {
                self.append(&answer.batches).await?;
            }
            drop(answer);
            let before = end;
            let end = partition.marks().log_end;
            if unchecked.is_none() {
                worker.works((contact, located), high_watermark, high_watermark.since(end));
                self.follow_start(log_start.min(end)).await?;
                if promotes && copy::may_cut(decided_end(partition), high_watermark) {
                    self.outrank().await?;
                    return worker.switch(partition, end).await;
                }
            }
            at_once = false;
            if end == before && end < high_watermark {
                // The response was full before this partition had its turn.
                sleep(MOMENT).await;
            }
        }
    }

    /// The last batch here, from the first offset on that the source may have too.
    async fn last_batch(&self) -> Result<Option<(Offset, Vec<u8>)>, Halt> {
        let marks = self.partition.marks();
        let progress = &self.worker.shared.progress;
        let start = progress
            .lock()
            .source_start
            .unwrap_or(Offset::ZERO)
            .max(self.worker.chain()?.log_start());
        if marks.log_end <= start {
            return Ok(None);
        }
        committed(&self.partition, marks.log_end, PATIENCE).await?;
        let ours =
            read(&self.worker.links.broker, &self.partition, marks.log_end.plus(-1), 1).await?;
        let Some((last, _)) = whole_batches(&ours, start).next().transpose()? else {
            return Ok(None);
        };
        progress.lock().newest = Some(last.max_timestamp);
        Ok(Some((last.base_offset.max(start), ours)))
    }

    /// Fails if the source ends before the mirror.
    fn check_end(&self, theirs: Offset) -> Result<(), Halt> {
        let ours = self.partition.marks().log_end;
        let mut progress = self.worker.shared.progress.lock();
        if theirs >= ours {
            progress.shorter_since = None;
            Ok(())
        } else if progress.shorter_since.get_or_insert_with(tokio::time::Instant::now).elapsed()
            > SHORTER_MAX
        {
            Err(Stop::Diverged(theirs).into())
        } else {
            Err(Halt::Other(format!(
                "the source ends at offset {theirs}, and the mirror at {ours}"
            )))
        }
    }

    async fn append(&self, response: &[u8]) -> Result<(), Halt> {
        let Self { worker, partition, .. } = self;
        let topic = worker.topic()?;
        let marks = partition.marks();
        let now = worker.links.broker.clock.now();
        let linked = topic.topic.linked().ok_or(Halt::Gone)?;
        let complete_at = {
            let progress = worker.shared.progress.lock();
            progress
                .complete_at
                .max(progress.newest.filter(|at| *at <= now))
                .unwrap_or_default()
                .max(linked.since)
        };
        let is_late = marks.log_end > marks.log_start
            && now.0.saturating_sub(complete_at.0) > topic.config.tombstone_ms;
        let at_risk = if is_late || linked.source_drops_markers {
            partition
                .with_leader(|it| it.producers().transactions().open().keys().copied().collect())
        } else {
            BTreeSet::new()
        };
        let copied = copy::batches(marks.log_end, response, at_risk)?;
        if copied.batches.is_empty() {
            return Ok(());
        }
        if is_late && copied.gaps > 0 && worker.chain()?.linked().is_some_and(|it| !it.is_stale) {
            worker.propose(partition, PartitionStep::Stale).await?;
        }
        self.outrank().await?;
        partition.room(tokio::time::Instant::now() + PATIENCE).await;
        for batch in &copied.batches {
            partition.open_segment().room().await;
            while let Err(why) = partition.copy(Prepared::own(batch)) {
                if why != walrus_broker::partition::AppendFailure::Busy || !partition.is_rolling() {
                    return Err(why.into());
                }
                rolled(partition).await?;
            }
        }
        worker.shared.progress.lock().newest = Some(copied.newest);
        Ok(())
    }

    /// Keeps the epoch above that of the source. Only before records are copied: during a planned
    /// switch each site follows the other.
    async fn outrank(&self) -> Result<(), Halt> {
        if self.worker.chain()?.leader_epoch().0 - EPOCH_LEAD / 2 > self.located.epoch {
            return Ok(());
        }
        self.worker
            .roll_with(&self.partition, PartitionStep::Outrank(Epoch(self.located.epoch)))
            .await
    }

    async fn follow_start(&self, log_start: Offset) -> Result<(), Halt> {
        if self.worker.source.settings.keeps || log_start <= self.worker.chain()?.log_start() {
            return Ok(());
        }
        committed(&self.partition, log_start, PATIENCE).await?;
        rolled(&self.partition).await?;
        let prune =
            Prune { partition: self.worker.id, expected: self.partition.marks().epoch, log_start };
        self.worker
            .links
            .broker
            .raft
            .propose(&Command::Prune(vec![prune]))
            .await
            .map_err(Refusal::from)?;
        let is_moved = self.worker.chain()?.log_start() >= log_start;
        if is_moved {
            Ok(())
        } else {
            Err(Halt::Other("it has rolled while its log start offset was raised".into()))
        }
    }

    async fn out_of_range(&self) -> Result<(), Halt> {
        let Self { worker, partition, contact, located } = self;
        let offset = |at| contact.client.offset(&located.topic, located.index, at);
        let start = offset(At::Beginning).await?;
        let end = partition.marks().log_end;
        let known = worker.shared.progress.lock().source_start.replace(start);
        if start <= end {
            self.check_end(offset(At::End).await?)?;
            return if known == Some(start) {
                Err(Halt::Other(format!("the source refuses offset {end}")))
            } else {
                Ok(())
            };
        }
        let missed = Stop::Missed(end..start);
        let ours = partition.marks().log_start;
        let is_unchecked = worker.shared.progress.lock().complete_at.is_none();
        // Clients may have written these records, and the source may never have had them.
        if ours < end
            && is_unchecked
            && worker.topic()?.topic.linked().is_some_and(|it| it.was_demoted)
        {
            return Err(Stop::Diverged(ours).into());
        }
        if worker.source.settings.keeps && ours < end {
            return Err(missed.into());
        }
        // Before the step, which ends this task.
        let message =
            format!("link {} goes on at offset {start} of {worker}: {missed}", worker.source.name);
        warn!(target: LOG_TARGET, "{message}");
        node_events::add_own(&worker.links.broker, Severity::Warn, message);
        worker.propose(partition, PartitionStep::Skip(start)).await
    }
}

/// Whether the last record of a source that ends at `end` is a copy of ours.
async fn is_ours(worker: &Worker, contact: &Contact, end: Offset) -> Result<bool, Halt> {
    let partition = worker.partition().await?;
    let last = end.plus(-1);
    let marks = partition.marks();
    let place = (&*worker.name, worker.id.partition.0);
    let start = contact.client.offset(place.0, place.1, At::Beginning).await?;
    if !(marks.log_start.max(start)..marks.high_watermark).contains(&last) {
        return Ok(end == marks.high_watermark);
    }
    let theirs = contact.client.fetch(place, last, 1, Isolation::Uncommitted).await?.batches;
    let ours = read(&worker.links.broker, &partition, last, 1).await?;
    // A mirror has a greater epoch than its source. Only then may compaction explain a difference.
    let follows = contact.locate(&worker.topic()?.topic, place.1)?.epoch > marks.epoch.0;
    Ok(compare::overlap([&theirs, &ours], last, follows && worker.topic()?.config.cleanup.compact)
        .is_ok())
}

/// Finds records that were written at the source after the cut. A second site gets ours.
pub(crate) async fn watch(worker: &Worker) -> Result<(), Halt> {
    let (contact, located) = worker.locate().await?;
    let session = worker.source.session(&contact, located.leader);
    let cut = worker.chain()?.link_cut().unwrap_or(Offset::ZERO);
    let mut end = cut;
    let mut at_once = true;
    loop {
        let now = match session
            .fetch(&located, end, std::mem::take(&mut at_once))
            .await
            .map(|it| it.high_watermark)
        {
            Err(why) if why.code() == Some(ResponseError::OffsetOutOfRange) => {
                sleep(PATIENCE).await;
                contact.client.offset(&located.topic, located.index, At::End).await?
            }
            other => other?,
        };
        let has_foreign = now > cut && !is_ours(worker, &contact, now).await?;
        worker.works((&contact, &located), now, 0);
        worker.shared.progress.lock().has_foreign = has_foreign;
        if std::mem::replace(&mut end, now) != now {
            sleep(PATIENCE).await;
        }
    }
}
