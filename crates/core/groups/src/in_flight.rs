//! Appends whose outcome is not known yet, oldest first, and the context of an event, which can add
//! to them.
//!
//! The log keeps the order of appends, so outcomes arrive in the order of the queue. A client that
//! waits too long gets a timeout error, but its change stays in the queue.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use walrus_types::{
    ProducerId, UptimeMs,
    marker::{Ending, Producer},
};

use crate::{
    GroupLimits, Memory,
    effects::{Answer, AppendId, Effect, JoinRefusal, Outcome, Waiter},
    errors::{GroupError, OffsetError},
    limits::IN_FLIGHT_MAX,
    member::Member,
    offsets::{CommittedOffset, NamedPartition},
    records::Part,
    records::{GroupValue, Record},
    requests::At,
    topics::Topics,
};

/// What to change when the records of an append are committed.
#[derive(Debug)]
pub(crate) enum Change {
    /// The assignments of a generation take effect.
    Assigned { value: GroupValue, assignments: BTreeMap<String, Bytes> },
    /// A static member gets a new member id within the same generation.
    Replaced(Box<Replacement>),
    /// The group has lost its last member, or has become a classic one. No client waits for this.
    Emptied { value: GroupValue },
    /// Members of a group with the consumer protocol have changed already. The response follows.
    Consumers { response: Option<(Waiter, Answer)>, members: BTreeSet<String> },
    /// The same for parts of a share group or a Streams group.
    Typed { response: Option<(Waiter, Answer)>, parts: BTreeSet<Part> },
    /// A transaction ends, in all groups.
    Ended { waiter: Option<Waiter>, producer: ProducerId, ending: Ending },
    /// Offsets are committed, or become part of a transaction.
    Committed {
        waiter: Option<Waiter>,
        transaction: Option<Producer>,
        offsets: Vec<(NamedPartition, CommittedOffset)>,
        results: Vec<Result<(), OffsetError>>,
    },
    /// Offsets are deleted.
    Forgotten {
        waiter: Option<Waiter>,
        partitions: Vec<NamedPartition>,
        results: Vec<Result<(), OffsetError>>,
    },
    /// Positions have followed a cut, a deletion or an undelete already. If the records are not
    /// committed, the next coordinator finds the same to do.
    Followed,
    /// The group is deleted.
    Deleted { waiter: Option<Waiter> },
}

/// A static member that returned with a new member id.
#[derive(Debug)]
pub(crate) struct Replacement {
    pub(crate) value: GroupValue,
    /// The new member id.
    pub(crate) id: String,
    /// The member before the replacement.
    pub(crate) old: Member,
    pub(crate) can_skip_assignment: bool,
}

impl Change {
    /// The client that waits for this append, with the response that refuses it.
    pub(crate) fn refusal(&mut self, error: GroupError) -> Option<(Waiter, Answer)> {
        match self {
            Self::Committed { waiter, .. } => Some((waiter.take()?, Answer::Commit(Err(error)))),
            Self::Forgotten { waiter, .. } => {
                Some((waiter.take()?, Answer::DeleteOffsets(Err(error))))
            }
            Self::Deleted { waiter } => Some((waiter.take()?, Answer::DeleteGroup(Err(error)))),
            Self::Consumers { response, .. } | Self::Typed { response, .. } => {
                let (waiter, mut answer) = response.take()?;
                // A Java client ends if its heartbeat gets REQUEST_TIMED_OUT.
                let of_heartbeat =
                    if error == GroupError::TimedOut { GroupError::NotAvailable } else { error };
                match &mut answer {
                    Answer::Join(result) => {
                        *result = Err(JoinRefusal { error, member: String::new() });
                    }
                    Answer::Heartbeat(result) => *result = Err(of_heartbeat),
                    Answer::Streams(result) => *result = Err(of_heartbeat),
                    Answer::Queues(result) => *result = Err(error),
                    Answer::Sync(result) => *result = Err(error),
                    Answer::Commit(result) | Answer::DeleteOffsets(result) => *result = Err(error),
                    Answer::DeleteGroup(result) | Answer::Marker(result) => *result = Err(error),
                }
                Some((waiter, answer))
            }
            Self::Ended { waiter, .. } => Some((waiter.take()?, Answer::Marker(Err(error)))),
            Self::Assigned { .. } | Self::Replaced(_) | Self::Emptied { .. } | Self::Followed => {
                None
            }
        }
    }

