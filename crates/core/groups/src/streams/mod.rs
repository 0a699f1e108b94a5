//! A Streams group (KIP-1071). Its members are threads, and move towards their targets as those of
//! `consumer/` do, with tasks in place of partitions.

mod assignor;
mod topology;
mod views;

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use walrus_types::{UptimeMs, planted};
use walrus_wire::streams::{EndpointPartitions, HeartbeatRequest, HeartbeatResponse, Topology};

use self::{assignor::Tasks, topology::Layout};
use crate::{
    GroupError, Heartbeat, Identity, MEMBER_BYTES_MAX, NewOffset, Tasked,
    in_flight::Context,
    limits::WAITING_INTERVAL_MS,
    records::{Part, Role, Seat, Task, Thread, TypedRecord},
    roster::Roster,
};

#[derive(Debug, Default)]
pub(crate) struct StreamsGroup {
    pub roster: Roster<Thread>,
    pub topology: Topology,
    /// The member that has asked all to end.
    pub shut_down_by: Option<String>,
    /// Why the missing internal topics were not created.
    pub not_created: Option<String>,
    layout: Layout,
    standbys: u8,
    /// A group that was empty waits for more members until then.
    delayed_until: Option<UptimeMs>,
    targets: BTreeMap<String, Tasks>,
    revoke_by: BTreeMap<String, UptimeMs>,
    /// With their epoch.
    endpoints: (i32, Vec<EndpointPartitions>),
}

/// Checks what does not depend on the group.
pub(crate) fn check(request: &HeartbeatRequest) -> Result<(), GroupError> {
    let lists = [&request.active, &request.standby, &request.warmup];
    let joins = request.epoch == 0;
    let is_new = lists.iter().all(|it| it.as_ref().is_some_and(Vec::is_empty))
        && request.rebalance_timeout_ms >= 0;
    let flaws = [
        (request.instance.is_some(), "group.instance.id needs group.protocol=classic"),
        (request.warmup.iter().any(|it| !it.is_empty()), "warm-up tasks are not supported"),
        (
            lists.iter().any(|it| it.is_some() != lists[0].is_some()),
            "it has only some of the three lists of tasks",
        ),
        (
            joins != request.topology.is_some(),
            "a member sends its topology when it joins, and only then",
        ),
        (joins && !is_new, "a member that joins sends its rebalance timeout and no tasks"),
    ];
    if let Some((_, why)) = flaws.into_iter().find(|(is, _)| *is) {
        return Err(GroupError::Invalid(why));
    }
    let stored = postcard::to_stdvec(&(&request.topology, &request.tags)).expect("plain data");
    if stored.len() > MEMBER_BYTES_MAX {
        return Err(GroupError::TooLarge);
    }
    request.topology.iter().try_for_each(topology::check)
}

impl StreamsGroup {
    /// `who` has the fields of `request` that all heartbeats have.
    pub(crate) fn heartbeat(
        &mut self,
        who: &Heartbeat,
        request: &HeartbeatRequest,
        context: &Context<'_>,
    ) -> Result<Box<Tasked>, GroupError> {
        let id = &who.member;
        let timing = context.limits.streams;
        request.topology.iter().try_for_each(|topology| self.take_topology(topology, context))?;
        let seat = self.roster.heartbeat(who, timing.session_ms, context)?;
        if request.shuts_down && self.shut_down_by.is_none() {
            self.shut_down_by = Some(id.clone());
            self.roster.unsaved.insert(Part::Epoch);
        }
        let mut response = HeartbeatResponse {
            member: id.clone(),
            epoch: who.epoch,
            status: Some(Vec::new()),
            ..HeartbeatResponse::default()
        };
        let Some(mut seat) = seat else {
            return Ok(Box::new(Tasked { response, missing: Vec::new() }));
        };
        let before = seat.own.clone();
        seat.own.update(request);
        if self.roster.put(id, &seat)
            && (&before.process, &before.endpoint) != (&seat.own.process, &seat.own.endpoint)
        {
            self.roster.raise_epoch();
        }
        self.refresh(context);
        self.reconcile(id, &mut seat, self.reported(request).as_ref(), context);
        self.roster.put(id, &seat);
        // After a lost response a member sends its tasks again.
        if before.assigned != seat.own.assigned
            || who.epoch != seat.epoch
            || request.active.is_some()
        {
            let all = self.assignment(&seat.own.roles());
            (response.active, response.standby, response.warmup) =
                (Some(all.active), Some(all.standby), Some(all.warmup));
        }
        let (epoch, endpoints) = &self.endpoints;
        response.endpoints_epoch = *epoch;
        response.endpoints = (request.endpoints_epoch != *epoch).then(|| endpoints.clone());
        // A client gives missing sources two intervals to appear, so an obstacle does not shorten them.
        let is_creating = !self.layout.missing.is_empty() && self.not_created.is_none();
        let waits = is_creating
            || self.layout.obstacle.is_none()
                && (self.delayed_until.is_some() || !self.is_at_target(id, &seat));
        let interval_ms =
            if waits { timing.heartbeat_ms.min(WAITING_INTERVAL_MS) } else { timing.heartbeat_ms };
        response.interval_ms = i32::try_from(interval_ms).unwrap_or(i32::MAX);
        (response.epoch, response.status) = (seat.epoch, Some(self.status()));
        Ok(Box::new(Tasked { response, missing: self.layout.missing.clone() }))
    }

