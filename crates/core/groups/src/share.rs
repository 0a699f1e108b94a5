//! A share group (KIP-932): its members, and the queues that the leaders of partitions store here.
//! Members share partitions, so nothing is revoked.

use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};

use walrus_queues::{Fenced, Saved, Stored};
use walrus_types::{Epoch, Offset, TimestampMs, TopicId, TopicPartition};

use crate::{
    GroupError, Heartbeat, Reconciled, State, TopicShape,
    in_flight::Context,
    limits::WAITING_INTERVAL_MS,
    records::{Part, Seat, Sharer, StoredQueue, TypedRecord},
    roster::Roster,
    topics::{Topics, partitions},
};

#[derive(Debug, Default)]
pub(crate) struct ShareGroup {
    pub roster: Roster<Sharer>,
    pub queues: BTreeMap<TopicPartition, StoredQueue>,
    /// The subscribed topics that exist.
    topics: BTreeMap<String, TopicShape>,
    targets: BTreeMap<String, BTreeSet<TopicPartition>>,
}

#[derive(Debug, Clone)]
pub enum QueueChange {
    /// A leader takes a queue over. If there is none yet, it gets `first`.
    Claim {
        id: TopicPartition,
        topic: String,
        number: u64,
        epoch: Epoch,
        first: Option<Saved>,
    },
    Write {
        id: TopicPartition,
        claim: u64,
        serial: u64,
        saved: Saved,
    },
    /// Replaces queues. It needs a group without members, and creates a missing one.
    Reset(Vec<(TopicPartition, StoredQueue)>),
    /// It needs a group without members.
    Delete(BTreeSet<TopicId>),
}

/// For ShareGroupDescribe.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribedSharers {
    pub state: State,
    pub epoch: i32,
    pub target_epoch: i32,
    pub members: BTreeMap<String, Seat<Sharer>>,
}

