//! Estimates the memory of what clients put into a group.

use super::Group;
use crate::member::bytes_of;

/// A member without its metadata and its assignment.
const MEMBER_BYTES: usize = 1 << 10;
/// A partition that the coordinator assigns is in several sets, and in the record of its member.
pub(crate) const ASSIGNED_PARTITION_BYTES: usize = 280;
/// The name is in the map of groups, in the timers and in the group itself.
const COPIES_OF_NAME: usize = 3;

impl Group {
    /// The memory of its name, its members and the texts of its offsets. The node charges a fixed cost
    /// for the group itself, and for each offset.
    pub(crate) fn content_bytes(&self) -> usize {
        let mut bytes = COPIES_OF_NAME * self.id.len() + self.offsets.metadata_bytes();
        for member in self.members.values() {
            bytes += MEMBER_BYTES + bytes_of(&member.protocols) + member.assignment.len();
        }
        if let Some(consumers) = &self.consumers {
            bytes += MEMBER_BYTES * consumers.member_count();
            bytes += ASSIGNED_PARTITION_BYTES * consumers.partition_count();
        }
        if let Some(share) = self.as_share() {
            bytes += MEMBER_BYTES * share.roster.seats.len();
            bytes += ASSIGNED_PARTITION_BYTES * share.partition_count();
        }
        if let Some(streams) = self.as_streams() {
            bytes += MEMBER_BYTES * streams.roster.seats.len();
        }
        bytes
    }
}
