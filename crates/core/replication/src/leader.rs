//! The leader of a partition's open segment: what it appends, what becomes committed, and the roll
//! to the next segment.
//!
//! ```text
//!          begin_roll          high watermark = end          sealed, leads the successor
//!   Open ------------> Draining ------------------> Proposed ----------------------------> Open
//!    ^                    |    (quorum lost: at once)   |
//!    +----- cancel_roll --+                             +--> Sealed (another node leads)
//!
//!   any of them: fenced --> Fenced --> Sealed
//! ```
//!
//! In `Draining` and `Proposed` appends are *parked*: the broker keeps them in order, and they come
//! first when the leader is open again. After the proposal nothing is appended to the segment and
//! nothing more of it is committed. The proposal may be applied at any later time, so neither an
//! error nor metadata that still shows the segment as open revokes it (M1).
//!
//! Contains only decisions. The broker owns the lease, the store, the connections and the waiting
//! requests, and reports events in the order in which they happened. `leader/results.rs` has the
//! results.

mod cut;
mod mirror;
mod newcomers;
mod permits;
mod results;
mod roll;

use walrus_types::{Epoch, Offset, TimestampMs, batch::BatchHeader};

use crate::{
    cursors::{Cursors, OpenSegment, ReplicaId},
    producers::{ProducerTable, SequenceCheck},
    roll::{Proposal, RollLimits, RollReason, TokenBucket, UptimeMs},
    tally::Tally,
};

pub use mirror::WrittenBy;
use newcomers::Newcomers;
pub use permits::Permit;
use permits::Permits;
pub use results::{
    Accepted, Acks, Advance, AppendRefusal, OffsetOutOfRange, PARKED_MAX, RollRefusal, Rolled,
    UNCOMMITTED_BATCHES_MAX,
};

/// See the drawing at the head of this file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// It appends.
    Open,
    /// It parks appends and waits until everything is committed.
    Draining(RollReason),
    /// It repeats this proposal until the segment is sealed.
    Proposed(Proposal),
    /// It was fenced or knows of a newer epoch, and waits for the end of the segment.
    Fenced,
    /// The segment has ended and another node is the leader.
    Sealed,
}

/// The topic's settings for the leader. The write quorum is not among them: a changed one takes
/// effect with the next segment (M11).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// `min.insync.replicas`.
    pub min_insync: usize,
    pub roll: RollLimits,
}

/// The content of the open segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentFacts {
    pub bytes: u64,
    /// Number of its offsets.
    pub entries: u64,
    /// [`TimestampMs::NONE`] if it is empty.
    pub max_timestamp: TimestampMs,
    pub first_append: Option<UptimeMs>,
}

/// The leader of a partition.
///
/// Invariants: cursors, tally and producer table agree on log end and high watermark;
/// `first_append` is set exactly when the segment is not empty; in phase `Proposed` the high
/// watermark is the proposal's end.
#[derive(Debug, Clone)]
pub struct PartitionLeader {
    me: ReplicaId,
    epoch: Epoch,
    cursors: Cursors,
    tally: Tally,
    producers: ProducerTable,
    permits: Permits,
    newcomers: Newcomers,
    first_append: Option<UptimeMs>,
    limits: Limits,
    bucket: TokenBucket,
    phase: Phase,
    written_by: WrittenBy,
    /// See `leader/cut.rs`.
    divided_before: Offset,
    /// Number of parked requests.
    parked: usize,
}

