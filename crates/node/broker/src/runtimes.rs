//! The three runtimes of a node, each with its own threads, sockets and timers.
//!
//! Raft, heartbeats and the controller never wait behind the requests of clients, and neither do the
//! questions of operators. Those two are apart, because one question can take long.

use tokio::{runtime::Handle, task::JoinSet};
use walrus_raft::Lane;

use crate::tasks::whole;

#[derive(Debug, Clone)]
pub struct Runtimes {
    /// For Raft, heartbeats and the controller. Work that grows with the partitions must not run here.
    pub control: Handle,
    /// For the admin port, and for its questions to other nodes.
    pub operator: Handle,
    /// For clients, replication and background work.
    pub data: Handle,
}

impl Runtimes {
    /// The current runtime does all jobs. This is for tools and tests, which have no clients.
    pub(crate) fn shared() -> Self {
        Self { control: Handle::current(), operator: Handle::current(), data: Handle::current() }
    }

    /// The runtime of the connections on this lane.
    pub(crate) const fn of(&self, lane: Lane) -> &Handle {
        match lane {
            Lane::Control => &self.control,
            Lane::Operator => &self.operator,
            Lane::Bulk | Lane::Append | Lane::Copy | Lane::Request => &self.data,
        }
    }
}

/// Runs `work` on another runtime, where the tasks that it starts stay too. Dropping the result
/// aborts it.
pub async fn run_on<T: Send + 'static>(
    runtime: &Handle,
    work: impl Future<Output = T> + Send + 'static,
) -> T {
    let mut task = JoinSet::new();
    task.spawn_on(work, runtime);
    match task.join_next().await {
        // The runtime shuts down, and this task with it.
        Some(Err(why)) if why.is_cancelled() => std::future::pending().await,
        joined => whole(joined.expect("the set has a task")),
    }
}
