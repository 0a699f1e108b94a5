//! The task of one queue: claims it, saves it, and ends its locks.
//!
//! One write is under way at a time, and has all changes since the last one. It is an ordinary append
//! at the coordinator, so it shares the flush with producers. After a failure it is repeated, and
//! nothing is rolled back.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::Notify,
    time::{sleep, timeout},
};
use walrus_broker::partition::{Attempt, Partition};
use walrus_queues::{Isolation, Queue, Reset, Saved, State};
use walrus_types::hash::hash_64;
use walrus_wire::kafka_protocol::error::ResponseError;

use super::{
    letters,
    peers::{ClaimQueue, WriteQueue, ask_coordinator},
};
use crate::{Frontend, Refusal, api::list_offsets::offset_of, share::Live};

const RETRY_AFTER: Duration = Duration::from_millis(50);
/// Retention, new configs and the end of a pause are noticed after this time at the latest.
const TICK_MAX: Duration = Duration::from_millis(500);
/// A queue without work is dropped after this time, and one that was never claimed much sooner.
const UNUSED_MAX: Duration = Duration::from_secs(60);
const UNCLAIMED_MAX: Duration = Duration::from_secs(5);
/// How long the last write may take when another node leads.
const LAST_WRITE_MAX: Duration = Duration::from_millis(250);

pub(crate) fn open(
    frontend: &Arc<Frontend>,
    group: &Arc<str>,
    partition: Arc<Partition>,
) -> Result<Arc<Live>, Refusal> {
    let (live, is_new) = frontend.shares.open(&frontend.broker, group, partition)?;
    if is_new {
        tokio::spawn(Box::pin(run(Arc::clone(frontend), Arc::clone(&live))));
    }
    Ok(live)
}

async fn run(frontend: Arc<Frontend>, live: Arc<Live>) {
    tokio::select! {
        _ = save(&frontend, &live) => {}
        () = keep_time(&live) => {}
        () = letters::write(&frontend, &live) => {}
        () = frontend.broker.draining() => {}
    }
    frontend.shares.remove(&live);
}

/// Ends when the claim is void.
async fn save(frontend: &Arc<Frontend>, live: &Live) -> Option<()> {
    let mut changed = live.changed.subscribe();
    let id = live.partition.id();
    let mut stored = 0;
    let claim = loop {
        if let Some(claim) = reported(frontend, live, claim(frontend, live).await).await {
            break claim;
        }
    };
    loop {
        let next =
            live.with(|it, now| (it.serial() > stored).then(|| (it.serial(), it.save(now))))?;
        let Some((serial, saved)) = next else {
            changed.changed().await.ok()?;
            continue;
        };
        let write = WriteQueue { group: Arc::clone(&live.group), id, claim, serial, saved };
        let done = ask_coordinator(frontend, &live.group, write).await;
        if let Err(Refusal {
            code: ResponseError::FencedStateEpoch | ResponseError::GroupIdNotFound,
            ..
        }) = done
        {
            return None;
        }
        if reported(frontend, live, done).await.is_some() {
            stored = serial;
            live.progress.send_modify(|it| it.saved = Some(serial));
        }
    }
}

/// Lets clients, the log and health learn of a failure, and pauses after it.
async fn reported<T>(frontend: &Frontend, live: &Live, done: Result<T, Refusal>) -> Option<T> {
    let id = live.partition.id();
    let attempt = Attempt::Queue(hash_64(live.group.as_bytes()));
    live.progress.send_if_modified(|it| {
        it.unsaved = done.as_ref().err().cloned();
        false
    });
    let Err(why) = done else {
        frontend.broker.note_success(id, attempt);
        return done.ok();
    };
    if why.code != ResponseError::GroupIdNotFound {
        frontend.broker.note_failure(
            id,
            attempt,
            &format_args!("group {}: {}", live.group, why.message),
        );
    }
    sleep(RETRY_AFTER).await;
    None
}

async fn claim(frontend: &Arc<Frontend>, live: &Live) -> Result<u64, Refusal> {
    let broker = &frontend.broker;
    let id = live.partition.id();
    let mut first = None;
    let (claim, mut saved): (u64, Saved) = loop {
        let epoch = live.partition.marks().epoch;
        let request = ClaimQueue { group: Arc::clone(&live.group), id, epoch, first };
        match ask_coordinator(frontend, &live.group, request).await? {
            Some(claimed) => break claimed,
            None => first = Some(new_queue(frontend, live).await?),
        }
    };
    if let Some(lost) =
        broker.metadata().partition(id).and_then(|chain| chain.lost_from(saved.epoch))
    {
        saved.cut(lost);
    }
    live.load(claim, &saved);
    Ok(claim)
}

/// A start by time may need the bucket, which no existing queue must wait for.
async fn new_queue(frontend: &Arc<Frontend>, live: &Live) -> Result<Saved, Refusal> {
    let broker = &frontend.broker;
    let id = live.partition.id();
    let topic = broker.topic_by_id(id.topic).ok_or_else(Refusal::unknown_topic_id)?;
    let rules = broker.settings.group(&live.group).queues;
    let now = broker.clock.now();
    let marks = live.partition.marks();
    // The timestamps of ListOffsets.
    let timestamp = match rules.reset {
        Reset::Latest => -1,
        Reset::Earliest => -2,
        Reset::Before { ms, .. } => now.0.saturating_sub_unsigned(ms).max(0),
    };
    let is_committed = rules.isolation == Isolation::Committed;
    let start =
        offset_of(frontend, (&topic, id.partition.0), timestamp, is_committed.into()).await?;
    let end = if is_committed { marks.stable_only() } else { marks }.high_watermark;
    Ok(Saved::starting(start.unwrap_or(end), marks.epoch, now))
}

/// Ends with the leadership, or when nobody needs the queue.
async fn keep_time(live: &Live) {
    let mut changed = live.changed.subscribe();
    let news = Arc::new(Notify::new());
    let mut is_watching = false;
    while !live.partition.is_closed() {
        // Without the lease members cannot acknowledge, and their locks do not end.
        let leads = live.leads().is_ok();
        let end = live.partition.marks().high_watermark;
        let next = live.with(|queue, now| {
            let deadline = leads.then(|| {
                queue.tick(now);
                queue.deadline(now)
            });
            (
                deadline.flatten().map(|at| Duration::from_millis(at.since(now.uptime))),
                has_work(queue),
            )
        });
        if next.is_none_or(|(_, has_work)| !has_work)
            && live.unused_for() > next.map_or(UNCLAIMED_MAX, |_| UNUSED_MAX)
        {
            break;
        }
        if !is_watching && live.waiting() > 0 {
            is_watching = true;
            if !live.partition.watch(end, &news) {
                news.notify_one();
            }
        }
        tokio::select! {
            _ = changed.changed() => {}
            () = news.notified() => is_watching = false,
            () = sleep(next.and_then(|(wait, _)| wait).map_or(TICK_MAX, |it| it.min(TICK_MAX))) => {}
        }
    }
    if let Some(serial) = live.with(|queue, _| queue.serial()) {
        // Those who wait for it learn that the outcome is unknown.
        let _is_saved = timeout(LAST_WRITE_MAX, live.saves(serial)).await;
    }
}

fn has_work(queue: &Queue) -> bool {
    queue.runs().iter().any(|run| !matches!(run.state, State::Available { .. }))
}
