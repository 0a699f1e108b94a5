//! Copies one partition into its mirror until it is promoted.
//!
//! Each run first compares the last batch of the mirror with the source, because the source may have
//! lost or replaced records since the last connection. It appends nothing before they agree.

use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};
use tracing::warn;
use walrus_admin_api::event::Severity;
use walrus_broker::{
    node_events,
    partition::{AppendFailure, Partition, Prepared},
};
use walrus_frontend::Refusal;
use walrus_kafka_client::{Answer, At, Config, Located};
use walrus_link::{
    bounds::{self, OutOfRange, Remedy, SourceEnd},
    compare, copy,
    topics::SourceWriter,
    whole_batches,
};
use walrus_metadata::{
    Command, Feature, PartitionStep, Prune,
    link::{LinkedTopic, Stage, Stop},
};
use walrus_types::{Epoch, Offset, ProducerId};

use crate::{
    source::{Contact, Halt},
    worker::{MOMENT, PATIENCE, Worker, committed, decided_end, read, rolled},
};

/// The name under which released versions log these lines, and `log.filter` selects them.
const LOG_TARGET: &str = "walrus_operator::links::copy";

/// One run of the copy, with one leader at the source.
struct Copying<'a> {
    worker: &'a Worker,
    partition: Arc<Partition>,
    contact: Arc<Contact>,
    located: Located,
    /// Since when the runs before this one have found the source shorter than the mirror.
    shorter_since: Mutex<Option<Instant>>,
}

/// The last batch of the mirror, while it is compared with the source.
struct LastBatch {
    bytes: Vec<u8>,
    /// The first offset that is not compared yet. The source may have the records of this batch in
    /// several batches, which take several responses.
    unchecked_from: Offset,
}

/// Returns when the partition has changed, or something fails.
pub(crate) async fn run(worker: &Worker) -> Result<(), Halt> {
    // Only a run that finds the source shorter again passes this time on. Otherwise an outage would
    // use up the time that the source's next leader has to catch up.
    let shorter_since = Mutex::new(worker.state.progress.lock().shorter_since.take());
    let partition = worker.partition().await?;
    let (contact, located) = worker.locate().await?;
    let copying = Copying { worker, partition, contact, located, shorter_since };
    match copying.run().await {
        Err(Halt::OutOfRange(_)) => copying.handle_out_of_range().await,
        other => other,
    }
}

