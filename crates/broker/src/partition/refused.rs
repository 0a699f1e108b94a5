//! Remembers recently refused batches, because the next batches of the same producer must fail too.
//!
//! The rule is [`Gaps`]. All partitions share one instance: a batch may be refused before its
//! partition is loaded.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use parking_lot::Mutex;
use walrus_replication::{AppendFailure, Gaps, UptimeMs};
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
