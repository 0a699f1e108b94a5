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

/// Its next request, which has the tasks that it runs, and an assignment that it has not carried out.
type Thread = (HeartbeatRequest, Option<HeartbeatResponse>);

fn tasks(list: &Option<Vec<TaskIds>>) -> impl Iterator<Item = (&str, i32)> {
    list.iter().flatten().flat_map(|it| it.partitions.iter().map(|at| (&*it.subtopology, *at)))
}

fn beat(shard: &mut Shard, (request, given): &mut Thread, is_lost: bool) {
    match shard.beat(request) {
        Ok(_) if is_lost => {}
        Ok(it) => {
            (request.epoch, request.topology) = (it.response.epoch, None);
            *given = Some(it.response);
        }
        Err(GroupError::NotAvailable) => {}
        Err(GroupError::FencedEpoch) => {
            (*request, *given) = (join(&request.member, TOPOLOGY), None);
        }
        Err(why) => panic!("{why}"),
    }
}

/// It starts new tasks at once, and may be slow to stop others.
fn carry_out((request, given): &mut Thread, may_be_slow: bool) {
    if let Some(given) = given.take() {
        let is_slow = may_be_slow
            && tasks(&given.active).all(|it| tasks(&request.active).any(|own| own == it))
            && tasks(&given.standby).all(|it| tasks(&request.standby).any(|own| own == it));
        if !is_slow {
            (request.active, request.standby) = (given.active, given.standby);
        }
    }
}

/// The numbers of active tasks and of all tasks. None may run twice.
fn count_unique(threads: &[Thread]) -> (usize, usize) {
    let mut active = BTreeSet::new();
    let mut placed = BTreeSet::new();
    for (it, _) in threads {
        assert!(
            tasks(&it.active).all(|task| active.insert(task)),
            "a task of {} is active twice",
            it.member
        );
        assert!(
            tasks(&it.active)
                .chain(tasks(&it.standby))
                .all(|task| placed.insert((&it.process, task))),
            "a task is twice in the process of {}",
            it.member
        );
    }
    (active.len(), placed.len())
}

pub(crate) fn run(seed: u64) -> Reached {
    let mut chance = Chance::seeded(seed);
    let mut shard = Shard::new();
    let mut reached = Reached::default();
    let mut threads = vec![(join("p", TOPOLOGY), None)];
    let mut settled = None;
    for step in 0..1_600 {
        let has_faults = step < 500;
        let at = chance.index(threads.len());
        shard.at.now.0 += 100;
        let is_refused = has_faults && chance.one_in(15);
        shard.outcome = if is_refused {
            reached.count("refused");
            Outcome::Refused
        } else {
            Outcome::Committed
        };
        match chance.below(if has_faults { 30 } else { 1 }) {
            1 | 2 if threads.len() < 6 => {
                threads.push((join(&format!("{}-{step}", chance.below(3)), TOPOLOGY), None));
            }
            3 if threads.len() > 1 => {
                drop(shard.beat(&HeartbeatRequest {
                    epoch: -1,
                    topology: None,
                    ..threads.remove(at).0
                }));
                reached.count("left");
            }
            4 => {
                shard.fail_over(chance.one_in(2));
                reached.count("moved");
            }
            what => {
                carry_out(&mut threads[at], what > 20);
                if what == 5 {
                    reached.count("lost");
                }
                beat(&mut shard, &mut threads[at], what == 5);
            }
        }
        let (active, placed) = count_unique(&threads);
        let all = || {
            Vec::from_iter(threads.iter().map(|(it, _)| (it.active.clone(), it.standby.clone())))
        };
        if step == 1_400 {
            let has_standbys = threads.iter().any(|it| it.0.process != threads[0].0.process);
            if has_standbys {
                reached.count("standby");
            }
            assert_eq!(
                (shard.coordinator.state("g"), active, placed),
                (Some(State::Stable), TASKS, TASKS + usize::from(has_standbys) * WITH_STATE)
            );
            assert!(
                threads
                    .iter()
                    .all(|(it, _)| tasks(&it.active).count() - TASKS / threads.len() <= 1)
            );
            settled = Some(all());
            shard.fail_over(false);
        }
        assert!(settled.as_ref().is_none_or(|it| *it == all()), "the failover has moved a task");
    }
    reached
}
