//! What a coordinator or a partition's leader does for the node that an operator has asked.

use std::{collections::BTreeSet, fmt::Display, sync::Arc};

use serde::{Deserialize, Serialize};
use tracing::warn;
use walrus_admin_api::{
    ApiError, Code,
    transaction::{
        HangingTransaction, LISTED_PARTITIONS_MAX, TRANSACTIONS_PAGE_MAX, TransactionList,
        TransactionStatus,
    },
};
use walrus_broker::{
    ask::{Reply, Request as _, Service},
    partition::MarkerSender,
    requests,
};
use walrus_frontend::transactions::write_here;
use walrus_transactions::{State, Transaction};
use walrus_types::{
    Offset, PartitionIndex, TimestampMs, TopicPartition,
    marker::{Ending, Marker},
};

use crate::{Operator, transactions::held};

requests! {
    enum Message for Service::TransactionTools {
        List(ListTransactions) -> Result<TransactionList, ApiError>,
        One(GetTransaction) -> Result<TransactionStatus, ApiError>,
        AbortHanging(AbortHanging) -> Result<HangingTransaction, ApiError>,
        Open(FindOpen) -> Result<Open, ApiError>,
    }
}

/// Asks a node for a page of its transactional ids, and for the transactions that hang there.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ListTransactions {
    /// Whether to include the ids without an open transaction.
    pub(super) all: bool,
    pub(super) after: Option<String>,
    pub(super) limit: usize,
}

/// Asks a coordinator for one transactional id.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct GetTransaction {
    pub(super) id: String,
    /// The coordinator first aborts the open transaction if that began at this time.
    pub(super) abort: Option<TimestampMs>,
}

/// Asks a leader to abort the transaction that hangs at an offset.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct AbortHanging {
    pub(super) partition: TopicPartition,
    pub(super) first: Offset,
}

/// Asks a node for the open transactions of these producer ids.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct FindOpen(pub(super) BTreeSet<i64>);

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Open {
    /// The partitions of `__transaction_state` that were searched, in their order.
    pub(super) partitions: Vec<i32>,
    /// Producer ids, once with each partition of their transaction.
    pub(super) producers: Vec<(i64, TopicPartition)>,
}

/// Handles a request of another node, or of this one. The reply is empty if this version does not
/// know the request.
pub async fn answer(operator: &Arc<Operator>, request: &[u8]) -> Reply {
    match Service::TransactionTools.decode(request) {
        Ok(Message::List(request)) => {
            let after = request.after.as_deref();
            request.reply(&list(operator, request.all, after, request.limit).await)
        }
        Ok(Message::One(request)) => {
            request.reply(&one(operator, &request.id, request.abort).await)
        }
        Ok(Message::AbortHanging(request)) => {
            request.reply(&abort_hanging(operator, request.partition, request.first).await)
        }
        Ok(Message::Open(request)) => request.reply(&open(operator, &request.0).await),
        Err(_of_a_later_version) => Reply::empty(),
    }
}

pub(super) fn unknown(id: &str) -> ApiError {
    let error = ApiError::new(Code::NotFound, format!("there is no transactional id {id:?}"));
    error.hint("walrusctl txn list --all")
}

pub(super) fn unavailable(why: impl Display) -> ApiError {
    ApiError::new(Code::Unavailable, why.to_string()).hint("try again in a moment")
}

async fn list(
    operator: &Arc<Operator>,
    all: bool,
    after: Option<&str>,
    limit: usize,
) -> Result<TransactionList, ApiError> {
    let limit = limit.min(TRANSACTIONS_PAGE_MAX + 1);
    let mut items: Vec<TransactionStatus> = Vec::new();
    for shard in operator.frontend.transactions.all(&operator.broker).await.map_err(unavailable)? {
        let looked = shard.look(|coordinator| {
            let wanted = coordinator.list().filter(|(id, transaction)| {
                Some(*id) > after && (all || transaction.state.is_open())
            });
            items.extend(
                wanted.take(limit).map(|entry| status(operator, entry, LISTED_PARTITIONS_MAX)),
            );
        });
        looked.map_err(unavailable)?;
        items.sort_by(|transaction, other| transaction.id.cmp(&other.id));
        items.truncate(limit);
    }
    Ok(TransactionList { items, hanging: held::hanging(operator), ..TransactionList::default() })
}

