//! The clients screen: connections per node, and each connection.

use walrus_admin_api::{
    connection::{Client, ClientList},
    snapshot::Snapshot,
};

use super::{
    node_row::nodes_above,
    notice::{nothing_yet, said},
    title::{aged, title},
};
use crate::{
    app::{App, lists::Listing},
    model::{STALE_MS, change::Level},
    ui::{
        paint::Canvas,
        table::{self, Cell, Column, numbers, rest, words},
        text,
    },
};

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
    numbers("AGE", 6, 0),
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

pub(super) fn draw(app: &App, canvas: &mut Canvas<'_>) {
    let Some(snapshot) = app.model.seen() else { return nothing_yet(app, canvas) };
    let rows = nodes_above(app, snapshot, canvas, "Connections per node", NODES, |row| {
        let transactions = row.entry.vitals.as_ref().and_then(|vitals| vitals.transactions);
        vec![
            row.name(),
            row.address(),
            row.own(|vitals| vitals.traffic.connections.to_string()),
            row.per_second(|rate| rate.requests, text::count),
            row.per_second(|rate| rate.records_in, text::count),
            row.per_second(|rate| rate.bytes_in, text::bytes),
            row.per_second(|rate| rate.bytes_out, text::bytes),
            row.cell(transactions.map(|view| view.open.to_string())),
            match transactions {
                Some(view) if view.hanging > 0 => row.state((Level::Error, "HANGS")),
                view => row.cell(view.map(|view| text::span(view.stable_age_ms))),
            },
            row.age(),
        ]
    });
    let width = canvas.width();
    let height = canvas.height();
    let rows = rows + busiest(app, &mut canvas.part(0, rows, width, (height - rows) / 2));
    single(app, snapshot, &mut canvas.part(0, rows, width, height - rows));
}

const BUSIEST: &[Column] = &[
    words("CLIENT ID", 20, 0),
    words("AT", 4, 0),
    numbers("IN/s", 9, 0),
    numbers("OUT/s", 9, 0),
    numbers("RECORDS/s", 9, 3),
    numbers("ERRORS/s", 8, 1),
    numbers("p99", 8, 0),
    words("MOSTLY FOR", 10, 1),
    table::rest("TOPICS", 16, 2),
];

/// Draws the rates of the client ids. Returns the rows that it takes.
fn busiest(app: &App, canvas: &mut Canvas<'_>) -> usize {
    let usage = app
        .model
        .clients
        .as_ref()
        .and_then(|seen| seen.known())
        .map_or(&[][..], |list| &list.usage);
    if usage.is_empty() {
        return 0;
    }
    let width = canvas.width();
    let rows = (usage.len() + 3).min(canvas.height());
    table::draw(
        &mut canvas.part(0, 0, width, rows).framed("Busiest clients, 10 s"),
        BUSIEST,
        (usage.len(), None),
        |at| {
            let client = &usage[at];
            let flow = client.now.flow;
            let slowest = client
                .now
                .latencies
                .each()
                .map(|(_, timing)| timing)
                .max_by_key(|timing| timing.p99_us);
            let stage =
                slowest.and_then(|timing| timing.stages_us.iter().max_by_key(|(_, us)| **us));
            let cells = [
                client.client.clone(),
                client.node.to_string(),
                text::bytes(flow.bytes_in),
                text::bytes(flow.bytes_out),
                text::count(flow.records_in + flow.records_out),
                format!("{:.1}", flow.errors()),
                slowest.map_or_else(
                    || "-".to_owned(),
                    |timing| text::micros(timing.p99_us, app.theme.ascii),
                ),
                stage.map_or("-", |(stage, _)| stage.name()).to_owned(),
                client.writes.union(&client.reads).cloned().collect::<Vec<_>>().join(" "),
            ];
            cells.map(Cell::from).into()
        },
    );
    rows
}

