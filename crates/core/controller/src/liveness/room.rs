//! Whether a node's disk counts as full for leaderships and for placement.
//!
//! It does shortly before producers are refused, so that leaderships move in time. It still does
//! for a while after there is free space again, so that leaderships do not move back and forth.

use walrus_replication::UptimeMs;

/// Limits for the free space below which a disk is full.
const LOW_BYTES: (u64, u64) = (1 << 20, 64 << 20);
/// A disk has space again above this multiple of that.
const ROOMY: u64 = 4;
/// It must have space for this time.
const ROOMY_FOR_MS: u64 = 10_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DiskRoom {
    is_full: bool,
    roomy_since: Option<UptimeMs>,
}

impl DiskRoom {
    /// Updates the state. `room` is the space until the reserve of `reserve` bytes is reached.
    /// Returns whether the disk counts as full.
    pub fn look(&mut self, room: u64, reserve: u64, now: UptimeMs) -> bool {
        let low = (reserve / 8).clamp(LOW_BYTES.0, LOW_BYTES.1);
        if room < low {
            *self = Self { is_full: true, roomy_since: None };
        } else if room < low * ROOMY {
            self.roomy_since = None;
        } else {
            let since = *self.roomy_since.get_or_insert(now);
            self.is_full &= now.since(since) < ROOMY_FOR_MS;
        }
        self.is_full
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_full_before_its_reserve_and_until_it_has_had_room_for_a_while() {
        const MIB: u64 = 1 << 20;
        // When, how much room there is before a reserve of 256 MiB, and whether it counts as full.
        let steps = [
            (0, 1000 * MIB, false),
            (100, 32 * MIB, false),
            (200, 32 * MIB - 1, true),
            (300, 0, true),
            (400, 128 * MIB, true),
            (10_300, 128 * MIB, true),
            (10_350, 127 * MIB, true), // not roomy any more: it begins again
            (10_400, 128 * MIB, true),
            (20_399, 500 * MIB, true),
            (20_400, 500 * MIB, false),
            (20_500, 32 * MIB, false),
            (20_600, 31 * MIB, true),
        ];
        let mut disk = DiskRoom::default();
        for (at, room, is_full) in steps {
            assert_eq!(disk.look(room, 256 * MIB, UptimeMs(at)), is_full, "{room} bytes at {at}");
        }
        // A reserve above the whole disk, and the smallest one.
        for (room, reserve, is_full) in [(0, 1 << 40, true), (MIB, 0, false), (MIB - 1, 0, true)] {
            let mut disk = DiskRoom::default();
            assert_eq!(disk.look(room, reserve, UptimeMs(0)), is_full, "{room} of {reserve}");
        }
    }
}