impl PartitionLeader {
    /// Leads a segment that was just opened and is empty. `producers` contains all batches before
    /// it.
    ///
    /// # Panics
    /// When the record or the table breaks an invariant.
    #[must_use]
    pub fn open(
        me: ReplicaId,
        segment: &OpenSegment,
        log_start: Offset,
        mut producers: ProducerTable,
        limits: Limits,
        now: UptimeMs,
    ) -> Self {
        let known = producers.end();
        let base = segment.base;
        assert_eq!(known, base, "the producer table must end where the segment begins");
        producers.committed(base);
        producers.begin_segment(base);
        let leader = Self {
            me,
            epoch: segment.epoch,
            cursors: Cursors::open(segment, log_start, base),
            tally: Tally::new(base),
            producers,
            permits: Permits::default(),
            newcomers: Newcomers::default(),
            first_append: None,
            limits,
            bucket: TokenBucket::full(limits.roll.interval_ms, limits.roll.burst, now),
            phase: Phase::Open,
            written_by: WrittenBy::Clients,
            divided_before: Offset::ZERO,
            parked: 0,
        };
        leader.check();
        leader
    }

    /// Appends a producer's batch that has passed `walrus_types::batch::check`. With
    /// `LogAppendTime` its timestamp is already the broker's. Its base offset is ignored.
    ///
    /// # Errors
    /// [`AppendRefusal`]: the batch is not in the log and has no offsets.
    pub fn append(
        &mut self,
        batch: &BatchHeader,
        acks: Acks,
        now: UptimeMs,
    ) -> Result<Accepted, AppendRefusal> {
        match self.phase {
            Phase::Open if self.parked == 0 => self.accept(batch, acks, now),
            Phase::Fenced | Phase::Sealed => Err(AppendRefusal::Fenced(self.epoch)),
            // Open with parked requests: those came first.
            Phase::Open | Phase::Draining(_) | Phase::Proposed(_) => {
                if self.parked == PARKED_MAX {
                    return Err(AppendRefusal::TooManyParked);
                }
                self.parked += 1;
                Ok(Accepted::Parked)
            }
        }
    }

    /// Appends the oldest parked request. It stays parked if the result says so.
    ///
    /// # Errors
    /// As [`PartitionLeader::append`].
    ///
    /// # Panics
    /// When nothing is parked.
    pub fn append_parked(
        &mut self,
        batch: &BatchHeader,
        acks: Acks,
        now: UptimeMs,
    ) -> Result<Accepted, AppendRefusal> {
        assert!(self.parked > 0, "nothing is parked");
        match self.phase {
            Phase::Draining(_) | Phase::Proposed(_) => Ok(Accepted::Parked),
            Phase::Open => {
                self.parked -= 1;
                self.accept(batch, acks, now)
            }
            Phase::Fenced | Phase::Sealed => {
                self.parked -= 1;
                Err(AppendRefusal::Fenced(self.epoch))
            }
        }
    }

    /// A parked request ended without an append: its client is gone or it timed out.
    ///
    /// # Panics
    /// When nothing is parked.
    pub fn parked_gone(&mut self) {
        self.parked = self.parked.checked_sub(1).expect("only a parked request can be dropped");
    }

    fn accept(
        &mut self,
        batch: &BatchHeader,
        acks: Acks,
        now: UptimeMs,
    ) -> Result<Accepted, AppendRefusal> {
        self.check_cut(batch)?;
        self.check_writer(batch)?;
        if acks == Acks::All {
            self.check_replicas()?;
        }
        if let SequenceCheck::Duplicate(original) = self.producers.check(batch)? {
            return Ok(Accepted::Duplicate {
                base: original.base,
                end: original.end,
                timestamp: original.timestamp,
                committed: original.end <= self.cursors.high_watermark(),
            });
        }
        if self.tally.uncommitted() >= UNCOMMITTED_BATCHES_MAX {
            return Err(AppendRefusal::TooFarAhead);
        }
        self.check_first_batch(batch)?;
        if batch.is_control() {
            self.permits.void(batch.producer_id);
        } else if batch.is_transactional() {
            self.check_permit(batch.producer())?;
        }
        let batch = BatchHeader { base_offset: self.cursors.log_end(), ..*batch };
        self.push(&batch, now);
        Ok(Accepted::Fresh { base: batch.base_offset, end: batch.end() })
    }

