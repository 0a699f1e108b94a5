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
    typed::Typed,
};

impl Group {
    pub(crate) fn kind(&self) -> GroupType {
        let other = if self.consumers.is_some() { GroupType::Consumer } else { GroupType::Classic };
        self.typed.as_ref().map_or(other, Typed::kind)
    }

    /// Its offsets and queues, also those of deleted topics.
    pub(crate) fn positions(&self) -> usize {
        self.offsets.len()
            + self.shelf.len()
            + self.typed.as_ref().and_then(Typed::as_share).map_or(0, |it| it.queues.len())
    }

    /// Clears the way for a request to a group of this type. Only one that `joins` changes the type.
    pub(crate) fn open_as(
        &mut self,
        kind: GroupType,
        joins: bool,
        context: &Context<'_>,
    ) -> Result<(), GroupError> {
        let is = self.kind();
        if self.typed.is_none() && matches!(kind, GroupType::Classic | GroupType::Consumer) {
            return Ok(());
        }
        if self.phase == Phase::Dead {
            return Err(GroupError::NotAvailable);
        }
        if is == kind {
            return Ok(());
        }
        if !self.is_vacant()
            && ([is, kind].contains(&GroupType::Share) || !self.is_without_members())
        {
            return Err(GroupError::OtherType(is));
        }
        if !joins {
            return Err(GroupError::UnknownMember);
        }
        if context.in_flight.changes_members(&self.id, None) {
            return Err(GroupError::Busy);
        }
        (self.typed, self.consumers, self.since) = (None, None, context.at.wall);
        self.forget_members();
        Ok(())
    }

    /// Writes what has changed. The response follows that, and all changes of its `member`.
    pub(crate) fn save_typed(
        &mut self,
        member: Option<&str>,
        response: Option<(Waiter, Answer)>,
        context: &mut Context<'_>,
    ) {
        if let Some(typed) = self.typed.as_mut().filter(|_| self.phase != Phase::Dead) {
            let mut parts = mem::take(typed.unsaved());
            let in_flight = member.filter(|_| context.in_flight.changes_members(&self.id, member));
            parts.extend(in_flight.map(|id| Part::Member(id.to_owned())));
            let records = parts.iter().filter_map(|part| typed.record(part));
            let records: Vec<_> =
                records.map(|record| Record::Typed { group: self.id.clone(), record }).collect();
            if !records.is_empty() {
                return self.append(context, Change::Typed { response, parts }, records);
            }
        }
        if let Some((waiter, answer)) = response {
            context.answer(waiter, answer);
        }
    }

    pub(super) fn saved_typed(
        &mut self,
        response: Option<(Waiter, Answer)>,
        parts: BTreeSet<Part>,
        outcome: Outcome,
        context: &mut Context<'_>,
    ) {
        if outcome != Outcome::Committed {
            // Later changes may build on this one, so their responses must not leave either.
            context.in_flight.refuse_members(&self.id, context.out);
            if let Some(typed) = &mut self.typed {
                typed.unsaved().extend(parts);
            }
        } else if let Some((waiter, answer)) = response {
            context.answer(waiter, answer);
        }
    }
}
