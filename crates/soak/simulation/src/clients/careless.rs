//! A client that misbehaves. After any error it pauses briefly, and continues.

use std::{cell::Cell, net::SocketAddr, time::Duration};

use tokio::time::sleep;
use walrus_wire::kafka_protocol::messages::{
    FetchRequest, FindCoordinatorRequest, GroupId, MetadataRequest, OffsetCommitRequest,
    fetch_request::{FetchPartition, FetchTopic},
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
};

use super::{
    connection::{Connection, connect, text, topic_name},
    error::Error,
};
use crate::scenario::{Topic, scenes::Habit};

const CLIENT_ID: &str = "careless";
const PAUSE_AFTER_ERROR: Duration = Duration::from_millis(100);
/// The client adds a frozen connection in this interval, and closes none.
const FREEZE_EVERY: Duration = Duration::from_secs(4);

pub(crate) struct Careless<'a> {
    habit: Habit,
    topic: &'a Topic,
    requests: Cell<u64>,
}

impl<'a> Careless<'a> {
    pub(crate) const fn new(habit: Habit, topic: &'a Topic) -> Self {
        Self { habit, topic, requests: Cell::new(0) }
    }

    pub(crate) const fn requests(&self) -> u64 {
        self.requests.get()
    }

    /// Misbehaves at one node, until it is dropped. Several calls may run at once.
    pub(crate) async fn misbehave(&self, node: SocketAddr) {
        let mut frozen = Vec::new();
        loop {
            match self.use_new_connection(node).await {
                Ok(connection) if self.habit == Habit::Freeze => {
                    frozen.push(connection);
                    sleep(FREEZE_EVERY).await;
                }
                Ok(_closed) => {}
                Err(_ignored) => sleep(PAUSE_AFTER_ERROR).await,
            }
        }
    }

    async fn use_new_connection(&self, node: SocketAddr) -> Result<Connection, Error> {
        let mut connection = Connection::over(connect(node).await?, node, CLIENT_ID);
        loop {
            let number = self.requests.replace(self.requests.get() + 1);
            match self.habit {
                Habit::Freeze => {
                    connection.send(11, &[self.fetch_of_first_partition()]).await?;
                }
                Habit::Flood | Habit::Reconnect => {
                    let all_topics = MetadataRequest::default().with_topics(None);
                    connection.exchange(9, &[all_topics], &mut Vec::new()).await?;
                }
                Habit::InventGroups => {
                    let group = format!("invented-{number}");
                    // This creates the topic of the coordinators. Another node rejects the commit.
                    let lookup = FindCoordinatorRequest::default().with_key(text(&group));
                    connection.exchange(2, &[lookup], &mut Vec::new()).await?;
                    let mut responses = Vec::new();
                    connection.exchange(8, &[self.commit_of(&group)], &mut responses).await?;
                    let mut results =
                        responses[0].topics.iter().flat_map(|topic| &topic.partitions);
                    if results.any(|result| result.error_code != 0) {
                        sleep(PAUSE_AFTER_ERROR).await;
                    }
                }
            }
            if matches!(self.habit, Habit::Freeze | Habit::Reconnect) {
                return Ok(connection);
            }
        }
    }

    fn fetch_of_first_partition(&self) -> FetchRequest {
        let first = FetchPartition::default().with_partition_max_bytes(i32::MAX);
        let topic = FetchTopic::default()
            .with_topic(topic_name(&self.topic.name))
            .with_partitions(vec![first]);
        FetchRequest::default().with_topics(vec![topic])
    }

    fn commit_of(&self, group: &str) -> OffsetCommitRequest {
        let partitions = (0..self.topic.partitions)
            .map(|index| OffsetCommitRequestPartition::default().with_partition_index(index));
        let offsets = OffsetCommitRequestTopic::default()
            .with_name(topic_name(&self.topic.name))
            .with_partitions(partitions.collect());
        OffsetCommitRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_topics(vec![offsets])
    }
}
