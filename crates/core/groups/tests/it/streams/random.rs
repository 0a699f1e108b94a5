//! Threads join, leave and are slow; responses are lost; appends are refused; the coordinator moves.

use std::collections::BTreeSet;

use walrus_groups::{GroupError, Outcome, State};
use walrus_testing::seeds::Reached;
use walrus_types::chance::Chance;
use walrus_wire::streams::{HeartbeatRequest, HeartbeatResponse, TaskIds};

use super::shard::{Shard, join};

const TOPOLOGY: &str = "a5 >r5, <r5 +log5, b3 +log3";
const TASKS: usize = 13;
const WITH_STATE: usize = 8;

/// A thread of the application.
struct Thread {
    /// Its next request, which has the tasks that it runs.
    request: HeartbeatRequest,
    /// An assignment that it has not carried out.
    given: Option<HeartbeatResponse>,
}

/// The active tasks and the standby tasks of a thread.
type Running = [Option<Vec<TaskIds>>; 2];

fn tasks(list: &Option<Vec<TaskIds>>) -> impl Iterator<Item = (&str, i32)> {
    let lists = list.iter().flatten();
    lists.flat_map(|ids| ids.partitions.iter().map(|partition| (&*ids.subtopology, *partition)))
}

fn is_subset(some: &Option<Vec<TaskIds>>, all: &Option<Vec<TaskIds>>) -> bool {
    tasks(some).all(|task| tasks(all).any(|other| other == task))
}

impl Thread {
    fn joining(member: &str) -> Self {
        Self { request: join(member, TOPOLOGY), given: None }
    }

    fn beat(&mut self, shard: &mut Shard, is_lost: bool) {
        match shard.beat(&self.request) {
            Ok(_) if is_lost => {}
            Ok(tasked) => {
                self.request.epoch = tasked.response.epoch;
                self.request.topology = None;
                self.given = Some(tasked.response);
            }
            Err(GroupError::NotAvailable) => {}
            Err(GroupError::FencedEpoch) => *self = Self::joining(&self.request.member),
            Err(why) => panic!("{why}"),
        }
    }

    /// It starts new tasks at once, and may be slow to stop others.
    fn carry_out(&mut self, may_be_slow: bool) {
        let Some(given) = self.given.take() else { return };
        let is_slow = may_be_slow
            && is_subset(&given.active, &self.request.active)
            && is_subset(&given.standby, &self.request.standby);
        if !is_slow {
            self.request.active = given.active;
            self.request.standby = given.standby;
        }
    }

    /// It does not wait for the response.
    fn leave(self, shard: &mut Shard) {
        let _response = shard.beat(&HeartbeatRequest { epoch: -1, topology: None, ..self.request });
    }

    fn running(&self) -> Running {
        [self.request.active.clone(), self.request.standby.clone()]
    }
}

/// The numbers of active tasks and of all tasks. None may run twice.
fn count_unique(threads: &[Thread]) -> (usize, usize) {
    let mut active = BTreeSet::new();
    let mut placed = BTreeSet::new();
    for Thread { request, .. } in threads {
        let member = &request.member;
        for task in tasks(&request.active) {
            assert!(active.insert(task), "a task of {member} is active twice");
        }
        for task in tasks(&request.active).chain(tasks(&request.standby)) {
            let is_new = placed.insert((&request.process, task));
            assert!(is_new, "a task is twice in the process of {member}");
        }
    }
    (active.len(), placed.len())
}

/// Without faults every task runs, with its standby if there is a process for it, and evenly.
fn assert_settled(shard: &Shard, threads: &[Thread], reached: &mut Reached) {
    let first_process = &threads[0].request.process;
    let has_standbys = threads.iter().any(|thread| thread.request.process != *first_process);
    if has_standbys {
        reached.count("standby");
    }
    let standbys = if has_standbys { WITH_STATE } else { 0 };
    assert_eq!(shard.coordinator.state("g"), Some(State::Stable));
    assert_eq!(count_unique(threads), (TASKS, TASKS + standbys));
    let least = TASKS / threads.len();
    for thread in threads {
        assert!((least..=least + 1).contains(&tasks(&thread.request.active).count()));
    }
}

pub(crate) fn run(seed: u64) -> Reached {
    let mut chance = Chance::seeded(seed);
    let mut shard = Shard::new();
    let mut reached = Reached::default();
    let mut threads = vec![Thread::joining("p")];
    let mut settled: Option<Vec<Running>> = None;
    for step in 0..1_600 {
        let has_faults = step < 500;
        let index = chance.index(threads.len());
        shard.at.now.0 += 100;
        shard.outcome = Outcome::Committed;
        if has_faults && chance.one_in(15) {
            shard.outcome = Outcome::Refused;
            reached.count("refused");
        }
        match chance.below(if has_faults { 30 } else { 1 }) {
            1 | 2 if threads.len() < 6 => {
                threads.push(Thread::joining(&format!("{}-{step}", chance.below(3))));
            }
            3 if threads.len() > 1 => {
                threads.remove(index).leave(&mut shard);
                reached.count("left");
            }
            4 => {
                shard.fail_over(chance.one_in(2));
                reached.count("moved");
            }
            event => {
                let may_be_slow = event > 20;
                let is_lost = event == 5;
                if is_lost {
                    reached.count("lost");
                }
                threads[index].carry_out(may_be_slow);
                threads[index].beat(&mut shard, is_lost);
            }
        }
        count_unique(&threads);
        if step == 1_400 {
            assert_settled(&shard, &threads, &mut reached);
            settled = Some(threads.iter().map(Thread::running).collect());
            shard.fail_over(false);
        }
        if let Some(settled) = &settled {
            let running: Vec<Running> = threads.iter().map(Thread::running).collect();
            assert!(running == *settled, "the failover has moved a task");
        }
    }
    reached
}
