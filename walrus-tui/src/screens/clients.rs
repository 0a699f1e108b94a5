//! The clients screen: each connection, a preview of its client, the busiest clients, and the sums
//! of each node.

use walrus_admin_api::{
    connection::{Client, ClientList},
    finding::{ObjectKind, count},
    snapshot::Snapshot,
    topic::listed,
    usage::{ClientUsage, Timing},
};

use super::{
    charts,
    node_row::{NodeRow, each_node},
    objects, panels,
};
use crate::{
    app::{App, lists::Listing},
    format::text,
    model::{Fetched, change::Level, trends::Of},
    source::Detail,
    view::{Block, Cell, Column, Line, Page, Panel, Table, numbers, rest, words},
};

/// The preview has the figures of any other client.
const BUSIEST_SHOWN: usize = 8;
const NODES: &[Column] = &[
    words("ID", 4, 0),
    words("ADDRESS", 28, 1),
    numbers("CONNECTIONS", 11, 0),
    numbers("REQ/s", 8, 0),
    numbers("RECORDS/s", 9, 1),
    numbers("IN/s", 9, 0),
    numbers("OUT/s", 9, 0),
    numbers("OPEN TXN", 8, 1),
    numbers("OLDEST TXN", 10, 1),
    numbers("AGE", 7, 0),
];
const CLIENTS: &[Column] = &[
    words("NODE", 4, 0),
    rest("CLIENT", 12, 0),
    words("SOFTWARE", 20, 1),
    words("ADDRESS", 21, 2),
    words("USER", 12, 1),
    words("MOSTLY", 7, 0),
    numbers("REQUESTS", 10, 1),
    numbers("IN FLIGHT", 9, 5),
    numbers("IN", 9, 0),
    numbers("OUT", 9, 0),
    words("LAST REQUEST", 16, 4),
    numbers("IDLE", 7, 0),
    numbers("AGE", 7, 3),
];

const BUSIEST: &[Column] = &[
    words("CLIENT ID", 20, 0),
    words("AT", 4, 0),
    numbers("IN/s", 9, 0),
    numbers("OUT/s", 9, 0),
    numbers("RECORDS/s", 9, 3),
    numbers("ERRORS/s", 8, 1),
    numbers("p99", 8, 0),
    words("WAITS FOR", 10, 1),
    rest("TOPICS", 16, 2),
];

pub(super) fn page<'a>(app: &'a App, snapshot: &'a Snapshot) -> Page<'a> {
    let nodes = each_node(app, snapshot, "Connections per node", NODES, node).rank(3);
    let Some(clients) = app.model.clients.as_ref().and_then(Fetched::known) else {
        return vec![panels::waiting(app, &Detail::Clients, "Clients").into(), nodes.into()];
    };
    let mut page = Page::new();
    if !clients.usage.is_empty() {
        let usage = &clients.usage[..clients.usage.len().min(BUSIEST_SHOWN)];
        let table = Table::new(BUSIEST, usage.len(), move |at| busy(app, &usage[at]));
        page.push(Panel::new("Busiest clients, 10 s", table).rank(1).into());
    }
    if snapshot.every_ms.is_some() {
        page.extend(panels::notice("Connections", "Nodes do not record single connections."));
    } else {
        let mut list = panels::list(app, Listing::Clients, CLIENTS, move |(at, _)| {
            Some(connection(app, clients.items.get(at)?))
        });
        list.notes = notes(clients);
        page.push(panels::loaded(app, &Detail::Clients, list).into());
    }
    let chosen = app.lists.of(Listing::Clients).chosen_row();
    if let Some(name) = chosen.and_then(|(at, _)| clients.items.get(at)?.client_id.as_ref()) {
        let main = vec![preview(app, name, clients).rank(2), nodes];
        page.push(Block::Beside { main, side: charts::traffic(app, Of::Client(name.clone()), 4) });
    } else {
        page.push(nodes.into());
    }
    page
}

/// The rates and the latency of one client id at each node, if it has any.
pub(super) fn traffic<'a>(app: &'a App, name: &str) -> Option<Panel<'a>> {
    let clients = app.model.clients.as_ref()?.known()?;
    let usage = Vec::from_iter(clients.usage.iter().filter(|usage| usage.client == name));
    if usage.is_empty() {
        return None;
    }
    let table = Table::new(&BUSIEST[1..], usage.len(), move |at| busy(app, usage[at]).split_off(1));
    Some(panels::loaded(app, &Detail::Clients, Panel::new("Its traffic, 10 s", table)))
}

pub(super) fn only_reads(app: &App, name: &str) -> bool {
    let clients = app.model.clients.as_ref().and_then(Fetched::known);
    let all = clients.iter().flat_map(|clients| &clients.usage);
    let usage = Vec::from_iter(all.filter(|usage| usage.client == name));
    !usage.is_empty() && usage.iter().all(|usage| usage.writes.is_empty())
}

