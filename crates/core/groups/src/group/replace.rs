//! A static member that restarts and joins without its member id (KIP-345): it replaces the old
//! member, and the old one is fenced.
//!
//! In a stable group this causes no rebalance if the protocol and the subscription of the member
//! stay the same. Kafka compares the protocol only. There a member that returns with other topics
//! would wait for a rebalance that no member starts.

use walrus_wire::subscription::{self, CONSUMER};

use super::{Group, Phase};
use crate::{
    effects::{Answer, Joined, Outcome, Waiter},
    errors::GroupError,
    in_flight::{Change, Context, Replacement},
    member::Member,
    requests::Join,
};

impl Group {
    pub(super) fn replace(
        &mut self,
        old: &str,
        id: String,
        join: &Join,
        waiter: Waiter,
        context: &mut Context<'_>,
    ) {
        let mut old = self.members.remove(old).expect("an instance id has a member");
        old.answer_waiting(GroupError::FencedInstance, context);
        let mut new = old.clone();
        new.id.clone_from(&id);
        new.rejoin(join);
        new.renew_session(context.at.now);
        new.joining = Some(waiter);
        let stays = self.has_same_subscription(&old, &new);
        self.take_place_of(&old.id, new);
        match self.phase {
            Phase::Stable { .. } if stays && self.protocol == Some(self.choose_protocol()) => {
                let value = self.value(self.since, None);
                let can_skip_assignment = join.can_skip_assignment;
                let replacement =
                    Replacement { value: value.clone(), id, old, can_skip_assignment };
                self.append_value(context, Change::Replaced(Box::new(replacement)), value);
            }
            Phase::Empty
            | Phase::Preparing { .. }
            | Phase::Completing { .. }
            | Phase::Stable { .. }
            | Phase::Dead => self.rebalance(context),
        }
    }

    /// Replaces the member `old` by `new` as instance, as leader and in `unsynced`.
    fn take_place_of(&mut self, old: &str, new: Member) {
        let instance = new.instance.clone().expect("only static members are replaced");
        self.instances.insert(instance, new.id.clone());
        if self.leader.as_deref() == Some(old) {
            self.leader = Some(new.id.clone());
        }
        if self.unsynced.remove(old) {
            self.unsynced.insert(new.id.clone());
        }
        self.members.insert(new.id.clone(), new);
    }

    fn has_same_subscription(&self, old: &Member, new: &Member) -> bool {
        let Some(protocol) = &self.protocol else { return false };
        if self.protocol_type.as_deref() != Some(CONSUMER) {
            return true;
        }
        let topics = |member: &Member| subscription::topics(&member.metadata(protocol));
        topics(old) == topics(new)
    }

    /// Handles the outcome of the record with a replacement.
    pub(super) fn replaced(
        &mut self,
        replacement: Replacement,
        outcome: Outcome,
        context: &mut Context<'_>,
    ) {
        let Replacement { value, id, old, can_skip_assignment } = replacement;
        let generation = value.generation;
        if outcome == Outcome::Committed {
            self.persisted = Some(value);
        }
        // In any other phase the member waits for the next generation, or has left.
        let is_of_now = matches!(self.phase, Phase::Stable { .. }) && self.generation == generation;
        if !is_of_now {
            return;
        }
        let Some(member) = self.members.get_mut(&id) else { return };
        let waiter = member.joining.take();
        member.renew_session(context.at.now);
        if outcome == Outcome::Committed {
            let joined = self.returned(&id, &old.id, can_skip_assignment);
            if let Some(waiter) = waiter {
                context.answer(waiter, Answer::Join(Ok(joined)));
            }
            return;
        }
        if let Some(waiter) = waiter {
            context.refuse_join(waiter, GroupError::NotAvailable, &id);
        }
        self.members.remove(&id);
        self.take_place_of(&id, old);
    }

    /// The response to a static member that returned within its generation. The leader need not
    /// assign again: `skip_assignment` says so (KIP-814). An older client gets its former member id
    /// as the leader instead, so that it acts as a follower.
    fn returned(&self, id: &str, old: &str, can_skip_assignment: bool) -> Joined {
        let joined = self.joined(id);
        let is_leader = joined.leader == id;
        if !is_leader {
            return joined;
        }
        if can_skip_assignment {
            return Joined { skip_assignment: true, ..joined };
        }
        Joined { leader: old.to_owned(), members: Vec::new(), ..joined }
    }
}
