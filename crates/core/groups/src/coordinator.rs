//! The coordinator: all groups of one partition of `__consumer_offsets`.
//!
//! The caller has four duties. It carries out the effects in their order. It reports the outcome of
//! every append, in the order of the appends. When its node does not lead the partition any more,
//! or when the outcome of an append cannot be known, it calls [`Coordinator::resign`] and loads a
//! new coordinator from the log. And it calls [`Coordinator::tick`] at [`Coordinator::deadline`].

mod check;
mod cuts;
mod typed;

use std::collections::{BTreeMap, BTreeSet};

use walrus_types::{
    TimestampMs, UptimeMs,
    marker::{Marker, Producer},
};

pub use self::cuts::GroupPosition;
use self::cuts::Review;
use crate::{
    GroupLimits,
    consumer::DescribedConsumers,
    described::{Described, Listed},
    effects::{Answer, AppendId, Effect, Outcome, Waiter},
    errors::GroupError,
    group::Group,
    in_flight::{Change, Context, InFlight},
    limits::{GROUP_NAME_BYTES_MAX, GROUPS_MAX, MEMBER_BYTES_MAX, OFFSETS_MAX, PROTOCOLS_MAX},
    member::bytes_of,
    memory::Memory,
    offsets::{CommittedOffset, GroupsInTransactions, IsGone},
    records::Record,
    requests::{At, Commit, Heartbeat, Identity, Join, Leaver, Matching, NewOffset, Sync},
    topics::Topics,
};

/// Invariants: `offsets` and `content_bytes` are the totals of all groups; `timers` has
/// exactly the `timer` of each group.
#[derive(Debug)]
pub struct Coordinator {
    limits: GroupLimits,
    memory: Memory,
    topics: Box<dyn Topics>,
    groups: BTreeMap<String, Group>,
    /// When to call [`Group::tick`] for each group: no later than its deadline.
    timers: BTreeSet<(UptimeMs, String)>,
    in_flight: InFlight,
    offsets: usize,
    content_bytes: usize,
    in_transactions: GroupsInTransactions,
    review: Option<Review>,
}

impl Coordinator {
    pub(crate) fn restored(
        limits: GroupLimits,
        groups: BTreeMap<String, Group>,
        in_transactions: GroupsInTransactions,
        at: At,
        out: &mut Vec<Effect>,
    ) -> Self {
        let offsets = groups.values().map(|group| group.positions()).sum();
        let ids: Vec<String> = groups.keys().cloned().collect();
        let timers = BTreeSet::new();
        let in_flight = InFlight::default();
        let mut coordinator = Self {
            limits,
            memory: Memory::Enough,
            topics: Box::new(()),
            groups,
            timers,
            in_flight,
            offsets,
            content_bytes: 0,
            in_transactions,
            review: None,
        };
        for id in &ids {
            coordinator.with_group(id, at, out, |group, context| group.shrink_if_over(context));
        }
        coordinator
    }

    /// Sets where the coordinator looks up the topics whose partitions it assigns.
    pub fn set_topics(&mut self, topics: Box<dyn Topics>) {
        self.topics = topics;
    }

    pub const fn set_memory(&mut self, memory: Memory) {
        self.memory = memory;
    }

    /// The offsets and queues of all groups.
    #[must_use]
    pub const fn offset_count(&self) -> usize {
        self.offsets
    }

    /// The memory of the names, the members and the texts of offsets of all groups.
    #[must_use]
    pub const fn content_bytes(&self) -> usize {
        self.content_bytes
    }

    /// Applies changed settings.
    pub fn set_limits(&mut self, limits: GroupLimits) {
        self.limits = limits;
    }

