//! Takes all groups of a coordinator through the rules of `group/cuts.rs` and `group/shelf.rs`,
//! after a log was cut or a topic was brought back. It also lists the positions that a cut would
//! affect.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use walrus_types::UptimeMs;

use super::Coordinator;
use crate::{
    At, Effect, Position, UndeletedTopic, effects::AppendId, group::Group, in_flight::Context,
};

/// The pause before a review that could not finish is repeated. It doubles each time.
const PAUSE_MS: u64 = 50;
/// The longest such pause. An open transaction can hold an offset for minutes.
const PAUSE_MS_MAX: u64 = 2_000;

/// A pass over all groups, which is repeated until nothing is left to do.
#[derive(Debug)]
pub(super) struct Review {
    /// When the next pass begins.
    pub(super) due: UptimeMs,
    /// The pause after the next pass, if that does not finish either.
    pause_ms: u64,
    /// The first append after the cut. Commits from there on have followed the cut themselves.
    first_after_cut: AppendId,
    /// The groups whose members were removed for this cut. A later pass leaves their members alone.
    dismissed: BTreeSet<String>,
}

/// Where a group is in a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupPosition {
    pub group: String,
    pub topic: String,
    pub partition: i32,
    pub position: Position,
}

impl Coordinator {
    /// A log was cut, or a topic was brought back. The next [`Coordinator::tick`] adapts the groups.
    pub fn note_cut(&mut self, now: UptimeMs) {
        self.review = Some(Review {
            due: now,
            pause_ms: PAUSE_MS,
            first_after_cut: self.in_flight.next_id(),
            dismissed: BTreeSet::new(),
        });
    }

    pub(super) fn review_if_due(&mut self, at: At, out: &mut Vec<Effect>) {
        let Some(mut review) = self.review.take_if(|review| review.due <= at.now) else { return };
        // A commit from before the cut can still bring an offset that lies beyond it.
        let has_older_appends = self.in_flight.has_older_than(review.first_after_cut);
        let is_finished = self.review_groups(&mut review, at, out);
        if has_older_appends || !is_finished {
            review.due = UptimeMs(at.now.0.saturating_add(review.pause_ms));
            review.pause_ms = (review.pause_ms * 2).min(PAUSE_MS_MAX);
            self.review = Some(review);
        }
    }

    /// Makes one pass over all groups. Returns whether it has left nothing to do.
    fn review_groups(&mut self, review: &mut Review, at: At, out: &mut Vec<Effect>) -> bool {
        let undeleted = self.topics.undeleted();
        let ids: Vec<String> = self.groups.keys().cloned().collect();
        let mut is_finished = true;
        for id in ids {
            if self.in_flight.is_full() {
                return false;
            }
            self.with_group(&id, at, out, |group, context| {
                is_finished &= review.adapt(group, &undeleted, context);
            });
        }
        is_finished
    }

    /// The offsets and queues of all groups in the topics for which `is_wanted` holds.
    pub fn positions(&self, is_wanted: impl Fn(&str) -> bool) -> Vec<GroupPosition> {
        let mut found = Vec::new();
        for group in self.groups.values() {
            for (topic, partition, offset) in group.offsets.iter() {
                if is_wanted(topic) {
                    let position = Position::Offset(offset.clone());
                    found.push(GroupPosition::of(group, topic, partition, position));
                }
            }
            let Some(share) = group.as_share() else { continue };
            for (id, queue) in &share.queues {
                if is_wanted(&queue.topic) {
                    let position = Position::Queue(queue.stored.saved.clone());
                    found.push(GroupPosition::of(group, &queue.topic, id.partition.0, position));
                }
            }
        }
        found
    }

    /// The positions of all groups that are kept for the deleted topic with this name.
    pub fn shelved(&self, name: &str) -> Vec<GroupPosition> {
        let mut found = Vec::new();
        for group in self.groups.values() {
            for ((topic, partition), shelved) in &group.shelf {
                if topic == name {
                    let position = shelved.position.clone();
                    found.push(GroupPosition::of(group, topic, *partition, position));
                }
            }
        }
        found
    }
}

impl Review {
    /// Adapts one group. Returns whether it has left nothing to do.
    fn adapt(
        &mut self,
        group: &mut Group,
        undeleted: &[UndeletedTopic],
        context: &mut Context<'_>,
    ) -> bool {
        // A queue that comes back from the shelf may lie beyond a cut, so the cuts come second.
        let of_shelf = group.unshelve(undeleted, context);
        let of_cuts = group.follow_cuts(context);
        let findings = of_shelf.or(of_cuts);
        if findings.misleads_members && !self.dismissed.contains(&group.id) {
            self.dismissed.insert(group.id.clone());
            group.dismiss_members(context);
        }
        !findings.is_unfinished
    }
}

impl GroupPosition {
    fn of(group: &Group, topic: &str, partition: i32, position: Position) -> Self {
        Self { group: group.id.clone(), topic: topic.to_owned(), partition, position }
    }
}
