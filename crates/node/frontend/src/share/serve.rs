//! Carries out the messages of `peers.rs`.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::{BoxFuture, join_all};
use serde::Serialize;
use tokio::time::timeout;
use walrus_broker::partition::{Acks, Partition, Prepared};
use walrus_groups::{Answer, QueueChange};
use walrus_queues::Saved;
use walrus_types::{Epoch, Offset, TopicPartition, batch};

use super::{
    peers::{ANSWER_MAX, Look, Message, Seen, packed, unknown},
    task, tools,
};
use crate::{
    Frontend, Refusal,
    api::groups::{convert::unexpected, coordinator},
};

pub fn answer<'a>(frontend: &'a Arc<Frontend>, request: &'a [u8]) -> BoxFuture<'a, Bytes> {
    Box::pin(async move {
        match postcard::from_bytes(request) {
            Ok(Message::Claim { group, id, epoch, first }) => {
                reply(claim(frontend, &group, id, epoch, first)).await
            }
            Ok(Message::Write { group, id, claim, serial, saved }) => {
                reply(change(frontend, &group, QueueChange::Write { id, claim, serial, saved }))
                    .await
            }
            Ok(Message::Letters(id, batch)) => reply(append(frontend, id, &batch)).await,
            Ok(Message::Look(group, all)) => {
                let each = all.iter().map(|it| async { packed(look(frontend, &group, it).await) });
                reply(async { Ok(join_all(each).await) }).await
            }
            Ok(Message::Redeliver { group, id, offsets, revives }) => {
                reply(redeliver(frontend, &group, id, &offsets, revives)).await
            }
            Err(why) => reply(async { Err::<(), _>(Refusal::invalid(why.to_string())) }).await,
        }
    })
}

async fn reply<T: Serialize>(work: impl Future<Output = Result<T, Refusal>>) -> Bytes {
    let late = |_elapsed| Err(unknown("the request timed out, and may still take effect"));
    postcard::to_stdvec(&packed(timeout(ANSWER_MAX, work).await.unwrap_or_else(late)))
        .expect("plain data")
        .into()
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
    frontend: &Frontend,
    group: &str,
    id: TopicPartition,
    epoch: Epoch,
    first: Option<Saved>,
) -> Result<Option<(u64, Saved)>, Refusal> {
    let topic = frontend
        .broker
        .topic_by_id(id.topic)
        .ok_or_else(Refusal::unknown_topic_id)?
        .topic
        .name
        .to_string();
    let number = rand::random();
    let claim = QueueChange::Claim { id, topic, number, epoch, first };
    Ok(change(frontend, group, claim).await?.map(|saved| (number, saved)))
}

pub(crate) async fn led(
    frontend: &Frontend,
    id: TopicPartition,
) -> Result<Arc<Partition>, Refusal> {
    let topic = frontend.broker.topic_by_id(id.topic).ok_or_else(Refusal::unknown_topic_id)?;
    frontend.broker.leased(&topic, id.partition.0).await.map_err(|why| Refusal::from(&why))
}

async fn append(frontend: &Frontend, id: TopicPartition, bytes: &[u8]) -> Result<(), Refusal> {
    let header = batch::check(bytes).map_err(|why| Refusal::invalid(why.to_string()))?;
    let partition = led(frontend, id).await?;
    partition.open_segment().room().await;
    let batch = Prepared { header, bytes: bytes.into(), stamped: false };
    partition
        .append(batch, Acks::All, frontend.broker.clock.uptime())
        .outcome()
        .await
        .map(drop)
        .map_err(unknown)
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

async fn redeliver(
    frontend: &Arc<Frontend>,
    group: &Arc<str>,
    id: TopicPartition,
    offsets: &[Offset],
    revives: bool,
) -> Result<(), Refusal> {
    let live = task::open(frontend, group, led(frontend, id).await?)?;
    live.saves(0).await;
    let serial =
        live.with(|queue, now| queue.redeliver(offsets, revives, now).map(|()| queue.serial()));
    match serial.transpose()? {
        Some(serial) if live.saves(serial).await => Ok(()),
        _ => Err(unknown("the leader has changed or the group was reset meanwhile")),
    }
}