    /// The first member decides the topology, so an application can change it and keep its offsets.
    fn take_topology(
        &mut self,
        topology: &Topology,
        context: &Context<'_>,
    ) -> Result<(), GroupError> {
        if !self.roster.seats.is_empty() {
            let other = GroupError::Invalid(
                "the members of the group have another topology; stop all of them first",
            );
            return if *topology == self.topology { Ok(()) } else { Err(other) };
        }
        let delayed_until = Some(context.after(context.limits.streams_delay_ms.into()));
        *self = Self {
            roster: mem::take(&mut self.roster),
            topology: topology.clone(),
            delayed_until,
            ..Self::default()
        };
        self.roster.unsaved.insert(Part::Topology);
        Ok(())
    }

    /// Computes new targets if they are outdated.
    fn refresh(&mut self, context: &Context<'_>) {
        let standbys = context.limits.standbys;
        let mut is_changed = self.delayed_until.take_if(|until| *until <= context.at.now).is_some();
        is_changed |= mem::replace(&mut self.standbys, standbys) != standbys;
        if self.roster.looks_again(context.at.now) {
            let layout = Layout::of(&self.topology, context.topics);
            if layout != self.layout {
                (self.layout, self.not_created, is_changed) = (layout, None, true);
            }
        }
        if self.roster.epoch == self.roster.target_epoch {
            if !is_changed {
                return;
            }
            self.roster.raise_epoch();
        }
        let seats = &self.roster.seats;
        let members = seats.iter().map(|(id, seat)| {
            (&*seat.own.process, self.targets.remove(id).unwrap_or_else(|| seat.own.roles()))
        });
        let tasks =
            if self.delayed_until.is_some() { &BTreeSet::new() } else { &self.layout.tasks };
        let has_state =
            |task: &Task| !self.topology.subtopologies[task.subtopology].changelogs.is_empty();
        let targets = assignor::assign(&members.collect::<Vec<_>>(), tasks, |task| {
            if has_state(task) { standbys.into() } else { 0 }
        });
        self.targets = seats.keys().cloned().zip(targets).collect();
        self.revoke_by.retain(|id, _| seats.contains_key(id));
        (self.roster.target_epoch, self.endpoints) = (self.roster.epoch, self.list_endpoints());
    }

    /// The tasks that a member runs, if it says so.
    fn reported(&self, request: &HeartbeatRequest) -> Option<BTreeSet<(Task, Role)>> {
        let index: BTreeMap<&String, usize> =
            self.topology.subtopologies.iter().map(|it| &it.id).zip(0..).collect();
        let mut all = BTreeSet::new();
        for (list, role) in [(&request.active, Role::Active), (&request.standby, Role::Standby)] {
            for ids in list.as_ref()? {
                let Some(&subtopology) = index.get(&ids.subtopology) else { continue };
                all.extend(
                    ids.partitions.iter().map(|&partition| (Task { partition, subtopology }, role)),
                );
            }
        }
        Some(all)
    }

