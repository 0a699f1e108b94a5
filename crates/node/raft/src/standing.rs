//! How far this member has come, for the checks of `gate.rs`.

use openraft::async_runtime::WatchReceiver as _;
use serde::{Deserialize, Serialize};
use walrus_types::ReplicaId;

use crate::{gate::Progress, quorum::Quorum};

/// What a member knows of the quorum.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    pub progress: Progress,
    /// One set, two while the voters change, and none for an empty log.
    pub voters: Vec<Vec<ReplicaId>>,
}

impl Quorum {
    pub fn standing(&self) -> Standing {
        // Cloned at once, because a held borrow blocks openraft.
        let stored = self.raft.metrics().borrow_watched().membership_config.clone();
        let membership = stored.membership();
        let mut voters = Vec::new();
        for set in membership.get_joint_config() {
            let named = set.iter().filter_map(|id| {
                Some(ReplicaId { node: membership.get_node(id)?.node, storage: (*id).into() })
            });
            voters.push(named.collect());
        }
        Standing { progress: self.proposer.log.progress(), voters }
    }

    /// The index of an entry that is committed and durable here, so that no start may find a
    /// shorter log. It is 0 while the log has no such entry.
    pub fn settled_index(&self) -> u64 {
        self.proposer.log.settled_index()
    }

    /// Whether an unproven member has reached the goal of [`Gate::catch_up_to`](crate::Gate), durably.
    pub async fn has_caught_up(&self) -> bool {
        let progress = self.proposer.log.progress();
        if !self.gate.goal().is_some_and(|goal| progress.reaches(goal)) {
            return false;
        }
        if let Some(last) = progress.last {
            self.proposer.log.flushed(last.index).await;
        }
        true
    }

    /// Gives its vote back to a member that has caught up.
    pub fn set_proven(&self) {
        self.gate.set_proven();
    }
}
