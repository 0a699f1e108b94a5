//! Checks a topology, and finds its tasks and the partitions of its internal topics.

use std::collections::{BTreeMap, BTreeSet};

use walrus_wire::streams::{Copartitioned, InternalTopic, Status, Subtopology, Topology};

use crate::{GroupError, Topics, records::Task};

const SUBTOPOLOGIES_MAX: usize = 500;
const TOPICS_MAX: usize = 5_000;
const TASKS_MAX: i64 = 20_000;
/// In a status.
const NAMES_MAX: usize = 10;

// Codes of a status.
const SOURCES_MISSING: i8 = 1;
const WRONG_PARTITIONS: i8 = 2;
const INTERNAL_TOPICS_MISSING: i8 = 3;

/// A topology on the topics as they are.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Layout {
    /// The partitions that each topic has or needs.
    pub partitions: BTreeMap<String, i32>,
    /// Empty if there is an obstacle.
    pub tasks: BTreeSet<Task>,
    pub obstacle: Option<Status>,
    pub missing: Vec<InternalTopic>,
}

pub(super) fn check(topology: &Topology) -> Result<(), GroupError> {
    let all = &topology.subtopologies;
    let invalid = |why| Err(GroupError::InvalidTopology(why));
    if all.len() > SUBTOPOLOGIES_MAX || topology.topics().count() > TOPICS_MAX {
        return invalid("it has more than 500 subtopologies or 5000 topics");
    }
    if all.iter().map(|it| &it.id).collect::<BTreeSet<_>>().len() < all.len() {
        return invalid("two subtopologies have the same id");
    }
    for part in all {
        if !part.source_patterns.is_empty() {
            return Err(GroupError::Invalid(
                "sources by regular expression need group.protocol=classic",
            ));
        }
        if part.changelogs.iter().any(|it| it.partitions != 0) {
            return invalid("a changelog topic has a number of partitions");
        }
        if part.inputs().next().is_none()
            || part.copartitioned.iter().any(|it| together(part, it).is_none())
        {
            return invalid("a subtopology lacks a source topic");
        }
    }
    let mut counts = all.iter().flat_map(|it| &it.sources).map(|name| (name.clone(), 1)).collect();
    derive(topology, &mut counts);
    if all.iter().flat_map(Subtopology::inputs).any(|name| !counts.contains_key(name)) {
        return invalid("no source topic leads to one of its repartition topics");
    }
    Ok(())
}

impl Layout {
    pub(super) fn of(topology: &Topology, topics: &dyn Topics) -> Self {
        let mut layout = Self::default();
        layout.obstacle = layout.fill(topology, topics).err();
        layout
    }

    fn fill(&mut self, topology: &Topology, topics: &dyn Topics) -> Result<(), Status> {
        let all = &topology.subtopologies;
        let counts = &mut self.partitions;
        let sources = || all.iter().flat_map(|it| &it.sources);
        counts.extend(
            sources().filter_map(|name| Some((name.clone(), topics.find(name)?.partitions))),
        );
        none_of(
            sources().filter(|name| !counts.contains_key(*name)),
            SOURCES_MISSING,
            "source topics are missing",
        )?;
        derive(topology, counts);
        copartition(all, counts)?;
        let widths: Vec<i32> = all.iter().map(|part| width(part, counts).unwrap_or(0)).collect();
        if widths.iter().copied().map(i64::from).sum::<i64>() > TASKS_MAX {
            return Err(Status {
                code: WRONG_PARTITIONS,
                detail: format!("the topology has more than {TASKS_MAX} tasks"),
            });
        }
        for (part, width) in all.iter().zip(&widths) {
            for log in &part.changelogs {
                counts.entry(log.name.clone()).or_insert(*width);
            }
        }
        let internal =
            all.iter().flat_map(|it| it.repartition_sources.iter().chain(&it.changelogs));
        let mut missing = Vec::new();
        for (name, topic) in
            internal.map(|it| (&it.name, self.sized(it))).collect::<BTreeMap<_, _>>()
        {
            match topics.find(name).map(|it| it.partitions) {
                None => missing.push(topic),
                Some(has) if has == topic.partitions => {}
                Some(has) => {
                    return Err(Status {
                        code: WRONG_PARTITIONS,
                        detail: format!(
                            "the internal topic {name} has {has} partitions, and needs {}",
                            topic.partitions
                        ),
                    });
                }
            }
        }
        self.missing = missing;
        none_of(
            self.missing.iter().map(|it| &it.name),
            INTERNAL_TOPICS_MISSING,
            "internal topics are missing",
        )?;
        let of =
            |(subtopology, width)| (0..width).map(move |partition| Task { partition, subtopology });
        self.tasks = widths.into_iter().enumerate().flat_map(of).collect();
        Ok(())
    }

