//! One thread of a Streams group: its steps towards its target, and the offsets that it may commit.
//!
//! A thread gets a task only when no other thread is in the way. So a task is active in one thread
//! at most, and is in each process once at most.

use std::{collections::BTreeSet, mem};

use walrus_types::planted;
use walrus_wire::streams::HeartbeatRequest;

use super::{StreamsGroup, assignor::Tasks};
use crate::{
    GroupError, Identity, NewOffset,
    in_flight::Context,
    records::{Role, Seat, Task, Thread},
};

/// What a heartbeat says about the tasks that its thread runs.
#[derive(Debug)]
pub(super) enum Running {
    /// The heartbeat has no lists of tasks, so the thread may run any that it was given.
    Unknown,
    Reported(BTreeSet<(Task, Role)>),
}

impl Running {
    fn may_include(&self, task: Task, role: Role) -> bool {
        match self {
            Self::Unknown => true,
            Self::Reported(tasks) => tasks.contains(&(task, role)),
        }
    }
}

impl StreamsGroup {
    /// Takes a thread one step towards its target. It first gives up the tasks that it should not
    /// have. Only then does it get the new epoch, and those tasks of its target that are free.
    pub(super) fn reconcile(
        &mut self,
        id: &str,
        seat: &mut Seat<Thread>,
        running: &Running,
        context: &Context<'_>,
    ) {
        let Some(target) = self.targets.get(id) else { return };
        let thread = &mut seat.own;
        if thread.has_given_up(running) {
            // The last revocation is over, and the target may ask for another one.
            self.revoke_by.remove(id);
            thread.revoke_all_but(target);
        }
        if !thread.has_given_up(running) {
            // Heartbeats do not extend the time that a revocation may take.
            let timeout = context.after(thread.rebalance_timeout_ms.into());
            let limit = *self.revoke_by.entry(id.to_owned()).or_insert(timeout);
            self.roster.shorten_session(id, limit);
            return;
        }
        thread.revoking.clear();
        for (&task, &role) in target {
            if thread.assigned.contains_key(&task) {
                continue;
            }
            let is_blocked =
                self.others(id).any(|other| other.is_in_the_way(task, role, &thread.process));
            if !is_blocked {
                thread.assigned.insert(task, (role, self.roster.target_epoch));
            }
        }
        seat.advance_to(self.roster.target_epoch);
    }

    /// Whether a member has all tasks of its target. With the current epoch it has no others, so
    /// their number is enough to tell.
    pub(super) fn is_at_target(&self, id: &str, seat: &Seat<Thread>) -> bool {
        seat.epoch == self.roster.epoch
            && self.targets.get(id).is_some_and(|target| target.len() == seat.own.assigned.len())
    }

    /// Checks that a member may commit these offsets.
    pub(crate) fn check_commit(
        &self,
        identity: Identity<'_>,
        offsets: &[NewOffset],
    ) -> Result<(), GroupError> {
        let seat = self.roster.seats.get(identity.member).ok_or(GroupError::UnknownMember)?;
        if identity.generation > seat.epoch {
            return Err(GroupError::StaleEpoch);
        }
        if !offsets.iter().all(|offset| self.may_commit(identity, seat, offset)) {
            return Err(GroupError::StaleEpoch);
        }
        Ok(())
    }

    fn may_commit(&self, identity: Identity<'_>, seat: &Seat<Thread>, offset: &NewOffset) -> bool {
        let has_current_epoch = identity.generation == seat.epoch;
        let Some(task) = self.task_that_reads(offset) else { return has_current_epoch };
        // An older epoch will do for a task that the member has had since then. Otherwise every
        // rebalance would abort transactions.
        if let Some(since) = seat.own.active_since(task) {
            return since <= identity.generation;
        }
        has_current_epoch
            && self.others(identity.member).all(|other| other.active_since(task).is_none())
    }

    /// `None` if the topic of the offset is not an input of the topology.
    fn task_that_reads(&self, offset: &NewOffset) -> Option<Task> {
        let subtopology = self
            .topology
            .subtopologies
            .iter()
            .position(|subtopology| subtopology.inputs().any(|name| *name == offset.topic))?;
        Some(Task { partition: offset.partition, subtopology })
    }

    /// All threads but that of the member `id`.
    fn others(&self, id: &str) -> impl Iterator<Item = &Thread> {
        let others = self.roster.seats.iter().filter(move |(other, _)| *other != id);
        others.map(|(_, seat)| &seat.own)
    }
}

impl Thread {
    /// Stores what a heartbeat says about the thread. Returns whether it has another process or
    /// endpoint, on which the targets and the list of endpoints depend.
    pub(super) fn update(&mut self, request: &HeartbeatRequest) -> bool {
        // A negative timeout means that it has not changed.
        if let Ok(timeout_ms) = u32::try_from(request.rebalance_timeout_ms) {
            self.rebalance_timeout_ms = timeout_ms;
        }
        if let Some(tags) = &request.tags {
            self.tags.clone_from(tags);
        }
        let mut has_moved = false;
        if let Some(process) = &request.process
            && *process != self.process
        {
            self.process.clone_from(process);
            has_moved = true;
        }
        if request.endpoint.is_some() && request.endpoint != self.endpoint {
            self.endpoint.clone_from(&request.endpoint);
            has_moved = true;
        }
        has_moved
    }

    /// The tasks that are assigned to it, without their epochs.
    pub(super) fn tasks(&self) -> Tasks {
        self.assigned.iter().map(|(task, (role, _))| (*task, *role)).collect()
    }

    /// Whether it is known to run none of the tasks that it has to give up.
    fn has_given_up(&self, running: &Running) -> bool {
        !self.revoking.iter().any(|(task, (role, _))| running.may_include(*task, *role))
    }

    /// Makes the thread give up each task that `target` lacks, or has in another role.
    fn revoke_all_but(&mut self, target: &Tasks) {
        let (kept, revoked) = mem::take(&mut self.assigned)
            .into_iter()
            .partition(|(task, (role, _))| target.get(task) == Some(role));
        self.assigned = kept;
        self.revoking = revoked;
    }

    /// Whether it keeps a thread of `process` from getting `task` in `role`.
    fn is_in_the_way(&self, task: Task, role: Role, process: &str) -> bool {
        let Some((own_role, _)) = self.holding(task) else { return false };
        // The threads of a process would use the same directory for the state of the task.
        if self.process == process && !planted::is("task-twice-in-a-process") {
            return true;
        }
        own_role == Role::Active && role == Role::Active && !planted::is("task-active-twice")
    }

    /// The member epoch since which `task` is active in this thread.
    fn active_since(&self, task: Task) -> Option<i32> {
        let (role, since) = self.holding(task)?;
        (role == Role::Active).then_some(since)
    }

    /// The role and the epoch of a task that is assigned to it, or that it has not given up yet.
    fn holding(&self, task: Task) -> Option<(Role, i32)> {
        self.assigned.get(&task).or(self.revoking.get(&task)).copied()
    }
}
