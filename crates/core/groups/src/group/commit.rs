//! Offsets: commits, deletion and expiry.

use walrus_types::{TimestampMs, marker::Producer, planted};
use walrus_wire::subscription::CONSUMER;

use super::{Group, Phase};
use crate::{
    CURSOR_PREFIX, GroupType,
    effects::{Answer, Outcome, Waiter},
    errors::{GroupError, OffsetError},
    in_flight::{Change, Context, PendingAppend},
    limits::COMMIT_BYTES_MAX,
    offsets::{CommittedOffset, NamedPartition},
    records::{OffsetKey, Record},
    requests::{Commit, Identity, NewOffset},
    typed::Typed,
};

/// The greatest size of a record without its strings.
const RECORD_BYTES: usize = 64;

impl Group {
    pub(super) fn key(&self, (topic, partition): NamedPartition) -> OffsetKey {
        OffsetKey { group: self.id.clone(), topic, partition }
    }

    /// Handles a commit. `room` is how many new offsets the coordinator can store.
    pub(crate) fn commit(
        &mut self,
        commit: Commit,
        transaction: Option<Producer>,
        room: usize,
        waiter: Waiter,
        context: &mut Context<'_>,
    ) {
        let identity = Identity {
            member: &commit.member,
            instance: commit.instance.as_deref(),
            generation: commit.generation,
        };
        let checked = self
            .check_commit(identity, &commit.offsets, transaction.is_some())
            .and_then(|()| self.check_bytes(&commit));
        if let Err(error) = checked {
            return context.answer(waiter, Answer::Commit(Err(error)));
        }
        if let Some(member) = self.members.get_mut(&commit.member) {
            member.renew_session(context.at.now);
        }
        let wall = context.at.wall;
        let kept_ms = commit.retention_ms.map(|ms| i64::try_from(ms).unwrap_or(i64::MAX));
        let expires_at = kept_ms.map(|ms| TimestampMs(wall.0.saturating_add(ms)));
        let mut results = Vec::with_capacity(commit.offsets.len());
        let mut offsets = Vec::new();
        for new in commit.offsets {
            let verdict = self.check_offset(&new, room, context);
            results.push(verdict);
            if verdict.is_ok() {
                let NewOffset { topic, partition, mut offset, leader_epoch, metadata } = new;
                let committed_at = wall;
                if planted::is("old-offset-committed")
                    && let Some(known) = self.offsets.get(&topic, partition)
                {
                    offset = known.offset;
                }
                let mut offset = CommittedOffset {
                    offset,
                    leader_epoch,
                    metadata,
                    committed_at,
                    expires_at,
                    committed_in: None,
                };
                let named = (topic, partition);
                offset.follow_cuts(&named, context.topics);
                offsets.push((named, offset));
            }
        }
        if offsets.is_empty() {
            return context.answer(waiter, Answer::Commit(Ok(results)));
        }
        let record = |(named, offset): &(NamedPartition, CommittedOffset)| {
            let key = self.key(named.clone());
            let value = offset.clone();
            match transaction {
                Some(producer) => Record::PendingOffset { producer, key, value },
                None => Record::Offset { key, value: Some(value) },
            }
        };
        let records = offsets.iter().map(record).collect();
        let mut waiter = Some(waiter);
        if planted::is("commit-answered-early")
            && let Some(waiter) = waiter.take()
        {
            context.answer(waiter, Answer::Commit(Ok(results.clone())));
        }
        self.append(context, Change::Committed { waiter, transaction, offsets, results }, records);
    }

    /// Only members of the current generation may commit, or any client while there are no members.
    /// A transaction need not name a member: before KIP-447 its producer could not.
    fn check_commit(
        &self,
        identity: Identity<'_>,
        offsets: &[NewOffset],
        in_transaction: bool,
    ) -> Result<(), GroupError> {
        if self.phase == Phase::Dead {
            return Err(GroupError::NotAvailable);
        }
        if self.kind() == GroupType::Share {
            return Err(GroupError::OtherType(GroupType::Share));
        }
        if identity.generation < 0 && self.is_without_members() {
            return Ok(());
        }
        let is_anonymous =
            identity.generation < 0 && identity.member.is_empty() && identity.instance.is_none();
        if is_anonymous {
            return if in_transaction { Ok(()) } else { Err(GroupError::UnknownMember) };
        }
        if let Some(checked) = self.check_member_epoch(identity, offsets) {
            return checked;
        }
        self.check_member(identity.member, identity.instance)?;
        if identity.generation != self.generation && !planted::is("old-generation-commits") {
            return Err(GroupError::IllegalGeneration);
        }
        // The member knows the generation, but has no assignment yet.
        if matches!(self.phase, Phase::Completing { .. }) && !in_transaction {
            return Err(GroupError::Rebalancing);
        }
        Ok(())
    }

