//! A member of a share group. It fetches from one node at a time and never ahead, so that no lock
//! runs while its record waits here.

use std::{collections::BTreeMap, ops::Range, time::Duration};

use bytes::Bytes;
use tokio::{sync::watch, task::JoinHandle, time::sleep};
use walrus_queues::Verdict;
use walrus_types::{Offset, TopicId};
use walrus_wire::{
    kafka_protocol::messages::{GroupId, ShareGroupHeartbeatRequest, TopicName},
    share::{
        Acknowledgement, NamedPartition, NamedTopic, ShareAcknowledgeRequest, ShareFetchRequest,
    },
};

use crate::{Client, Error, Page, ResponseError, outcomes::Outcomes};

const FETCH_BYTES_MAX: i32 = 8 << 20;
/// At one node, when none had records.
const WAIT_MS: i32 = 100;

/// `None` until it has joined.
type Assigned = Option<Result<Vec<i32>, Error>>;

#[derive(Debug)]
pub struct Worker {
    client: Client,
    topic: (String, TopicId),
    /// Names group and member.
    heartbeat: ShareGroupHeartbeatRequest,
    heartbeats: JoinHandle<()>,
    assigned: watch::Receiver<Assigned>,
    /// By partition; empty if they have to be looked up.
    leaders: BTreeMap<i32, i32>,
    /// The last epoch and the partitions of the session at each node.
    sessions: BTreeMap<i32, (i32, Vec<i32>)>,
    turn: usize,
}

/// Offsets that the worker holds. Compaction may have removed some of their records.
#[derive(Debug, Clone)]
pub struct Delivered {
    pub page: Page,
    pub offsets: Range<i64>,
    pub count: i16,
    pub lock: Duration,
    node: i32,
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.heartbeats.abort();
    }
}

impl Worker {
    pub async fn join(client: &Client, group: &str, topic: &str) -> Result<Self, Error> {
        let id = TopicId(client.topic(topic).await?.id);
        let heartbeat = ShareGroupHeartbeatRequest::default()
            .with_group_id(GroupId(group.to_owned().into()))
            .with_member_id(TopicId(uuid::Uuid::new_v4()).to_string().into())
            .with_subscribed_topic_names(Some(vec![TopicName(topic.to_owned().into())]));
        let (tell, assigned) = watch::channel(None);
        let heartbeats = tokio::spawn(beat(client.apart(), heartbeat.clone(), tell));
        Ok(Self {
            client: client.apart(),
            topic: (topic.to_owned(), id),
            heartbeat,
            heartbeats,
            assigned,
            leaders: BTreeMap::new(),
            sessions: BTreeMap::new(),
            turn: 0,
        })
    }

    /// At most `records`. Empty if no node has one now.
    pub async fn fetch(&mut self, records: i32) -> Result<Vec<Delivered>, Error> {
        let mut retry = self.client.retry();
        loop {
            match self.fetch_once(records).await {
                Err(why) => retry.pause(why).await?,
                found => return found,
            }
        }
    }

    async fn fetch_once(&mut self, records: i32) -> Result<Vec<Delivered>, Error> {
        let assigned = self.assigned.wait_for(Option::is_some).await.ok().and_then(|it| it.clone());
        let assigned = assigned.expect("the heartbeats end only after an error")?;
        if !self.leaders.keys().eq(&assigned) {
            self.leaders = self.client.leaders(&self.topic.0, &assigned).await?;
        }
        let mut by_node: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
        for (partition, node) in &self.leaders {
            by_node.entry(*node).or_default().push(*partition);
        }
        let nodes = Vec::from_iter(by_node);
        for left in (0..nodes.len()).rev() {
            self.turn += 1;
            let (node, partitions) = &nodes[self.turn % nodes.len()];
            let found = self
                .fetch_at(*node, partitions, records, if left == 0 { WAIT_MS } else { 0 })
                .await;
            let found = found.inspect_err(|_| self.leaders.clear())?;
            if !found.is_empty() {
                return Ok(found);
            }
        }
        Ok(Vec::new())
    }

