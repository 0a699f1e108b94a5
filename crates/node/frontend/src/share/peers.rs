//! What leaders and coordinators send each other about queues, as postcard. A node serves its own
//! requests in the same way.

use std::{sync::Arc, time::Duration};

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use walrus_admin_api::queue::Unfinished;
use walrus_broker::rpc::{self, NodeRequest};
use walrus_queues::Saved;
use walrus_types::{Epoch, NodeId, Offset, TopicPartition};
use walrus_wire::kafka_protocol::error::ResponseError;

use crate::{Frontend, Refusal};

pub(crate) const ANSWER_MAX: Duration = Duration::from_secs(5);

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Message {
    /// Gets the number of the claim and the queue, if that exists or `first` creates it.
    Claim {
        group: Arc<str>,
        id: TopicPartition,
        epoch: Epoch,
        first: Option<Saved>,
    },
    Write {
        group: Arc<str>,
        id: TopicPartition,
        claim: u64,
        serial: u64,
        saved: Saved,
    },
    /// A batch for a dead letter topic.
    Letters(TopicPartition, Vec<u8>),
    /// Gets an [`Outcome`] with [`Seen`] for each.
    Look(Arc<str>, Vec<Look>),
    Redeliver {
        group: Arc<str>,
        id: TopicPartition,
        offsets: Vec<Offset>,
        revives: bool,
    },
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Look {
    pub id: TopicPartition,
    pub claim: Option<u64>,
    /// Then the leader loads the queue, even if no member fetches.
    pub owes_letters: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Seen {
    pub log: std::ops::Range<Offset>,
    /// `None` if the leader has not loaded the queue.
    pub unfinished: Option<Unfinished>,
    pub unwritten: Option<String>,
}

/// An error is Kafka's code and a message.
pub(crate) type Outcome<T> = Result<T, (i16, String)>;

pub(crate) fn packed<T>(result: Result<T, Refusal>) -> Outcome<T> {
    result.map_err(|why| (why.code.code(), why.message))
}

pub(crate) fn unpacked<T>(outcome: Outcome<T>) -> Result<T, Refusal> {
    outcome.map_err(|(code, why)| {
        Refusal::new(
            ResponseError::try_from_code(code).unwrap_or(ResponseError::UnknownServerError),
            why,
        )
    })
}

/// The request may have been carried out.
pub(crate) fn unknown(why: impl ToString) -> Refusal {
    Refusal::new(ResponseError::RequestTimedOut, why.to_string())
}

pub(crate) fn leader(frontend: &Frontend, id: TopicPartition) -> Result<NodeId, Refusal> {
    frontend
        .broker
        .metadata()
        .partition(id)
        .map(|it| it.open().leader.node)
        .ok_or_else(Refusal::unknown_topic)
}

pub(crate) async fn ask<T: DeserializeOwned>(
    frontend: &Arc<Frontend>,
    node: NodeId,
    message: &Message,
) -> Result<T, Refusal> {
    let request = postcard::to_stdvec(message).expect("plain data");
    let reply = if node == frontend.broker.identity.node {
        super::answer(frontend, &request).await
    } else {
        rpc::ask(&frontend.broker, node, &NodeRequest::Queue, &request, 2 * ANSWER_MAX)
            .await
            .map_err(unknown)?
            .1
    };
    unpacked(postcard::from_bytes(&reply).map_err(unknown)?)
}

/// Gives up when the group gets another coordinator.
pub(crate) async fn ask_coordinator<T: DeserializeOwned>(
    frontend: &Arc<Frontend>,
    group: &str,
    message: &Message,
) -> Result<T, Refusal> {
    let coordinator = || frontend.groups.known_coordinator(&frontend.broker, group);
    let mut views = frontend.broker.raft.watch();
    let node = coordinator().ok_or_else(|| unknown("the group has no coordinator"))?;
    let moved = async { while views.changed().await.is_ok() && coordinator() == Some(node) {} };
    tokio::select! {
        answer = ask(frontend, node, message) => answer,
        () = moved => Err(unknown("the coordinator of the group has changed")),
    }
}