    /// Checks a commit in a group whose members have epochs of their own. `None` for a classic group.
    fn check_member_epoch(
        &self,
        identity: Identity<'_>,
        offsets: &[NewOffset],
    ) -> Option<Result<(), GroupError>> {
        if let Some(streams) = self.as_streams() {
            return Some(streams.check_commit(identity, offsets));
        }
        Some(self.consumers.as_ref()?.check_commit(identity, offsets))
    }

    pub(super) fn is_without_members(&self) -> bool {
        self.phase == Phase::Empty && !self.has_consumers()
    }

    fn check_bytes(&self, commit: &Commit) -> Result<(), GroupError> {
        let bytes_of =
            |new: &NewOffset| self.id.len() + new.topic.len() + new.metadata.len() + RECORD_BYTES;
        let bytes: usize = commit.offsets.iter().map(bytes_of).sum();
        if bytes > COMMIT_BYTES_MAX { Err(GroupError::CommitTooLarge) } else { Ok(()) }
    }

    fn check_offset(
        &self,
        new: &NewOffset,
        room: usize,
        context: &Context<'_>,
    ) -> Result<(), OffsetError> {
        let NewOffset { topic, partition, metadata, .. } = new;
        // Kafka counts UTF-16 units. There are never more of them than bytes.
        let max = context.limits.offset_metadata_max;
        if metadata.len() > max && metadata.encode_utf16().count() > max {
            return Err(OffsetError::MetadataTooLarge);
        }
        if room == 0 && self.offsets.get(topic, *partition).is_none() {
            return Err(OffsetError::TooManyOffsets);
        }
        Ok(())
    }

    /// Deletes the offsets of partitions to which no member is subscribed.
    pub(crate) fn delete_offsets(
        &mut self,
        partitions: Vec<NamedPartition>,
        waiter: Waiter,
        context: &mut Context<'_>,
    ) {
        let is_consumer = self.protocol_type.as_deref() == Some(CONSUMER);
        let refusal = match self.phase {
            Phase::Dead => Some(GroupError::NotFound),
            Phase::Empty if self.kind() == GroupType::Share => {
                Some(GroupError::OtherType(GroupType::Share))
            }
            Phase::Preparing { .. } | Phase::Completing { .. } | Phase::Stable { .. }
                if !is_consumer =>
            {
                Some(GroupError::NonEmpty)
            }
            Phase::Empty
            | Phase::Preparing { .. }
            | Phase::Completing { .. }
            | Phase::Stable { .. } => None,
        };
        if let Some(error) = refusal {
            return context.answer(waiter, Answer::DeleteOffsets(Err(error)));
        }
        let judge = |(topic, _): &NamedPartition| {
            if self.is_subscribed(topic) { Err(OffsetError::Subscribed) } else { Ok(()) }
        };
        let results: Vec<_> = partitions.iter().map(judge).collect();
        let allowed = partitions.into_iter().zip(&results).filter(|(_, verdict)| verdict.is_ok());
        let there: Vec<NamedPartition> = allowed
            .map(|(named, _)| named)
            .filter(|(topic, partition)| {
                self.offsets.get(topic, *partition).is_some()
                    || self
                        .upcoming(context)
                        .any(|named| named.0 == *topic && named.1 == *partition)
            })
            .collect();
        if there.is_empty() {
            return context.answer(waiter, Answer::DeleteOffsets(Ok(results)));
        }
        self.forget(there, Some(waiter), results, context);
    }

