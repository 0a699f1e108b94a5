//! Draws the tabs of the open topic.

use super::{keymap::Action, paint::Canvas, text};
use crate::{app::App, screens};

/// Draws them in the row `y`. Returns the number of rows that they have taken.
pub(super) fn draw(app: &App, canvas: &mut Canvas<'_>, y: usize) -> usize {
    let Some(topic) = app.place().topic_of_tab() else { return 0 };
    let theme = canvas.theme;
    let name = text::cut(topic, canvas.width() / 5, theme.ascii);
    let mut x = canvas.put(1, y, &name, theme.strong()) + 1;
    for (title, place) in app.kind().topic_tabs(topic) {
        let style = if place == *app.place() { theme.current() } else { theme.dim() };
        let end = canvas.put(x, y, &format!(" {title} "), style);
        let area = canvas.part(x, y, end - x, 1).area();
        canvas.register(|hits| hits.topic_tabs.push((area, place)));
        x = end;
    }
    let keys = [Action::PreviousScreen, Action::NextScreen].map(|key| app.keys.key_of(key));
    let keys = keys.join("/") + " tab";
    if x + text::width(&keys) + 2 < canvas.width() {
        x = canvas.put(x + 1, y, &keys, theme.faint());
    }
    let figures = screens::topic_figures(app, topic);
    if x + text::width(&figures) + 2 < canvas.width() {
        canvas.put_right(canvas.width() - 1, y, &figures, theme.dim());
    }
    1
}