    /// Runs one event of a group and updates what depends on it. `None` if the group does not
    /// exist.
    fn with_group<T>(
        &mut self,
        id: &str,
        at: At,
        out: &mut Vec<Effect>,
        act: impl FnOnce(&mut Group, &mut Context<'_>) -> T,
    ) -> Option<T> {
        let group = self.groups.get_mut(id)?;
        let before = group.positions();
        let mut context = Context {
            at,
            limits: &self.topics.limits(id).unwrap_or(self.limits),
            memory: self.memory,
            topics: &*self.topics,
            in_flight: &mut self.in_flight,
            out,
        };
        let done = act(group, &mut context);
        self.offsets = self.offsets - before + group.positions();
        let bytes = group.content_bytes();
        self.content_bytes = self.content_bytes - group.counted_bytes + bytes;
        group.counted_bytes = bytes;
        group.check_after_event();
        if group.is_vacant() {
            self.remove(id);
        } else {
            self.set_timer(id);
        }
        Some(done)
    }

    fn remove(&mut self, id: &str) {
        let Some(group) = self.groups.remove(id) else { return };
        self.offsets -= group.positions();
        self.content_bytes -= group.counted_bytes;
        if let Some(timer) = group.timer {
            self.timers.remove(&(timer, group.id));
        }
    }

    /// A timer that is too early does no harm, so only an earlier deadline changes it.
    fn set_timer(&mut self, id: &str) {
        let Some(group) = self.groups.get_mut(id) else { return };
        let Some(deadline) = group.deadline() else { return };
        if group.timer.is_some_and(|timer| timer <= deadline) {
            return;
        }
        if let Some(timer) = group.timer.replace(deadline) {
            self.timers.remove(&(timer, id.to_owned()));
        }
        self.timers.insert((deadline, id.to_owned()));
    }

    /// JoinGroup. The response is an effect.
    pub fn join(&mut self, join: &Join, waiter: Waiter, at: At, out: &mut Vec<Effect>) {
        if let Err(error) = self.admit(join, at) {
            let refusal = crate::JoinRefusal { error, member: join.member.clone() };
            return out.push(Effect::Answer { waiter, answer: Answer::Join(Err(refusal)) });
        }
        self.with_group(&join.group, at, out, |group, context| group.join(join, waiter, context));
    }

    /// Checks what does not depend on the group, and creates the group if necessary.
    fn admit(&mut self, join: &Join, at: At) -> Result<(), GroupError> {
        let names = [&join.client_id, &join.client_host, &join.protocol_type, &join.random];
        let names = names.into_iter().chain(&join.instance).chain([&join.member]);
        let names = names.chain(join.protocols.iter().map(|protocol| &protocol.name));
        check_group_name(&join.group)?;
        let session_ms = u32::try_from(join.session_timeout_ms).unwrap_or(0);
        let GroupLimits { session_timeout_min_ms: min, session_timeout_max_ms: max, .. } =
            self.limits;
        if !(min..=max).contains(&session_ms) {
            return Err(GroupError::InvalidSessionTimeout);
        }
        if join.protocols.len() > PROTOCOLS_MAX
            || bytes_of(&join.protocols) > MEMBER_BYTES_MAX
            || names.into_iter().any(|name| name.len() > GROUP_NAME_BYTES_MAX)
        {
            return Err(GroupError::TooLarge);
        }
        if self.groups.contains_key(&join.group) {
            // Only a member that is new has no id yet.
            return if join.member.is_empty() { self.memory.admit_member() } else { Ok(()) };
        }
        if !join.member.is_empty() {
            return Err(GroupError::UnknownMember);
        }
        self.make(&join.group, at)
    }

    fn make(&mut self, id: &str, at: At) -> Result<(), GroupError> {
        if self.groups.len() >= GROUPS_MAX {
            return Err(GroupError::TooManyGroups);
        }
        if self.memory >= Memory::Short {
            return Err(GroupError::NoMemory);
        }
        self.groups.insert(id.to_owned(), Group::new(id, at.wall));
        Ok(())
    }

    /// How many more offsets and queues the coordinator can store.
    const fn room(&self) -> usize {
        OFFSETS_MAX.saturating_sub(self.offsets)
    }

    /// ConsumerGroupHeartbeat. The response is an effect.
    pub fn consumer_heartbeat(
        &mut self,
        request: &Heartbeat,
        matching: Matching<'_>,
        waiter: Waiter,
        at: At,
        out: &mut Vec<Effect>,
    ) {
        if let Err(error) = self.admit_heartbeat(request, request.check(), at) {
            return out.push(Effect::Answer { waiter, answer: Answer::Heartbeat(Err(error)) });
        }
        self.with_group(&request.group, at, out, |group, context| {
            group.consumer_heartbeat(request, matching, waiter, context);
        });
    }

    /// `checked` is the result of the checks of its type of group. Creates the group if necessary.
    fn admit_heartbeat(
        &mut self,
        request: &Heartbeat,
        checked: Result<(), GroupError>,
        at: At,
    ) -> Result<(), GroupError> {
        check_group_name(&request.group).and(checked)?;
        if self.in_flight.is_full() {
            Err(GroupError::Busy)
        } else if self.groups.contains_key(&request.group) {
            Ok(())
        } else if request.epoch == 0 {
            self.make(&request.group, at)
        } else {
            // Not "group not found", which ends a client: this one joins again.
            Err(GroupError::UnknownMember)
        }
    }

    /// SyncGroup. The response is an effect.
    pub fn sync(&mut self, sync: Sync, waiter: Waiter, at: At, out: &mut Vec<Effect>) {
        let id = sync.group.clone();
        if let Err(error) = check_group_name(&id) {
            return out.push(Effect::Answer { waiter, answer: Answer::Sync(Err(error)) });
        }
        let known =
            self.with_group(&id, at, out, |group, context| group.sync(sync, waiter, context));
        if known.is_none() {
            let answer = Answer::Sync(Err(GroupError::UnknownMember));
            out.push(Effect::Answer { waiter, answer });
        }
    }

    /// Heartbeat.
    ///
    /// # Errors
    /// [`GroupError`], such as `Rebalancing`.
    pub fn heartbeat(
        &mut self,
        group: &str,
        identity: Identity<'_>,
        now: UptimeMs,
    ) -> Result<(), GroupError> {
        check_group_name(group)?;
        // The timer stays as it is. `tick` finds out that the session has become longer.
        let group = self.groups.get_mut(group).ok_or(GroupError::UnknownMember)?;
        group.heartbeat(identity, now)
    }

    /// LeaveGroup. Returns a result for each member, in their order.
    ///
    /// # Errors
    /// [`GroupError`], if the group does not exist or is being deleted.
    pub fn leave(
        &mut self,
        group: &str,
        leavers: &[Leaver],
        at: At,
        out: &mut Vec<Effect>,
    ) -> Result<Vec<Result<(), GroupError>>, GroupError> {
        check_group_name(group)?;
        let left = self.with_group(group, at, out, |group, context| group.leave(leavers, context));
        left.unwrap_or_else(|| Ok(vec![Err(GroupError::UnknownMember); leavers.len()]))
    }

    /// OffsetCommit. The response is an effect. The caller has checked that the topics exist.
    pub fn commit(&mut self, commit: Commit, waiter: Waiter, at: At, out: &mut Vec<Effect>) {
        self.commit_in(commit, None, waiter, at, out);
    }

    /// As [`Coordinator::commit`]. With a producer it is TxnOffsetCommit: the offsets take effect
    /// when its transaction is committed.
    pub fn commit_in(
        &mut self,
        commit: Commit,
        transaction: Option<Producer>,
        waiter: Waiter,
        at: At,
        out: &mut Vec<Effect>,
    ) {
        let id = commit.group.clone();
        if let Err(error) = self.admit_commit(&commit, at) {
            return out.push(Effect::Answer { waiter, answer: Answer::Commit(Err(error)) });
        }
        let room = self.room();
        self.with_group(&id, at, out, |group, context| {
            group.commit(commit, transaction, room, waiter, context);
        });
    }

    /// Appends the marker of a transaction. The response, an effect, follows when the offsets of
    /// the transaction can be read.
    pub fn end_transaction(
        &mut self,
        producer: Producer,
        marker: Marker,
        waiter: Waiter,
        at: At,
        out: &mut Vec<Effect>,
    ) {
        if self.in_flight.is_full() {
            return out
                .push(Effect::Answer { waiter, answer: Answer::Marker(Err(GroupError::Busy)) });
        }
        let change =
            Change::Ended { waiter: Some(waiter), producer: producer.id, ending: marker.ending };
        let mut context = Context {
            at,
            limits: &self.limits,
            memory: self.memory,
            topics: &*self.topics,
            in_flight: &mut self.in_flight,
            out,
        };
        context.append("", change, vec![Record::Marker { producer, marker }]);
    }

    fn admit_commit(&mut self, commit: &Commit, at: At) -> Result<(), GroupError> {
        if self.in_flight.is_full() {
            return Err(GroupError::Busy);
        }
        if commit.group.len() > GROUP_NAME_BYTES_MAX {
            return Err(GroupError::InvalidName);
        }
        if let Some(group) = self.groups.get(&commit.group) {
            let is_new = |new: &NewOffset| group.offsets.get(&new.topic, new.partition).is_none();
            // An application that runs must be able to commit for each partition that it is given.
            let is_outsider = commit.member.is_empty();
            if self.memory >= Memory::Short && is_outsider && commit.offsets.iter().any(is_new) {
                return Err(GroupError::NoMemory);
            }
            return Ok(());
        }
        if commit.generation >= 0 {
            return Err(GroupError::NotFound);
        }
        self.make(&commit.group, at)
    }

    /// OffsetDelete. The response is an effect.
    pub fn delete_offsets(
        &mut self,
        group: &str,
        partitions: Vec<(String, i32)>,
        waiter: Waiter,
        at: At,
        out: &mut Vec<Effect>,
    ) {
        if let Err(error) = check_group_name(group) {
            return out.push(Effect::Answer { waiter, answer: Answer::DeleteOffsets(Err(error)) });
        }
        let known = self.with_group(group, at, out, |group, context| {
            group.delete_offsets(partitions, waiter, context);
        });
        if known.is_none() {
            let answer = Answer::DeleteOffsets(Err(GroupError::NotFound));
            out.push(Effect::Answer { waiter, answer });
        }
    }

    /// DeleteGroups, for one group. The response is an effect.
    pub fn delete(&mut self, group: &str, waiter: Waiter, at: At, out: &mut Vec<Effect>) {
        let known = self.with_group(group, at, out, |group, context| group.delete(waiter, context));
        if known.is_none() {
            let answer = Answer::DeleteGroup(Err(GroupError::NotFound));
            out.push(Effect::Answer { waiter, answer });
        }
    }

    /// Reports the outcome of an append.
    ///
    /// # Panics
    /// If it is not the oldest append without an outcome.
    pub fn appended(&mut self, id: AppendId, outcome: Outcome, at: At, out: &mut Vec<Effect>) {
        let append = self.in_flight.settle(id);
        let group = append.group.clone();
        let is_committed = outcome == Outcome::Committed;
        if let Change::Ended { waiter, producer, ending } = append.change {
            if is_committed {
                for id in self.in_transactions.remove(&producer).unwrap_or_default() {
                    self.with_group(&id, at, out, |group, _| group.offsets.end(producer, ending));
                }
            }
            let answer = Answer::Marker(append.change.refusal_for(outcome).map_or(Ok(()), Err));
            if let Some(waiter) = waiter {
                out.push(Effect::Answer { waiter, answer });
            }
            return;
        }
        if let Change::Committed { transaction: Some(producer), .. } = append.change
            && is_committed
        {
            self.in_transactions.entry(producer.id).or_default().insert(group.clone());
        }
        let gone = self
            .with_group(&group, at, out, |group, context| group.appended(append, outcome, context));
        if gone.expect("a group with appends in flight is not removed") {
            self.remove(&group);
        }
    }

    /// Ends sessions and rebalances whose time has passed, and sends timeout errors for late
    /// commits. Also adapts the groups after [`Coordinator::note_cut`].
    pub fn tick(&mut self, at: At, out: &mut Vec<Effect>) -> Vec<crate::Expired> {
        let mut expired = Vec::new();
        while self.timers.first().is_some_and(|(timer, _)| *timer <= at.now) {
            let Some((_, id)) = self.timers.pop_first() else { break };
            if let Some(group) = self.groups.get_mut(&id) {
                group.timer = None;
            }
            expired.extend(self.with_group(&id, at, out, Group::tick_noting).into_iter().flatten());
        }
        self.in_flight.time_out_late(&self.limits, at.now, out);
        self.review_if_due(at, out);
        expired
    }

    /// When [`Coordinator::tick`] has to be called.
    #[must_use]
    pub fn deadline(&self) -> Option<UptimeMs> {
        let group = self.timers.first().map(|(timer, _)| *timer);
        let review = self.review.as_ref().map(|review| review.due);
        group.into_iter().chain(self.in_flight.deadline(&self.limits)).chain(review).min()
    }

    /// Deletes offsets and groups after `offsets.retention.minutes`.
    pub fn expire(&mut self, at: At, out: &mut Vec<Effect>) {
        self.each(at, out, Group::expire);
    }

    /// Deletes the offsets of deleted topics.
    pub fn forget_topics(&mut self, is_gone: IsGone<'_>, at: At, out: &mut Vec<Effect>) {
        self.each(at, out, |group, context| group.forget_topics(is_gone, context));
    }

    fn each(&mut self, at: At, out: &mut Vec<Effect>, act: impl Fn(&mut Group, &mut Context<'_>)) {
        let ids: Vec<String> = self.groups.keys().cloned().collect();
        for id in ids {
            if self.in_flight.is_full() {
                // The next call continues with the remaining groups.
                return;
            }
            self.with_group(&id, at, out, &act);
        }
    }

    /// Ends the coordinator, because the node does not lead the partition any more or the outcome
    /// of an append cannot be known. All waiting clients get NOT_COORDINATOR and look for the new
    /// one.
    pub fn resign(mut self, out: &mut Vec<Effect>) {
        for mut append in self.in_flight.drain() {
            if let Some((waiter, answer)) = append.change.refusal(GroupError::NotCoordinator) {
                out.push(Effect::Answer { waiter, answer });
            }
        }
        for member in self.groups.values_mut().flat_map(|group| group.members.values_mut()) {
            let refusal =
                crate::JoinRefusal { error: GroupError::NotCoordinator, member: member.id.clone() };
            let join = member.joining.take().map(|waiter| (waiter, Answer::Join(Err(refusal))));
            let sync = Answer::Sync(Err(GroupError::NotCoordinator));
            let sync = member.syncing.take().map(|waiter| (waiter, sync));
            for (waiter, answer) in join.into_iter().chain(sync) {
                out.push(Effect::Answer { waiter, answer });
            }
        }
    }

    /// Whether all appends have an outcome, so that [`Coordinator::snapshot`] agrees with the log.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.in_flight.is_empty()
    }

    /// The whole state as records. A log that begins with them needs no earlier records (L7).
    ///
    /// # Panics
    /// If an append has no outcome yet: its records would precede a snapshot that does not include
    /// them.
    pub fn snapshot(&self) -> impl Iterator<Item = Record> {
        assert!(self.is_settled(), "{} appends have no outcome yet", self.in_flight.len());
        self.groups.values().flat_map(Group::snapshot)
    }

    #[must_use]
    pub fn group_count(&self) -> usize {
        self.groups.len()
    }

    /// The approximate number of records of [`Coordinator::snapshot`].
    #[must_use]
    pub fn live_records(&self) -> usize {
        self.groups.len() + self.offsets
    }

    pub fn state(&self, group: &str) -> Option<crate::State> {
        self.groups.get(group).map(Group::state)
    }

    /// Whether offsets of the group are on their way into the log, or wait for a transaction.
    pub fn is_committing(&self, group: &str) -> bool {
        self.in_flight.partitions_of(group).next().is_some() || !self.unstable(group).is_empty()
    }

    /// The committed offset of a group for a partition.
    #[must_use]
    pub fn offset(&self, group: &str, topic: &str, partition: i32) -> Option<&CommittedOffset> {
        self.groups.get(group)?.offsets.get(topic, partition)
    }

    /// When a client last lowered an offset of the group, as far as this coordinator knows.
    #[must_use]
    pub fn lowered_at(&self, group: &str) -> Option<TimestampMs> {
        self.groups.get(group)?.offsets.lowered_at
    }

    /// All committed offsets of a group, by topic and partition.
    pub fn offsets(&self, group: &str) -> impl Iterator<Item = (&str, i32, &CommittedOffset)> {
        self.groups.get(group).into_iter().flat_map(|group| group.offsets.iter())
    }

    /// The partitions for which an open transaction has an offset of the group.
    #[must_use]
    pub fn unstable(&self, group: &str) -> BTreeSet<(&str, i32)> {
        let pending = self.groups.get(group).into_iter().flat_map(|group| group.offsets.pending());
        let all = pending.map(|(named, ..)| named).chain(self.in_flight.pending_of(group));
        all.map(|(topic, partition)| (topic.as_str(), *partition)).collect()
    }

    pub fn list(&self) -> impl Iterator<Item = Listed> {
        self.groups.values().map(Group::listed)
    }

    #[must_use]
    pub fn describe(&self, group: &str) -> Option<Described> {
        self.groups.get(group).map(Group::described)
    }

    /// `None` unless the group uses the consumer protocol.
    #[must_use]
    pub fn describe_consumers(&self, group: &str) -> Option<DescribedConsumers> {
        Some(self.groups.get(group)?.consumers.as_ref()?.described())
    }

    /// Checks the member that an OffsetFetch names, in a group with the consumer protocol.
    ///
    /// # Errors
    /// [`GroupError::UnknownMember`], [`GroupError::StaleEpoch`].
    pub fn check_fetch(&self, group: &str, who: Identity<'_>) -> Result<(), GroupError> {
        let consumers = self.groups.get(group).and_then(|group| group.consumers.as_ref());
        consumers.map_or(Ok(()), |consumers| consumers.check_commit(who, &[]))
    }
}

fn check_group_name(name: &str) -> Result<(), GroupError> {
    let fits = (1..=GROUP_NAME_BYTES_MAX).contains(&name.len());
    if fits { Ok(()) } else { Err(GroupError::InvalidName) }
}
