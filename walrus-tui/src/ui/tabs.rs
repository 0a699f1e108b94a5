//! Draws the tabs, and the screens of the current one.

use super::{hits::TabHit, keymap::Action, paint::Canvas, text};
use crate::{
    app::App,
    screen::{Screen, TABS},
    screens::status,
};

/// Returns the number of rows that it has taken.
pub(super) fn draw(app: &App, canvas: &mut Canvas<'_>) -> usize {
    let theme = canvas.theme;
    let current = app.screen();
    let mut x = 0;
    for (at, tab) in TABS.iter().enumerate() {
        let style = if at == current.tab() { theme.current() } else { theme.text() };
        let from = x;
        x = canvas.put(x, 0, &format!(" {} ", tab.title), style);
        if let Some((level, count)) = status::trouble(app, tab.screens[0]) {
            x = canvas.put(x, 0, &format!("{}{count} ", theme.sign(level)), theme.level(level));
        }
        register(canvas, from..x, 0, tab.screens[0]);
        x += 1;
    }
    let screens = TABS[current.tab()].screens;
    let mut hint = format!("{} next tab", app.keys.key_of(Action::NextTab));
    let mut row = 0;
    if screens.len() > 1 {
        let needed: usize = screens.iter().map(|screen| screen.title().len() + 2).sum();
        let mut from = x + 2;
        if from + needed <= canvas.width() {
            canvas.sign(x, 0, theme.glyph("│", "|"), theme.faint());
        } else {
            row = 1;
            from = 0;
        }
        for screen in screens {
            let style = if *screen == current { theme.underlined() } else { theme.dim() };
            let end = canvas.put(from + 1, row, screen.title(), style) + 1;
            register(canvas, from..end, row, *screen);
            from = end;
        }
        if row == 0 {
            x = from;
        }
        hint += &format!(", {} next screen", app.keys.key_of(Action::NextScreen));
    }
    if x + text::width(&hint) + 1 < canvas.width() {
        canvas.put_right(canvas.width() - 1, 0, &hint, theme.dim());
    }
    row + 1
}

fn register(canvas: &mut Canvas<'_>, columns: std::ops::Range<usize>, row: usize, screen: Screen) {
    let area = canvas.part(columns.start, row, columns.len(), 1).area();
    canvas.hit_tab(TabHit { area, screen });
}
