//! AddPartitionsToTxn (0 to 5) and AddOffsetsToTxn (0 to 4). Producers with KIP-890 send neither:
//! the leaders add their partitions, through the peer port.

use std::sync::Arc;

use walrus_broker::partition::AppendFailure;
use walrus_transactions::{Connection, NamedPartition, Sender};
use walrus_types::{PartitionIndex, marker::Producer};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, AddPartitionsToTxnRequest,
        AddPartitionsToTxnResponse,
        add_partitions_to_txn_request::AddPartitionsToTxnTransaction,
        add_partitions_to_txn_response::{
            AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult,
            AddPartitionsToTxnTopicResult,
        },
    },
};

use super::request::{Undecided, abortable_since, connection, decide};
use crate::{
    access::Access,
    api::{Head, topics},
    codes::Refusal,
    frontend::Frontend,
    groups,
    net::{client::Client, replies::Reply},
    shards::index_of,
};

/// The first version of both requests with `PRODUCER_FENCED`.
const FENCED_SINCE: i16 = 2;
/// The first version of AddPartitionsToTxn that is meant for brokers. It has several transactions.
const FOR_BROKERS_SINCE: i16 = 4;
/// Its first version with `TRANSACTION_ABORTABLE`.
const ABORTABLE_SINCE: i16 = 5;

/// Adds all partitions to their transaction, or none.
pub async fn add_partitions(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: Head,
    request: AddPartitionsToTxnRequest,
) -> Reply {
    if head.version >= FOR_BROKERS_SINCE {
        return Box::pin(for_broker(frontend, head, &request.transactions)).await;
    }
    let asked = AddPartitionsToTxnTransaction::default()
        .with_transactional_id(request.v3_and_below_transactional_id)
        .with_producer_id(request.v3_and_below_producer_id)
        .with_producer_epoch(request.v3_and_below_producer_epoch)
        .with_topics(request.v3_and_below_topics);
    let Some(results) = results(frontend, &head, Some(connection(client)), &asked).await else {
        return Reply::Close;
    };
    head.ready(&AddPartitionsToTxnResponse::default().with_results_by_topic_v3_and_below(results))
}

async fn for_broker(
    frontend: &Arc<Frontend>,
    head: Head,
    transactions: &[AddPartitionsToTxnTransaction],
) -> Reply {
    let mut response = AddPartitionsToTxnResponse::default();
    if let Err(denial) = head.access.cluster() {
        return head.ready(&response.with_error_code(denial.code.code()));
    }
    // A broker speaks for the producers, whose permissions it has checked itself.
    let head = Head { access: Access::default(), ..head };
    for asked in transactions {
        let Some(results) = results(frontend, &head, None, asked).await else {
            return Reply::Close;
        };
        let result = AddPartitionsToTxnResult::default()
            .with_transactional_id(asked.transactional_id.clone())
            .with_topic_results(results);
        response.results_by_transaction.push(result);
    }
    head.ready(&response)
}

/// The result for each partition of one transaction; `None` if there is no response.
async fn results(
    frontend: &Arc<Frontend>,
    head: &Head,
    connection: Option<Connection>,
    asked: &AddPartitionsToTxnTransaction,
) -> Option<Vec<AddPartitionsToTxnTopicResult>> {
    let sender = Sender {
        transactional_id: &asked.transactional_id,
        producer: Producer::new(asked.producer_id.0, asked.producer_epoch),
        connection,
    };
    let partitions: Vec<NamedPartition> = asked
        .topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(|index| (topic.name.to_string(), *index)))
        .collect();
    let codes = match refusals(frontend, head, sender, &partitions) {
        Some(codes) => codes,
        None if asked.verify_only => verify(frontend, head, sender, &partitions).await?,
        None => vec![code_of(add(frontend, head, sender, &partitions).await)?; partitions.len()],
    };
    let mut codes = codes.into_iter();
    let results = asked.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().zip(&mut codes).map(|(index, code)| {
            AddPartitionsToTxnPartitionResult::default()
                .with_partition_index(*index)
                .with_partition_error_code(code)
        });
        AddPartitionsToTxnTopicResult::default()
            .with_name(topic.name.clone())
            .with_results_by_partition(partitions.collect())
    });
    Some(results.collect())
}

/// The error code of each partition, if the coordinator must not be asked.
fn refusals(
    frontend: &Frontend,
    head: &Head,
    sender: Sender<'_>,
    partitions: &[NamedPartition],
) -> Option<Vec<i16>> {
    if let Err(denial) = head.access.transactional_id(sender.transactional_id) {
        return Some(vec![denial.code.code(); partitions.len()]);
    }
    let refused: Vec<Option<ResponseError>> = partitions
        .iter()
        .map(|partition| check(frontend, head, partition).err().map(|why| why.code))
        .collect();
    if refused.iter().all(Option::is_none) {
        return None;
    }
    let codes =
        refused.iter().map(|own| own.unwrap_or(ResponseError::OperationNotAttempted).code());
    Some(codes.collect())
}

/// The code of each partition, which is 0 if the open transaction has it. Adds nothing.
async fn verify(
    frontend: &Arc<Frontend>,
    head: &Head,
    sender: Sender<'_>,
    partitions: &[NamedPartition],
) -> Option<Vec<i16>> {
    let decided =
        decide(frontend, head, FENCED_SINCE, sender.transactional_id, |coordinator, _, _, _| {
            coordinator.verify(sender, partitions)
        });
    let transactions = match decided.await {
        Ok(transactions) => transactions,
        Err(why) => return Some(vec![code_of(Err(why))?; partitions.len()]),
    };
    let missing = Refusal::new(ResponseError::TransactionAbortable, "the partition was not added");
    let missing = abortable_since(ABORTABLE_SINCE, head.version, missing).code.code();
    Some(transactions.iter().map(|open| if open.is_some() { 0 } else { missing }).collect())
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
