//! A member of a Streams group (KIP-1071) whose topology reads one topic and has no state. So each
//! partition is a task. The caller reads the records, and decides when each request is sent.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use walrus_host::random;
use walrus_types::TopicId;
use walrus_wire::{
    kafka_protocol::messages::{
        GroupId, OffsetCommitRequest, TopicName,
        offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    },
    streams::{HeartbeatRequest, HeartbeatResponse, Subtopology, TaskIds, Topology},
};

use crate::{Client, Error, ResponseError, topics::text, versions::Ask};

/// The id of the only subtopology.
const SUBTOPOLOGY: &str = "0";
/// The member epoch with which a member joins its group.
const JOIN_EPOCH: i32 = 0;
/// The member epoch with which it leaves.
const LEAVE_EPOCH: i32 = -1;
/// How long the coordinator waits for the member to give up a task.
const REBALANCE_TIMEOUT_MS: i32 = 60_000;
/// The time between heartbeats until the coordinator has named one.
const FIRST_INTERVAL: Duration = Duration::from_millis(200);

impl Ask for HeartbeatRequest {
    const NAME: &'static str = "StreamsGroupHeartbeat";
    const MIN: i16 = 0;
    const MAX: i16 = 0;
}

/// A member of a Streams group. It is a process with one thread. No request is repeated.
#[derive(Debug)]
pub struct StreamsMember {
    client: Client,
    group: String,
    topic: String,
    id: String,
    epoch: i32,
    interval: Duration,
}

impl StreamsMember {
    /// A member that joins `group` with its first heartbeat.
    #[must_use]
    pub fn new(client: &Client, group: &str, topic: &str) -> Self {
        Self {
            client: client.clone(),
            group: group.to_owned(),
            topic: topic.to_owned(),
            // A member chooses its own id, in the form in which Kafka writes all UUIDs.
            id: TopicId(random::uuid()).to_string(),
            epoch: JOIN_EPOCH,
            interval: FIRST_INTERVAL,
        }
    }

    /// The time until the next heartbeat.
    #[must_use]
    pub const fn interval(&self) -> Duration {
        self.interval
    }

    /// Reports the partitions that the member reads, and returns those that it should read. Another
    /// member gets a partition only after a heartbeat of this one has left it out.
    ///
    /// # Errors
    /// [`Error`]. The member keeps its partitions, unless [`Self::is_removed`] says otherwise.
    pub async fn heartbeat(&mut self, running: &BTreeSet<i32>) -> Result<BTreeSet<i32>, Error> {
        let response = self.send(&self.heartbeat_request(running)).await?;
        self.epoch = response.epoch;
        self.interval = Duration::from_millis(response.interval_ms.unsigned_abs().into());
        // A response without tasks means that they have not changed.
        let Some(active) = response.active else { return Ok(running.clone()) };
        Ok(active.into_iter().flat_map(|tasks| tasks.partitions).collect())
    }

    /// Whether an error means that the member has lost its partitions, and needs a successor.
    #[must_use]
    pub fn is_removed(why: &Error) -> bool {
        matches!(
            why.code(),
            Some(ResponseError::UnknownMemberId | ResponseError::FencedMemberEpoch)
        )
    }

    /// Commits the next offsets, by partition, with the epoch of the member.
    ///
    /// # Errors
    /// [`Error`]. Some of the offsets may be committed all the same.
    pub async fn commit(&self, offsets: &BTreeMap<i32, i64>) -> Result<(), Error> {
        let partitions = offsets.iter().map(|(&partition, &offset)| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(partition)
                .with_committed_offset(offset)
        });
        let topic = OffsetCommitRequestTopic::default()
            .with_name(TopicName(text(&self.topic)))
            .with_partitions(partitions.collect());
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(text(&self.group)))
            .with_member_id(text(&self.id))
            .with_generation_id_or_member_epoch(self.epoch)
            .with_topics(vec![topic]);
        let response = self.client.ask_coordinator(&self.group, &request).await?;
        for &index in offsets.keys() {
            let about = || format!("group {}, {}/{index}", self.group, self.topic);
            let mut results = response.topics.iter().flat_map(|topic| &topic.partitions);
            let result = results.find(|result| result.partition_index == index);
            Error::check(result.ok_or_else(|| Error::missing(about()))?.error_code, None, about)?;
        }
        Ok(())
    }

    /// Leaves the group.
    ///
    /// # Errors
    /// [`Error`]. The member then stays in the group until its session times out.
    pub async fn leave(self) -> Result<(), Error> {
        self.send(&self.request(LEAVE_EPOCH)).await?;
        Ok(())
    }

    fn request(&self, epoch: i32) -> HeartbeatRequest {
        HeartbeatRequest {
            group: self.group.clone(),
            member: self.id.clone(),
            epoch,
            rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
            ..HeartbeatRequest::default()
        }
    }

    /// Every heartbeat has the tasks, so that a lost response needs no handling.
    fn heartbeat_request(&self, running: &BTreeSet<i32>) -> HeartbeatRequest {
        let mut active = Vec::new();
        if !running.is_empty() {
            let partitions = running.iter().copied().collect();
            active.push(TaskIds { subtopology: SUBTOPOLOGY.to_owned(), partitions });
        }
        let joins = self.epoch == JOIN_EPOCH;
        HeartbeatRequest {
            topology: joins.then(|| self.topology()),
            process: joins.then(|| self.id.clone()),
            active: Some(active),
            standby: Some(Vec::new()),
            warmup: Some(Vec::new()),
            ..self.request(self.epoch)
        }
    }

    fn topology(&self) -> Topology {
        let subtopology = Subtopology {
            id: SUBTOPOLOGY.to_owned(),
            sources: vec![self.topic.clone()],
            ..Subtopology::default()
        };
        Topology { epoch: 0, subtopologies: vec![subtopology] }
    }

    async fn send(&self, request: &HeartbeatRequest) -> Result<HeartbeatResponse, Error> {
        let response = self.client.ask_coordinator(&self.group, request).await?;
        let about = || format!("group {}", self.group);
        Error::check(response.error_code, response.error_message.as_deref(), about)?;
        Ok(response)
    }
}
