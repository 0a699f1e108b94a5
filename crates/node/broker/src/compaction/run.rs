//! One run over one partition.

use std::{io, ops::Range, sync::Arc};

use bytes::Bytes;
use tokio::time::Instant;
use walrus_compaction::{
    CompactionError, CompactionPlan, Joining, Marked, Marking, RECORDS_PER_RUN_MAX, Rewriting,
    groups,
};
use walrus_metadata::{
    Chain, Command, Compact, CompactRefusal, CompactStep, ReplicaId, Reply, Sealed, SegmentKey,
};
use walrus_raft::ProposeError;
use walrus_storage::store::QuarantineError;
use walrus_types::{Offset, SegmentId, TimestampMs};

use super::{
    input::{Input, scratch_files},
    output::{Output, PIECE_BYTES},
    rate::{bytes_per_second, memory_bytes},
    slot::Slot,
    undecided::Undecided,
    worker::Worker,
};
use crate::{
    Broker, TopicView,
    compaction_stats::Cause,
    controller::monitor,
    partition::{aborted::aborted_in, read::FetchFailure, registry::Unavailable, served::Served},
    peer::PeerError,
    replica::Pace,
};

/// Why a run has stopped. What it has replaced so far stays.
#[derive(Debug, thiserror::Error)]
pub(super) enum RunError {
    #[error("a transaction is open since offset {0}; see walrusctl txn list")]
    OpenTransaction(Offset),
    #[error("the result needs {needed} replicas, and the open segment has {in_service} in service")]
    FewerReplicas { in_service: usize, needed: usize },
    #[error("{0}")]
    Unavailable(#[from] Unavailable),
    #[error("a segment cannot be read: {0}")]
    Read(#[from] FetchFailure),
    #[error("the result cannot be stored: {0}")]
    Write(#[from] PeerError),
    #[error("the records of a transaction that a cut has aborted cannot be saved: {0}")]
    Quarantine(#[from] QuarantineError),
    #[error(transparent)]
    Records(#[from] CompactionError),
    #[error("the metadata cannot be changed: {0}")]
    Propose(#[from] ProposeError),
    #[error(transparent)]
    Refused(#[from] CompactRefusal),
    #[error("cleanup.policy of the topic has changed")]
    NotCompacted,
    #[error("a thread cannot be started: {0}")]
    Thread(io::Error),
    #[error("its thread has ended without a result")]
    Stopped,
}

impl RunError {
    pub(super) fn cause(&self) -> Cause {
        match self {
            Self::OpenTransaction(_) | Self::FewerReplicas { .. } => Cause::Wait,
            _ => Cause::Fault,
        }
    }
}

/// The size of the inputs of a run, before and after.
pub(super) struct Done {
    pub(super) before_bytes: u64,
    pub(super) after_bytes: u64,
    pub(super) took_ms: u128,
}

pub(super) struct Run<'a> {
    broker: &'a Arc<Broker>,
    topic: &'a TopicView,
    partition: Served,
    chain: &'a Chain,
    plan: CompactionPlan,
    /// The number of the run, and the revision of its segments.
    number: u32,
    slot: Slot,
    pace: Pace,
    worker: Worker,
}

impl<'a> Run<'a> {
    /// Ends all earlier runs. `plan` was made from `chain`.
    pub(super) async fn begin(
        broker: &'a Arc<Broker>,
        topic: &'a TopicView,
        partition: Served,
        chain: &'a Chain,
        plan: CompactionPlan,
        slot: Slot,
    ) -> Result<Self, RunError> {
        let pace = Pace::new(rate(broker));
        let worker = Worker::start().map_err(RunError::Thread)?;
        let number = chain.compaction_run();
        let mut run = Self { broker, topic, partition, chain, plan, number, slot, pace, worker };
        run.replicas(0..run.plan.inputs.len())?;
        run.propose(CompactStep::Begin(broker.leader())).await?;
        run.number += 1;
        Ok(run)
    }

    pub(super) async fn carry_out(mut self) -> Result<Done, RunError> {
        let began = Instant::now();
        let before_bytes = self.bytes(0..self.plan.inputs.len());
        self.broker.compactions.begin(self.partition.id(), 2 * before_bytes);
        let marked = Arc::new(self.mark().await?);
        let mut after_bytes = before_bytes;
        for group in groups(&self.plan, self.chain, &marked, self.joining()) {
            after_bytes -= self.bytes(group.clone());
            after_bytes += self.replace(group, &marked).await?;
        }
        // The time at the end: consumers have all of delete.retention.ms to see a tombstone.
        self.propose(CompactStep::Finish(self.plan.after(&marked, self.broker.clock.now())))
            .await?;
        Ok(Done { before_bytes, after_bytes, took_ms: began.elapsed().as_millis() })
    }

    fn joining(&self) -> Joining {
        let config = &self.topic.config;
        let broker = self.broker;
        // The result needs room before its inputs are deleted. On a full disk a run that fails for
        // a large result could free space with small ones.
        let full = broker.controller.node_reports().full_disks;
        let is_full = self.chain.open().replicas.iter().any(|replica| full.contains(&replica.node));
        let room = if is_full { 0 } else { self.slot.share(broker.store.stats().room_bytes) };
        let keep = monitor::keep(config);
        Joining {
            bytes_max: u64::try_from(config.segment_bytes).unwrap_or(u64::MAX).min(room),
            retention_ms: keep.ms,
            retention_bytes: keep.bytes,
            is_counted: keep.generations.is_some(),
        }
    }

    fn bytes(&self, inputs: Range<usize>) -> u64 {
        self.plan.inputs[inputs].iter().map(|(_, sealed)| sealed.bytes).sum()
    }

    async fn mark(&mut self) -> Result<Marked, RunError> {
        let setting_mib = self.broker.settings().config.compaction.memory_mib;
        let node_bytes =
            memory_bytes(&self.broker.metadata(), self.broker.identity.node, setting_mib);
        let memory_bytes = usize::try_from(self.slot.share(node_bytes)).unwrap_or(1 << 20);
        let scratch = scratch_files(self.broker, self.slot);
        let mut marking = Marking::new(&self.plan, memory_bytes, scratch);
        let compacted = self.chain.sealed().iter().filter(|(key, _)| key.revision > 0);
        let compacted_to = compacted.last().map_or(Offset::ZERO, |(_, sealed)| sealed.end);
        for at in 0..self.plan.inputs.len() {
            let key = self.plan.inputs[at].0;
            let end = self.plan.inputs[at].1.end;
            if marking.records() >= RECORDS_PER_RUN_MAX && key.base > self.plan.before.to {
                break;
            }
            // Runs rewrite every segment with transactions, oldest first. So up to the last
            // compacted segment no record belongs to a transaction, whatever the revision is.
            let aborted = if end <= compacted_to {
                Vec::new()
            } else {
                aborted_in(self.broker, &self.partition, key.base..end).await?
            };
            let mut undecided = Undecided::among(&aborted, self.chain, key.of(self.partition.id()));
            marking.begin_segment(
                aborted.into_iter().map(|transaction| {
                    (transaction.producer, transaction.first, transaction.marker)
                }),
            );
            let mut input = Input::open(self.broker, self.partition.id(), &self.plan.inputs[at]);
            while let Some(pieces) = self.read(&mut input).await? {
                undecided.read(self.broker, &pieces).await?;
                let read = move || {
                    pieces.iter().try_for_each(|piece| marking.read(piece)).map(|()| marking)
                };
                marking = self.worker.compute(read).await?;
            }
            undecided.save(self.broker).await?;
        }
        self.worker.compute(move || marking.finish()).await
    }

    /// Rewrites some inputs as one segment, and returns its size.
    async fn replace(
        &mut self,
        group: Range<usize>,
        marked: &Arc<Marked>,
    ) -> Result<u64, RunError> {
        let id = self.partition.id();
        let inputs = self.plan.inputs[group.clone()].to_vec();
        let first = inputs[0].0;
        let end = inputs[inputs.len() - 1].1.end;
        let mut table = self.broker.replicas.fetch_producers(id, end).await?;
        table.begin_segment(end);
        let segment = SegmentId { revision: self.number, ..first.of(id) };
        let mut output = Output::new(segment, end, self.replicas(group.clone())?);
        let mut rewriting =
            Rewriting::new(first.base, first.epoch, marked.segments[group.start].records.start);
        for (segment, counted) in inputs.iter().zip(&marked.segments[group]) {
            if rewriting.skips(counted, &marked.survivors) {
                continue;
            }
            let mut input = Input::open(self.broker, id, segment);
            while let Some(pieces) = self.read(&mut input).await? {
                let marked = Arc::clone(marked);
                let read = move || {
                    pieces
                        .iter()
                        .try_for_each(|piece| rewriting.read(piece, &marked.survivors))
                        .map(|()| rewriting)
                };
                rewriting = self.worker.compute(read).await?;
                if rewriting.finished_bytes() >= PIECE_BYTES {
                    self.write(&mut output, rewriting.take()).await?;
                }
            }
        }
        rewriting.finish(end);
        self.write(&mut output, rewriting.take()).await?;
        let newest = inputs
            .iter()
            .map(|(_, sealed)| sealed.max_timestamp)
            .fold(TimestampMs::NONE, TimestampMs::max);
        let keys = inputs.iter().map(|(key, _)| *key).collect();
        let replace = output.seal(self.broker, &table, keys, newest).await?;
        let bytes = replace.bytes;
        self.propose(CompactStep::Replace(replace)).await.map(|()| bytes)
    }

    /// Who stores the result: the replicas of the open segment that are in service. They must be no
    /// fewer than those of the inputs, and a majority. Repair adds the others later.
    fn replicas(&self, inputs: Range<usize>) -> Result<Vec<ReplicaId>, RunError> {
        let metadata = self.broker.metadata();
        let chain = metadata.partition(self.partition.id()).ok_or(Unavailable::Unknown)?;
        let open = chain.open();
        let serves = |replica: &ReplicaId| {
            metadata.node(replica.node).is_some_and(|node| node.state.serves())
        };
        let target = usize::from(self.topic.topic.factor_of(chain));
        let needs = |(_, sealed): &(SegmentKey, Sealed)| {
            let in_service = sealed.replicas.iter().filter(|replica| serves(replica)).count();
            in_service.max(sealed.replicas.len().min(target) / 2 + 1).min(target)
        };
        let needed = self.plan.inputs[inputs].iter().map(needs).max().unwrap_or(1);
        let replicas: Vec<ReplicaId> = open.replicas.iter().copied().filter(serves).collect();
        if replicas.len() < needed {
            return Err(RunError::FewerReplicas { in_service: replicas.len(), needed });
        }
        Ok(replicas)
    }

    async fn read(&mut self, input: &mut Input) -> Result<Option<Vec<Bytes>>, RunError> {
        let run = self
            .broker
            .metadata()
            .partition(self.partition.id())
            .map(|chain| chain.compaction_run());
        if run.is_none_or(|run| run > self.number) {
            return Err(CompactRefusal::OtherRun.into());
        }
        if !self
            .broker
            .topic_by_id(self.topic.id())
            .is_some_and(|topic| topic.config.cleanup.compact)
        {
            return Err(RunError::NotCompacted);
        }
        let pieces = input.next(self.broker, &mut self.worker).await?;
        let bytes = pieces.iter().flatten().map(Bytes::len).sum();
        self.broker.compactions.read(self.partition.id(), bytes);
        self.pace.set_rate(rate(self.broker));
        self.pace.passed(&input.source.segment, bytes).await;
        Ok(pieces)
    }

    async fn write(&mut self, output: &mut Output, batches: Vec<u8>) -> Result<(), RunError> {
        let bytes = batches.len();
        output.write(self.broker, batches.into()).await?;
        self.pace.sent(bytes).await;
        Ok(())
    }

    /// After an unknown outcome the run stops, and the next one starts from what the metadata shows.
    async fn propose(&self, step: CompactStep) -> Result<(), RunError> {
        let compact = Compact { partition: self.partition.id(), run: self.number, step };
        match self.broker.raft.propose(&Command::Compact(Box::new(compact))).await? {
            Reply::Compacted(result) => Ok(result?),
            _ => Err(CompactRefusal::Invalid.into()),
        }
    }
}

/// The rate of one run. Unlike memory it can be divided again at any time, so the last run of a
/// round gets all of it.
fn rate(broker: &Broker) -> u64 {
    let of_node = bytes_per_second(
        &broker.metadata(),
        broker.identity.node,
        broker.settings().config.compaction.mib_per_second,
    );
    of_node / broker.compactions.running().max(1)
}
