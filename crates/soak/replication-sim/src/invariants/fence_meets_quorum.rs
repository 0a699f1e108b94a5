//! I4: a forced seal fences enough replicas that the other ones are not a write quorum.

use walrus_replication::ReplicaId;

use super::Truth;
use crate::{node::Node, raft::Record};

impl Truth {
    pub(super) fn check_fences(nodes: &[Node], record: &Record) {
        let takes = |member: &&ReplicaId| {
            Self::keeper(nodes, **member)
                .is_some_and(|node| !node.disk.fences.covers_durably(record.writer))
        };
        let open = record.open.replicas.iter().filter(takes).count();
        let epoch = record.open.epoch;
        let w = record.open.write_quorum;
        must!(open < w, "I4: {open} replicas still accept appends of {epoch}");
    }
}
