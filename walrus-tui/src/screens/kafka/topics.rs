//! The topics of a Kafka cluster: size, records per second, retention and the lag of their groups.

use std::collections::BTreeSet;

use walrus_admin_api::{
    finding::{ObjectKind, count},
    observed::{Fact, Observed},
    snapshot::{Snapshot, TopicEntry},
    topic::TopicStatus,
};
use walrus_types::internal_topics::is_internal;

use super::{partitions, unknown, unknown_because};
use crate::{
    app::{App, lists::Listing},
    format::text,
    model::{Fetched, flow},
    place::Location,
    screens::{self, charts, objects, panels},
    source::Detail,
    view::{Block, Cell, Column, Line, Page, Panel, Table, Window, numbers, rest, words},
};

const COLUMNS: &[Column] = &[
    words("TOPIC", 12, 0),
    words("STATE", 18, 0),
    numbers("PARTS", 5, 3),
    numbers("SIZE", 9, 0),
    numbers("RECORDS", 8, 2),
    numbers("RECORDS/s", 9, 0),
    words("RETENTION", 18, 4),
    rest("READERS", 18, 0),
];
/// The reasons for unknown figures that stand below a list.
const NOTES_MAX: usize = 4;

/// A figure, or why it is not known.
type Figure<'a> = Result<String, &'a str>;

pub(in crate::screens) fn page<'a>(
    app: &'a App,
    snapshot: &'a Snapshot,
    observed: &Observed,
) -> Page<'a> {
    let row = move |(at, _): (usize, usize)| Some(cells(app, snapshot.topics.get(at)?));
    let mut list = panels::list(app, Listing::Topics, COLUMNS, row);
    list.notes
        .extend(observed.gap(Fact::Topics).map(|why| format!("topics may be missing: {why}")));
    if let Some(statuses) = app.model.topics.as_ref().and_then(Fetched::known) {
        list.notes.extend(notes(statuses.items.iter().filter(|one| !is_internal(&one.topic))));
    }
    let mut page = vec![panels::loaded(app, &Detail::Topics, list).into()];
    let chosen = app.lists.of(Listing::Topics).chosen_row();
    if let Some(entry) = chosen.and_then(|(at, _)| snapshot.topics.get(at))
        && let Some(status) = app.model.topic_status(&entry.topic)
    {
        let mut main = summary(app, status, &Detail::Topics);
        main.push(partitions::preview(app, entry).rank(5));
        page.push(Block::Beside { main, side: charts::of_observed_topic(app, &status.topic, 3) });
    }
    page
}

/// The topics in trouble and the busiest ones, for the overview. `chosen` is the selected row.
pub(super) fn busiest(app: &App, chosen: Option<usize>) -> Panel<'_> {
    let Some(list) = app.model.topics.as_ref().and_then(Fetched::known) else {
        return panels::waiting(app, &Detail::Topics, "Topics");
    };
    let topics = flow::topics(&app.model);
    let all = list.items.iter().filter(|topic| !is_internal(&topic.topic)).count();
    let shown = topics.len();
    let row = move |at: usize| {
        let entry = app.model.topic_entry(&topics[at].topic);
        entry.map(|entry| cells(app, entry)).unwrap_or_default()
    };
    let table = Table::new(COLUMNS, shown, row).without(&["RECORDS", "RETENTION", "READERS"]);
    let mut table = table.or("this user sees no topics");
    table.window = chosen.map(Window::at);
    let mut title = count(all, "topic");
    if all > shown {
        title += &format!(": the {shown} busiest, after those in trouble");
    }
    panels::loaded(app, &Detail::Topics, Panel::new(title, table))
}

