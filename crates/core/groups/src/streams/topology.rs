//! What follows from a topology alone: whether it is valid, and how many partitions its repartition
//! topics need for given source topics.
//!
//! A subtopology reads source topics, which the user creates, and repartition topics, which other
//! subtopologies write. It keeps its state in changelog topics. Repartition topics and changelog
//! topics are the internal topics.

use std::collections::{BTreeMap, BTreeSet};

use walrus_wire::streams::{Copartitioned, Subtopology, Topology};

use crate::{GroupError, java_hash};

const SUBTOPOLOGIES_MAX: usize = 500;
const TOPICS_MAX: usize = 5_000;

/// The number of partitions that each topic has or needs, by name.
pub(super) type PartitionCounts = BTreeMap<String, i32>;

/// When a subtopology passes its number of tasks on to the repartition topics that it writes. The
/// two rules differ only if it reads a repartition topic and another, smaller topic.
#[derive(Debug, Clone, Copy)]
pub(super) enum Sizing {
    /// At its turn in Kafka's order, from those of its inputs that have a size by then. So an
    /// application can take its internal topics from Kafka to Walrus, and back.
    AsKafka,
    /// When all its inputs have a size. Walrus 0.3.0 has created topics by this rule.
    ByAllInputs,
}

/// One of several topics that are joined, and so need the same number of partitions.
#[derive(Debug)]
pub(super) struct JoinedTopic<'a> {
    pub name: &'a String,
    /// Whether its number is given: it is a source topic, or the topology declares the number.
    pub is_fixed: bool,
}

/// Checks the topology of a member that joins.
pub(super) fn validate(topology: &Topology) -> Result<(), GroupError> {
    let invalid = |why| Err(GroupError::InvalidTopology(why));
    let subtopologies = &topology.subtopologies;
    if subtopologies.len() > SUBTOPOLOGIES_MAX || topology.topics().count() > TOPICS_MAX {
        return invalid("it has more than 500 subtopologies or 5000 topics");
    }
    let ids: BTreeSet<&String> = subtopologies.iter().map(|subtopology| &subtopology.id).collect();
    if ids.len() < subtopologies.len() {
        return invalid("two subtopologies have the same id");
    }
    for subtopology in subtopologies {
        validate_subtopology(subtopology)?;
    }
    if !sources_reach_all_inputs(topology) {
        return invalid("no source topic leads to one of its repartition topics");
    }
    Ok(())
}

fn validate_subtopology(subtopology: &Subtopology) -> Result<(), GroupError> {
    if !subtopology.source_patterns.is_empty() {
        let why = "sources by regular expression need group.protocol=classic";
        return Err(GroupError::Invalid(why));
    }
    if subtopology.changelogs.iter().any(|changelog| changelog.partitions != 0) {
        return Err(GroupError::InvalidTopology("a changelog topic has a number of partitions"));
    }
    let has_inputs = subtopology.inputs().next().is_some();
    let has_joined_topics =
        subtopology.copartitioned.iter().all(|join| joined_topics(subtopology, join).is_some());
    if !has_inputs || !has_joined_topics {
        return Err(GroupError::InvalidTopology("a subtopology lacks a source topic"));
    }
    Ok(())
}

/// Whether every input gets a number of partitions once the source topics exist. That does not
/// depend on their sizes, so each is taken to have one partition.
fn sources_reach_all_inputs(topology: &Topology) -> bool {
    let mut counts: PartitionCounts = sources(topology).map(|name| (name.clone(), 1)).collect();
    size_repartition_topics(topology, Sizing::AsKafka, &mut counts);
    let mut inputs = topology.subtopologies.iter().flat_map(Subtopology::inputs);
    inputs.all(|name| counts.contains_key(name))
}

/// The names of all source topics.
pub(super) fn sources(topology: &Topology) -> impl Iterator<Item = &String> {
    topology.subtopologies.iter().flat_map(|subtopology| &subtopology.sources)
}

