//! The long-lived tasks of a broker. They run in [`Tasks`], so that none outlives the broker and no
//! panic goes unnoticed.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{
    runtime::Handle,
    sync::watch,
    task::{AbortHandle, JoinError},
};

/// An aborted task ends at its next await, which all of them reach soon.
const BROKEN_OFF_MAX: Duration = Duration::from_secs(2);

/// Clones share the tasks.
#[derive(Debug, Clone)]
pub struct Tasks(Arc<Scope>);

#[derive(Debug)]
struct Scope {
    next: AtomicU64,
    running: Mutex<BTreeMap<u64, Running>>,
    /// Whether a stop has aborted the tasks. It is read and written under the lock of `running`.
    is_aborted: AtomicBool,
    /// Running tasks; [`Tasks::stop`] waits for zero.
    count: watch::Sender<usize>,
    stopping: watch::Sender<bool>,
    panicked: watch::Sender<Option<&'static str>>,
}

#[derive(Debug)]
struct Running {
    name: &'static str,
    /// `None` until the task has started.
    abort: Option<AbortHandle>,
}

impl Default for Tasks {
    fn default() -> Self {
        Self(Arc::new(Scope {
            next: AtomicU64::new(0),
            running: Mutex::default(),
            is_aborted: AtomicBool::new(false),
            count: watch::Sender::new(0),
            stopping: watch::Sender::new(false),
            panicked: watch::Sender::new(None),
        }))
    }
}

impl Tasks {
    /// Starts a task, which must end soon after [`Stopping::requested`]. [`Tasks::panicked`]
    /// reports a panic.
    pub fn spawn(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        self.spawn_on(&Handle::current(), name, task);
    }

    /// As [`Tasks::spawn`], on this runtime.
    pub fn spawn_on(
        &self,
        runtime: &Handle,
        name: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        let id = self.0.next.fetch_add(1, Relaxed);
        self.0.running.lock().insert(id, Running { name, abort: None });
        self.0.count.send_modify(|count| *count += 1);
        // Created before the task runs and dropped with it, even on a panic.
        let entry = Entry { tasks: self.clone(), id, name };
        let handle = runtime.spawn(async move {
            let _entry = entry;
            task.await;
        });
        let mut running = self.0.running.lock();
        if self.0.is_aborted.load(Relaxed) {
            // A listener can accept a connection while it is being aborted. That connection would
            // outlive a restart within the process, and be served by the node that has stopped.
            drop(running);
            handle.abort();
        } else if let Some(unfinished) = running.get_mut(&id) {
            unfinished.abort = Some(handle.abort_handle());
        }
    }

    /// Signals a task that it should end.
    pub fn stopping(&self) -> Stopping {
        Stopping(self.0.stopping.subscribe())
    }

    /// Waits until a task panics and returns its name.
    pub async fn panicked(&self) -> &'static str {
        let mut changes = self.0.panicked.subscribe();
        let name = changes.wait_for(Option::is_some).await;
        name.ok().and_then(|name| *name).expect("the sender lives in self")
    }

    /// Asks all tasks to end and waits up to `within`. Aborts the others and returns their names.
    /// Ports and files of aborted tasks are free by then, unless a task blocks its thread.
    pub async fn stop(&self, within: Duration) -> Vec<&'static str> {
        self.0.stopping.send_replace(true);
        let mut count = self.0.count.subscribe();
        let mut all_gone = async |within: Duration| {
            tokio::time::timeout(within, count.wait_for(|count| *count == 0)).await.is_ok()
        };
        if all_gone(within).await {
            return Vec::new();
        }
        let late = {
            let mut running = self.0.running.lock();
            self.0.is_aborted.store(true, Relaxed);
            std::mem::take(&mut *running)
        };
        for running in late.values() {
            if let Some(abort) = &running.abort {
                abort.abort();
            }
        }
        if !all_gone(BROKEN_OFF_MAX).await {
            tracing::warn!("an aborted task is still running");
        }
        late.values().map(|running| running.name).collect()
    }
}

