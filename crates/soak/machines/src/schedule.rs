//! Decides which thread runs next, and what time it is then. Pure.

use std::{
    collections::{BTreeMap, VecDeque},
    net::IpAddr,
    time::Duration,
};

use walrus_types::chance::Chance;

use crate::cpu::{Cpu, WAKE_UP_WORK};

/// A thread that is woken runs after a time in this range, in microseconds.
const WAKE_MICROS: (u64, u64) = (5, 60);
/// One in this many threads that wake another one loses its processor.
const PREEMPTED_ONE_IN: u64 = 40;
/// A starved thread stalls after one in this many of the wake-ups that it causes.
const STALLED_ONE_IN: u64 = 2;

/// Threads are numbered in the order of their starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ThreadId(pub(crate) usize);

/// Processes are numbered in the order of their starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ProcessId(pub(crate) usize);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProcessState {
    Running,
    Paused,
    Ended,
}

/// A place in the queue. Of two threads that are due at once, the one that was queued first runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Turn {
    at: Duration,
    number: u64,
}

#[derive(Debug)]
struct Thread {
    process: ProcessId,
    /// Its place among the threads of its process. The main thread has 0.
    position: usize,
    turn: Option<Turn>,
    /// The address of the futex that it waits for.
    futex: Option<usize>,
}

#[derive(Debug)]
struct Process {
    state: ProcessState,
    threads_started: usize,
    /// The threads that became due during a pause.
    overdue: Vec<ThreadId>,
    cpu: Cpu,
}

/// One thread of each process of a machine often loses its processor for long, while the others run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Starvation {
    pub(crate) machine: IpAddr,
    pub(crate) position: usize,
    pub(crate) stall_max: Duration,
    pub(crate) until: Duration,
}

#[derive(Debug)]
pub(crate) struct Schedule {
    random: Chance,
    now: Duration,
    turns: u64,
    queue: BTreeMap<Turn, ThreadId>,
    /// Addresses differ between runs, so nothing may depend on the order of these keys.
    futexes: BTreeMap<usize, VecDeque<ThreadId>>,
    threads: Vec<Thread>,
    processes: Vec<Process>,
    starvations: Vec<Starvation>,
}

impl Schedule {
    pub(crate) const fn new(random: Chance) -> Self {
        Self {
            random,
            now: Duration::ZERO,
            turns: 0,
            queue: BTreeMap::new(),
            futexes: BTreeMap::new(),
            threads: Vec::new(),
            processes: Vec::new(),
            starvations: Vec::new(),
        }
    }

    pub(crate) const fn now(&self) -> Duration {
        self.now
    }

    pub(crate) fn add_process(&mut self) -> ProcessId {
        self.processes.push(Process {
            state: ProcessState::Running,
            threads_started: 0,
            overdue: Vec::new(),
            cpu: Cpu::default(),
        });
        ProcessId(self.processes.len() - 1)
    }

    pub(crate) fn cpu(&mut self, id: ProcessId) -> &mut Cpu {
        &mut self.processes[id.0].cpu
    }

    /// The thread is not due yet.
    pub(crate) fn add_thread(&mut self, process: ProcessId) -> ThreadId {
        let position = self.processes[process.0].threads_started;
        self.processes[process.0].threads_started += 1;
        self.threads.push(Thread { process, position, turn: None, futex: None });
        ThreadId(self.threads.len() - 1)
    }

    /// Lets a thread run at this time, unless it is due sooner.
    pub(crate) fn run_by(&mut self, id: ThreadId, at: Duration) {
        let thread = &mut self.threads[id.0];
        if thread.turn.is_some_and(|turn| turn.at <= at) {
            return;
        }
        self.turns += 1;
        let turn = Turn { at: at.max(self.now), number: self.turns };
        if let Some(later) = thread.turn.replace(turn) {
            self.queue.remove(&later);
        }
        self.queue.insert(turn, id);
    }

    /// Lets a thread run as soon as a processor would take it.
    pub(crate) fn run_soon(&mut self, id: ThreadId) {
        let (least, most) = WAKE_MICROS;
        let latency = Duration::from_micros(self.random.between(least, most));
        self.run_by(id, self.now + latency);
    }

    /// Adds a thread to those that wait for a futex.
    pub(crate) fn wait(&mut self, id: ThreadId, futex: usize) {
        let before = self.threads[id.0].futex.replace(futex);
        assert!(before.is_none(), "a thread waits for one futex at a time");
        self.futexes.entry(futex).or_default().push_back(id);
    }

    /// Ends the wait of a thread. Returns whether it was still waiting, so nobody has woken it.
    pub(crate) fn stop_waiting(&mut self, id: ThreadId) -> bool {
        let Some(futex) = self.threads[id.0].futex.take() else { return false };
        let waiting = self.futexes.get_mut(&futex).expect("a thread that waits is listed");
        waiting.retain(|other| *other != id);
        if waiting.is_empty() {
            self.futexes.remove(&futex);
        }
        true
    }

    /// Wakes the threads that have waited longest for a futex, and returns their number.
    pub(crate) fn wake(&mut self, futex: usize, threads_max: usize) -> usize {
        for woken in 0..threads_max {
            let Some(first) = self.futexes.get(&futex).and_then(VecDeque::front) else {
                return woken;
            };
            let first = *first;
            self.stop_waiting(first);
            self.run_soon(first);
        }
        threads_max
    }

