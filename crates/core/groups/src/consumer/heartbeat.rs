//! The requests of members: heartbeats, with which they also join and leave, and commits.

use std::collections::{BTreeMap, BTreeSet};

use walrus_types::{PartitionIndex, TopicPartition};

use super::{
    Consumers, SMALL_GROUP,
    member::{AWAY, Consumer},
};
use crate::{
    effects::Reconciled,
    errors::GroupError,
    in_flight::Context,
    limits::WAITING_INTERVAL_MS,
    records::{ConsumerValue, Progress},
    requests::{Heartbeat, Identity, Matching, NewOffset},
};

/// The heartbeat interval while a large group changes. Its members come and go over several targets,
/// and each of those would otherwise take a whole interval.
const CHANGING_INTERVAL_MS: u32 = 1_000;

impl Consumers {
    /// ConsumerGroupHeartbeat.
    pub(crate) fn heartbeat(
        &mut self,
        request: &Heartbeat,
        matching: Matching<'_>,
        context: &Context<'_>,
    ) -> Result<Reconciled, GroupError> {
        let id = request.member.as_str();
        let instance = request.instance.as_deref();
        if request.epoch == 0 {
            self.admit(id, instance, context)?;
        } else {
            self.known(id, instance)?;
        }
        if request.epoch < 0 {
            self.leave(id, request.epoch == AWAY, context);
            return Ok(Reconciled { epoch: request.epoch, interval_ms: 0, assignment: None });
        }
        let member = &self.members[id];
        let has_no_more =
            |has: &BTreeSet<_>| has.iter().all(|partition| member.assigned.contains_key(partition));
        let missed_one =
            request.epoch == member.previous_epoch && request.has.as_ref().is_some_and(has_no_more);
        if request.epoch != 0 && request.epoch != member.epoch && !missed_one {
            return Err(GroupError::FencedEpoch);
        }
        self.update(id, request.applied_to(&member.value));
        let is_changed = self.step(id, request.has.as_ref(), Some(matching), context);
        let member = &self.members[id];
        let needs_all = is_changed || request.is_full() || request.epoch != member.epoch;
        Ok(Reconciled {
            epoch: member.epoch,
            interval_ms: self.interval_ms(member, context),
            assignment: needs_all.then(|| member.assigned.keys().copied().collect()),
        })
    }

    /// The time until the member's next heartbeat, with which it learns of a new target.
    fn interval_ms(&self, member: &Consumer, context: &Context<'_>) -> u32 {
        let usual_ms = context.limits.consumer_heartbeat_ms;
        if member.progress() == Progress::Waiting || self.target_epoch != self.epoch {
            return usual_ms.min(WAITING_INTERVAL_MS);
        }
        let has_new_target =
            self.target_at.is_some_and(|at| context.at.now.since(at) < u64::from(usual_ms));
        if has_new_target && self.members.len() > SMALL_GROUP {
            return usual_ms.min(CHANGING_INTERVAL_MS);
        }
        usual_ms
    }

    /// Adds a member unless it is there. A static one takes the place of its former self.
    pub(super) fn admit(
        &mut self,
        id: &str,
        instance: Option<&str>,
        context: &Context<'_>,
    ) -> Result<(), GroupError> {
        let former = instance.and_then(|instance| self.instances.get(instance)).cloned();
        let member = match former {
            Some(former) if former == id && self.members[id].epoch != AWAY => return Ok(()),
            Some(former) => {
                let old = &self.members[&former];
                // Classic members do not say that they leave.
                if old.epoch != AWAY && old.value.classic.is_none() {
                    return Err(GroupError::UnreleasedInstance);
                }
                self.unsaved.insert(former.clone());
                let mut member = self.take(&former).expect("it is a member");
                member.epoch = 0;
                member.previous_epoch = 0;
                member
            }
            None if self
                .members
                .get(id)
                .is_some_and(|known| known.value.instance.as_deref() == instance) =>
            {
                return Ok(());
            }
            None if self.members.len() >= context.limits.members_max => {
                return Err(GroupError::GroupFull);
            }
            None => {
                context.memory.admit_member()?;
                self.raise_epoch();
                let mut member = Consumer::default();
                member.value.instance = instance.map(str::to_owned);
                member
            }
        };
        // The same member id with another instance id is another member.
        self.remove(id, context.at.wall);
        self.unsaved.insert(id.to_owned());
        self.insert(id.to_owned(), member);
        Ok(())
    }

