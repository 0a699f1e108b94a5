//! How the open segment of a led partition ends: by a roll, a seal by the controller, a fence, a
//! deletion or a failure.
//!
//! A roll begins here; [`super::roll`] proposes it, and the result returns through
//! [`Partition::sealed`]. Everything happens under the partition's lock.

use std::{fmt, ops::Range, sync::Arc, time::Duration};

use bytes::{Bytes, BytesMut};
use tokio::time::Instant;
use tracing::{error, warn};
use walrus_metadata::Placement;
use walrus_replication::{
    Accepted, Advance, AppendFailure, OpenSegment, ProducerTable, ReplicaSegment, RollReason,
    Rolled, UptimeMs, WrittenBy,
};
use walrus_storage::segment::{Admission, AppendError, Segment};
use walrus_types::{Epoch, Offset, batch, batch::BatchHeader, planted};

use super::{
    Partition,
    append::Core,
    followers::{self, Followers},
};

/// A sealed segment and the state of its producers.
#[derive(Debug)]
pub struct SealOutcome {
    pub sealed: Arc<Segment>,
    pub end: Offset,
    /// As of the end of the segment.
    pub producers: ProducerTable,
    /// How long the roll delayed appends; `None` if it delayed none, or if another broker leads the
    /// next segment.
    pub parked: Option<Duration>,
}

/// The next segment, led by this broker too.
#[derive(Debug)]
pub struct Successor {
    /// Its record in the metadata.
    pub record: OpenSegment,
    pub written_by: WrittenBy,
    /// See [`walrus_metadata::Chain::divided_before`].
    pub divided_before: Offset,
    pub segment: Arc<Segment>,
    /// Batches past the end of the previous segment, to be written to this one first.
    pub carried: Vec<Bytes>,
}

impl Partition {
    /// Begins a roll if a limit is reached. Called after appends and by the monitor.
    pub fn look_at_limits(self: &Arc<Self>, now: UptimeMs) {
        self.roll_if_due(&mut self.core.lock(), now);
    }

    pub(super) fn roll_if_due(self: &Arc<Self>, core: &mut Core, now: UptimeMs) {
        if core.closed.is_none()
            && let Some(reason) = core.leader.roll_due(now)
        {
            self.begin_roll_locked(core, reason, now);
        }
    }

    /// Begins a roll for the given reason. Returns false when there is nothing to roll, or a roll
    /// is in progress.
    pub fn begin_roll(self: &Arc<Self>, reason: RollReason, now: UptimeMs) -> bool {
        let mut core = self.core.lock();
        core.closed.is_none() && self.begin_roll_locked(&mut core, reason, now)
    }

    /// Like [`Partition::begin_roll`], for the segment of `epoch`, to replicas that the controller
    /// chose.
    pub fn begin_roll_to(
        self: &Arc<Self>,
        epoch: Epoch,
        reason: RollReason,
        to: Placement,
        now: UptimeMs,
    ) -> bool {
        let mut core = self.core.lock();
        if core.closed.is_some() || core.leader.epoch() != epoch {
            return false;
        }
        core.wanted = Some(to);
        let begun = self.begin_roll_locked(&mut core, reason, now);
        if !begun {
            core.wanted = None;
        }
        begun
    }

    /// Like [`Partition::begin_roll`], for the segment of `epoch`. The roll does not wait for `without`,
    /// a follower that cannot store batches.
    pub fn begin_roll_without(
        self: &Arc<Self>,
        epoch: Epoch,
        reason: RollReason,
        without: Option<walrus_types::ReplicaId>,
        now: UptimeMs,
    ) {
        let mut core = self.core.lock();
        if core.closed.is_some() || core.leader.epoch() != epoch {
            return;
        }
        if let Some(follower) = without {
            core.leader.set_live(follower, false);
        }
        let reason = if core.leader.has_quorum() { reason } else { RollReason::QuorumLost };
        self.begin_roll_locked(&mut core, reason, now);
    }

    /// Takes the replicas that the controller chose for the next segment.
    pub(super) fn take_wanted(&self) -> Option<Placement> {
        self.core.lock().wanted.take()
    }

