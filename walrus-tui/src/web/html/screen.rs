//! Writes a screen with what stands above its panels: its title, the time, the filter, the search
//! for records, and the actions for the selected row.

use maud::{Html, html};
use walrus_admin_api::{finding::ObjectKind, printable, printable_lines};
use walrus_types::{TimestampMs, time::Utc};

use super::{
    Frame, forms, panel, ranges,
    topic::{self, search},
};
use crate::{
    app::{lists::Listing, menu::MenuItem},
    input::keymap::Action,
    model::PartitionName,
    place::{Link, Location},
    screen::Screen,
    screens,
    source::TraceName,
    web::address::Address,
};

/// The steps of the buttons that move through time, in seconds.
const STEPS: [(i64, &str); 4] =
    [(-60, "1 min back"), (-10, "10 s back"), (10, "10 s on"), (60, "1 min on")];

/// `is_selected` is false if the address names a row that the list lacks.
pub(in crate::web) fn body(frame: &Frame<'_>, is_selected: bool) -> Html {
    html! {
        (heading(frame))
        @if !is_selected {
            p.note.warn role="status" { "The list does not have the row of this link, so another one is selected." }
        }
        .tools { (filter(frame)) (search(frame)) @if is_selected { (actions(frame)) } (ranges::choices(frame)) }
        (panel::page(frame, &screens::page(frame.app)))
    }
}

/// The same with a message instead of the panels.
pub(in crate::web) fn message(frame: &Frame<'_>, why: &str) -> Html {
    html! {
        (heading(frame))
        .tools { (search(frame)) }
        .panel data-level="error" role="alert" { h2 { "This cannot be shown" } p.message { (printable_lines(why)) } }
    }
}

fn heading(frame: &Frame<'_>) -> Html {
    let place = &frame.address.link.place;
    let kind = frame.app.kind();
    let mut path = Vec::new();
    if !matches!(place, Location::Screen(_)) {
        path.push(Location::Screen(place.screen()));
    }
    if let Location::Partition(name) | Location::Records(name) = place {
        path.push(Location::Topic(name.topic.clone()));
    }
    let has_bundle = matches!(place, Location::Screen(Screen::Overview | Screen::Operations))
        && frame.app.past.is_none()
        && kind.has_key(Action::Bundle);
    html! {
        .heading {
            h1 {
                @for above in path { a href=(frame.address.to(above.clone())) { (printable(&kind.title(&above))) } span.dim { " / " } }
                (printable(&kind.title(place)))
            }
            @if has_bundle { a.button.bundle href=(forms::plan_url("bundle", frame.address)) { "Download a bundle…" } }
            @if !matches!(place, Location::Records(_) | Location::Moment(_)) { (time(frame)) }
        }
        (topic::tabs(frame))
    }
}

/// The fields of the page that a form keeps.
fn kept(address: &Address, without: &[&str]) -> Html {
    html! {
        @for (name, value) in address.fields() {
            @if !value.is_empty() && !without.contains(&name) { input type="hidden" name=(name) value=(value); }
        }
    }
}

fn time(frame: &Frame<'_>) -> Html {
    let address = frame.address;
    let is_past = frame.app.past.is_some();
    let shown = frame.app.wall();
    // Steps count from the time that was asked for, because the sample before it may be older.
    let from = walrus_types::units::past(&address.at, TimestampMs(0)).or(shown);
    html! {
        form.time.past[is_past] action=(address.path()) {
            (kept(address, &["at"]))
            @if is_past {
                @if let Some(shown) = shown { strong { "As it was at " (Utc::from(shown)) } }
                @for (seconds, name) in STEPS {
                    @if let Some(from) = from {
                        a.button href=(address.at(TimestampMs(from.0.saturating_add(seconds * 1_000)))) { (name) }
                    }
                }
                @if !frame.is_recording { a.button.primary href=(Address { at: String::new(), ..address.clone() }) { "Now" } }
            } @else if let Some(shown) = shown {
                a href=(address.at(shown)) { "Link to this moment" }
            }
            input name="at" size="17" required aria-label="A time to look at" placeholder="Look back: 03:12, 15m";
            button { "Go" }
        }
    }
}

fn filter(frame: &Frame<'_>) -> Html {
    let address = frame.address;
    let Some(listing) = frame.app.listing() else { return html! {} };
    let toggle = match (listing, address.shows_all) {
        (Listing::Topics, false) => Some("Show internal topics"),
        (Listing::Topics, true) => Some("Hide internal topics"),
        (Listing::Changes, false) => Some("Show each change"),
        (Listing::Changes, true) => Some("Fold routine and bulk changes"),
        _ => None,
    };
    html! {
        form action=(address.path()) {
            (kept(address, &["filter", "row", "page"]))
            input #filter type="search" name="filter" value=(address.filter) aria-label="Filter the list" placeholder="Filter";
            @if let Some(toggle) = toggle {
                a href=(Address { shows_all: !address.shows_all, ..address.selecting(None) }) { (toggle) }
            }
        }
    }
}

