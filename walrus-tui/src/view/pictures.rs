//! The pictures of Walrus' own subjects: the flow of data, chains of segments, and leaders.

use walrus_types::{PartitionIndex, TimestampMs};

use super::{Cell, Tone};

/// How data flows through one topic.
#[derive(Debug, Clone)]
pub struct Stream {
    pub producers: Vec<Cell>,
    /// The rate from the producers, and their errors.
    pub inflow: Cell,
    pub topic: Cell,
    /// The rate to the consumers.
    pub outflow: Cell,
    pub readers: Vec<Reader>,
    /// How much flows in, from 0 for nothing to 3 for nearly as much as into the busiest topic.
    pub weight: u8,
}

/// A group, or a consumer without one.
#[derive(Debug, Clone)]
pub struct Reader {
    pub lag: Cell,
    pub name: Cell,
}

/// What each node has over time: a lane for each node, and a span for each segment or term.
#[derive(Debug, Clone)]
pub struct Lanes {
    /// The name of each lane, in the tone of what is drawn in it.
    pub names: Vec<Cell>,
    /// Oldest first.
    pub spans: Vec<Span>,
}

#[derive(Debug, Clone)]
pub struct Span {
    /// Its length in proportion to the others.
    pub weight: u64,
    pub label: Cell,
    /// What follows the label where there is room.
    pub reason: String,
    pub began: Option<TimestampMs>,
    /// What each lane has of it.
    pub holdings: Vec<Holding>,
    /// Whether it still grows.
    pub is_open: bool,
    pub is_chosen: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Holding {
    Nothing,
    Copy,
    /// It leads the span, or has led it.
    Leader,
}

/// A partition on the map of leaders.
#[derive(Debug, Clone, Copy)]
pub struct Field<'a> {
    pub topic: &'a str,
    pub partition: PartitionIndex,
    pub tone: Tone,
    pub state: FieldState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FieldState {
    Led,
    /// It has just got a new segment.
    Changed,
    Leaderless,
    Unknown,
}

impl Lanes {
    /// Divides `width` among the spans by weight, with at least `least` for each. If there is not
    /// enough room, the oldest spans are left out.
    pub fn widths(&self, width: usize, least: usize) -> impl Iterator<Item = (&Span, usize)> {
        let weights: Vec<u64> = self.spans.iter().map(|span| span.weight).collect();
        // The selected span stays in the picture, and newer ones give way to it.
        let chosen = self.spans.iter().position(|span| span.is_chosen);
        let end = chosen.map_or(weights.len(), |at| weights.len().min(at + width / least.max(1)));
        let shares = share(&weights[..end], width, least);
        self.spans[end - shares.len()..end].iter().zip(shares)
    }
}

/// Divides `width` cells by weight, with at least `least` cells each. The sum is always `width`.
///
/// If there is not enough room, the first weights are left out, so the result can be shorter than
/// `weights` and belongs to its last elements.
fn share(weights: &[u64], width: usize, least: usize) -> Vec<usize> {
    let room = width / least.max(1);
    let weights = &weights[weights.len().saturating_sub(room)..];
    let free = u128::try_from(width - weights.len() * least).unwrap_or(0);
    let total: u128 = weights.iter().map(|weight| u128::from(*weight)).sum();
    let mut used = 0;
    let mut weighed = 0;
    let shares = weights.iter().map(|weight| {
        weighed += u128::from(*weight);
        // Rounds the running sum instead of each share, so that the shares add up to `width`.
        let upto = (free * weighed).checked_div(total).unwrap_or(0);
        let more = usize::try_from(upto - used).unwrap_or(0);
        used = upto;
        least + more
    });
    let mut shares: Vec<usize> = shares.collect();
    let rest = width - shares.iter().sum::<usize>();
    if let Some(last) = shares.last_mut() {
        *last += rest;
    }
    shares
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_shared_by_weight_and_all_of_it_is_used() {
        let cases: [(&[u64], usize, &[usize]); 8] = [
            (&[], 10, &[]),
            (&[5], 10, &[10]),
            (&[1, 1], 10, &[5, 5]),
            (&[3, 1], 10, &[6, 4]),
            (&[0, 0, 0], 10, &[3, 3, 4]),
            (&[0, 100], 10, &[3, 7]),
            (&[9, 9, 9, 9], 10, &[3, 3, 4]),
            (&[u64::MAX, u64::MAX], 9, &[4, 5]),
        ];
        for (weights, width, expected) in cases {
            let shares = share(weights, width, 3);
            assert_eq!(shares, expected, "{weights:?} in {width}");
            assert!(weights.is_empty() || shares.iter().sum::<usize>() == width);
        }
        assert!(share(&[1, 2], 2, 3).is_empty());
    }
}
