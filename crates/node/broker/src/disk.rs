//! Free space of the file system with the data folder.

use walrus_controller::placement::Fullness;
use walrus_storage::disk::DiskFaults;

use crate::broker::Broker;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Space {
    pub total_bytes: u64,
    /// Free for this process, without the part reserved for root.
    pub free_bytes: u64,
}

/// Disk faults that a test injects. Only test hooks set them.
pub static DISK_FAULTS: DiskFaults = DiskFaults::none();

/// Total and free space; `None` when the system does not report it.
pub fn space(broker: &Broker) -> Option<Space> {
    let stat = rustix::fs::statvfs(&broker.config.node.data_dir).ok()?;
    let bytes = |blocks: u64| blocks.saturating_mul(stat.f_frsize);
    Some(Space {
        total_bytes: bytes(stat.f_blocks),
        free_bytes: DISK_FAULTS.free(bytes(stat.f_bavail)),
    })
}

pub fn fullness(broker: &Broker) -> Fullness {
    space(broker).map(|it| Fullness::of(it.free_bytes, it.total_bytes)).unwrap_or_default()
}
