//! The coordinator's interface for share groups and Streams groups. Responses are effects.

use std::collections::BTreeMap;

use walrus_types::{Offset, TopicPartition};
use walrus_wire::streams::{DescribedGroup, HeartbeatRequest};

use super::{Coordinator, check_group_name};
use crate::{
    Answer, At, DescribedSharers, Effect, GroupError, GroupType, Heartbeat, QueueChange, Waiter,
    group::Group,
    records::StoredQueue,
    share::{self, ShareGroup},
    streams::{self, StreamsGroup},
    typed::Typed,
};

impl Coordinator {
    /// ShareGroupHeartbeat.
    pub fn share_heartbeat(
        &mut self,
        request: &Heartbeat,
        waiter: Waiter,
        at: At,
        out: &mut Vec<Effect>,
    ) {
        if let Err(error) = self.admit_heartbeat(request, share::validate(request), at) {
            return out.push(Effect::Answer { waiter, answer: Answer::Heartbeat(Err(error)) });
        }
        let room = self.room();
        self.with_group(&request.group, at, out, |group, context| {
            let result = group
                .open_as(GroupType::Share, request.joins(), context)
                .and_then(|()| Typed::share_in(&mut group.typed).heartbeat(request, room, context));
            let answer = Answer::Heartbeat(result);
            group.save_and_answer_member(&request.member, waiter, answer, context);
        });
    }

    /// StreamsGroupHeartbeat.
    pub fn streams_heartbeat(
        &mut self,
        request: &HeartbeatRequest,
        (client_id, client_host): (String, String),
        waiter: Waiter,
        at: At,
        out: &mut Vec<Effect>,
    ) {
        let common = Heartbeat {
            group: request.group.clone(),
            member: request.member.clone(),
            epoch: request.epoch,
            rack: request.rack.clone(),
            client_id,
            client_host,
            ..Heartbeat::default()
        };
        let validated = streams::validate(request).and(common.check_any());
        if let Err(error) = self.admit_heartbeat(&common, validated, at) {
            return out.push(Effect::Answer { waiter, answer: Answer::Streams(Err(error)) });
        }
        self.with_group(&request.group, at, out, |group, context| {
            let result =
                group.open_as(GroupType::Streams, common.joins(), context).and_then(|()| {
                    Typed::streams_in(&mut group.typed).heartbeat(&common, request, context)
                });
            let answer = Answer::Streams(result);
            group.save_and_answer_member(&request.member, waiter, answer, context);
        });
    }

    /// Claims, writes, resets or deletes queues of a share group. The caller has checked that the
    /// partitions exist.
    pub fn change_queues(
        &mut self,
        group: &str,
        change: QueueChange,
        waiter: Waiter,
        at: At,
        out: &mut Vec<Effect>,
    ) {
        if let Err(error) = self.admit_queue_change(group, &change, at) {
            return out.push(Effect::Answer { waiter, answer: Answer::Queues(Err(error)) });
        }
        let room = self.room();
        self.with_group(group, at, out, |group, context| {
            // A reset can create the group, as a member does that joins.
            let joins = true;
            let result = group
                .open_as(GroupType::Share, joins, context)
                .and_then(|()| Typed::share_in(&mut group.typed).change_queues(change, room));
            group.save_and_answer(waiter, Answer::Queues(result), context);
        });
    }

    /// Creates the group if a reset gives it its first queues.
    fn admit_queue_change(
        &mut self,
        group: &str,
        change: &QueueChange,
        at: At,
    ) -> Result<(), GroupError> {
        if self.in_flight.is_full() {
            return Err(GroupError::Busy);
        }
        if self.groups.contains_key(group) {
            return Ok(());
        }
        let adds_queues = matches!(change, QueueChange::Reset(queues) if !queues.is_empty());
        if !adds_queues {
            return Err(GroupError::NotFound);
        }
        check_group_name(group)?;
        self.make(group, at)
    }

    /// Notes why the missing internal topics of a Streams group were not created. Its members and
    /// operators get that as a part of its status.
    pub fn note_not_created(&mut self, group: &str, why: String) {
        if let Some(group) = self.groups.get_mut(group)
            && let Some(Typed::Streams(streams)) = &mut group.typed
        {
            streams.not_created = Some(why);
        }
    }

    /// The type of a group, if it exists.
    pub fn kind(&self, group: &str) -> Option<GroupType> {
        self.groups.get(group).map(Group::kind)
    }

    /// The queues of a share group, with the changes that are not committed yet.
    ///
    /// # Errors
    /// [`GroupError::NotFound`], [`GroupError::OtherType`].
    pub fn queues(
        &self,
        group: &str,
    ) -> Result<&BTreeMap<TopicPartition, StoredQueue>, GroupError> {
        Ok(&self.share_group(group)?.queues)
    }

    /// The start offset to show for a queue: a new coordinator does not go back behind it.
    pub fn committed_start(&self, group: &str, id: TopicPartition) -> Option<Offset> {
        self.share_group(group).ok()?.committed_start(id)
    }

    /// ShareGroupDescribe, for one group.
    ///
    /// # Errors
    /// [`GroupError::NotFound`], [`GroupError::OtherType`].
    pub fn describe_share(&self, group: &str) -> Result<DescribedSharers, GroupError> {
        Ok(self.share_group(group)?.described())
    }

    /// StreamsGroupDescribe, for one group.
    ///
    /// # Errors
    /// [`GroupError::NotFound`], [`GroupError::OtherType`].
    pub fn describe_streams(&self, group: &str) -> Result<DescribedGroup, GroupError> {
        Ok(self.streams_group(group)?.described())
    }

    /// Why a Streams group gets no tasks.
    pub fn obstacle(&self, group: &str) -> Option<String> {
        let status = self.streams_group(group).ok()?.obstacle()?;
        Some(status.detail)
    }

    fn share_group(&self, id: &str) -> Result<&ShareGroup, GroupError> {
        let group = self.groups.get(id).ok_or(GroupError::NotFound)?;
        group.as_share().ok_or(GroupError::OtherType(group.kind()))
    }

    fn streams_group(&self, id: &str) -> Result<&StreamsGroup, GroupError> {
        let group = self.groups.get(id).ok_or(GroupError::NotFound)?;
        group.as_streams().ok_or(GroupError::OtherType(group.kind()))
    }
}
