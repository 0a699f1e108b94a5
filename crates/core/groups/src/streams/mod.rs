//! A Streams group (KIP-1071). Its members are the threads of an application. They move towards
//! their targets as the members of `consumer/` do, with tasks in place of partitions.
//!
//! ```text
//!  topology and topics ──> layout: the tasks ──> targets ──> each thread, at its heartbeats:
//!                                                            give up, take what is free
//! ```
//!
//! This file has the state, and keeps the targets current. `heartbeat.rs` handles the request, and
//! `thread.rs` has the steps and commits of one thread. `topology.rs` checks a topology and sizes its
//! topics, `layout.rs` finds its tasks, and `assignor.rs` divides them. `status.rs` and `views.rs`
//! have what members and operators see.

mod assignor;
mod heartbeat;
mod layout;
mod status;
mod thread;
mod topology;
mod views;

use std::collections::{BTreeMap, BTreeSet};

use walrus_types::UptimeMs;
use walrus_wire::streams::{EndpointPartitions, Topology};

pub(crate) use self::heartbeat::validate;
use self::{
    assignor::{Assignee, Tasks},
    layout::Layout,
};
use crate::{
    in_flight::Context,
    records::{Part, Role, Task, Thread, TypedRecord},
    roster::Roster,
};

/// A Streams group at its coordinator. Only `roster`, `topology` and `shut_down_by` are written.
///
/// Invariants: a layout with an obstacle has no tasks; the targets have only tasks of the layout,
/// and each is active in one target at most.
///
/// The same does not hold for the tasks that the members have. After a refused append the log can
/// show a task at its old thread and at its new one, and a thread can name another process at any
/// time. The simulation checks what the threads really run.
#[derive(Debug, Default)]
pub(crate) struct StreamsGroup {
    pub roster: Roster<Thread>,
    /// The topology that all members run.
    pub topology: Topology,
    /// The member that has asked the application to shut down.
    pub shut_down_by: Option<String>,
    /// Why the missing internal topics were not created.
    pub not_created: Option<String>,
    layout: Layout,
    /// The value of `streams.num.standby.replicas` for which the targets were computed.
    standbys: u8,
    /// A group that was empty assigns no task before this time, because more members may join.
    delayed_until: Option<UptimeMs>,
    /// The tasks that each member should have, by member id.
    targets: BTreeMap<String, Tasks>,
    /// The members that have to give up tasks, each with the time at which it is removed otherwise.
    revoke_by: BTreeMap<String, UptimeMs>,
    endpoints: Endpoints,
}

/// Where interactive queries find the state of each partition.
#[derive(Debug, Default)]
struct Endpoints {
    /// A member that sends another epoch gets the list.
    epoch: i32,
    list: Vec<EndpointPartitions>,
}

impl StreamsGroup {
    /// Computes new targets if members, topics or settings have changed, or the initial delay is over.
    fn update_targets(&mut self, context: &Context<'_>) {
        let now = context.at.now;
        // An application that starts again has no targets to keep.
        let is_running = !self.targets.is_empty();
        if is_running && self.roster.keeps_targets(context.limits.streams.assignment_ms, now) {
            // A new member needs a target, because it gets its first epoch with that.
            for id in self.roster.seats.keys() {
                self.targets.entry(id.clone()).or_default();
            }
            return;
        }
        let is_delay_over = self.delayed_until.take_if(|until| *until <= now).is_some();
        let has_new_standbys = self.standbys != context.limits.standbys;
        self.standbys = context.limits.standbys;
        let has_new_layout = self.update_layout(context);
        let is_changed = is_delay_over || has_new_standbys || has_new_layout;
        if self.roster.has_current_targets() && !is_changed {
            return;
        }
        self.roster.begin_new_targets(now);
        self.compute_targets();
        self.revoke_by.retain(|id, _| self.roster.seats.contains_key(id));
        self.endpoints = self.list_endpoints();
    }

