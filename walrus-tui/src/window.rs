//! Which part of a list is visible.

/// The visible part of a table, and its selected row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Window {
    /// The first visible row.
    pub top: usize,
    pub chosen: usize,
}

impl Window {
    /// For a table that remembers only its selected row.
    #[must_use]
    pub const fn at(chosen: usize) -> Self {
        Self { top: 0, chosen }
    }

    /// Scrolls so that the selected row is visible, with `rows` rows of which `seen` fit.
    #[must_use]
    pub fn fitted(self, rows: usize, seen: usize) -> Self {
        let chosen = self.chosen.min(rows.saturating_sub(1));
        let last_top = rows.saturating_sub(seen);
        let lowest = chosen.saturating_sub(seen.saturating_sub(1));
        Self { top: self.top.clamp(lowest.min(last_top), chosen.max(lowest)).min(last_top), chosen }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chosen_row_is_always_seen() {
        // (top, chosen, rows, seen) to (top, chosen)
        let cases = [
            ((0, 0, 0, 5), (0, 0)),
            ((0, 7, 20, 5), (3, 7)),
            ((9, 7, 20, 5), (7, 7)),
            ((5, 7, 20, 5), (5, 7)),
            ((18, 19, 20, 5), (15, 19)),
            ((3, 40, 10, 5), (5, 9)),
            ((3, 4, 3, 5), (0, 2)),
            ((0, 3, 9, 0), (3, 3)),
        ];
        for ((top, chosen, rows, seen), expected) in cases {
            let window = Window { top, chosen }.fitted(rows, seen);
            assert_eq!((window.top, window.chosen), expected, "{top} {chosen} {rows} {seen}");
        }
    }
}
