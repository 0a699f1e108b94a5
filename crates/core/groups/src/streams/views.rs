//! A Streams group as its members and operators see it.

use std::collections::BTreeMap;

use walrus_types::hash::hash_64;
use walrus_wire::streams::{
    Assignment, DescribedGroup, DescribedMember, DescribedSubtopology, DescribedTopology,
    EndpointPartitions, Partitions, Status, Subtopology, TaskIds,
};

use super::{StreamsGroup, assignor::Tasks};
use crate::{
    State,
    records::{Role, Thread},
};

// Codes of a status.
const SHUTDOWN: i8 = 4;
const DELAYED: i8 = 5;

impl StreamsGroup {
    pub(crate) fn state(&self) -> State {
        if self.roster.seats.is_empty() {
            State::Empty
        } else if self.layout.obstacle.is_some() {
            State::NotReady
        } else if self.roster.epoch != self.roster.target_epoch || self.delayed_until.is_some() {
            State::Assigning
        } else if self.roster.seats.iter().all(|(id, seat)| self.is_at_target(id, seat)) {
            State::Stable
        } else {
            State::Reconciling
        }
    }

    /// Why it is not ready, or was not when its last member left.
    pub(crate) fn obstacle(&self) -> Option<Status> {
        let mut status = self.layout.obstacle.clone()?;
        status.detail.extend(self.not_created.iter().map(|why| format!("; {why}")));
        Some(status)
    }

    pub(super) fn status(&self) -> Vec<Status> {
        let ends = self.shut_down_by.as_ref().map(|id| Status {
            code: SHUTDOWN,
            detail: format!("member {id} has asked the application to shut down"),
        });
        let waits = self.delayed_until.map(|_| Status {
            code: DELAYED,
            detail: "the group waits streams.initial.rebalance.delay.ms for more members".into(),
        });
        [self.obstacle(), ends, waits].into_iter().flatten().collect()
    }

    fn by_subtopology(&self, tasks: &Tasks, role: Role) -> Vec<(&Subtopology, Vec<i32>)> {
        let mut all: BTreeMap<usize, Vec<i32>> = BTreeMap::new();
        for (task, _) in tasks.iter().filter(|(_, its)| **its == role) {
            all.entry(task.subtopology).or_default().push(task.partition);
        }
        all.into_iter()
            .filter_map(|(at, partitions)| Some((self.topology.subtopologies.get(at)?, partitions)))
            .collect()
    }

    pub(super) fn assignment(&self, tasks: &Tasks) -> Assignment {
        let of = |role| {
            self.by_subtopology(tasks, role)
                .into_iter()
                .map(|(it, partitions)| TaskIds { subtopology: it.id.clone(), partitions })
                .collect()
        };
        Assignment { active: of(Role::Active), standby: of(Role::Standby), warmup: Vec::new() }
    }

    fn inputs(&self, tasks: &Tasks, role: Role) -> Vec<(&str, Vec<i32>)> {
        let mut all = Vec::new();
        for (part, partitions) in self.by_subtopology(tasks, role) {
            for name in part.inputs() {
                let exists =
                    |at: &i32| self.layout.partitions.get(name).is_some_and(|count| at < count);
                all.push((&**name, partitions.iter().copied().filter(exists).collect()));
            }
        }
        all
    }

    pub(crate) fn reads(&self, member: &Thread) -> Vec<(&str, Vec<i32>)> {
        self.inputs(&member.roles(), Role::Active)
    }

    /// For interactive queries. The epoch is a hash of the list, so it holds across coordinators.
    /// It has the targets, because Streams counts the partitions of a topic in it: without a task that
    /// is on its way to another member, keys would lead to wrong hosts.
    pub(super) fn list_endpoints(&self) -> (i32, Vec<EndpointPartitions>) {
        let mut tasks: BTreeMap<_, Tasks> = BTreeMap::new();
        for (seat, target) in self.roster.seats.values().zip(self.targets.values()) {
            if let Some(endpoint) = &seat.own.endpoint {
                tasks.entry(endpoint.clone()).or_default().extend(target);
            }
        }
        let hash =
            hash_64(&postcard::to_stdvec(&(&tasks, &self.layout.partitions)).expect("plain data"));
        let all = tasks.into_iter().map(|(endpoint, tasks)| {
            let of = |role| {
                self.inputs(&tasks, role)
                    .into_iter()
                    .map(|(topic, partitions)| Partitions { topic: topic.to_owned(), partitions })
                    .collect()
            };
            EndpointPartitions { endpoint, active: of(Role::Active), standby: of(Role::Standby) }
        });
        (i32::try_from(hash >> 33).expect("31 bits").max(1), all.collect())
    }

    pub(crate) fn described(&self) -> DescribedGroup {
        let sized = |topics: &[_]| topics.iter().map(|it| self.layout.sized(it)).collect();
        let parts = self.topology.subtopologies.iter().map(|it| DescribedSubtopology {
            id: it.id.clone(),
            sources: it.sources.clone(),
            repartition_sinks: it.repartition_sinks.clone(),
            changelogs: sized(&it.changelogs),
            repartition_sources: sized(&it.repartition_sources),
        });
        let members = self.roster.seats.clone().into_iter().map(|(member, seat)| DescribedMember {
            assigned: self.assignment(&seat.own.roles()),
            target: self.targets.get(&member).map(|it| self.assignment(it)).unwrap_or_default(),
            member,
            epoch: seat.epoch,
            rack: seat.rack,
            client_id: seat.client_id,
            client_host: seat.client_host,
            topology_epoch: self.topology.epoch,
            process: seat.own.process,
            endpoint: seat.own.endpoint,
            tags: seat.own.tags,
            ..DescribedMember::default()
        });
        DescribedGroup {
            state: self.state().name().to_owned(),
            epoch: self.roster.epoch,
            target_epoch: self.roster.target_epoch,
            topology: Some(DescribedTopology {
                epoch: self.topology.epoch,
                subtopologies: Some(parts.collect()),
            }),
            members: members.collect(),
            ..DescribedGroup::default()
        }
    }
}
