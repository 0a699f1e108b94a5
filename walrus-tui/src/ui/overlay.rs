//! Boxes over the current screen: the help, and the matches of the finder.

use super::{
    keymap::{Action, Bound},
    paint::Canvas,
    text,
};
use crate::app::{App, Typing};

/// The width of a key with its description, where there is room and where there is none.
const KEY_WIDTHS: (usize, usize) = (34, 25);
/// The width of a screen with its key.
const SCREEN_WIDTH: usize = 15;
/// The matches of the finder that are visible at once.
const MATCHES_SHOWN: usize = 10;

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
    inside(&mut popup.framed(title, None));
}

/// Draws the keys of this screen, then the others.
pub(super) fn help(app: &App, canvas: &mut Canvas<'_>) {
    let keys = |action| {
        let bound = app.keys.bound().iter().find(|bound| bound.action == action);
        let keys = bound.iter().flat_map(|bound| &bound.keys);
        keys.map(ToString::to_string).collect::<Vec<_>>().join(", ")
    };
    let kind = app.kind();
    let hints = app.hints();
    let own: Vec<_> = hints.iter().map(|(action, what)| (keys(*action), *what)).collect();
    let mut others = Vec::new();
    let mut screens = Vec::new();
    for Bound { action, what, .. } in app.keys.bound() {
        match action {
            _ if !kind.has_key(*action) => {}
            Action::Go(screen) => screens.push((keys(*action), kind.screen_title(*screen))),
            Action::Edit if kind.is_kafka() => {}
            // The footer has these two, and 24 rows have no room for more.
            Action::Help | Action::Quit => {}
            _ if hints.iter().any(|(hinted, _)| hinted == action) => {}
            _ => others.push((keys(*action), *what)),
        }
    }
    let is_roomy = canvas.width() >= 3 * KEY_WIDTHS.0 + 4;
    let key_width = if is_roomy { KEY_WIDTHS.0 } else { KEY_WIDTHS.1 };
    let room = 3 * key_width;
    let sections = [
        ("On this screen", own, key_width),
        ("Other keys", others, key_width),
        ("Screens", screens, SCREEN_WIDTH),
    ];
    let rows = |count: usize, width: usize| count.div_ceil(room / width);
    let height: usize = sections.iter().map(|(_, all, width)| 1 + rows(all.len(), *width)).sum();
    // The last headings give way to the keys.
    let headings = sections.len().saturating_sub((height + 2).saturating_sub(canvas.height()));
    boxed(canvas, "Keys; a change always needs a confirmation", room + 3, height + 2, |inside| {
        let theme = inside.theme;
        let mut y = 0;
        for (number, (heading, all, width)) in sections.iter().enumerate() {
            if number < headings {
                inside.put(1, y, heading, theme.dim());
                y += 1;
            }
            let rows = rows(all.len(), *width);
            for (at, (keys, what)) in all.iter().enumerate() {
                let mut part = inside.part(1 + at / rows * width, y + at % rows, width - 1, 1);
                let end = part.put(0, 0, keys, theme.strong());
                let column = if *width == KEY_WIDTHS.0 { 13 } else { 0 };
                part.put((end + 1).max(column), 0, what, theme.text());
            }
            y += rows;
        }
    });
}

/// Draws the matches above the footer while a command is typed.
pub(super) fn finder(app: &App, canvas: &mut Canvas<'_>) {
    let Some(Typing::Command(typed)) = &app.typing else { return };
    let matches = app.matches(typed);
    let height = (matches.len().min(MATCHES_SHOWN) + 2).min(canvas.height());
    if matches.is_empty() {
        return;
    }
    let y = canvas.height() - height;
    let mut popup = canvas.part(0, y, 100, height);
    popup.wipe();
    let mut inside = popup.framed("Find a screen, an object or an action", None);
    let theme = inside.theme;
    let chosen = app.chosen_match.unwrap_or(0).min(matches.len() - 1);
    let top = (chosen + 1).saturating_sub(inside.height());
    let shown = &matches[top.min(matches.len())..matches.len().min(top + MATCHES_SHOWN)];
    let names = shown.iter().map(|found| text::width_cleaned(&found.name)).max().unwrap_or(0);
    for (y, found) in shown.iter().enumerate() {
        inside.put(1, y, found.kind, theme.dim());
        inside.put(12, y, &found.name, theme.strong());
        inside.put(14 + names, y, &found.about, theme.dim());
    }
    inside.restyle(chosen - top, theme.chosen());
}
