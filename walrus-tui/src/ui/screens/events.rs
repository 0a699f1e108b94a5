//! The events screen: changes of the cluster, from the nodes or observed by this console.

use walrus_types::time::Utc;

use super::{changes::told, lines, notice::nothing_yet, title::title};
use crate::{
    app::{App, lists::Listing},
    ui::{
        paint::Canvas,
        table::{self, Column, rest, words},
    },
};

const COLUMNS: &[Column] =
    &[words("TIME", 8, 0), words("", 1, 0), words("SUBJECT", 20, 0), rest("EVENT", 10, 0)];

pub(super) fn draw(app: &App, canvas: &mut Canvas<'_>) {
    if app.model.seen().is_none() {
        return nothing_yet(app, canvas);
    }
    let tells = app.model.tells_events;
    let what = if tells { "changes" } else { "changes since this console started" };
    let title = title(app, Listing::Changes, what);
    let theme = canvas.theme;
    let listed = app.lists.of(Listing::Changes);
    let change = |row: usize| {
        let change = app.model.changes.get(listed.rows.get(row)?.0)?;
        if listed.folds()
            && let Some(line) = app.model.headlines.line(change.line)
        {
            return Some(line.into());
        }
        Some(change.clone())
    };
    let chosen = change(listed.window.chosen);
    let whole = chosen
        .map(|change| format!("{} {}: {}", Utc::from(change.at), change.subject, change.text));
    let whole = lines::paragraph("", &whole.unwrap_or_default(), theme.text(), canvas.width());
    let mut rest = lines::below(canvas, "", &whole);
    let mut inside = rest.framed(&title);
    if listed.rows.is_empty() {
        inside.put(1, 0, "no changes yet", theme.dim());
        return;
    }
    let window = listed.window.fitted(listed.rows.len(), inside.height().saturating_sub(1));
    table::draw(&mut inside, COLUMNS, (listed.rows.len(), Some(window)), |row| {
        change(row).map_or_else(Vec::new, |change| told(theme, &change).to_vec())
    });
}