/// A latency, with what its requests wait for.
pub(super) fn timing(timing: &Timing) -> String {
    let mut text =
        format!("p50 {}, p99 {}", text::micros(timing.p50_us), text::micros(timing.p99_us));
    let mut stages = Vec::from_iter(&timing.stages_us);
    stages.sort_by_key(|(_, us)| std::cmp::Reverse(**us));
    for (number, (stage, us)) in stages.into_iter().enumerate() {
        let before = if number == 0 { "; waits for" } else { "," };
        text += &format!("{before} {} {}", stage.name(), text::micros(*us));
    }
    text
}

fn preview<'a>(app: &App, name: &str, clients: &ClientList) -> Panel<'a> {
    let mut lines = Vec::from_iter(objects::trouble(app, ObjectKind::Client, name));
    let usage = || clients.usage.iter().filter(|usage| usage.client == name);
    let topics = |of: fn(&ClientUsage) -> &std::collections::BTreeSet<String>| {
        let all: std::collections::BTreeSet<_> = usage().flat_map(of).cloned().collect();
        listed(all.into_iter(), "-")
    };
    lines.push(Line::fact("writes", topics(|usage| &usage.writes)));
    lines.push(Line::fact("reads", topics(|usage| &usage.reads)));
    for usage in usage() {
        for (request, latency) in usage.now.latencies.each() {
            lines.push(Line::fact(request, format!("at {}: {}", usage.node, timing(latency))));
        }
    }
    Panel::new(name, lines)
}

fn node(row: &NodeRow<'_>) -> Vec<Cell> {
    let transactions = row.entry.vitals.as_ref().and_then(|vitals| vitals.transactions);
    vec![
        row.name(),
        row.address(),
        row.own(|vitals| text::amount(vitals.traffic.connections)),
        row.per_second(|rate| rate.requests, text::count),
        row.per_second(|rate| rate.records_in, text::count),
        row.per_second(|rate| rate.bytes_in, text::bytes),
        row.per_second(|rate| rate.bytes_out, text::bytes),
        row.cell(transactions.map(|view| view.open.to_string())),
        match transactions {
            Some(view) if view.hanging > 0 => Cell::state(Level::Error, "HANGS"),
            view => row.cell(view.map(|view| text::span(view.stable_age_ms))),
        },
        row.age(),
    ]
}

fn busy(app: &App, client: &ClientUsage) -> Vec<Cell> {
    let flow = client.now.flow;
    let timings = client.now.latencies.each().map(|(_, timing)| timing);
    let slowest = timings.max_by_key(|timing| timing.p99_us);
    let stage = slowest.and_then(|timing| timing.stages_us.iter().max_by_key(|(_, us)| **us));
    vec![
        objects::name(app, ObjectKind::Client, &client.client),
        objects::node(app, client.node),
        text::bytes(flow.bytes_in).into(),
        text::bytes(flow.bytes_out).into(),
        text::count(flow.records_in + flow.records_out).into(),
        super::topics::errors(flow),
        slowest.map(|timing| text::micros(timing.p99_us)).into(),
        stage.map(|(stage, _)| stage.name().to_owned()).into(),
        listed(client.writes.union(&client.reads).cloned(), "-").into(),
    ]
}

/// Notes on throttled clients and on missing parts of the list.
fn notes(clients: &ClientList) -> Vec<String> {
    let mut notes = Vec::from_iter(panels::missing("clients", &clients.missing));
    let mut throttled =
        clients.items.iter().filter_map(|client| Some((client, client.throttled_by()?)));
    if let Some((client, quota)) = throttled.next() {
        let who = client.client_id.as_ref().unwrap_or(&client.address);
        let more = Some(throttled.count()).filter(|more| *more > 0);
        let more = more
            .map_or_else(String::new, |more| format!(", like {}", count(more, "more connection")));
        notes.push(format!("{who} is throttled by {quota}{more}"));
    }
    if clients.next.is_some() {
        notes.push(format!("only the first {} are listed", clients.items.len()));
    }
    notes
}

fn connection(app: &App, client: &Client) -> Vec<Cell> {
    let software = match (&client.software, &client.software_version) {
        (Some(name), Some(version)) => Some(format!("{name} {version}")),
        (name, version) => name.clone().or_else(|| version.clone()),
    };
    let name = client.client_id.as_ref().map(|name| objects::name(app, ObjectKind::Client, name));
    vec![
        objects::node(app, client.node),
        name.unwrap_or_else(|| Cell::dim("-")),
        software.into(),
        Cell::dim(&client.address),
        client.shown_user().into(),
        match client.throttled_by() {
            Some(_) => Cell::state(Level::Warn, "quota"),
            None => client.mostly.map(|mostly| mostly.word().to_owned()).into(),
        },
        text::amount(client.requests).into(),
        text::amount(client.under_way).into(),
        text::size(client.bytes_in).into(),
        text::size(client.bytes_out).into(),
        client.last.clone().into(),
        client.idle_ms.map(text::span).into(),
        Cell::dim(text::span(client.for_ms)),
    ]
}
