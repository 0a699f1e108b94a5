//! A member of a share group. It fetches from one node at a time and never ahead, so that no lock
//! runs while its record waits here.

use std::{collections::BTreeMap, ops::Range, time::Duration};

use bytes::Bytes;
use tokio::{sync::watch, task::JoinHandle, time::sleep};
use walrus_host::random;
use walrus_queues::AcknowledgeType;
use walrus_types::{Offset, TopicId};
use walrus_wire::{
    kafka_protocol::messages::{
        GroupId, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, TopicName,
    },
    share::{
        Acknowledgement, FetchedPartition, NamedPartition, NamedTopic, ShareAcknowledgeRequest,
        ShareFetchRequest, ShareFetchResponse,
    },
};

use crate::{Client, Error, Page, ResponseError, outcomes::Outcomes, session::next_epoch};

/// The greatest size of a response.
const FETCH_BYTES_MAX: i32 = 8 << 20;
/// How long the last node of a round may wait for records, after the others had none.
const WAIT_MS: i32 = 100;
/// The acquire mode in which a node acquires no more than the requested number of records.
const RECORD_LIMIT: i8 = 1;
/// The member epoch with which a member joins its group.
const JOIN_EPOCH: i32 = 0;
/// The member epoch with which it leaves.
const LEAVE_EPOCH: i32 = -1;

/// The partitions of the member, or the error that has ended its heartbeats. `None` until it has
/// joined.
type Assignment = Option<Result<Vec<i32>, Error>>;

/// A member of a share group that reads one topic.
#[derive(Debug)]
pub struct Worker {
    client: Client,
    topic: String,
    topic_id: TopicId,
    /// The first heartbeat, which has the ids of the group and of the member.
    heartbeat: ShareGroupHeartbeatRequest,
    heartbeats: JoinHandle<()>,
    assignment: watch::Receiver<Assignment>,
    /// By partition; empty if they have to be looked up.
    leaders: BTreeMap<i32, i32>,
    /// By node. A session is taken out during a request, so that an error ends it.
    sessions: BTreeMap<i32, ShareSession>,
    /// The number of fetches so far, by which the nodes take turns.
    turn: usize,
}

/// The share session at one node.
#[derive(Debug)]
struct ShareSession {
    /// The epoch of the last request.
    epoch: i32,
    partitions: Vec<i32>,
}

/// Offsets that the worker holds. Compaction may have removed some of their records.
#[derive(Debug, Clone)]
pub struct Delivered {
    pub page: Page,
    pub offsets: Range<i64>,
    /// How often the group has delivered them, including this time.
    pub count: i16,
    /// For how long the worker may hold them without a renewal.
    pub lock: Duration,
    node: i32,
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.heartbeats.abort();
    }
}

impl Worker {
    /// Starts to join `group`. The first fetch waits until that is complete.
    ///
    /// # Errors
    /// [`Error`]; `UNKNOWN_TOPIC_OR_PARTITION` if the topic does not exist.
    pub async fn join(client: &Client, group: &str, topic: &str) -> Result<Self, Error> {
        let topic_id = TopicId(client.topic(topic).await?.id);
        // A member chooses its own id, in the form in which Kafka writes all UUIDs.
        let member_id = TopicId(random::uuid()).to_string();
        let heartbeat = ShareGroupHeartbeatRequest::default()
            .with_group_id(GroupId(group.to_owned().into()))
            .with_member_id(member_id.into())
            .with_subscribed_topic_names(Some(vec![TopicName(topic.to_owned().into())]));
        let (assign, assignment) = watch::channel(None);
        let heartbeats = tokio::spawn(send_heartbeats(client.apart(), heartbeat.clone(), assign));
        Ok(Self {
            client: client.apart(),
            topic: topic.to_owned(),
            topic_id,
            heartbeat,
            heartbeats,
            assignment,
            leaders: BTreeMap::new(),
            sessions: BTreeMap::new(),
            turn: 0,
        })
    }

    /// Acquires at most `records`. The result is empty if no node has a record now.
    ///
    /// # Errors
    /// [`Error`]. The request is repeated after a temporary one.
    pub async fn fetch(&mut self, records: i32) -> Result<Vec<Delivered>, Error> {
        let mut retry = self.client.retry();
        loop {
            match self.fetch_round(records).await {
                Ok(deliveries) => return Ok(deliveries),
                Err(why) => retry.pause(why).await?,
            }
        }
    }

