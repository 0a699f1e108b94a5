//! How the leader's segment ends: by a roll, by a fence, or by a seal that another node proposed.

use walrus_types::{Offset, limits::ABORTED_PER_SEGMENT_MAX};

use super::{PartitionLeader, Phase, RollRefusal, Rolled, SegmentFacts};
use crate::{
    cursors::{Cursors, OpenSegment},
    planted,
    replica::{ReplicaSegment, Writer},
    roll::{Proposal, RollReason, UptimeMs},
    tally::Tally,
};

impl PartitionLeader {
    /// The reason to roll the segment now, if there is one and the token bucket permits it.
    #[must_use]
    pub fn roll_due(&self, now: UptimeMs) -> Option<RollReason> {
        let SegmentFacts { bytes, entries, first_append, .. } = self.facts();
        let age_ms = now.since(first_append?);
        let due = self.limits.roll.reached(bytes, entries, age_ms);
        let is_full = self.producers.transactions().aborted_count() >= ABORTED_PER_SEGMENT_MAX;
        let reason = due.or(is_full.then_some(RollReason::Entries))?;
        let may_roll = self.phase == Phase::Open && self.bucket.has_token(now);
        may_roll.then_some(reason)
    }

    /// Starts a roll: appends are parked from now on. Returns the proposal if everything is
    /// committed already; else [`Advance::propose`](super::Advance::propose) returns it later.
    ///
    /// Before [`RollReason::QuorumLost`], the unreachable replicas must have been fenced. Such a
    /// roll ends the segment at the high watermark, and also ends a drain that cannot finish.
    ///
    /// # Errors
    /// [`RollRefusal`]: nothing has changed.
    pub fn begin_roll(
        &mut self,
        reason: RollReason,
        now: UptimeMs,
    ) -> Result<Option<Proposal>, RollRefusal> {
        match self.phase {
            Phase::Open => {}
            Phase::Draining(_) if reason == RollReason::QuorumLost => {}
            Phase::Draining(reason) | Phase::Proposed(Proposal { reason, .. }) => {
                return Err(RollRefusal::UnderWay(reason));
            }
            Phase::Fenced | Phase::Sealed => return Err(RollRefusal::NotLeading),
        }
        if reason.can_wait() {
            if self.first_append.is_none() {
                return Err(RollRefusal::Empty(reason));
            }
            if !self.bucket.take(now) {
                return Err(RollRefusal::Throttled);
            }
        }
        self.phase = Phase::Draining(reason);
        Ok(self.propose_if_drained())
    }

    /// Cancels a drain, for example when the controller does not respond. Parked requests can be
    /// appended again. Returns whether the leader is open; a proposal cannot be cancelled.
    pub fn cancel_roll(&mut self) -> bool {
        if let Phase::Draining(_) = self.phase {
            self.phase = Phase::Open;
        }
        if planted::is("append-after-proposal") && self.proposal().is_some() {
            self.phase = Phase::Open;
        }
        self.phase == Phase::Open
    }

    pub(super) fn propose_if_drained(&mut self) -> Option<Proposal> {
        let Phase::Draining(reason) = self.phase else {
            return None;
        };
        let end = self.cursors.high_watermark();
        if end < self.cursors.log_end() && reason != RollReason::QuorumLost {
            return None;
        }
        let sum = self.tally.committed();
        let proposal = Proposal {
            expected: self.epoch,
            end,
            bytes: sum.bytes,
            max_timestamp: sum.max_timestamp,
            reason,
        };
        self.phase = Phase::Proposed(proposal);
        self.check();
        Some(proposal)
    }

    /// The proposal to repeat while its result is unknown, or when it was rejected because of the
    /// successor and not because of the epoch.
    #[must_use]
    pub const fn proposal(&self) -> Option<Proposal> {
        match self.phase {
            Phase::Proposed(proposal) => Some(proposal),
            Phase::Open | Phase::Draining(_) | Phase::Fenced | Phase::Sealed => None,
        }
    }

    /// This broker epoch was fenced, as a follower or the metadata says: nothing is appended any
    /// more. Uncommitted requests wait until [`PartitionLeader::sealed`] gives the end.
    ///
    /// An expired lease is not a fence, because no other leader follows from it. The broker checks
    /// the lease before each request.
    pub fn fenced(&mut self) {
        if self.phase != Phase::Sealed {
            self.phase = Phase::Fenced;
        }
    }

    /// The log has failed: nothing is appended any more. Later batches would be out of order, and
    /// producers would send batches again as new ones that may be stored.
    pub fn log_failed(&mut self) {
        if !planted::is("failed-log-goes-on") {
            self.fenced();
        }
    }

    /// A follower has applied a roll of this segment that this node has not applied yet. After a
    /// proposal that is expected, and parked requests wait for the result. Otherwise the controller
    /// sealed the segment.
    pub fn replica_sealed(&mut self) {
        if self.may_commit() {
            self.phase = Phase::Fenced;
        }
    }

    /// Turns a fenced leader into a follower, which answers the fence request, and truncates its
    /// log when the segment is sealed. Producers below the end get their response then.
    ///
    /// # Panics
    /// When it is not fenced: the log of an active leader still grows.
    #[must_use]
    pub fn into_follower(self, writer: Writer) -> ReplicaSegment {
        assert_eq!(self.phase, Phase::Fenced, "only a fenced leader becomes a follower");
        assert_eq!(writer.node, self.me.node, "this node wrote the segment");
        walrus_types::rare::Branch::LeaderBecomesFollower.reached();
        let cursors = self.cursors;
        let sum = self.tally.all();
        let durable = cursors.durable_end(self.me).expect("the leader is one of the replicas");
        let marks = (cursors.base(), cursors.high_watermark(), durable);
        ReplicaSegment::of_leader(self.me, writer, self.epoch, marks, sum, self.producers)
    }

    /// The metadata says that the segment is sealed at `end`, whoever proposed it. `successor` is
    /// set if this node leads it in this broker epoch.
    ///
    /// # Panics
    /// When committed batches would be truncated, or the successor does not begin at `end`.
    pub fn sealed(
        &mut self,
        end: Offset,
        successor: Option<&OpenSegment>,
        now: UptimeMs,
    ) -> Rolled {
        assert_ne!(self.phase, Phase::Sealed, "a segment is sealed once");
        let high_watermark = self.cursors.high_watermark();
        let log_end = self.cursors.log_end();
        assert!(end >= high_watermark, "sealed at {end}, but {high_watermark} is committed");
        assert!(end <= log_end, "sealed at {end}, but the log ends at {log_end}");
        self.tally.commit(end);
        let Some(next) = successor else {
            self.phase = Phase::Sealed;
            self.cursors.sealed(end);
            self.producers.undo_from(end);
            self.producers.committed(end);
            self.tally = Tally::new(end);
            return Rolled::Stopped;
        };
        assert!(next.epoch > self.epoch, "epoch {} follows {}", next.epoch, self.epoch);
        assert_eq!(next.base, end, "the successor begins where the segment ends");
        self.epoch = next.epoch;
        self.cursors = Cursors::open(next, self.cursors.log_start(), log_end);
        self.producers.committed(end);
        self.producers.begin_segment(end);
        self.tally = std::mem::replace(&mut self.tally, Tally::new(end)).carry_over();
        self.first_append = (end < log_end).then_some(now);
        self.phase = Phase::Open;
        self.check();
        if end < log_end {
            walrus_types::rare::Branch::RollCarriesRecords.reached();
        }
        Rolled::Leads { carry: end..log_end }
    }
}
