//! Decides which disk gets a new segment: one with room and time, and of those the least used.

use std::time::Duration;

/// With less room a disk is nearly full.
const FULL_BYTES: u64 = 64 << 20;
/// Open segments leave a disk only for one with this much room, so that they do not move to and fro.
const ROOMY_BYTES: u64 = 4 * FULL_BYTES;
/// A disk with this many times less room than another is avoided.
const TIGHT_TIMES: u64 = 8;
/// So is one whose appends wait this long, and this many times longer than those of another.
const SLOW: (Duration, u32) = (Duration::from_millis(20), 4);

#[derive(Debug, Clone, Copy)]
pub(super) struct Candidate {
    pub(super) drains: bool,
    pub(super) room_bytes: u64,
    /// How long appends wait for it now.
    pub(super) waits: Duration,
    /// Its segments that are written or read.
    pub(super) in_use: u64,
}

/// Internal topics prefer the first disk: the node does not outlive that one anyway.
pub(super) fn choose(all: &[Candidate], is_internal: bool) -> usize {
    let staying = || all.iter().filter(|candidate| !candidate.drains);
    let most = staying().map(|candidate| candidate.room_bytes).max().unwrap_or(0);
    let quickest = staying().map(|candidate| candidate.waits).min().unwrap_or_default();
    let rank = |(at, candidate): &(usize, &Candidate)| {
        // An empty disk gets twice the share of the others at most: it is no quicker than they.
        let weight = candidate.room_bytes.max(most / 2).max(1);
        (
            (
                candidate.room_bytes < FULL_BYTES,
                candidate.drains,
                candidate.room_bytes < most / TIGHT_TIMES,
            ),
            is_internal && *at > 0,
            candidate.waits > SLOW.0.max(quickest * SLOW.1),
            (u128::from(candidate.in_use + 1) << 64) / u128::from(weight),
        )
    };
    all.iter().enumerate().min_by_key(rank).map_or(0, |(at, _)| at)
}

/// Whether open segments on `one` should end now.
pub(super) fn is_left(candidate: &Candidate, all: &[Candidate]) -> bool {
    let has_better = all.iter().any(|other| !other.drains && other.room_bytes >= ROOMY_BYTES);
    has_better && (candidate.drains || candidate.room_bytes < FULL_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: Candidate =
        Candidate { drains: false, room_bytes: 100 << 30, waits: Duration::ZERO, in_use: 0 };
    const FULL: Candidate = Candidate { room_bytes: 0, ..GOOD };
    const DRAINS: Candidate = Candidate { drains: true, ..GOOD };

    #[test]
    fn new_segments_go_where_room_and_time_are() {
        let slow = Candidate { waits: Duration::from_millis(100), ..GOOD };
        let with_gib = |gib: u64| Candidate { room_bytes: gib << 30, ..GOOD };
        for (mut all, is_internal, expected) in [
            ([GOOD, GOOD], false, [6, 6]),
            ([GOOD, GOOD], true, [12, 0]),
            ([DRAINS, GOOD], true, [0, 12]),
            ([FULL, DRAINS], false, [0, 12]),
            ([with_gib(20), GOOD], false, [4, 8]),
            ([with_gib(10), slow], false, [0, 12]),
            ([slow, GOOD], false, [0, 12]),
            ([slow, slow], false, [6, 6]),
        ] {
            for _ in 0..12 {
                all[choose(&all, is_internal)].in_use += 1;
            }
            assert_eq!(all.map(|candidate| candidate.in_use), expected, "{all:?}");
        }
    }

    #[test]
    fn open_segments_leave_a_disk_only_for_a_better_one() {
        for (all, expected) in [
            ([FULL, GOOD], true),
            ([DRAINS, GOOD], true),
            ([GOOD, GOOD], false),
            ([FULL, FULL], false),
            ([DRAINS, FULL], false),
        ] {
            assert_eq!(is_left(&all[0], &all), expected, "{all:?}");
        }
    }
}