    fn check_replicas(&self) -> Result<(), AppendRefusal> {
        let live = self.cursors.live_replicas();
        let min_insync = self.limits.min_insync;
        if live < min_insync {
            Err(AppendRefusal::NotEnoughReplicas { live, min_insync })
        } else {
            Ok(())
        }
    }

    fn push(&mut self, batch: &BatchHeader, now: UptimeMs) {
        self.cursors.appended(batch.end());
        self.producers.appended(batch);
        self.tally.append(batch.end(), batch);
        self.first_append.get_or_insert(now);
        self.check();
    }

    /// Removes the batch that was just appended at `base`, because the store refused it (it is full
    /// or busy). Nothing else may have happened in between.
    ///
    /// # Panics
    /// When the last batch is another one, or is durable on a replica.
    pub fn retract(&mut self, base: Offset) {
        let end = self.tally.retract();
        assert_eq!(end, base, "only the last batch can be retracted");
        self.cursors.retracted(end);
        self.producers.undo_from(end);
        if end == self.cursors.base() {
            self.first_append = None;
        }
        self.check();
    }

    /// The leader's own disk has everything of the segment of `epoch` below `end`.
    ///
    /// # Panics
    /// When no batch of this epoch ends at `end`.
    pub fn flushed(&mut self, epoch: Epoch, end: Offset) -> Advance {
        assert!(epoch <= self.epoch, "flushed in epoch {epoch}, this is {}", self.epoch);
        if epoch < self.epoch || !self.may_commit() {
            // The flush belongs to an earlier segment, or ended after the seal.
            return Advance::default();
        }
        let known = end <= self.cursors.high_watermark() || self.tally.is_boundary(end);
        assert!(known, "flushed up to {end}, where no batch ends");
        self.durable(self.me, end)
    }

    /// A follower acknowledged that it has everything of the segment of `epoch` below `end` on
    /// disk.
    ///
    /// The values come from the network. Another epoch belongs to a late response, and an
    /// impossible end is an error of the follower. Both are ignored.
    pub fn acked(&mut self, epoch: Epoch, replica: ReplicaId, end: Offset) -> Advance {
        let possible = end <= self.cursors.high_watermark() || self.tally.is_boundary(end);
        if epoch != self.epoch || !self.may_commit() || replica == self.me || !possible {
            return Advance::default();
        }
        self.durable(replica, end)
    }

    /// Whether an acknowledgement may still commit records of this segment. Not after a proposal,
    /// whose end may be below the new high watermark.
    const fn may_commit(&self) -> bool {
        matches!(self.phase, Phase::Open | Phase::Draining(_))
    }

    fn durable(&mut self, replica: ReplicaId, end: Offset) -> Advance {
        let Some(high_watermark) = self.cursors.durable(replica, end) else {
            return Advance::default();
        };
        self.tally.commit(high_watermark);
        self.producers.committed(high_watermark);
        self.check();
        Advance { high_watermark: Some(high_watermark), propose: self.propose_if_drained() }
    }

    /// Updates whether a replica's node is alive.
    pub fn set_live(&mut self, replica: ReplicaId, live: bool) {
        self.cursors.set_live(replica, live || replica == self.me);
    }

    /// Whether enough replicas are alive to commit anything. If not, and the others are fenced, the
    /// leader rolls with [`RollReason::QuorumLost`] (M5).
    #[must_use]
    pub fn has_quorum(&self) -> bool {
        self.cursors.live_replicas() >= self.cursors.write_quorum()
    }

    /// Whether the write quorum of this segment is below `min.insync.replicas`, because too few
    /// replicas were alive when it was opened (M12). Producers with `acks=all` whose batches were
    /// carried over into it get `NOT_ENOUGH_REPLICAS_AFTER_APPEND`.
    #[must_use]
    pub fn commits_below_min_insync(&self) -> bool {
        self.cursors.write_quorum() < self.limits.min_insync
    }

