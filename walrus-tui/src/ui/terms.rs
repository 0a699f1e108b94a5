//! Draws the leaders of the metadata quorum over time: a bar per term in the colour of its leader.

use walrus_admin_api::snapshot::Snapshot;

use super::{
    chain::{place_of, share},
    paint::Canvas,
    text,
};
use crate::model::terms::{Term, Terms};

/// Height with the box.
pub(super) const ROWS: usize = 5;
/// Minimum width of a term with its gap, in cells.
const LEAST: usize = 3;

/// Draws the terms up to the snapshot. The width shows how long a term lasted. If there is not
/// enough room, the oldest terms are left out.
pub(super) fn draw(canvas: &mut Canvas<'_>, terms: &Terms, snapshot: &Snapshot) {
    let theme = canvas.theme;
    let known: Vec<&Term> = terms.iter().collect();
    let ends = known.iter().skip(1).map(|next| next.at).chain([snapshot.at_ms]);
    let lengths: Vec<u64> = known
        .iter()
        .zip(ends)
        .map(|(term, end)| u64::try_from(end.0.saturating_sub(term.at.0)).unwrap_or(0))
        .collect();
    let mut inside = canvas.framed("Leaders over time");
    let shares = share(&lengths, inside.width().saturating_sub(1), LEAST);
    let mut x = 1;
    for (term, wide) in known[known.len() - shares.len()..].iter().zip(&shares) {
        let style = theme.node(place_of(Some(snapshot), term.leader));
        let mut bar = inside.part(x, 0, wide - 1, ROWS - 2);
        let name = format!("{}, term {}", term.leader, term.term);
        let short = term.leader.to_string();
        let name = if text::width(&name) <= bar.width() { name } else { short };
        bar.put(0, 0, &name, theme.strong());
        bar.put(0, 1, &theme.glyph("█", "#").repeat(bar.width()), style);
        let clock = text::clock(term.at);
        // A truncated time would be misleading.
        if text::width(&clock) <= bar.width() {
            bar.put(0, 2, &clock, theme.dim());
        }
        x += wide;
    }
    if known.is_empty() {
        inside.put(1, 0, "no leader is known yet", theme.dim());
    }
}

#[cfg(test)]
mod tests {
    use ratatui::{buffer::Buffer, layout::Rect};
    use walrus_types::TimestampMs;

    use super::*;
    use crate::{
        source::simulated::{Simulated, Size},
        ui::theme::{Colors, Theme},
    };

    /// What is drawn of terms that began at these seconds after midnight, a minute after the last.
    fn drawn(columns: u16, told: &[(u64, i32, i64)]) -> String {
        let mut snapshot = Simulated::new(1, Size { nodes: 3, partitions: 1 }).snapshot();
        let mut terms = Terms::default();
        for (term, leader, at) in told {
            snapshot.group.term = *term;
            snapshot.at_ms = TimestampMs(at * 1_000);
            snapshot.group.leader = Some(walrus_types::NodeId(*leader));
            terms.snapshot(&snapshot);
        }
        snapshot.at_ms.0 += 60_000;
        let area = Rect::new(0, 0, columns, 5);
        let mut buffer = Buffer::empty(area);
        let theme = Theme { colors: Colors::None, ascii: true };
        draw(&mut Canvas::new(&mut buffer, area, theme), &terms, &snapshot);
        let rows = buffer.content.chunks(usize::from(columns)).skip(1).take(3);
        rows.map(|row| {
            let text: String = row[1..row.len() - 1].iter().map(|cell| cell.symbol()).collect();
            text.trim_end().to_owned() + "\n"
        })
        .collect()
    }

    #[test]
    fn a_term_is_as_wide_as_it_was_long() {
        let three = [(1, 1, 0), (4, 3, 120), (5, 2, 180)];
        for (columns, told, expected) in [
            (
                63,
                &three[..],
                " n1, term 1                  n3, term 4      n2, term 5\n \
              ########################### ############### ###############\n \
              00:00:00                    00:02:00        00:03:00\n",
            ),
            // Without room for all of it the leaders are left, and then the newest of them.
            (20, &three, " n1     n3   n2\n ###### #### ####\n\n"),
            (10, &three, " n3 n2\n ## ###\n\n"),
            (30, &[], " no leader is known yet\n\n\n"),
        ] {
            assert_eq!(drawn(columns, told), expected, "{columns} columns");
        }
    }
}
