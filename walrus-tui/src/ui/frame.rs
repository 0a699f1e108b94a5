//! Draws a frame: header, current screen, footer.

use super::{footer, overlay, paint::Canvas, screens, scrubber, text};
use crate::{
    app::{
        App, Overlay, Place,
        past::{Pace, Past},
    },
    model::{Link, change::Level, verdict},
};

/// Below this size, only the verdict is shown.
const TABLES_WIDTH: usize = 60;
const TABLES_HEIGHT: usize = 16;

pub fn draw(app: &App, canvas: &mut Canvas<'_>) {
    let width = canvas.width();
    let height = canvas.height();
    if width < 20 || height < 4 {
        let verdict = verdict::verdict(&app.model, app.now);
        canvas.put(0, 0, &format!("walrus {}", verdict.word()), canvas.theme.level(verdict.level));
        return;
    }
    header(app, &mut canvas.part(0, 0, width, 1));
    footer::draw(app, &mut canvas.part(0, height - 1, width, 1));
    let top = if app.target.is_production && height > TABLES_HEIGHT { 2 } else { 1 };
    if top > 1 {
        production(app, &mut canvas.part(0, 1, width, 1));
    }
    let time = usize::from(app.past.is_some());
    if time > 0 {
        scrubber::draw(app, &mut canvas.part(0, height - 2, width, 1));
    }
    let mut body = canvas.part(0, top, width, height - top - 1 - time);
    if width < TABLES_WIDTH || height < TABLES_HEIGHT {
        return card(app, &mut body);
    }
    body.old_ms = old(app);
    match app.place() {
        Place::Screen(screen) => screens::draw(app, *screen, &mut body),
        Place::Partition(name) => screens::partition::draw(app, name, &mut body),
        Place::Group(name) => screens::group::draw(app, name, &mut body),
        Place::Topic(name) => screens::topic::draw(app, name, &mut body),
        Place::Why(object) => screens::why::draw(app, object, &mut body),
        Place::Records(name) => screens::records::draw(app, name, &mut body),
    }
    body.old_ms = None;
    if let Some(dialog) = &app.dialog {
        return super::dialog::draw(app, dialog, &mut body);
    }
    match app.overlay {
        Some(Overlay::Help) => overlay::help(app, &mut body),
        None => {}
    }
}

/// Age of the data, if it is stale.
fn old(app: &App) -> Option<u64> {
    let age = app.model.age_ms(app.now)?;
    let is_lost = matches!(app.model.link, Link::Lost { .. });
    (is_lost || age > app.model.stale_ms()).then_some(age)
}

/// State of the connection and age of the data, for the header.
fn age(app: &App) -> (Level, String) {
    let theme = app.theme;
    let full = theme.glyph("●", "*");
    let half = theme.glyph("◐", "!");
    let none = theme.glyph("○", "o");
    if let Some(past) = &app.past {
        return (Level::Warn, past_in_words(app, past));
    }
    match (&app.model.link, app.model.age_ms(app.now)) {
        (Link::Connecting, _) => (Level::Warn, format!("{none} CONNECTING")),
        (Link::Lost { tries, next_at, .. }, _) => {
            let wait = text::span(next_at.since(app.now));
            (Level::Error, format!("{none} DISCONNECTED, retry in {wait} ({tries})"))
        }
        (Link::Live, Some(age)) if age > app.model.stale_ms() => {
            (Level::Warn, format!("{half} STALE {}", text::span(age)))
        }
        (Link::Live, age) => (Level::Info, format!("{full} LIVE {}", text::span(age.unwrap_or(0)))),
    }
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

/// Draws the warning line of a production cluster.
fn production(app: &App, canvas: &mut Canvas<'_>) {
    let theme = canvas.theme;
    let style = bar(app);
    canvas.put(0, 0, &" ".repeat(canvas.width()), style);
    let name = app.target.context.as_deref().unwrap_or("this cluster");
    let lock = match app.guard.left_ms(app.clock()) {
        Some(ms) => format!("changes are allowed for {}", minutes(ms)),
        None if app.guard.is_shut(app.clock()) => "read-only, unlock with :rw".to_owned(),
        None => "changes are allowed".to_owned(),
    };
    let dash = theme.glyph("—", "-");
    canvas.put(1, 0, &format!("PRODUCTION {dash} {name} {dash} {lock}"), style);
}

/// Formats a time like `9:59`.
fn minutes(ms: u64) -> String {
    let seconds = ms.div_ceil(1_000);
    format!("{}:{:02}", seconds / 60, seconds % 60)
}

fn bar(app: &App) -> ratatui::style::Style {
    app.target.colour.map_or_else(|| app.theme.bar(), |colour| app.theme.bar_of(colour))
}

/// The context, and whether changes are allowed.
fn target(app: &App, bar: &str) -> String {
    let name =
        app.target.context.as_ref().map_or_else(String::new, |name| {
            format!(" {bar}{}", text::cut(name, 16, app.theme.ascii))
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
    let way: Vec<String> = app.places.iter().map(Place::title).collect();
    let way = way.join(theme.glyph(" › ", " > "));
    let mut left = format!(" walrus{}", target(app, bar));
    let mut right = Vec::new();
    let (_, age) = age(app);
    right.push(age);
    if let Some(snapshot) = app.model.seen() {
        let room = if width < 100 { 7 } else { 22 };
        left.push_str(&format!(" {bar}{}", text::cut(&snapshot.cluster, room, theme.ascii)));
        let serve = snapshot
            .nodes
            .iter()
            .filter(|entry| entry.silent.is_none() && entry.node.state.serves());
        let known = snapshot
            .nodes
            .iter()
            .filter(|entry| entry.node.state != walrus_admin_api::node::NodeState::Removed);
        let leads = snapshot.group.leader.map_or("none".to_owned(), |leader| leader.to_string());
        right.push(match snapshot.group.silent_ms {
            Some(ms) => format!("NO QUORUM for {}", text::span(ms)),
            None => format!("controller {leads}, term {}", snapshot.group.term),
        });
        right.push(format!("{}/{} nodes", serve.count(), known.count()));
    }
    right.extend(app.wall_now().map(text::clock));
    left.push_str(&format!(" {bar}{way}"));
    // If there is not enough room, the clock is dropped first, then the number of nodes.
    while right.len() > 1 && text::width(&left) + joined(&right, bar).1 + 2 > width {
        right.pop();
    }
    let end = canvas.put(0, 0, &left, style);
    let (line, wide) = joined(&right, bar);
    if end + wide < width {
        canvas.put_right(width - 1, 0, &line, style);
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
    canvas.put(1, 0, verdict.word(), theme.level(verdict.level));
    let room = canvas.height().saturating_sub(2);
    for (row, fact) in verdict.facts.iter().take(room.saturating_sub(1)).enumerate() {
        let line = format!("{} {}", theme.sign(fact.level), fact.text);
        canvas.put(1, row + 1, &line, theme.level(fact.level));
    }
    let why = format!("enlarge the terminal to {TABLES_WIDTH}x{TABLES_HEIGHT} for tables");
    canvas.put(1, canvas.height().saturating_sub(1), &why, theme.dim());
}