    pub fn set_limits(&mut self, limits: Limits, now: UptimeMs) {
        self.limits = limits;
        self.bucket.set_rate(limits.roll.interval_ms, limits.roll.burst, now);
    }

    /// See [`ProducerTable::expire`].
    pub fn expire_producers(&mut self, expiration_ms: u64, now: TimestampMs) -> usize {
        self.producers.expire(expiration_ms, now)
    }

    /// The end of what a Fetch from `from` may read. It has to wait if that is not past `from`.
    ///
    /// # Errors
    /// [`OffsetOutOfRange`] for deleted offsets and those past the log end.
    pub fn check_fetch(&self, from: Offset) -> Result<Offset, OffsetOutOfRange> {
        let log_start = self.cursors.log_start();
        let end = self.cursors.log_end();
        if (log_start..=end).contains(&from) {
            Ok(self.cursors.high_watermark())
        } else {
            Err(OffsetOutOfRange { given: from, log_start, end })
        }
    }

    /// The new log start offset for a `DeleteRecords` up to `to`, which the metadata has to apply.
    /// -1 means the high watermark.
    ///
    /// # Errors
    /// [`OffsetOutOfRange`] if `to` is past the high watermark.
    pub fn check_delete(&self, to: Offset) -> Result<Offset, OffsetOutOfRange> {
        let log_start = self.cursors.log_start();
        let end = self.cursors.high_watermark();
        match to {
            Offset(-1) => Ok(end),
            to if to.0 < 0 || to > end => Err(OffsetOutOfRange { given: to, log_start, end }),
            to => Ok(to.max(log_start)),
        }
    }

    /// The metadata advanced the log start offset, for `DeleteRecords` or retention.
    ///
    /// # Panics
    /// When `to` is past the high watermark.
    pub fn move_log_start(&mut self, to: Offset) {
        self.cursors.move_log_start(to);
    }

    #[must_use]
    pub const fn epoch(&self) -> Epoch {
        self.epoch
    }

    #[must_use]
    pub const fn phase(&self) -> Phase {
        self.phase
    }

    #[must_use]
    pub const fn cursors(&self) -> &Cursors {
        &self.cursors
    }

    #[must_use]
    pub const fn producers(&self) -> &ProducerTable {
        &self.producers
    }

    /// Whether producers should wait before they append. That is from half of each limit on, so
    /// that those who have just passed this check are not refused.
    #[must_use]
    pub fn is_crowded(&self) -> bool {
        self.parked >= PARKED_MAX / 2 || self.tally.uncommitted() >= UNCOMMITTED_BATCHES_MAX / 2
    }

    /// Number of parked requests.
    #[must_use]
    pub const fn parked(&self) -> usize {
        self.parked
    }

    #[must_use]
    pub fn facts(&self) -> SegmentFacts {
        let sum = self.tally.all();
        SegmentFacts {
            bytes: sum.bytes,
            entries: self.cursors.log_end().since(self.cursors.base()),
            max_timestamp: sum.max_timestamp,
            first_append: self.first_append,
        }
    }

    fn check(&self) {
        let base = self.cursors.base();
        let high_watermark = self.cursors.high_watermark();
        let log_end = self.cursors.log_end();
        assert_eq!(self.tally.log_end(), log_end, "tally and cursors disagree");
        assert_eq!(self.producers.end(), log_end, "producer table and cursors disagree");
        assert_eq!(
            self.first_append.is_some(),
            log_end > base,
            "first append at {base}..{log_end}"
        );
        assert!(self.cursors.durable_end(self.me).is_some(), "{:?} is not a replica", self.me);
        if let Phase::Proposed(proposal) = self.phase {
            assert_eq!(high_watermark, proposal.end, "something was committed after the proposal");
        }
    }
}

#[cfg(test)]
mod tests;
