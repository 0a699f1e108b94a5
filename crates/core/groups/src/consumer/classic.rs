//! Members with the classic protocol in a group with the consumer protocol, so that an application
//! changes its protocol one process at a time.
//!
//! A JoinGroup counts as a heartbeat that says what the member reads; the generation is its member
//! epoch, SyncGroup returns its partitions, and a Heartbeat asks it to join again when it has a step
//! to take. No such member is a leader, so their own assignors are not used.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use walrus_types::{PartitionIndex, TimestampMs, TopicPartition, UptimeMs};
use walrus_wire::subscription::{self, CONSUMER};

use super::{Consumers, member::Consumer};
use crate::{
    effects::{Joined, Synced},
    errors::GroupError,
    in_flight::Context,
    member::Member,
    protocol::Protocol,
    records::{ClassicValue, ConsumerValue, GroupValue, MemberValue, Progress},
    requests::{Identity, Join, Leaver},
    topics::Topics,
};

/// The partitions with these names, as far as their topics exist.
fn by_id(named: &[(impl AsRef<str>, i32)], topics: &dyn Topics) -> BTreeSet<TopicPartition> {
    let to_partition = |(topic, index): &(_, i32)| {
        let topic = topics.find(AsRef::as_ref(topic))?.id;
        Some(TopicPartition { topic, partition: PartitionIndex(*index) })
    };
    named.iter().filter_map(to_partition).collect()
}

/// What a classic member says about itself, and what it reads.
fn value_of(
    member: &Member,
    topics: &dyn Topics,
) -> Result<(ConsumerValue, BTreeSet<TopicPartition>), GroupError> {
    let metadata = &member.protocols.first().ok_or(GroupError::InconsistentProtocol)?.metadata;
    let session_timeout_ms = i32::try_from(member.session_timeout_ms).unwrap_or(i32::MAX);
    let value = ConsumerValue {
        instance: member.instance.clone(),
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        topics: subscription::topics(metadata).ok_or(GroupError::InconsistentProtocol)?,
        rebalance_timeout_ms: i32::try_from(member.rebalance_timeout_ms).unwrap_or(i32::MAX),
        classic: Some(ClassicValue { session_timeout_ms, protocols: member.protocols.clone() }),
        ..ConsumerValue::default()
    };
    Ok((value, by_id(&subscription::owned(metadata), topics)))
}

impl Consumers {
    /// A group of these classic members, which keep what they read.
    pub(crate) fn of_classic(
        generation: i32,
        since: TimestampMs,
        members: &BTreeMap<String, Member>,
        context: &Context<'_>,
    ) -> Result<Self, GroupError> {
        let mut group = Self::after(generation, since);
        for (id, old) in members {
            let (value, mut has) = value_of(old, context.topics)?;
            has.extend(by_id(
                &subscription::partitions(&old.assignment).unwrap_or_default(),
                context.topics,
            ));
            has.retain(|partition| !group.owners.contains_key(partition));
            let mut member = Consumer::default();
            member.value = value;
            member.epoch = generation;
            member.previous_epoch = generation;
            member.assigned = has.iter().map(|partition| (*partition, generation)).collect();
            member.target = has;
            member.renew(0, context.at.now);
            group.unsaved.insert(id.clone());
            group.insert(id.clone(), member);
        }
        Ok(group)
    }

    /// The group as a classic one, if all its members are classic and in the same generation.
    pub(crate) fn as_classic(&self, wall: TimestampMs) -> Option<GroupValue> {
        let first = self.members.values().next()?;
        if !self
            .members
            .values()
            .all(|consumer| consumer.value.classic.is_some() && consumer.epoch == first.epoch)
        {
            return None;
        }
        let protocol = self.shared(&first.value.classic.as_ref()?.protocols, "")?;
        let member = |(id, consumer): (&String, &Consumer)| {
            let classic = consumer.value.classic.as_ref()?;
            Some(MemberValue {
                member: id.clone(),
                instance: consumer.value.instance.clone(),
                client_id: consumer.value.client_id.clone(),
                client_host: consumer.value.client_host.clone(),
                rebalance_timeout_ms: consumer.value.rebalance_timeout_ms,
                session_timeout_ms: classic.session_timeout_ms,
                subscription: classic
                    .protocols
                    .iter()
                    .find(|own| own.name == protocol)?
                    .metadata
                    .clone(),
                assignment: self.encoded(consumer.owned()),
            })
        };
        Some(GroupValue {
            protocol_type: CONSUMER.to_owned(),
            generation: first.epoch,
            protocol: Some(protocol.to_owned()),
            leader: None,
            since: wall,
            members: self.members.iter().map(member).collect::<Option<_>>()?,
        })
    }