    pub(super) fn begin_roll_locked(
        self: &Arc<Self>,
        core: &mut Core,
        reason: RollReason,
        now: UptimeMs,
    ) -> bool {
        match core.leader.begin_roll(reason, now) {
            Ok(Some(proposal)) => {
                core.lease.proposed(now);
                self.context.rolls.propose(self, proposal);
            }
            // Batches are still being flushed; the last flush returns the proposal.
            Ok(None) => {}
            Err(_refusal) => return false,
        }
        core.parks_since.get_or_insert_with(Instant::now);
        true
    }

    /// The metadata has sealed the open segment at `end`. With `next`, this broker also leads the
    /// next segment, and delayed appends continue there. Otherwise all waiting requests past `end`
    /// fail.
    ///
    /// Returns `None` when the seal was already known.
    ///
    /// # Panics
    /// When committed batches would be truncated (I4).
    pub fn sealed(
        self: &Arc<Self>,
        end: Offset,
        next: Option<Successor>,
        now: UptimeMs,
    ) -> Option<SealOutcome> {
        let mut core = self.core.lock();
        let known = next.as_ref().is_some_and(|next| core.leader.epoch() >= next.record.epoch);
        if core.closed.is_some() || known {
            return None;
        }
        let sealed = Arc::clone(&core.open);
        let parks_since = core.parks_since.take();
        // Everything below the end is committed, whoever sealed the segment.
        self.advance(&mut core, Advance { high_watermark: Some(end), propose: None });
        let mut producers = core.leader.producers().clone();
        producers.undo_from(end);
        let mut parked = None;
        if let Some(next) = next {
            self.go_on(&mut core, end, next, now);
            parked =
                if core.closed.is_none() { parks_since.map(|since| since.elapsed()) } else { None };
        } else {
            let rolled = core.leader.sealed(end, None, now);
            assert_eq!(rolled, Rolled::Stopped, "no successor was given");
            self.close_locked(&mut core, &AppendFailure::NotLeader);
        }
        Some(SealOutcome { sealed, end, producers, parked })
    }

    /// Continues with the next segment.
    fn go_on(self: &Arc<Self>, core: &mut Core, end: Offset, next: Successor, now: UptimeMs) {
        let Successor { record, written_by, divided_before, segment, carried } = next;
        let rolled = core.leader.sealed(end, Some(&record), now);
        let Rolled::Leads { carry } = rolled else { unreachable!("a successor was given") };
        core.leader.set_written_by(written_by);
        core.leader.set_divided_before(divided_before);
        core.open = segment;
        core.followers = Followers::open(self.id(), self.me(), &record, carry.end, &self.context);
        core.lease = followers::lease(self.me(), &record);
        // Reads that waited for the outcome of the roll can be confirmed now.
        core.probed_at = None;
        core.until_answered.wake();
        if core.leader.commits_below_min_insync() {
            // These batches will be committed with fewer replicas than min.insync.replicas (M12).
            core.committed.fail(&AppendFailure::TooFewCopiesAfterAppend);
        }
        for batch in carried {
            if let Err(why) = self.take_along(core, &batch, record.epoch) {
                return self.give_up(core, &why);
            }
        }
        self.begin_replicating(core);
        self.append_parked(core, now);
    }

    /// Writes an uncommitted batch of the sealed segment to the next one, at the same offset.
    fn take_along(
        self: &Arc<Self>,
        core: &mut Core,
        batch: &[u8],
        epoch: Epoch,
    ) -> Result<(), AppendError> {
        let header = BatchHeader::parse(batch).expect("the store gives whole batches");
        let mut bytes = BytesMut::from(batch);
        batch::set_place(&mut bytes, header.base_offset, epoch);
        let done = self.done(epoch, header.end());
        core.open.append_with(bytes.freeze(), Admission::Admitted, done).map(|_stored| ())
    }

    /// Uncommitted batches cannot be copied to the next segment. Their offsets are taken, so the
    /// partition can only continue after a seal by the controller, and that needs a new broker epoch.
    pub(super) fn give_up(&self, core: &mut Core, why: &dyn fmt::Display) {
        if core.closed.is_some() {
            return;
        }
        walrus_types::rare::Branch::RollCarryFailed.reached();
        error!(partition = %self.id(), %why, "cannot copy uncommitted records to the next segment");
        core.leader.fenced();
        if planted::is("carried-batches-lost") {
            return self.close_locked(core, &AppendFailure::Storage(why.to_string()));
        }
        self.close_locked(core, &AppendFailure::NotLeader);
        self.context.lease.set_fenced("a partition that cannot continue");
    }

