//! Draws the segments of a partition along the offsets: a bar per segment in the colour of its
//! leader, and below it a line per replica.

use walrus_admin_api::{partition::Segment, snapshot::Snapshot};
use walrus_types::NodeId;

use super::paint::Canvas;

/// Minimum width of a segment, in cells.
const LEAST: usize = 3;

/// Divides `width` cells by weight, with at least `least` cells each. The sum is always `width`.
///
/// If there is not enough room, the first weights are left out, so the result can be shorter than
/// `weights` and belongs to its last elements.
#[must_use]
pub fn share(weights: &[u64], width: usize, least: usize) -> Vec<usize> {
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

/// Index of a node in the list of nodes, which selects its colour.
#[must_use]
pub fn place_of(snapshot: Option<&Snapshot>, node: NodeId) -> usize {
    let place = snapshot
        .and_then(|snapshot| snapshot.nodes.iter().position(|entry| entry.node.node == node));
    place.unwrap_or_else(|| usize::try_from(node.0).unwrap_or(0).saturating_sub(1))
}

/// Draws the segments. `chosen` is an index into `segments`.
pub fn draw(
    canvas: &mut Canvas<'_>,
    segments: &[Segment],
    chosen: usize,
    snapshot: Option<&Snapshot>,
) {
    const NAMES: usize = 5;
    let theme = canvas.theme;
    let width = canvas.width().saturating_sub(NAMES);
    let lengths: Vec<u64> = segments.iter().map(length).collect();
    let shares = share(&lengths, width, LEAST);
    let skipped = segments.len() - shares.len();
    let mut nodes: Vec<NodeId> =
        segments.iter().flat_map(|segment| segment.members.iter().copied()).collect();
    nodes.sort();
    nodes.dedup();
    canvas.put(0, 1, "led", theme.dim());
    for (row, node) in nodes.iter().enumerate() {
        let style = theme.node(place_of(snapshot, *node));
        canvas.put(0, 2 + row, &node.to_string(), style);
    }
    let mut x = NAMES;
    for (segment, share) in segments[skipped..].iter().zip(&shares) {
        let at = segments.iter().position(|other| std::ptr::eq(other, segment));
        let is_chosen = at == Some(chosen);
        let leader = theme.node(place_of(snapshot, segment.leader));
        let label = segment.epoch.to_string();
        let style = if is_chosen { theme.chosen() } else { theme.dim() };
        canvas.part(x, 0, share - 1, 1).put(0, 0, &label, style);
        let body = if segment.open { theme.glyph("▒", ":") } else { theme.glyph("█", "#") };
        canvas.put(x, 1, &body.repeat(share - 1), leader);
        let copy = theme.glyph("━", "=");
        for (row, node) in nodes.iter().enumerate() {
            let has = segment.members.contains(node);
            let line = if has { copy.repeat(share - 1) } else { String::new() };
            canvas.put(x, 2 + row, &line, theme.node(place_of(snapshot, *node)));
        }
        x += share;
    }
    if let Some(last) = segments.last().filter(|segment| segment.open) {
        let sign = theme.glyph("▶", ">");
        canvas.put(x - 1, 1, sign, theme.node(place_of(snapshot, last.leader)));
    }
}

/// Length of a segment in offsets, 0 if its end is unknown.
fn length(segment: &Segment) -> u64 {
    let end = segment.end.unwrap_or(segment.base);
    u64::try_from(end.0.saturating_sub(segment.base.0)).unwrap_or(0)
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
