//! How many connections a broker has to each other one, and which of them a partition uses.

use walrus_types::TopicPartition;

/// Unless the number is configured, there is one connection for this many workers of the runtime.
const WORKERS_PER_CONNECTION: usize = 4;
/// The most connections that a broker chooses by itself.
const AUTOMATIC_MAX: usize = 4;
/// 2^64 divided by the golden ratio.
const GOLDEN_STEP: u64 = 0x9e37_79b9_7f4a_7c15;

/// The number of connections to each broker. `configured` is the setting
/// `raft.replication-connections`, where 0 means automatic.
pub fn connections_per_peer(configured: u8, workers: usize) -> usize {
    if configured > 0 {
        return usize::from(configured);
    }
    (workers / WORKERS_PER_CONNECTION).clamp(1, AUTOMATIC_MAX)
}

/// The connection of a partition: a number below `connections`.
///
/// The remainder of the index would not do. Each of three brokers may lead every third partition,
/// and would then use only one of three connections. Fibonacci hashing spreads such series evenly,
/// as it does consecutive partitions.
pub(super) fn connection_of(partition: TopicPartition, connections: usize) -> usize {
    let (_, topic) = partition.topic.0.as_u64_pair();
    let index = u64::from(partition.partition.0.unsigned_abs());
    let hash = topic.wrapping_add(index).wrapping_mul(GOLDEN_STEP);
    // Only the high bits of this hash are spread evenly.
    let [high, next, ..] = hash.to_be_bytes();
    let fraction = usize::from(u16::from_be_bytes([high, next]));
    (fraction * connections) >> u16::BITS
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;
    use walrus_types::{PartitionIndex, TopicId, chance::Chance};

    use super::*;

    fn partition(topic: u64, index: i32) -> TopicPartition {
        let topic = TopicId(Uuid::from_u64_pair(0, topic));
        TopicPartition { topic, partition: PartitionIndex(index) }
    }

    /// Each connection has its share of the partitions, give or take a quarter.
    fn assert_even(partitions: &[TopicPartition], connections: usize) {
        let mut counts = vec![0_usize; connections];
        for partition in partitions {
            counts[connection_of(*partition, connections)] += 1;
        }
        let share = partitions.len() / connections;
        let is_even = counts.iter().all(|count| count.abs_diff(share) <= share / 4);
        assert!(is_even, "{counts:?} for {:?} and so on", &partitions[..2]);
    }

    #[test]
    fn the_number_of_connections_follows_the_workers_unless_it_is_configured() {
        for (workers, expected) in [(1, 1), (7, 1), (8, 2), (15, 3), (16, 4), (128, 4)] {
            assert_eq!(connections_per_peer(0, workers), expected, "{workers} workers");
        }
        assert_eq!(connections_per_peer(1, 128), 1);
        assert_eq!(connections_per_peer(8, 1), 8);
    }

    #[test]
    fn the_partitions_that_a_broker_leads_in_turn_with_others_are_spread_evenly() {
        let mut chance = Chance::seeded(1);
        for brokers in 1..=6 {
            for connections in 1..=4 {
                let topic = chance.draw();
                let led: Vec<_> = (0..120).map(|turn| partition(topic, turn * brokers)).collect();
                assert_even(&led, connections);
            }
        }
    }

    #[test]
    fn topics_with_one_partition_are_spread_evenly() {
        let mut chance = Chance::seeded(1);
        let partitions: Vec<_> = (0..1_200).map(|_| partition(chance.draw(), 0)).collect();
        assert_even(&partitions, 4);
    }
}
