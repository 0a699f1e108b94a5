//! Transactions for operators: lists them, aborts them, and finds those that hang.
//!
//! `requests.rs` has what one node does for another, [`held`] the partitions whose last stable
//! offset an open transaction holds back.

pub mod held;
mod requests;

use std::{sync::Arc, time::Duration};

use futures::future::join_all;
use tokio::time::{Instant, sleep};
use tracing::warn;
use walrus_admin_api::{
    ApiError, Code,
    group::Missing,
    transaction::{HangingTransaction, TransactionList, TransactionStatus},
};
use walrus_broker::{
    TRANSACTIONS_TOPIC,
    ask::{self, ANSWER_MAX, Request},
};
use walrus_frontend::transactions::verdicts::coordinators;
use walrus_metadata::{Metadata, NodeState};
use walrus_transactions::State;
use walrus_types::{NodeId, Offset, TimestampMs, TopicPartition, marker::Ending};

pub use self::requests::answer;
use self::requests::{AbortHanging, FindOpen, GetTransaction, ListTransactions};
use crate::Operator;

/// How often a node looks at the open transactions of the partitions that it leads.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How long an operator's abort waits for its markers, and how often it looks.
const MARKERS_MAX: Duration = Duration::from_secs(3);
const MARKERS_EVERY: Duration = Duration::from_millis(50);

/// Measures the age of last stable offsets and looks for hanging transactions, until the node stops.
pub async fn run(operator: Arc<Operator>) {
    loop {
        tokio::select! {
            () = async { sleep(LOOK_EVERY).await; look(&operator).await } => {}
            () = operator.broker.draining() => return,
        }
    }
}

async fn look(operator: &Arc<Operator>) {
    if operator.broker.topic_by_name(TRANSACTIONS_TOPIC).is_none() {
        return;
    }
    held::look(operator);
    let suspects = operator.held.suspects(operator.broker.clock.uptime());
    if suspects.is_empty() {
        return;
    }
    let request = FindOpen(suspects.iter().map(|(_, open)| open.producer.id.0).collect());
    let metadata = operator.broker.metadata();
    let answers = join_all(coordinators(&metadata).into_iter().map(|(node, partitions)| {
        let request = request.clone();
        async move { (ask(operator, node, request).await, partitions) }
    }));
    let mut known = Vec::new();
    for (answer, partitions) in answers.await {
        // Only the answers of all coordinators prove that none knows a transaction.
        let Some(open) = answer.ok().filter(|open| open.partitions == partitions) else { return };
        known.extend(open.producers);
    }
    // A transaction that has ended meanwhile got its marker before its coordinator forgot it.
    held::look(operator);
    for (partition, open) in operator.held.judge(&suspects, &known) {
        // The operator has accepted that loss, so nobody has to be asked.
        if have_lost_records(&metadata)
            && requests::abort_hanging(operator, partition, open.first).await.is_ok()
        {
            continue;
        }
        warn!(
            %partition, producer = %open.producer.id, first_offset = %open.first,
            "a transaction hangs: no coordinator will end it, and read_committed consumers wait; \
             next: walrusctl txn list"
        );
    }
}

/// Whether a coordinator may have forgotten transactions, because its log was cut.
fn have_lost_records(metadata: &Metadata) -> bool {
    let chains =
        metadata.topic_named(TRANSACTIONS_TOPIC).into_iter().flat_map(|topic| topic.partitions());
    chains.map(|(_, chain)| chain.cuts()).any(|cuts| !cuts.is_empty())
}

/// A page of the transactional ids of the cluster: `all`, or those with an open transaction.
pub async fn list(
    operator: &Arc<Operator>,
    all: bool,
    after: Option<String>,
    limit: usize,
) -> TransactionList {
    let metadata = operator.broker.metadata();
    let mut list = TransactionList::default();
    if metadata.topic_named(TRANSACTIONS_TOPIC).is_none() {
        return list;
    }
    let nodes = metadata.nodes().iter().filter(|(_, node)| node.state != NodeState::Removed);
    let pages = nodes.map(|(node, _)| *node).collect::<Vec<_>>().into_iter().map(|node| {
        // One more than the limit shows whether a further page follows.
        let request = ListTransactions { all, after: after.clone(), limit: limit + 1 };
        async move { (node, ask(operator, node, request).await) }
    });
    for (node, page) in join_all(pages).await {
        match page {
            Ok(page) => {
                list.items.extend(page.items);
                list.hanging.extend(page.hanging);
            }
            Err(why) => list.missing.push(Missing { node, why: why.message }),
        }
    }
    list.items.sort_by(|transaction, other| transaction.id.cmp(&other.id));
    if list.items.len() > limit {
        list.items.truncate(limit);
        list.next = list.items.last().map(|last| last.id.clone());
    }
    list
}

/// A transactional id. With `abort`, first aborts its open transaction if that began at this time,
/// and waits for its markers.
///
/// # Errors
/// There is no such id, its coordinator is not available, the transaction has ended, or a marker is
/// not committed in time.
pub async fn one(
    operator: &Arc<Operator>,
    id: &str,
    abort: Option<TimestampMs>,
) -> Result<TransactionStatus, ApiError> {
    let mut status = ask_coordinator(operator, id, abort).await?;
    let deadline = Instant::now() + MARKERS_MAX;
    let is_unfinished = |status: &TransactionStatus| {
        abort.is_some()
            && status.started_ms == abort
            && status.state == State::Prepare(Ending::Abort).name()
    };
    while is_unfinished(&status) {
        if Instant::now() >= deadline {
            let why = format!(
                "the abort of {id:?} is decided, but not all its markers are known to be written: \
                 read_committed consumers still wait, and the coordinator keeps trying"
            );
            return Err(ApiError::new(Code::Unavailable, why).hint("walrusctl cluster health"));
        }
        sleep(MARKERS_EVERY).await;
        // The decision stays when the coordinator moves; the deadline reports a lasting failure.
        status = ask_coordinator(operator, id, None).await.unwrap_or(status);
    }
    Ok(status)
}

async fn ask_coordinator(
    operator: &Arc<Operator>,
    id: &str,
    abort: Option<TimestampMs>,
) -> Result<TransactionStatus, ApiError> {
    if operator.broker.topic_by_name(TRANSACTIONS_TOPIC).is_none() {
        return Err(requests::unknown(id));
    }
    let node = operator.frontend.transactions.known_coordinator(&operator.broker, id);
    let node = node.ok_or_else(|| requests::unavailable("its coordinator is being elected"))?;
    ask(operator, node, GetTransaction { id: id.to_owned(), abort }).await
}

/// Writes an abort marker for the transaction that hangs at `first`.
///
/// # Errors
/// No transaction hangs there, or the leader is not available.
pub async fn abort_hanging(
    operator: &Arc<Operator>,
    leader: NodeId,
    partition: TopicPartition,
    first: Offset,
) -> Result<HangingTransaction, ApiError> {
    ask(operator, leader, AbortHanging { partition, first }).await
}

/// Asks one node, which may be this one.
async fn ask<T, R: Request<Response = Result<T, ApiError>>>(
    operator: &Arc<Operator>,
    node: NodeId,
    request: R,
) -> Result<T, ApiError> {
    let response = if node == operator.broker.identity.node {
        answer(operator, &ask::encode(request)).await.decode::<R>(node)
    } else {
        ask::node(&operator.broker, node, request, ANSWER_MAX).await
    };
    response.map_err(requests::unavailable)?
}
