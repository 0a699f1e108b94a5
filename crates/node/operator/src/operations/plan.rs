//! What the plans of all kinds share: their input, their result, and lookups. Pure.

use std::collections::BTreeSet;

use walrus_admin_api::{
    ApiError, Code,
    plan::{Impact, TopicOrPartition},
};
use walrus_controller::seal::UnsafePlan;
use walrus_metadata::{Feature, Metadata, Node, NodeState, OperationRefusal, Steer, Topic, Work};
use walrus_types::{NodeId, PartitionIndex, TopicPartition};

use crate::operations::{
    node_change::{self, Facts, OnlyCopies, no_such_node},
    refusal,
};

/// The state that a plan is based on.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Known<'a> {
    pub facts: Facts<'a>,
    /// Client connections to the node that is changed, if known.
    pub clients: Option<u64>,
    /// The effects of a forced seal, for each segment that can be sealed by force.
    pub blocked: &'a [UnsafePlan],
}

/// A plan without its id and times.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Judged {
    pub changes: bool,
    pub effects: Vec<String>,
    /// Effects that an operator may not want.
    pub warnings: Vec<String>,
    /// What the warning about only copies stands for, if there is one.
    pub only_copies: Option<OnlyCopies>,
    /// Reasons why the plan cannot run.
    pub refusals: Vec<ApiError>,
    /// The effects in numbers.
    pub impact: Impact,
    /// The work that carries the plan out; `None` if there is none.
    pub work: Option<Work>,
    /// Whether the work differs from moment to moment, without a need for a new confirmation.
    pub work_varies: bool,
    /// Segments that are moved, rolled or copied.
    pub segments: u64,
}

impl Judged {
    /// Whether an operator who agreed to `work` and its `warnings` has agreed to this too. A
    /// warning that has gone, as when a new node becomes a voter, needs no new agreement.
    /// Neither does a warning about only copies whose partitions are all among `only_copies`.
    pub(crate) fn is_covered_by(
        &self,
        work: &Work,
        warnings: &[String],
        only_copies: Option<&OnlyCopies>,
    ) -> bool {
        if !self.work_varies && self.work.as_ref() != Some(work) {
            return false;
        }
        self.warnings.iter().all(|warning| match &self.only_copies {
            // The text names only a few partitions, so it cannot tell whether one is new.
            Some(current) if current.warning == *warning => {
                only_copies.is_some_and(|agreed| current.partitions.is_subset(&agreed.partitions))
            }
            _ => warnings.contains(warning),
        })
    }
}

/// The reason against a change that needs a newer feature level.
pub(super) fn not_finalised(feature: Feature) -> ApiError {
    let what = format!("this needs feature level {}", feature.since());
    ApiError::new(Code::OlderNodes, what)
        .hint("finish the upgrade first: walrusctl cluster features")
}

/// Adds a reason against the plan if a running operation conflicts with it.
pub(super) fn beside(metadata: &Metadata, mut judged: Judged) -> Judged {
    let Some(work) = &judged.work else { return judged };
    let mut running = metadata.operations().iter().filter(|(_, known)| known.is_running());
    if let Some((id, _)) = running.find(|(_, known)| known.work.keeps_out(work)) {
        judged.refusals.push(refusal::not_begun(&OperationRefusal::Busy { id: *id }));
        judged.work = None;
    }
    judged
}

pub(super) fn whole(number: usize) -> u64 {
    u64::try_from(number).unwrap_or(u64::MAX)
}

/// The plan of a change of a node, with `work` if it can run.
pub(super) fn of_node(plan: node_change::ChangeAssessment, work: Work) -> Judged {
    let node_change::ChangeAssessment { changes, effects, warnings, refusals, only_copies } = plan;
    let work = (changes && refusals.is_empty()).then_some(work);
    Judged { changes, effects, warnings, only_copies, refusals, work, ..Judged::default() }
}

/// A plan that can run.
pub(super) fn planned(work: Steer, segments: u64, effect: String) -> Judged {
    let work = Some(Work::Steer(work));
    let effects = vec![effect];
    Judged { changes: true, effects, work, segments, ..Judged::default() }
}

/// A plan that cannot run, with the reason and what to do next.
pub(super) fn refused(code: Code, what: String, next: impl Into<String>) -> Judged {
    Judged { refusals: vec![ApiError::new(code, what).hint(next.into())], ..Judged::default() }
}

/// A node that has not been removed.
pub(super) fn node_of(facts: Facts<'_>, id: NodeId) -> Result<&Node, ApiError> {
    let node = facts.metadata.node(id).filter(|node| node.state != NodeState::Removed);
    node.map(AsRef::as_ref).ok_or_else(|| no_such_node(id))
}

/// The named partitions without duplicates.
pub(super) fn these(
    metadata: &Metadata,
    places: &[TopicOrPartition],
) -> Result<Vec<TopicPartition>, ApiError> {
    let mut found = BTreeSet::new();
    for place in places {
        let topic = topic_of(metadata, &place.topic)?;
        let id = |partition| TopicPartition { topic: topic.id, partition };
        match place.partition {
            None => found.extend(topic.partitions().iter().map(|(index, _)| id(*index))),
            Some(index) if topic.partition(index).is_some() => {
                found.insert(id(index));
            }
            Some(_) => return Err(no_such_partition(place)),
        }
    }
    Ok(found.into_iter().collect())
}

pub(super) fn partition_of(
    metadata: &Metadata,
    topic: &str,
    index: PartitionIndex,
) -> Result<TopicPartition, ApiError> {
    let place = TopicOrPartition { topic: topic.to_owned(), partition: Some(index) };
    Ok(these(metadata, &[place])?[0])
}

pub(super) fn no_such_partition(place: &TopicOrPartition) -> ApiError {
    ApiError::new(Code::NotFound, format!("{place}: the topic has no such partition"))
}

fn topic_of<'a>(metadata: &'a Metadata, name: &str) -> Result<&'a Topic, ApiError> {
    metadata.topic_named(name).map(AsRef::as_ref).ok_or_else(|| {
        ApiError::new(Code::NotFound, format!("there is no topic {name:?}"))
            .hint("list topics with any Kafka client, like kcat -L")
    })
}

/// A partition as `TOPIC/PARTITION`, or by its id if the topic is deleted.
pub(super) fn partition_name(metadata: &Metadata, of: TopicPartition) -> String {
    match metadata.topic(of.topic) {
        Some(topic) => format!("{}/{}", topic.name, of.partition),
        None => of.to_string(),
    }
}

#[cfg(test)]
mod tests;
