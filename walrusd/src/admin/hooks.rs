//! Fault injection for tests, only with `--enable-test-hooks`.

use std::{
    future::pending,
    sync::{Arc, Weak},
    time::{Duration, Instant},
};

use axum::{
    Json, Router,
    extract::Path,
    http::StatusCode,
    routing::{get, post},
};
use walrus_admin_api::{
    ApiError, Code,
    fault::{ClockFaults, DiskFaults, NodeFaults},
};
use walrus_broker::{clock::WRONG, disk::DISK_FAULTS, partition::read::segment_id, tasks::Tasks};
use walrus_operator::Operator;
use walrus_storage::{
    disk::DiskFault,
    segment::{HeldFor, Purpose},
};
use walrus_types::{Epoch, PartitionIndex, TopicPartition};

use super::{
    Health,
    sources::Sources,
    v1::{Refused, Sent},
};

/// The parts of the node that tests can harm.
#[derive(Debug)]
pub struct Hooks {
    pub tasks: Tasks,
    /// `storage.disk-reserve-bytes`.
    pub disk_reserve_bytes: u64,
}

/// Routes that harm the node's tasks, health, store, disk and clock.
pub(super) fn router(sources: &Sources) -> impl FnOnce(Hooks) -> Router<Sources> {
    let health = sources.health.clone();
    let operator = Arc::clone(&sources.operator);
    move |Hooks { tasks, disk_reserve_bytes }| {
        let held = tasks.clone();
        let hold =
            async move |Path((topic, partition, epoch, ms)): Path<(String, i32, i32, u64)>| {
                let operator = operator.get().and_then(Weak::upgrade);
                let place = (topic.as_str(), partition, Epoch(epoch));
                match operator
                    .and_then(|operator| hold(&operator, &held, place, Duration::from_millis(ms)))
                {
                    Some(()) => StatusCode::ACCEPTED,
                    None => StatusCode::NOT_FOUND,
                }
            };
        let set_faults = async move |Sent(faults): Sent<NodeFaults>| -> Result<_, Refused> {
            faults.check().map_err(|why| ApiError::new(Code::BadRequest, why.to_string()))?;
            begin(faults, disk_reserve_bytes);
            Ok(Json(faults_now()))
        };
        harms(health, tasks)
            .route("/test/hold/{topic}/{partition}/{epoch}/{ms}", post(hold))
            .route("/test/fault", get(async || Json(faults_now())).post(set_faults))
    }
}

/// Replaces the faults of this node.
fn begin(faults: NodeFaults, disk_reserve_bytes: u64) {
    let NodeFaults { disk, clock, expires_ms } = faults;
    let lasts = Duration::from_millis(expires_ms);
    let fault = DiskFault {
        flush_delay: Duration::from_millis(disk.flush_delay_ms),
        fail_next_flush: disk.fail_next_flush,
        free_bytes_max: disk.full.then_some(disk_reserve_bytes / 2),
    };
    for (number, faults) in DISK_FAULTS.iter().enumerate() {
        let is_meant = disk.number.is_none_or(|meant| meant == number);
        faults.set(fault, Instant::now() + if is_meant { lasts } else { Duration::ZERO });
        faults.set_write_rate(disk.write_bytes_per_s.unwrap_or(0));
    }
    WRONG.set(clock.ahead_s.saturating_mul(1_000), lasts);
}

/// The active faults and their remaining time. `expires_ms` is 0 if there are none.
fn faults_now() -> NodeFaults {
    let mut faulty = (0..DISK_FAULTS.len()).filter(|number| DISK_FAULTS[*number].now().is_some());
    let number = faulty.next().filter(|_| faulty.next().is_none());
    let faults = &DISK_FAULTS[number.unwrap_or(0)];
    let (disk, left) = faults.now().unwrap_or_default();
    let write_bytes_per_s = Some(faults.write_rate()).filter(|rate| *rate > 0);
    let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let ahead_s = WRONG.ahead_ms() / 1_000;
    let has_none = disk == DiskFault::default() && ahead_s == 0 && write_bytes_per_s.is_none();
    NodeFaults {
        disk: DiskFaults {
            flush_delay_ms: ms(disk.flush_delay),
            full: disk.free_bytes_max.is_some(),
            write_bytes_per_s,
            number,
            fail_next_flush: disk.fail_next_flush,
        },
        clock: ClockFaults { ahead_s },
        expires_ms: if has_none { 0 } else { ms(left) },
    }
}

/// Holds a segment like a reader, so that tests can delay its deletion.
fn hold(
    operator: &Operator,
    tasks: &Tasks,
    (topic, partition, epoch): (&str, i32, Epoch),
    time: Duration,
) -> Option<()> {
    let topic = operator.broker.topic_by_name(topic)?.topic;
    let id = TopicPartition { topic: topic.id, partition: PartitionIndex(partition) };
    let chain = topic.partition(id.partition)?;
    let link = chain.chain().find(|link| link.key().epoch == epoch)?;
    let whose: HeldFor = Arc::new("a test");
    let held = operator.broker.store.segment_for(segment_id(id, link), Purpose::Read, Some(whose));
    tasks.spawn("test-hold", async move {
        tokio::time::sleep(time).await;
        drop(held);
    });
    Some(())
}

fn harms(health: Health, tasks: Tasks) -> Router<Sources> {
    tracing::warn!(
        "test hooks are enabled: any client of the admin port can inject faults into this node"
    );
    let deaf = tasks.clone();
    let fail = async move || {
        health.fail("a test asked for it");
        StatusCode::ACCEPTED
    };
    let panic = async move || {
        tasks.spawn("test-panic", async { panic!("a test asked for it") });
        StatusCode::ACCEPTED
    };
    let hang = async move || {
        deaf.spawn("test-hang", pending());
        StatusCode::ACCEPTED
    };
    Router::new()
        .route("/test/fail", post(fail))
        .route("/test/panic", post(panic))
        .route("/test/hang", post(hang))
}
