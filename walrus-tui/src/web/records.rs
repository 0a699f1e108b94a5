//! Responds to the requests for records: their page, and their download.

use std::time::Instant;

use hyper::StatusCode;
use walrus_types::PartitionIndex;

use super::{
    address::Address,
    html::{self, Frame, Pace},
    http::{Fields, Request, Response},
    pages::{self, PATIENCE},
    searches::{Reader, SearchError, Wanted},
    selection,
    visitor::Visitor,
};
use crate::{
    app::{App, records::Records},
    format::export::Export,
    model::PartitionName,
    place::{Link, Location},
    source::query::{Query, QueryFields},
};

#[derive(Debug, thiserror::Error)]
pub(super) enum NoRecords {
    #[error("A recording has no records.")]
    Recording,
    /// The search is not valid.
    #[error("{0}")]
    Query(String),
    #[error(transparent)]
    Search(#[from] SearchError),
}

pub(super) fn show(
    request: &Request,
    address: &Address,
    visitor: &Visitor,
    mut app: App,
) -> Response {
    if let Some(other) = better_address(&request.fields, address) {
        return Response::redirect(other);
    }
    if let Some(export) = Export::of_extension(request.fields.text("download")) {
        return download(export, address, visitor);
    }
    let is_choice = address.link.row.is_some() || address.page.is_some();
    // A click on a row, a page or a format stays with the records that are shown.
    let stays = request.is_update() || (is_choice && request.is_click_within_page());
    let deadline = Instant::now() + PATIENCE;
    let is_selected = match load(&mut app, address, visitor, !stays, deadline) {
        Ok(is_selected) => is_selected,
        Err(why) => return refused(&why, &app, address, visitor),
    };
    let is_reading = app.records.as_ref().is_some_and(|records| records.reading.is_some());
    if !is_selected
        && !is_reading
        && let Some(link) = lasting_link(address)
    {
        return Response::redirect(Address { link, ..address.clone() });
    }
    let mut is_whole = app.records.as_ref().is_some_and(|records| !records.is_awaited());
    if let Location::Topic(_) = address.link.place {
        let details = app.details();
        is_whole &= visitor.fill(&mut app, &details, deadline);
    }
    let pace = if is_whole { Pace::Live } else { Pace::Loading };
    pages::respond(
        &Frame { pace, ..Frame::still(&app, address, visitor) },
        is_selected || is_reading,
    )
}

/// The address that the fields of the search form, or an older link to a partition, stand for.
fn better_address(fields: &Fields, address: &Address) -> Option<Address> {
    if let (Location::Topic(topic), Some(row)) = (&address.link.place, &address.link.row)
        && !row.contains('/')
    {
        let link = Link { place: Location::Partitions(topic.clone()), ..address.link.clone() };
        return Some(address.to(link));
    }
    let form = QueryFields {
        terms: String::new(),
        from: fields.text("from").to_owned(),
        until: fields.text("until").to_owned(),
        partition: fields.text("partition").to_owned(),
    };
    if form == QueryFields::default() {
        return None;
    }
    let find = QueryFields { terms: fields.text("find").to_owned(), ..form }.typed();
    Some(Address { link: Link { find: Some(find), ..address.link.clone() }, ..address.clone() })
}

/// The record of a link is soon not among the newest, but it is still at its offset.
pub(super) fn lasting_link(address: &Address) -> Option<Link> {
    let topic = match &address.link.place {
        Location::Topic(topic) => topic,
        Location::Records(name) if address.link.find.is_none() => &name.topic,
        _ => return None,
    };
    let (partition, offset) = address.link.row.as_deref()?.split_once('/')?;
    let partition = PartitionIndex(partition.parse().ok()?);
    Some(Link::record(PartitionName { topic: topic.clone(), partition }, offset.parse().ok()?))
}

/// Gives a console the records of an address. Returns false if the row that it names is missing.
pub(super) fn load(
    app: &mut App,
    address: &Address,
    visitor: &Visitor,
    repeats: bool,
    deadline: Instant,
) -> Result<bool, NoRecords> {
    let access = visitor.access.clone().ok_or(NoRecords::Recording)?;
    let typed = address.link.find.as_deref().unwrap_or_default();
    let query = Query::parse(typed, visitor.hub.now()).map_err(NoRecords::Query)?;
    let Some(records) = Records::at_place(&address.link.place, query) else { return Ok(false) };
    let rows = address.page.unwrap_or(0).saturating_mul(html::PAGE_ROWS);
    let reader = Reader { access, known: app.model.admin_endpoints() };
    let mut records =
        visitor.searches.find(Wanted { records, rows, repeats }, reader)?.records(deadline);
    if !address.filter.is_empty() {
        records.edit_filter(|filter| filter.clone_from(&address.filter));
    }
    app.records = Some(records);
    app.format = address.format;
    Ok(pages::select(app, address))
}

fn refused(why: &NoRecords, app: &App, address: &Address, visitor: &Visitor) -> Response {
    let (status, pace) = match why {
        NoRecords::Search(SearchError::TooMany) => (StatusCode::TOO_MANY_REQUESTS, Pace::Live),
        NoRecords::Search(SearchError::Thread(_)) => (StatusCode::SERVICE_UNAVAILABLE, Pace::Never),
        NoRecords::Recording | NoRecords::Query(_) => (StatusCode::BAD_REQUEST, Pace::Never),
    };
    let frame = Frame { pace, ..Frame::still(app, address, visitor) };
    Response::html(status, html::page(&frame, &html::screen::message(&frame, &why.to_string())))
}

fn download(export: Export, address: &Address, visitor: &Visitor) -> Response {
    let failed = |status, why: &dyn ToString| {
        let why = format!("Nothing was downloaded: {}", why.to_string());
        pages::failed(visitor, address, status, &why)
    };
    let app = match selection::restore(&address.selecting(None), visitor) {
        Ok(app) => app,
        Err(why) => return failed(StatusCode::BAD_REQUEST, &why),
    };
    let file = match app.export_records(export) {
        Ok(file) => file,
        Err(why) => return failed(StatusCode::CONFLICT, &why),
    };
    let topic = app.records.as_ref().map_or("", |records| &records.of.topic);
    // The name comes from the URL, and must not end its header.
    let name = topic.replace(|sign: char| !sign.is_ascii_alphanumeric() && sign != '-', "_");
    let kind = match export {
        Export::JsonLines => "application/jsonl",
        Export::Csv => "text/csv",
    };
    let disposition = format!("attachment; filename={name}.{}", export.extension());
    Response::of(StatusCode::OK, kind, file).with("content-disposition", disposition)
}