    /// The uncommitted part of the open segment.
    pub fn uncommitted(&self) -> (Arc<Segment>, Range<Offset>) {
        let core = self.core.lock();
        let cursors = core.leader.cursors();
        (Arc::clone(&core.open), cursors.high_watermark()..cursors.log_end())
    }

    fn append_parked(self: &Arc<Self>, core: &mut Core, now: UptimeMs) {
        while core.leader.parked() > 0 {
            let parked = core.parked.pop_front().expect("the leader counts those that are there");
            if let Some(before) = self.refused_before(&parked.batch.header, &parked.reply, now) {
                core.leader.parked_gone();
                parked.reply.refuse(before, now);
                continue;
            }
            let judged = core.leader.append_parked(&parked.batch.header, parked.acks, now);
            if judged == Ok(Accepted::Parked) {
                core.parked.push_front(parked);
                return;
            }
            self.carry_out(core, judged, parked);
        }
    }

    /// The topic was deleted: all waiting and later requests fail.
    pub fn deleted(&self) {
        self.close(&AppendFailure::Deleted);
    }

    /// The store failed: nothing that waits will become durable.
    pub(super) fn failed(&self, failure: &AppendFailure) {
        if self.close(failure) {
            warn!(partition = %self.id(), why = %failure, "partition stopped: the log of this broker has failed");
        }
    }

    fn close(&self, failure: &AppendFailure) -> bool {
        let mut core = self.core.lock();
        let closes = core.closed.is_none();
        if closes {
            core.leader.fenced();
            self.close_locked(&mut core, failure);
        }
        closes
    }

    /// The log refused a batch. The outcome of earlier batches is reported later.
    pub(super) fn stop(&self, core: &mut Core, failure: &AppendFailure) {
        if core.closed.is_none() {
            warn!(partition = %self.id(), why = %failure, "partition stopped: the log of this broker has failed");
            core.leader.log_failed();
            self.close_locked(core, failure);
        }
    }

    /// Fails all waiting and later requests.
    fn close_locked(&self, core: &mut Core, failure: &AppendFailure) {
        core.closed = Some(failure.clone());
        core.followers = None;
        // Their batches are in the log, and may or may not stay there.
        let stored = match failure {
            AppendFailure::NotLeader => &AppendFailure::Overtaken,
            other => other,
        };
        core.flushed.fail(stored);
        core.committed.fail(stored);
        refuse_parked(core, failure, self.context.clock.uptime());
        core.watchers.wake();
        core.until_closed.wake();
        core.until_answered.wake();
    }

    /// This broker epoch is fenced: converts the leader into a follower. Returns `None` when the
    /// partition was closed before.
    pub fn fenced(&self) -> Option<(ReplicaSegment, Arc<Segment>)> {
        let mut core = self.core.lock();
        if core.closed.is_some() {
            return None;
        }
        core.leader.fenced();
        let leader = core.leader.clone();
        let segment = Arc::clone(&core.open);
        self.close_locked(&mut core, &AppendFailure::NotLeader);
        Some((leader.into_follower(self.context.writer), segment))
    }

    /// This broker has no contact with the cluster, so another one may lead by now. Without a
    /// lease, waiting requests fail, and clients look for the leader. Appended batches stay: they
    /// may still be committed, and a retry then returns their offsets.
    pub fn fail_waiting(&self, now: UptimeMs) {
        let mut core = self.core.lock();
        if core.closed.is_some() || self.may_append(&core, now) {
            return;
        }
        core.committed.fail(&AppendFailure::Overtaken);
        refuse_parked(&mut core, &AppendFailure::NotLeader, now);
    }
}

/// Fails delayed appends. None of them was stored; the decider forgets them too.
fn refuse_parked(core: &mut Core, failure: &AppendFailure, now: UptimeMs) {
    while let Some(parked) = core.parked.pop_front() {
        core.leader.parked_gone();
        parked.reply.refuse(failure.clone(), now);
    }
}