    /// One step towards the target: give up, then take what is free.
    fn reconcile(
        &mut self,
        id: &str,
        seat: &mut Seat<Thread>,
        runs: Option<&BTreeSet<(Task, Role)>>,
        context: &Context<'_>,
    ) {
        let (Some(target), own) = (self.targets.get(id), &mut seat.own) else { return };
        let may_run = |(task, (role, _)): (&Task, &(Role, i32))| {
            runs.is_none_or(|it| it.contains(&(*task, *role)))
        };
        if !own.revoking.iter().any(may_run) {
            self.revoke_by.remove(id);
            (own.assigned, own.revoking) = mem::take(&mut own.assigned)
                .into_iter()
                .partition(|(task, (role, _))| target.get(task) == Some(role));
        }
        if own.revoking.iter().any(may_run) {
            let limit = *self
                .revoke_by
                .entry(id.to_owned())
                .or_insert(context.after(own.rebalance_timeout_ms.into()));
            self.roster
                .deadlines
                .entry(id.to_owned())
                .and_modify(|until| *until = limit.min(*until));
            return;
        }
        own.revoking.clear();
        for (task, role) in target {
            let is_in_the_way = |other: &Thread| {
                other.holds(task).is_some_and(|(its, _)| {
                    other.process == own.process && !planted::is("task-twice-in-a-process")
                        || (its, *role) == (Role::Active, Role::Active)
                            && !planted::is("task-active-twice")
                })
            };
            if !own.assigned.contains_key(task) && !self.others(id).any(is_in_the_way) {
                own.assigned.insert(*task, (*role, self.roster.epoch));
            }
        }
        seat.advance_to(self.roster.epoch);
    }

    fn others(&self, id: &str) -> impl Iterator<Item = &Thread> {
        self.roster.seats.iter().filter(move |(other, _)| *other != id).map(|(_, seat)| &seat.own)
    }

    fn is_at_target(&self, id: &str, seat: &Seat<Thread>) -> bool {
        seat.epoch == self.roster.epoch
            && self.targets.get(id).is_some_and(|it| it.len() == seat.own.assigned.len())
    }

    /// With an older epoch a member may commit for the tasks that it has had since then. Otherwise
    /// every rebalance would abort transactions.
    pub(crate) fn check_commit(
        &self,
        who: Identity<'_>,
        offsets: &[NewOffset],
    ) -> Result<(), GroupError> {
        let seat = self.roster.seats.get(who.member).ok_or(GroupError::UnknownMember)?;
        let may = |offset: &NewOffset| {
            let reader = self
                .topology
                .subtopologies
                .iter()
                .position(|it| it.inputs().any(|name| *name == offset.topic));
            let active_since = |thread: &Thread| {
                thread
                    .holds(&Task { partition: offset.partition, subtopology: reader? })
                    .filter(|it| it.0 == Role::Active)
                    .map(|it| it.1)
            };
            match active_since(&seat.own) {
                Some(since) => since <= who.generation,
                None => {
                    who.generation == seat.epoch
                        && self.others(who.member).all(|it| active_since(it).is_none())
                }
            }
        };
        if who.generation <= seat.epoch && offsets.iter().all(may) {
            Ok(())
        } else {
            Err(GroupError::StaleEpoch)
        }
    }

    pub(crate) fn record(&self, part: &Part) -> Option<TypedRecord> {
        let Roster { epoch, empty_since, .. } = self.roster;
        Some(match part {
            Part::Epoch => TypedRecord::StreamsEpoch {
                epoch,
                empty_since,
                shut_down_by: self.shut_down_by.clone(),
            },
            Part::Topology => TypedRecord::Topology(self.topology.clone()),
            Part::Member(id) => {
                TypedRecord::Thread(id.clone(), self.roster.seats.get(id).cloned().map(Box::new))
            }
            Part::Queue(_) => return None,
        })
    }
}

impl Thread {
    fn update(&mut self, request: &HeartbeatRequest) {
        self.rebalance_timeout_ms =
            request.rebalance_timeout_ms.try_into().unwrap_or(self.rebalance_timeout_ms);
        self.endpoint = request.endpoint.clone().or(self.endpoint.take());
        if let Some(process) = &request.process {
            self.process.clone_from(process);
        }
        if let Some(tags) = &request.tags {
            self.tags.clone_from(tags);
        }
    }

    fn holds(&self, task: &Task) -> Option<(Role, i32)> {
        self.assigned.get(task).or(self.revoking.get(task)).copied()
    }

    fn roles(&self) -> Tasks {
        self.assigned.iter().map(|(task, (role, _))| (*task, *role)).collect()
    }
}
