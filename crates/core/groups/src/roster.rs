//! What share groups and Streams groups have in common: members with epochs and sessions.

use std::collections::{BTreeMap, BTreeSet};

use walrus_types::{TimestampMs, UptimeMs};

use crate::{
    At, DescribedMember, GroupError, Heartbeat,
    in_flight::Context,
    limits::{SEATS_MAX, TOPICS_EVERY_MS},
    records::{Part, Seat},
    subscription,
};

/// A change takes effect at once, and marks its part as unsaved.
#[derive(Debug, Default)]
pub(crate) struct Roster<M> {
    /// Rises when members, subscriptions or topics change.
    pub epoch: i32,
    /// The epoch for which the targets were computed. They are not written.
    pub target_epoch: i32,
    pub seats: BTreeMap<String, Seat<M>>,
    /// When each member is removed.
    pub deadlines: BTreeMap<String, UptimeMs>,
    pub empty_since: TimestampMs,
    pub unsaved: BTreeSet<Part>,
    looked_at: UptimeMs,
}

impl<M: Clone + Default + PartialEq> Roster<M> {
    pub(crate) fn replay(&mut self, id: String, seat: Option<Box<Seat<M>>>) {
        match seat {
            Some(seat) => self.seats.insert(id, *seat),
            None => self.seats.remove(&id),
        };
    }

    /// All records were read. The sessions start now.
    pub(crate) fn resume(&mut self, session_ms: u32, now: UptimeMs) {
        let until = UptimeMs(now.0.saturating_add(session_ms.into()));
        self.deadlines = self.seats.keys().map(|id| (id.clone(), until)).collect();
        self.epoch = self.seats.values().map(|seat| seat.epoch).fold(self.epoch, i32::max);
        self.raise_epoch();
    }

    pub(crate) fn raise_epoch(&mut self) {
        self.epoch = self.epoch.saturating_add(1);
        self.unsaved.insert(Part::Epoch);
    }

    /// Whether the topics are to be looked up now.
    pub(crate) fn looks_again(&mut self, now: UptimeMs) -> bool {
        let is_due =
            self.epoch != self.target_epoch || now.since(self.looked_at) >= TOPICS_EVERY_MS;
        if is_due {
            self.looked_at = now;
        }
        is_due
    }

    /// Lets a member join, stay or leave. Returns a copy for [`Roster::put`], unless it has left.
    pub(crate) fn heartbeat(
        &mut self,
        request: &Heartbeat,
        session_ms: u32,
        context: &Context<'_>,
    ) -> Result<Option<Seat<M>>, GroupError> {
        let Heartbeat { member, epoch, client_id, client_host, rack, .. } = request;
        let seat = match self.seats.get(member) {
            None if *epoch != 0 => return Err(GroupError::UnknownMember),
            None if self.seats.len() >= context.limits.members_max.min(SEATS_MAX) => {
                return Err(GroupError::GroupFull);
            }
            None => {
                self.raise_epoch();
                Seat::default()
            }
            Some(_) if *epoch < 0 => {
                self.remove(member, context.at);
                return Ok(None);
            }
            Some(seat) if [0, seat.epoch, seat.previous_epoch].contains(epoch) => seat.clone(),
            Some(_) => return Err(GroupError::FencedEpoch),
        };
        self.deadlines.insert(member.clone(), context.after(session_ms.into()));
        Ok(Some(Seat {
            client_id: client_id.clone(),
            client_host: client_host.clone(),
            rack: rack.clone().or(seat.rack),
            ..seat
        }))
    }

    /// Returns whether the member has changed.
    pub(crate) fn put(&mut self, id: &str, seat: &Seat<M>) -> bool {
        let is_changed = self.seats.get(id) != Some(seat);
        if is_changed {
            self.seats.insert(id.to_owned(), seat.clone());
            self.unsaved.insert(Part::Member(id.to_owned()));
        }
        is_changed
    }

    fn remove(&mut self, id: &str, at: At) {
        self.seats.remove(id);
        self.deadlines.remove(id);
        self.unsaved.insert(Part::Member(id.to_owned()));
        self.empty_since = at.wall;
        self.raise_epoch();
    }

    pub(crate) fn remove_all(&mut self, at: At) {
        for id in self.seats.keys().cloned().collect::<Vec<_>>() {
            self.remove(&id, at);
        }
    }

    pub(crate) fn tick(&mut self, at: At) {
        let over = self.deadlines.iter().filter(|(_, until)| **until <= at.now);
        for id in over.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.remove(&id, at);
        }
    }

    /// In the form of a classic group. `reads` gives the partitions of a member.
    pub(crate) fn described<'a>(
        &self,
        reads: impl Fn(&M) -> Vec<(&'a str, Vec<i32>)>,
    ) -> Vec<DescribedMember> {
        let members = self.seats.iter().map(|(id, seat)| DescribedMember {
            member: id.clone(),
            instance: None,
            client_id: seat.client_id.clone(),
            client_host: seat.client_host.clone(),
            metadata: bytes::Bytes::new(),
            assignment: subscription::assignment(&reads(&seat.own)),
        });
        members.collect()
    }
}

impl<M> Seat<M> {
    pub(crate) const fn advance_to(&mut self, epoch: i32) {
        if self.epoch != epoch {
            (self.previous_epoch, self.epoch) = (self.epoch, epoch);
        }
    }
}
