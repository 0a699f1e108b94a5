//! A group that uses the consumer protocol: writes its changes, holds back responses until they are
//! committed, and converts between the two protocols.
//!
//! The first member with the consumer protocol converts the group, with all its classic members. It
//! is converted back when only classic members are left. In the log, the newest kind of record says
//! what the group is.

use std::collections::BTreeSet;

use walrus_wire::subscription::CONSUMER;

use super::{Group, Phase};
use crate::{
    GroupType,
    consumer::Consumers,
    effects::{Answer, JoinRefusal, Outcome, Waiter},
    errors::GroupError,
    in_flight::{Change, Context},
    offsets::Offsets,
    requests::{Heartbeat, Join, Matching},
    typed::Typed,
};

impl Group {
    /// Whether it has members to which the coordinator assigns.
    pub(crate) fn has_consumers(&self) -> bool {
        self.consumers.as_ref().is_some_and(|consumers| !consumers.is_empty())
            || self.typed.as_ref().is_some_and(Typed::has_members)
    }

    /// ConsumerGroupHeartbeat.
    pub(crate) fn consumer_heartbeat(
        &mut self,
        request: &Heartbeat,
        matching: Matching<'_>,
        waiter: Waiter,
        context: &mut Context<'_>,
    ) {
        let consumers = self.converted(request.epoch == 0, context);
        let reconciled =
            consumers.and_then(|consumers| consumers.heartbeat(request, matching, context));
        self.respond(&request.member, (waiter, Answer::Heartbeat(reconciled)), context);
    }

    fn converted(
        &mut self,
        joins: bool,
        context: &mut Context<'_>,
    ) -> Result<&mut Consumers, GroupError> {
        if self.phase == Phase::Dead {
            return Err(GroupError::NotAvailable);
        }
        self.open_as(GroupType::Consumer, joins, context)?;
        if self.consumers.is_none() {
            if !joins {
                return Err(GroupError::UnknownMember);
            }
            if !self.members.is_empty() && self.protocol_type.as_deref() != Some(CONSUMER) {
                return Err(GroupError::NotConsumers);
            }
            if context.in_flight.changes_members(&self.id, None) {
                return Err(GroupError::Busy);
            }
            let consumers =
                Consumers::of_classic(self.generation, self.since, &self.members, context);
            self.consumers =
                Some(Box::new(consumers.map_err(|_unreadable| GroupError::NotConsumers)?));
            for member in self.members.values_mut() {
                member.answer_waiting(GroupError::Rebalancing, context);
            }
            self.forget_members();
        }
        Ok(self.consumers.as_mut().expect("it was just converted"))
    }

    /// Drops everything that belongs to the classic protocol.
    pub(crate) fn forget_members(&mut self) {
        let empty =
            Self { protocol_type: Some(CONSUMER.to_owned()), ..Self::new(&self.id, self.since) };
        self.replace_members(empty);
    }

    fn replace_members(&mut self, mut next: Self) {
        next.in_flight = self.in_flight;
        next.timer = self.timer;
        next.offsets = std::mem::take(&mut self.offsets);
        next.consumers = self.consumers.take();
        next.shelf = std::mem::take(&mut self.shelf);
        *self = next;
    }

    /// JoinGroup for a group with the consumer protocol. Returns false if it has no members: then
    /// it is a classic group now.
    pub(super) fn join_consumers(
        &mut self,
        join: &Join,
        waiter: Waiter,
        context: &mut Context<'_>,
    ) -> bool {
        let Some(consumers) = &mut self.consumers else { return false };
        let is_new = join.member.is_empty();
        let name = join.instance.as_ref().unwrap_or(&join.client_id);
        let id = if is_new { format!("{name}-{}", join.random) } else { join.member.clone() };
        let joined =
            if !consumers.is_empty() && is_new && join.id_required && join.instance.is_none() {
                Err(GroupError::MemberIdRequired)
            } else if !consumers.is_empty() {
                consumers.classic_join(&id, join, context)
            } else if self.phase == Phase::Dead || context.in_flight.changes_members(&self.id, None)
            {
                Err(GroupError::NotAvailable)
            } else {
                self.generation = consumers.epoch();
                self.consumers = None;
                return false;
            };
        let refusal = |error| {
            let member = if error == GroupError::MemberIdRequired { &id } else { &join.member };
            JoinRefusal { error, member: member.clone() }
        };
        self.respond(&id, (waiter, Answer::Join(joined.map_err(refusal))), context);
        true
    }

    /// Sends a response when the state of its member is committed.
    fn respond(&mut self, member: &str, response: (Waiter, Answer), context: &mut Context<'_>) {
        if let Some(consumers) = &mut self.consumers
            && context.in_flight.changes_members(&self.id, Some(member))
        {
            consumers.save_again(member);
        }
        self.save(Some(response), context);
    }

    /// Writes what has changed. The response follows that.
    pub(super) fn save(&mut self, response: Option<(Waiter, Answer)>, context: &mut Context<'_>) {
        let (records, members) = self
            .consumers
            .as_mut()
            .map(|consumers| consumers.take_unsaved(&self.id))
            .unwrap_or_default();
        if !records.is_empty() {
            self.append(context, Change::Consumers { response, members }, records);
        } else if let Some((waiter, answer)) = response {
            context.answer(waiter, answer);
        }
    }

    /// Handles the outcome of [`Group::save`].
    pub(super) fn saved(
        &mut self,
        response: Option<(Waiter, Answer)>,
        members: BTreeSet<String>,
        outcome: Outcome,
        context: &mut Context<'_>,
    ) {
        if outcome != Outcome::Committed {
            // Later changes may build on this one, so their responses must not leave either.
            context.in_flight.refuse_members(&self.id, context.out);
            self.consumers.iter_mut().for_each(|consumers| consumers.not_saved(members.clone()));
            return;
        }
        if let Some((waiter, answer)) = response {
            context.answer(waiter, answer);
        }
        let settled = self.consumers.as_ref().filter(|consumers| consumers.is_saved());
        if let Some(value) = settled.and_then(|consumers| consumers.as_classic(context.at.wall))
            && !context.in_flight.changes_members(&self.id, None)
        {
            self.consumers = None;
            self.replace_members(Self::restored(
                &self.id,
                Some(value.clone()),
                Offsets::default(),
                context.at.now,
            ));
            self.append_value(context, Change::Emptied { value: value.clone() }, value);
            self.rebalance(context);
        }
    }
}
