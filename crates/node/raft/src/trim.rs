//! Keeps the log as long as a share of the state.
//!
//! When the ring fills up, its entries move to a file. When the entries after the snapshot reach the
//! share, a snapshot is taken, so its cost for each entry does not grow with the state. As many
//! entries stay behind it, for members that were away or are still receiving the one before.

use std::{convert::Infallible, io, sync::Arc, time::Duration};

use openraft::{Raft, async_runtime::WatchReceiver as _};
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};
use walrus_metadata::{Feature, Metadata};

use crate::{
    log::{LogStore, PRESSURE_POLL, Pressure},
    machine::Machine,
    snapshots::Snapshots,
    types::TypeConfig,
};

/// The share is one of this many parts of the snapshot.
const PARTS: u64 = 8;
/// If the ring is not free after this time, it is tried again: its entries were not applied yet, or
/// an earlier snapshot was being written.
const RETRY: Duration = Duration::from_millis(100);
/// A ring that takes no proposals for this long is reported.
const WARN_AFTER: Duration = Duration::from_secs(10);

/// Runs until Raft stops or the disk fails.
pub(crate) async fn run(
    raft: Raft<TypeConfig, Machine>,
    log: LogStore,
    snapshots: Snapshots,
    views: watch::Receiver<Arc<Metadata>>,
) -> io::Result<Infallible> {
    let pressure = log.pressure();
    tokio::select! {
        biased;
        ended = trim(raft, log, snapshots, views) => ended,
        ended = warn_while_full(pressure) => ended,
    }
}

/// Runs beside [`trim`], which waits for its markers if the ring is full.
async fn warn_while_full(mut pressure: watch::Receiver<Pressure>) -> io::Result<Infallible> {
    let has_room = |pressure: &Pressure| *pressure != Pressure::Stop;
    loop {
        pressure.wait_for(|pressure| !has_room(pressure)).await.map_err(io::Error::other)?;
        if timeout(WARN_AFTER, pressure.wait_for(has_room)).await.is_ok() {
            continue;
        }
        tracing::warn!(
            "the metadata log has been full for {WARN_AFTER:?}; check this node's disk, and that \
             a majority of the metadata quorum is reachable. If the term keeps rising, elections \
             are using up the rest of the log, and a restart does not free it: see \"A full \
             metadata log\" in docs/operate.md"
        );
        pressure.wait_for(has_room).await.map_err(io::Error::other)?;
    }
}

async fn trim(
    raft: Raft<TypeConfig, Machine>,
    log: LogStore,
    snapshots: Snapshots,
    views: watch::Receiver<Arc<Metadata>>,
) -> io::Result<Infallible> {
    let mut metrics = raft.data_metrics();
    let mut pressure = log.pressure();
    let mut purged_for = None;
    let mut tried = None::<Instant>;
    loop {
        if views.borrow().features().allows(Feature::LogRewrite) {
            log.allow_rewrites();
        }
        let snapshot = metrics.borrow_watched().snapshot.map(|last| last.index);
        let has_files = views.borrow().features().allows(Feature::LogFiles);
        // Without files only a snapshot frees the ring, and only if no entry stays.
        let share = if has_files { snapshots.newest_bytes() / PARTS } else { 0 };
        if std::mem::replace(&mut purged_for, snapshot) != snapshot
            && let Some(to) = snapshot.and_then(|last| log.index_before(last, share))
        {
            raft.trigger().purge_log(to).await.map_err(io::Error::other)?;
        }
        // The WAL releases the ring asynchronously, on its own thread.
        log.gauge();
        let is_pressed = *pressure.borrow_and_update() != Pressure::Room;
        tried = tried.filter(|at| is_pressed && at.elapsed() < RETRY);
        if is_pressed && tried.is_none() {
            let applied = views.borrow().applied();
            if log.index_before(applied, share) > snapshot {
                raft.trigger().snapshot().await.map_err(io::Error::other)?;
            }
            log.free_if_without_entries().await?;
            log.rewrite_uncommitted().await?;
            if has_files {
                log.move_to_file(applied).await?;
            }
            tried = Some(Instant::now());
        }
        tokio::select! {
            changed = pressure.changed() => changed.map_err(io::Error::other)?,
            changed = metrics.changed() => changed.map_err(|_closed| io::Error::other("Raft has stopped"))?,
            () = sleep(PRESSURE_POLL), if is_pressed => {}
        }
    }
}
