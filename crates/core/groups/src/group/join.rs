//! JoinGroup: adds a member, or lets a known one join the next generation.

use walrus_types::UptimeMs;

use super::{Group, PendingMember, Phase};
use crate::{
    GroupType,
    effects::{Answer, Joined, JoinedMember, Waiter},
    errors::GroupError,
    in_flight::Context,
    limits::{GROUP_BYTES_MAX, PENDING_MEMBERS_MAX},
    member::{Member, bytes_of},
    protocol::Protocol,
    requests::Join,
};

impl Group {
    /// Handles a JoinGroup whose names, sizes and timeouts the coordinator has checked.
    pub(crate) fn join(&mut self, join: &Join, waiter: Waiter, context: &mut Context<'_>) {
        if let Err(why) = self.open_as(GroupType::Classic, join.member.is_empty(), context) {
            let why = if matches!(why, GroupError::OtherType(_)) {
                GroupError::InconsistentProtocol
            } else {
                why
            };
            return context.refuse_join(waiter, why, &join.member);
        }
        if self.join_consumers(join, waiter, context) {
            return;
        }
        if self.is_full(&join.member, context.limits.members_max) {
            if self.members.contains_key(&join.member) {
                self.remove(&join.member, context);
                self.member_left(context);
            }
            return context.refuse_join(waiter, GroupError::GroupFull, "");
        }
        let checked = if self.phase == Phase::Dead {
            Err(GroupError::NotAvailable)
        } else if !self.supports(&join.protocol_type, &join.protocols) {
            Err(GroupError::InconsistentProtocol)
        } else if self.bytes() + bytes_of(&join.protocols) > GROUP_BYTES_MAX {
            Err(GroupError::TooLarge)
        } else if join.member.is_empty() {
            self.new_member(join, waiter, context);
            Ok(())
        } else {
            self.known_member(join, waiter, context)
        };
        if let Err(error) = checked {
            context.refuse_join(waiter, error, &join.member);
        }
    }

    fn is_full(&self, member: &str, members_max: usize) -> bool {
        let known = self.members.get(member);
        match self.phase {
            Phase::Empty | Phase::Dead => false,
            Phase::Preparing { .. } => {
                let waiting = self.members.values().filter(|member| member.joining.is_some());
                known.is_none_or(|known| known.joining.is_none()) && waiting.count() >= members_max
            }
            Phase::Completing { .. } | Phase::Stable { .. } => {
                known.is_none() && self.members.len() >= members_max
            }
        }
    }

    /// Whether all members support one of these protocols.
    fn supports(&self, protocol_type: &str, protocols: &[Protocol]) -> bool {
        if protocol_type.is_empty() || protocols.is_empty() {
            return false;
        }
        self.phase == Phase::Empty
            || (self.protocol_type.as_deref() == Some(protocol_type)
                && protocols.iter().any(|protocol| self.all_can(&protocol.name)))
    }

    pub(super) fn all_can(&self, protocol: &str) -> bool {
        let can = |member: &Member| member.protocols.iter().any(|own| own.name == protocol);
        self.members.values().all(can)
    }

    fn new_member(&mut self, join: &Join, waiter: Waiter, context: &mut Context<'_>) {
        let name = join.instance.as_ref().unwrap_or(&join.client_id);
        let id = format!("{name}-{}", join.random);
        let old = join.instance.as_ref().and_then(|instance| self.instances.get(instance));
        if let Some(old) = old.cloned() {
            return self.replace(&old, id, join, waiter, context);
        }
        if join.id_required && join.instance.is_none() {
            if self.pending.len() >= PENDING_MEMBERS_MAX {
                self.pending.pop_front();
            }
            let session_ms = u64::try_from(join.session_timeout_ms).unwrap_or(0);
            self.pending
                .push_back(PendingMember { id: id.clone(), expires: context.after(session_ms) });
            return context.refuse_join(waiter, GroupError::MemberIdRequired, &id);
        }
        self.add(id, join, waiter, context);
    }

    fn known_member(
        &mut self,
        join: &Join,
        waiter: Waiter,
        context: &mut Context<'_>,
    ) -> Result<(), GroupError> {
        if self.take_pending(&join.member) {
            self.add(join.member.clone(), join, waiter, context);
            return Ok(());
        }
        self.check_member(&join.member, join.instance.as_deref())?;
        let member = self.members.get_mut(&join.member).expect("check_member has found it");
        let is_changed = member.protocols != join.protocols;
        let is_leader = self.leader.as_deref() == Some(join.member.as_str());
        let stays = match self.phase {
            Phase::Empty | Phase::Dead => return Err(GroupError::UnknownMember),
            Phase::Preparing { .. } => false,
            Phase::Completing { .. } => !is_changed,
            Phase::Stable { .. } => !is_changed && !is_leader,
        };
        if stays {
            // The response to its last JoinGroup was lost, or nothing has changed.
            member.renew_session(context.at.now);
            let joined = self.joined(&join.member);
            context.answer(waiter, Answer::Join(Ok(joined)));
            return Ok(());
        }
        member.rejoin(join);
        if let Some(earlier) = member.joining.replace(waiter) {
            context.refuse_join(earlier, GroupError::Rebalancing, &join.member);
        }
        self.rebalance(context);
        Ok(())
    }

    /// Whether `id` is a pending member id. It is not pending any more then.
    pub(super) fn take_pending(&mut self, id: &str) -> bool {
        let at = self.pending.iter().position(|pending| pending.id == id);
        at.and_then(|at| self.pending.remove(at)).is_some()
    }

    pub(super) fn expire_pending(&mut self, now: UptimeMs) -> bool {
        let before = self.pending.len();
        self.pending.retain(|pending| pending.expires > now);
        self.pending.len() < before
    }

    fn add(&mut self, id: String, join: &Join, waiter: Waiter, context: &mut Context<'_>) {
        if self.members.is_empty() {
            self.protocol_type = Some(join.protocol_type.clone());
        }
        let mut member = Member::new(id.clone(), join, context.at.now);
        member.joining = Some(waiter);
        if let Some(instance) = &member.instance {
            self.instances.insert(instance.clone(), id.clone());
        }
        self.members.insert(id.clone(), member);
        self.leader.get_or_insert(id);
        if let Phase::Preparing { initial: Some(initial), .. } = &mut self.phase {
            initial.came = true;
        }
        self.rebalance(context);
    }

    /// The response to a member of the generation. The leader gets the list of all members.
    pub(super) fn joined(&self, member: &str) -> Joined {
        let protocol = self.protocol.clone().unwrap_or_default();
        let leader = self.leader.clone().unwrap_or_default();
        let members = if leader == member { self.for_leader(&protocol) } else { Vec::new() };
        Joined {
            member: member.to_owned(),
            generation: self.generation,
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            protocol,
            leader,
            skip_assignment: false,
            members,
        }
    }

    pub(super) fn for_leader(&self, protocol: &str) -> Vec<JoinedMember> {
        let joined = |member: &Member| JoinedMember {
            member: member.id.clone(),
            instance: member.instance.clone(),
            metadata: member.metadata(protocol),
        };
        self.members.values().map(joined).collect()
    }
}
