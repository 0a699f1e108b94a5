//! What share groups and Streams groups have in common: members with epochs and sessions.
//!
//! A change takes effect in memory at once, and marks its [`Part`] as unsaved. `group/typed.rs`
//! writes those parts, and holds the response back until they are committed.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use walrus_types::{TimestampMs, UptimeMs};
use walrus_wire::subscription;

use crate::{
    At, DescribedMember, GroupError, Heartbeat,
    in_flight::Context,
    limits::{SEATS_MAX, TOPICS_EVERY_MS},
    records::{Part, Seat},
};

/// The members of a group. `M` is what the type of the group stores about each of them.
///
/// Invariants between events: `target_epoch <= epoch`; no member epoch is above `epoch`; `seats` and
/// `deadlines` have the same members.
#[derive(Debug, Default)]
pub(crate) struct Roster<M> {
    /// The group epoch. It rises when members, subscriptions or topics change.
    pub epoch: i32,
    /// The group epoch for which the targets were computed. A target is what a member should have.
    /// Targets are not written: the next coordinator computes them from what the members have.
    pub target_epoch: i32,
    /// What is stored of each member, by member id.
    pub seats: BTreeMap<String, Seat<M>>,
    /// When each member is removed unless it sends a heartbeat.
    deadlines: BTreeMap<String, UptimeMs>,
    /// When a member left last. The offsets of an empty group expire from then on.
    pub empty_since: TimestampMs,
    /// The parts of the group that have changed, and whose records are not written yet.
    pub unsaved: BTreeSet<Part>,
    /// When the group last looked up its topics.
    topics_at: UptimeMs,
    /// When this coordinator last computed the targets.
    targets_at: Option<UptimeMs>,
}

impl<M: Clone + Default + PartialEq> Roster<M> {
    /// Applies the record of a member. Without a seat the member is gone.
    pub(crate) fn replay(&mut self, id: String, seat: Option<Box<Seat<M>>>) {
        match seat {
            Some(seat) => self.seats.insert(id, *seat),
            None => self.seats.remove(&id),
        };
    }

    /// Starts the sessions after all records were read.
    pub(crate) fn resume(&mut self, session_ms: u32, now: UptimeMs) {
        let deadline = UptimeMs(now.0.saturating_add(session_ms.into()));
        // Only a damaged record has a negative epoch. A member that sent it back would leave.
        self.epoch = self.epoch.max(0);
        for (id, seat) in &self.seats {
            self.deadlines.insert(id.clone(), deadline);
            // The log can have the record of a member and lack that of its epoch.
            self.epoch = self.epoch.max(seat.epoch);
        }
        // The targets have to be computed again, and may differ from those of the last coordinator.
        self.raise_epoch();
    }

    /// Makes the targets outdated.
    pub(crate) fn raise_epoch(&mut self) {
        self.epoch = self.epoch.saturating_add(1);
        self.unsaved.insert(Part::Epoch);
    }

    /// Whether the targets belong to the current epoch.
    pub(crate) const fn has_current_targets(&self) -> bool {
        self.target_epoch == self.epoch
    }

    /// Whether the targets are younger than the assignment interval, and so have to stay.
    pub(crate) fn keeps_targets(&self, interval_ms: u32, now: UptimeMs) -> bool {
        self.targets_at.is_some_and(|at| now.since(at) < u64::from(interval_ms))
    }

    /// Notes that the group computes new targets. If the epoch has not risen since the last ones, it
    /// rises now, because members learn of new targets by a new epoch.
    pub(crate) fn begin_new_targets(&mut self, now: UptimeMs) {
        self.targets_at = Some(now);
        if self.has_current_targets() {
            self.raise_epoch();
        }
        self.target_epoch = self.epoch;
    }

    /// Whether the group has to look up its topics now. The caller is taken to do so.
    pub(crate) fn begin_lookup_if_due(&mut self, now: UptimeMs) -> bool {
        let is_due = !self.has_current_targets() || now.since(self.topics_at) >= TOPICS_EVERY_MS;
        if is_due {
            self.topics_at = now;
        }
        is_due
    }

    /// Lets a member join, stay or leave. Returns a copy of its seat, or `None` if it has left.
    ///
    /// The caller completes the copy and has to [`Roster::put`] it, which is when a new member gets
    /// its seat.
    pub(crate) fn heartbeat(
        &mut self,
        request: &Heartbeat,
        session_ms: u32,
        context: &Context<'_>,
    ) -> Result<Option<Seat<M>>, GroupError> {
        let id = &request.member;
        if request.epoch < 0 && self.seats.contains_key(id) {
            self.remove(id, context.at);
            return Ok(None);
        }
        let mut seat = match self.seats.get(id) {
            Some(seat) if seat.accepts(request.epoch) => seat.clone(),
            Some(_) => return Err(GroupError::FencedEpoch),
            None => self.admit(request, context)?,
        };
        self.deadlines.insert(id.clone(), context.after(session_ms.into()));
        seat.client_id.clone_from(&request.client_id);
        seat.client_host.clone_from(&request.client_host);
        if request.rack.is_some() {
            seat.rack.clone_from(&request.rack);
        }
        Ok(Some(seat))
    }

    /// An empty seat for a member that the group does not know.
    fn admit(&mut self, request: &Heartbeat, context: &Context<'_>) -> Result<Seat<M>, GroupError> {
        if !request.joins() {
            return Err(GroupError::UnknownMember);
        }
        if self.seats.len() >= context.limits.members_max.min(SEATS_MAX) {
            return Err(GroupError::GroupFull);
        }
        context.memory.admit_member()?;
        self.raise_epoch();
        Ok(Seat::default())
    }

