//! A group: its members, its generation and its committed offsets.
//!
//! ```text
//!            join                  all joined, or time is up         leader's assignment committed
//!   Empty ---------> Preparing ------------------------> Completing ------------------> Stable
//!     ^                |   ^      next generation             |                            |
//!     |  no members    |   |                                  |  a member joins, leaves,   |
//!     +----------------+   +----------------------------------+  or changes its protocols  |
//!     |                    +---------------------------------------------------------------+
//!     +--> Dead: its deletion is written; removed when that is committed, Empty when it is refused
//! ```
//!
//! This file has the state. `group/join.rs` adds members, `group/rebalance.rs` moves between the
//! phases, `group/replace.rs` replaces a static member that has restarted, `group/sync.rs`
//! distributes assignments, and `group/commit.rs` handles offsets. `group/cuts.rs` and
//! `group/shelf.rs` keep them right when a log is cut, deleted or brought back. A group with the consumer protocol
//! stays in the phase `Empty`: see `group/consumer.rs`.

mod check;
mod commit;
mod consumer;
mod cuts;
mod join;
mod rebalance;
mod replace;
mod shelf;
pub(crate) mod size;
mod sync;
mod typed;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use walrus_types::{TimestampMs, UptimeMs};
use walrus_wire::subscription::{self, CONSUMER};

use crate::{
    consumer::Consumers,
    errors::GroupError,
    in_flight::{Change, Context},
    member::Member,
    offsets::{NamedPartition, Offsets},
    records::{GroupValue, Record},
    requests::Identity,
    shelf::Shelved,
    typed::Typed,
};

/// The phase of the rebalance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    /// No members.
    Empty,
    /// Waits for the members to join, until all have joined or the time is over.
    Preparing {
        until: UptimeMs,
        /// Set if the group was empty: then it waits for more members in any case.
        initial: Option<Initial>,
    },
    /// The generation waits for the leader's assignments.
    Completing {
        /// Members without a SyncGroup by then are removed.
        until: UptimeMs,
        /// The record with the assignments is written, but not known to be committed.
        assigning: bool,
    },
    /// The assignments are in force. Members without a SyncGroup by `until` are removed.
    Stable { until: UptimeMs },
    /// The deletion is being written.
    Dead,
}

/// The first rebalance of a group that was empty.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Initial {
    /// How much longer than `until` it may wait.
    remaining_ms: u64,
    /// A member has joined since the wait began, so there may be more.
    came: bool,
}

/// A member that got a member id and has not joined with it yet (KIP-394).
#[derive(Debug)]
struct PendingMember {
    id: String,
    expires: UptimeMs,
}

/// Invariants: `leader`, the values of `instances` and `unsynced` are members; `Empty` and `Dead`
/// have no members; `Completing` and `Stable` have a `protocol` and a `leader`; only in `Completing`
/// does a member wait for its assignment; of `members`, `consumers` and `typed`, one at most is in use.
/// `group/check.rs` asserts them.
#[derive(Debug)]
pub(crate) struct Group {
    pub(crate) id: String,
    pub(crate) phase: Phase,
    /// The time of the last change of the phase.
    since: TimestampMs,
    pub(crate) protocol_type: Option<String>,
    pub(crate) generation: i32,
    pub(crate) protocol: Option<String>,
    leader: Option<String>,
    pub(crate) members: BTreeMap<String, Member>,
    /// The member ids of static members, by instance id.
    instances: BTreeMap<String, String>,
    pending: VecDeque<PendingMember>,
    /// Members of this generation that have not sent a SyncGroup.
    unsynced: BTreeSet<String>,
    /// The topics to which the members are subscribed; `None` if their metadata cannot be read.
    subscribed: Option<BTreeSet<String>>,
    /// Set if the group uses the consumer protocol. Then it has no `members`.
    pub(crate) consumers: Option<Box<Consumers>>,
    /// Set for a share group or a Streams group. Then it has neither `members` nor `consumers`.
    pub(crate) typed: Option<Typed>,
    pub(crate) offsets: Offsets,
    /// Its positions in deleted topics.
    pub(crate) shelf: BTreeMap<NamedPartition, Shelved>,
    /// The last committed record of the group.
    persisted: Option<GroupValue>,
    /// The number of the group's appends whose outcome is not known.
    in_flight: usize,
    /// When the coordinator calls [`Group::tick`] next. Only the coordinator uses it.
    pub(crate) timer: Option<UptimeMs>,
    /// Its [`Group::content_bytes`] after the last event. Only the coordinator uses it.
    pub(crate) counted_bytes: usize,
}

