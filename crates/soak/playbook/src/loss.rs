//! What lost packets do to a TCP connection. No byte is missing: the stream stands still until the
//! packet was sent again. The runner's proxy and the simulator both go by this.

use std::time::Duration;

use walrus_types::chance::Chance;

/// The payload of a TCP packet on Ethernet.
const PACKET_BYTES: usize = 1_448;
/// Linux' shortest retransmission timeout. It doubles each time the same packet is lost again.
const TIMEOUT: Duration = Duration::from_millis(200);
/// A packet arrives after so many losses at the latest, which take 51 s.
const LOSSES_MAX: u32 = 8;

/// How long a write of `bytes` waits if so many packets per million are lost. Its packets are sent
/// again side by side, so the unluckiest one decides.
#[must_use]
pub fn stall(bytes: usize, per_million: u64, chance: &mut Chance) -> Duration {
    let losses = |_packet| {
        (0..LOSSES_MAX).find(|_| chance.below(1_000_000) >= per_million).unwrap_or(LOSSES_MAX)
    };
    let most = (0..bytes.div_ceil(PACKET_BYTES).max(1)).map(losses).max().unwrap_or(0);
    TIMEOUT * ((1 << most) - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_stalls_as_often_as_one_of_its_packets_is_lost() {
        // Bytes, losses per million, and the stalls that 10,000 writes may have.
        let cases = [
            (100, 0, 0..=0),
            (100, 50_000, 400..=600),
            (10 * PACKET_BYTES, 50_000, 3_800..=4_200),
            (0, 1_000_000, 10_000..=10_000),
        ];
        for (bytes, per_million, expected) in cases {
            let mut chance = Chance::seeded(1);
            let mut stalls = 0;
            for _ in 0..10_000 {
                if !stall(bytes, per_million, &mut chance).is_zero() {
                    stalls += 1;
                }
            }
            assert!(expected.contains(&stalls), "seed 1, {bytes} bytes, {per_million}: {stalls}");
        }
    }

    #[test]
    fn the_timeout_doubles_with_each_loss_of_a_packet_up_to_a_limit() {
        let mut chance = Chance::seeded(1);
        let stalls = (0..10_000).map(|_| stall(1, 500_000, &mut chance).as_millis());
        let seen: std::collections::BTreeSet<u128> = stalls.collect();
        assert_eq!(Vec::from_iter(seen), [0, 200, 600, 1400, 3000, 6200, 12_600, 25_400, 51_000]);
    }
}