impl ShareGroup {
    /// `room` is how many more queues the coordinator can store.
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
        if let Some(topics) = request.topics.as_ref().filter(|it| **it != seat.own.topics) {
            seat.own.topics.clone_from(topics);
            self.roster.raise_epoch();
        }
        self.roster.put(id, &seat);
        if self.roster.looks_again(context.at.now) {
            self.refresh(room, context);
        }
        seat.own.assigned = self.targets.get(id).cloned().unwrap_or_default();
        seat.advance_to(self.roster.epoch);
        self.roster.put(id, &seat);
        let assigned = seat.own.assigned;
        Ok(Reconciled {
            epoch: seat.epoch,
            interval_ms: if assigned.is_empty() {
                timing.heartbeat_ms.min(WAITING_INTERVAL_MS)
            } else {
                timing.heartbeat_ms
            },
            assignment: (request.epoch != seat.epoch || request.topics.is_some())
                .then_some(assigned),
        })
    }

    fn refresh(&mut self, room: usize, context: &Context<'_>) {
        let names: BTreeSet<&String> =
            self.roster.seats.values().flat_map(|it| &it.own.topics).collect();
        let found = names
            .into_iter()
            .filter_map(|name| Some((name.clone(), context.topics.find(name)?)))
            .collect();
        if self.roster.epoch == self.roster.target_epoch {
            if found == self.topics {
                return;
            }
            self.roster.raise_epoch();
        }
        self.start_added_partitions(&found, room, context.at.wall);
        self.topics = found;
        self.roster.target_epoch = self.roster.epoch;
        self.targets.clear();
        for (name, topic) in &self.topics {
            let readers = self.roster.seats.iter().filter(|(_, it)| it.own.topics.contains(name));
            let (ids, before): (Vec<_>, Vec<_>) =
                readers.map(|(id, it)| (id, &it.own.assigned)).unzip();
            for (id, share) in ids.into_iter().zip(assign(*topic, &before)) {
                self.targets.entry(id.clone()).or_default().extend(share);
            }
        }
    }

    /// Gives a queue to each partition that was added to a topic which the group reads. All its
    /// records are newer than the group's start in that topic, so `share.auto.offset.reset` must
    /// not skip any. This happens before a member is assigned the partition and can fetch from it.
    fn start_added_partitions(
        &mut self,
        topics: &BTreeMap<String, TopicShape>,
        room: usize,
        now: TimestampMs,
    ) {
        let mut added = Vec::new();
        for (name, topic) in topics {
            if let Some(known) = self.known_partitions(*topic) {
                added.extend(partitions(*topic).skip(known).map(|id| (id, name)));
            }
        }
        for (id, name) in added.into_iter().take(room) {
            let stored = Stored::unclaimed(Saved::starting(Offset::ZERO, Epoch(0), now));
            self.queues.insert(id, StoredQueue { topic: name.clone(), stored });
            self.roster.unsaved.insert(Part::Queue(id));
        }
    }

    /// How many partitions the topic had when the group last saw it, or `None` if the group has not
    /// begun to read it. The number is not stored, so a new coordinator has to infer it from the
    /// queues and the assignments.
    fn known_partitions(&self, topic: TopicShape) -> Option<usize> {
        let last_queue = partitions(topic).filter(|id| self.queues.contains_key(id)).last()?;
        let mut known = last_queue.partition.0 + 1;
        if let Some(seen) = self.topics.values().find(|seen| seen.id == topic.id) {
            known = known.max(seen.partitions);
        }
        for seat in self.roster.seats.values() {
            for id in seat.own.assigned.range(last_queue..).take_while(|id| id.topic == topic.id) {
                known = known.max(id.partition.0 + 1);
            }
        }
        usize::try_from(known).ok()
    }

    /// `room` is how many more queues the coordinator can store.
    pub(crate) fn change(
        &mut self,
        change: QueueChange,
        room: usize,
    ) -> Result<Option<Saved>, GroupError> {
        match change {
            QueueChange::Claim { id, topic, number, epoch, first } => {
                let queue = match (self.queues.entry(id), first) {
                    (Entry::Occupied(known), _) => known.into_mut(),
                    (_, None) => return Ok(None),
                    _ if room == 0 => return Err(GroupError::TooManyQueues),
                    (Entry::Vacant(place), Some(first)) => {
                        place.insert(StoredQueue { topic, stored: Stored::unclaimed(first) })
                    }
                };
                queue.stored.claim(number, epoch).map_err(|Fenced| GroupError::ClaimFenced)?;
                self.roster.unsaved.insert(Part::Queue(id));
                return Ok(Some(queue.stored.saved.clone()));
            }
            QueueChange::Write { id, claim, serial, saved } => {
                let queue = self.queues.get_mut(&id).ok_or(GroupError::ClaimFenced)?;
                queue
                    .stored
                    .write(claim, serial, saved)
                    .map_err(|Fenced| GroupError::ClaimFenced)?;
                self.roster.unsaved.insert(Part::Queue(id));
            }
            QueueChange::Reset(_) | QueueChange::Delete(_) if !self.roster.seats.is_empty() => {
                return Err(GroupError::NonEmpty);
            }
            QueueChange::Reset(queues) if queues.len() > room => {
                return Err(GroupError::TooManyQueues);
            }
            QueueChange::Reset(queues) => {
                self.roster.unsaved.extend(queues.iter().map(|(id, _)| Part::Queue(*id)));
                self.queues.extend(queues);
            }
            QueueChange::Delete(topics) => {
                // So the response to a repeat follows the records of the first request.
                self.roster.raise_epoch();
                self.forget(|id, _| topics.contains(&id));
            }
        }
        Ok(None)
    }

    /// Removes the queues of some topics, and returns them.
    pub(crate) fn forget(
        &mut self,
        is_gone: impl Fn(TopicId, &str) -> bool,
    ) -> Vec<(TopicPartition, StoredQueue)> {
        let gone = self.queues.extract_if(.., |id, queue| is_gone(id.topic, &queue.topic));
        let gone: Vec<_> = gone.collect();
        self.roster.unsaved.extend(gone.iter().map(|(id, _)| Part::Queue(*id)));
        gone
    }

    /// Adds the queue of a topic that was brought back, unless it has a new one already.
    pub(crate) fn bring_back(&mut self, id: TopicPartition, queue: StoredQueue) {
        if let Entry::Vacant(place) = self.queues.entry(id) {
            place.insert(queue);
            self.roster.unsaved.insert(Part::Queue(id));
        }
    }

    /// Forgets what the queues know of offsets that other records get.
    pub(crate) fn obey_cuts(&mut self, topics: &dyn Topics) {
        for (id, queue) in &mut self.queues {
            let saved = &mut queue.stored.saved;
            let Some(cut) = topics.lost_from(&queue.topic, id.partition.0, saved.epoch) else {
                continue;
            };
            let before = saved.clone();
            saved.cut(cut);
            if *saved != before {
                self.roster.unsaved.insert(Part::Queue(*id));
            }
        }
    }

    pub(crate) fn record(&self, part: &Part) -> Option<TypedRecord> {
        Some(match part {
            Part::Epoch => TypedRecord::ShareEpoch(self.roster.epoch),
            Part::Member(id) => {
                TypedRecord::Sharer(id.clone(), self.roster.seats.get(id).cloned().map(Box::new))
            }
            Part::Queue(id) => TypedRecord::Queue(*id, self.queues.get(id).cloned()),
            Part::Topology => return None,
        })
    }

    pub(crate) fn state(&self) -> State {
        if self.roster.seats.is_empty() { State::Empty } else { State::Stable }
    }

    pub(crate) fn reads(&self, member: &Sharer) -> Vec<(&str, Vec<i32>)> {
        let of = |topic| {
            partitions(topic)
                .filter(|it| member.assigned.contains(it))
                .map(|it| it.partition.0)
                .collect()
        };
        self.topics.iter().map(|(name, topic)| (&**name, of(*topic))).collect()
    }

    pub(crate) fn described(&self) -> DescribedSharers {
        DescribedSharers {
            state: self.state(),
            epoch: self.roster.epoch,
            target_epoch: self.roster.target_epoch,
            members: self.roster.seats.clone(),
        }
    }
}

/// Gives each partition to ⌈members / partitions⌉ members. They keep what they had `before`, as far
/// as that leaves the others their share.
fn assign(
    topic: TopicShape,
    before: &[&BTreeSet<TopicPartition>],
) -> Vec<BTreeSet<TopicPartition>> {
    let count = partitions(topic).count().max(1);
    let members = 0..before.len();
    let takers = members.len().div_ceil(count);
    let least = count * takers / members.len().max(1);
    let mut shares = vec![BTreeSet::new(); members.len()];
    let mut open = Vec::new();
    for partition in partitions(topic) {
        let keeps = |at: &usize| before[*at].contains(&partition) && shares[*at].len() < least;
        let keepers: Vec<usize> = members.clone().filter(keeps).take(takers).collect();
        open.extend(std::iter::repeat_n(partition, takers - keepers.len()));
        for at in keepers {
            shares[at].insert(partition);
        }
    }
    for partition in open {
        let others = members.clone().filter(|at| !shares[*at].contains(&partition));
        if let Some(at) =
            others.min_by_key(|at| (shares[*at].len(), !before[*at].contains(&partition)))
        {
            shares[at].insert(partition);
        }
    }
    shares
}
