//! Writes the choice of the charts' range, and the links that lead from a moment to its neighbours.

use maud::{Html, html};

use super::Frame;
use crate::{
    app::charts::{RANGES, range_title},
    input::keymap::Action,
    place::{Link, Location},
    screen::Screen,
    source::{Moment, tape::Direction},
    web::address::Address,
};

/// The nodes keep snapshots for this time.
const SNAPSHOTS_KEPT_MS: u64 = 86_400_000;

pub(super) fn choices(frame: &Frame<'_>) -> Html {
    let app = frame.app;
    let is_moment = matches!(app.place(), Location::Moment(_));
    html! {
        @if let Location::Moment(moment) = app.place() { (around(frame, moment)) }
        @if app.chart_subject().is_some() && app.kind().has_key(Action::Range) {
            nav.choices.ranges aria-label="Range of the charts" {
                span.dim { "Charts of" }
                @for range in RANGES.into_iter().skip(is_moment.into()) {
                    @let is_shown = range == app.shown_range();
                    a href=(Address { range, ..frame.address.clone() }) aria-current=[is_shown.then_some("true")] { (range_title(range)) }
                }
            }
        }
    }
}

fn around(frame: &Frame<'_>, moment: &Moment) -> Html {
    let app = frame.app;
    let beside = |way| {
        let at = app.beside_moment(moment, way);
        frame.address.to(Location::Moment(Moment { at, of: moment.of.clone() }))
    };
    let object = match &moment.of {
        Some(object) => Link::to(object.kind, &object.name),
        None => Location::Screen(Screen::Overview).into(),
    };
    let now = app.wall_now().unwrap_or(moment.at);
    html! {
        .buttons {
            a.button href=(beside(Direction::Back)) { "Earlier" }
            a.button href=(beside(Direction::On)) { "Later" }
            @if now.since(moment.at) < SNAPSHOTS_KEPT_MS {
                a.button href=(Address::of(object).at(moment.at.min(now))) { "As it was then" }
            }
        }
    }
}
