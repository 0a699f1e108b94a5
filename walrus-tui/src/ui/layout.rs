//! Divides the rows of a terminal among the panels of a page.

/// The rows that a panel needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Need {
    /// With fewer it is of little use.
    pub(super) least: usize,
    /// With these it shows all its content.
    pub(super) wanted: usize,
    /// A chart looks better up to this height.
    pub(super) most: usize,
    pub(super) rank: u8,
    /// Whether it may take the rows that nothing else needs: a preview, or else the list.
    pub(super) grows: bool,
}

impl Need {
    /// What two stacks need side by side.
    pub(super) fn beside(main: &[Self], side: &[Self]) -> Self {
        let first = main.iter().chain(side).min_by_key(|need| need.rank);
        let rank = first.map_or(0, |need| need.rank);
        let greater = |of: &dyn Fn(&Self) -> usize| {
            main.iter().map(of).sum::<usize>().max(side.iter().map(of).sum())
        };
        Self {
            least: greater(&|need| if need.rank == rank { need.least } else { 0 }),
            wanted: greater(&|need| need.wanted),
            most: greater(&|need| need.most),
            rank,
            grows: true,
        }
    }
}

/// The height of each panel of a stack; 0 for those that are left out. They add up to `rows`.
pub(super) fn heights(needs: &[Need], rows: usize) -> Vec<usize> {
    let mut heights = vec![0; needs.len()];
    let mut order: Vec<usize> = (0..needs.len()).collect();
    order.sort_by_key(|at| needs[*at].rank);
    let Some(first_rank) = order.first().map(|at| needs[*at].rank) else { return heights };
    // The panels of the first rank are always shown, and the others in turn while they have room.
    let mut least = 0;
    order.retain(|at| {
        least += needs[*at].least;
        needs[*at].rank == first_rank || least <= rows
    });
    let mut free = rows;
    for limit in [|need: &Need| need.least, |need: &Need| need.wanted, |need: &Need| need.most] {
        while free > 0 && order.iter().any(|at| heights[*at] < limit(&needs[*at])) {
            for at in &order {
                let step = if needs[*at].rank == first_rank { 2 } else { 1 };
                let more = limit(&needs[*at]).saturating_sub(heights[*at]).min(step).min(free);
                heights[*at] += more;
                free -= more;
            }
        }
    }
    let last_growing = order.iter().filter(|at| needs[**at].grows).max();
    if let Some(at) = last_growing.or(order.iter().max()) {
        heights[*at] += free;
    }
    heights
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn need(least: usize, wanted: usize, rank: u8) -> Need {
        Need { least, wanted, most: wanted, rank, grows: false }
    }

    #[test]
    fn the_panels_of_the_highest_rank_are_left_out_first_and_no_row_is_lost() {
        let list = Need { grows: true, ..need(6, 10, 0) };
        let needs = [need(4, 4, 2), list, need(5, 8, 1)];
        for (rows, expected) in
            [(3, [0, 3, 0]), (10, [0, 10, 0]), (14, [0, 8, 6]), (15, [4, 6, 5]), (40, [4, 28, 8])]
        {
            assert_eq!(heights(&needs, rows), expected, "{rows} rows");
        }
    }
}
