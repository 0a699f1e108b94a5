//! One bit for each record of a run: whether it stays.

use std::ops::Range;

/// Records are numbered in the order of the log, from 0. Offsets would waste bits: most offsets of a
/// compacted segment have no record.
#[derive(Debug, Clone)]
pub struct Survivors(Vec<u64>);

fn place(number: u64) -> (usize, u64) {
    (usize::try_from(number / 64).expect("the bits fit into memory"), 1 << (number % 64))
}

impl Survivors {
    pub(crate) fn none_of(records: u64) -> Self {
        Self(vec![0; place(records).0 + 1])
    }

    /// Makes room for this many records in all. None of the new ones stays yet.
    pub(crate) fn grow_to(&mut self, records: u64) {
        let words = place(records).0 + 1;
        self.0.resize(words.max(self.0.len()), 0);
    }

    pub(crate) fn keep(&mut self, number: u64) {
        let (word, bit) = place(number);
        self.0[word] |= bit;
    }

    pub(crate) fn has(&self, number: u64) -> bool {
        let (word, bit) = place(number);
        self.0.get(word).is_some_and(|word| word & bit != 0)
    }

    /// How many of these records stay.
    #[must_use]
    pub fn among(&self, numbers: Range<u64>) -> u64 {
        let (first, from) = place(numbers.start);
        let (last, to) = place(numbers.end);
        let words = self.0.iter().enumerate().take(last + 1).skip(first).map(|(at, word)| {
            let before = if at == first { from - 1 } else { 0 };
            let after = if at == last { !(to - 1) } else { 0 };
            u64::from((word & !before & !after).count_ones())
        });
        words.sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_range_is_counted_exactly() {
        let mut survivors = Survivors::none_of(200);
        (0..200).filter(|number| number % 3 != 0).for_each(|number| survivors.keep(number));
        for from in 0..=200 {
            for to in from..=200 {
                let expected = (from..to).filter(|number| survivors.has(*number)).count();
                assert_eq!(survivors.among(from..to), expected as u64, "{from}..{to}");
            }
        }
    }
}