/// The records of the selected partition or topic, unless a tab leads to them.
fn readable(frame: &Frame<'_>) -> Option<Location> {
    match frame.app.place() {
        _ if frame.app.past.is_some() || frame.is_recording => None,
        Location::Screen(Screen::Overview) => None,
        _ => frame.app.chosen_partition().map(Location::Records).or_else(|| {
            let topic =
                frame.app.chosen_object().filter(|object| object.kind == ObjectKind::Topic)?;
            Some(Location::Topic(topic.name)).filter(|records| !is_tab(frame, records))
        }),
    }
}

/// Whether a place is among the tabs of the page, so that it needs no button.
fn is_tab(frame: &Frame<'_>, place: &Location) -> bool {
    place.topic_of_tab().is_some() && place.topic_of_tab() == frame.app.place().topic_of_tab()
}

/// Further actions are in a menu.
const BUTTONS_MAX: usize = 3;

fn checksum(items: &[MenuItem]) -> u64 {
    let commands: String = items.iter().filter_map(MenuItem::command).collect();
    crc_fast::checksum(crc_fast::CrcAlgorithm::Crc32Iscsi, commands.as_bytes())
}

fn actions(frame: &Frame<'_>) -> Html {
    let app = frame.app;
    let address = frame.address;
    let has_selection = !matches!(
        app.place(),
        Location::Screen(Screen::Overview | Screen::Timeline)
            | Location::Records(_)
            | Location::Moment(_)
    );
    let object = if has_selection { app.chosen_object() } else { None };
    let node = object
        .as_ref()
        .filter(|object| object.kind == ObjectKind::Node)
        .and_then(|node| node.name.parse().ok());
    let may_change = app.past.is_none();
    let shows_impact = matches!(app.place(), Location::Impact(_));
    let node_to_check = if may_change && !shows_impact { node } else { None };
    let next_record = if has_selection && may_change { app.next_record() } else { None };
    let records = if has_selection { readable(frame) } else { None };
    let has_actions = has_selection || matches!(app.place(), Location::Records(_));
    // New records arrive all the time, so the way back names the one that is selected now.
    let back = match app.chosen_record() {
        Some(record) => &address.selecting(Some(format!("{}/{}", record.partition, record.offset))),
        None => address,
    };
    // A Kafka cluster is there to be looked at, so it has no buttons until it is unlocked.
    let only_looks = app.kind().is_kafka() && app.guard.is_shut(app.clock());
    let items = if has_actions && may_change && !only_looks { app.actions() } else { Vec::new() };
    // A single action needs no menu.
    let shown = if items.len() > BUTTONS_MAX + 1 { BUTTONS_MAX } else { items.len() };
    let (first, rest) = items.split_at(shown);
    html! {
        .actions role="group" aria-label="Actions" {
            @if let Some(object) = &object && !is_tab(frame, &Location::Why(object.clone())) {
                strong { (printable(&object.name)) }
                @if !matches!(app.place(), Location::Why(_)) && may_change {
                    a.button href=(address.to(Location::Why(object.clone()))) { "Why is it so?" }
                }
            }
            @if let Some(node) = node_to_check { a.button href=(address.to(Location::Impact(node))) { "Safe to stop?" } }
            @if let Some(at) = next_record {
                a.button href=(Address::of(Link::record(PartitionName { topic: at.topic, partition: at.partition }, at.offset.0))) { "Its next record" }
            } @else if let Some(records) = records {
                a.button href=(Address::of(records)) { "Records" }
            }
            @for (place, name) in stories(frame, has_selection) { a.button href=(address.to(place)) { (name) } }
            @for item in first { (action(item, if matches!(item, MenuItem::Prefilled { .. }) { back } else { address })) }
            @if !rest.is_empty() {
                // The script keeps it open while the page is updated, as long as its id is the same.
                details.more data-keep id={ "more-" (checksum(rest)) } {
                    summary.button { "More actions" }
                    .menu { @for item in rest { (action(item, address)) } }
                }
            }
        }
    }
}

/// The pages about the past of the selected object or record, each with the name of its button.
fn stories(frame: &Frame<'_>, has_selection: bool) -> Vec<(Location, &'static str)> {
    let app = frame.app;
    let mut all = Vec::new();
    if has_selection && let Some(subject) = app.subject() {
        all.push((Location::Timeline(subject.clone()), "Timeline"));
        if subject.kind != ObjectKind::Node && app.instances().is_none() {
            all.push((Location::instances(Some(subject)), "Instances"));
        }
    }
    match (app.place(), app.trace_place()) {
        _ if app.past.is_some() => {}
        (Location::Trace(name), _) => {
            let next = TraceName { run: name.run.wrapping_add(1), ..name.clone() };
            all.push((Location::Trace(next), "Trace again"));
        }
        (_, Some(place @ Location::Followed(_))) => all.push((place, "Who got this record?")),
        (_, Some(place)) if has_selection => all.push((place, "Trace")),
        _ => {}
    }
    all.retain(|(place, _)| {
        place != app.place() && !is_tab(frame, place) && app.kind().shows(place)
    });
    all
}

fn action(item: &MenuItem, back: &Address) -> Html {
    let Some(command) = item.command() else { return html! {} };
    let url = forms::plan_url(&command, back);
    let creates = command.ends_with(" create ");
    html! { a.button.change.primary[creates] id=[matches!(item, MenuItem::Edit(_)).then_some("edit")] href=(url) { (printable(&item.name())) "…" } }
}
