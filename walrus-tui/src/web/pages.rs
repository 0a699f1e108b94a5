//! The steps from an address to its page, which the responses of all screens share.

use std::time::{Duration, Instant};

use hyper::StatusCode;

use super::{
    address::Address,
    html::{self, Frame, Pace},
    http::Response,
    visitor::Visitor,
};
use crate::{
    app::{App, records::Scope},
    place::Location,
};

/// A page waits this long for its data. After that it shows what there is, and its script asks again.
pub(super) const PATIENCE: Duration = Duration::from_millis(150);
/// The finder has no such script.
pub(super) const FINDER_PATIENCE: Duration = Duration::from_secs(1);

/// A page with only a message, at the present time.
pub(super) fn failed(
    visitor: &Visitor,
    address: &Address,
    status: StatusCode,
    why: &str,
) -> Response {
    let address = Address { at: String::new(), ..address.clone() };
    let mut app = visitor.present(Instant::now());
    app.places = vec![address.link.place.clone()];
    let frame = Frame::still(&app, &address, visitor);
    Response::html(status, html::page(&frame, &html::screen::message(&frame, why)))
}

/// Reads the configs of a topic if the console shows them, and returns the pace that its page
/// needs once it has its other data. Those of a Kafka cluster are awaited only until `deadline`.
pub(super) fn read_configs(app: &mut App, visitor: &Visitor, deadline: Instant) -> Pace {
    let (Location::Configs(topic), Some(access)) = (app.place().clone(), &visitor.access) else {
        return Pace::Live;
    };
    let read = if app.kind().is_kafka() {
        visitor.configs.get(access, &topic, deadline)
    } else {
        Some(access.configs(&topic, app.model.admin_endpoints()))
    };
    let Some(read) = read else { return Pace::Loading };
    app.take_configs(topic, read);
    // Each read of the configs takes a new connection and a login, so their page is not updated.
    Pace::Never
}

/// Opens the place of an address, with the order and the filter of its list.
pub(super) fn open(app: &mut App, address: &Address) {
    app.places = vec![address.link.place.clone()];
    app.range = address.range;
    let kind = app.kind();
    if let Some(listing) = app.listing() {
        let listed = app.lists.of_mut(listing);
        listed.filter.clone_from(&address.filter);
        listed.order = listing
            .orders()
            .iter()
            .position(|order| *order == address.order && kind.has_order(order))
            .unwrap_or(0);
        listed.reversed = address.is_reversed;
        listed.is_toggled = address.shows_all;
    }
}

/// Makes the list and selects its row. Returns false if the address names one that is missing.
pub(super) fn select(app: &mut App, address: &Address) -> bool {
    app.relist();
    match &address.link.row {
        Some(row) => app.select(row),
        None => {
            let first = address.page.unwrap_or(1).saturating_sub(1).saturating_mul(html::PAGE_ROWS);
            // Of a partition, the newest record is selected, which is its last.
            let begins_at_top = app.records.as_ref().is_none_or(|all| all.scope == Scope::Topic);
            if begins_at_top && let Some(row) = app.row_name(first) {
                app.select(&row);
            }
            true
        }
    }
}

pub(super) fn respond(frame: &Frame<'_>, is_selected: bool) -> Response {
    Response::html(StatusCode::OK, html::page(frame, &html::screen::body(frame, is_selected)))
}
