//! Confirms the transaction of a Produce request with its coordinator, before any batch is appended.

use std::{collections::BTreeMap, sync::Arc};

use walrus_broker::{TopicView, partition::AppendFailure};
use walrus_types::{TopicId, TopicPartition, batch::BatchHeader};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        ProduceRequest,
        produce_request::{PartitionProduceData, TopicProduceData},
    },
};

use crate::{
    api::{Head, quirks::Library, topics, transactions},
    codes::Refusal,
    frontend::Frontend,
    transactions::{Confirmation, Unconfirmed},
};

/// The first version with `TRANSACTION_ABORTABLE`.
const ABORTABLE_SINCE: i16 = 11;
/// The first version whose batches add their partition to the transaction (KIP-890).
const ADDS_SINCE: i16 = 12;
/// The first version with topic ids instead of names (KIP-516).
const TOPIC_IDS: i16 = 13;

/// The topic, if the client may write to it.
pub(super) fn topic_of(
    frontend: &Frontend,
    head: &Head,
    topic: &TopicProduceData,
) -> Result<TopicView, Refusal> {
    if head.version >= TOPIC_IDS {
        frontend.topic_for_id(&head.access, TopicId(topic.topic_id))
    } else {
        frontend.topic_for(&head.access, &topic.name)
    }
}

fn transactional(data: &PartitionProduceData) -> Option<BatchHeader> {
    BatchHeader::parse_prefix(data.records.as_ref()?).ok().filter(BatchHeader::is_transactional)
}

/// Returns the partitions whose batches the coordinator has not confirmed.
///
/// # Errors
/// The client may not write transactional batches.
pub(super) async fn confirm(
    frontend: &Arc<Frontend>,
    head: &Head,
    request: &ProduceRequest,
) -> Result<BTreeMap<TopicPartition, Refusal>, Refusal> {
    let first =
        request.topic_data.iter().flat_map(|topic| &topic.partition_data).find_map(transactional);
    let Some(first) = first else { return Ok(BTreeMap::new()) };
    let Some(transactional_id) = &request.transactional_id else {
        let why = "the request has a transactional batch, but no transactional id";
        return Err(Refusal::new(ResponseError::TransactionalIdAuthorizationFailed, why));
    };
    head.access.transactional_id(transactional_id)?;
    transactions::check_available(frontend, Library::Other)?;
    let mut partitions = Vec::new();
    let mut headers = Vec::new();
    for topic in &request.topic_data {
        // The append reports topics and partitions that cannot be written.
        let Ok(view) = topic_of(frontend, head, topic) else { continue };
        if topics::is_internal(&view.topic.name) {
            continue;
        }
        for data in &topic.partition_data {
            let Some(header) = transactional(data) else { continue };
            if header.producer() != first.producer() {
                return Err(Refusal::invalid(
                    "the batches of a request belong to several producers",
                ));
            }
            if let Ok(partition) = frontend.broker.partition(&view, data.index).await {
                partitions.push((Arc::clone(&view.topic.name), partition));
                headers.push(header);
            }
        }
    }
    let add = head.version >= ADDS_SINCE;
    let of =
        Confirmation { transactional_id, producer: first.producer(), add, partitions: &partitions };
    let unconfirmed =
        frontend.transactions.confirm(&frontend.broker, of).await.into_iter().map(|(at, why)| {
            let id = partitions[at].1.id();
            if !matches!(why, Unconfirmed::Refused(_)) {
                let refused = &frontend.broker.leader_context().refused;
                let now = frontend.broker.clock.uptime();
                refused.note(id, &headers[at], &AppendFailure::Unverified, now);
            }
            (id, transactions::abortable_since(ABORTABLE_SINCE, head.version, Refusal::from(&why)))
        });
    Ok(unconfirmed.collect())
}
