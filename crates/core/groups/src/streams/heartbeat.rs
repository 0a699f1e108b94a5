//! StreamsGroupHeartbeat, with which a thread joins, reports its tasks, gets new ones, and leaves.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use walrus_wire::streams::{HeartbeatRequest, HeartbeatResponse, Topology};

use super::{StreamsGroup, thread::Running, topology};
use crate::{
    GroupError, Heartbeat, MEMBER_BYTES_MAX, Tasked,
    in_flight::Context,
    limits::WAITING_INTERVAL_MS,
    records::{Part, Role, Seat, Task, Thread},
};

/// Checks what does not depend on the group.
pub(crate) fn validate(request: &HeartbeatRequest) -> Result<(), GroupError> {
    let invalid = |why| Err(GroupError::Invalid(why));
    if request.instance.is_some() {
        return invalid("group.instance.id needs group.protocol=classic");
    }
    if request.warmup.as_ref().is_some_and(|tasks| !tasks.is_empty()) {
        return invalid("warm-up tasks are not supported");
    }
    let lists = [&request.active, &request.standby, &request.warmup];
    if lists.iter().any(|list| list.is_some() != request.active.is_some()) {
        return invalid("it has only some of the three lists of tasks");
    }
    let joins = request.epoch == 0;
    if joins != request.topology.is_some() {
        return invalid("a member sends its topology when it joins, and only then");
    }
    let has_empty_lists = lists.iter().all(|list| list.as_ref().is_some_and(Vec::is_empty));
    if joins && (!has_empty_lists || request.rebalance_timeout_ms < 0) {
        return invalid("a member that joins sends its rebalance timeout and no tasks");
    }
    let stored = postcard::to_vec(&(&request.topology, &request.tags)).expect("plain data");
    if stored.len() > MEMBER_BYTES_MAX {
        return Err(GroupError::TooLarge);
    }
    request.topology.as_ref().map_or(Ok(()), topology::validate)
}

impl StreamsGroup {
    /// Handles a valid request. `common` has those of its fields that all types of heartbeats have.
    pub(crate) fn heartbeat(
        &mut self,
        common: &Heartbeat,
        request: &HeartbeatRequest,
        context: &Context<'_>,
    ) -> Result<Box<Tasked>, GroupError> {
        let id = &request.member;
        if let Some(topology) = &request.topology {
            self.accept_topology(topology, context)?;
        }
        let seat = self.roster.heartbeat(common, context.limits.streams.session_ms, context)?;
        if request.shuts_down && self.shut_down_by.is_none() {
            self.shut_down_by = Some(id.clone());
            self.roster.unsaved.insert(Part::Epoch);
        }
        let Some(mut seat) = seat else {
            return Ok(Box::new(Tasked { response: farewell(request), missing: Vec::new() }));
        };

        let has_moved = seat.own.update(request);
        if has_moved {
            self.roster.raise_epoch();
        }
        // The targets are computed from the roster, so it needs the thread's process first.
        self.roster.put(id, &seat);
        self.update_targets(context);

        let assigned_before = seat.own.assigned.clone();
        let running = self.running(request);
        self.reconcile(id, &mut seat, &running, context);
        self.roster.put(id, &seat);

        let mut response = self.response(request, &seat, context);
        // A member that has lost a response sends its tasks again.
        let may_lack_tasks = request.epoch != seat.epoch || request.active.is_some();
        if may_lack_tasks || seat.own.assigned != assigned_before {
            let assignment = self.assignment(&seat.own.tasks());
            response.active = Some(assignment.active);
            response.standby = Some(assignment.standby);
            response.warmup = Some(assignment.warmup);
        }
        Ok(Box::new(Tasked { response, missing: self.layout.missing.clone() }))
    }

    /// Checks the topology of a member that joins. The first member of an empty group decides it, so
    /// an application can change its topology and keep its offsets.
    fn accept_topology(
        &mut self,
        topology: &Topology,
        context: &Context<'_>,
    ) -> Result<(), GroupError> {
        if self.roster.seats.is_empty() {
            self.start_over(topology, context);
        } else if *topology != self.topology {
            return Err(GroupError::Invalid(
                "the members of the group have another topology; stop all of them first",
            ));
        }
        Ok(())
    }

    /// Forgets the last run of the application. The roster stays, so that epochs keep rising.
    fn start_over(&mut self, topology: &Topology, context: &Context<'_>) {
        *self = Self {
            roster: mem::take(&mut self.roster),
            topology: topology.clone(),
            delayed_until: Some(context.after(context.limits.streams_delay_ms.into())),
            ..Self::default()
        };
        self.roster.unsaved.insert(Part::Topology);
    }

    /// The tasks that the sender of a request runs. Those of unknown subtopologies are left out.
    fn running(&self, request: &HeartbeatRequest) -> Running {
        let Some(active) = &request.active else { return Running::Unknown };
        let Some(standby) = &request.standby else { return Running::Unknown };
        let ids = self.topology.subtopologies.iter().map(|subtopology| &subtopology.id);
        let indexes: BTreeMap<&String, usize> = ids.zip(0..).collect();
        let mut tasks = BTreeSet::new();
        for (list, role) in [(active, Role::Active), (standby, Role::Standby)] {
            for task_ids in list {
                let Some(&subtopology) = indexes.get(&task_ids.subtopology) else { continue };
                for &partition in &task_ids.partitions {
                    tasks.insert((Task { partition, subtopology }, role));
                }
            }
        }
        Running::Reported(tasks)
    }

    /// The response to a member that stays, without its tasks.
    fn response(
        &self,
        request: &HeartbeatRequest,
        seat: &Seat<Thread>,
        context: &Context<'_>,
    ) -> HeartbeatResponse {
        let mut interval_ms = context.limits.streams.heartbeat_ms;
        if self.expects_change_soon(&request.member, seat) {
            interval_ms = interval_ms.min(WAITING_INTERVAL_MS);
        }
        let lacks_endpoints = request.endpoints_epoch != self.endpoints.epoch;
        HeartbeatResponse {
            member: request.member.clone(),
            epoch: seat.epoch,
            interval_ms: i32::try_from(interval_ms).unwrap_or(i32::MAX),
            status: Some(self.status()),
            endpoints_epoch: self.endpoints.epoch,
            endpoints: lacks_endpoints.then(|| self.endpoints.list.clone()),
            ..HeartbeatResponse::default()
        }
    }

    /// Whether a member should send its next heartbeat early.
    fn expects_change_soon(&self, id: &str, seat: &Seat<Thread>) -> bool {
        let is_creating_topics = !self.layout.missing.is_empty() && self.not_created.is_none();
        if is_creating_topics {
            return true;
        }
        // A client gives missing source topics two intervals to appear, so those must not be short.
        if self.layout.obstacle.is_some() {
            return false;
        }
        self.delayed_until.is_some() || !self.is_at_target(id, seat)
    }
}

/// The response to a member that has left.
fn farewell(request: &HeartbeatRequest) -> HeartbeatResponse {
    HeartbeatResponse {
        member: request.member.clone(),
        epoch: request.epoch,
        status: Some(Vec::new()),
        ..HeartbeatResponse::default()
    }
}