impl Group {
    pub(crate) fn new(id: &str, wall: TimestampMs) -> Self {
        Self {
            id: id.to_owned(),
            phase: Phase::Empty,
            since: wall,
            protocol_type: None,
            generation: 0,
            protocol: None,
            leader: None,
            members: BTreeMap::new(),
            instances: BTreeMap::new(),
            pending: VecDeque::new(),
            unsynced: BTreeSet::new(),
            subscribed: None,
            consumers: None,
            typed: None,
            offsets: Offsets::default(),
            shelf: BTreeMap::new(),
            persisted: None,
            in_flight: 0,
            timer: None,
            counted_bytes: 0,
        }
    }

    /// A group from its records. The sessions of its members start now.
    pub(crate) fn restored(
        id: &str,
        value: Option<GroupValue>,
        offsets: Offsets,
        now: UptimeMs,
    ) -> Self {
        let mut group = Self { offsets, ..Self::new(id, TimestampMs::NONE) };
        let Some(value) = value else { return group };
        group.since = value.since;
        group.protocol_type = Some(value.protocol_type.clone()).filter(|name| !name.is_empty());
        group.generation = value.generation;
        group.protocol.clone_from(&value.protocol);
        let protocol = value.protocol.as_deref().unwrap_or_default();
        for stored in &value.members {
            // A damaged record can list a member twice, with two instance ids.
            if group.members.contains_key(&stored.member) {
                continue;
            }
            let member = Member::restored(stored, protocol, now);
            if let Some(instance) = &member.instance {
                group.instances.insert(instance.clone(), member.id.clone());
            }
            group.members.insert(member.id.clone(), member);
        }
        if !group.members.is_empty() {
            group.phase = Phase::Stable { until: now };
            group.leader = value.leader.clone().filter(|id| group.members.contains_key(id));
            group.elect_if_leaderless();
            group.protocol.get_or_insert_default();
        }
        group.subscribed = group.subscription();
        group.persisted = Some(value);
        group
    }

    /// Whether the group has no state, so that it can be removed from memory.
    pub(crate) fn is_vacant(&self) -> bool {
        self.phase == Phase::Empty
            && self.pending.is_empty()
            && self.offsets.is_empty()
            && self.shelf.is_empty()
            && self.persisted.is_none()
            && self.consumers.is_none()
            && self.typed.is_none()
            && self.in_flight == 0
    }

    /// Starts a rebalance if the group was loaded with more members than are allowed now.
    pub(crate) fn shrink_if_over(&mut self, context: &mut Context<'_>) {
        if self.members.len() > context.limits.members_max {
            self.rebalance(context);
        }
    }

    /// The records from which the group can be loaded.
    pub(crate) fn snapshot(&self) -> impl Iterator<Item = Record> {
        let offsets = self.offsets.iter().map(|(topic, partition, offset)| Record::Offset {
            key: self.key((topic.to_owned(), partition)),
            value: Some(offset.clone()),
        });
        let value = self.persisted.clone();
        let members =
            value.map(|value| Record::Group { group: self.id.clone(), value: Some(value) });
        let pending = self.offsets.pending().map(|(named, producer, offset)| {
            Record::PendingOffset { producer, key: self.key(named.clone()), value: offset.clone() }
        });
        let consumers = self.consumers.iter().flat_map(|consumers| consumers.snapshot());
        let consumers = consumers.map(|record| Record::Consumer { group: self.id.clone(), record });
        let typed = self
            .typed
            .iter()
            .flat_map(Typed::snapshot)
            .map(|record| Record::Typed { group: self.id.clone(), record });
        let shelf = self.shelf.keys().map(|named| self.shelf_record(named));
        offsets.chain(pending).chain(members).chain(consumers).chain(typed).chain(shelf)
    }

    /// When [`Group::tick`] has to be called.
    pub(crate) fn deadline(&self) -> Option<UptimeMs> {
        let phase = match self.phase {
            Phase::Preparing { until, .. } | Phase::Completing { until, .. } => Some(until),
            Phase::Stable { until } if !self.unsynced.is_empty() => Some(until),
            Phase::Stable { .. } | Phase::Empty | Phase::Dead => None,
        };
        let members = self.members.values().filter_map(Member::deadline);
        let pending = self.pending.iter().map(|pending| pending.expires);
        let consumers = self.consumers.as_ref().and_then(|consumers| consumers.deadline());
        members
            .chain(pending)
            .chain(phase)
            .chain(consumers)
            .chain(self.typed.as_ref().and_then(Typed::deadline))
            .min()
    }

