//! The task of one queue: claims it, saves it, and expires its locks.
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
use walrus_queues::{Isolation, Now, Queue, Reset, Saved, State};
use walrus_types::hash::hash_64;
use walrus_wire::kafka_protocol::error::ResponseError;

use super::{
    letters,
    peers::{Claim, ClaimQueue, WriteQueue, ask_coordinator},
};
use crate::{
    Frontend, Refusal,
    api::list_offsets::offset_of,
    share::{LiveQueue, Opened},
};

/// The pause after a claim or a write has failed.
const RETRY_AFTER: Duration = Duration::from_millis(50);
/// Retention, new configs and the end of a pause are noticed after this time at the latest.
const TICK_MAX: Duration = Duration::from_millis(500);
/// A queue without work is dropped when no request has used it for this time.
const UNUSED_MAX: Duration = Duration::from_secs(60);
/// A queue that was never claimed is dropped when no request has used it for this time.
const UNCLAIMED_MAX: Duration = Duration::from_secs(5);
/// How long the last write may take when another node leads.
const LAST_WRITE_MAX: Duration = Duration::from_millis(250);
/// The timestamp with which ListOffsets asks for the end of the log.
const LATEST_TIMESTAMP: i64 = -1;
/// The timestamp with which ListOffsets asks for the start of the log.
const EARLIEST_TIMESTAMP: i64 = -2;

/// Returns the queue of a group, and starts its task if the queue is new.
pub(crate) fn open(
    frontend: &Arc<Frontend>,
    group: &Arc<str>,
    partition: Arc<Partition>,
) -> Result<Arc<LiveQueue>, Refusal> {
    let broker = &frontend.broker;
    let id = partition.id();
    // Clients retry in silence, so only the log and the health check show the failure.
    let opened = frontend.shares.open(broker, group, partition).inspect_err(|why| {
        broker.note_failure(id, attempt(group), &format_args!("group {group}: {}", why.message));
    });
    match opened? {
        Opened::Existing(live) => Ok(live),
        Opened::New(live) => {
            tokio::spawn(Box::pin(run(Arc::clone(frontend), Arc::clone(&live))));
            Ok(live)
        }
    }
}

/// The queue ends as soon as one of its jobs does.
async fn run(frontend: Arc<Frontend>, live: Arc<LiveQueue>) {
    tokio::select! {
        () = claim_and_save(&frontend, &live) => {}
        () = run_timers(&live) => {}
        () = letters::run(&frontend, &live) => {}
        () = frontend.broker.draining() => {}
    }
    frontend.shares.remove(&live);
}

/// Claims the queue, and then sends its changes to the coordinator until the claim is void.
async fn claim_and_save(frontend: &Arc<Frontend>, live: &LiveQueue) {
    let mut changed = live.changed.subscribe();
    let claim = loop {
        match claim_and_load(frontend, live).await {
            Ok(claim) => break claim,
            Err(why) => report_failure_and_pause(frontend, live, &why).await,
        }
    };
    report_success(frontend, live);

    let mut saved_serial = 0;
    loop {
        let next_write = live.with_queue(|queue, now| {
            (queue.serial() > saved_serial).then(|| write_request(live, claim, queue, now))
        });
        let Some(next_write) = next_write else { return };
        let Some(write) = next_write else {
            if changed.changed().await.is_err() {
                return;
            }
            continue;
        };
        let serial = write.serial;
        match ask_coordinator(frontend, &live.group, write).await {
            Ok(_) => {
                report_success(frontend, live);
                saved_serial = serial;
                live.set_saved(serial);
            }
            Err(why) if voids_claim(&why) => return,
            Err(why) => report_failure_and_pause(frontend, live, &why).await,
        }
    }
}

fn write_request(live: &LiveQueue, claim: u64, queue: &Queue, now: &Now<'_>) -> WriteQueue {
    WriteQueue {
        group: Arc::clone(&live.group),
        id: live.partition.id(),
        claim,
        serial: queue.serial(),
        saved: queue.save(now),
    }
}

/// Whether a later claim or a reset has replaced the claim, or the group is deleted.
const fn voids_claim(why: &Refusal) -> bool {
    matches!(why.code, ResponseError::FencedStateEpoch | ResponseError::GroupIdNotFound)
}

fn report_success(frontend: &Frontend, live: &LiveQueue) {
    live.set_save_failure(None);
    frontend.broker.note_success(live.partition.id(), attempt(&live.group));
}

/// Makes a failure known to clients, the log and the health checks, and waits before the retry.
async fn report_failure_and_pause(frontend: &Frontend, live: &LiveQueue, why: &Refusal) {
    live.set_save_failure(Some(why.clone()));
    // A client can name a group that does not exist, which is no fault of the cluster.
    if why.code != ResponseError::GroupIdNotFound {
        frontend.broker.note_failure(
            live.partition.id(),
            attempt(&live.group),
            &format_args!("group {}: {}", live.group, why.message),
        );
    }
    frontend.shares.retries.wait(RETRY_AFTER).await;
}

