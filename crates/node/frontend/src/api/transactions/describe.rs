//! ListTransactions (0 to 2) and DescribeTransactions (KIP-664): what the coordinators of this node
//! know.

use std::sync::Arc;

use walrus_transactions::{State, Transaction};
use walrus_types::TimestampMs;
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        DescribeTransactionsRequest, DescribeTransactionsResponse, ListTransactionsRequest,
        ListTransactionsResponse, ProducerId, TopicName, TransactionalId,
        describe_transactions_response::{TopicData, TransactionState},
        list_transactions_response::TransactionState as Listed,
    },
    protocol::StrBytes,
};

use crate::{Frontend, api::Head, codes::Refusal, net::replies::Reply, pattern::Pattern};

/// Returns the transactional ids that pass all filters, and the filters that are not valid states.
pub(crate) async fn list(
    frontend: &Arc<Frontend>,
    head: Head,
    request: &ListTransactionsRequest,
) -> Reply {
    let unknown =
        request.state_filters.iter().filter(|state| !State::NAMES.contains(&state.as_str()));
    let response =
        ListTransactionsResponse::default().with_unknown_state_filters(unknown.cloned().collect());
    head.ready(&match listed(frontend, &head, request).await {
        Ok(listed) => response.with_transaction_states(listed),
        Err(refusal) => response.with_error_code(refusal.code.code()),
    })
}

async fn listed(
    frontend: &Arc<Frontend>,
    head: &Head,
    request: &ListTransactionsRequest,
) -> Result<Vec<Listed>, Refusal> {
    let pattern = request.transactional_id_pattern.as_deref().filter(|pattern| !pattern.is_empty());
    let pattern = pattern.map(Pattern::new).transpose()?;
    let now = frontend.broker.clock.now();
    let mut listed = Vec::new();
    for shard in
        frontend.transactions.all(&frontend.broker).await.map_err(|why| Refusal::from(&why))?
    {
        let found = shard.look(|coordinator| {
            let passing =
                coordinator.list().filter(|(_, transaction)| passes(request, transaction, now));
            listed.extend(passing.map(|(id, transaction)| {
                Listed::default()
                    .with_transactional_id(TransactionalId(StrBytes::from_string(id.to_owned())))
                    .with_producer_id(ProducerId(transaction.producer.id.0))
                    .with_transaction_state(StrBytes::from_static_str(transaction.state.name()))
            }));
        });
        found.map_err(|why| Refusal::from(&why))?;
    }
    listed.retain(|Listed { transactional_id: id, .. }| {
        head.access.sees_transactional_id(id)
            && pattern.as_ref().is_none_or(|pattern| pattern.matches(id))
    });
    Ok(listed)
}

fn passes(request: &ListTransactionsRequest, transaction: &Transaction, now: TimestampMs) -> bool {
    let ListTransactionsRequest {
        state_filters: states,
        producer_id_filters: ids,
        duration_filter,
        ..
    } = request;
    (states.is_empty() || states.iter().any(|state| state.as_str() == transaction.state.name()))
        && (ids.is_empty() || ids.contains(&ProducerId(transaction.producer.id.0)))
        && (*duration_filter < 0
            || now.0.saturating_sub(started_at(transaction)) > *duration_filter)
}

const fn started_at(transaction: &Transaction) -> i64 {
    if matches!(transaction.state, State::Empty) { -1 } else { transaction.started_at.0 }
}

/// Returns the state of each transactional id.
pub(crate) async fn describe(
    frontend: &Arc<Frontend>,
    head: Head,
    request: DescribeTransactionsRequest,
) -> Reply {
    let mut states = Vec::with_capacity(request.transactional_ids.len());
    for id in request.transactional_ids {
        let state = match find(frontend, &head, &id).await {
            Ok(found) => described(&head, &found),
            Err(refusal) => TransactionState::default().with_error_code(refusal.code.code()),
        };
        states.push(state.with_transactional_id(id));
    }
    head.ready(&DescribeTransactionsResponse::default().with_transaction_states(states))
}

async fn find(frontend: &Arc<Frontend>, head: &Head, id: &str) -> Result<Transaction, Refusal> {
    head.access.transactional_id(id)?;
    if id.is_empty() {
        return Err(Refusal::invalid("the transactional id is empty"));
    }
    let shard = frontend.transactions.shard(&frontend.broker, id).await;
    let found = shard.and_then(|shard| shard.look(|coordinator| coordinator.describe(id).cloned()));
    let unknown = || {
        Refusal::new(ResponseError::TransactionalIdNotFound, "the transactional id does not exist")
    };
    found.map_err(|why| Refusal::from(&why))?.ok_or_else(unknown)
}

fn described(head: &Head, transaction: &Transaction) -> TransactionState {
    let seen: Vec<_> =
        transaction.partitions.iter().filter(|(topic, _)| head.access.sees_topic(topic)).collect();
    let topics = seen.chunk_by(|a, b| a.0 == b.0).map(|some| {
        TopicData::default()
            .with_topic(TopicName(StrBytes::from_string(some[0].0.clone())))
            .with_partitions(some.iter().map(|(_, index)| *index).collect())
    });
    TransactionState::default()
        .with_transaction_state(StrBytes::from_static_str(transaction.state.name()))
        .with_transaction_timeout_ms(i32::try_from(transaction.timeout_ms).unwrap_or(i32::MAX))
        .with_transaction_start_time_ms(started_at(transaction))
        .with_producer_id(ProducerId(transaction.producer.id.0))
        .with_producer_epoch(transaction.producer.epoch.0)
        .with_topics(topics.collect())
}
