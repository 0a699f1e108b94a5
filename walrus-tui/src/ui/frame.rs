//! Draws a frame: header, current screen, footer.

use ratatui::{buffer::Buffer, style::Modifier};

use super::{footer, overlay, page, paint::Canvas, scrubber, tabs, text};
use crate::{
    app::{
        App, Overlay,
        past::{Pace, Past},
    },
    model::{change::Level, verdict},
    screens::{self, status},
};

/// Below this size, only the verdict is shown.
const TABLES_WIDTH: usize = 60;
const TABLES_HEIGHT: usize = 16;

/// Draws a frame, and lets the console know what is where in it.
pub fn draw(app: &mut App, buffer: &mut Buffer) {
    let area = buffer.area;
    let mut canvas = Canvas::new(buffer, area, app.theme);
    whole(app, &mut canvas);
    app.drawn(canvas.hits());
}

fn whole(app: &App, canvas: &mut Canvas<'_>) {
    let width = canvas.width();
    let height = canvas.height();
    if width < 20 || height < 4 {
        let verdict = verdict::verdict(&app.model, app.now);
        canvas.put(
            0,
            0,
            &format!("walrus {}", verdict.headline()),
            canvas.theme.level(verdict.level),
        );
        return;
    }
    header(app, &mut canvas.part(0, 0, width, 1));
    footer::draw(app, &mut canvas.part(0, height - 1, width, 1));
    let has_banner = app.target.is_production || app.kind().is_kafka();
    let top = if has_banner && height > TABLES_HEIGHT { 2 } else { 1 };
    if top > 1 {
        banner(app, &mut canvas.part(0, 1, width, 1));
    }
    let time = usize::from(app.past.is_some());
    if time > 0 {
        scrubber::draw(app, &mut canvas.part(0, height - 2, width, 1));
    }
    let mut body = canvas.part(0, top, width, height - top - 1 - time);
    if width < TABLES_WIDTH || height < TABLES_HEIGHT {
        card(app, &mut body);
        // Its keys work at any size, so it has to be visible.
        if let Some(dialog) = &app.dialog {
            super::dialog::draw(app, dialog, &mut body);
        }
        return;
    }
    let tabs = tabs::draw(app, &mut body);
    let rows = body.height() - tabs;
    page::draw(&mut body.part(0, tabs, width, rows), screens::page(app));
    match (&app.dialog, app.overlay) {
        (Some(dialog), _) => super::dialog::draw(app, dialog, &mut body),
        (None, Some(Overlay::Help)) => overlay::help(app, &mut body),
        (None, None) => overlay::finder(app, &mut body),
    }
}

/// State of the connection and age of the data, or the time that is shown.
fn age(app: &App) -> String {
    if let Some(past) = &app.past {
        return past_in_words(app, past);
    }
    let (level, state) = status::connection(app);
    let sign = match level {
        Level::Info => app.theme.glyph("●", "*"),
        Level::Warn => app.theme.glyph("◐", "!"),
        Level::Error => app.theme.glyph("○", "o"),
    };
    format!("{sign} {state}")
}

/// Describes the time that is shown instead of the present.
fn past_in_words(app: &App, past: &Past) -> String {
    let theme = app.theme;
    let at = app.wall().map_or_else(String::new, |wall| format!(" {}", text::clock(wall)));
    let waits = if past.arrived > 0 { format!(" (+{} new)", past.arrived) } else { String::new() };
    if let Some(to) = past.pending_seek.and_then(|pending_seek| app.tape.get(pending_seek.to)) {
        let way = if to.at < app.now { "BACK" } else { "FORWARD" };
        let to = to.wall.map_or_else(String::new, |wall| format!(" to {}", text::clock(wall)));
        return format!("{} GOING {way}{to}{waits}", theme.glyph("⟲", "<"));
    }
    match past.pace {
        Pace::Held => format!("{} FROZEN{at}{waits}", theme.glyph("❚❚", "||")),
        Pace::Plays { .. } => {
            let sign = theme.glyph("⟲ REPLAY ×", "< REPLAY x");
            format!("{sign}{}{at}{waits}", past.speed)
        }
    }
}

