//! The footer: text input, a message, or the keys.

use super::{
    keymap::{Action, IN_FOOTER},
    paint::Canvas,
    text,
};
use crate::{
    app::{App, Place, Typing, command},
    screen::Screen,
};

pub(super) fn draw(app: &App, canvas: &mut Canvas<'_>) {
    let theme = canvas.theme;
    if let Some(typing) = &app.typing {
        return typed(app, typing, canvas);
    }
    if let Some(says) = app.says() {
        let end = canvas.put(1, 0, theme.glyph("›", ">"), theme.strong());
        canvas.put(end + 1, 0, says, theme.strong());
        return;
    }
    keys(app, canvas);
}

/// Keys that are shown while the past is shown.
const IN_PAST: [(Action, &str); 10] = [
    (Action::SampleBack, "step back"),
    (Action::SampleOn, "forward"),
    (Action::EventBack, "previous event"),
    (Action::EventOn, "next"),
    (Action::Time, "time"),
    (Action::Live, "now"),
    (Action::Slower, "slower"),
    (Action::Faster, "faster"),
    (Action::Help, "help"),
    (Action::Open, "open"),
];

/// Keys that are shown on the records screen.
const IN_RECORDS: [(Action, &str); 10] = [
    (Action::Back, "back"),
    (Action::Find, "find"),
    (Action::Live, "follow"),
    (Action::Open, "whole record"),
    (Action::Format, "text, JSON, hex"),
    (Action::Filter, "filter"),
    (Action::Refresh, "reload"),
    (Action::Copy, "copy the value"),
    (Action::Write, "write to a file"),
    (Action::Help, "help"),
];

fn keys(app: &App, canvas: &mut Canvas<'_>) {
    let theme = canvas.theme;
    let width = canvas.width();
    let hint = |action: Action, what: &'static str| (app.keys.key_of(action), what);
    let wide = |(key, what): &(String, &str)| text::width(key) + 1 + text::width(what);
    let mut put = |x: usize, (key, what): &(String, &str)| {
        let x = canvas.put(x, 0, key, theme.strong());
        canvas.put(x + 1, 0, what, theme.dim()) + 2
    };
    // Help, the quit key and the state of the mouse are always shown.
    let mut last = vec![hint(Action::Help, "help"), hint(Action::Quit, "quit")];
    if app.mouse {
        last.insert(0, hint(Action::Mouse, "MOUSE ON, shift selects text"));
    }
    let needed: usize = last.iter().map(|hint| wide(hint) + 2).sum();
    let room = width.saturating_sub(needed);
    let mut x = 1;
    for hint in &first(app) {
        if x + wide(hint) < room && !last.contains(hint) {
            x = put(x, hint);
        }
    }
    let mut x = room + 1;
    for hint in &last {
        x = put(x, hint);
    }
}

/// The keys for the current screen, the most useful first.
fn first(app: &App) -> Vec<(String, &'static str)> {
    let hint = |action: Action, what: &'static str| (app.keys.key_of(action), what);
    if app.past.is_some() {
        let freeze = if app.is_held() { "play" } else { "pause" };
        let past = IN_PAST.into_iter().map(|(action, what)| hint(action, what));
        return std::iter::once(hint(Action::Freeze, freeze)).chain(past).collect();
    }
    if let Place::Records(_) = app.place() {
        return IN_RECORDS.into_iter().map(|(action, what)| hint(action, what)).collect();
    }
    let usual = app.keys.bound().iter().take(IN_FOOTER);
    let usual = usual.filter(|bound| bound.action != Action::Mouse || !app.mouse);
    let usual = usual.map(|bound| match bound.action {
        Action::Mouse => hint(Action::Mouse, "mouse off"),
        action => hint(action, bound.what),
    });
    let screens = std::iter::once(("1-0".to_owned(), "screens"));
    if let Place::Partition(_) = app.place() {
        // The segments of a partition cannot be filtered or sorted.
        let is_of_lists = |what: &str| matches!(what, "open" | "filter" | "sort");
        let records = std::iter::once(hint(Action::Records, "latest records"));
        return screens
            .chain(records)
            .chain(usual.filter(|(_, what)| !is_of_lists(what)))
            .collect();
    }
    let own: &[_] = match app.place() {
        Place::Screen(Screen::Topics) => &[(Action::Find, "find"), (Action::Internal, "internal")],
        Place::Topic(_) => &[(Action::Records, "records"), (Action::Find, "find")],
        Place::Screen(Screen::Events) => &[(Action::Internal, "fold on/off")],
        _ if app.next_record().is_some() => &[(Action::Records, "its next record")],
        _ => &[],
    };
    screens.chain(own.iter().map(|(action, what)| hint(*action, what))).chain(usual).collect()
}

/// Draws the text input with suggestions.
fn typed(app: &App, typing: &Typing, canvas: &mut Canvas<'_>) {
    let theme = canvas.theme;
    let filter = match &app.records {
        Some(records) => Some(records.filter.as_str()),
        None => app.listing().map(|listing| app.lists.of(listing).filter.as_str()),
    };
    let (what, text) = match typing {
        Typing::Filter => ("filter: ", filter.unwrap_or_default()),
        Typing::Command(text) => ("command: ", text.as_str()),
        Typing::Time(text) => ("time: ", text.as_str()),
        Typing::Find(text) => ("find: ", text.as_str()),
        Typing::File(text) => ("write to: ", text.as_str()),
    };
    let end = canvas.put(1, 0, what, theme.strong());
    // Of a long text, the end is shown.
    let hidden = text.chars().count().saturating_sub(canvas.width().saturating_sub(end + 1));
    let end = canvas.put(end, 0, &text.chars().skip(hidden).collect::<String>(), theme.text());
    let end = canvas.put(end, 0, theme.glyph("█", "_"), theme.text());
    let hint = match typing {
        Typing::Filter => String::new(),
        Typing::Time(_) => "12:03, 12:03:07, -90s, +5m".to_owned(),
        Typing::Find(_) => {
            "TEXT key=K header=N=V @OFFSET @TIME latest follow where @.a>1".to_owned()
        }
        Typing::File(_) => "file name ending in .txt, .json or .svg".to_owned(),
        Typing::Command(text) if let Some(form) = crate::app::task::form(text) => form.to_owned(),
        Typing::Command(text) => match command::offers(&app.model, &app.contexts, text) {
            offers if !offers.is_empty() => offers.join("  "),
            _ if command::goal(&app.model, &app.contexts, text).is_some() => {
                "press enter".to_owned()
            }
            _ => "no match".to_owned(),
        },
    };
    canvas.put(end + 2, 0, &hint, theme.dim());
}