    /// Asks one leader after the other, until one has records.
    async fn fetch_round(&mut self, records: i32) -> Result<Vec<Delivered>, Error> {
        let nodes = self.partitions_by_leader().await?;
        for asked in 1..=nodes.len() {
            self.turn += 1;
            let (node, partitions) = &nodes[self.turn % nodes.len()];
            let wait_ms = if asked == nodes.len() { WAIT_MS } else { 0 };
            match self.fetch_at(*node, partitions, records, wait_ms).await {
                Ok(deliveries) if deliveries.is_empty() => {}
                Ok(deliveries) => return Ok(deliveries),
                Err(why) => {
                    self.leaders.clear();
                    return Err(why);
                }
            }
        }
        Ok(Vec::new())
    }

    /// Each node with the assigned partitions that it leads. Waits for the first assignment.
    async fn partitions_by_leader(&mut self) -> Result<Vec<(i32, Vec<i32>)>, Error> {
        let assignment = self.assignment.wait_for(Option::is_some).await.ok().as_deref().cloned();
        let assigned = assignment.flatten().expect("the heartbeats end only after an error")?;
        if !self.leaders.keys().eq(&assigned) {
            self.leaders = self.client.leaders(&self.topic, &assigned).await?;
        }
        let mut by_leader = BTreeMap::<i32, Vec<i32>>::new();
        for (partition, leader) in &self.leaders {
            by_leader.entry(*leader).or_default().push(*partition);
        }
        Ok(Vec::from_iter(by_leader))
    }

    async fn fetch_at(
        &mut self,
        node: i32,
        partitions: &[i32],
        max_records: i32,
        max_wait_ms: i32,
    ) -> Result<Vec<Delivered>, Error> {
        let epoch = match self.sessions.remove(&node) {
            Some(session) if session.partitions == partitions => next_epoch(session.epoch),
            // The epoch 0 opens a new session.
            _ => 0,
        };
        let named =
            partitions.iter().map(|&index| NamedPartition { index, acknowledgements: Vec::new() });
        let request = ShareFetchRequest {
            group: Some(self.heartbeat.group_id.to_string()),
            member: Some(self.heartbeat.member_id.to_string()),
            session_epoch: epoch,
            topics: vec![NamedTopic { id: self.topic_id, partitions: named.collect() }],
            max_wait_ms,
            max_records,
            batch_size: max_records,
            min_bytes: 1,
            max_bytes: FETCH_BYTES_MAX,
            acquire_mode: RECORD_LIMIT,
            ..ShareFetchRequest::default()
        };
        let response = self.client.ask_node(node, &request, self.client.limits().answer).await?;
        self.check(response.error_code, response.error_message.as_deref())?;
        self.sessions.insert(node, ShareSession { epoch, partitions: partitions.to_vec() });
        self.take_response(node, response)
    }

    /// The records that a response has acquired. The error of a partition is returned only if there
    /// are none, because their locks are running already.
    fn take_response(
        &mut self,
        node: i32,
        response: ShareFetchResponse,
    ) -> Result<Vec<Delivered>, Error> {
        let lock = Duration::from_millis(response.lock_ms.unsigned_abs().into());
        let mut deliveries = Vec::new();
        let mut first_error = None;
        for partition in response.topics.iter().flat_map(|topic| &topic.partitions) {
            if let Err(why) = self.check(partition.error_code, partition.error_message.as_deref()) {
                self.leaders.clear();
                first_error.get_or_insert(why);
            }
            deliveries.extend(self.deliveries_of(partition, node, lock));
        }
        match first_error {
            Some(why) if deliveries.is_empty() => Err(why),
            _ => Ok(deliveries),
        }
    }

    /// One delivery for each range of acquired offsets. They share the batches.
    fn deliveries_of(
        &self,
        partition: &FetchedPartition,
        node: i32,
        lock: Duration,
    ) -> Vec<Delivered> {
        let batches = Bytes::from(partition.records.0.concat());
        let deliveries = partition.acquired.iter().map(|range| {
            let first = range.first.0;
            let end = range.last.0.saturating_add(1);
            let page = Page {
                topic: self.topic.clone(),
                partition: partition.index,
                end,
                next: end,
                deleted: 0,
                wanted: (first, end),
                batches: batches.clone(),
                outcomes: Outcomes::new(),
                is_committed_only: false,
            };
            Delivered { page, offsets: first..end, count: range.delivery_count, lock, node }
        });
        deliveries.collect()
    }

