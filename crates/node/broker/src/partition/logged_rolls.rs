//! Limits log lines about rolls that wait for a broker, because they are retried many times per
//! second.

use std::{
    collections::HashSet,
    mem::{Discriminant, discriminant},
};

use walrus_controller::placement::Refusal;
use walrus_types::{TopicPartition, UptimeMs};

/// A waiting roll is logged again after this time.
const AGAIN_AFTER_MS: u64 = 60_000;

/// Partitions that were logged recently, with the cause.
#[derive(Debug, Default)]
pub(super) struct LoggedRolls {
    since: UptimeMs,
    logged: HashSet<(TopicPartition, Discriminant<Refusal>)>,
}

impl LoggedRolls {
    /// Whether this partition and cause were not logged recently.
    pub(super) fn is_new(
        &mut self,
        partition: TopicPartition,
        why: &Refusal,
        now: UptimeMs,
    ) -> bool {
        if now.since(self.since) >= AGAIN_AFTER_MS {
            (self.since, self.logged) = (now, HashSet::new());
        }
        self.logged.insert((partition, discriminant(why)))
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::{NodeId, PartitionIndex};

    use super::*;

    #[test]
    fn a_partition_that_waits_is_logged_once_for_each_cause_and_again_after_a_minute() {
        let partition = |number| TopicPartition {
            partition: PartitionIndex(number),
            ..TopicPartition::default()
        };
        let mut waiting = LoggedRolls::default();
        for (at, number, why, expected) in [
            (10, 0, Refusal::NobodyLives, true),
            (60, 0, Refusal::NobodyLives, false),
            (60, 1, Refusal::NobodyLives, true),
            (110, 0, Refusal::LeaderGone(NodeId(1)), true),
            (160, 0, Refusal::LeaderGone(NodeId(2)), false),
            (59_999, 0, Refusal::NobodyLives, false),
            (60_000, 0, Refusal::NobodyLives, true),
            (60_050, 0, Refusal::NobodyLives, false),
        ] {
            let is_new = waiting.is_new(partition(number), &why, UptimeMs(at));
            assert_eq!(is_new, expected, "{at} {number} {why}");
        }
    }
}
