//! Boxes over the current screen.

use super::{keymap::Action, paint::Canvas};
use crate::app::App;

/// Width of a key with its description, in cells.
const CELL: usize = 37;
/// Width of a screen with its key, in cells.
const SCREEN: usize = 18;

/// Draws an empty box with a title in the middle, and calls `inside` for its content.
pub(super) fn boxed(
    canvas: &mut Canvas<'_>,
    title: &str,
    width: usize,
    height: usize,
    inside: impl FnOnce(&mut Canvas<'_>),
) {
    let width = width.min(canvas.width());
    let height = height.min(canvas.height());
    let x = (canvas.width() - width) / 2;
    let y = (canvas.height() - height) / 2;
    let mut popup = canvas.part(x, y, width, height);
    popup.wipe();
    inside(&mut popup.framed(title));
}

/// Draws the keymap.
pub(super) fn help(app: &App, canvas: &mut Canvas<'_>) {
    let all = app.keys.bound();
    let goes = |action| matches!(action, Action::Go(_));
    let screens: Vec<_> = all.iter().filter(|bound| goes(bound.action)).collect();
    // The last line of the screen has these two, and 24 lines have no room for more.
    let is_below = |action| matches!(action, Action::Help | Action::Quit);
    let rest: Vec<_> =
        all.iter().filter(|bound| !goes(bound.action) && !is_below(bound.action)).collect();
    let across = if canvas.width() >= 3 * CELL + 4 { 3 } else { 2 };
    let width = across * CELL + 3;
    let rows = rest.len().div_ceil(across);
    let beside = (width - 3) / SCREEN;
    let height = rows + screens.len().div_ceil(beside) + 3;
    boxed(canvas, "Keys", width, height, |inside| {
        let theme = inside.theme;
        let keys = |bound: &super::keymap::Bound| {
            bound.keys.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
        };
        for (at, bound) in screens.iter().enumerate() {
            let x = 1 + at % beside * SCREEN;
            let end = inside.put(x, at / beside, &keys(bound), theme.strong());
            inside.part(0, at / beside, x + SCREEN - 1, 1).put(
                end + 1,
                0,
                bound.what,
                theme.text(),
            );
        }
        let below = screens.len().div_ceil(beside);
        for (at, bound) in rest.iter().enumerate() {
            let x = 1 + at / rows * CELL;
            let row = below + at % rows;
            let mut cell = inside.part(x, row, CELL - 1, 1);
            let end = cell.put(0, 0, &keys(bound), theme.strong());
            cell.put((end + 1).max(14), 0, bound.what, theme.text());
        }
        let last =
            "changes always need a confirmation; [keys] in the configuration file changes keys";
        inside.put(1, below + rows, last, theme.dim());
    });
}
