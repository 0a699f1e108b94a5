//! The coordinator's interface for share groups and Streams groups. Responses are effects.

use std::collections::BTreeMap;

use walrus_types::TopicPartition;
use walrus_wire::streams::{DescribedGroup, HeartbeatRequest};

use super::{Coordinator, check_group_name};
use crate::{
    Answer, At, DescribedSharers, Effect, GroupError, GroupType, Heartbeat, OFFSETS_MAX,
    QueueChange, Waiter,
    group::Group,
    records::StoredQueue,
    streams,
    typed::{self, Typed},
};

impl Coordinator {
    pub fn share_heartbeat(
        &mut self,
        request: &Heartbeat,
        waiter: Waiter,
        at: At,
        out: &mut Vec<Effect>,
    ) {
        let joins = request.epoch == 0;
        let lacks_topics = joins && request.topics.as_ref().is_none_or(|it| it.is_empty());
        let checked = if lacks_topics {
            Err(GroupError::Invalid("a member that joins names its topics"))
        } else {
            request.check_any()
        };
        if let Err(why) = self.admit_heartbeat(request, checked, at) {
            return out.push(Effect::Answer { waiter, answer: Answer::Heartbeat(Err(why)) });
        }
        let room = OFFSETS_MAX.saturating_sub(self.offsets);
        self.with_group(&request.group, at, out, |group, context| {
            let done = group
                .open_as(GroupType::Share, joins, context)
                .and_then(|()| typed::share(&mut group.typed).heartbeat(request, room, context));
            group.save_typed(
                Some(&request.member),
                Some((waiter, Answer::Heartbeat(done))),
                context,
            );
        });
    }

    /// `client` is the id and the host of the client.
    pub fn streams_heartbeat(
        &mut self,
        request: &HeartbeatRequest,
        (client_id, client_host): (String, String),
        waiter: Waiter,
        at: At,
        out: &mut Vec<Effect>,
    ) {
        let who = Heartbeat {
            group: request.group.clone(),
            member: request.member.clone(),
            epoch: request.epoch,
            rack: request.rack.clone(),
            client_id,
            client_host,
            ..Heartbeat::default()
        };
        if let Err(why) =
            self.admit_heartbeat(&who, streams::check(request).and(who.check_any()), at)
        {
            return out.push(Effect::Answer { waiter, answer: Answer::Streams(Err(why)) });
        }
        self.with_group(&who.group, at, out, |group, context| {
            let done = group
                .open_as(GroupType::Streams, who.epoch == 0, context)
                .and_then(|()| typed::streams(&mut group.typed).heartbeat(&who, request, context));
            group.save_typed(Some(&who.member), Some((waiter, Answer::Streams(done))), context);
        });
    }

    /// The caller has checked that the partitions exist.
    pub fn change_queues(
        &mut self,
        group: &str,
        change: QueueChange,
        waiter: Waiter,
        at: At,
        out: &mut Vec<Effect>,
    ) {
        let admitted = if self.in_flight.is_full() {
            Err(GroupError::Busy)
        } else if self.groups.contains_key(group) {
            Ok(())
        } else if matches!(&change, QueueChange::Reset(queues) if !queues.is_empty()) {
            check_group_name(group).and_then(|()| self.make(group, at))
        } else {
            Err(GroupError::NotFound)
        };
        if let Err(why) = admitted {
            return out.push(Effect::Answer { waiter, answer: Answer::Queues(Err(why)) });
        }
        let room = OFFSETS_MAX.saturating_sub(self.offsets);
        self.with_group(group, at, out, |group, context| {
            let done = group
                .open_as(GroupType::Share, true, context)
                .and_then(|()| typed::share(&mut group.typed).change(change, room));
            group.save_typed(None, Some((waiter, Answer::Queues(done))), context);
        });
    }

    /// Tells the members of a Streams group and operators why internal topics are still missing.
    pub fn note_not_created(&mut self, group: &str, why: String) {
        if let Some(Typed::Streams(it)) =
            self.groups.get_mut(group).and_then(|it| it.typed.as_mut())
        {
            it.not_created = Some(why);
        }
    }

    pub fn kind(&self, group: &str) -> Option<GroupType> {
        self.groups.get(group).map(Group::kind)
    }

    pub fn queues(
        &self,
        group: &str,
    ) -> Result<&BTreeMap<TopicPartition, StoredQueue>, GroupError> {
        Ok(&self.typed(group, Typed::as_share)?.queues)
    }

    pub fn describe_share(&self, group: &str) -> Result<DescribedSharers, GroupError> {
        Ok(self.typed(group, Typed::as_share)?.described())
    }

    pub fn describe_streams(&self, group: &str) -> Result<DescribedGroup, GroupError> {
        Ok(self.typed(group, Typed::as_streams)?.described())
    }

    /// Why a Streams group gets no tasks.
    pub fn obstacle(&self, group: &str) -> Option<String> {
        Some(self.typed(group, Typed::as_streams).ok()?.obstacle()?.detail)
    }

    fn typed<T>(&self, group: &str, pick: fn(&Typed) -> Option<&T>) -> Result<&T, GroupError> {
        let group = self.groups.get(group).ok_or(GroupError::NotFound)?;
        group.typed.as_ref().and_then(pick).ok_or(GroupError::OtherType(group.kind()))
    }
}
