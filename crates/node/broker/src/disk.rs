//! Free space of the file system with the data folder.

use walrus_controller::placement::Fullness;
use walrus_storage::disk::DiskFaults;

use crate::broker::Broker;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Space {
    /// Without the reserved part, so that the used share is that of `df`.
    pub total_bytes: u64,
    /// Free for this process, without the part reserved for root.
    pub free_bytes: u64,
    pub reserved_bytes: u64,
}

impl Space {
    /// Of the `unused` bytes, this process may take `free_bytes`.
    const fn of(size: u64, unused: u64, free_bytes: u64) -> Self {
        let reserved_bytes = unused.saturating_sub(free_bytes);
        Self { total_bytes: size.saturating_sub(reserved_bytes), free_bytes, reserved_bytes }
    }
}

/// Disk faults that a test injects. Only test hooks set them.
pub static DISK_FAULTS: DiskFaults = DiskFaults::none();

/// Total and free space; `None` when the system does not report it.
pub fn space(broker: &Broker) -> Option<Space> {
    let stat = rustix::fs::statvfs(&broker.config.node.data_dir).ok()?;
    let bytes = |blocks: u64| blocks.saturating_mul(stat.f_frsize);
    let real = Space::of(bytes(stat.f_blocks), bytes(stat.f_bfree), bytes(stat.f_bavail));
    Some(Space { free_bytes: DISK_FAULTS.free(real.free_bytes), ..real })
}

pub fn fullness(broker: &Broker) -> Fullness {
    space(broker).map(|it| Fullness::of(it.free_bytes, it.total_bytes)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_blocks_are_neither_used_nor_free() {
        for (unused, free, expected) in
            [(80, 15, Fullness::Roomy), (15, 15, Fullness::Tight), (67, 2, Fullness::Tight)]
        {
            let space = Space::of(100, unused, free);
            assert_eq!(Fullness::of(space.free_bytes, space.total_bytes), expected, "{space:?}");
        }
    }
}
