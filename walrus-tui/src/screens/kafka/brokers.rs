//! The brokers of a Kafka cluster: their replicas, their log directories, and whether each is safe
//! to stop.

use walrus_admin_api::{
    finding::{ObjectKind, count},
    observed::{Fact, LogDir, Observed, ObservedBroker},
    snapshot::Snapshot,
};

use super::{unknown, unknown_because};
use crate::{
    app::{App, lists::Listing},
    format::text,
    model::change::Level,
    place::Location,
    screens::{green, objects, panels, why},
    view::{Cell, Column, Line, Page, Panel, Table, Tone, numbers, rest, words},
};

const COLUMNS: &[Column] = &[
    words("ID", 5, 0),
    words("STATE", 13, 0),
    numbers("LEADS", 6, 1),
    numbers("REPLICAS", 8, 2),
    numbers("SIZE", 9, 1),
    words("FULLEST DISK", 16, 2),
    words("RACK", 10, 4),
    words("SAFE TO STOP", 12, 0),
    rest("ADDRESS", 21, 3),
];
const LOG_DIRS: &[Column] = &[
    rest("PATH", 24, 0),
    numbers("REPLICAS SIZE", 13, 0),
    words("DISK", 16, 1),
    numbers("FREE", 9, 0),
    numbers("TOTAL", 9, 2),
];

pub(in crate::screens) fn page<'a>(
    app: &'a App,
    snapshot: &'a Snapshot,
    observed: &'a Observed,
) -> Page<'a> {
    let broker_at = move |at: usize| observed.broker(snapshot.nodes.get(at)?.node.node);
    let row = move |(at, _)| Some(cells(app, broker_at(at)?));
    let mut list = panels::list(app, Listing::Nodes, COLUMNS, row);
    list.notes.extend(sizes_note(observed));
    let mut page = vec![list.into()];
    let chosen = app.lists.of(Listing::Nodes).chosen_row();
    if let Some(broker) = chosen.and_then(|(at, _)| broker_at(at)) {
        if broker.is_listed {
            page.push(why::impact_panel(app, broker.node).rank(1).into());
        }
        page.push(log_dirs(observed, broker).rank(2).into());
        page.push(facts(app, snapshot, observed, broker).rank(3).into());
    }
    page
}

/// All brokers, for the overview.
pub(super) fn summary<'a>(app: &'a App, observed: &'a Observed) -> Panel<'a> {
    let row = move |at: usize| cells(app, &observed.brokers[at]);
    let table = Table::new(COLUMNS, observed.brokers.len(), row);
    let table = table.without(&["RACK", "SAFE TO STOP", "ADDRESS"]);
    Panel::new(count(observed.brokers.len(), "broker"), table)
}

fn sizes_note(observed: &Observed) -> Option<String> {
    Some(format!("sizes and disks are missing: {}", observed.gap(Fact::Sizes)?))
}

fn cells(app: &App, broker: &ObservedBroker) -> Vec<Cell> {
    let shares = broker.log_dirs.iter().filter_map(used);
    let fullest = shares.max_by_key(|(used, total)| u128::from(*used) * 1_000 / u128::from(*total));
    vec![
        objects::node(app, broker.node),
        state(app, broker),
        text::amount(broker.leads).into(),
        text::amount(broker.replicas).into(),
        broker.bytes().map_or_else(unknown, |bytes| text::size(bytes).into()),
        disk(fullest, objects::tone_of(app, broker.node)),
        broker.rack.clone().into(),
        safe_to_stop(app, broker),
        broker.address.as_ref().map_or_else(unknown, Cell::dim),
    ]
}

/// It is green only if the broker has no finding.
fn state(app: &App, broker: &ObservedBroker) -> Cell {
    if !broker.is_listed {
        return Cell::state(Level::Error, "down");
    }
    if broker.silent.is_some() {
        return Cell::state(Level::Warn, "no response");
    }
    let cell = Cell::state(Level::Info, "running");
    let trouble = app.model.troubles.of(ObjectKind::Node, &broker.node.to_string());
    if trouble.is_some() { green::without(cell) } else { cell }
}

