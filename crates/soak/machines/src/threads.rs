//! Lets one real thread run at a time, in the order that `schedule.rs` decides.
//!
//! Each thread waits on a real futex for its turn. These calls go through rustix, which does not use
//! the C library, so they do not come back through `c_library.rs`.

use std::{
    cell::Cell,
    sync::{
        Mutex, MutexGuard,
        atomic::{AtomicU32, AtomicU64, Ordering},
    },
    time::Duration,
};

use rustix::thread::futex;
use walrus_types::chance::Chance;

use crate::{
    process::Process,
    schedule::{Schedule, ThreadId},
    timeline::Timeline,
};

thread_local!(static CURRENT: Cell<Option<&'static Thread>> = const { Cell::new(None) });

/// The threads of a simulation.
#[derive(Debug)]
pub(crate) struct Threads {
    /// Only the thread that has the turn locks this, and never across a wait.
    state: Mutex<State>,
    timeline: &'static Timeline,
    switches: AtomicU64,
}

#[derive(Debug)]
struct State {
    schedule: Schedule,
    /// By their ids.
    all: Vec<&'static Thread>,
}

/// A simulated thread. It is never freed, because a killed one waits for ever.
#[derive(Debug)]
pub(crate) struct Thread {
    id: ThreadId,
    pub(crate) process: Process,
    has_turn: AtomicU32,
    /// Other threads wait for this as for a futex, to join the thread.
    has_ended: AtomicU32,
    /// Its `pthread_t`.
    handle: AtomicU64,
}

/// How the wait for a futex has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Waited {
    Woken,
    TimedOut,
}

impl Threads {
    pub(crate) const fn new(timeline: &'static Timeline, random: Chance) -> Self {
        let state = State { schedule: Schedule::new(random), all: Vec::new() };
        Self { state: Mutex::new(state), timeline, switches: AtomicU64::new(0) }
    }

    /// How often the turn has passed to another thread.
    pub(crate) fn switches(&self) -> u64 {
        self.switches.load(Ordering::Relaxed)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.try_lock().expect("only the thread that has the turn uses the schedule")
    }

    /// Changes the schedule. `change` must not wait.
    pub(crate) fn plan<T>(&self, change: impl FnOnce(&mut Schedule) -> T) -> T {
        change(&mut self.state().schedule)
    }

    /// Adds a thread that is not due yet.
    pub(crate) fn add(&self, process: Process) -> &'static Thread {
        let mut state = self.state();
        let thread = Box::leak(Box::new(Thread {
            id: state.schedule.add_thread(process.id()),
            process,
            has_turn: AtomicU32::new(0),
            has_ended: AtomicU32::new(0),
            handle: AtomicU64::new(0),
        }));
        state.all.push(thread);
        thread
    }

    /// The thread with this `pthread_t`. The C library reuses those, so it is the newest one.
    pub(crate) fn find(&self, handle: u64) -> Option<&'static Thread> {
        let state = self.state();
        state
            .all
            .iter()
            .rev()
            .find(|thread| thread.handle.load(Ordering::Relaxed) == handle)
            .copied()
    }

    /// Picks the next thread, and moves the clock.
    fn next(&self) -> &'static Thread {
        let mut state = self.state();
        let next = state.schedule.next().expect("every thread of the simulation waits for ever");
        self.timeline.advance_to(state.schedule.now());
        state.all[next.0]
    }
}

impl Thread {
    /// The calling thread, unless it is outside of a simulation.
    pub(crate) fn current() -> Option<&'static Self> {
        CURRENT.get()
    }

    /// Makes the calling thread this one, or with `None` an ordinary one.
    pub(crate) fn set_current(thread: Option<&'static Self>) {
        CURRENT.set(thread);
    }

    fn threads(&self) -> &Threads {
        &self.process.world().threads
    }

    /// Makes a new thread due. It is `handle` for the C library.
    pub(crate) fn started(&self, handle: u64) {
        self.handle.store(handle, Ordering::Relaxed);
        self.threads().plan(|schedule| schedule.run_soon(self.id));
    }

    /// Makes the thread due at this time, unless it is due sooner.
    pub(crate) fn run_by(&self, at: Duration) {
        self.threads().plan(|schedule| schedule.run_by(self.id, at));
    }

    pub(crate) fn await_turn(&self) {
        while self.has_turn.swap(0, Ordering::Acquire) == 0 {
            // The loop repeats a wait that a signal or an early turn has ended.
            let _ended = futex::wait(&self.has_turn, futex::Flags::PRIVATE, 0, None);
        }
    }

    fn give_turn(&self) {
        self.threads().switches.fetch_add(1, Ordering::Relaxed);
        self.has_turn.store(1, Ordering::Release);
        futex::wake(&self.has_turn, futex::Flags::PRIVATE, 1).expect("the futex exists");
    }

    /// Lets other threads run until this one is due again.
    pub(crate) fn pass(&self) {
        let next = self.threads().next();
        if next.id != self.id {
            next.give_turn();
            self.await_turn();
        }
    }

    pub(crate) fn sleep(&self, time: Duration) {
        self.run_by(self.threads().timeline.now().saturating_add(time));
        self.pass();
    }

    /// Waits for a futex, whose value the caller has just checked.
    pub(crate) fn wait(&self, futex: usize, until: Option<Duration>) -> Waited {
        self.threads().plan(|schedule| {
            schedule.wait(self.id, futex);
            if let Some(until) = until {
                schedule.run_by(self.id, until);
            }
        });
        self.pass();
        let was_waiting = self.threads().plan(|schedule| schedule.stop_waiting(self.id));
        if was_waiting { Waited::TimedOut } else { Waited::Woken }
    }

    /// Wakes threads that wait for a futex, and returns their number.
    pub(crate) fn wake(&self, futex: usize, threads_max: usize) -> usize {
        let woken = self.threads().plan(|schedule| schedule.wake(futex, threads_max));
        let machine = self.process.machine().address();
        if woken > 0
            && let Some(time) =
                self.threads().plan(|schedule| schedule.preemption(self.id, machine))
        {
            self.sleep(time);
        }
        woken
    }

    /// Waits until another thread has ended.
    pub(crate) fn join(&self, other: &Self) {
        while other.has_ended.load(Ordering::Relaxed) == 0 {
            self.wait(other.has_ended.as_ptr().addr(), None);
        }
    }

    /// Gives up the turn for good. The caller must not touch the simulation afterwards.
    pub(crate) fn end(&self) {
        Self::set_current(None);
        self.has_ended.store(1, Ordering::Relaxed);
        self.threads().plan(|schedule| schedule.wake(self.has_ended.as_ptr().addr(), usize::MAX));
        self.threads().next().give_turn();
    }
}