    /// Looks up the topics if that is due. Returns whether the layout has changed.
    fn update_layout(&mut self, context: &Context<'_>) -> bool {
        if !self.roster.begin_lookup_if_due(context.at.now) {
            return false;
        }
        let layout = Layout::of(&self.topology, context.topics);
        if layout == self.layout {
            return false;
        }
        self.layout = layout;
        self.not_created = None;
        true
    }

    fn compute_targets(&mut self) {
        let mut assignees = Vec::new();
        for (id, seat) in &self.roster.seats {
            // A new coordinator has no targets, and starts from what the members have.
            let previous = self.targets.remove(id).unwrap_or_else(|| seat.own.tasks());
            assignees.push(Assignee { process: &seat.own.process, previous });
        }
        let no_tasks = BTreeSet::new();
        let tasks = if self.delayed_until.is_some() { &no_tasks } else { &self.layout.tasks };
        let targets = assignor::assign(&assignees, tasks, |task| self.standbys_of(task));
        self.targets = self.roster.seats.keys().cloned().zip(targets).collect();
    }

    /// How many standbys a task of the layout should have. One without state needs none.
    fn standbys_of(&self, task: &Task) -> usize {
        let has_state = !self.topology.subtopologies[task.subtopology].changelogs.is_empty();
        if has_state { self.standbys.into() } else { 0 }
    }

    /// The record with the current state of a part. `None` for a part that Streams groups lack.
    pub(crate) fn record(&self, part: &Part) -> Option<TypedRecord> {
        match part {
            Part::Epoch => Some(TypedRecord::StreamsEpoch {
                epoch: self.roster.epoch,
                empty_since: self.roster.empty_since,
                shut_down_by: self.shut_down_by.clone(),
            }),
            Part::Topology => Some(TypedRecord::Topology(self.topology.clone())),
            Part::Member(id) => {
                Some(TypedRecord::Thread(id.clone(), self.roster.seat_for_record(id)))
            }
            Part::Queue(_) => None,
        }
    }

    /// Asserts all invariants.
    pub(crate) fn check(&self) {
        self.check_cheaply();
        self.roster.check();
        let mut active = BTreeSet::new();
        for (task, role) in self.targets.values().flatten() {
            assert!(self.layout.tasks.contains(task), "a target has the unknown {task:?}");
            if *role == Role::Active {
                assert!(active.insert(task), "{task:?} is active in two targets");
            }
        }
    }

    /// Asserts what takes constant time.
    pub(crate) fn check_cheaply(&self) {
        self.roster.check_cheaply();
        if let Some(obstacle) = &self.layout.obstacle {
            assert!(self.layout.tasks.is_empty(), "there are tasks although {obstacle}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{layout::Obstacle, *};
    use crate::tests::{Damage, assert_caught};

    const TASK: Task = Task { partition: 0, subtopology: 0 };

    /// The only task is active at `a`, and has a standby at `b`.
    fn sound() -> StreamsGroup {
        let target = |id: &str, role| (id.to_owned(), Tasks::from([(TASK, role)]));
        StreamsGroup {
            layout: Layout { tasks: [TASK].into(), ..Layout::default() },
            targets: [target("a", Role::Active), target("b", Role::Standby)].into(),
            ..StreamsGroup::default()
        }
    }

    #[test]
    fn release_builds_catch_tasks_beside_an_obstacle_and_a_broken_roster() {
        assert_caught(
            sound,
            StreamsGroup::check_cheaply,
            &[
                (|group| group.layout.obstacle = Some(Obstacle::TooManyTasks), "there are tasks"),
                (|group| group.roster.target_epoch = 1, "the targets have epoch 1"),
            ],
        );
    }

    #[test]
    fn the_whole_check_catches_broken_targets() {
        let active_twice: Damage<StreamsGroup> = |group| {
            group.targets.insert("b".into(), [(TASK, Role::Active)].into());
        };
        assert_caught(
            sound,
            StreamsGroup::check,
            &[
                (|group| group.layout.tasks.clear(), "a target has the unknown"),
                (active_twice, "is active in two targets"),
            ],
        );
    }
}
