//! The cluster as a client sees it: its brokers, their requests, and the metadata quorum.

use walrus_wire::kafka_protocol::messages::{
    DescribeQuorumRequest, MetadataResponse, TopicName,
    describe_quorum_request::{PartitionData, TopicData},
    describe_quorum_response::ReplicaState,
};

use crate::{client::Client, connection::versions_request, error::Error, topics::text};

/// Kafka's name for the metadata log, which has one partition.
const METADATA_TOPIC: &str = "__cluster_metadata";

/// What Metadata says besides the topics.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Overview {
    pub cluster_id: String,
    pub controller: Option<i32>,
    /// The brokers that serve, in the order of their ids.
    pub brokers: Vec<Broker>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Broker {
    pub id: i32,
    pub host: String,
    pub port: i32,
    pub rack: Option<String>,
}

/// The versions of one request that a broker supports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ApiRange {
    pub key: i16,
    pub min: i16,
    pub max: i16,
}

/// The metadata quorum, as its leader sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Quorum {
    pub leader: i32,
    pub leader_epoch: i32,
    pub high_watermark: i64,
    pub voters: Vec<QuorumMember>,
    pub observers: Vec<QuorumMember>,
}

/// An offset or a time that the leader does not know is -1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QuorumMember {
    pub id: i32,
    pub directory_id: uuid::Uuid,
    pub log_end_offset: i64,
    pub last_fetch_ms: i64,
    pub last_caught_up_ms: i64,
}

impl Overview {
    pub(crate) fn of(response: &MetadataResponse) -> Self {
        let mut brokers = Vec::new();
        for broker in &response.brokers {
            brokers.push(Broker {
                id: broker.node_id.0,
                host: broker.host.to_string(),
                port: broker.port,
                rack: broker.rack.as_ref().map(ToString::to_string),
            });
        }
        brokers.sort_by_key(|broker| broker.id);
        let controller = response.controller_id.0;
        Self {
            cluster_id: response.cluster_id.as_deref().unwrap_or_default().to_owned(),
            controller: (controller >= 0).then_some(controller),
            brokers,
        }
    }
}

impl Client {
    /// The id, the controller and the brokers of the cluster. It is asked once.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn overview(&self) -> Result<Overview, Error> {
        Ok(Overview::of(&self.metadata(Some(&[]), false).await?))
    }

    /// The requests that a broker of [`Client::overview`] supports.
    ///
    /// # Errors
    /// [`Error`], also if the address that the broker advertises cannot be reached.
    pub async fn api_versions(&self, node: i32) -> Result<Vec<ApiRange>, Error> {
        let request = versions_request(self.role);
        let response = self.ask_node(node, &request, self.limits().answer).await?;
        Error::check(response.error_code, None, || format!("the requests of node {node}"))?;
        let ranges = response.api_keys.iter().map(|api| ApiRange {
            key: api.api_key,
            min: api.min_version,
            max: api.max_version,
        });
        Ok(ranges.collect())
    }

    /// Describes the metadata quorum.
    ///
    /// # Errors
    /// [`Error`], also if the quorum has had no leader for too long.
    pub async fn quorum(&self) -> Result<Quorum, Error> {
        let mut retry = self.retry();
        loop {
            match self.quorum_once().await {
                Err(why) => retry.pause(why).await?,
                described => return described,
            }
        }
    }

    /// The same with one request.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn quorum_once(&self) -> Result<Quorum, Error> {
        let about = || "the metadata quorum".to_owned();
        let topic = TopicData::default()
            .with_topic_name(TopicName(text(METADATA_TOPIC)))
            .with_partitions(vec![PartitionData::default()]);
        let request = DescribeQuorumRequest::default().with_topics(vec![topic]);
        let response = self.ask_any(&request).await?;
        Error::check(response.error_code, response.error_message.as_deref(), about)?;
        let log = response.topics.first().and_then(|topic| topic.partitions.first());
        let log = log.ok_or_else(|| Error::missing(about()))?;
        Error::check(log.error_code, log.error_message.as_deref(), about)?;
        Ok(Quorum {
            leader: log.leader_id.0,
            leader_epoch: log.leader_epoch,
            high_watermark: log.high_watermark,
            voters: log.current_voters.iter().map(member).collect(),
            observers: log.observers.iter().map(member).collect(),
        })
    }

    /// Checks that an idempotent producer could begin.
    ///
    /// # Errors
    /// [`Error`], if the cluster returns no producer id.
    pub async fn check_producer_ids(&self) -> Result<(), Error> {
        crate::producer::producer_id(self).await.map(drop)
    }
}

fn member(state: &ReplicaState) -> QuorumMember {
    QuorumMember {
        id: state.replica_id.0,
        directory_id: state.replica_directory_id,
        log_end_offset: state.log_end_offset,
        last_fetch_ms: state.last_fetch_timestamp,
        last_caught_up_ms: state.last_caught_up_timestamp,
    }
}
