//! A histogram of latencies, coarse enough to add up the samples of hours.

use serde::{Deserialize, Serialize};

/// Counts of latencies in microseconds. Each latency is rounded up by at most an eighth.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Latencies(
    /// Latency and count, by latency.
    Vec<(u64, u64)>,
);

impl Latencies {
    /// Adds `count` records with this latency.
    pub fn add(&mut self, us: u64, count: u64) {
        let us = rounded(us);
        match self.0.binary_search_by_key(&us, |(known, _)| *known) {
            Ok(at) => self.0[at].1 = self.0[at].1.saturating_add(count),
            Err(at) => self.0.insert(at, (us, count)),
        }
    }

    /// Adds all counts of another histogram.
    pub fn merge(&mut self, others: &Self) {
        for (us, count) in &others.0 {
            self.add(*us, *count);
        }
    }

    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The latency that `of_thousand` per thousand records do not exceed. `None` without records.
    pub fn permille(&self, of_thousand: u64) -> Option<u64> {
        let all: u128 = self.0.iter().map(|(_, count)| u128::from(*count)).sum();
        let wanted = (all * u128::from(of_thousand)).div_ceil(1_000);
        let mut sum = 0;
        let enough = |(_, count): &&(u64, u64)| {
            sum += u128::from(*count);
            sum >= wanted
        };
        self.0.iter().find(enough).map(|(us, _)| *us)
    }
}

/// Rounds up to a number with only four significant bits.
const fn rounded(us: u64) -> u64 {
    let digits = u64::BITS - us.leading_zeros();
    let rest = 1_u64 << digits.saturating_sub(4);
    match us.checked_next_multiple_of(rest) {
        Some(rounded) => rounded,
        None => u64::MAX,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_of_many_seconds_are_an_eighth_too_high_at_most() {
        let mut all = Latencies::default();
        assert_eq!(all.permille(990), None);
        for second in 0..10 {
            let mut latencies = Latencies::default();
            (0..100).for_each(|n| latencies.add(second * 100 + n + 1, 1));
            all.merge(&latencies);
        }
        for of_thousand in [1, 10, 500, 990, 1_000] {
            let found = all.permille(of_thousand).unwrap();
            assert!(found >= of_thousand && found <= of_thousand + of_thousand / 8, "{found}");
        }
        all.add(u64::MAX, 1);
        assert_eq!(all.permille(1_000), Some(u64::MAX));
        let text = serde_json::to_string(&all).unwrap();
        assert_eq!(serde_json::from_str::<Latencies>(&text).unwrap(), all);
    }
}
