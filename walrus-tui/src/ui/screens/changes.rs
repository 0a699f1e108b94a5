//! Changes of the cluster, one per line.

use crate::{
    app::App,
    model::change::Change,
    ui::{paint::Canvas, table::Cell, text, theme::Theme},
};

/// Draws the changes that match, newest first.
pub(super) fn changes_where(
    app: &App,
    canvas: &mut Canvas<'_>,
    is_wanted: impl Fn(&Change) -> bool,
) {
    list(canvas, app.model.changes.iter().rev().filter(|change| is_wanted(change)).cloned());
}

pub(super) fn list(canvas: &mut Canvas<'_>, wanted: impl Iterator<Item = Change>) {
    let theme = canvas.theme;
    let mut rows = 0;
    for (row, change) in wanted.take(canvas.height()).enumerate() {
        let [time, sign, subject, what] = told(theme, &change);
        let end = canvas.put(1, row, &time.text, time.style);
        let end = canvas.put(end + 1, row, &sign.text, sign.style);
        canvas.part(end + 1, row, 16, 1).put(0, 0, &subject.text, subject.style);
        canvas.put(end + 18, row, &what.text, what.style);
        rows += 1;
    }
    if rows == 0 {
        canvas.put(1, 0, "no changes since this console started", theme.dim());
    }
}

pub(super) fn told(theme: Theme, change: &Change) -> [Cell; 4] {
    [
        Cell::new(text::clock(change.at), theme.dim()),
        Cell::new(theme.sign(change.level), theme.level(change.level)),
        Cell::new(change.subject.to_string(), theme.strong()),
        Cell::new(change.text.clone(), theme.text()),
    ]
}