fn safe_to_stop(app: &App, broker: &ObservedBroker) -> Cell {
    let cell = match app.model.impact_of(broker.node) {
        _ if !broker.is_listed => return Cell::dim("-"),
        Some(impact) if impact.safe => Cell::state(Level::Info, "yes"),
        Some(_) => Cell::state(Level::Warn, "no"),
        None => unknown(),
    };
    cell.linked(Location::Impact(broker.node))
}

/// The used and the total bytes of the file system of a directory.
fn used(dir: &LogDir) -> Option<(u64, u64)> {
    let total = dir.total_bytes.filter(|total| *total > 0)?;
    Some((total.saturating_sub(dir.free_bytes?), total))
}

fn disk(share: Option<(u64, u64)>, tone: Tone) -> Cell {
    let bar = |(used, total)| Cell::bar(used, total, text::percent(used, total), tone);
    share.map_or_else(unknown, bar)
}

fn log_dirs<'a>(observed: &Observed, broker: &'a ObservedBroker) -> Panel<'a> {
    let title = format!("Log directories of {}", broker.node);
    if broker.log_dirs.is_empty() {
        let why = match (&broker.silent, observed.gap(Fact::Sizes)) {
            _ if !broker.is_listed => "the broker is down",
            (Some(why), _) => why,
            (None, Some(why)) => why,
            (None, None) => "the broker has not reported them yet",
        };
        return Panel::new(title, vec![Line::sentence(unknown_because(why))]);
    }
    let row = move |at: usize| log_dir(&broker.log_dirs[at]);
    let mut panel = Panel::new(title, Table::new(LOG_DIRS, broker.log_dirs.len(), row));
    for dir in &broker.log_dirs {
        panel.notes.extend(dir.error.as_ref().map(|why| format!("{}: {why}", dir.path)));
    }
    if broker.log_dirs.iter().any(|dir| dir.error.is_none() && dir.total_bytes.is_none()) {
        panel.notes.push("brokers report the size of a disk since Kafka 3.3".to_owned());
    }
    panel
}

fn log_dir(dir: &LogDir) -> Vec<Cell> {
    let size = |bytes: Option<u64>| bytes.map_or_else(unknown, |bytes| text::size(bytes).into());
    let path = match dir.error {
        Some(_) => Cell::state(Level::Error, &dir.path),
        None => dir.path.as_str().into(),
    };
    vec![
        path,
        size(dir.error.is_none().then_some(dir.bytes)),
        disk(used(dir), Tone::Amount),
        size(dir.free_bytes),
        size(dir.total_bytes),
    ]
}

fn facts<'a>(
    app: &App,
    snapshot: &Snapshot,
    observed: &Observed,
    broker: &ObservedBroker,
) -> Panel<'a> {
    let name = broker.node.to_string();
    let mut lines = Vec::from_iter(objects::trouble(app, ObjectKind::Node, &name));
    if let Some(why) = &broker.silent {
        lines.push(Line::fact("no response", Cell::state(Level::Warn, why)));
    }
    lines.push(Line::fact("advertises", broker.address.clone()));
    lines.push(Line::fact("rack", broker.rack.clone()));
    if let Some(quorum) = &observed.quorum {
        let leader = quorum.leader.map_or_else(|| "none".to_owned(), |node| node.to_string());
        let voters = objects::nodes(&quorum.voters);
        lines.push(Line::fact("controllers", format!("{voters}; active: {leader}")));
    } else if let Some(why) = observed.gap(Fact::Quorum) {
        lines.push(Line::fact("controllers", unknown_because(why)));
    }
    lines.push(Line::fact("cluster ID", snapshot.cluster.as_str()));
    Panel::new(name, lines)
}
