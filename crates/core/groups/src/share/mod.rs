//! A share group (KIP-932): its members, and the queues that the leaders of partitions store here.
//!
//! Several members may read one partition, so nothing has to be revoked: a member gets its whole
//! target with its next heartbeat. `assignor.rs` computes the targets, and `queues.rs` keeps the
//! queues.

mod assignor;
mod queues;

use std::collections::{BTreeMap, BTreeSet};

use walrus_types::{Offset, TopicPartition};

pub use self::queues::QueueChange;
use crate::{
    GroupError, Heartbeat, Reconciled, State, TopicShape,
    in_flight::Context,
    limits::WAITING_INTERVAL_MS,
    records::{Part, Seat, Sharer, StoredQueue, TypedRecord},
    roster::Roster,
    topics::{Topics, partitions},
};

/// A share group at its coordinator.
///
/// Invariant: the targets together have exactly the partitions of `topics`.
#[derive(Debug, Default)]
pub(crate) struct ShareGroup {
    pub roster: Roster<Sharer>,
    /// The queue of each partition that the group has begun to read.
    pub queues: BTreeMap<TopicPartition, StoredQueue>,
    /// For each queue with writes that are not committed: its start before these.
    pub starts_before: BTreeMap<TopicPartition, Offset>,
    /// The subscribed topics that existed when the targets were computed, by name.
    topics: BTreeMap<String, TopicShape>,
    /// The partitions that each member should read, by member id.
    targets: BTreeMap<String, BTreeSet<TopicPartition>>,
}

/// A share group, for ShareGroupDescribe.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribedSharers {
    pub state: State,
    /// The group epoch.
    pub epoch: i32,
    /// The group epoch for which the assignment was computed.
    pub target_epoch: i32,
    /// The members, by their ids.
    pub members: BTreeMap<String, Seat<Sharer>>,
}

/// Checks what does not depend on the group.
pub(crate) fn validate(request: &Heartbeat) -> Result<(), GroupError> {
    if request.joins() && request.topics.as_ref().is_none_or(BTreeSet::is_empty) {
        return Err(GroupError::Invalid("a member that joins names its topics"));
    }
    request.check_any()
}

impl ShareGroup {
    /// The partitions of all members, each as often as it is assigned.
    pub(crate) fn partition_count(&self) -> usize {
        self.targets.values().map(BTreeSet::len).sum()
    }

    /// The same by what the members have got. A group that was just loaded has no targets yet.
    pub(crate) fn assigned_count(&self) -> usize {
        self.roster.seats.values().map(|seat| seat.own.assigned.len()).sum()
    }

    /// ShareGroupHeartbeat. `room` is how many more queues the coordinator can store.
    pub(crate) fn heartbeat(
        &mut self,
        request: &Heartbeat,
        room: usize,
        context: &Context<'_>,
    ) -> Result<Reconciled, GroupError> {
        let id = &request.member;
        let timing = context.limits.share;
        let Some(mut seat) = self.roster.heartbeat(request, timing.session_ms, context)? else {
            return Ok(Reconciled { epoch: request.epoch, interval_ms: 0, assignment: None });
        };
        if let Some(topics) = &request.topics
            && *topics != seat.own.topics
        {
            seat.own.topics.clone_from(topics);
            self.roster.raise_epoch();
        }
        // The targets are computed from the roster, so it needs the subscription first.
        self.roster.put(id, &seat);
        self.update_targets(room, context);

        seat.own.assigned = self.targets.get(id).cloned().unwrap_or_default();
        seat.advance_to(self.roster.target_epoch);
        self.roster.put(id, &seat);

        let mut interval_ms = timing.heartbeat_ms;
        if seat.own.assigned.is_empty() {
            interval_ms = interval_ms.min(WAITING_INTERVAL_MS);
        }
        // A member that has lost a response sends its topics again.
        let needs_assignment = request.epoch != seat.epoch || request.topics.is_some();
        let assignment = needs_assignment.then_some(seat.own.assigned);
        Ok(Reconciled { epoch: seat.epoch, interval_ms, assignment })
    }

    /// Computes new targets if members, subscriptions or topics have changed.
    fn update_targets(&mut self, room: usize, context: &Context<'_>) {
        let now = context.at.now;
        if self.roster.keeps_targets(context.limits.share.assignment_ms, now)
            || !self.roster.begin_lookup_if_due(now)
        {
            return;
        }
        let topics = self.subscribed_topics(context.topics);
        if self.roster.has_current_targets() && topics == self.topics {
            return;
        }
        if !context.memory.admits_topics(&topics, &self.topics, self.assigned_count()) {
            return;
        }
        self.roster.begin_new_targets(now);
        self.start_added_partitions(&topics, room, context.at.wall);
        self.topics = topics;
        self.targets = self.compute_targets();
    }

