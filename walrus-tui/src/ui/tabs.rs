//! Draws the tabs, and the screens of the current one.

use super::{hits::TabHit, keymap::Action, paint::Canvas, text};
use crate::{
    app::App,
    screen::{Screen, Tab},
    screens::status,
};

/// Returns the number of rows that it has taken.
pub(super) fn draw(app: &App, canvas: &mut Canvas<'_>) -> usize {
    let theme = canvas.theme;
    let current = app.screen();
    let mut x = titles(app, canvas);
    let (tabs, tab) = app.tabs();
    let screens = tabs[tab].screens;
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
    row + 1 + super::topic_tabs::draw(app, canvas, row + 1)
}

/// Draws the titles of the tabs, and returns the column after them. With little room they stand
/// closer, and have the sign of their trouble without its number. With less, the first ones go.
fn titles(app: &App, canvas: &mut Canvas<'_>) -> usize {
    let theme = canvas.theme;
    let (tabs, current) = app.tabs();
    let troubles = Vec::from_iter(tabs.iter().map(|tab| status::trouble(app, tab.screens[0])));
    let close = |tabs: &[Tab]| tabs.iter().map(|tab| tab.title.len() + 2).sum::<usize>();
    let badges: usize = troubles.iter().flatten().map(|(_, n)| n.to_string().len() + 2).sum();
    let is_roomy = close(&tabs) + tabs.len() + badges <= canvas.width();
    let first = (0..current).find(|first| close(&tabs[*first..=current]) <= canvas.width());
    let mut x = 0;
    for (at, tab) in tabs.iter().enumerate().skip(first.unwrap_or(current)) {
        let style = if at == current { theme.current() } else { theme.text() };
        let from = x;
        x = canvas.put(x, 0, &format!(" {} ", tab.title), style);
        if let Some((level, count)) = troubles[at] {
            if is_roomy {
                x = canvas.put(x, 0, &format!("{}{count} ", theme.sign(level)), theme.level(level));
            } else {
                canvas.sign(from + 1 + tab.title.len(), 0, theme.sign(level), theme.level(level));
            }
        }
        register(canvas, from..x, 0, tab.screens[0]);
        x += usize::from(is_roomy);
    }
    x
}

fn register(canvas: &mut Canvas<'_>, columns: std::ops::Range<usize>, row: usize, screen: Screen) {
    let area = canvas.part(columns.start, row, columns.len(), 1).area();
    canvas.hit_tab(TabHit { area, screen });
}
