//! SyncGroup, Heartbeat and LeaveGroup: the requests of the members of a generation.

use std::collections::BTreeMap;

use bytes::Bytes;
use walrus_types::planted;

use super::{Group, Phase};
use crate::{
    effects::{Answer, Outcome, Synced, Waiter},
    errors::GroupError,
    in_flight::{Change, Context},
    limits::GROUP_BYTES_MAX,
    member::Member,
    records::GroupValue,
    requests::{Identity, Leaver, Sync},
};

impl Group {
    /// A member requests its assignment. The leader sends the assignments of all members with it.
    pub(crate) fn sync(&mut self, sync: Sync, waiter: Waiter, context: &mut Context<'_>) {
        if let Some(consumers) = &mut self.consumers {
            let synced = consumers.classic_sync(sync.identity(), sync.protocol.as_deref(), context);
            return context.answer(waiter, Answer::Sync(synced));
        }
        let checked = self.check_sync(&sync);
        if let Err(error) = checked {
            return context.answer(waiter, Answer::Sync(Err(error)));
        }
        let is_leader = self.leader.as_deref() == Some(sync.member.as_str());
        self.unsynced.remove(&sync.member);
        let member = self.members.get_mut(&sync.member).expect("it was checked");
        member.renew_session(context.at.now);
        if let Phase::Completing { assigning, .. } = self.phase {
            if let Some(earlier) = member.syncing.replace(waiter) {
                context.answer(earlier, Answer::Sync(Err(GroupError::Rebalancing)));
            }
            // Only the leader's first assignments count: members may have received them already.
            if is_leader && !assigning {
                self.assign(sync.assignments, context);
            }
            return;
        }
        if planted::is("second-assignment") && is_leader {
            for (id, assignment) in sync.assignments {
                if let Some(member) = self.members.get_mut(&id) {
                    member.assignment = assignment;
                }
            }
        }
        let synced = self.synced(&self.members[&sync.member]);
        context.answer(waiter, Answer::Sync(Ok(synced)));
    }

    fn check_sync(&self, sync: &Sync) -> Result<(), GroupError> {
        self.check_generation(sync.identity())?;
        let differs = |said: &Option<String>, is: &Option<String>| said.is_some() && said != is;
        if differs(&sync.protocol_type, &self.protocol_type)
            || differs(&sync.protocol, &self.protocol)
        {
            return Err(GroupError::InconsistentProtocol);
        }
        match self.phase {
            Phase::Empty => Err(GroupError::UnknownMember),
            Phase::Dead => Err(GroupError::NotAvailable),
            Phase::Preparing { .. } => Err(GroupError::Rebalancing),
            Phase::Completing { .. } | Phase::Stable { .. } => Ok(()),
        }
    }

    fn assign(&mut self, assignments: Vec<(String, Bytes)>, context: &mut Context<'_>) {
        let known = assignments.into_iter().filter(|(id, _)| self.members.contains_key(id));
        let assignments: BTreeMap<String, Bytes> = known.collect();
        let bytes: usize = assignments.values().map(Bytes::len).sum();
        if self.bytes() + bytes > GROUP_BYTES_MAX {
            self.refuse_syncs(GroupError::TooLarge, context);
            return self.rebalance(context);
        }
        let Phase::Completing { until, .. } = self.phase else { return };
        self.phase = Phase::Completing { until, assigning: true };
        let value = self.value(context.at.wall, Some(&assignments));
        self.append_value(context, Change::Assigned { value: value.clone(), assignments }, value);
    }

    /// Handles the outcome of the record with a generation's assignments.
    pub(super) fn assigned(
        &mut self,
        value: GroupValue,
        mut assignments: BTreeMap<String, Bytes>,
        outcome: Outcome,
        context: &mut Context<'_>,
    ) {
        let generation = value.generation;
        if outcome == Outcome::Committed {
            self.persisted = Some(value);
        }
        let Phase::Completing { until, .. } = self.phase else { return };
        if self.generation != generation {
            return;
        }
        match outcome {
            Outcome::Committed => {}
            Outcome::Refused | Outcome::Fenced => {
                self.refuse_syncs(GroupError::NotAvailable, context);
                return self.rebalance(context);
            }
            Outcome::TooLarge => {
                self.refuse_syncs(GroupError::TooLarge, context);
                return self.rebalance(context);
            }
        }
        self.phase = Phase::Stable { until };
        self.since = context.at.wall;
        for member in self.members.values_mut() {
            member.assignment = assignments.remove(&member.id).unwrap_or_default();
            member.renew_session(context.at.now);
        }
        let ids: Vec<String> = self.members.keys().cloned().collect();
        for id in ids {
            let synced = self.synced(&self.members[&id]);
            let waiter = self.members.get_mut(&id).and_then(|member| member.syncing.take());
            if let Some(waiter) = waiter {
                context.answer(waiter, Answer::Sync(Ok(synced)));
            }
        }
    }

    fn synced(&self, member: &Member) -> Synced {
        Synced {
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            protocol: self.protocol.clone().unwrap_or_default(),
            assignment: member.assignment.clone(),
        }
    }

    /// Renews the session of a member.
    pub(crate) fn heartbeat(
        &mut self,
        identity: Identity<'_>,
        now: walrus_types::UptimeMs,
    ) -> Result<(), GroupError> {
        if let Some(consumers) = &mut self.consumers {
            return consumers.classic_heartbeat(identity, now);
        }
        self.check_generation(identity)?;
        let member = self.members.get_mut(identity.member).expect("it was checked");
        member.renew_session(now);
        match self.phase {
            Phase::Empty | Phase::Dead => Err(GroupError::UnknownMember),
            Phase::Preparing { .. } => Err(GroupError::Rebalancing),
            Phase::Completing { .. } | Phase::Stable { .. } => Ok(()),
        }
    }

    /// Removes members. Each of them gets a result of its own.
    pub(crate) fn leave(
        &mut self,
        leavers: &[Leaver],
        context: &mut Context<'_>,
    ) -> Result<Vec<Result<(), GroupError>>, GroupError> {
        if self.phase == Phase::Dead {
            return Err(GroupError::NotAvailable);
        }
        if let Some(consumers) = &mut self.consumers {
            let results = leavers
                .iter()
                .map(|leaver| consumers.classic_leave(leaver, context.at.wall))
                .collect();
            self.save(None, context);
            return Ok(results);
        }
        let before = self.members.len();
        let results = leavers.iter().map(|leaver| self.leaves(leaver, context)).collect();
        if self.members.len() < before {
            self.member_left(context);
        } else if matches!(self.phase, Phase::Preparing { .. }) {
            self.rebalance(context);
        }
        Ok(results)
    }

    fn leaves(&mut self, leaver: &Leaver, context: &mut Context<'_>) -> Result<(), GroupError> {
        let Leaver { member, instance } = leaver;
        if self.take_pending(member) {
            return Ok(());
        }
        let id = match instance.as_deref() {
            Some(instance) if member.is_empty() => {
                self.instances.get(instance).cloned().ok_or(GroupError::UnknownMember)?
            }
            instance => {
                self.check_member(member, instance)?;
                member.clone()
            }
        };
        self.remove(&id, context);
        Ok(())
    }
}