    pub(super) fn known(&self, id: &str, instance: Option<&str>) -> Result<&Consumer, GroupError> {
        match instance.map(|instance| self.instances.get(instance)) {
            Some(None) => Err(GroupError::UnknownMember),
            Some(Some(other)) if other != id => Err(GroupError::FencedInstance),
            Some(Some(_)) | None => self.members.get(id).ok_or(GroupError::UnknownMember),
        }
    }

    /// A static member that will return keeps its partitions for the rest of its session.
    fn leave(&mut self, id: &str, will_return: bool, context: &Context<'_>) {
        if !will_return {
            return self.remove(id, context.at.wall);
        }
        let mut member = self.take(id).expect("it was checked");
        member.epoch = AWAY;
        member.revoking = BTreeMap::new();
        // Its next epoch has nothing to do with those so far.
        for given in member.assigned.values_mut() {
            *given = 0;
        }
        member.renew(context.limits.consumer_session_ms, context.at.now);
        self.unsaved.insert(id.to_owned());
        self.insert(id.to_owned(), member);
    }

    /// Takes over what a member says about itself.
    pub(super) fn update(&mut self, id: &str, value: ConsumerValue) {
        let old = &mut self.members.get_mut(id).expect("it was checked").value;
        if *old == value {
            return;
        }
        let is_same = (&old.topics, &old.pattern, old.assignor)
            == (&value.topics, &value.pattern, value.assignor);
        *old = value;
        self.unsaved.insert(id.to_owned());
        if !is_same {
            self.topics_at = None;
            // A new member has raised it already.
            if self.epoch == self.target_epoch {
                self.raise_epoch();
            }
        }
    }

    /// Renews a member's session and moves it towards its target. Returns whether its partitions
    /// have changed.
    pub(super) fn step(
        &mut self,
        id: &str,
        has: Option<&BTreeSet<TopicPartition>>,
        matching: Option<Matching<'_>>,
        context: &Context<'_>,
    ) -> bool {
        let session_ms = context.limits.consumer_session_ms;
        let now = context.at.now;
        self.refresh(matching, context);
        // Epoch 0 means "join", so a new member of a new group needs the first target.
        let member = &self.members[id];
        let target_epoch = self.target_epoch.max(1);
        if member.epoch == target_epoch && member.progress() == Progress::Stable {
            self.change(id, |member| member.renew(session_ms, now));
            return false;
        }
        let mut member = self.take(id).expect("it was checked");
        let before = member.assignment();
        member.reconcile(target_epoch, has, |partition| !self.owners.contains_key(partition));
        member.renew(session_ms, now);
        let after = member.assignment();
        self.insert(id.to_owned(), member);
        if after != before {
            self.unsaved.insert(id.to_owned());
        }
        after.assigned != before.assigned
    }

    /// Makes the next save include this member.
    pub(crate) fn save_again(&mut self, id: &str) {
        self.unsaved.insert(id.to_owned());
    }

    /// Checks that a member may commit these offsets. With an older epoch it may commit only
    /// partitions that it has had since then (KIP-1251).
    pub(crate) fn check_commit(
        &self,
        who: Identity<'_>,
        offsets: &[NewOffset],
    ) -> Result<(), GroupError> {
        let member = self.known(who.member, who.instance)?;
        let has_had = |offset: &NewOffset| {
            let Some(topic) = self.topics.get(&offset.topic) else { return false };
            let partition =
                TopicPartition { topic: topic.id, partition: PartitionIndex(offset.partition) };
            let given = member.assigned.get(&partition).or(member.revoking.get(&partition));
            given.is_some_and(|given| *given <= who.generation)
        };
        match member.value.classic {
            _ if who.generation == member.epoch => Ok(()),
            Some(_) => Err(GroupError::IllegalGeneration),
            None if who.generation < member.epoch
                && !offsets.is_empty()
                && offsets.iter().all(has_had) =>
            {
                Ok(())
            }
            None => Err(GroupError::StaleEpoch),
        }
    }
}
