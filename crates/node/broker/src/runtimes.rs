//! The two runtimes of a node.
//!
//! Raft, heartbeats and the controller have a thread of their own, with their own sockets and
//! timers. So they never wait behind the requests of clients. All that touches partitions stays on
//! the other runtime, because its work grows with the load.

use tokio::{runtime::Handle, task::JoinSet};
use walrus_raft::Lane;

use crate::tasks::whole;

#[derive(Debug, Clone)]
pub struct Runtimes {
    pub control: Handle,
    /// For clients, replication and operators.
    pub data: Handle,
}

impl Runtimes {
    /// The current runtime does both jobs. This is for tools and tests, which have no clients.
    pub(crate) fn shared() -> Self {
        Self { control: Handle::current(), data: Handle::current() }
    }

    /// The runtime of the connections on this lane.
    pub(crate) const fn of(&self, lane: Lane) -> &Handle {
        match lane {
            Lane::Control => &self.control,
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
