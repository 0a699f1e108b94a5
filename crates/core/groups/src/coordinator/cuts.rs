//! Takes all groups of a coordinator through the rules of `group/cuts.rs` and `group/shelf.rs`,
//! after a log was cut or a topic was brought back.

use std::collections::BTreeSet;

use walrus_types::UptimeMs;

use super::Coordinator;
use crate::{At, Effect, Position, effects::AppendId, group::Group, typed::Typed};

/// The pause before a review that could not finish is repeated.
const AGAIN_MS: u64 = 50;
/// The longest such pause. An open transaction can hold an offset for minutes.
const AGAIN_MS_MAX: u64 = 2_000;

/// A pass over all groups that is due.
#[derive(Debug)]
pub(super) struct Review {
    pub(super) due: UptimeMs,
    pause_ms: u64,
    /// Commits from here on have seen the cut themselves.
    first_aware: AppendId,
    /// The groups whose members have joined again for this cut already.
    dismissed: BTreeSet<String>,
}

impl Coordinator {
    /// A log was cut, or a topic was brought back. The next [`Coordinator::tick`] adapts the groups.
    pub fn note_cut(&mut self, now: UptimeMs) {
        let first_aware = self.in_flight.next_id();
        self.review =
            Some(Review { due: now, pause_ms: AGAIN_MS, first_aware, dismissed: BTreeSet::new() });
    }

    pub(super) fn review_if_due(&mut self, at: At, out: &mut Vec<Effect>) {
        let Some(mut review) = self.review.take_if(|review| review.due <= at.now) else { return };
        let undeleted = self.topics.undeleted();
        let mut is_unfinished = self.in_flight.has_older_than(review.first_aware);
        for id in self.groups.keys().cloned().collect::<Vec<_>>() {
            if self.in_flight.is_full() {
                is_unfinished = true;
                break;
            }
            self.with_group(&id, at, out, |group, context| {
                let passes = [group.unshelve(&undeleted, context), group.obey_cuts(context)];
                is_unfinished |= passes.iter().any(|pass| pass.is_unfinished);
                let is_misled = passes.iter().any(|pass| pass.misleads_members);
                if is_misled && review.dismissed.insert(id.clone()) {
                    group.dismiss_members(context);
                }
            });
        }
        if is_unfinished {
            review.due = UptimeMs(at.now.0.saturating_add(review.pause_ms));
            review.pause_ms = (review.pause_ms * 2).min(AGAIN_MS_MAX);
            self.review = Some(review);
        }
    }

    /// The positions of all groups in the topics for which `is_wanted` holds, each with its group,
    /// topic and partition.
    pub fn positions(&self, is_wanted: impl Fn(&str) -> bool) -> Vec<GroupPosition> {
        let mut found = Vec::new();
        for group in self.groups.values() {
            for (topic, partition, offset) in group.offsets.iter() {
                if is_wanted(topic) {
                    found.push(GroupPosition::of(
                        group,
                        topic,
                        partition,
                        Position::Offset(offset.clone()),
                    ));
                }
            }
            let share = group.typed.as_ref().and_then(Typed::as_share);
            for (id, queue) in share.into_iter().flat_map(|share| &share.queues) {
                if is_wanted(&queue.topic) {
                    let position = Position::Queue(queue.stored.saved.clone());
                    found.push(GroupPosition::of(group, &queue.topic, id.partition.0, position));
                }
            }
        }
        found
    }

    /// The same for what is kept of the deleted topic with this name.
    pub fn shelved(&self, name: &str) -> Vec<GroupPosition> {
        let mut found = Vec::new();
        for group in self.groups.values() {
            for ((topic, partition), shelved) in &group.shelf {
                if topic == name {
                    found.push(GroupPosition::of(
                        group,
                        topic,
                        *partition,
                        shelved.position.clone(),
                    ));
                }
            }
        }
        found
    }
}

/// Where a group is in a partition.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct GroupPosition {
    pub group: String,
    pub topic: String,
    pub partition: i32,
    pub position: Position,
}

impl GroupPosition {
    fn of(group: &Group, topic: &str, partition: i32, position: Position) -> Self {
        Self { group: group.id.clone(), topic: topic.to_owned(), partition, position }
    }
}
