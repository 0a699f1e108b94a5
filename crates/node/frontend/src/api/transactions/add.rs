//! AddPartitionsToTxn (0 to 3) and AddOffsetsToTxn (0 to 4). Producers with KIP-890 send neither:
//! the leaders add their partitions.

use std::sync::Arc;

use walrus_broker::partition::AppendFailure;
use walrus_transactions::{NamedPartition, Sender};
use walrus_types::{PartitionIndex, marker::Producer};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, AddPartitionsToTxnRequest,
        AddPartitionsToTxnResponse,
        add_partitions_to_txn_response::{
            AddPartitionsToTxnPartitionResult, AddPartitionsToTxnTopicResult,
        },
    },
};

use super::request::{Undecided, connection, decide};
use crate::{
    api::{Head, topics},
    codes::Refusal,
    frontend::Frontend,
    groups,
    net::{client::Client, replies::Reply},
    shards::index_of,
};

/// The first version of both requests with `PRODUCER_FENCED`.
const FENCED_SINCE: i16 = 2;

/// Adds all partitions to the transaction, or none.
pub async fn add_partitions(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: Head,
    request: AddPartitionsToTxnRequest,
) -> Reply {
    let sender = Sender {
        transactional_id: &request.v3_and_below_transactional_id,
        producer: Producer::new(
            request.v3_and_below_producer_id.0,
            request.v3_and_below_producer_epoch,
        ),
        connection: Some(connection(client)),
    };
    let topics = &request.v3_and_below_topics;
    let partitions: Vec<NamedPartition> = topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(|index| (topic.name.to_string(), *index)))
        .collect();
    let may = head.access.transactional_id(sender.transactional_id);
    let refused: Vec<Option<ResponseError>> = partitions
        .iter()
        .map(|partition| {
            may.clone().and_then(|()| check(frontend, &head, partition)).err().map(|why| why.code)
        })
        .collect();
    let for_others = if may.is_err() || refused.iter().any(Option::is_some) {
        ResponseError::OperationNotAttempted.code()
    } else {
        let Some(code) = code_of(add(frontend, &head, sender, &partitions).await) else {
            return Reply::Close;
        };
        code
    };
    let mut codes = refused.into_iter().map(|own| own.map_or(for_others, |code| code.code()));
    let results = topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().zip(&mut codes).map(|(index, code)| {
            AddPartitionsToTxnPartitionResult::default()
                .with_partition_index(*index)
                .with_partition_error_code(code)
        });
        AddPartitionsToTxnTopicResult::default()
            .with_name(topic.name.clone())
            .with_results_by_partition(partitions.collect())
    });
    head.ready(
        &AddPartitionsToTxnResponse::default()
            .with_results_by_topic_v3_and_below(results.collect()),
    )
}

fn check(frontend: &Frontend, head: &Head, (topic, index): &NamedPartition) -> Result<(), Refusal> {
    if topics::is_internal(topic) {
        return Err(Refusal::new(
            ResponseError::TopicAuthorizationFailed,
            "only brokers write to the topic",
        ));
    }
    let view = frontend.topic_for(&head.access, topic)?;
    if frontend.broker.metadata().is_read_only() {
        // Its marker could never be written.
        return Err(Refusal::from(&AppendFailure::ReadOnly));
    }
    if view.topic.mirrored_by().is_some() {
        return Err(Refusal::from(&AppendFailure::Mirror));
    }
    view.topic.partition(PartitionIndex(*index)).map(drop).ok_or_else(Refusal::unknown_topic)
}

/// Adds the group's partition of `__consumer_offsets` to the transaction.
pub async fn add_offsets(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: Head,
    request: AddOffsetsToTxnRequest,
) -> Reply {
    let sender = Sender {
        transactional_id: &request.transactional_id,
        producer: Producer::new(request.producer_id.0, request.producer_epoch),
        connection: Some(connection(client)),
    };
    let added = async {
        head.access.transactional_id(sender.transactional_id)?;
        head.access.group(&request.group_id)?;
        // This creates the topic if the group is the first one.
        frontend
            .groups
            .coordinator(&frontend.broker, &request.group_id)
            .await
            .map_err(|why| Refusal::from(&why))?;
        let topic =
            frontend.broker.topic_by_name(groups::TOPIC).ok_or_else(Refusal::unknown_topic)?;
        let partition = (groups::TOPIC.to_owned(), index_of(&topic, &request.group_id));
        add(frontend, &head, sender, &[partition]).await
    };
    let Some(code) = code_of(added.await) else { return Reply::Close };
    head.ready(&AddOffsetsToTxnResponse::default().with_error_code(code))
}

/// The error code of the response; `None` if there is no response.
fn code_of(added: Result<(), Undecided>) -> Option<i16> {
    match added {
        Ok(()) => Some(0),
        Err(Undecided::Refused(refusal)) => Some(refusal.code.code()),
        Err(Undecided::OldConnection) => None,
    }
}

async fn add(
    frontend: &Arc<Frontend>,
    head: &Head,
    sender: Sender<'_>,
    partitions: &[NamedPartition],
) -> Result<(), Undecided> {
    let decided =
        decide(frontend, head, FENCED_SINCE, sender.transactional_id, |coordinator, _, at, out| {
            coordinator.add(sender, partitions, at, out)
        });
    decided.await.map(drop)
}
