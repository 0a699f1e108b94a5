//! What stands on a screen that has no data to show.

use crate::{app::App, model::Link, ui::paint::Canvas};

/// Draws a message instead of a screen.
pub(super) fn said(canvas: &mut Canvas<'_>, title: &str, what: &str) {
    let mut inside = canvas.framed(title);
    let theme = inside.theme;
    inside.put(1, 1, what, theme.text());
}

/// Draws an explanation while there is no data.
pub(super) fn nothing_yet(app: &App, canvas: &mut Canvas<'_>) {
    let theme = canvas.theme;
    let mut inside = canvas.framed("");
    if app.is_replay() {
        let what = match app.ended() {
            None => "Reading the recording.",
            Some(_) => "The recording has no data of the cluster at this time.",
        };
        inside.put(1, 1, what, theme.text());
        return;
    }
    match &app.model.link {
        Link::Lost { why, .. } => {
            inside.put(1, 1, "No node responds.", theme.strong());
            inside.put(1, 2, why, theme.text());
            inside.put(
                1,
                4,
                "The console keeps trying. Check that the nodes run and that this is their admin \
                 port.",
                theme.dim(),
            );
            inside.put(1, 5, "  walrus-tui --endpoint HOST:PORT   uses another node", theme.dim());
            inside.put(
                1,
                6,
                "  walrus-tui --demo                 shows a simulated cluster",
                theme.dim(),
            );
        }
        Link::Connecting | Link::Live => {
            inside.put(1, 1, "Loading.", theme.text());
        }
    }
}
