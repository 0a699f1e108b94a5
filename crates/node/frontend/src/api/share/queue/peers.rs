//! The requests about queues that leaders and coordinators send each other.
//!
//! A node sends a request to itself in the same way. The handlers are in `serve.rs`. Fields are
//! encoded by their position, so their order must stay.

use std::{ops::Range, sync::Arc, time::Duration};

use serde::{Deserialize, Serialize};
use walrus_admin_api::queue::Unfinished;
use walrus_broker::{
    ask::{self, Request, Service},
    requests,
};
use walrus_queues::{Resend, Saved, Skipped};
use walrus_types::{Epoch, NodeId, Offset, TopicPartition};
use walrus_wire::kafka_protocol::error::ResponseError;

use crate::{Frontend, Refusal};

/// The time that a node has to handle a request. The sender waits twice as long.
pub(super) const HANDLER_TIME_MAX: Duration = Duration::from_secs(5);

requests! {
    pub(crate) enum Message for Service::Queue {
        Claim(ClaimQueue) -> Outcome<Option<Claim>>,
        Write(WriteQueue) -> Outcome<Option<Saved>>,
        Letters(AppendLetters) -> Outcome<()>,
        Describe(DescribeQueues) -> Outcome<Vec<Outcome<QueueReport>>>,
        Redeliver(RedeliverRecords) -> Outcome<()>,
        Resend(ResendLetters) -> Outcome<Vec<Skipped>>,
    }
}

/// Asks the coordinator for a new claim on a queue, which voids all earlier claims. The response is
/// `None` if the queue does not exist and the request has no initial state.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ClaimQueue {
    pub group: Arc<str>,
    pub id: TopicPartition,
    /// The epoch of the leader, by which the coordinator rejects a former leader.
    pub epoch: Epoch,
    /// The state with which the queue is created if it does not exist.
    pub initial: Option<Saved>,
}

/// The permission to write a queue, with the state that the coordinator has.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Claim {
    pub number: u64,
    pub saved: Saved,
}

/// Asks the coordinator to store the state of a claimed queue.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct WriteQueue {
    pub group: Arc<str>,
    pub id: TopicPartition,
    pub claim: u64,
    pub serial: u64,
    pub saved: Saved,
}

/// Asks a leader to append a batch to a dead letter topic.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AppendLetters {
    pub id: TopicPartition,
    pub batch: Vec<u8>,
}

/// Asks a leader for the state of some queues of a group.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct DescribeQueues {
    pub group: Arc<str>,
    pub queues: Vec<QueueQuery>,
}

/// Asks a leader to deliver records of a queue again.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RedeliverRecords {
    pub group: Arc<str>,
    pub id: TopicPartition,
    pub offsets: Vec<Offset>,
    /// Whether the records are finished ones, rather than ones that members hold.
    pub revives: bool,
}

/// Asks a leader to deliver the records of dead letters again, from feature level 4 on.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ResendLetters {
    pub group: Arc<str>,
    pub id: TopicPartition,
    pub resend: Resend,
}

/// One queue in [`DescribeQueues`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct QueueQuery {
    pub id: TopicPartition,
    /// The claim that the coordinator has. The state of a leader with another claim is outdated.
    pub claim: Option<u64>,
    /// Makes the leader load the queue, so that dead letters are written even if no member fetches.
    pub owes_letters: bool,
}

/// What a leader knows about a queue.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct QueueReport {
    /// The offsets from the start of the log to the high watermark.
    pub log: Range<Offset>,
    /// `None` if the leader has not loaded the queue.
    pub unfinished: Option<Unfinished>,
    /// Why dead letters are not written.
    pub letters_failure: Option<String>,
}

/// The response to a request.
pub(crate) type Outcome<T> = Result<T, WireRefusal>;

/// A [`Refusal`] as it travels between nodes.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct WireRefusal {
    /// Kafka's error code.
    code: i16,
    message: String,
}

impl From<Refusal> for WireRefusal {
    fn from(why: Refusal) -> Self {
        Self { code: why.code.code(), message: why.message }
    }
}

impl From<WireRefusal> for Refusal {
    fn from(why: WireRefusal) -> Self {
        let code = ResponseError::try_from_code(why.code);
        Self::new(code.unwrap_or(ResponseError::UnknownServerError), why.message)
    }
}

/// The error for a request that may or may not have been carried out.
pub(crate) fn outcome_unknown(why: impl ToString) -> Refusal {
    Refusal::new(ResponseError::RequestTimedOut, why.to_string())
}

/// The leader of a partition according to the metadata of this node.
pub(crate) fn leader_of(frontend: &Frontend, id: TopicPartition) -> Result<NodeId, Refusal> {
    let metadata = frontend.broker.metadata();
    let chain = metadata.partition(id).ok_or_else(Refusal::unknown_topic)?;
    Ok(chain.open().leader.node)
}

/// Asks one node, which may be this one.
pub(crate) async fn ask<T, R: Request<Response = Outcome<T>>>(
    frontend: &Arc<Frontend>,
    node: NodeId,
    request: R,
) -> Result<T, Refusal> {
    let response = if node == frontend.broker.identity.node {
        super::serve::answer(frontend, &ask::encode(request)).await.decode::<R>(node)
    } else {
        ask::node(&frontend.broker, node, request, 2 * HANDLER_TIME_MAX).await
    };
    let outcome = response.map_err(outcome_unknown)?;
    outcome.map_err(Refusal::from)
}

/// Asks the coordinator of a group. Gives up when the group gets another coordinator.
pub(crate) async fn ask_coordinator<T, R: Request<Response = Outcome<T>>>(
    frontend: &Arc<Frontend>,
    group: &str,
    request: R,
) -> Result<T, Refusal> {
    let coordinator = || frontend.groups.known_coordinator(&frontend.broker, group);
    let mut metadata_updates = frontend.broker.raft.watch();
    let node = coordinator().ok_or_else(|| outcome_unknown("the group has no coordinator"))?;
    let coordinator_changed = async {
        while metadata_updates.changed().await.is_ok() {
            if coordinator() != Some(node) {
                return;
            }
        }
    };
    tokio::select! {
        response = ask(frontend, node, request) => response,
        () = coordinator_changed => Err(outcome_unknown("the coordinator of the group has changed")),
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::{PartitionIndex, TopicId};

    use super::*;

    #[test]
    fn requests_keep_the_bytes_of_released_versions() {
        let id =
            TopicPartition { topic: TopicId::from_bytes([7; 16]), partition: PartitionIndex(1) };
        let id_bytes = [&[16][..], &[7; 16], &[2]].concat();
        let group = || Arc::from("g");

        let claim = ClaimQueue { group: group(), id, epoch: Epoch(3), initial: None };
        assert_eq!(ask::encode(claim), [&b"\x00\x01g"[..], &id_bytes, &[6, 0]].concat());

        let letters = AppendLetters { id, batch: vec![8, 9] };
        assert_eq!(ask::encode(letters), [&[2][..], &id_bytes, &[2, 8, 9]].concat());

        let describe = DescribeQueues { group: group(), queues: Vec::new() };
        assert_eq!(ask::encode(describe), &b"\x03\x01g\x00"[..]);

        let again =
            RedeliverRecords { group: group(), id, offsets: vec![Offset(5)], revives: true };
        assert_eq!(ask::encode(again), [&b"\x04\x01g"[..], &id_bytes, &[1, 10, 1]].concat());
    }
}
