//! A set of sector numbers, stored as ranges.

use std::{collections::BTreeMap, ops::Range};

#[derive(Debug, Clone, Default)]
pub(in crate::disk) struct Sectors {
    /// The end of each range, by its start. No range is empty, and no two overlap.
    ends: BTreeMap<u64, u64>,
}

impl Sectors {
    /// In ascending order.
    pub(super) fn ranges(&self) -> impl Iterator<Item = Range<u64>> {
        self.ends.iter().map(|(start, end)| *start..*end)
    }

    pub(super) fn insert(&mut self, range: Range<u64>) {
        if range.is_empty() {
            return;
        }
        self.remove(range.clone());
        let start = match self.ends.range(..range.start).next_back() {
            Some((start, end)) if *end == range.start => *start,
            _ => range.start,
        };
        self.ends.insert(start, range.end);
    }

    pub(super) fn remove(&mut self, range: Range<u64>) {
        if range.is_empty() {
            return;
        }
        while let Some((&start, &end)) = self.ends.range(..range.end).next_back()
            && end > range.start
        {
            self.ends.remove(&start);
            if start < range.start {
                self.ends.insert(start, range.start);
            }
            if end > range.end {
                self.ends.insert(range.end, end);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use walrus_types::chance::Chance;

    use super::*;

    #[test]
    fn ranges_hold_the_same_numbers_as_a_set() {
        let mut random = Chance::seeded(1);
        let mut sectors = Sectors::default();
        let mut plain = BTreeSet::new();
        for step in 0..2000 {
            let start = random.below(50);
            let range = start..start + random.below(12);
            if random.one_in(2) {
                plain.extend(range.clone());
                sectors.insert(range);
            } else {
                plain.retain(|sector| !range.contains(sector));
                sectors.remove(range);
            }
            assert!(sectors.ranges().flatten().eq(plain.iter().copied()), "step {step}");
        }
    }
}
