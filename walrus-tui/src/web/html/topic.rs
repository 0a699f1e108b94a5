//! Writes what stands above the panels of a topic: its tabs, and the tools for its records.

use maud::{Html, html};
use walrus_admin_api::{finding::count, printable};

use super::{Frame, PAGE_ROWS};
use crate::{
    app::records::{Records, Scope},
    format::export::Export,
    place::{Link, Location},
    screens,
    source::{latest::PAGE_OFFSETS, query::QueryFields},
    web::{address::Address, http::url},
};

/// The times that the fields of the time range suggest.
const TIMES: [&str; 4] = ["5m", "1h", "1d", "7d"];

pub(super) fn tabs(frame: &Frame<'_>) -> Html {
    let place = &frame.address.link.place;
    let topic = match place {
        Location::Records(name) => Some(name.topic.as_str()),
        _ => place.topic_of_tab(),
    };
    let Some(topic) = topic else { return html! {} };
    let current =
        if let Location::Records(_) = place { &Location::Topic(topic.to_owned()) } else { place };
    html! {
        nav.topic-tabs aria-label="Tabs of the topic" {
            @for (title, tab) in frame.app.kind().topic_tabs(topic) {
                a href=(frame.address.to(tab.clone())) aria-current=[(tab == *current).then_some("page")] { (title) }
            }
            span.dim { (printable(&screens::topic_figures(frame.app, topic))) }
        }
    }
}

/// The search of a page with records. It leads to the records of the topic.
pub(super) fn search(frame: &Frame<'_>) -> Html {
    let address = frame.address;
    if frame.app.past.is_some() || frame.is_recording {
        return html! {};
    }
    let mut fields = QueryFields::of(address.link.find.as_deref().unwrap_or_default());
    let topic = match &address.link.place {
        Location::Topic(topic) => Location::Topic(topic.clone()),
        Location::Records(name) => {
            if address.link.find.is_none() || fields.from.parse::<u64>().is_ok() {
                fields.partition = name.partition.to_string();
            }
            Location::Topic(name.topic.clone())
        }
        _ => return html! {},
    };
    let query = frame.app.records.as_ref().and_then(|records| records.query.as_ref());
    let follows = query.is_some_and(|query| query.follows);
    let searching = |find| Address::of(Link { find, ..topic.clone().into() });
    html! {
        form.search action=(searching(None).path()) {
            input #filter type="search" name="find" value=(fields.terms) spellcheck="false"
                aria-label="Search the records of the topic"
                placeholder="Search: text, key=42, header=NAME=VALUE, where @.total > 100";
            label { "From" input name="from" value=(fields.from) list="times" placeholder="1h, 03:12, offset"; }
            label { "Until" input name="until" value=(fields.until) list="times" placeholder="now"; }
            label { "Partition" input name="partition" value=(fields.partition) inputmode="numeric" placeholder="all"; }
            datalist #times { @for time in TIMES { option value=(time) { (time) " ago" } } }
            button.primary { "Search" }
            @if follows {
                a.button href=(searching(Some(fields.following(false)))) { "Stop following" }
            } @else {
                a.button href=(searching(Some(fields.following(true)))) { "Follow" }
                a.button href=(searching(None)) { "Newest" }
            }
        }
    }
}

/// What stands below the list of records: the way to further ones, and the download.
pub(super) fn below_records(frame: &Frame<'_>) -> Html {
    let Some(records) = &frame.app.records else { return html! {} };
    let address = frame.address;
    let at_offset = |offset: i64| {
        Address::of(Link { find: Some(format!("@{offset}")), ..address.link.place.clone().into() })
    };
    let (older, newer) = neighbours(records);
    let next_page = Some(records.rows.len().div_ceil(PAGE_ROWS) + 1);
    html! {
        .record-bar {
            span {
                @if records.scope == Scope::Topic && records.has_older() {
                    a.button href=(Address { page: next_page, ..address.selecting(None) }) { "Older" }
                }
                @if let Some(offset) = older { a.button href=(at_offset(offset)) { "Older" } }
                @if let Some(offset) = newer { a.button href=(at_offset(offset)) { "Newer" } }
            }
            span {
                span.dim { "Download " (count(records.rows.len(), "record")) " as" }
                @for export in Export::ALL { a.button href=(download_url(address, export)) { (export.name()) } }
            }
        }
    }
}

fn download_url(address: &Address, export: Export) -> String {
    let find = address.link.find.as_deref().unwrap_or_default();
    let fields = [("find", find), ("filter", &address.filter), ("download", export.extension())];
    url(&address.path(), &fields)
}

/// Where the records before and after those of one partition begin, if there are any.
fn neighbours(records: &Records) -> (Option<i64>, Option<i64>) {
    let before = |from: i64, begin: i64| (from > begin).then(|| begin.max(from - PAGE_OFFSETS));
    match (&records.query, &records.page) {
        (None, Some(page)) => (before(page.from, page.begin), None),
        (Some(query), _)
            if let Some(from) = query.offset
                && query.typed == format!("@{from}") =>
        {
            let last = if records.is_full { records.items().last() } else { None };
            (before(from, 0), last.map(|item| item.offset.saturating_add(1)))
        }
        _ => (None, None),
    }
}
