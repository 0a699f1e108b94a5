//! Supervises Raft: takes a snapshot when the WAL ring fills up, and reports the current leader and
//! a fatal error.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use openraft::{
    Raft, ServerState, async_runtime::WatchReceiver as _, errors::Fatal, metrics::RaftServerMetrics,
};
use tokio::{sync::watch, task::JoinHandle, time::sleep};

use crate::{
    log::{LogStore, Pressure},
    machine::Machine,
    types::{RaftId, TypeConfig},
};

/// The leader of the metadata quorum, as far as this node knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LeaderAndTerm {
    pub term: u64,
    /// `None` if this node knows no leader.
    pub leader: Option<RaftId>,
    /// Whether this node is the leader.
    pub is_self: bool,
}

impl LeaderAndTerm {
    fn of(metrics: &RaftServerMetrics<TypeConfig>) -> Self {
        let leads = metrics.current_leader == Some(metrics.id);
        Self {
            term: metrics.vote.leader_id.term,
            leader: metrics.current_leader,
            is_self: leads && metrics.state == ServerState::Leader,
        }
    }
}

/// Interval at which the ring is checked while it needs a snapshot.
const PRESSURE_POLL: Duration = Duration::from_millis(5);

/// A requested snapshot that did not free the ring in this time is requested again: one that was
/// already running may have come first.
const SNAPSHOT_RETRY: Duration = Duration::from_millis(100);

/// What [`supervise`] reports.
#[derive(Debug, Clone)]
pub(crate) struct Signals {
    /// The reason why Raft has stopped, once it has.
    pub(crate) fatal: watch::Receiver<Option<Arc<str>>>,
    pub(crate) leadership: watch::Receiver<LeaderAndTerm>,
}

/// Starts the supervising task.
pub(crate) fn supervise(
    raft: Raft<TypeConfig, Machine>,
    log: LogStore,
) -> (JoinHandle<()>, Signals) {
    let (tell, fatal) = watch::channel(None);
    let (tell_leadership, leadership) = watch::channel(LeaderAndTerm::default());
    let watcher = tokio::spawn(async move {
        let mut metrics = raft.server_metrics();
        let mut pressure = log.pressure();
        let mut asked: Option<Instant> = None;
        loop {
            let leads = LeaderAndTerm::of(&metrics.borrow_watched());
            tell_leadership.send_if_modified(|told| std::mem::replace(told, leads) != leads);
            // The WAL releases the ring asynchronously, on its own thread.
            log.gauge();
            let pressed = *pressure.borrow_and_update() != Pressure::Room;
            asked = asked.filter(|asked| pressed && asked.elapsed() < SNAPSHOT_RETRY);
            if pressed && asked.is_none() {
                if let Err(fatal) = raft.trigger().snapshot().await {
                    tell.send_replace(Some(why(&fatal, &log)));
                    return;
                }
                asked = Some(Instant::now());
            }
            tokio::select! {
                changed = pressure.changed() => if changed.is_err() { return },
                () = sleep(PRESSURE_POLL), if pressed => {}
                changed = metrics.changed() => {
                    let running = raft.metrics().borrow_watched().running_state.clone();
                    let dead = match (changed, running) {
                        (_, Err(fatal)) => fatal,
                        (Err(_), Ok(())) => Fatal::Stopped,
                        (Ok(()), Ok(())) => continue,
                    };
                    tell.send_replace(Some(why(&dead, &log)));
                    return;
                }
            }
        }
    });
    (watcher, Signals { fatal, leadership })
}

fn why(fatal: &Fatal<TypeConfig>, log: &LogStore) -> Arc<str> {
    match log.failed() {
        Some(failed) => format!("{fatal}: {failed}").into(),
        None => fatal.to_string().into(),
    }
}