    /// The partitions with offsets that are not committed yet: in flight, or in a transaction.
    pub(super) fn upcoming<'a>(
        &'a self,
        context: &'a Context<'_>,
    ) -> impl Iterator<Item = &'a NamedPartition> {
        let pending = self.offsets.pending().map(|(named, ..)| named);
        pending.chain(context.in_flight.partitions_of(&self.id))
    }

    pub(super) fn forget(
        &mut self,
        partitions: Vec<NamedPartition>,
        waiter: Option<Waiter>,
        results: Vec<Result<(), OffsetError>>,
        context: &mut Context<'_>,
    ) {
        let gone =
            |named: &NamedPartition| Record::Offset { key: self.key(named.clone()), value: None };
        let records = partitions.iter().map(gone).collect();
        self.append(context, Change::Forgotten { waiter, partitions, results }, records);
    }

    /// Deletes the group with its offsets, if it has no members.
    pub(crate) fn delete(&mut self, waiter: Waiter, context: &mut Context<'_>) {
        match self.phase {
            Phase::Empty if !self.has_consumers() => self.delete_all(Some(waiter), context),
            Phase::Dead => context.answer(waiter, Answer::DeleteGroup(Err(GroupError::NotFound))),
            Phase::Empty
            | Phase::Preparing { .. }
            | Phase::Completing { .. }
            | Phase::Stable { .. } => {
                context.answer(waiter, Answer::DeleteGroup(Err(GroupError::NonEmpty)));
            }
        }
    }

    fn delete_all(&mut self, waiter: Option<Waiter>, context: &mut Context<'_>) {
        let mut partitions: Vec<NamedPartition> = self.offsets.iter().map(named).collect();
        partitions.extend(self.upcoming(context).cloned());
        partitions.sort();
        partitions.dedup();
        let gone = |named: NamedPartition| Record::Offset { key: self.key(named), value: None };
        let mut records: Vec<Record> = partitions.into_iter().map(gone).collect();
        for named in self.shelf.keys() {
            records.push(Record::Shelved { key: self.key(named.clone()), value: None });
        }
        records.push(Record::Group { group: self.id.clone(), value: None });
        self.phase = Phase::Dead;
        self.pending.clear();
        self.append(context, Change::Deleted { waiter }, records);
    }

    /// Deletes expired offsets, and the group itself if nothing else is left. Skips groups with
    /// appends in flight or open transactions until the next call, and queues always.
    pub(crate) fn expire(&mut self, context: &mut Context<'_>) {
        self.expire_shelf(context);
        let is_busy = self.in_flight > 0 || self.offsets.pending().next().is_some();
        let is_queue = self.kind() == GroupType::Share || self.id.starts_with(CURSOR_PREFIX);
        if is_busy || self.phase == Phase::Dead || is_queue {
            return;
        }
        let is_over =
            |topic: &str, offset: &CommittedOffset| self.is_expired(topic, offset, context);
        let over: Vec<NamedPartition> = self
            .offsets
            .iter()
            .filter(|(topic, _, offset)| is_over(topic, offset))
            .map(named)
            .collect();
        let nothing_stays = over.len() == self.offsets.len() && self.shelf.is_empty();
        if nothing_stays && self.is_without_members() && self.pending.is_empty() {
            self.delete_all(None, context);
        } else if !over.is_empty() {
            self.forget(over, None, Vec::new(), context);
        }
    }

    /// Whether the retention time is over. For a group without members it starts when the last
    /// member left. For clients that were never members, and for topics to which no member is
    /// subscribed any more, it starts with the commit.
    fn is_expired(&self, topic: &str, offset: &CommittedOffset, context: &Context<'_>) -> bool {
        let since = self.consumers.as_ref().map_or(self.since, |consumers| consumers.empty_since);
        let since = self.typed.as_ref().map_or(since, Typed::empty_since);
        let from = match (&self.protocol_type, self.phase) {
            (None, _) => offset.committed_at,
            (Some(_), Phase::Empty) => since.max(offset.committed_at),
            (Some(_), Phase::Stable { .. }) if self.subscribed.is_some() => offset.committed_at,
            (Some(_), _) => return false,
        };
        if self.is_subscribed(topic) {
            return false;
        }
        let TimestampMs(wall) = context.at.wall;
        match offset.expires_at {
            Some(TimestampMs(expires_at)) => wall >= expires_at,
            None => {
                let age_ms = u64::try_from(wall.saturating_sub(from.0)).unwrap_or(0);
                age_ms >= context.limits.offsets_retention_ms
            }
        }
    }

    /// Handles the outcome of one of the group's appends. Returns `true` if the group is deleted.
    pub(crate) fn appended(
        &mut self,
        append: PendingAppend,
        outcome: Outcome,
        context: &mut Context<'_>,
    ) -> bool {
        self.in_flight -= 1;
        let PendingAppend { mut change, .. } = append;
        if let Some(error) = change.refusal_for(outcome)
            && let Some((waiter, answer)) = change.refusal(error)
        {
            context.answer(waiter, answer);
        }
        let is_committed = outcome == Outcome::Committed;
        match change {
            Change::Assigned { value, assignments } => {
                self.assigned(value, assignments, outcome, context);
            }
            Change::Consumers { response, members } => {
                self.saved(response, members, outcome, context);
            }
            Change::Typed { response, parts } => {
                self.saved_typed(response, parts, outcome, context);
            }
            Change::Replaced(replacement) => self.replaced(*replacement, outcome, context),
            Change::Emptied { value } if is_committed => self.persisted = Some(value),
            Change::Committed { waiter, transaction, offsets, results } if is_committed => {
                for (named, offset) in offsets {
                    match transaction {
                        Some(producer) => self.offsets.stage(named, (producer, offset)),
                        None => self.offsets.set(named, offset),
                    }
                }
                if let Some(waiter) = waiter {
                    context.answer(waiter, Answer::Commit(Ok(results)));
                }
            }
            Change::Forgotten { waiter, partitions, results } if is_committed => {
                for (topic, partition) in partitions {
                    self.offsets.forget(&topic, partition);
                }
                if let Some(waiter) = waiter {
                    context.answer(waiter, Answer::DeleteOffsets(Ok(results)));
                }
            }
            Change::Deleted { waiter } if is_committed => {
                if let Some(waiter) = waiter {
                    context.answer(waiter, Answer::DeleteGroup(Ok(())));
                }
                return true;
            }
            Change::Deleted { .. } => self.phase = Phase::Empty,
            Change::Emptied { .. }
            | Change::Committed { .. }
            | Change::Forgotten { .. }
            | Change::Followed
            | Change::Ended { .. } => {}
        }
        false
    }
}

fn named((topic, partition, _): (&str, i32, &CommittedOffset)) -> NamedPartition {
    (topic.to_owned(), partition)
}
