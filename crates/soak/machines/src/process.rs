//! A process: the threads that are paused and killed together.

use std::{
    cell::RefCell,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
    thread,
};

use parking_lot::Mutex;
use tokio::sync::watch;
use walrus_types::chance::Chance;

use crate::{
    Machine, World,
    cpu::time_of,
    schedule::{ProcessId, ProcessState, Schedule},
    threads::Thread,
};

/// The stack of the main thread of a Linux process.
const STACK_BYTES: usize = 8 << 20;

thread_local! {
    /// The process of the next thread that this one starts, if that is not its own.
    static STARTING: RefCell<Option<Process>> = const { RefCell::new(None) };
}

/// A simulated process. Clones share it.
#[derive(Debug, Clone)]
pub struct Process(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    id: ProcessId,
    machine: Machine,
    random: Mutex<Chance>,
    stop_signals: watch::Sender<u64>,
    exit_status: watch::Sender<Option<i32>>,
}

impl Process {
    /// The exit status of a killed process, as a shell shows it.
    pub const KILLED: i32 = 137;
    /// The same after SIGTERM.
    const TERMINATED: i32 = 143;
    /// The exit status of a Rust program whose `main` has panicked.
    const PANICKED: i32 = 101;

    pub(crate) fn new(machine: Machine) -> Self {
        let world = machine.world();
        Self(Arc::new(Inner {
            id: world.threads.plan(Schedule::add_process),
            machine,
            random: Mutex::new(world.new_random()),
            stop_signals: watch::Sender::new(0),
            exit_status: watch::Sender::new(None),
        }))
    }

    /// The process of the calling thread, if that belongs to a simulation.
    pub fn current() -> Option<&'static Self> {
        Thread::current().map(|thread| &thread.process)
    }

    pub fn machine(&self) -> &Machine {
        &self.0.machine
    }

    pub(crate) fn id(&self) -> ProcessId {
        self.0.id
    }

    pub(crate) fn world(&self) -> &'static World {
        self.0.machine.world()
    }

    /// Starts the main thread.
    pub(crate) fn run(&self, main: impl FnOnce() -> i32 + Send + 'static) {
        let process = self.clone();
        STARTING.set(Some(self.clone()));
        let builder = thread::Builder::new().name("main".to_owned()).stack_size(STACK_BYTES);
        let run =
            move || process.exit(catch_unwind(AssertUnwindSafe(main)).unwrap_or(Self::PANICKED));
        builder.spawn(run).expect("the simulation can start threads");
    }

    /// Adds the thread that a thread of this process starts.
    pub(crate) fn add_thread(&self) -> &'static Thread {
        let owner = STARTING.take().unwrap_or_else(|| self.clone());
        self.world().threads.add(owner)
    }

    /// The work that it has done: its wake-ups and the bytes that it has sent, as `cpu.rs` counts them.
    pub fn work(&self) -> u64 {
        self.world().threads.plan(|schedule| schedule.cpu(self.id()).work())
    }

    /// Lets it do only so much work in each [`CPU_PERIOD`](crate::CPU_PERIOD).
    pub fn limit_work(&self, each_period: Option<u64>) {
        let now = self.world().now();
        self.world().threads.plan(|schedule| schedule.cpu(self.id()).limit(each_period, now));
    }

    pub(crate) fn quota_cores(&self) -> Option<f64> {
        self.world().threads.plan(|schedule| schedule.cpu(self.id()).quota_cores())
    }

    pub(crate) fn count_sent(&self, bytes: usize) {
        let work = u64::try_from(bytes).unwrap_or(u64::MAX);
        self.world().threads.plan(|schedule| schedule.cpu(self.id()).charge(work));
        if self.quota_cores().is_some()
            && let Some(thread) = Thread::current()
        {
            thread.sleep(time_of(work));
        }
    }

    /// As SIGKILL: no thread runs again, and the machine closes the sockets.
    pub fn kill(&self) {
        self.end(Self::KILLED);
    }

    /// As SIGSTOP. The machine still accepts connections and bytes for the process.
    pub fn pause(&self) {
        self.set_state(ProcessState::Paused);
    }

    /// As SIGCONT.
    pub fn resume(&self) {
        self.set_state(ProcessState::Running);
    }

    /// As SIGTERM, which ends a process that has not installed a handler yet.
    pub fn terminate(&self) {
        if self.0.stop_signals.receiver_count() == 0 {
            return self.end(Self::TERMINATED);
        }
        self.0.stop_signals.send_modify(|signals| *signals += 1);
    }

    /// `None` until the process has ended.
    pub fn exit_status(&self) -> Option<i32> {
        *self.0.exit_status.borrow()
    }

    /// Waits until the process has ended, and returns its exit status.
    pub async fn ended(&self) -> i32 {
        let mut status = self.0.exit_status.subscribe();
        let ended = status.wait_for(Option::is_some).await.ok().and_then(|status| *status);
        ended.expect("the sender lives as long as the process is known")
    }

    /// Ends the process from one of its own threads.
    pub(crate) fn exit(&self, status: i32) -> ! {
        let thread = Thread::current().expect("a thread of the process calls this");
        self.end(status);
        thread.pass();
        unreachable!("a thread of a process that has ended gets no turn");
    }

    fn end(&self, status: i32) {
        if self.exit_status().is_some() {
            return;
        }
        self.set_state(ProcessState::Ended);
        self.world().network.close_all(self.id());
        self.machine().forget(self.id());
        self.0.exit_status.send_replace(Some(status));
    }

    fn set_state(&self, state: ProcessState) {
        self.world().threads.plan(|schedule| schedule.set_state(self.id(), state));
    }

    pub(crate) fn stop_signals(&self) -> watch::Receiver<u64> {
        self.0.stop_signals.subscribe()
    }

    pub(crate) fn random_bytes(&self, bytes: usize) -> Vec<u8> {
        let mut random = self.0.random.lock();
        std::iter::repeat_with(|| random.draw().to_le_bytes()).flatten().take(bytes).collect()
    }
}
