//! Handles the requests of `peers.rs`, at the coordinator of a group or the leader of a partition.

use std::sync::Arc;

use futures::future::{BoxFuture, join_all};
use tokio::time::timeout;
use walrus_broker::{
    ask::{Reply, Request, Service},
    partition::{Acks, Partition, Prepared},
};
use walrus_groups::{Answer, QueueChange};
use walrus_host::random;
use walrus_queues::{Now, Queue, Refused, Saved, Skipped};
use walrus_types::{TopicPartition, batch};

use super::{
    peers::{
        AppendLetters, Claim, ClaimQueue, DescribeQueues, HANDLER_TIME_MAX, Message, Outcome,
        QueueQuery, QueueReport, RedeliverRecords, ResendLetters, WireRefusal, WriteQueue,
        outcome_unknown,
    },
    task, tools,
};
use crate::{
    Frontend, Refusal,
    api::groups::{convert::unexpected, coordinator},
};

/// Handles a request of another node, or of this one.
pub fn answer<'a>(frontend: &'a Arc<Frontend>, request: &'a [u8]) -> BoxFuture<'a, Reply> {
    Box::pin(async move {
        match Service::Queue.decode(request) {
            Ok(Message::Claim(request)) => serve(frontend, request, claim).await,
            Ok(Message::Write(request)) => serve(frontend, request, write).await,
            Ok(Message::Letters(request)) => serve(frontend, request, append_letters).await,
            Ok(Message::Describe(request)) => serve(frontend, request, describe).await,
            Ok(Message::Redeliver(request)) => serve(frontend, request, redeliver).await,
            Ok(Message::Resend(request)) => serve(frontend, request, resend).await,
            // An error has the same bytes in the response to every request.
            Err(why) => Reply::of::<WriteQueue>(&Err(Refusal::invalid(why.to_string()).into())),
        }
    })
}

/// Runs the handler of a request within the time limit.
async fn serve<'a, T, R, Work>(
    frontend: &'a Arc<Frontend>,
    request: R,
    handler: impl FnOnce(&'a Arc<Frontend>, R) -> Work,
) -> Reply
where
    R: Request<Response = Outcome<T>>,
    Work: Future<Output = Result<T, Refusal>>,
{
    let result = match timeout(HANDLER_TIME_MAX, handler(frontend, request)).await {
        Ok(result) => result,
        Err(_elapsed) => Err(outcome_unknown("the request timed out, and may still take effect")),
    };
    Reply::of::<R>(&result.map_err(WireRefusal::from))
}

async fn claim(frontend: &Arc<Frontend>, request: ClaimQueue) -> Result<Option<Claim>, Refusal> {
    let ClaimQueue { group, id, epoch, initial } = request;
    let view = frontend.broker.topic_by_id(id.topic).ok_or_else(Refusal::unknown_topic_id)?;
    let topic = view.topic.name.to_string();
    let number = random::any();
    let change = QueueChange::Claim { id, topic, number, epoch, first: initial };
    let saved = change_queues(frontend, &group, change).await?;
    Ok(saved.map(|saved| Claim { number, saved }))
}

async fn write(frontend: &Arc<Frontend>, request: WriteQueue) -> Result<Option<Saved>, Refusal> {
    let WriteQueue { group, id, claim, serial, saved } = request;
    change_queues(frontend, &group, QueueChange::Write { id, claim, serial, saved }).await
}

/// Changes the queues of a group that this node coordinates. Returns when that is committed.
pub(crate) async fn change_queues(
    frontend: &Frontend,
    group: &str,
    change: QueueChange,
) -> Result<Option<Saved>, Refusal> {
    let answer = coordinator::ask(frontend, group, |coordinator, waiter, at, effects| {
        coordinator.change_queues(group, change, waiter, at, effects);
    });
    let Answer::Queues(result) = answer.await? else { return Err(unexpected()) };
    result.map_err(|why| Refusal::from(&why))
}