    /// The error for the client if the records are not in the log.
    pub(crate) fn refusal_for(&self, outcome: Outcome) -> Option<GroupError> {
        match (self, outcome) {
            (_, Outcome::Committed) => None,
            (Self::Committed { .. }, Outcome::TooLarge) => Some(GroupError::CommitTooLarge),
            (_, Outcome::TooLarge) => Some(GroupError::TooLarge),
            (_, Outcome::Refused) => Some(GroupError::NotAvailable),
            (_, Outcome::Fenced) => Some(GroupError::ProducerFenced),
        }
    }
}

/// An append whose outcome is not known.
#[derive(Debug)]
pub(crate) struct PendingAppend {
    pub(crate) id: AppendId,
    pub(crate) group: String,
    since: UptimeMs,
    pub(crate) change: Change,
}

/// The queue.
///
/// Invariant: ids and times ascend. The clients of the first `timed_out` appends got a timeout
/// error.
#[derive(Debug, Default)]
pub(crate) struct InFlight {
    next: u64,
    queue: VecDeque<PendingAppend>,
    timed_out: usize,
}

impl InFlight {
    pub(crate) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.queue.len() >= IN_FLIGHT_MAX
    }

    pub(crate) fn len(&self) -> usize {
        self.queue.len()
    }

    fn push(&mut self, group: &str, change: Change, now: UptimeMs) -> AppendId {
        let id = AppendId(self.next);
        self.next += 1;
        self.queue.push_back(PendingAppend { id, group: group.to_owned(), since: now, change });
        id
    }

    /// Removes the oldest append, whose outcome is known now.
    pub(crate) fn settle(&mut self, id: AppendId) -> PendingAppend {
        let append = self.queue.pop_front().expect("an outcome has its append");
        assert_eq!(append.id, id, "outcomes come in the order of the appends");
        self.timed_out = self.timed_out.saturating_sub(1);
        append
    }

    /// When the next client has waited too long.
    pub(crate) fn deadline(&self, limits: &GroupLimits) -> Option<UptimeMs> {
        let first = self.queue.get(self.timed_out)?;
        Some(UptimeMs(first.since.0.saturating_add(u64::from(limits.commit_timeout_ms))))
    }

    /// Sends a timeout error to the clients that have waited too long.
    pub(crate) fn time_out_late(
        &mut self,
        limits: &GroupLimits,
        now: UptimeMs,
        out: &mut Vec<Effect>,
    ) {
        while self.deadline(limits).is_some_and(|deadline| deadline <= now) {
            if let Some((waiter, answer)) =
                self.queue[self.timed_out].change.refusal(GroupError::TimedOut)
            {
                out.push(Effect::Answer { waiter, answer });
            }
            self.timed_out += 1;
        }
    }

    /// Removes all appends, because this node is not the coordinator any more.
    pub(crate) fn drain(&mut self) -> impl Iterator<Item = PendingAppend> {
        self.timed_out = 0;
        self.queue.drain(..)
    }

    /// Whether an append changes members of the group, or this one.
    pub(crate) fn changes_members(&self, group: &str, member: Option<&str>) -> bool {
        self.queue.iter().filter(|append| append.group == group).any(|append| {
            match &append.change {
                Change::Typed { parts, .. } => {
                    member.is_none_or(|member| parts.contains(&Part::Member(member.to_owned())))
                }
                Change::Consumers { members, .. } => {
                    member.is_none_or(|member| members.contains(member))
                }
                Change::Assigned { .. } | Change::Replaced(_) | Change::Emptied { .. } => {
                    member.is_none()
                }
                Change::Committed { .. }
                | Change::Ended { .. }
                | Change::Forgotten { .. }
                | Change::Followed
                | Change::Deleted { .. } => false,
            }
        })
    }

    /// Whether an append changes this part of the group.
    pub(crate) fn changes_part(&self, group: &str, part: &Part) -> bool {
        self.queue.iter().any(|append| {
            matches!(&append.change, Change::Typed { parts, .. } if parts.contains(part))
                && append.group == group
        })
    }

    /// Refuses the responses that wait for changes of the group's members.
    pub(crate) fn refuse_members(&mut self, group: &str, out: &mut Vec<Effect>) {
        let own = self.queue.iter_mut().filter(|queued| {
            queued.group == group
                && matches!(queued.change, Change::Consumers { .. } | Change::Typed { .. })
        });
        let refused = own.filter_map(|append| append.change.refusal(GroupError::NotAvailable));
        out.extend(refused.map(|(waiter, answer)| Effect::Answer { waiter, answer }));
    }

    /// The id that the next append gets.
    pub(crate) const fn next_id(&self) -> AppendId {
        AppendId(self.next)
    }

    /// Whether an append from before `id` has no outcome yet.
    pub(crate) fn has_older_than(&self, id: AppendId) -> bool {
        self.queue.front().is_some_and(|oldest| oldest.id.0 < id.0)
    }

    /// Whether an append commits or deletes this offset of the group.
    pub(crate) fn changes_offset(&self, group: &str, named: &NamedPartition) -> bool {
        let deletes = |append: &PendingAppend| {
            let Change::Forgotten { partitions, .. } = &append.change else { return false };
            partitions.contains(named)
        };
        self.partitions_of(group).any(|committed| committed == named)
            || self.queue.iter().any(|append| append.group == group && deletes(append))
    }

    /// The partitions whose offsets the group's appends commit.
    pub(crate) fn partitions_of(&self, group: &str) -> impl Iterator<Item = &NamedPartition> {
        self.commits_of(group, false)
    }

    /// Those of [`InFlight::partitions_of`] that belong to transactions.
    pub(crate) fn pending_of<'a>(
        &'a self,
        group: &str,
    ) -> impl Iterator<Item = &'a NamedPartition> {
        self.commits_of(group, true)
    }

    fn commits_of<'a>(
        &'a self,
        group: &str,
        only_pending: bool,
    ) -> impl Iterator<Item = &'a NamedPartition> {
        let own = self.queue.iter().filter(move |append| append.group == group);
        own.flat_map(move |append| match &append.change {
            Change::Committed { transaction: None, .. } if only_pending => &[],
            Change::Committed { offsets, .. } => offsets.as_slice(),
            Change::Assigned { .. }
            | Change::Typed { .. }
            | Change::Consumers { .. }
            | Change::Ended { .. }
            | Change::Replaced(_)
            | Change::Emptied { .. }
            | Change::Forgotten { .. }
            | Change::Followed
            | Change::Deleted { .. } => &[],
        })
        .map(|(named, _)| named)
    }
}