/// Registers a running task; the drop removes it.
struct Entry {
    tasks: Tasks,
    id: u64,
    name: &'static str,
}

impl Drop for Entry {
    fn drop(&mut self) {
        let scope = &self.tasks.0;
        if std::thread::panicking() {
            scope.panicked.send_replace(Some(self.name));
        }
        scope.running.lock().remove(&self.id);
        scope.count.send_modify(|count| *count -= 1);
    }
}

#[derive(Debug, Clone)]
pub struct Stopping(watch::Receiver<bool>);

impl Stopping {
    /// Waits until the task should end. Cancel safe.
    pub async fn requested(&mut self) {
        // An error means that all tasks are gone, which is also a reason to end.
        drop(self.0.wait_for(|stopping| *stopping).await);
    }

    pub fn is_requested(&self) -> bool {
        *self.0.borrow()
    }
}

/// The result of a task; a panic continues here.
pub(crate) fn whole<T>(joined: Result<T, JoinError>) -> T {
    match joined {
        Ok(brought) => brought,
        Err(why) => match why.try_into_panic() {
            Ok(panic) => std::panic::resume_unwind(panic),
            // Tasks are aborted only when the set is dropped, and then nobody joins them.
            Err(why) => unreachable!("a task that nobody breaks off was: {why}"),
        },
    }
}

#[cfg(test)]
mod tests {
    use walrus_host::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_stop_waits_for_tasks_that_end_and_names_those_that_do_not() {
        let tasks = Tasks::default();
        for name in ["a", "b"] {
            let mut stopping = tasks.stopping();
            tasks.spawn(name, async move {
                stopping.requested().await;
                tokio::task::yield_now().await;
            });
        }
        tasks.spawn("at once", async {});
        assert_eq!(tasks.stop(Duration::from_secs(60)).await, Vec::<&str>::new());
        tasks.spawn("deaf", std::future::pending());
        assert_eq!(tasks.stop(Duration::ZERO).await, ["deaf"]);
        assert_eq!(tasks.stop(Duration::from_secs(60)).await, Vec::<&str>::new());
    }

    /// After a restart within the process, the broker opens the same ports at once.
    #[tokio::test]
    async fn what_a_task_held_that_is_broken_off_is_free_when_that_is_said() {
        let tasks = Tasks::default();
        let door = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let at = door.local_addr().unwrap();
        tasks.spawn("accepts", async move { while door.accept().await.is_ok() {} });
        tokio::task::yield_now().await;
        assert_eq!(tasks.stop(Duration::ZERO).await, ["accepts"]);
        drop(TcpListener::bind(at).await.unwrap());
    }

    #[tokio::test]
    async fn a_task_that_begins_while_the_others_are_aborted_ends_with_them() {
        struct SpawnsAtItsEnd(Tasks);
        impl Drop for SpawnsAtItsEnd {
            fn drop(&mut self) {
                self.0.spawn("connection", std::future::pending());
            }
        }
        let tasks = Tasks::default();
        let listener = SpawnsAtItsEnd(tasks.clone());
        tasks.spawn("listener", async move {
            let _listener = listener;
            std::future::pending::<()>().await;
        });
        tokio::task::yield_now().await;
        assert_eq!(tasks.stop(Duration::ZERO).await, ["listener"]);
        assert_eq!(*tasks.0.count.borrow(), 0);
    }

    #[tokio::test]
    async fn a_task_that_panics_is_heard_of_by_name() {
        let tasks = Tasks::default();
        tasks.spawn("fine", async {});
        tasks.spawn("broken", async { panic!("as the test wants it") });
        assert_eq!(tasks.panicked().await, "broken");
        assert_eq!(tasks.stop(Duration::from_secs(5)).await, Vec::<&str>::new());
    }
}