/// Adds the repartition topics to `counts`, which has the source topics. Each gets the partitions
/// that it declares, or else one for each task that writes to it.
pub(super) fn size_repartition_topics(
    topology: &Topology,
    sizing: Sizing,
    counts: &mut PartitionCounts,
) {
    for subtopology in &topology.subtopologies {
        for topic in &subtopology.repartition_sources {
            if topic.partitions > 0 {
                counts.insert(topic.name.clone(), topic.partitions);
            }
        }
    }
    match sizing {
        Sizing::AsKafka => size_in_rounds(in_order_of_kafka(topology), counts),
        Sizing::ByAllInputs => {
            let mut waiting: Vec<&Subtopology> = topology.subtopologies.iter().collect();
            while let Some(index) = next_to_size(&waiting, counts) {
                size_sinks(waiting.remove(index), counts);
            }
        }
    }
}

/// Goes through the subtopologies again and again, until a round finds none with a sized input.
fn size_in_rounds(mut waiting: Vec<&Subtopology>, counts: &mut PartitionCounts) {
    loop {
        let mut later = Vec::new();
        for &subtopology in &waiting {
            if task_count(subtopology, counts).is_some() {
                size_sinks(subtopology, counts);
            } else {
                later.push(subtopology);
            }
        }
        if later.len() == waiting.len() {
            return;
        }
        waiting = later;
    }
}

fn size_sinks(subtopology: &Subtopology, counts: &mut PartitionCounts) {
    let tasks = task_count(subtopology, counts).unwrap_or(0);
    for sink in &subtopology.repartition_sinks {
        counts.entry(sink.clone()).or_insert(tasks);
    }
}

/// Kafka keeps the subtopologies in a Java `HashMap` by id, and visits them bucket by bucket. Such a
/// map has 16 buckets, and doubles them while it is more than three quarters full.
fn in_order_of_kafka(topology: &Topology) -> Vec<&Subtopology> {
    let mut subtopologies: Vec<&Subtopology> = topology.subtopologies.iter().collect();
    let buckets = (subtopologies.len() * 4).div_ceil(3).next_power_of_two().max(16);
    subtopologies.sort_by_cached_key(|subtopology| {
        let hash = java_hash(&subtopology.id).cast_unsigned();
        (hash ^ (hash >> 16)) as usize % buckets
    });
    subtopologies
}

/// The index of a subtopology whose number of tasks is known.
fn next_to_size(waiting: &[&Subtopology], counts: &PartitionCounts) -> Option<usize> {
    let is_sized = |name: &String| counts.contains_key(name);
    let with_all_inputs = waiting.iter().position(|subtopology| subtopology.inputs().all(is_sized));
    // Joins by foreign key form circles, in which no subtopology knows all its inputs first.
    with_all_inputs
        .or_else(|| waiting.iter().position(|subtopology| subtopology.inputs().any(is_sized)))
}

/// A subtopology has one task for each partition of its largest input. `None` if `counts` has none of
/// its inputs.
pub(super) fn task_count(subtopology: &Subtopology, counts: &PartitionCounts) -> Option<i32> {
    subtopology.inputs().filter_map(|name| counts.get(name).copied()).max()
}

/// The topics of a join. `None` if one of its indexes is not in the lists of the subtopology.
pub(super) fn joined_topics<'a>(
    subtopology: &'a Subtopology,
    join: &Copartitioned,
) -> Option<Vec<JoinedTopic<'a>>> {
    let mut topics = Vec::new();
    for &index in &join.sources {
        let name = subtopology.sources.get(usize::try_from(index).ok()?)?;
        topics.push(JoinedTopic { name, is_fixed: true });
    }
    for &index in &join.repartition_sources {
        let topic = subtopology.repartition_sources.get(usize::try_from(index).ok()?)?;
        topics.push(JoinedTopic { name: &topic.name, is_fixed: topic.partitions > 0 });
    }
    Some(topics)
}
