//! The rejections screen: the errors that clients have got, the latest first.

use walrus_admin_api::rejection::{Class, Rejection};

use super::{objects, panels, topics::ago};
use crate::{
    app::{App, lists::Listing},
    format::text,
    model::{Fetched, change::Level},
    source::Detail,
    view::{Cell, Column, Line, Page, Panel, numbers, rest, words},
};

const COLUMNS: &[Column] = &[
    numbers("LAST", 11, 0),
    words("CLIENT", 16, 0),
    words("ERROR", 24, 0),
    rest("TRIED TO", 20, 1),
    numbers("TIMES", 6, 0),
    words("USER", 12, 2),
    words("NODE", 4, 3),
];

pub(super) fn page(app: &App) -> Page<'_> {
    let Some(ledger) = app.model.rejections.as_ref().and_then(Fetched::known) else {
        return vec![panels::waiting(app, &Detail::Rejections, "Rejections").into()];
    };
    let mut list = panels::list(app, Listing::Rejections, COLUMNS, move |(at, _)| {
        Some(cells(app, ledger.items.get(at)?))
    });
    list.notes.extend(panels::missing("rejections", &ledger.missing));
    if ledger.left_out > 0 {
        list.notes.push(format!("{} older entries are not listed", text::amount(ledger.left_out)));
    }
    let mut page = vec![panels::loaded(app, &Detail::Rejections, list).into()];
    let chosen = app.lists.of(Listing::Rejections).chosen_row();
    if let Some(rejection) = chosen.and_then(|(at, _)| ledger.items.get(at)) {
        page.push(preview(app, rejection).rank(1).into());
    }
    page
}

fn cells(app: &App, rejection: &Rejection) -> Vec<Cell> {
    let client = rejection.caller.as_ref().map(|caller| caller.object());
    let goes_on = rejection.streak.last_ms <= rejection.class.pause_ms_max();
    let error = match rejection.class {
        Class::Fault if goes_on => Cell::state(Level::Warn, &rejection.reason),
        Class::Fault => Cell::from(rejection.reason.as_str()),
        Class::Routine | Class::Transient => Cell::dim(&rejection.reason),
    };
    vec![
        ago(app, Some(rejection.last_at_ms)).into(),
        client.map_or_else(
            || Cell::dim("others"),
            |client| objects::name(app, client.kind, &client.name),
        ),
        error,
        rejection.action.as_str().into(),
        text::amount(rejection.count).into(),
        rejection.caller.as_ref().and_then(|caller| caller.user.clone()).into(),
        objects::node(app, rejection.node),
    ]
}

fn preview<'a>(app: &App, rejection: &Rejection) -> Panel<'a> {
    let mut lines = vec![
        Line { next: rejection.next.clone(), ..Line::fact("why", rejection.why.as_str()) },
        Line::fact("client", rejection.caller.as_ref().map(ToString::to_string)),
        Line::fact("tried to", format!("{} ({})", rejection.action, rejection.request)),
        Line::fact("first", ago(app, Some(rejection.first_at_ms))),
    ];
    if let Some(object) = rejection.resource.as_ref().and_then(|resource| resource.object()) {
        lines.push(Line::fact(object.kind.name(), objects::name(app, object.kind, &object.name)));
    }
    Panel::new(&rejection.reason, lines)
}
