//! Remembers recently refused batches, because the next batches of the same producer must fail too.
//!
//! For idempotent producers the rule is [`Gaps`]. All partitions share one instance: a batch may be
//! refused before its partition is loaded. For others it is [`Pipeline`], one for each connection.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering::Relaxed},
};

use parking_lot::Mutex;
use walrus_replication::{Acks, AppendFailure, Gaps, Pipeline, Sent, UptimeMs};
use walrus_types::{TopicPartition, batch::BatchHeader};

#[derive(Debug, Default)]
pub struct RefusedBatches {
    gaps: Mutex<Gaps<TopicPartition>>,
    /// Whether there are any. Usually not, and then no lock is taken.
    any: AtomicBool,
}

impl RefusedBatches {
    /// The error of a batch that follows a refused one. Called before each append.
    pub fn before(
        &self,
        of: TopicPartition,
        batch: &BatchHeader,
        now: UptimeMs,
    ) -> Option<AppendFailure> {
        if !self.any.load(Relaxed) {
            return None;
        }
        let mut gaps = self.gaps.lock();
        let why = gaps.follows_refused(of, batch, now);
        self.any.store(!gaps.is_empty(), Relaxed);
        why
    }

    /// Records a refused batch.
    pub fn note(
        &self,
        of: TopicPartition,
        batch: &BatchHeader,
        why: &AppendFailure,
        now: UptimeMs,
    ) {
        let mut gaps = self.gaps.lock();
        gaps.refused(of, batch, why, now);
        self.any.store(!gaps.is_empty(), Relaxed);
    }
}

/// The [`Pipeline`] of a connection. Its key is a hash of the topic as the client names it, because
/// this node may not know the topic yet, and the index of the partition.
pub type SharedPipeline = Arc<Mutex<Pipeline<(u64, i32)>>>;

/// Where a batch of a producer without idempotence comes from.
#[derive(Debug, Clone)]
pub struct Origin {
    pipeline: SharedPipeline,
    partition: (u64, i32),
    batch: Sent,
}

impl Origin {
    /// `None` as for [`Sent::of`].
    pub fn of(
        pipeline: &SharedPipeline,
        request: u64,
        partition: (u64, i32),
        batch: &[u8],
        acks: Acks,
    ) -> Option<Self> {
        let batch = Sent::of(batch, acks, request)?;
        Some(Self { pipeline: Arc::clone(pipeline), partition, batch })
    }

    /// The error of a batch that follows a refused one. Called before each append.
    pub fn before(&self, now: UptimeMs) -> Option<AppendFailure> {
        self.pipeline.lock().follows_refused(&self.partition, self.batch, now)
    }

    /// Records that the batch was refused.
    pub fn note(&self, why: &AppendFailure, now: UptimeMs) {
        self.pipeline.lock().refused(self.partition, self.batch, why, now);
    }
}