/// Each reason for which some of the topics lack a figure. A small terminal has room for only the
/// first, so that of the rate, which soon passes, is the last.
pub(super) fn notes<'a>(statuses: impl Iterator<Item = &'a TopicStatus>) -> Vec<String> {
    let mut reasons = BTreeSet::new();
    for unmeasured in statuses.filter_map(|status| status.unmeasured.as_ref()) {
        reasons.extend(unmeasured.size.as_ref().map(|why| (0, "size", why)));
        reasons.extend(unmeasured.rate.as_ref().map(|why| (2, "rate", why)));
        reasons.extend(unmeasured.configs.as_ref().map(|why| (1, "retention", why)));
    }
    let reasons = reasons.into_iter().take(NOTES_MAX);
    reasons.map(|(_order, figure, why)| format!("{figure} unknown: {why}")).collect()
}

fn cells(app: &App, topic: &TopicEntry) -> Vec<Cell> {
    let mut cells = vec![
        objects::name(app, ObjectKind::Topic, &topic.topic),
        partitions::worst_state(app, topic),
        text::amount(topic.partitions.len() as u64).into(),
    ];
    let Some(status) = app.model.topic_status(&topic.topic) else { return cells };
    let short = |figure: Figure<'_>| figure.map_or_else(|_| unknown(), Cell::from);
    cells.extend([
        short(size(status)),
        status.at_least(text::amount(status.records)).into(),
        short(rate(status, status.now.records_in)),
        short(retention(status)),
        screens::topics::readers(app, status),
    ]);
    cells
}

pub(super) fn why_no_size(status: &TopicStatus) -> Option<&str> {
    status.unmeasured.as_ref()?.size.as_deref()
}

pub(super) fn why_no_rate(status: &TopicStatus) -> Option<&str> {
    status.unmeasured.as_ref()?.rate.as_deref()
}

fn why_no_configs(status: &TopicStatus) -> Option<&str> {
    status.unmeasured.as_ref()?.configs.as_deref()
}

fn size(status: &TopicStatus) -> Figure<'_> {
    why_no_size(status).map_or_else(|| Ok(status.at_least(text::size(status.bytes))), Err)
}

fn rate(status: &TopicStatus, records: f64) -> Figure<'_> {
    why_no_rate(status).map_or_else(|| Ok(status.at_least(text::count(records))), Err)
}

fn retention(status: &TopicStatus) -> Figure<'_> {
    why_no_configs(status).map_or_else(|| Ok(status.retention()), Err)
}

/// The size and the rate as far as they are known, each after a comma, for the row of the tabs.
pub(in crate::screens) fn figures(status: &TopicStatus) -> String {
    let size = size(status).map(|size| format!(", {size}"));
    let rate = rate(status, status.now.records_in).map(|rate| format!(", in {rate}/s"));
    size.unwrap_or_default() + &rate.unwrap_or_default()
}

/// The facts of a topic whose figures have come as `detail`.
pub(in crate::screens) fn summary<'a>(
    app: &App,
    status: &TopicStatus,
    detail: &Detail,
) -> Vec<Panel<'a>> {
    let long = |figure: Figure<'_>| figure.map_or_else(unknown_because, Cell::from);
    let rates = rate(status, status.now.records_in).and_then(|now| {
        Ok(format!(
            "{now}/s now, {}/s in the last minutes",
            rate(status, status.minutes.records_in)?
        ))
    });
    let mut lines = Vec::from_iter(objects::trouble(app, ObjectKind::Topic, &status.topic));
    lines.extend([
        Line::fact("size", long(size(status))),
        Line::fact("records", status.at_least(text::amount(status.records))),
        Line::fact("records in", long(rates)),
        Line::fact("retention", long(retention(status))),
    ]);
    if why_no_configs(status).is_none() {
        let configs = Cell::from(screens::topic::own_configs(status));
        lines.push(Line::fact("configs", configs.linked(Location::Configs(status.topic.clone()))));
    }
    for reader in screens::flow::readers(app, status) {
        let text = format!("{}  {}", reader.name.text, reader.lag.text);
        lines.push(Line::fact("group", Cell { text, ..reader.name }));
    }
    vec![panels::loaded(app, detail, Panel::new(&status.topic, lines)).rank(1)]
}
