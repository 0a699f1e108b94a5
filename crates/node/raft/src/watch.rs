//! Supervises Raft, and reports the current leader and a fatal error.

use std::{convert::Infallible, io, pin::pin, sync::Arc};

use openraft::{
    Raft, ServerState, async_runtime::WatchReceiver as _, errors::Fatal, metrics::RaftServerMetrics,
};
use tokio::{sync::watch, task::JoinHandle};

use crate::{
    log::LogStore,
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

/// What [`supervise`] reports.
#[derive(Debug, Clone)]
pub(crate) struct Signals {
    /// The reason why Raft has stopped, once it has.
    pub(crate) fatal: watch::Receiver<Option<Arc<str>>>,
    pub(crate) leadership: watch::Receiver<LeaderAndTerm>,
}

/// Starts the supervising task, which also runs `trims`.
pub(crate) fn supervise(
    raft: Raft<TypeConfig, Machine>,
    log: LogStore,
    trims: impl Future<Output = io::Result<Infallible>> + Send + 'static,
) -> (JoinHandle<()>, Signals) {
    let (tell, fatal) = watch::channel(None);
    let (tell_leadership, leadership) = watch::channel(LeaderAndTerm::default());
    let watcher = tokio::spawn(async move {
        let mut metrics = raft.server_metrics();
        let mut trims = pin!(trims);
        let why = loop {
            let leads = LeaderAndTerm::of(&metrics.borrow_watched());
            tell_leadership.send_if_modified(|told| std::mem::replace(told, leads) != leads);
            let ended = tokio::select! {
                Err(why) = &mut trims => Some(why.to_string()),
                changed = metrics.changed() => {
                    changed.err().map(|_| Fatal::<TypeConfig>::Stopped.to_string())
                }
            };
            let fatal = raft.metrics().borrow_watched().running_state.clone().err();
            if let Some(why) = fatal.map(|fatal| fatal.to_string()).or(ended) {
                break why;
            }
        };
        let cause = log.failed().map(|failed| format!(": {failed}")).unwrap_or_default();
        tell.send_replace(Some((why + &cause).into()));
    });
    (watcher, Signals { fatal, leadership })
}