    /// Stores the seat of a member. Most heartbeats change nothing, and those write no record.
    pub(crate) fn put(&mut self, id: &str, seat: &Seat<M>) {
        if self.seats.get(id) != Some(seat) {
            self.seats.insert(id.to_owned(), seat.clone());
            self.unsaved.insert(Part::Member(id.to_owned()));
            self.check_seat(id, seat);
        }
    }

    /// Removes a member at `limit` at the latest, unless a later heartbeat renews its session.
    pub(crate) fn shorten_session(&mut self, id: &str, limit: UptimeMs) {
        if let Some(deadline) = self.deadlines.get_mut(id) {
            *deadline = limit.min(*deadline);
        }
    }

    /// When the next session ends.
    pub(crate) fn deadline(&self) -> Option<UptimeMs> {
        self.deadlines.values().min().copied()
    }

    /// Removes the members whose session is over.
    pub(crate) fn tick(&mut self, at: At) {
        let over = self.deadlines.iter().filter(|(_, deadline)| **deadline <= at.now);
        let ids: Vec<String> = over.map(|(id, _)| id.clone()).collect();
        for id in ids {
            self.remove(&id, at);
        }
    }

    pub(crate) fn remove_all(&mut self, at: At) {
        let ids: Vec<String> = self.seats.keys().cloned().collect();
        for id in ids {
            self.remove(&id, at);
        }
    }

    fn remove(&mut self, id: &str, at: At) {
        self.seats.remove(id);
        self.deadlines.remove(id);
        self.unsaved.insert(Part::Member(id.to_owned()));
        self.empty_since = at.wall;
        self.raise_epoch();
    }

    /// What the record of a member has: its seat, or `None` if it is gone.
    pub(crate) fn seat_for_record(&self, id: &str) -> Option<Box<Seat<M>>> {
        self.seats.get(id).cloned().map(Box::new)
    }

    /// The parts of all members.
    pub(crate) fn member_parts(&self) -> impl Iterator<Item = Part> {
        self.seats.keys().cloned().map(Part::Member)
    }

    /// The members in the form of a classic group. `partitions_of` gives what a member reads, by topic.
    pub(crate) fn described<'a>(
        &self,
        partitions_of: impl Fn(&M) -> Vec<(&'a str, Vec<i32>)>,
    ) -> Vec<DescribedMember> {
        let members = self.seats.iter().map(|(id, seat)| DescribedMember {
            member: id.clone(),
            instance: None,
            client_id: seat.client_id.clone(),
            client_host: seat.client_host.clone(),
            metadata: Bytes::new(),
            assignment: subscription::assignment(&partitions_of(&seat.own)),
        });
        members.collect()
    }

    /// Asserts all invariants.
    pub(crate) fn check(&self) {
        self.check_cheaply();
        for (id, seat) in &self.seats {
            self.check_seat(id, seat);
        }
    }

    /// Asserts what takes constant time.
    pub(crate) fn check_cheaply(&self) {
        let Self { epoch, target_epoch, .. } = self;
        assert!(target_epoch <= epoch, "the targets have epoch {target_epoch}, the group {epoch}");
        let members = self.seats.len();
        let sessions = self.deadlines.len();
        assert!(members == sessions, "{members} members have {sessions} sessions");
    }

    /// All builds assert this for each seat that changes.
    fn check_seat(&self, id: &str, seat: &Seat<M>) {
        assert!(self.deadlines.contains_key(id), "member {id} has no session");
        assert!(
            seat.epoch <= self.epoch,
            "member {id} has epoch {}, the group {}",
            seat.epoch,
            self.epoch
        );
    }
}

impl<M> Seat<M> {
    /// Whether the member may send this epoch. With 0 it joins again, and it sends its previous
    /// epoch if it has missed a response.
    const fn accepts(&self, epoch: i32) -> bool {
        epoch == 0 || epoch == self.epoch || epoch == self.previous_epoch
    }

    /// Gives the member this epoch.
    pub(crate) const fn advance_to(&mut self, epoch: i32) {
        if self.epoch != epoch {
            self.previous_epoch = self.epoch;
            self.epoch = epoch;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::assert_caught;

    /// A loaded roster with the member `a`. The group epoch is 4.
    fn sound() -> Roster<()> {
        let mut roster = Roster::default();
        roster.replay("a".into(), Some(Box::new(Seat { epoch: 3, ..Seat::default() })));
        roster.resume(1_000, UptimeMs(0));
        roster
    }

    #[test]
    fn release_builds_catch_targets_from_the_future_and_a_lost_session() {
        assert_caught(
            sound,
            Roster::check_cheaply,
            &[
                (|roster| roster.target_epoch = 5, "the targets have epoch 5"),
                (|roster| roster.deadlines.clear(), "1 members have 0 sessions"),
            ],
        );
    }

    #[test]
    fn the_whole_check_catches_any_broken_seat() {
        assert_caught(
            sound,
            Roster::check,
            &[
                (|roster| roster.epoch = 2, "member a has epoch 3"),
                (|roster| roster.deadlines = [("b".into(), UptimeMs(0))].into(), "has no session"),
            ],
        );
    }

    #[test]
    #[should_panic(expected = "member a has epoch 5")]
    fn a_seat_is_checked_when_it_changes() {
        sound().put("a", &Seat { epoch: 5, ..Seat::default() });
    }
}
