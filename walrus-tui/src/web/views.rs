//! Responds to the requests that only show something: a screen, or what the finder has found.

use std::time::Instant;

use hyper::StatusCode;
use walrus_types::{TimestampMs, units};

use super::{
    address::Address,
    html::{self, Frame, Pace, forms},
    http::{Request, Response},
    pages::{FINDER_PATIENCE, PATIENCE, failed, open, read_configs, respond, select},
    records,
    visitor::Visitor,
};
use crate::{
    app::{
        App, Typing,
        command::{self, Goal},
    },
    place::{Link, Location},
    screen::Screen,
};

pub(super) fn show(request: &Request, address: &Address, visitor: &Visitor) -> Response {
    if address.at.is_empty() {
        return match visitor.hub.default_time() {
            Some(at) => past(address, at, visitor),
            None => present(request, address, visitor),
        };
    }
    let Some(at) = units::past(&address.at, visitor.hub.now()) else {
        let why =
            format!("{:?} is not a time like 03:12, 2026-01-31T08:00:00Z or 15m.", address.at);
        return failed(visitor, address, StatusCode::BAD_REQUEST, &why);
    };
    // "15 minutes ago" would mean another time to whoever gets the link.
    let exact = address.at(at);
    if exact != *address {
        return Response::redirect(exact);
    }
    past(address, TimestampMs(at.0.saturating_add(999)), visitor)
}

fn present(request: &Request, address: &Address, visitor: &Visitor) -> Response {
    let deadline = Instant::now() + PATIENCE;
    let mut app = visitor.present(deadline);
    open(&mut app, address);
    if let Some(why) = app.why_hidden() {
        return hidden(address, visitor, &why);
    }
    if let Location::Records(_) | Location::Topic(_) = &address.link.place {
        return records::show(request, address, visitor, app);
    }
    let whole_pace = read_configs(&mut app, visitor, deadline);
    // The list comes first, because the data of its preview depends on the selected row.
    let details = app.details();
    let mut is_whole = visitor.fill(&mut app, &details[..details.len().min(1)], deadline);
    let mut is_selected = select(&mut app, address);
    let details = app.details();
    is_whole &= visitor.fill(&mut app, &details, deadline) && app.model.seen().is_some();
    is_selected |= !is_whole;
    let pace = if is_whole { whole_pace } else { Pace::Loading };
    respond(&Frame { pace, ..Frame::still(&app, address, visitor) }, is_selected)
}

/// The response for a place that the cluster cannot show.
fn hidden(address: &Address, visitor: &Visitor, why: &str) -> Response {
    // A click on a chart leads to a moment, and the console has recorded what it was like then.
    if let Location::Moment(moment) = &address.link.place {
        let link = match &moment.of {
            Some(object) => Link::to(object.kind, &object.name),
            None => Location::Screen(Screen::Overview).into(),
        };
        return Response::redirect(Address::of(link).at(moment.at.min(visitor.hub.now())));
    }
    failed(visitor, address, StatusCode::NOT_FOUND, why)
}

fn past(address: &Address, at: TimestampMs, visitor: &Visitor) -> Response {
    if let Location::Records(_) = address.link.place {
        let why = "Records can be read only from a running cluster, and only as they are now.";
        return failed(visitor, address, StatusCode::BAD_REQUEST, why);
    }
    match visitor.hub.past(at, |app| open(app, address)) {
        Ok(app) => {
            let mut app = visitor.own(app);
            if let Some(why) = app.why_hidden() {
                return hidden(address, visitor, &why);
            }
            let is_selected = select(&mut app, address);
            respond(&Frame::still(&app, address, visitor), is_selected)
        }
        Err(why) => failed(visitor, address, StatusCode::NOT_FOUND, &why),
    }
}

/// Goes to what a text names, or lists what it may mean.
pub(super) fn find(request: &Request, visitor: &Visitor) -> Response {
    let typed = request.fields.text("q");
    let back = Address::back(request.fields.text("back"));
    let deadline = Instant::now() + FINDER_PATIENCE;
    let begins_typing = |app: &mut App| app.typing = Some(Typing::Command(String::new()));
    let recorded =
        visitor.hub.default_time().and_then(|at| visitor.hub.past(at, begins_typing).ok());
    let mut app = recorded.unwrap_or_else(|| {
        let mut app = visitor.present(deadline);
        let details = app.kind().finder_details();
        visitor.fill(&mut app, details, deadline);
        app
    });
    app.places = vec![back.link.place.clone()];
    let target = |goal: &Goal, name: &str| match goal {
        Goal::Open(link) => Some(back.to(link.clone()).to_string()),
        Goal::Do(_) | Goal::Type(_) | Goal::Bundle(_) => Some(forms::plan_url(name, &back)),
        Goal::Context(name) => Some(format!("{}/", super::prefix::of(name))),
        Goal::Unlock | Goal::Shut | Goal::Quit => None,
    };
    let named =
        command::goal(&app.model, &app.contexts, typed).and_then(|goal| target(&goal, typed));
    if let Some(url) = named.as_ref().filter(|_| !request.is_update()) {
        return Response::redirect(url);
    }
    let matches = app.matches(typed).into_iter();
    let found: Vec<_> =
        matches.filter_map(|found| Some((target(&found.goal, &found.name)?, found))).collect();
    let frame = Frame::still(&app, &back, visitor);
    Response::html(StatusCode::OK, html::page(&frame, &forms::matches(typed, &found)))
}
