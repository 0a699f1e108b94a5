//! I7: before a segment is sealed, a write quorum has everything below its end on disk, or all
//! replicas that can be reached, and then the Roll records this. At least one disk has it in any
//! case, or consumers would wait for ever.

use walrus_metadata::{Coverage, Roll};
use walrus_replication::ReplicaId;
use walrus_types::Offset;

use super::Truth;
use crate::{node::Node, raft::Record};

impl Truth {
    pub(super) fn check_sealed(nodes: &[Node], record: &Record, roll: &Roll) {
        let epoch = record.open.epoch;
        let end = roll.sealed.end;
        let narrow = matches!(roll.coverage, Coverage::Narrow(_));
        let needed = if narrow { 1 } else { record.open.write_quorum };
        let holders = Self::holders(nodes, record, end);
        must!(holders >= needed, "I7: {holders} of {needed} hold [.., {end}) of {epoch}");
        must!(
            Self::is_kept(nodes, record, end),
            "I7: no disk has the sealed records [.., {end}) of {epoch}"
        );
    }

    /// Whether a disk that was not lost has everything below `end`.
    pub(crate) fn is_kept(nodes: &[Node], record: &Record, end: Offset) -> bool {
        let kept = |member: &ReplicaId| {
            Self::keeper(nodes, *member).is_some_and(|node| node.disk.durable(record.seg()) >= end)
        };
        end == record.open.base || record.open.replicas.iter().any(kept)
    }
}