    /// The topics that exist and to which a member is subscribed.
    fn subscribed_topics(&self, cluster: &dyn Topics) -> BTreeMap<String, TopicShape> {
        let names: BTreeSet<&String> =
            self.roster.seats.values().flat_map(|seat| &seat.own.topics).collect();
        let mut topics = BTreeMap::new();
        for name in names {
            if let Some(topic) = cluster.find(name) {
                topics.insert(name.clone(), topic);
            }
        }
        topics
    }

    /// Divides each topic among its subscribers.
    fn compute_targets(&self) -> BTreeMap<String, BTreeSet<TopicPartition>> {
        let mut targets: BTreeMap<String, BTreeSet<TopicPartition>> = BTreeMap::new();
        for (name, topic) in &self.topics {
            let mut ids = Vec::new();
            let mut assigned = Vec::new();
            for (id, seat) in &self.roster.seats {
                if seat.own.topics.contains(name) {
                    ids.push(id);
                    assigned.push(&seat.own.assigned);
                }
            }
            for (id, target) in ids.into_iter().zip(assignor::assign(*topic, &assigned)) {
                targets.entry(id.clone()).or_default().extend(target);
            }
        }
        targets
    }

    /// The record with the current state of a part. `None` for a part that share groups lack.
    pub(crate) fn record(&self, part: &Part) -> Option<TypedRecord> {
        match part {
            Part::Epoch => Some(TypedRecord::ShareEpoch(self.roster.epoch)),
            Part::Member(id) => {
                Some(TypedRecord::Sharer(id.clone(), self.roster.seat_for_record(id)))
            }
            Part::Queue(id) => Some(TypedRecord::Queue(*id, self.queues.get(id).cloned())),
            Part::Topology => None,
        }
    }

    pub(crate) fn state(&self) -> State {
        if self.roster.seats.is_empty() { State::Empty } else { State::Stable }
    }

    /// The partitions that a member reads, by topic.
    pub(crate) fn partitions_of(&self, member: &Sharer) -> Vec<(&str, Vec<i32>)> {
        let mut by_topic = Vec::new();
        for (name, topic) in &self.topics {
            let assigned = partitions(*topic).filter(|id| member.assigned.contains(id));
            by_topic.push((name.as_str(), assigned.map(|id| id.partition.0).collect()));
        }
        by_topic
    }

    pub(crate) fn described(&self) -> DescribedSharers {
        DescribedSharers {
            state: self.state(),
            epoch: self.roster.epoch,
            target_epoch: self.roster.target_epoch,
            members: self.roster.seats.clone(),
        }
    }

    /// Asserts all invariants.
    pub(crate) fn check(&self) {
        self.roster.check();
        let existing: BTreeSet<TopicPartition> =
            self.topics.values().copied().flat_map(partitions).collect();
        let targeted: BTreeSet<TopicPartition> = self.targets.values().flatten().copied().collect();
        let unread = existing.difference(&targeted).next();
        assert!(unread.is_none(), "no target has {unread:?}");
        let unknown = targeted.difference(&existing).next();
        assert!(unknown.is_none(), "a target has {unknown:?}, which no member subscribes to");
    }

    /// Asserts what takes constant time.
    pub(crate) fn check_cheaply(&self) {
        self.roster.check_cheaply();
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::TopicId;

    use super::*;
    use crate::tests::assert_caught;

    fn sound() -> ShareGroup {
        let topic = TopicShape { id: TopicId::from_bytes([1; 16]), partitions: 2 };
        ShareGroup {
            topics: [("t".into(), topic)].into(),
            targets: [("a".into(), partitions(topic).collect())].into(),
            ..ShareGroup::default()
        }
    }

    #[test]
    fn release_builds_catch_a_broken_roster() {
        assert_caught(
            sound,
            ShareGroup::check_cheaply,
            &[(|group| group.roster.target_epoch = 1, "the targets have epoch 1")],
        );
    }

    #[test]
    fn the_whole_check_catches_targets_that_differ_from_the_topics() {
        assert_caught(
            sound,
            ShareGroup::check,
            &[
                (|group| group.targets.clear(), "no target has"),
                (|group| group.topics.clear(), "which no member subscribes to"),
            ],
        );
    }
}