    /// Checks that the request comes from a member of the current generation.
    fn check_generation(&self, identity: Identity<'_>) -> Result<(), GroupError> {
        if self.phase == Phase::Dead {
            return Err(GroupError::NotAvailable);
        }
        self.check_member(identity.member, identity.instance)?;
        if identity.generation != self.generation {
            return Err(GroupError::IllegalGeneration);
        }
        Ok(())
    }

    fn check_member(&self, member: &str, instance: Option<&str>) -> Result<(), GroupError> {
        if let Some(instance) = instance {
            match self.instances.get(instance) {
                None => return Err(GroupError::UnknownMember),
                Some(id) if id != member => return Err(GroupError::FencedInstance),
                Some(_) => {}
            }
        }
        if self.members.contains_key(member) { Ok(()) } else { Err(GroupError::UnknownMember) }
    }

    /// Removes a member, and refuses its requests that wait.
    fn remove(&mut self, id: &str, context: &mut Context<'_>) {
        let Some(mut gone) = self.members.remove(id) else { return };
        gone.answer_waiting(GroupError::UnknownMember, context);
        if let Some(instance) = gone.instance {
            self.instances.remove(&instance);
        }
        self.unsynced.remove(id);
        if self.leader.as_deref() == Some(id) {
            self.leader = None;
            self.elect_if_leaderless();
        }
    }

    fn elect_if_leaderless(&mut self) {
        if self.leader.is_none() {
            self.leader = self.members.keys().next().cloned();
        }
    }

    /// Whether a member is subscribed to `topic`. If that is unknown, consumers count as
    /// subscribed.
    pub(crate) fn is_subscribed(&self, topic: &str) -> bool {
        if let Some(consumers) = &self.consumers {
            return consumers.is_subscribed(topic);
        }
        if let Some(streams) = self.as_streams() {
            return self.has_consumers() && streams.topology.topics().any(|name| name == topic);
        }
        match &self.subscribed {
            Some(topics) => topics.contains(topic),
            None => self.protocol_type.as_deref() == Some(CONSUMER),
        }
    }

    /// The topics to which the members of the generation are subscribed.
    fn subscription(&self) -> Option<BTreeSet<String>> {
        if self.members.is_empty() {
            return Some(BTreeSet::new());
        }
        let protocol = self.protocol.as_deref()?;
        if self.protocol_type.as_deref() != Some(CONSUMER) {
            return None;
        }
        let mut all = BTreeSet::new();
        for member in self.members.values() {
            all.extend(subscription::topics(&member.metadata(protocol))?);
        }
        Some(all)
    }

    /// The group for its record, with the current assignments or with new ones.
    fn value(
        &self,
        wall: TimestampMs,
        assignments: Option<&BTreeMap<String, Bytes>>,
    ) -> GroupValue {
        let protocol = self.protocol.as_deref().unwrap_or_default();
        GroupValue {
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            generation: self.generation,
            protocol: self.protocol.clone(),
            leader: self.leader.clone(),
            since: wall,
            members: self
                .members
                .values()
                .map(|member| member.value(protocol, assignments))
                .collect(),
        }
    }

    fn append(&mut self, context: &mut Context<'_>, change: Change, records: Vec<Record>) {
        self.in_flight += 1;
        context.append(&self.id, change, records);
    }

    fn append_value(&mut self, context: &mut Context<'_>, change: Change, value: GroupValue) {
        let record = Record::Group { group: self.id.clone(), value: Some(value) };
        self.append(context, change, vec![record]);
    }

    /// The approximate size of the group's record.
    fn bytes(&self) -> usize {
        self.members.values().map(Member::bytes).sum()
    }

    pub(crate) fn leader(&self) -> Option<&str> {
        self.leader.as_deref()
    }
}

impl Member {
    /// Refuses the member's requests that wait.
    fn answer_waiting(&mut self, error: GroupError, context: &mut Context<'_>) {
        if let Some(waiter) = self.joining.take() {
            context.refuse_join(waiter, error, &self.id);
        }
        if let Some(waiter) = self.syncing.take() {
            context.answer(waiter, crate::Answer::Sync(Err(error)));
        }
    }
}
