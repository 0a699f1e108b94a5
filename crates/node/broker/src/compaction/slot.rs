//! How many partitions are compacted at once, and how their runs share the limits of the node.

/// What decides how many partitions a round compacts at once.
#[derive(Debug, Clone, Copy)]
pub(super) struct Round {
    /// The setting `compaction.threads`.
    pub(super) threads: u32,
    /// The number of partitions that are due.
    pub(super) due: usize,
    /// Whether the disk of any node is full. The replicas need room for a result too.
    pub(super) has_full_disk: bool,
    /// Whether the last run of a due partition has ended with a fault.
    pub(super) has_fault: bool,
}

impl Round {
    /// One slot for each run that may be in progress.
    pub(super) fn slots(self) -> Vec<Slot> {
        // Two results can use up room in which either would fit alone. Then both runs fail, and
        // they would do so again whenever they were repeated together.
        let threads = if self.has_full_disk || self.has_fault { 1 } else { self.threads };
        let count = threads.min(u32::try_from(self.due).unwrap_or(u32::MAX));
        (0..count).map(|number| Slot { number, count }).collect()
    }
}

/// The place of one run among those that are in progress at once.
#[derive(Debug, Clone, Copy)]
pub(super) struct Slot {
    /// No other run in progress on this node has the same.
    pub(super) number: u32,
    /// The number of slots in the round; at least 1.
    count: u32,
}

impl Slot {
    /// The part of a limit of the node that the run in this slot may take.
    pub(super) fn share(self, limit: u64) -> u64 {
        limit / u64::from(self.count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BUSY: Round = Round { threads: 4, due: 100, has_full_disk: false, has_fault: false };

    fn shares_of_100(round: Round) -> Vec<u64> {
        round.slots().into_iter().map(|slot| slot.share(100)).collect()
    }

    #[test]
    fn the_runs_of_a_round_divide_a_limit_and_never_exceed_it() {
        assert_eq!(shares_of_100(BUSY), [25; 4]);
        assert_eq!(shares_of_100(Round { due: 3, ..BUSY }), [33; 3]);
        assert_eq!(shares_of_100(Round { due: 1, ..BUSY }), [100]);
        assert!(Round { due: 0, ..BUSY }.slots().is_empty());
    }

    #[test]
    fn runs_do_not_compete_for_room_on_a_full_disk_or_after_a_fault() {
        assert_eq!(shares_of_100(Round { has_full_disk: true, ..BUSY }), [100]);
        assert_eq!(shares_of_100(Round { has_fault: true, ..BUSY }), [100]);
    }

    #[test]
    fn each_slot_has_its_own_number() {
        let numbers: Vec<u32> = BUSY.slots().into_iter().map(|slot| slot.number).collect();
        assert_eq!(numbers, [0, 1, 2, 3]);
    }
}