/// Draws the line that marks a production cluster or a Kafka cluster.
fn banner(app: &App, canvas: &mut Canvas<'_>) {
    let theme = canvas.theme;
    let style = bar(app);
    canvas.put(0, 0, &" ".repeat(canvas.width()), style);
    let name = status::cluster_name(app).unwrap_or("this cluster");
    let lock = match app.guard.left_ms(app.clock()) {
        Some(ms) => format!("changes are allowed for {}", minutes(ms)),
        None if app.guard.is_shut(app.clock()) => "read-only, unlock with :rw".to_owned(),
        None => "changes are allowed".to_owned(),
    };
    let dash = theme.glyph("—", "-");
    let mut parts = Vec::new();
    if app.target.is_production {
        parts.push("PRODUCTION".to_owned());
    }
    if app.kind().is_kafka() {
        parts.push("KAFKA".to_owned());
        parts.extend(status::view(app));
    } else {
        parts.push(name.to_owned());
    }
    if !app.is_replay() {
        parts.push(lock);
    }
    canvas.put(1, 0, &parts.join(&format!(" {dash} ")), style);
}

/// Formats a time like `9:59`.
fn minutes(ms: u64) -> String {
    let seconds = ms.div_ceil(1_000);
    format!("{}:{:02}", seconds / 60, seconds % 60)
}

fn bar(app: &App) -> ratatui::style::Style {
    app.target.colour.map_or_else(|| app.theme.bar(), |colour| app.theme.bar_of(colour))
}

/// The name of the cluster, and whether changes are allowed.
fn target(app: &App, bar: &str, width: usize) -> String {
    let name = status::cluster_name(app).map_or_else(String::new, |name| {
        format!(" {bar}{}", text::cut(name, width / 3, app.theme.ascii))
    });
    let lock = match app.guard.left_ms(app.clock()) {
        Some(ms) => format!(" {bar}RW {}", minutes(ms)),
        None if app.guard.is_shut(app.clock()) => format!(" {bar}RO"),
        None => String::new(),
    };
    format!("{name}{lock}")
}

fn header(app: &App, canvas: &mut Canvas<'_>) {
    let theme = canvas.theme;
    let width = canvas.width();
    let style = self::bar(app);
    canvas.put(0, 0, &" ".repeat(width), style);
    let bar = theme.glyph("▏", "|");
    let way: Vec<String> = app.places.iter().map(|place| app.kind().title(place)).collect();
    let way = way.join(theme.glyph(" › ", " > "));
    let left = format!(" walrus{} {bar}{way}", target(app, bar, width));
    let mut right = vec![age(app)];
    if let Some(snapshot) = app.model.seen() {
        let silent_ms = snapshot.group.silent_ms.filter(|_| app.model.lacks_quorum());
        right.extend(silent_ms.map(|ms| format!("NO QUORUM for {}", text::span(ms))));
        right.push(status::nodes(snapshot));
    }
    right.extend(app.wall_now().map(text::clock));
    // If there is not enough room, the clock is dropped first, then the number of nodes.
    while right.len() > 1 && text::width(&left) + joined(&right, bar).1 + 2 > width {
        right.pop();
    }
    let end = canvas.put(0, 0, &left, style);
    let (line, wide) = joined(&right, bar);
    if end + wide < width {
        canvas.put_right(width - 1, 0, &line, style);
    }
    let verdict = verdict::verdict(&app.model, app.now);
    let label = format!(" {} {} ", theme.sign(verdict.level), verdict.headline());
    if app.model.seen().is_some() && end + text::width(&label) + wide + 3 <= width {
        let style = theme.level(verdict.level).add_modifier(Modifier::REVERSED);
        canvas.put_right(width - wide - 2, 0, &label, style);
    }
}

fn joined(parts: &[String], bar: &str) -> (String, usize) {
    let line = parts.join(&format!(" {bar}"));
    let wide = text::width(&line);
    (line, wide)
}

/// Draws the verdict alone, for small terminals.
fn card(app: &App, canvas: &mut Canvas<'_>) {
    let theme = canvas.theme;
    let verdict = verdict::verdict(&app.model, app.now);
    canvas.put(1, 0, &verdict.headline(), theme.level(verdict.level));
    let room = canvas.height().saturating_sub(2);
    for (row, fact) in verdict.facts.iter().take(room.saturating_sub(1)).enumerate() {
        let line = format!("{} {}", theme.sign(fact.level), fact.one_line());
        canvas.put(1, row + 1, &line, theme.level(fact.level));
    }
    let why = format!("enlarge the terminal to {TABLES_WIDTH}x{TABLES_HEIGHT} for tables");
    canvas.put(1, canvas.height().saturating_sub(1), &why, theme.dim());
}
