//! Turns the decisions for the partitions of a group into its status.

use tokio::time::Instant;
use walrus_admin_api::link::{
    Agreement, DifferenceCause, GroupObstacle, OffsetDifference, WorksAt,
};
use walrus_link::groups::{Cause, Decision, LastComparison, Sides};
use walrus_metadata::link::Stage;
use walrus_types::TopicPartition;

use super::group::Group;
use crate::{known_groups::KnownGroup, source::Halt};

/// The greatest number of differences that are listed for a group.
const DIFFERENCES_MAX: usize = 10;

/// One partition of a group.
pub(super) struct Compared {
    pub id: TopicPartition,
    pub sides: Sides,
    pub decision: Decision,
    /// Whether the source still has the next record of the group, and the mirror begins after it.
    pub is_before_start: bool,
}

/// A group whose comparison has succeeded.
pub(super) struct Outcome<'a> {
    pub group: &'a Group<'a>,
    pub partitions: &'a [Compared],
    pub has_members_at_source: bool,
}

/// Keeps what the next comparison needs.
pub(super) fn remember(known: &mut KnownGroup, partitions: &[Compared]) {
    known.seen = partitions.iter().map(|compared| (compared.id, compared.decision.seen)).collect();
}

/// Records that the group could not be compared.
pub(super) fn write_failure(
    known: &mut KnownGroup,
    group: &Group<'_>,
    why: &Halt,
    obstacle: Option<GroupObstacle>,
) {
    known.set_unknown(why.to_string());
    known.status.obstacle = if group.has_members { None } else { obstacle.map(Into::into) };
    if group.has_members {
        known.status.works_at = WorksAt::Here.into();
    } else if known.status.works_at != WorksAt::Source {
        known.status.works_at = WorksAt::Nowhere.into();
    }
}

impl Outcome<'_> {
    /// Why no member may join here.
    pub(super) fn obstacle(&self) -> Option<GroupObstacle> {
        if self.has_members_at_source {
            return Some(GroupObstacle::MembersAtSource);
        }
        let mut partitions = self.partitions.iter();
        let first = partitions.find(|compared| compared.decision.holds_back(&compared.sides))?;
        Some(match first.decision.cause {
            Some(Cause::Removed) => GroupObstacle::OffsetsRemoved,
            _ => GroupObstacle::RecordsMissing,
        })
    }

    pub(super) fn write_to(&self, known: &mut KnownGroup) {
        let mut differences = self.differences();
        let agreement = self.agreement(&differences);
        let obstacle = self.obstacle();
        if agreement == Agreement::Differs {
            known.differs_since.get_or_insert_with(Instant::now);
        } else {
            known.differs_since = None;
        }
        known.last = LastComparison::of(obstacle.is_some(), self.reads_mirror());
        // A round does not see an open transaction, so a release stays for the members that wait.
        // One that was given without the source ends when the source responds again.
        let is_needed = obstacle.is_some() || known.current_wait().is_some();
        let last_obstacle = known.status.obstacle.as_deref().and_then(GroupObstacle::find);
        known.is_released &= is_needed && last_obstacle != Some(GroupObstacle::NotCompared);
        // Members that have started at the source since then would process each record twice.
        if obstacle == Some(GroupObstacle::MembersAtSource) && last_obstacle != obstacle {
            known.is_released = false;
        }

        let status = &mut known.status;
        status.works_at = self.works_at().into();
        status.offsets = agreement.into();
        status.is_current = differences.is_empty();
        status.differing = differences.len() as u64;
        differences.truncate(DIFFERENCES_MAX);
        status.differences = differences;
        status.obstacle = if self.group.has_members { None } else { obstacle.map(Into::into) };
        status.problem = None;
    }

    /// Whether the group reads a topic whose promotion has not begun.
    fn reads_mirror(&self) -> bool {
        let metadata = &self.group.metadata;
        let mut linked = self
            .partitions
            .iter()
            .filter_map(|compared| metadata.topic(compared.id.topic)?.linked());
        linked.any(|linked| linked.stage == Stage::Mirror)
    }

    const fn works_at(&self) -> WorksAt {
        match (self.has_members_at_source, self.group.has_members) {
            (true, true) => WorksAt::Both,
            (true, false) => WorksAt::Source,
            (false, true) => WorksAt::Here,
            (false, false) => WorksAt::Nowhere,
        }
    }

    /// A group with members has one word, whether or not it has committed since the last copy.
    fn agreement(&self, differences: &[OffsetDifference]) -> Agreement {
        if differences.iter().any(OffsetDifference::needs_operator) {
            return Agreement::Differs;
        }
        let is_reversed = self.partitions.iter().any(|compared| compared.sides.is_reversed);
        if self.has_members_at_source || (self.group.has_members && is_reversed) {
            return Agreement::Following;
        }
        if differences.iter().any(|difference| difference.cause != DifferenceCause::Moved) {
            return Agreement::Behind;
        }
        if self.group.has_members || !differences.is_empty() {
            return Agreement::Moved;
        }
        Agreement::Copied
    }

    /// All differences. Those that need an operator come first.
    fn differences(&self) -> Vec<OffsetDifference> {
        let mut differences = Vec::new();
        for Compared { id, decision, is_before_start, .. } in self.partitions {
            let before_start = is_before_start.then_some(DifferenceCause::BeforeStart);
            let Some(cause) = decision.cause.map(named).or(before_start) else { continue };
            let Some(topic) = self.group.metadata.topic(id.topic) else { continue };
            differences.push(OffsetDifference {
                topic: topic.name.to_string(),
                partition: id.partition.0,
                here: decision.seen.here(),
                source: decision.seen.source(),
                cause: cause.into(),
            });
        }
        differences.sort_by_key(|difference| !difference.needs_operator());
        differences
    }
}

const fn named(cause: Cause) -> DifferenceCause {
    match cause {
        Cause::NotCopiedYet => DifferenceCause::NotCopiedYet,
        Cause::NotSentYet => DifferenceCause::NotSentYet,
        Cause::Moved => DifferenceCause::Moved,
        Cause::Conflict => DifferenceCause::Conflict,
        Cause::AfterCut => DifferenceCause::AfterCut,
        Cause::PastEnd => DifferenceCause::PastEnd,
        Cause::Removed => DifferenceCause::Removed,
    }
}