    /// Tells the group what has become of a delivery.
    ///
    /// # Errors
    /// [`Error`]. The request is not repeated, and the records may be delivered again.
    pub async fn acknowledge(
        &mut self,
        delivery: &Delivered,
        verdict: AcknowledgeType,
    ) -> Result<(), Error> {
        let node = delivery.node;
        let Some(mut session) = self.sessions.remove(&node) else {
            return self.check(ResponseError::ShareSessionNotFound.code(), None);
        };
        session.epoch = next_epoch(session.epoch);
        let acknowledgements = vec![Acknowledgement {
            first: Offset(delivery.offsets.start),
            last: Offset(delivery.offsets.end - 1),
            types: vec![verdict as i8],
        }];
        let partitions = vec![NamedPartition { index: delivery.page.partition, acknowledgements }];
        let request = ShareAcknowledgeRequest {
            group: Some(self.heartbeat.group_id.to_string()),
            member: Some(self.heartbeat.member_id.to_string()),
            session_epoch: session.epoch,
            is_renewal: verdict == AcknowledgeType::Renew,
            topics: vec![NamedTopic { id: self.topic_id, partitions }],
        };
        let response = self.client.ask_node(node, &request, self.client.limits().answer).await?;
        self.check(response.error_code, response.error_message.as_deref())?;
        self.sessions.insert(node, session);
        let result = response.topics.first().and_then(|topic| topic.partitions.first());
        let result = result.ok_or_else(|| Error::missing(self.topic.clone()))?;
        self.check(result.error_code, result.error_message.as_deref())
    }

    /// Leaves the group. Its connections close, which releases the records that it holds.
    ///
    /// # Errors
    /// [`Error`]. The member then stays in the group until its session times out.
    pub async fn leave(self) -> Result<(), Error> {
        self.heartbeats.abort();
        let request = self.heartbeat.clone().with_member_epoch(LEAVE_EPOCH);
        let response = self.client.ask_coordinator(&request.group_id, &request).await?;
        self.check(response.error_code, response.error_message.as_deref())
    }

    fn check(&self, code: i16, message: Option<&str>) -> Result<(), Error> {
        Error::check(code, message, || {
            format!("group {}, topic {}", self.heartbeat.group_id.as_str(), self.topic)
        })
    }
}

/// Keeps the member in its group and passes on its assignments, until an error lasts.
async fn send_heartbeats(
    client: Client,
    mut request: ShareGroupHeartbeatRequest,
    assign: watch::Sender<Assignment>,
) {
    let mut retry = client.retry();
    loop {
        match send_heartbeat(&client, &request).await {
            Ok(response) => {
                request.member_epoch = response.member_epoch;
                let partitions = assigned_partitions(&response);
                // An empty assignment is not passed on, so that the next fetch reports what has
                // become of the topic.
                if !partitions.is_empty() {
                    assign.send_replace(Some(Ok(partitions)));
                }
                let interval_ms = response.heartbeat_interval_ms.unsigned_abs();
                sleep(Duration::from_millis(interval_ms.into())).await;
                retry.reset();
            }
            Err(why) if request.member_epoch > JOIN_EPOCH && is_removed(&why) => {
                request.member_epoch = JOIN_EPOCH;
            }
            Err(why) => {
                if let Err(why) = retry.pause(why).await {
                    assign.send_replace(Some(Err(why)));
                    return;
                }
            }
        }
    }
}

async fn send_heartbeat(
    client: &Client,
    request: &ShareGroupHeartbeatRequest,
) -> Result<ShareGroupHeartbeatResponse, Error> {
    let group = request.group_id.as_str();
    let response = client.ask_coordinator(group, request).await?;
    let about = || format!("group {group}");
    Error::check(response.error_code, response.error_message.as_deref(), about)?;
    Ok(response)
}

/// The sorted partitions. There are none either if the assignment has not changed.
fn assigned_partitions(response: &ShareGroupHeartbeatResponse) -> Vec<i32> {
    let Some(assignment) = &response.assignment else { return Vec::new() };
    let topics = assignment.topic_partitions.iter();
    let mut partitions: Vec<i32> = topics.flat_map(|topic| &topic.partitions).copied().collect();
    partitions.sort_unstable();
    partitions
}

/// Whether the coordinator has removed the member, which then has to join again.
fn is_removed(why: &Error) -> bool {
    matches!(why.code(), Some(ResponseError::UnknownMemberId | ResponseError::FencedMemberEpoch))
}
