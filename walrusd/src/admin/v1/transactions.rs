//! Transactions. The node that receives the request asks the coordinators and leaders.

use axum::{
    extract::{Path, rejection::PathRejection},
    http::Uri,
};
use walrus_admin_api::transaction::{
    AbortHangingRequest, AbortRequest, HangingTransaction, TRANSACTIONS_PAGE_MAX, TransactionList,
    TransactionStatus,
};
use walrus_operator::transactions;
use walrus_types::TopicPartition;

use super::{
    answer::{Answer, Live, Reply, Sent, named, parameter, parameters},
    partitions::{index_of, partition_of, topic_of},
};

pub(super) async fn list(Live(operator): Live, uri: Uri) -> Answer<TransactionList> {
    let given = parameters(&uri, &["all", "after", "limit"])?;
    let all = parameter::<u8>(&given, "all")?.is_some_and(|all| all > 0);
    let limit = parameter(&given, "limit")?.unwrap_or(TRANSACTIONS_PAGE_MAX);
    let after = given.get("after").cloned();
    let limit = limit.clamp(1, TRANSACTIONS_PAGE_MAX);
    Ok(Reply(transactions::list(&operator, all, after, limit).await))
}

pub(super) async fn one(
    Live(operator): Live,
    id: Result<Path<String>, PathRejection>,
    uri: Uri,
) -> Answer<TransactionStatus> {
    parameters(&uri, &[])?;
    Ok(Reply(transactions::one(&operator, &named(id)?, None).await?))
}

pub(super) async fn abort(
    Live(operator): Live,
    id: Result<Path<String>, PathRejection>,
    Sent(AbortRequest { started_ms }): Sent<AbortRequest>,
) -> Answer<TransactionStatus> {
    Ok(Reply(transactions::one(&operator, &named(id)?, Some(started_ms)).await?))
}

pub(super) async fn abort_hanging(
    Live(operator): Live,
    place: Result<Path<(String, String)>, PathRejection>,
    Sent(AbortHangingRequest { first_offset }): Sent<AbortHangingRequest>,
) -> Answer<HangingTransaction> {
    let (name, index) = named(place)?;
    let metadata = operator.broker.metadata();
    let partition = index_of(&index)?;
    let topic = topic_of(&metadata, &name)?;
    let leader = partition_of(topic, partition)?.open().leader.node;
    let id = TopicPartition { topic: topic.id, partition };
    Ok(Reply(transactions::abort_hanging(&operator, leader, id, first_offset).await?))
}