async fn one(
    operator: &Arc<Operator>,
    id: &str,
    abort: Option<TimestampMs>,
) -> Result<TransactionStatus, ApiError> {
    let shard =
        operator.frontend.transactions.shard(&operator.broker, id).await.map_err(unavailable)?;
    let decided = shard.decide(id, |coordinator, at, out| {
        let is_meant = coordinator
            .describe(id)
            .is_some_and(|transaction| Some(transaction.started_at) == abort);
        if is_meant && coordinator.abort(id, at, out) {
            warn!(transactional_id = id, "an operator has aborted a transaction");
        }
        Ok(coordinator.describe(id).cloned())
    });
    let found =
        decided.await.map_err(unavailable)?.map_err(unavailable)?.ok_or_else(|| unknown(id))?;
    let is_aborted =
        matches!(found.state, State::Prepare(Ending::Abort) | State::Complete(Ending::Abort));
    if abort.is_some_and(|started| started != found.started_at || !is_aborted) {
        let why = format!("that transaction of {id:?} had ended already: nothing was changed");
        return Err(ApiError::new(Code::Refused, why).hint("walrusctl txn list"));
    }
    Ok(status(operator, (id, &found), usize::MAX))
}

fn status(
    operator: &Operator,
    (id, transaction): (&str, &Transaction),
    partitions_max: usize,
) -> TransactionStatus {
    let started_ms = transaction.state.is_open().then_some(transaction.started_at);
    let age_ms =
        |at: TimestampMs| u64::try_from(operator.broker.clock.now().0.saturating_sub(at.0));
    let named = transaction.partitions.iter().take(partitions_max);
    let left_out = transaction.partitions.len().saturating_sub(partitions_max);
    TransactionStatus {
        id: id.to_owned(),
        coordinator: operator.broker.identity.node,
        state: transaction.state.name().to_owned(),
        producer_id: transaction.producer.id.0,
        producer_epoch: transaction.producer.epoch.0,
        timeout_ms: transaction.timeout_ms,
        started_ms,
        open_ms: started_ms.map(|at| age_ms(at).unwrap_or(0)),
        partitions: named.map(|(topic, index)| format!("{topic}/{index}")).collect(),
        partitions_more: u64::try_from(left_out).unwrap_or(u64::MAX),
    }
}

async fn open(operator: &Arc<Operator>, producers: &BTreeSet<i64>) -> Result<Open, ApiError> {
    let mut open = Open::default();
    let metadata = operator.broker.metadata();
    for shard in operator.frontend.transactions.all(&operator.broker).await.map_err(unavailable)? {
        let looked = shard.look(|coordinator| {
            let asked = coordinator
                .list()
                .filter(|(_, transaction)| producers.contains(&transaction.producer.id.0));
            for (_, transaction) in asked {
                open.producers.extend(transaction.partitions.iter().filter_map(
                    |(topic, index)| {
                        let topic = metadata.topic_named(topic)?.id;
                        Some((
                            transaction.producer.id.0,
                            TopicPartition { topic, partition: PartitionIndex(*index) },
                        ))
                    },
                ));
            }
        });
        looked.map_err(unavailable)?;
        open.partitions.push(shard.index());
    }
    Ok(open)
}

pub(super) async fn abort_hanging(
    operator: &Arc<Operator>,
    partition: TopicPartition,
    first: Offset,
) -> Result<HangingTransaction, ApiError> {
    held::look(operator);
    let mut hanging = operator.held.hanging(operator.broker.clock.uptime()).into_iter();
    let found = hanging.find(|(id, open, _)| (*id, open.first) == (partition, first));
    let Some((open, shown)) =
        found.and_then(|hanging| Some((hanging.1, held::named(operator, hanging)?)))
    else {
        let why = format!("no transaction hangs at offset {first} of this partition");
        return Err(ApiError::new(Code::NotFound, why).hint("walrusctl txn list"));
    };
    let marker = Marker { ending: Ending::Abort, coordinator_epoch: open.coordinator_epoch };
    let written = write_here(
        &operator.broker,
        &operator.frontend.groups,
        partition,
        open.producer,
        marker,
        MarkerSender::Operator,
    );
    written.await.map_err(unavailable)?;
    warn!(%partition, producer = %open.producer.id, "a hanging transaction was aborted");
    held::look(operator);
    Ok(shown)
}

#[cfg(test)]
mod tests {
    use walrus_broker::ask::encode;

    use super::*;

    #[test]
    fn requests_keep_the_bytes_of_released_versions() {
        let list = ListTransactions { all: true, after: None, limit: 5 };
        assert_eq!(encode(list), r#"{"List":{"all":true,"after":null,"limit":5}}"#);
        let abort = GetTransaction { id: "tx".into(), abort: Some(TimestampMs(9)) };
        assert_eq!(encode(abort), r#"{"One":{"id":"tx","abort":9}}"#);
        assert_eq!(encode(FindOpen([3, 4].into())), r#"{"Open":[3,4]}"#);
    }
}