    async fn fetch_at(
        &mut self,
        node: i32,
        partitions: &[i32],
        max_records: i32,
        max_wait_ms: i32,
    ) -> Result<Vec<Delivered>, Error> {
        // After an error the next fetch begins a new session.
        let session = self.sessions.remove(&node).filter(|(_, its)| its == partitions);
        let named =
            partitions.iter().map(|&index| NamedPartition { index, acknowledgements: Vec::new() });
        let ShareAcknowledgeRequest { group, member, session_epoch, topics, .. } =
            self.request(session.map_or(0, |(epoch, _)| next(epoch)), named.collect());
        let request = ShareFetchRequest {
            group,
            member,
            session_epoch,
            topics,
            max_wait_ms,
            max_records,
            batch_size: max_records,
            min_bytes: 1,
            max_bytes: FETCH_BYTES_MAX,
            acquire_mode: 1,
            ..ShareFetchRequest::default()
        };
        let response = self.client.ask_node(node, &request, self.client.limits().answer).await?;
        self.check(response.error_code, response.error_message.as_deref())?;
        self.sessions.insert(node, (session_epoch, partitions.to_vec()));
        let mut all = Vec::new();
        let mut result = Ok(());
        let lock = Duration::from_millis(response.lock_ms.unsigned_abs().into());
        for it in response.topics.into_iter().flat_map(|it| it.partitions) {
            result = result.and(self.check(it.error_code, it.error_message.as_deref()));
            let batches = Bytes::from(it.records.0.concat());
            all.extend(it.acquired.iter().map(|range| {
                let first = range.first.0;
                let end = range.last.0.saturating_add(1);
                let page = Page {
                    topic: self.topic.0.clone(),
                    partition: it.index,
                    end,
                    next: end,
                    deleted: 0,
                    wanted: (first, end),
                    batches: batches.clone(),
                    outcomes: Outcomes::new(),
                    is_committed_only: false,
                };
                Delivered { page, offsets: first..end, count: range.delivery_count, lock, node }
            }));
        }
        if result.is_err() {
            self.leaders.clear();
        }
        if all.is_empty() { result.map(|()| all) } else { Ok(all) }
    }

    /// It is not repeated. After an error the records may come again.
    pub async fn acknowledge(&mut self, what: &Delivered, verdict: Verdict) -> Result<(), Error> {
        let Some((epoch, partitions)) = self.sessions.remove(&what.node) else {
            return self.check(ResponseError::ShareSessionNotFound.code(), None);
        };
        let acknowledgements = vec![Acknowledgement {
            first: Offset(what.offsets.start),
            last: Offset(what.offsets.end - 1),
            types: vec![verdict as i8],
        }];
        let mut request = self.request(
            next(epoch),
            vec![NamedPartition { index: what.page.partition, acknowledgements }],
        );
        request.is_renewal = verdict == Verdict::Renew;
        let response =
            self.client.ask_node(what.node, &request, self.client.limits().answer).await?;
        self.check(response.error_code, response.error_message.as_deref())?;
        self.sessions.insert(what.node, (next(epoch), partitions));
        let found = response
            .topics
            .first()
            .and_then(|it| it.partitions.first())
            .ok_or_else(|| Error::missing(self.topic.0.clone()))?;
        self.check(found.error_code, found.error_message.as_deref())
    }

    /// Its connections close, which releases what it holds.
    pub async fn leave(self) -> Result<(), Error> {
        self.heartbeats.abort();
        let response = self
            .client
            .ask_coordinator(
                &self.heartbeat.group_id,
                &self.heartbeat.clone().with_member_epoch(-1),
            )
            .await?;
        self.check(response.error_code, response.error_message.as_deref())
    }

    fn request(
        &self,
        session_epoch: i32,
        partitions: Vec<NamedPartition>,
    ) -> ShareAcknowledgeRequest {
        ShareAcknowledgeRequest {
            group: Some(self.heartbeat.group_id.to_string()),
            member: Some(self.heartbeat.member_id.to_string()),
            session_epoch,
            is_renewal: false,
            topics: vec![NamedTopic { id: self.topic.1, partitions }],
        }
    }

    fn check(&self, code: i16, message: Option<&str>) -> Result<(), Error> {
        Error::check(code, message, || {
            format!("group {}, topic {}", self.heartbeat.group_id.as_str(), self.topic.0)
        })
    }
}

fn next(epoch: i32) -> i32 {
    epoch.checked_add(1).unwrap_or(1)
}

/// Ends with the first error that lasts.
async fn beat(
    client: Client,
    mut request: ShareGroupHeartbeatRequest,
    tell: watch::Sender<Assigned>,
) {
    let mut retry = client.retry();
    loop {
        let response = client.ask_coordinator(&request.group_id, &request).await;
        let about = || format!("group {}", request.group_id.as_str());
        match response.and_then(|it| {
            Error::check(it.error_code, it.error_message.as_deref(), about).map(|()| it)
        }) {
            Ok(response) => {
                request.member_epoch = response.member_epoch;
                let mut all: Vec<i32> = response
                    .assignment
                    .into_iter()
                    .flat_map(|it| it.topic_partitions)
                    .flat_map(|it| it.partitions)
                    .collect();
                all.sort_unstable();
                // Without any, the next fetch says what has become of the topic.
                if !all.is_empty() {
                    tell.send_replace(Some(Ok(all)));
                }
                sleep(Duration::from_millis(response.heartbeat_interval_ms.unsigned_abs().into()))
                    .await;
                retry.reset();
            }
            Err(why)
                if request.member_epoch > 0
                    && matches!(
                        why.code(),
                        Some(ResponseError::UnknownMemberId | ResponseError::FencedMemberEpoch)
                    ) =>
            {
                request.member_epoch = 0;
            }
            Err(why) => {
                if let Err(why) = retry.pause(why).await {
                    return drop(tell.send_replace(Some(Err(why))));
                }
            }
        }
    }
}