    pub(super) fn sized(&self, topic: &InternalTopic) -> InternalTopic {
        InternalTopic {
            partitions: self.partitions.get(&topic.name).copied().unwrap_or(topic.partitions),
            ..topic.clone()
        }
    }
}

/// A repartition topic has its declared partitions, or one for each task that writes to it.
fn derive(topology: &Topology, counts: &mut BTreeMap<String, i32>) {
    let read = topology.subtopologies.iter().flat_map(|it| &it.repartition_sources);
    counts.extend(read.filter(|it| it.partitions > 0).map(|it| (it.name.clone(), it.partitions)));
    let mut left: Vec<&Subtopology> = topology.subtopologies.iter().collect();
    loop {
        let is_known = |it: &&Subtopology| it.inputs().all(|name| counts.contains_key(name));
        // Joins by foreign key form circles, in which some inputs have to do.
        let next = left
            .iter()
            .position(is_known)
            .or_else(|| left.iter().position(|it| width(it, counts).is_some()));
        let Some(part) = next.map(|at| left.remove(at)) else { return };
        let tasks = width(part, counts).unwrap_or(0);
        for sink in &part.repartition_sinks {
            counts.entry(sink.clone()).or_insert(tasks);
        }
    }
}

/// Gives topics that are joined the same number of partitions.
fn copartition(all: &[Subtopology], counts: &mut BTreeMap<String, i32>) -> Result<(), Status> {
    for group in
        all.iter().flat_map(|part| part.copartitioned.iter().filter_map(|it| together(part, it)))
    {
        // A fixed number counts before the greatest one.
        let common = group
            .iter()
            .filter_map(|(name, is_fixed)| Some((*is_fixed, *counts.get(*name)?)))
            .max()
            .map_or(0, |it| it.1);
        if group.iter().any(|(name, is_fixed)| *is_fixed && counts.get(*name) != Some(&common)) {
            none_of(
                group.iter().map(|it| it.0),
                WRONG_PARTITIONS,
                "topics that are joined differ in their number of partitions",
            )?;
        }
        counts.extend(group.iter().map(|(name, _)| (String::clone(name), common)));
    }
    Ok(())
}

fn width(part: &Subtopology, counts: &BTreeMap<String, i32>) -> Option<i32> {
    part.inputs().filter_map(|name| counts.get(name).copied()).max()
}

/// The topics of a copartition group, each with whether its number of partitions is fixed.
fn together<'a>(part: &'a Subtopology, group: &Copartitioned) -> Option<Vec<(&'a String, bool)>> {
    let index = |at: &i16| usize::try_from(*at).ok();
    let sources = group.sources.iter().map(|at| Some((part.sources.get(index(at)?)?, true)));
    let internal =
        group.repartition_sources.iter().map(|at| part.repartition_sources.get(index(at)?));
    sources.chain(internal.map(|topic| topic.map(|it| (&it.name, it.partitions > 0)))).collect()
}

fn none_of<'a>(
    names: impl Iterator<Item = &'a String>,
    code: i8,
    what: &str,
) -> Result<(), Status> {
    let names: Vec<&str> = names.take(NAMES_MAX).map(String::as_str).collect();
    if names.is_empty() {
        Ok(())
    } else {
        Err(Status { code, detail: format!("{what}: {}", names.join(", ")) })
    }
}