/// The context of an event: its time, the limits, and where the effects go.
pub(crate) struct Context<'a> {
    pub(crate) at: At,
    pub(crate) limits: &'a GroupLimits,
    pub(crate) memory: Memory,
    pub(crate) topics: &'a dyn Topics,
    pub(crate) in_flight: &'a mut InFlight,
    pub(crate) out: &'a mut Vec<Effect>,
}

impl Context<'_> {
    pub(crate) fn answer(&mut self, waiter: Waiter, answer: Answer) {
        self.out.push(Effect::Answer { waiter, answer });
    }

    pub(crate) fn refuse_join(&mut self, waiter: Waiter, error: GroupError, member: &str) {
        let refusal = JoinRefusal { error, member: member.to_owned() };
        self.answer(waiter, Answer::Join(Err(refusal)));
    }

    /// The time in `ms` milliseconds.
    pub(crate) fn after(&self, ms: u64) -> UptimeMs {
        UptimeMs(self.at.now.0.saturating_add(ms))
    }

    /// Appends `records`. `change` is applied when they are committed.
    pub(crate) fn append(&mut self, group: &str, change: Change, records: Vec<Record>) {
        assert!(!records.is_empty(), "an append has records");
        let id = self.in_flight.push(group, change, self.at.now);
        self.out.push(Effect::Append { id, records });
    }
}
