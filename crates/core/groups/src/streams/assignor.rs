//! The assignor `sticky`. It changes nothing in its own result, so a new coordinator moves no task.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use crate::records::{Role, Task};

pub(super) type Tasks = BTreeMap<Task, Role>;

/// Each member is its process and its last target. `standbys` is how many a task should have.
pub(super) fn assign(
    members: &[(&str, Tasks)],
    tasks: &BTreeSet<Task>,
    standbys: impl Fn(&Task) -> usize,
) -> Vec<Tasks> {
    let all = 0..members.len();
    let count = members.len();
    let had = |at: usize, role| {
        members[at]
            .1
            .iter()
            .filter(move |(task, its)| **its == role && tasks.contains(task))
            .map(|(task, _)| *task)
    };
    // Those that have most keep the odd tasks. Among equals, processes take turns.
    let mut order: Vec<usize> = all.clone().collect();
    order.sort_by_cached_key(|at| {
        (
            Reverse(had(*at, Role::Active).count()),
            members[..*at].iter().filter(|it| it.0 == members[*at].0).count(),
        )
    });
    let mut targets = vec![Tasks::new(); count];
    let mut quotas = vec![0; count];
    let mut processes: BTreeMap<Task, BTreeSet<&str>> = BTreeMap::new();
    for (rank, &at) in order.iter().enumerate() {
        quotas[at] = tasks.len() / count + usize::from(rank < tasks.len() % count);
        let kept =
            had(at, Role::Active).filter(|task| !processes.contains_key(task)).take(quotas[at]);
        targets[at] = kept.map(|task| (task, Role::Active)).collect();
        processes.extend(targets[at].keys().map(|task| (*task, [members[at].0].into())));
    }
    // First to the processes that have the state of a task.
    let warm: BTreeSet<(Task, &str)> = members
        .iter()
        .flat_map(|(process, its)| its.keys().map(|task| (*task, *process)))
        .collect();
    let mut open: Vec<Task> =
        tasks.iter().filter(|task| !processes.contains_key(task)).copied().collect();
    open.sort_by_key(|task| task.subtopology);
    for needs_state in [true, false] {
        open.retain(|task| {
            let can = |at: &usize| {
                targets[*at].len() < quotas[*at]
                    && (!needs_state || warm.contains(&(*task, members[*at].0)))
            };
            let Some(at) = order.iter().copied().filter(can).min_by_key(|at| targets[*at].len())
            else {
                return true;
            };
            targets[at].insert(*task, Role::Active);
            processes.insert(*task, [members[at].0].into());
            false
        });
    }
    for (task, taken) in &mut processes {
        for _ in 0..standbys(task) {
            let free = all.clone().filter(|at| !taken.contains(members[*at].0));
            let Some(at) =
                free.min_by_key(|at| (!members[*at].1.contains_key(task), targets[*at].len()))
            else {
                break;
            };
            targets[at].insert(*task, Role::Standby);
            taken.insert(members[at].0);
        }
    }
    targets
}
