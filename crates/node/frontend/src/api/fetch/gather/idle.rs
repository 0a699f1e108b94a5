//! Makes the partitions of a session idle that have nothing to report, so that no Fetch reads them.

use walrus_broker::nodes::is_alone;
use walrus_types::hash::hash_64;

use super::{Gathering, PartitionRead, ReadPass, Records};
use crate::api::fetch::sessions::{Session, View};

impl Gathering {
    /// `None` if the lease has to be checked for each partition.
    pub(super) fn session_view(&self) -> Option<View> {
        let broker = &self.frontend.broker;
        let metadata = broker.metadata();
        // A single node sends no heartbeats, because no other could take its partitions.
        if !broker.lease.covers_all(broker.clock.uptime()) && !is_alone(&metadata) {
            return None;
        }
        Some(View {
            applied: metadata.applied(),
            committed_only: self.committed_only,
            rack_hash: hash_64(self.rack.as_bytes()),
        })
    }

    pub(super) fn remove_idle(&self, pass: &mut ReadPass) {
        let Some(session) = self.scope.session() else { return };
        let view = self.session_view();
        let mut session = session.lock();
        if session.has_view(view) {
            pass.found.retain(|found| !make_idle(&mut session, found));
        }
    }
}

/// Returns whether the partition has become idle.
fn make_idle(session: &mut Session, found: &PartitionRead) -> bool {
    let PartitionRead { key, wanted, outcome: Ok(records), partition: Some(partition), .. } = found
    else {
        return false;
    };
    let Records { commit, has_more, nearer, .. } = records;
    // The simulation runs with this check.
    debug_assert!(
        !session.has_missed(key, commit.0),
        "{} has reached {commit} without waking its fetch session",
        partition.id()
    );
    if found.has_records() || *has_more || nearer.is_some() {
        return false;
    }
    session.make_idle(key, *wanted, found.as_response(), |bell| partition.watch(*commit, bell))
}