impl Copying<'_> {
    async fn run(&self) -> Result<(), Halt> {
        let Self { worker, partition, contact, located, .. } = self;
        let session = worker.source.session(contact, located.leader);
        let is_promoting = worker.stage == Stage::Promoted;
        if is_promoting {
            // The source's end must include a batch that is being forwarded. No other one follows.
            drop(worker.state.forwarding.lock().await);
        }
        let mut unchecked = self.last_batch().await?;
        let mut at_once = true;
        loop {
            if worker.links.is_disk_short.load(Ordering::Relaxed) {
                return Err(Halt::Other("the disk of its leader is nearly full".into()));
            }
            let end_before = partition.marks().log_end;
            let from = unchecked.as_ref().map_or(end_before, |last| last.unchecked_from);
            let answer = session.fetch(located, from, at_once).await?;
            at_once = false;
            worker.state.progress.lock().waited_until(worker.links.broker.clock.now());
            let Answer { log_start: source_start, high_watermark: source_end, .. } = answer;

            if let Some(last) = &mut unchecked {
                self.compare(last, &answer.batches).await?;
            }
            self.check_end(source_end).await?;
            unchecked.take_if(|last| last.unchecked_from >= end_before);
            let agrees = unchecked.is_none();
            if agrees {
                self.append(&answer.batches).await?;
            }
            // The session fetches nothing while too many of its responses are held.
            drop(answer);

            let end = partition.marks().log_end;
            if agrees {
                worker.note_success(contact, located, source_end, source_end.since(end));
                self.follow_log_start(source_start.min(end)).await?;
                if is_promoting && bounds::may_cut(decided_end(partition), source_end) {
                    self.outrank().await?;
                    return worker.switch(partition, end).await;
                }
            }
            if end == end_before && end < source_end {
                // The response was full before this partition had its turn.
                sleep(MOMENT).await;
            }
        }
    }

    /// Reads the last batch of the mirror. `None` if no record can be in both clusters.
    async fn last_batch(&self) -> Result<Option<LastBatch>, Halt> {
        let Self { worker, partition, .. } = self;
        let end = partition.marks().log_end;
        let source_start = worker.state.progress.lock().source_start.unwrap_or(Offset::ZERO);
        let start = source_start.max(worker.chain()?.log_start());
        if end <= start {
            return Ok(None);
        }
        committed(partition, end, PATIENCE).await?;
        let bytes = read(&worker.links.broker, partition, end.plus(-1), 1).await?;
        let Some((header, _)) = whole_batches(&bytes, start).next().transpose()? else {
            return Ok(None);
        };
        worker.state.progress.lock().newest = Some(header.max_timestamp);
        Ok(Some(LastBatch { bytes, unchecked_from: header.base_offset.max(start) }))
    }

    /// Compares as much of the last batch as a response of the source covers.
    async fn compare(&self, last: &mut LastBatch, response: &[u8]) -> Result<(), Halt> {
        let is_compacted = self.worker.topic()?.config.cleanup.compact;
        let from = last.unchecked_from;
        let mut compared = compare::overlap([response, &last.bytes], from, is_compacted);
        // The source may have begun to compact during an outage, and its configs arrive later.
        if compared.is_err() && !is_compacted && self.is_compacted_at_source().await? {
            compared = compare::overlap([response, &last.bytes], from, true);
        }
        last.unchecked_from = compared?.max(from);
        Ok(())
    }

    async fn is_compacted_at_source(&self) -> Result<bool, Halt> {
        let configs = self.contact.client.topic_configs(&self.located.topic).await?;
        let mut configs = configs.iter().filter_map(Config::parts);
        Ok(configs.any(|(name, value, _)| name == "cleanup.policy" && value.contains("compact")))
    }

    /// Fails if the source ends before the mirror.
    async fn check_end(&self, theirs: Offset) -> Result<(), Halt> {
        let ours = self.partition.marks().log_end;
        let since = self.shorter_since.lock().take();
        let shorter_for = since.map_or(Duration::ZERO, |since| since.elapsed());
        let halt = match bounds::check_end(theirs, ours, shorter_for) {
            SourceEnd::CoversMirror => return Ok(()),
            SourceEnd::Shorter => {
                if bounds::is_catching_up(self.source_writer().await?, theirs, ours) {
                    return Err(Halt::CatchingUp { theirs, ours });
                }
                Halt::Other(format!("the source ends at offset {theirs}, and the mirror at {ours}"))
            }
            SourceEnd::Truncated => {
                if !self.has_source_lost_records(ours).await? {
                    // The time is not passed on, so the source is asked again after as long.
                    return Err(Halt::CatchingUp { theirs, ours });
                }
                Stop::Diverged(theirs).into()
            }
        };
        self.worker.state.progress.lock().shorter_since = Some(since.unwrap_or_else(Instant::now));
        Err(halt)
    }

    /// Asks a source that has been shorter for long whether it is still copying from here.
    async fn has_source_lost_records(&self, mirror_end: Offset) -> Result<bool, Halt> {
        let writer = self.source_writer().await?;
        let source_end = self.source_offset(At::End).await?;
        Ok(bounds::has_lost_records(writer, source_end, mirror_end))
    }

    async fn source_writer(&self) -> Result<SourceWriter, Halt> {
        self.contact.writer_of(&self.worker.links.broker, &self.located.topic).await
    }

    /// Appends what a response of the source adds to the mirror.
    async fn append(&self, response: &[u8]) -> Result<(), Halt> {
        let Self { worker, partition, .. } = self;
        let topic = worker.topic()?;
        let marks = partition.marks();
        let linked = topic.topic.linked().ok_or(Halt::Gone)?;
        let is_late =
            marks.log_end > marks.log_start && self.is_late(linked, topic.config.tombstone_ms);
        let at_risk = if is_late || linked.source_drops_markers {
            self.open_transactions()
        } else {
            BTreeSet::new()
        };
        let new = copy::batches(marks.log_end, response, at_risk)?;
        if new.batches.is_empty() {
            return Ok(());
        }
        // An older node would keep the transactions open that this marker aborts.
        if new.aborts_all && !worker.links.broker.metadata().features().allows(Feature::Cuts) {
            let why = "the source has given up records, and copying that needs feature level 4: \
                       finish the upgrade of this cluster";
            return Err(Halt::Other(why.into()));
        }
        if is_late && new.gaps > 0 {
            self.mark_stale().await?;
        }
        self.outrank().await?;
        partition.room(Instant::now() + PATIENCE).await;
        for batch in &new.batches {
            self.append_batch(batch).await?;
        }
        worker.state.progress.lock().newest = Some(new.newest);
        Ok(())
    }

    /// Whether the mirror may have been behind for longer than `delete.retention.ms`.
    fn is_late(&self, linked: &LinkedTopic, tombstone_ms: i64) -> bool {
        let now = self.worker.links.broker.clock.now();
        let progress = self.worker.state.progress.lock();
        let known = [progress.complete_at, progress.newest, Some(linked.since.min(now))];
        drop(progress);
        if !bounds::is_late(known.into_iter().flatten(), now, tombstone_ms) {
            return false;
        }
        // After a restart only the log is left. The records of a changelog have the timestamps of
        // their input, which may be old, but a marker has the time at which the source wrote it.
        self.partition.with_leader(|leader| {
            let markers = leader.producers().transactions().last_markers().values();
            bounds::is_late(markers.map(|marker| marker.timestamp), now, tombstone_ms)
        })
    }

    /// The producers that have an open transaction in the mirror.
    fn open_transactions(&self) -> BTreeSet<ProducerId> {
        self.partition.with_leader(|leader| {
            leader.producers().transactions().open().keys().copied().collect()
        })
    }

    async fn mark_stale(&self) -> Result<(), Halt> {
        if self.worker.chain()?.linked().is_some_and(|linked| !linked.is_stale) {
            self.worker.propose(&self.partition, PartitionStep::Stale).await?;
        }
        Ok(())
    }

    /// Appends one batch, and waits for a roll that is in its way.
    async fn append_batch(&self, batch: &[u8]) -> Result<(), Halt> {
        let partition = &self.partition;
        partition.open_segment().room().await;
        while let Err(why) = partition.copy(Prepared::own(batch)) {
            if why != AppendFailure::Busy || !partition.is_rolling() {
                return Err(why.into());
            }
            rolled(partition).await?;
        }
        Ok(())
    }

    /// Keeps the epoch above that of the source.
    ///
    /// This is done only before an append or a cut. During a planned switch each site follows the
    /// other, and two idle sites would otherwise raise their epochs in turn without end.
    async fn outrank(&self) -> Result<(), Halt> {
        let source_epoch = Epoch(self.located.epoch);
        if bounds::outranks(self.worker.chain()?.leader_epoch(), source_epoch) {
            return Ok(());
        }
        self.worker.roll_with(&self.partition, PartitionStep::Outrank(source_epoch)).await
    }

    /// Deletes the records that the source has deleted, unless the mirror keeps them.
    async fn follow_log_start(&self, source_start: Offset) -> Result<(), Halt> {
        let Self { worker, partition, .. } = self;
        if source_start <= worker.chain()?.log_start() || worker.keeps_retention()? {
            return Ok(());
        }
        let topic = worker.topic()?;
        let demotion = &topic.topic.linked().ok_or(Halt::Gone)?.demotion;
        let at_demotion = demotion.source_starts.get(&worker.id.partition).copied();
        let Some(log_start) = bounds::followed_start(source_start, at_demotion) else {
            return Ok(());
        };
        committed(partition, log_start, PATIENCE).await?;
        rolled(partition).await?;
        let prune = Prune { partition: worker.id, expected: partition.marks().epoch, log_start };
        let command = Command::Prune(vec![prune]);
        worker.links.broker.raft.propose(&command).await.map_err(Refusal::from)?;
        if worker.chain()?.log_start() < log_start {
            return Err(Halt::Other("it has rolled while its log start offset was raised".into()));
        }
        Ok(())
    }

    /// Finds out why the source lacks an offset. `Ok` means that another run can succeed.
    async fn handle_out_of_range(&self) -> Result<(), Halt> {
        let worker = self.worker;
        let source_start = self.source_offset(At::Beginning).await?;
        let marks = self.partition.marks();
        let previous_start = worker.state.progress.lock().source_start.replace(source_start);
        let was_complete = worker.state.progress.lock().complete_at.is_some();
        let out_of_range = OutOfRange {
            mirror: marks.log_start..marks.log_end,
            source_start,
            keeps: worker.keeps_retention()?,
            was_demoted: worker.topic()?.topic.linked().is_some_and(|linked| linked.was_demoted),
            was_complete,
        };
        match out_of_range.remedy() {
            Remedy::CheckEnd => {
                self.check_end(self.source_offset(At::End).await?).await?;
                // A new log start offset explains the error: the comparison began before it.
                if previous_start != Some(source_start) {
                    return Ok(());
                }
                Err(Halt::Other(format!("the source rejects offset {}", marks.log_end)))
            }
            Remedy::Skip => self.skip(marks.log_end, source_start).await,
            Remedy::Stop(why) => Err(why.into()),
        }
    }

    /// Continues at the log start offset of the source, which is past the `end` of the mirror.
    async fn skip(&self, end: Offset, source_start: Offset) -> Result<(), Halt> {
        let worker = self.worker;
        let link = &worker.source.name;
        let missed = Stop::Missed(end..source_start);
        let message = format!(
            "link {link} continues at offset {source_start} of {worker}: \
             {missed}"
        );
        // The event comes first, because the step ends this task.
        warn!(target: LOG_TARGET, "{message}");
        node_events::add_own(&worker.links.broker, Severity::Warn, message);
        worker.propose(&self.partition, PartitionStep::Skip(source_start)).await
    }

    async fn source_offset(&self, at: At) -> Result<Offset, Halt> {
        Ok(self.contact.client.offset(&self.located.topic, self.located.index, at).await?)
    }
}