/// The key under which the broker counts the failures of a group's queue.
fn attempt(group: &str) -> Attempt {
    Attempt::Queue(hash_64(group.as_bytes()))
}

/// Gets the queue from the coordinator and loads it. Returns the number of the claim.
async fn claim_and_load(frontend: &Arc<Frontend>, live: &LiveQueue) -> Result<u64, Refusal> {
    let id = live.partition.id();
    // The start of a new queue may need a search in the bucket, which an existing queue must not
    // wait for. So the first request has no initial state.
    let mut initial = None;
    let Claim { number, mut saved } = loop {
        let epoch = live.partition.marks().epoch;
        let request = ClaimQueue { group: Arc::clone(&live.group), id, epoch, initial };
        match ask_coordinator(frontend, &live.group, request).await? {
            Some(claim) => break claim,
            None => initial = Some(initial_state(frontend, live).await?),
        }
    };
    // If the log was cut since the queue was saved, the offsets behind the cut have new records.
    if let Some(chain) = frontend.broker.metadata().partition(id)
        && let Some(lost_from) = chain.lost_from(saved.epoch)
    {
        saved.cut(lost_from);
    }
    live.load(number, &saved);
    Ok(number)
}

/// The state of a new queue, which starts where `share.auto.offset.reset` says.
async fn initial_state(frontend: &Arc<Frontend>, live: &LiveQueue) -> Result<Saved, Refusal> {
    let broker = &frontend.broker;
    let id = live.partition.id();
    let topic = broker.topic_by_id(id.topic).ok_or_else(Refusal::unknown_topic_id)?;
    let rules = broker.settings.group(&live.group).queues;
    let now = broker.clock.now();
    let marks = live.partition.marks();
    let timestamp = match rules.reset {
        Reset::Latest => LATEST_TIMESTAMP,
        Reset::Earliest => EARLIEST_TIMESTAMP,
        Reset::Before { ms, .. } => now.0.saturating_sub_unsigned(ms).max(0),
    };
    let reads_committed = rules.isolation == Isolation::Committed;
    let isolation_level = i8::from(reads_committed);
    let found = offset_of(frontend, &topic, id.partition.0, timestamp, isolation_level).await?;
    // If all records are older than the timestamp, the queue starts at the end of the log.
    let visible = if reads_committed { marks.stable_only() } else { marks };
    let start = found.unwrap_or(visible.high_watermark);
    Ok(Saved::starting(start, marks.epoch, now))
}

/// Expires locks, and wakes waiting fetches for new records. Returns when the leadership ends or
/// nobody needs the queue.
async fn run_timers(live: &LiveQueue) {
    let mut changed = live.changed.subscribe();
    let log_grew = Arc::new(Notify::new());
    let mut is_watching_log = false;
    while !live.partition.is_closed() {
        let is_leading = live.check_leadership().is_ok();
        // This is read before the tick, so that the watch below misses no record that the tick
        // has not seen.
        let high_watermark = live.partition.marks().high_watermark;
        let tick = live.with_queue(|queue, now| {
            // Without the lease members cannot acknowledge, so their locks must not expire.
            let pause = if is_leading { expire_locks(queue, now) } else { TICK_MAX };
            Tick { pause, has_work: has_work(queue) }
        });
        if is_abandoned(live, tick) {
            break;
        }
        if !is_watching_log && live.waiting_fetches() > 0 {
            is_watching_log = true;
            if !live.partition.watch(high_watermark, &log_grew) {
                log_grew.notify_one();
            }
        }
        tokio::select! {
            _ = changed.changed() => {}
            () = log_grew.notified() => is_watching_log = false,
            () = sleep(tick.map_or(TICK_MAX, |tick| tick.pause)) => {}
        }
    }
    wait_for_last_write(live).await;
}

/// What one round of [`run_timers`] has found in a loaded queue.
#[derive(Clone, Copy)]
struct Tick {
    /// The time until the next round, unless something happens before.
    pause: Duration,
    has_work: bool,
}

/// Returns the time until the queue needs its next tick.
fn expire_locks(queue: &mut Queue, now: &Now<'_>) -> Duration {
    queue.tick(now);
    let Some(deadline) = queue.deadline(now) else { return TICK_MAX };
    Duration::from_millis(deadline.since(now.uptime)).min(TICK_MAX)
}

/// Whether members hold records, or records wait for their dead letters.
fn has_work(queue: &Queue) -> bool {
    queue.runs().iter().any(|run| !matches!(run.state, State::Available { .. }))
}

/// Whether nobody needs the queue. `tick` is `None` if the queue is not loaded.
fn is_abandoned(live: &LiveQueue, tick: Option<Tick>) -> bool {
    match tick {
        Some(tick) => !tick.has_work && live.unused_for() > UNUSED_MAX,
        None => live.unused_for() > UNCLAIMED_MAX,
    }
}

async fn wait_for_last_write(live: &LiveQueue) {
    let Some(serial) = live.with_queue(|queue, _| queue.serial()) else { return };
    // After a timeout, requests that wait for this write learn that their outcome is unknown.
    let _is_saved = timeout(LAST_WRITE_MAX, live.wait_until_saved(serial)).await;
}
