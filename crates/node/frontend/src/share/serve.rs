//! Carries out the messages of `peers.rs`.

use std::sync::Arc;

use futures::future::{BoxFuture, join_all};
use tokio::time::timeout;
use walrus_broker::{
    ask::{Reply, Request, Service},
    partition::{Acks, Partition, Prepared},
};
use walrus_groups::{Answer, QueueChange};
use walrus_queues::Saved;
use walrus_types::{TopicPartition, batch};

use super::{
    peers::{
        ANSWER_MAX, AppendLetters, ClaimQueue, DescribeQueues, Look, Message, Outcome,
        RedeliverRecords, Seen, WriteQueue, packed, unknown,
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
            Ok(Message::Letters(request)) => serve(frontend, request, append).await,
            Ok(Message::Look(request)) => serve(frontend, request, describe).await,
            Ok(Message::Redeliver(request)) => serve(frontend, request, redeliver).await,
            // An error has the same bytes in the response to every request.
            Err(why) => Reply::of::<WriteQueue>(&packed(Err(Refusal::invalid(why.to_string())))),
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
    let late = |_elapsed| Err(unknown("the request timed out, and may still take effect"));
    let result = timeout(ANSWER_MAX, handler(frontend, request)).await.unwrap_or_else(late);
    Reply::of::<R>(&packed(result))
}

/// At the coordinator. Returns when the change is committed.
pub(crate) async fn change(
    frontend: &Frontend,
    group: &str,
    change: QueueChange,
) -> Result<Option<Saved>, Refusal> {
    match coordinator::ask(frontend, group, |it, waiter, at, out| {
        it.change_queues(group, change, waiter, at, out);
    })
    .await?
    {
        Answer::Queues(done) => done.map_err(|why| Refusal::from(&why)),
        _ => Err(unexpected()),
    }
}

async fn claim(
    frontend: &Arc<Frontend>,
    request: ClaimQueue,
) -> Result<Option<(u64, Saved)>, Refusal> {
    let ClaimQueue { group, id, epoch, first } = request;
    let topic = frontend
        .broker
        .topic_by_id(id.topic)
        .ok_or_else(Refusal::unknown_topic_id)?
        .topic
        .name
        .to_string();
    let number = rand::random();
    let claim = QueueChange::Claim { id, topic, number, epoch, first };
    Ok(change(frontend, &group, claim).await?.map(|saved| (number, saved)))
}

async fn write(frontend: &Arc<Frontend>, request: WriteQueue) -> Result<Option<Saved>, Refusal> {
    let WriteQueue { group, id, claim, serial, saved } = request;
    change(frontend, &group, QueueChange::Write { id, claim, serial, saved }).await
}

pub(crate) async fn led(
    frontend: &Frontend,
    id: TopicPartition,
) -> Result<Arc<Partition>, Refusal> {
    let topic = frontend.broker.topic_by_id(id.topic).ok_or_else(Refusal::unknown_topic_id)?;
    frontend.broker.leased(&topic, id.partition.0).await.map_err(|why| Refusal::from(&why))
}

async fn append(frontend: &Arc<Frontend>, request: AppendLetters) -> Result<(), Refusal> {
    let bytes = request.batch.as_slice();
    let header = batch::check(bytes).map_err(|why| Refusal::invalid(why.to_string()))?;
    let partition = led(frontend, request.id).await?;
    partition.open_segment().room().await;
    let batch = Prepared { header, bytes: bytes.into(), stamped: false };
    partition
        .append(batch, Acks::All, frontend.broker.clock.uptime())
        .outcome()
        .await
        .map(drop)
        .map_err(unknown)
}

async fn describe(
    frontend: &Arc<Frontend>,
    request: DescribeQueues,
) -> Result<Vec<Outcome<Seen>>, Refusal> {
    let each = request.queues.iter().map(|queue| look(frontend, &request.group, queue));
    Ok(join_all(each).await.into_iter().map(packed).collect())
}

async fn look(frontend: &Arc<Frontend>, group: &Arc<str>, look: &Look) -> Result<Seen, Refusal> {
    let partition = led(frontend, look.id).await?;
    let marks = partition.marks();
    let mut seen =
        Seen { log: marks.log_start..marks.high_watermark, unfinished: None, unwritten: None };
    let live = if look.owes_letters {
        Some(task::open(frontend, group, partition)?)
    } else {
        frontend.shares.find(group, look.id)
    };
    let Some(live) = live else { return Ok(seen) };
    if live.progress.borrow().claim == look.claim {
        seen.unfinished = live.with(|queue, now| tools::unfinished(queue, now));
        seen.unwritten = live.progress.borrow().unwritten.clone();
    } else {
        // If it was reset, this write ends it.
        live.with(|queue, _| queue.touch());
    }
    Ok(seen)
}

async fn redeliver(frontend: &Arc<Frontend>, request: RedeliverRecords) -> Result<(), Refusal> {
    let RedeliverRecords { group, id, offsets, revives } = request;
    let live = task::open(frontend, &group, led(frontend, id).await?)?;
    live.saves(0).await;
    let serial =
        live.with(|queue, now| queue.redeliver(&offsets, revives, now).map(|()| queue.serial()));
    match serial.transpose()? {
        Some(serial) if live.saves(serial).await => Ok(()),
        _ => Err(unknown("the leader has changed or the group was reset meanwhile")),
    }
}