    /// The first of `protocols` that all classic members but `except` support.
    fn shared<'a>(&self, protocols: &'a [Protocol], except: &str) -> Option<&'a str> {
        let others = self.members.iter().filter(|(id, _)| *id != except);
        let others: Vec<&ClassicValue> =
            others.filter_map(|(_, consumer)| consumer.value.classic.as_ref()).collect();
        let all_can = |name: &&str| {
            others.iter().all(|other| other.protocols.iter().any(|own| own.name == *name))
        };
        protocols.iter().map(|protocol| protocol.name.as_str()).find(all_can)
    }

    /// Partitions in the format of a classic assignment.
    pub(super) fn encoded(&self, partitions: impl Iterator<Item = TopicPartition>) -> Bytes {
        let mut by_topic: BTreeMap<_, Vec<i32>> = BTreeMap::new();
        partitions.for_each(|partition| {
            by_topic.entry(partition.topic).or_default().push(partition.partition.0);
        });
        let named = self
            .topics
            .iter()
            .filter_map(|(name, topic)| Some((name.as_str(), by_topic.remove(&topic.id)?)));
        subscription::assignment(&named.collect::<Vec<_>>())
    }

    /// JoinGroup of the member `id`, which is new if the request has no member id.
    pub(crate) fn classic_join(
        &mut self,
        id: &str,
        join: &Join,
        context: &Context<'_>,
    ) -> Result<Joined, GroupError> {
        if join.protocol_type != CONSUMER {
            return Err(GroupError::InconsistentProtocol);
        }
        let protocol = self.shared(&join.protocols, id);
        let protocol = protocol.ok_or(GroupError::InconsistentProtocol)?.to_owned();
        let (value, has) =
            value_of(&Member::new(id.to_owned(), join, context.at.now), context.topics)?;
        if join.member.is_empty() || join.instance.is_none() {
            self.admit(id, join.instance.as_deref(), context)?;
        }
        self.known(id, join.instance.as_deref())?;
        self.update(id, value);
        self.step(id, Some(&has), None, context);
        Ok(Joined {
            member: id.to_owned(),
            generation: self.members[id].epoch,
            protocol_type: CONSUMER.to_owned(),
            protocol,
            leader: String::new(),
            skip_assignment: false,
            members: Vec::new(),
        })
    }

    /// Checks the generation of a classic member and renews its session.
    fn classic(&mut self, who: Identity<'_>, now: UptimeMs) -> Result<&Consumer, GroupError> {
        let member = self.known(who.member, who.instance)?;
        member.value.classic.as_ref().ok_or(GroupError::UnknownMember)?;
        if member.epoch != who.generation {
            return Err(GroupError::IllegalGeneration);
        }
        self.change(who.member, |member| member.renew(0, now));
        Ok(&self.members[who.member])
    }

    /// SyncGroup. `protocol` is that of the request.
    pub(crate) fn classic_sync(
        &mut self,
        who: Identity<'_>,
        protocol: Option<&str>,
        context: &Context<'_>,
    ) -> Result<Synced, GroupError> {
        let assigned: Vec<_> =
            self.classic(who, context.at.now)?.assigned.keys().copied().collect();
        // After a move of the coordinator the names of the topics are not known yet.
        if !assigned.is_empty() && self.topics.is_empty() {
            return Err(GroupError::Rebalancing);
        }
        let protocol_type = CONSUMER.to_owned();
        let protocol = protocol.unwrap_or_default().to_owned();
        Ok(Synced { protocol_type, protocol, assignment: self.encoded(assigned.into_iter()) })
    }

    /// Heartbeat.
    pub(crate) fn classic_heartbeat(
        &mut self,
        who: Identity<'_>,
        now: UptimeMs,
    ) -> Result<(), GroupError> {
        self.classic(who, now)?;
        let member = &self.members[who.member];
        let has_a_step = match member.progress() {
            Progress::Stable => false,
            Progress::Revoking => true,
            Progress::Waiting => {
                member.target.iter().any(|partition| !self.owners.contains_key(partition))
            }
        };
        if has_a_step || member.epoch != self.epoch { Err(GroupError::Rebalancing) } else { Ok(()) }
    }

    /// LeaveGroup, with which operators also remove members of either protocol.
    pub(crate) fn classic_leave(
        &mut self,
        leaver: &Leaver,
        wall: TimestampMs,
    ) -> Result<(), GroupError> {
        let of_instance =
            leaver.instance.as_ref().and_then(|instance| self.instances.get(instance));
        let id = match of_instance {
            Some(id) if leaver.member.is_empty() => id.clone(),
            Some(_) | None => leaver.member.clone(),
        };
        self.known(&id, leaver.instance.as_deref())?;
        self.remove(&id, wall);
        Ok(())
    }
}
