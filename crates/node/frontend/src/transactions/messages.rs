//! Requests between transaction coordinators and the leaders of partitions.

use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use walrus_broker::{
    Broker,
    partition::MarkerOrigin,
    rpc::{self, NodeRequest, RequestError},
};
use walrus_transactions::{LogEnd, NamedPartition, TransactionError};
use walrus_types::{
    NodeId, TopicPartition,
    marker::{Marker, Producer},
};

use super::verdicts::Inquiry;

/// A node that takes longer is asked again, or its successor is.
const ANSWER_MAX: Duration = Duration::from_secs(2);

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Message {
    /// From a leader. The reply is [`Serials`].
    Confirm(Question),
    /// From a coordinator. The reply is [`Unwritten`].
    Markers(MarkerOrder),
    /// The same since feature level 4. The reply is [`Written`].
    MarkersWithEnds(MarkerOrder),
    /// From a node that has found transactions at a cut. The reply is `Verdicts`. Since feature
    /// level 4.
    Verdicts(Inquiry),
}

/// Asks whether partitions belong to the open transaction of a producer.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Question {
    pub(super) transactional_id: String,
    pub(super) producer: Producer,
    pub(super) partitions: Vec<NamedPartition>,
    /// Whether to add them (KIP-890).
    pub(super) add: bool,
    /// The metadata index of the leader. A coordinator that is behind would take a new topic for a
    /// deleted one, and write no marker.
    pub(super) index: u64,
}

/// For each partition the number of the transaction, if that includes it.
pub(super) type Serials = Result<Vec<Option<i64>>, TransactionError>;

/// Asks a leader to end a transaction in its partitions.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct MarkerOrder {
    pub(super) producer: Producer,
    pub(super) marker: Marker,
    pub(super) partitions: Vec<(TopicPartition, MarkerOrigin)>,
}

/// The partitions whose marker has to be sent again, each with the reason.
pub(super) type Unwritten = Vec<(TopicPartition, String)>;

/// The result of a [`MarkerOrder`].
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Written {
    pub(super) unwritten: Unwritten,
    /// Of the partitions that have got the marker.
    pub(super) ends: Vec<LogEnd>,
}

pub(super) fn encode(message: &impl Serialize) -> Bytes {
    postcard::to_stdvec(message).expect("a message has only plain data").into()
}

/// Sends a request to another node.
pub(super) async fn ask<T: DeserializeOwned>(
    broker: &Broker,
    node: NodeId,
    message: &Message,
) -> Result<T, RequestError> {
    let request = encode(message);
    let (_done, reply) =
        rpc::ask(broker, node, &NodeRequest::Transaction, &request, ANSWER_MAX).await?;
    postcard::from_bytes(&reply)
        .map_err(|why| RequestError::Failed(format!("{node}: malformed: {why}")))
}