/// Draws one row per connection.
fn single(app: &App, snapshot: &Snapshot, canvas: &mut Canvas<'_>) {
    let seen = app.model.clients.as_ref();
    let failed = seen.and_then(|seen| seen.failed.as_deref());
    let Some((clients, at)) = seen.and_then(|seen| seen.newest.as_ref()) else {
        return said(canvas, "Clients", failed.unwrap_or("loading client connections"));
    };
    if snapshot.every_ms.is_some() {
        return said(canvas, "Connections", "nodes do not record single connections");
    }
    aged(app, *at, STALE_MS, canvas);
    let title = title(app, Listing::Clients, "connections");
    let mut inside = canvas.framed(&title);
    let below = notes(clients, failed);
    let rows = inside.height().saturating_sub(below.len());
    let listed = app.lists.of(Listing::Clients);
    let window = listed.window.fitted(listed.rows.len(), rows.saturating_sub(1));
    let wide = inside.width();
    let theme = inside.theme;
    let place =
        |client: &Client| snapshot.nodes.iter().position(|entry| entry.node.node == client.node);
    table::draw(
        &mut inside.part(0, 0, wide, rows),
        CLIENTS,
        (listed.rows.len(), Some(window)),
        |row| {
            let client = listed.rows.get(row).and_then(|row| clients.items.get(row.0));
            client.map_or_else(Vec::new, |client| cells(app, client, place(client)))
        },
    );
    for (row, note) in below.iter().enumerate() {
        inside.put(1, rows + row, note, theme.level(Level::Warn));
    }
    if clients.items.is_empty() && clients.missing.is_empty() {
        inside.put(1, 1, "no clients are connected", theme.dim());
    }
}

/// Notes on throttled clients and on missing parts of the list.
fn notes(clients: &ClientList, failed: Option<&str>) -> Vec<String> {
    let missing = clients.missing.iter();
    let mut notes: Vec<String> = missing
        .map(|absent| format!("! the clients of {} are not listed: {}", absent.node, absent.why))
        .collect();
    notes.extend(failed.map(|why| format!("! the list could not be updated: {why}")));
    let mut throttled =
        clients.items.iter().filter_map(|client| Some((client, client.throttled_by()?)));
    if let Some((client, quota)) = throttled.next() {
        let who = client.client_id.as_ref().unwrap_or(&client.address);
        let more = Some(throttled.count()).filter(|more| *more > 0);
        let more =
            more.map_or_else(String::new, |more| format!("; so are {more} more connections"));
        notes.push(format!("! {who} is throttled by {quota}{more}"));
    }
    if clients.next.is_some() {
        notes.push(format!("! only the first {} are listed", clients.items.len()));
    }
    notes
}

fn cells(app: &App, client: &Client, node: Option<usize>) -> Vec<Cell> {
    let theme = app.theme;
    let unknown = || "-".to_owned();
    let said = |said: &Option<String>| said.clone().unwrap_or_else(unknown);
    let software: Vec<&str> = [&client.software, &client.software_version]
        .into_iter()
        .flatten()
        .map(String::as_str)
        .collect();
    let software = if software.is_empty() { unknown() } else { software.join(" ") };
    let whole = |number: u64| text::whole(i64::try_from(number).unwrap_or(i64::MAX));
    let node = node.map_or_else(|| theme.text(), |at| theme.node(at));
    vec![
        Cell::new(client.node.to_string(), node),
        Cell::new(said(&client.client_id), theme.strong()),
        Cell::from(software),
        Cell::new(client.address.clone(), theme.dim()),
        Cell::from(
            client
                .user
                .as_deref()
                .map_or_else(unknown, |user| user.trim_start_matches("User:").to_owned()),
        ),
        match client.throttled_by() {
            Some(_) => Cell::new("! quota".to_owned(), theme.level(Level::Warn)),
            None => {
                Cell::from(client.mostly.map_or_else(unknown, |mostly| mostly.word().to_owned()))
            }
        },
        Cell::from(whole(client.requests)),
        Cell::from(whole(client.under_way)),
        Cell::from(text::bytes(client.bytes_in as f64)),
        Cell::from(text::bytes(client.bytes_out as f64)),
        Cell::from(said(&client.last)),
        Cell::from(client.idle_ms.map_or_else(unknown, text::span)),
        Cell::new(text::span(client.for_ms), theme.dim()),
    ]
}