    pub(crate) fn starve(&mut self, starvation: Starvation) {
        self.starvations.retain(|earlier| earlier.until > self.now);
        self.starvations.push(starvation);
    }

    /// For how long a thread that has just woken another one loses its processor, if it does.
    pub(crate) fn preemption(&mut self, id: ThreadId, machine: IpAddr) -> Option<Duration> {
        let Thread { process, position, .. } = self.threads[id.0];
        // The first process judges the others, so it is never held up. A process that ends itself
        // has to finish that, because it gets no further turn.
        let is_exempt =
            process == ProcessId(0) || self.processes[process.0].state == ProcessState::Ended;
        if is_exempt {
            return None;
        }
        let starvation = self.starvations.iter().find(|starvation| {
            starvation.machine == machine
                && starvation.position == position
                && starvation.until > self.now
        });
        if let Some(starvation) = starvation
            && self.random.one_in(STALLED_ONE_IN)
        {
            let stall_max = starvation.stall_max.min(starvation.until.saturating_sub(self.now));
            let micros_max = u64::try_from(stall_max.as_micros()).unwrap_or(u64::MAX);
            return Some(Duration::from_micros(self.random.below(micros_max)));
        }
        if !self.random.one_in(PREEMPTED_ONE_IN) {
            return None;
        }
        Some(self.busy_time())
    }

    /// A wait on a busy machine: mostly microseconds, sometimes milliseconds, seldom a tenth of a
    /// second. The races of a node lie in these gaps.
    pub(crate) fn busy_time(&mut self) -> Duration {
        let micros_max = match self.random.below(1000) {
            0 => 100_000,
            1..20 => 10_000,
            20..150 => 1_000,
            _ => 100,
        };
        Duration::from_micros(self.random.between(1, micros_max))
    }

    /// A process that has ended stays so.
    pub(crate) fn set_state(&mut self, id: ProcessId, state: ProcessState) {
        let process = &mut self.processes[id.0];
        if process.state == ProcessState::Ended {
            return;
        }
        process.state = state;
        for thread in std::mem::take(&mut process.overdue) {
            self.run_soon(thread);
        }
        if state == ProcessState::Ended {
            // A lock of the standard library may be shared by processes. Its wake-up must not go to
            // a thread that never runs again.
            for number in 0..self.threads.len() {
                if self.threads[number].process == id {
                    self.stop_waiting(ThreadId(number));
                }
            }
        }
    }

    /// Takes the thread that is due first, and moves the clock. `None` means that all wait for ever.
    pub(crate) fn next(&mut self) -> Option<ThreadId> {
        loop {
            let (turn, id) = self.queue.pop_first()?;
            assert!(turn.at >= self.now, "time never goes back");
            let thread = &mut self.threads[id.0];
            thread.turn = None;
            let process = &mut self.processes[thread.process.0];
            match process.state {
                ProcessState::Running => {
                    self.now = turn.at;
                    if let Some(until) = process.cpu.stopped_until(turn.at) {
                        self.run_by(id, until);
                        continue;
                    }
                    process.cpu.charge(WAKE_UP_WORK);
                    return Some(id);
                }
                ProcessState::Paused => process.overdue.push(id),
                ProcessState::Ended => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn with_two_processes() -> (Schedule, [ThreadId; 2]) {
        let mut schedule = Schedule::new(Chance::seeded(1));
        let threads = [(); 2].map(|()| {
            let process = schedule.add_process();
            schedule.add_thread(process)
        });
        (schedule, threads)
    }

    #[test]
    fn a_thread_of_a_paused_process_runs_only_after_the_pause() {
        let (mut schedule, [paused, other]) = with_two_processes();
        schedule.run_by(paused, SECOND);
        schedule.run_by(other, 5 * SECOND);
        schedule.set_state(ProcessId(0), ProcessState::Paused);
        assert_eq!(schedule.next(), Some(other));
        schedule.set_state(ProcessId(0), ProcessState::Running);
        assert_eq!(schedule.next(), Some(paused));
        assert!(schedule.now() > 5 * SECOND);
    }

    #[test]
    fn only_the_starved_thread_stalls_for_long_and_only_while_that_lasts() {
        let (mut schedule, [_, main]) = with_two_processes();
        let second = schedule.add_thread(ProcessId(1));
        let machine = IpAddr::from([10, 0, 0, 1]);
        schedule.starve(Starvation { machine, position: 0, stall_max: SECOND, until: 5 * SECOND });
        let stalls = |schedule: &mut Schedule, thread: ThreadId, machine: IpAddr| {
            (0..100).any(|_| schedule.preemption(thread, machine) > Some(SECOND / 2))
        };
        assert!(stalls(&mut schedule, main, machine));
        assert!(!stalls(&mut schedule, second, machine));
        assert!(!stalls(&mut schedule, main, IpAddr::from([10, 0, 0, 2])));
        schedule.run_by(main, 5 * SECOND);
        assert_eq!(schedule.next(), Some(main));
        assert!(!stalls(&mut schedule, main, machine));
    }

    #[test]
    fn a_thread_of_a_killed_process_takes_no_wake_up_from_a_live_one() {
        let (mut schedule, [killed, live]) = with_two_processes();
        schedule.wait(killed, 8);
        schedule.wait(live, 8);
        schedule.set_state(ProcessId(0), ProcessState::Ended);
        assert_eq!(schedule.wake(8, 1), 1);
        assert_eq!(schedule.next(), Some(live));
        assert_eq!(schedule.next(), None);
    }
}
