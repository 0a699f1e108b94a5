//! Recognises a disk that has gone back in time, such as a restored snapshot or a cloned volume.
//!
//! Each node has a [`Mark`] that only rises, and its [`Past`] has the last mark of each recent broker
//! epoch. A node shows a mark to others only when it is durable, and they remember the newest one.
//! So after a crash, a node's past includes every mark that others remember. If it lacks one, the
//! disk is older than it has been (M22).

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use walrus_types::{BrokerEpoch, ReplicaId, planted};

/// The broker epochs that a past lists. A witness that was away for more restarts proves nothing.
const EPOCHS_MAX: usize = 32;

/// How far the disks of a node have come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Mark {
    /// A broker epoch that the cluster has registered, so no other copy of the disk has had it.
    pub broker_epoch: BrokerEpoch,
    /// Rises while the node writes.
    pub count: u64,
}

/// The last mark of each recent broker epoch of a node, the oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Past(Vec<Mark>);

/// What a mark that a witness remembers says about a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MarkComparison {
    /// The node has passed that mark.
    Passed,
    /// Its disk is older than that mark. It may lack records, metadata and votes.
    SetBack,
    /// Its disk went back in an earlier broker epoch, and nobody noticed. It may still lack records.
    /// Its metadata has been current since, because it has registered again.
    SetBackEarlier,
}

impl Past {
    /// The past of a node that starts over. It counts as having passed all earlier broker epochs.
    pub fn starting_with(broker_epoch: BrokerEpoch) -> Self {
        Self(vec![Mark { broker_epoch, count: 0 }])
    }

    /// The newest mark. A node has none before its first broker epoch with marks.
    pub fn mark(&self) -> Option<Mark> {
        self.0.last().copied()
    }

    /// Adds a broker epoch that the cluster has registered.
    pub fn begin(&mut self, broker_epoch: BrokerEpoch) {
        let is_new = self.mark().is_none_or(|last| last.broker_epoch < broker_epoch);
        assert!(is_new, "broker epoch {broker_epoch} does not follow {:?}", self.mark());
        self.0.push(Mark { broker_epoch, count: 0 });
        if self.0.len() > EPOCHS_MAX {
            self.0.remove(0);
        }
    }

    /// Raises the mark, because the node has written.
    pub fn advance(&mut self) {
        let last = self.0.last_mut().expect("a broker epoch has begun");
        last.count = last.count.saturating_add(1);
    }

    pub fn judge(&self, remembered: Mark) -> MarkComparison {
        let (Some(oldest), Some(newest)) = (self.0.first(), self.0.last()) else {
            return MarkComparison::SetBack;
        };
        let is_forgotten = remembered.broker_epoch < oldest.broker_epoch;
        let reaches = |last: &Mark| {
            let has_count = last.count >= remembered.count || planted::is("set-back-within-epoch");
            last.broker_epoch == remembered.broker_epoch && has_count
        };
        if is_forgotten || self.0.iter().any(reaches) {
            MarkComparison::Passed
        } else if remembered.broker_epoch < newest.broker_epoch {
            MarkComparison::SetBackEarlier
        } else {
            MarkComparison::SetBack
        }
    }

    /// The mark that a witness remembers after it has seen this past. It keeps a mark that the node
    /// has not passed, because that is the evidence.
    pub fn witnessed(&self, remembered: Option<Mark>) -> Option<Mark> {
        match remembered {
            Some(evidence) if self.judge(evidence) != MarkComparison::Passed => Some(evidence),
            Some(_) | None => self.mark(),
        }
    }
}

/// Whether every majority of the voters has one of the `proven` nodes in it. Together these then have
/// every committed entry and the newest term, so an unproven node can catch up with them (M23).
///
/// `voters` has two sets while the voters change.
pub fn meets_every_majority(voters: &[Vec<ReplicaId>], proven: &BTreeSet<ReplicaId>) -> bool {
    let meets = |set: &Vec<ReplicaId>| {
        let majority = set.len() / 2 + 1;
        let others = set.iter().filter(|voter| !proven.contains(voter)).count();
        let is_any_enough = planted::is("proven-by-one-voter") && others < set.len();
        !set.is_empty() && (others < majority || is_any_enough)
    };
    !voters.is_empty() && voters.iter().all(meets)
}

#[cfg(test)]
mod tests;
