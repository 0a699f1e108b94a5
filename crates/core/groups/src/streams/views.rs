//! A Streams group as its members and operators see it.

use std::collections::BTreeMap;

use walrus_types::hash::hash_64;
use walrus_wire::streams::{
    Assignment, DescribedGroup, DescribedMember, DescribedSubtopology, DescribedTopology, Endpoint,
    EndpointPartitions, InternalTopic, Partitions, Subtopology, TaskIds,
};

use super::{
    Endpoints, StreamsGroup,
    assignor::{self, Tasks},
};
use crate::{
    State,
    records::{Role, Seat, Thread},
};

impl StreamsGroup {
    pub(crate) fn state(&self) -> State {
        if self.roster.seats.is_empty() {
            return State::Empty;
        }
        if self.layout.obstacle.is_some() {
            return State::NotReady;
        }
        if !self.roster.has_current_targets() || self.delayed_until.is_some() {
            return State::Assigning;
        }
        if self.roster.seats.iter().any(|(id, seat)| !self.is_at_target(id, seat)) {
            return State::Reconciling;
        }
        State::Stable
    }

    /// Tasks in the form of Kafka's messages.
    pub(super) fn assignment(&self, tasks: &Tasks) -> Assignment {
        Assignment {
            active: self.task_ids(tasks, Role::Active),
            standby: self.task_ids(tasks, Role::Standby),
            warmup: Vec::new(),
        }
    }

    fn task_ids(&self, tasks: &Tasks, role: Role) -> Vec<TaskIds> {
        let mut task_ids = Vec::new();
        for (subtopology, partitions) in self.by_subtopology(tasks, role) {
            task_ids.push(TaskIds { subtopology: subtopology.id.clone(), partitions });
        }
        task_ids
    }

    /// The partitions that a member reads, by topic.
    pub(crate) fn partitions_of(&self, member: &Thread) -> Vec<(&str, Vec<i32>)> {
        self.input_partitions(&member.tasks(), Role::Active)
    }

    /// The input partitions of the tasks with this role, by topic.
    fn input_partitions(&self, tasks: &Tasks, role: Role) -> Vec<(&str, Vec<i32>)> {
        let mut by_topic = Vec::new();
        for (subtopology, partitions) in self.by_subtopology(tasks, role) {
            for name in subtopology.inputs() {
                // An input can have fewer partitions than its subtopology has tasks.
                let count = self.layout.partitions.get(name).copied();
                let exists = |partition: &i32| count.is_some_and(|count| *partition < count);
                let existing = partitions.iter().copied().filter(exists).collect();
                by_topic.push((name.as_str(), existing));
            }
        }
        by_topic
    }

    /// The partitions of the tasks with this role, by subtopology.
    fn by_subtopology(&self, tasks: &Tasks, role: Role) -> Vec<(&Subtopology, Vec<i32>)> {
        let mut by_index: BTreeMap<usize, Vec<i32>> = BTreeMap::new();
        for (task, task_role) in tasks {
            if *task_role == role {
                by_index.entry(task.subtopology).or_default().push(task.partition);
            }
        }
        let mut by_subtopology = Vec::new();
        for (index, partitions) in by_index {
            // The tasks of a loaded member need not belong to the loaded topology.
            if let Some(subtopology) = self.topology.subtopologies.get(index) {
                by_subtopology.push((subtopology, partitions));
            }
        }
        by_subtopology
    }

    /// Lists the partitions of each endpoint, for interactive queries.
    ///
    /// The list follows the targets, and not what the members have. Streams counts the partitions of
    /// a topic in it, so without a task that is on its way, keys would lead to wrong hosts.
    pub(super) fn list_endpoints(&self) -> Endpoints {
        let mut tasks_by_endpoint: BTreeMap<Endpoint, Tasks> = BTreeMap::new();
        for (id, seat) in &self.roster.seats {
            if let Some(endpoint) = &seat.own.endpoint
                && let Some(target) = self.targets.get(id)
            {
                tasks_by_endpoint.entry(endpoint.clone()).or_default().extend(target);
            }
        }
        let epoch = self.endpoints_epoch(&tasks_by_endpoint);
        let mut list = Vec::new();
        for (endpoint, tasks) in tasks_by_endpoint {
            let active = self.served_partitions(&tasks, Role::Active);
            let standby = self.served_partitions(&tasks, Role::Standby);
            list.push(EndpointPartitions { endpoint, active, standby });
        }
        Endpoints { epoch, list }
    }

    /// The epoch is a hash of what the list is made from, so every coordinator finds the same one
    /// without a record. It is positive, which the epoch of a member without a list is not.
    fn endpoints_epoch(&self, tasks_by_endpoint: &BTreeMap<Endpoint, Tasks>) -> i32 {
        let contents = (tasks_by_endpoint, &self.layout.partitions);
        let hash = hash_64(&postcard::to_vec(&contents).expect("plain data"));
        i32::try_from(hash >> 33).expect("31 bits").max(1)
    }

    fn served_partitions(&self, tasks: &Tasks, role: Role) -> Vec<Partitions> {
        let by_topic = self.input_partitions(tasks, role).into_iter();
        by_topic.map(|(topic, partitions)| Partitions { topic: topic.into(), partitions }).collect()
    }

    /// The group for StreamsGroupDescribe. The caller adds its name.
    pub(crate) fn described(&self) -> DescribedGroup {
        let members = self.roster.seats.iter().map(|(id, seat)| self.described_member(id, seat));
        DescribedGroup {
            assignor: Some(assignor::NAME.to_owned()),
            state: self.state().name().to_owned(),
            epoch: self.roster.epoch,
            target_epoch: self.roster.target_epoch,
            topology: Some(self.described_topology()),
            members: members.collect(),
            ..DescribedGroup::default()
        }
    }

    fn described_topology(&self) -> DescribedTopology {
        let sized = |topics: &[InternalTopic]| -> Vec<InternalTopic> {
            topics.iter().map(|topic| self.layout.sized(topic)).collect()
        };
        let mut subtopologies = Vec::new();
        for subtopology in &self.topology.subtopologies {
            subtopologies.push(DescribedSubtopology {
                id: subtopology.id.clone(),
                sources: subtopology.sources.clone(),
                repartition_sinks: subtopology.repartition_sinks.clone(),
                changelogs: sized(&subtopology.changelogs),
                repartition_sources: sized(&subtopology.repartition_sources),
            });
        }
        DescribedTopology { epoch: self.topology.epoch, subtopologies: Some(subtopologies) }
    }

    fn described_member(&self, id: &str, seat: &Seat<Thread>) -> DescribedMember {
        let thread = &seat.own;
        DescribedMember {
            member: id.to_owned(),
            epoch: seat.epoch,
            rack: seat.rack.clone(),
            client_id: seat.client_id.clone(),
            client_host: seat.client_host.clone(),
            topology_epoch: self.topology.epoch,
            process: thread.process.clone(),
            endpoint: thread.endpoint.clone(),
            tags: thread.tags.clone(),
            assigned: self.assignment(&thread.tasks()),
            target: self.targets.get(id).map(|target| self.assignment(target)).unwrap_or_default(),
            ..DescribedMember::default()
        }
    }
}
