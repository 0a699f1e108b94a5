//! Lays a topology over the topics of the cluster: finds its tasks, the internal topics that have to
//! be created, or what keeps it from running.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use walrus_wire::streams::{InternalTopic, Topology};

use super::topology::{self, JoinedTopic, PartitionCounts, Sizing};
use crate::{Topics, records::Task};

const TASKS_MAX: i64 = 20_000;
/// The greatest number of topics that an obstacle names.
const NAMES_MAX: usize = 10;

/// A topology on the topics as they are.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Layout {
    /// With an obstacle it has only the topics that were sized before the obstacle was found.
    pub partitions: PartitionCounts,
    /// There are none while there is an obstacle.
    pub tasks: BTreeSet<Task>,
    pub obstacle: Option<Obstacle>,
    /// The internal topics that have to be created, each with its number of partitions.
    pub missing: Vec<InternalTopic>,
}

/// What keeps a topology from running.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Obstacle {
    #[error("source topics are missing: {0}")]
    SourcesMissing(Names),
    #[error("topics that are joined differ in their number of partitions: {0}")]
    NotCopartitioned(Names),
    #[error("the topology has more than {TASKS_MAX} tasks")]
    TooManyTasks,
    #[error("the internal topic {topic} has {has} partitions, and needs {needs}")]
    WrongPartitions { topic: String, has: i32, needs: i32 },
    #[error("internal topics are missing: {0}")]
    InternalTopicsMissing(Names),
}

/// The first few of the topics that an obstacle concerns.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Names(Vec<String>);

impl Layout {
    /// Sizes the internal topics as Kafka does, unless those that exist fit only the other rule.
    pub(super) fn of(topology: &Topology, cluster: &dyn Topics) -> Self {
        let as_kafka = Self::by_rule(topology, Sizing::AsKafka, cluster);
        if as_kafka.has_wrong_partitions() {
            let by_all_inputs = Self::by_rule(topology, Sizing::ByAllInputs, cluster);
            if !by_all_inputs.has_wrong_partitions() {
                return by_all_inputs;
            }
        }
        as_kafka
    }

    fn by_rule(topology: &Topology, sizing: Sizing, cluster: &dyn Topics) -> Self {
        let mut layout = Self::default();
        layout.obstacle = layout.fill(topology, sizing, cluster).err();
        layout
    }

    const fn has_wrong_partitions(&self) -> bool {
        matches!(self.obstacle, Some(Obstacle::WrongPartitions { .. }))
    }

    /// Follows the records through the topology, and stops at the first obstacle.
    fn fill(
        &mut self,
        topology: &Topology,
        sizing: Sizing,
        cluster: &dyn Topics,
    ) -> Result<(), Obstacle> {
        self.look_up_sources(topology, cluster)?;
        topology::size_repartition_topics(topology, sizing, &mut self.partitions);
        self.copartition(topology)?;
        let task_counts = self.task_counts(topology)?;
        self.size_changelogs(topology, &task_counts);
        self.look_up_internal_topics(topology, cluster)?;
        for (subtopology, count) in task_counts.into_iter().enumerate() {
            self.tasks.extend((0..count).map(|partition| Task { partition, subtopology }));
        }
        Ok(())
    }

    fn look_up_sources(
        &mut self,
        topology: &Topology,
        cluster: &dyn Topics,
    ) -> Result<(), Obstacle> {
        let mut missing = Vec::new();
        for name in topology::sources(topology) {
            if let Some(topic) = cluster.find(name) {
                self.partitions.insert(name.clone(), topic.partitions);
            } else {
                missing.push(name);
            }
        }
        if missing.is_empty() { Ok(()) } else { Err(Obstacle::SourcesMissing(Names::of(missing))) }
    }

    /// Gives the topics of each join the same number of partitions.
    fn copartition(&mut self, topology: &Topology) -> Result<(), Obstacle> {
        for subtopology in &topology.subtopologies {
            for join in &subtopology.copartitioned {
                if let Some(topics) = topology::joined_topics(subtopology, join) {
                    self.equalize(&topics)?;
                }
            }
        }
        Ok(())
    }

    /// Gives all `topics` the number of the fixed ones among them, or else the greatest number.
    fn equalize(&mut self, topics: &[JoinedTopic<'_>]) -> Result<(), Obstacle> {
        let count_of = |topic: &JoinedTopic<'_>| self.partitions.get(topic.name).copied();
        let fixed = || topics.iter().filter(|topic| topic.is_fixed);
        let greatest_fixed = fixed().filter_map(count_of).max();
        let greatest = topics.iter().filter_map(count_of).max();
        let common = greatest_fixed.or(greatest).unwrap_or(0);
        if fixed().any(|topic| count_of(topic) != Some(common)) {
            let names = Names::of(topics.iter().map(|topic| topic.name));
            return Err(Obstacle::NotCopartitioned(names));
        }
        for topic in topics {
            self.partitions.insert(topic.name.clone(), common);
        }
        Ok(())
    }

    /// The number of tasks of each subtopology, in their order.
    fn task_counts(&self, topology: &Topology) -> Result<Vec<i32>, Obstacle> {
        let mut counts = Vec::new();
        for subtopology in &topology.subtopologies {
            counts.push(topology::task_count(subtopology, &self.partitions).unwrap_or(0));
        }
        let total: i64 = counts.iter().copied().map(i64::from).sum();
        if total > TASKS_MAX { Err(Obstacle::TooManyTasks) } else { Ok(counts) }
    }

    /// A changelog has one partition for each task, unless it is an input and has its size already.
    fn size_changelogs(&mut self, topology: &Topology, task_counts: &[i32]) {
        for (subtopology, count) in topology.subtopologies.iter().zip(task_counts) {
            for changelog in &subtopology.changelogs {
                self.partitions.entry(changelog.name.clone()).or_insert(*count);
            }
        }
    }

    /// Compares the internal topics with those of the cluster. None is listed as missing while
    /// another one has the wrong size, because the application could not run with it either.
    fn look_up_internal_topics(
        &mut self,
        topology: &Topology,
        cluster: &dyn Topics,
    ) -> Result<(), Obstacle> {
        let mut needed = BTreeMap::new();
        for subtopology in &topology.subtopologies {
            for topic in subtopology.repartition_sources.iter().chain(&subtopology.changelogs) {
                needed.insert(&topic.name, self.sized(topic));
            }
        }
        let mut missing = Vec::new();
        for topic in needed.into_values() {
            let Some(existing) = cluster.find(&topic.name) else {
                missing.push(topic);
                continue;
            };
            if existing.partitions != topic.partitions {
                return Err(Obstacle::WrongPartitions {
                    topic: topic.name,
                    has: existing.partitions,
                    needs: topic.partitions,
                });
            }
        }
        if missing.is_empty() {
            return Ok(());
        }
        let names = Names::of(missing.iter().map(|topic| &topic.name));
        self.missing = missing;
        Err(Obstacle::InternalTopicsMissing(names))
    }

    /// An internal topic with the number of partitions that it needs, if that is known.
    pub(super) fn sized(&self, topic: &InternalTopic) -> InternalTopic {
        let partitions = self.partitions.get(&topic.name).copied().unwrap_or(topic.partitions);
        InternalTopic { partitions, ..topic.clone() }
    }
}

impl Names {
    fn of<'a>(names: impl IntoIterator<Item = &'a String>) -> Self {
        Self(names.into_iter().take(NAMES_MAX).cloned().collect())
    }
}

impl fmt::Display for Names {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.join(", "))
    }
}
