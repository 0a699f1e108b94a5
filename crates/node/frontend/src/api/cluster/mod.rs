//! Requests about the nodes, their disks, the metadata quorum, and where partitions are.

pub(super) mod describe;
pub(super) mod elect;
pub(super) mod features;
pub(super) mod log_dirs;
pub(super) mod move_dirs;
pub(super) mod quorum;
pub(super) mod reassign;
pub(super) mod unregister;
