//! Decides the type of a group, and writes the changes of share groups and Streams groups.
//!
//! A group without members changes between classic, consumer and Streams, and keeps its offsets. A
//! share group has no offsets, and keeps its type until it is deleted.

use std::{collections::BTreeSet, mem};

use super::{Group, Phase};
use crate::{
    Answer, GroupError, GroupType, Outcome, Waiter,
    in_flight::{Change, Context},
    records::{Part, Record},
    share::ShareGroup,
    streams::StreamsGroup,
    typed::Typed,
};

impl Group {
    pub(crate) fn kind(&self) -> GroupType {
        match &self.typed {
            Some(typed) => typed.kind(),
            None if self.consumers.is_some() => GroupType::Consumer,
            None => GroupType::Classic,
        }
    }

    /// `None` unless it is a share group.
    pub(crate) fn as_share(&self) -> Option<&ShareGroup> {
        self.typed.as_ref()?.as_share()
    }

    /// `None` unless it is a Streams group.
    pub(crate) fn as_streams(&self) -> Option<&StreamsGroup> {
        self.typed.as_ref()?.as_streams()
    }

    /// The number of its offsets and queues, including those in deleted topics.
    pub(crate) fn positions(&self) -> usize {
        let queues = self.as_share().map_or(0, |share| share.queues.len());
        self.offsets.len() + self.shelf.len() + queues
    }

    /// Prepares the group for a request that needs the type `wanted`. If it has another type and may
    /// change it, it drops all but its offsets. Only a request that `joins` can cause that.
    pub(crate) fn open_as(
        &mut self,
        wanted: GroupType,
        joins: bool,
        context: &Context<'_>,
    ) -> Result<(), GroupError> {
        // These two are converted into each other with their members: see `consumer.rs`.
        if self.typed.is_none() && matches!(wanted, GroupType::Classic | GroupType::Consumer) {
            return Ok(());
        }
        if self.phase == Phase::Dead {
            return Err(GroupError::NotAvailable);
        }
        if self.kind() == wanted {
            return Ok(());
        }
        if !self.may_become(wanted) {
            return Err(GroupError::OtherType(self.kind()));
        }
        if !joins {
            return Err(GroupError::UnknownMember);
        }
        // The outcome of such an append must still find the type that has made it.
        if context.in_flight.changes_members(&self.id, None) {
            return Err(GroupError::Busy);
        }
        self.typed = None;
        self.consumers = None;
        self.since = context.at.wall;
        self.forget_members();
        Ok(())
    }

    fn may_become(&self, wanted: GroupType) -> bool {
        if self.kind() == GroupType::Share || wanted == GroupType::Share {
            return self.is_vacant();
        }
        self.is_without_members()
    }

    /// Writes the parts that have changed, for an event without a response.
    pub(crate) fn save_typed(&mut self, context: &mut Context<'_>) {
        let (parts, records) = self.take_unsaved();
        if !records.is_empty() {
            self.append(context, Change::Typed { response: None, parts }, records);
        }
    }

    /// Writes the parts that have changed, and responds when they are committed.
    pub(crate) fn save_and_answer(
        &mut self,
        waiter: Waiter,
        answer: Answer,
        context: &mut Context<'_>,
    ) {
        let (parts, records) = self.take_unsaved();
        if records.is_empty() {
            context.answer(waiter, answer);
        } else {
            let response = Some((waiter, answer));
            self.append(context, Change::Typed { response, parts }, records);
        }
    }

    /// As [`Group::save_and_answer`], for the heartbeat of `member`.
    pub(crate) fn save_and_answer_member(
        &mut self,
        member: &str,
        waiter: Waiter,
        answer: Answer,
        context: &mut Context<'_>,
    ) {
        // The response may show an earlier change of the member that is not committed yet. Writing
        // the member again makes the response wait for that.
        if self.phase != Phase::Dead
            && let Some(typed) = &mut self.typed
            && context.in_flight.changes_members(&self.id, Some(member))
        {
            typed.unsaved().insert(Part::Member(member.to_owned()));
        }
        self.save_and_answer(waiter, answer, context);
    }

    /// Takes the parts that have changed, with their records.
    fn take_unsaved(&mut self) -> (BTreeSet<Part>, Vec<Record>) {
        let mut parts = BTreeSet::new();
        let mut records = Vec::new();
        // A record after that of the deletion would bring the group back.
        if self.phase != Phase::Dead
            && let Some(typed) = &mut self.typed
        {
            parts = mem::take(typed.unsaved());
            for record in parts.iter().filter_map(|part| typed.record(part)) {
                records.push(Record::Typed { group: self.id.clone(), record });
            }
        }
        (parts, records)
    }

    /// Handles the outcome of the append that has these parts.
    pub(super) fn saved_typed(
        &mut self,
        response: Option<(Waiter, Answer)>,
        parts: BTreeSet<Part>,
        outcome: Outcome,
        context: &mut Context<'_>,
    ) {
        if outcome == Outcome::Committed {
            if let Some(Typed::Share(share)) = &mut self.typed {
                for part in &parts {
                    if let Part::Queue(id) = part
                        && !context.in_flight.changes_part(&self.id, part)
                    {
                        share.starts_before.remove(id);
                    }
                }
            }
            if let Some((waiter, answer)) = response {
                context.answer(waiter, answer);
            }
            return;
        }
        // Later changes may build on this one, so their responses must not leave either.
        context.in_flight.refuse_members(&self.id, context.out);
        // The change stays in memory, and is written with the next one.
        if let Some(typed) = &mut self.typed {
            typed.unsaved().extend(parts);
        }
    }
}
