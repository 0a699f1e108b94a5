//! The reserve: the part of the disk that appends leave free.
//!
//! ```text
//!   | used | producers | compaction | internal topics, markers | floor: pruning, seals, metadata |
//!                      |<----------------------------- the reserve ----------------------------->|
//! ```
//!
//! Each use may also take the parts to its left. The free space is read from time to time. In between, appended bytes are subtracted from it.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// The greatest floor, whatever the reserve.
const FLOOR_BYTES_MAX: u64 = 64 << 20;
/// The disk counts as full when producers have less room than this.
const FULL_BYTES: u64 = 64 << 10;
/// A disk that was reported as full counts as having room again from here on.
const ROOM_BYTES: u64 = 1 << 20;

const _: () = assert!(FULL_BYTES < ROOM_BYTES);

/// Who appends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Use {
    /// A producer, who must leave the reserve free.
    Records,
    /// The result of a compaction, which frees more than it takes. It leaves half a floor to
    /// [`Use::Internal`].
    Compaction,
    /// The broker itself: to an internal topic, or a transaction's marker. Consumers need these
    /// small batches, so they may use the reserve down to the floor.
    Internal,
}

/// The room for appends.
///
/// All counters only increase. So a free space that is slightly outdated is safe: bytes that were
/// written in the meantime are counted twice for a moment, but never omitted.
#[derive(Debug)]
pub(crate) struct Reserve {
    /// The bytes of all appends since the start.
    taken: AtomicU64,
    /// The value of `taken` at which producers are refused.
    limit: AtomicU64,
    /// The same for compaction, and for internal topics and markers.
    limit_compaction: AtomicU64,
    limit_internal: AtomicU64,
    /// The last report was [`RoomChange::Full`].
    reported_full: AtomicBool,
}

/// A change that is logged for operators.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RoomChange {
    /// Producers are refused from now on.
    Full,
    /// Producers can append again.
    Room,
}

/// The state of the disk.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct DiskSpace {
    /// The free space of the file system.
    pub(crate) free: u64,
    pub(crate) reserve: u64,
    /// Bytes that will be written and are still part of `free`: batches that are not in their
    /// files, and files of the WAL that are not created yet.
    pub(crate) pending: u64,
}

impl Reserve {
    pub(crate) const fn new() -> Self {
        Self {
            taken: AtomicU64::new(0),
            limit: AtomicU64::new(0),
            limit_compaction: AtomicU64::new(0),
            limit_internal: AtomicU64::new(0),
            reported_full: AtomicBool::new(false),
        }
    }

    /// Takes `bytes` of the room, if there is enough for this use.
    pub(crate) fn take(&self, bytes: u64, by: Use) -> bool {
        let limit = match by {
            Use::Records => &self.limit,
            Use::Compaction => &self.limit_compaction,
            Use::Internal => &self.limit_internal,
        };
        let limit = limit.load(Ordering::Relaxed);
        let fits = |taken: u64| taken.checked_add(bytes).filter(|after| *after <= limit);
        self.taken.try_update(Ordering::Relaxed, Ordering::Relaxed, fits).is_ok()
    }

    /// Returns bytes that were taken and not appended.
    pub(crate) fn give_back(&self, bytes: u64) {
        let before = self.taken.fetch_sub(bytes, Ordering::Relaxed);
        assert!(bytes <= before, "{bytes} of {before} taken bytes are given back");
    }

    /// Sets the room from the current state of the disk.
    pub(crate) fn refresh(&self, space: DiskSpace) {
        let DiskSpace { free, reserve, pending } = space;
        let taken = self.taken.load(Ordering::Relaxed);
        let floor = (reserve / 4).min(FLOOR_BYTES_MAX);
        for (limit, kept) in [
            (&self.limit, reserve),
            (&self.limit_compaction, floor + floor / 2),
            (&self.limit_internal, floor),
        ] {
            let room = free.saturating_sub(kept).saturating_sub(pending);
            limit.store(taken.saturating_add(room), Ordering::Relaxed);
        }
    }

    /// The bytes that producers may still append.
    pub(crate) fn room(&self) -> u64 {
        self.limit.load(Ordering::Relaxed).saturating_sub(self.taken.load(Ordering::Relaxed))
    }

    /// Whether the disk counts as full.
    pub(crate) fn is_used_up(&self) -> bool {
        self.room() < FULL_BYTES
    }

    /// Returns a change since the last call, if there is one.
    pub(crate) fn room_change(&self) -> Option<RoomChange> {
        let reported = self.reported_full.load(Ordering::Relaxed);
        let change = match self.room() {
            0..FULL_BYTES if !reported => RoomChange::Full,
            ROOM_BYTES.. if reported => RoomChange::Room,
            _ => return None,
        };
        self.reported_full.store(change == RoomChange::Full, Ordering::Relaxed);
        Some(change)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn space(free: u64, reserve: u64, pending: u64) -> DiskSpace {
        DiskSpace { free, reserve, pending }
    }

    #[test]
    fn producers_stop_before_the_reserve_and_go_on_when_there_is_room() {
        let reserve = Reserve::new();
        let take = |bytes| reserve.take(bytes, Use::Records);
        reserve.refresh(space(1000, 400, 0));
        assert!(take(600) && !take(1));
        // Nothing is written yet: the free space has not changed, and the batches are pending.
        reserve.refresh(space(1000, 400, 600));
        assert!(!take(1));
        reserve.refresh(space(400, 400, 0));
        assert!(!take(1));
        reserve.refresh(space(500, 400, 0));
        assert!(take(100) && !take(1));
        reserve.give_back(100);
        assert!(take(50));
    }

    #[test]
    fn a_full_disk_is_reported_once_also_when_it_is_full_from_the_start() {
        let reserve = Reserve::new();
        for (room, change) in [
            (0, Some(RoomChange::Full)),
            (0, None),
            (FULL_BYTES, None),
            (ROOM_BYTES - 1, None),
            (0, None),
            (ROOM_BYTES, Some(RoomChange::Room)),
            (FULL_BYTES, None),
            (FULL_BYTES - 1, Some(RoomChange::Full)),
        ] {
            reserve.refresh(space(400 + room, 400, 0));
            assert_eq!(reserve.room_change(), change, "{room} bytes of room");
        }
    }

    #[test]
    fn compaction_may_use_a_part_of_the_reserve_and_internal_topics_all_above_its_floor() {
        const MIB: u64 = 1 << 20;
        // Free, reserve, pending; what producers, compaction and internal topics may append.
        for (free, reserve, pending, records, compaction, internal) in [
            (1000, 400, 0, 600, 850, 900),
            (400, 400, 0, 0, 250, 300),
            (150, 400, 0, 0, 0, 50),
            (150, 400, 50, 0, 0, 0),
            (100, 400, 0, 0, 0, 0),
            // A reserve above the whole disk leaves the internal topics their room.
            (1000 * MIB, 1 << 40, 0, 0, 904 * MIB, 936 * MIB),
        ] {
            let case = space(free, reserve, pending);
            for (by, room) in
                [(Use::Records, records), (Use::Compaction, compaction), (Use::Internal, internal)]
            {
                let reserve = Reserve::new();
                reserve.refresh(case);
                assert!(reserve.take(room, by), "{case:?} {by:?}");
                assert!(!reserve.take(1, by), "{case:?} {by:?}");
            }
        }
    }
}
