//! The assignor `sticky`: divides the tasks of a Streams group among its threads.
//!
//! The numbers of active tasks of any two threads differ by one at most. Within that limit a task
//! stays where it is, or goes to a process that has its state. The assignor changes nothing in its
//! own result, so a new coordinator moves no task.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use crate::records::{Role, Task};

/// The name that Kafka has for an assignor with these rules.
pub(super) const NAME: &str = "sticky";

/// The tasks of one thread.
pub(super) type Tasks = BTreeMap<Task, Role>;

/// A thread as the assignor sees it.
#[derive(Debug)]
pub(super) struct Assignee<'a> {
    pub process: &'a str,
    /// Its last target.
    pub previous: Tasks,
}

/// The targets while they are computed. A thread is known by its index in `threads`.
struct Draft<'a> {
    threads: &'a [Assignee<'a>],
    tasks: &'a BTreeSet<Task>,
    /// The threads in the order in which they get active tasks.
    order: Vec<usize>,
    /// How many active tasks each thread gets.
    quotas: Vec<usize>,
    targets: Vec<Tasks>,
    /// The tasks that are active somewhere, each with the processes that have it in any role.
    processes: BTreeMap<Task, BTreeSet<&'a str>>,
}

/// The target of each thread, in their order. `standbys` gives how many a task should have.
pub(super) fn assign(
    threads: &[Assignee<'_>],
    tasks: &BTreeSet<Task>,
    standbys: impl Fn(&Task) -> usize,
) -> Vec<Tasks> {
    let mut draft = Draft::new(threads, tasks);
    draft.keep_active_tasks();
    draft.place_other_active_tasks();
    for task in tasks {
        draft.place_standbys(*task, standbys(task));
    }
    draft.targets
}

impl Assignee<'_> {
    /// Those of `tasks` that were active in its last target.
    fn previously_active(&self, tasks: &BTreeSet<Task>) -> impl Iterator<Item = Task> {
        let active = self.previous.iter().filter(|(_, role)| **role == Role::Active);
        active.map(|(task, _)| *task).filter(|task| tasks.contains(task))
    }
}

impl<'a> Draft<'a> {
    fn new(threads: &'a [Assignee<'a>], tasks: &'a BTreeSet<Task>) -> Self {
        // If the tasks do not divide evenly, the first threads get one more. To move few tasks, those
        // are the threads that had the most. Among equals the processes take turns.
        let mut order: Vec<usize> = (0..threads.len()).collect();
        order.sort_by_cached_key(|&index| {
            let thread = &threads[index];
            let had = thread.previously_active(tasks).count();
            let turn = threads[..index].iter().filter(|other| other.process == thread.process);
            (Reverse(had), turn.count())
        });
        let mut quotas = vec![0; threads.len()];
        for (rank, &index) in order.iter().enumerate() {
            let gets_one_more = rank < tasks.len() % threads.len();
            quotas[index] = tasks.len() / threads.len() + usize::from(gets_one_more);
        }
        let targets = vec![Tasks::new(); threads.len()];
        Self { threads, tasks, order, quotas, targets, processes: BTreeMap::new() }
    }

    /// Lets each thread keep its active tasks, up to its quota.
    fn keep_active_tasks(&mut self) {
        let threads = self.threads;
        for index in self.order.clone() {
            for task in threads[index].previously_active(self.tasks) {
                if self.has_room(index) && !self.is_active(task) {
                    self.place(task, Role::Active, index);
                }
            }
        }
    }

    /// Places the tasks that no thread has kept.
    fn place_other_active_tasks(&mut self) {
        let threads = self.threads;
        let mut has_state = BTreeSet::new();
        for thread in threads {
            has_state.extend(thread.previous.keys().map(|task| (*task, thread.process)));
        }
        let mut unplaced: Vec<Task> =
            self.tasks.iter().copied().filter(|task| !self.is_active(*task)).collect();
        // In this order the tasks of each subtopology are spread over all threads.
        unplaced.sort_by_key(|task| task.subtopology);

        // Tasks that can stay with their state come first, before the others use up the quotas.
        let mut without_state = Vec::new();
        for task in unplaced {
            match self.least_busy(|thread| has_state.contains(&(task, thread.process))) {
                Some(index) => self.place(task, Role::Active, index),
                None => without_state.push(task),
            }
        }
        for task in without_state {
            if let Some(index) = self.least_busy(|_| true) {
                self.place(task, Role::Active, index);
            }
        }
    }

    /// Gives an active task `count` standbys, as far as there are processes without it. A thread that
    /// had the task comes first, because it has the state, and then the one with the fewest tasks.
    fn place_standbys(&mut self, task: Task, count: usize) {
        for _ in 0..count {
            let Some(taken) = self.processes.get(&task) else { return };
            let candidates = (0..self.threads.len())
                .filter(|&index| !taken.contains(self.threads[index].process));
            let best = candidates.min_by_key(|&index| {
                let lacks_state = !self.threads[index].previous.contains_key(&task);
                (lacks_state, self.targets[index].len())
            });
            let Some(index) = best else { return };
            self.place(task, Role::Standby, index);
        }
    }

    /// The thread with the fewest tasks among those that are suitable and below their quota.
    fn least_busy(&self, is_suitable: impl Fn(&Assignee<'a>) -> bool) -> Option<usize> {
        self.order
            .iter()
            .copied()
            .filter(|&index| self.has_room(index) && is_suitable(&self.threads[index]))
            .min_by_key(|&index| self.targets[index].len())
    }

    /// Whether a thread takes another active task. This holds only until standbys are placed.
    fn has_room(&self, index: usize) -> bool {
        self.targets[index].len() < self.quotas[index]
    }

    fn is_active(&self, task: Task) -> bool {
        self.processes.contains_key(&task)
    }

    fn place(&mut self, task: Task, role: Role, index: usize) {
        self.targets[index].insert(task, role);
        self.processes.entry(task).or_default().insert(self.threads[index].process);
    }
}