/// Returns when all in-sync replicas have the batch.
async fn append_letters(frontend: &Arc<Frontend>, request: AppendLetters) -> Result<(), Refusal> {
    let bytes = request.batch.as_slice();
    let header = batch::check(bytes).map_err(|why| Refusal::invalid(why.to_string()))?;
    let partition = led_partition(frontend, request.id).await?;
    partition.open_segment().room().await;
    let batch = Prepared { header, bytes: bytes.into(), stamped: false };
    let receipt = partition.append(batch, Acks::All, frontend.broker.clock.uptime());
    receipt.outcome().await.map_err(|why| Refusal::from(&why))?;
    Ok(())
}

async fn describe(
    frontend: &Arc<Frontend>,
    request: DescribeQueues,
) -> Result<Vec<Outcome<QueueReport>>, Refusal> {
    let queries = request.queues.iter();
    let reports = join_all(queries.map(|query| describe_queue(frontend, &request.group, query)));
    Ok(reports.await.into_iter().map(|report| report.map_err(WireRefusal::from)).collect())
}

async fn describe_queue(
    frontend: &Arc<Frontend>,
    group: &Arc<str>,
    query: &QueueQuery,
) -> Result<QueueReport, Refusal> {
    let partition = led_partition(frontend, query.id).await?;
    let marks = partition.marks();
    let mut report = QueueReport {
        log: marks.log_start..marks.high_watermark,
        unfinished: None,
        letters_failure: None,
    };
    let live = if query.owes_letters {
        Some(task::open(frontend, group, partition)?)
    } else {
        frontend.shares.find(group, query.id)
    };
    let Some(live) = live else { return Ok(report) };
    if live.claim() != query.claim {
        // The queue may have been reset. Then the coordinator rejects this write, which ends it.
        live.with_queue(|queue, _| queue.touch());
        return Ok(report);
    }
    report.unfinished = live.with_queue(|queue, now| tools::unfinished(queue, now));
    report.letters_failure = live.letters_failure();
    Ok(report)
}

async fn redeliver(frontend: &Arc<Frontend>, request: RedeliverRecords) -> Result<(), Refusal> {
    let RedeliverRecords { group, id, offsets, revives } = request;
    change_and_save(frontend, &group, id, |queue, now| queue.redeliver(&offsets, revives, now))
        .await
}

async fn resend(frontend: &Arc<Frontend>, request: ResendLetters) -> Result<Vec<Skipped>, Refusal> {
    let ResendLetters { group, id, resend } = request;
    change_and_save(frontend, &group, id, |queue, now| queue.resend(&resend, now)).await
}

/// Changes a queue for an operator. Returns when the coordinator has committed the change.
async fn change_and_save<T>(
    frontend: &Arc<Frontend>,
    group: &Arc<str>,
    id: TopicPartition,
    change: impl FnOnce(&mut Queue, &Now<'_>) -> Result<T, Refused>,
) -> Result<T, Refusal> {
    let queue_ended = || outcome_unknown("the leader has changed or the group was reset meanwhile");
    let partition = led_partition(frontend, id).await?;
    let live = task::open(frontend, group, partition)?;
    // If the queue ends before it is loaded, the next step finds no queue.
    live.wait_until_saved(0).await;
    let changed = live
        .with_queue(|queue, now| change(queue, now).map(|result| (result, queue.serial())))
        .ok_or_else(queue_ended)?;
    let (result, serial) = changed?;
    if !live.wait_until_saved(serial).await {
        return Err(queue_ended());
    }
    Ok(result)
}

/// The partition, if this node leads it and has its lease.
pub(crate) async fn led_partition(
    frontend: &Frontend,
    id: TopicPartition,
) -> Result<Arc<Partition>, Refusal> {
    let topic = frontend.broker.topic_by_id(id.topic).ok_or_else(Refusal::unknown_topic_id)?;
    frontend.broker.leased(&topic, id.partition.0).await.map_err(|why| Refusal::from(&why))
}
