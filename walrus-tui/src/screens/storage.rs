//! The disks screen: write-ahead log, flush times and disks of each node.

use walrus_admin_api::{
    disk::{DiskState, NodeDisk},
    finding::FindingCode,
    snapshot::{NodeEntry, Snapshot},
};

use super::node_row::{NodeRow, each_node};
use crate::{
    app::App,
    format::text,
    model::{bound, change::Level, rates::Rate},
    view::{Cell, Column, Page, Panel, Table, Tone, numbers, rest, words},
};

const COLUMNS: &[Column] = &[
    words("ID", 4, 0),
    words("WAL", 14, 2),
    numbers("USED", 9, 0),
    numbers("FLUSHES/s", 9, 1),
    numbers("WRITTEN/s", 9, 2),
    numbers("DIRECT", 6, 3),
    words("BOUND BY", 9, 0),
    numbers("PER FLUSH", 9, 4),
    numbers("p50", 8, 2),
    numbers("p99", 8, 0),
    words("HOT TAIL", 12, 5),
    numbers("BUFFERED", 9, 3),
    words("DISK", 14, 2),
    numbers("FREE", 9, 0),
    numbers("FULL IN", 8, 0),
    numbers("FILES", 6, 5),
    numbers("SCRUBBED", 9, 4),
    words("STATE", 14, 1),
    numbers("AGE", 7, 0),
];

const OF_DISKS: &[Column] = &[
    words("ID", 4, 0),
    words("STATE", 8, 0),
    words("USED", 12, 2),
    numbers("FREE", 9, 0),
    numbers("SEGMENTS", 8, 1),
    numbers("WRITTEN", 9, 2),
    rest("PATH", 20, 0),
];

const OF_WAL_FILES: &[Column] =
    &[words("ID", 4, 0), numbers("WAL FILES", 9, 0), numbers("BYTES", 9, 0), numbers("DEAD", 9, 0)];

pub(super) fn page<'a>(app: &'a App, snapshot: &'a Snapshot) -> Page<'a> {
    let nodes = each_node(app, snapshot, "Write-ahead logs and disks", COLUMNS, node);
    let mut page = vec![nodes.into()];
    page.extend(disks(app, snapshot).map(Into::into));
    page.extend(wal_files(app, snapshot).map(|panel| panel.rank(1).into()));
    page.extend(super::quarantine::panel(app, snapshot).map(Into::into));
    page.push(flushes(app, snapshot).rank(2).into());
    page
}

/// The disks of nodes that have several, those that need attention first.
fn disks<'a>(app: &'a App, snapshot: &'a Snapshot) -> Option<Panel<'a>> {
    let mut all = Vec::new();
    for entry in &snapshot.nodes {
        if let Some(stats) = entry.vitals.as_ref().filter(|stats| stats.disks.len() > 1) {
            all.extend(stats.disks.iter().map(|disk| (NodeRow { app, entry }, disk)));
        }
    }
    if all.is_empty() {
        return None;
    }
    all.sort_by_key(|(_, disk)| disk.state == DiskState::Online);
    let title = format!("{} disks", all.len());
    Some(Panel::new(title, Table::new(OF_DISKS, all.len(), move |at| disk(&all[at].0, all[at].1))))
}

fn disk(row: &NodeRow<'_>, disk: &NodeDisk) -> Vec<Cell> {
    let state = match disk.state {
        _ if row.entry.silent.is_some() => Cell::dim("unknown"),
        DiskState::Failed | DiskState::Full => Cell::state(Level::Error, disk.state.word()),
        _ => Cell::from(disk.state.word()),
    };
    let sizes = disk.total_bytes.zip(disk.free_bytes);
    let path = match &disk.problem {
        Some(why) => Cell::new(format!("{}: {why}", disk.path), state.tone),
        None => Cell::from(disk.path.as_str()),
    };
    vec![
        row.name(),
        state,
        row.bar(sizes.map(|(total, free)| (total.saturating_sub(free), total))),
        row.cell(disk.free_bytes.map(text::size)),
        row.cell(disk.segments.map(text::amount)),
        row.cell(Some(text::size(disk.written_bytes))),
        path,
    ]
}

/// The kept files of the nodes that have some.
fn wal_files<'a>(app: &'a App, snapshot: &'a Snapshot) -> Option<Panel<'a>> {
    let of_node = |entry: &'a NodeEntry| {
        Some((NodeRow { app, entry }, entry.vitals.as_ref()?.gc.as_ref()?.wal_files?))
    };
    let all: Vec<_> = snapshot.nodes.iter().filter_map(of_node).collect();
    if all.is_empty() {
        return None;
    }
    let table = Table::new(OF_WAL_FILES, all.len(), move |at| {
        let (row, files) = &all[at];
        vec![
            row.name(),
            row.cell(Some(text::amount(files.files))),
            row.cell(Some(text::size(files.bytes))),
            row.cell(Some(text::size(files.dead_bytes))),
        ]
    });
    Some(Panel::new("Files of the write-ahead log that are the home of batches", table))
}

fn node(row: &NodeRow<'_>) -> Vec<Cell> {
    let disk = row.disk();
    let wal = row.entry.vitals.as_ref().map(|vitals| &vitals.wal);
    let store = row.entry.vitals.as_ref().map(|vitals| vitals.store).unwrap_or_default();
    let scrub = store.scrub;
    let written = |rate: Rate| rate.logged_bytes + rate.direct_bytes;
    let writing = row.rate().filter(|rate| written(*rate) > 0.0);
    let bound = store.writes.zip(row.rate()).and_then(|(writes, rate)| bound::of(writes, rate));
    let health = row.app.model.seen().and_then(|seen| seen.health.as_ref());
    let node = row.entry.node.node.to_string();
    let mut findings = health.iter().flat_map(|health| &health.findings);
    let is_slow =
        findings.any(|finding| finding.code == FindingCode::DiskSlow && finding.subject == node);
    let bound = if is_slow { Some("device") } else { bound };
    let flushed = row.rate().filter(|rate| rate.flushes > 0.0);
    let state = match &row.entry.vitals {
        _ if row.entry.silent.is_some() => (Level::Warn, "no response"),
        None => (Level::Warn, "unknown"),
        Some(vitals) if vitals.disks.iter().any(|disk| disk.state == DiskState::Failed) => {
            (Level::Error, "DISK FAILED")
        }
        Some(vitals) if vitals.store.disk_full => (Level::Error, "DISK FULL"),
        Some(_) if scrub.is_some_and(|scrub| scrub.damaged > 0) => (Level::Error, "DAMAGED"),
        Some(_) if store.quarantine.is_some_and(|view| view.entries > 0) => {
            (Level::Warn, "quarantine")
        }
        Some(_) if is_slow => (Level::Warn, "slow"),
        Some(_) if scrub.is_some_and(|scrub| scrub.due_bytes > 0) => (Level::Info, "scrubbing"),
        Some(_) => (Level::Info, "ok"),
    };
    vec![
        row.name(),
        row.bar(wal.map(|wal| (wal.used_bytes, wal.ring_bytes))),
        row.own(|vitals| text::size(vitals.wal.used_bytes)),
        row.per_second(|rate| rate.flushes, text::count),
        row.per_second(written, text::bytes),
        row.cell(writing.map(|rate| format!("{:.0} %", 100.0 * rate.direct_bytes / written(rate)))),
        row.cell(bound.map(str::to_owned)),
        row.cell(flushed.map(|rate| text::bytes(rate.logged_bytes / rate.flushes))),
        row.latency(|vitals| vitals.wal.flush_p50_us),
        row.latency(|vitals| vitals.wal.flush_p99_us),
        row.bar(wal.map(|wal| (wal.hot_tail_bytes, wal.hot_tail_max_bytes))),
        row.own(|vitals| text::size(vitals.wal.hot_tail_bytes)),
        row.bar(disk.map(|disk| (disk.used_bytes(), disk.total_bytes))),
        row.cell(disk.map(|disk| text::size(disk.free_bytes))),
        row.full_in(),
        row.own(|vitals| text::amount(vitals.store.open_files)),
        row.cell(scrub.map(|scrub| text::size(scrub.checked_bytes))),
        row.state(state),
        row.age(),
    ]
}

/// A histogram with a column for each node. The slowest times come first, because they matter.
fn flushes<'a>(app: &'a App, snapshot: &'a Snapshot) -> Panel<'a> {
    let counts = |entry: &'a NodeEntry| {
        entry.vitals.as_ref().map_or(&[][..], |stats| &stats.wal.flush_counts)
    };
    let is_used = |bucket: &usize| {
        snapshot
            .nodes
            .iter()
            .any(|entry| counts(entry).get(*bucket).is_some_and(|count| *count > 0))
    };
    let longest = snapshot.nodes.iter().map(|entry| counts(entry).len()).max().unwrap_or(0);
    let end = (0..longest).rfind(is_used).map_or(0, |last| last + 1);
    let rows = end - (0..longest).find(is_used).unwrap_or(0);
    let mut columns = vec![numbers("BELOW", 8, 0)];
    for entry in &snapshot.nodes {
        columns.push(Column { title: entry.node.node.to_string().into(), ..words("", 20, 1) });
    }
    let table = Table::new(&columns, rows, move |row| {
        let bucket = end - 1 - row;
        let mut cells = vec![Cell::new(text::micros(1 << bucket.min(63)), Tone::Dim)];
        for entry in &snapshot.nodes {
            let total = counts(entry).iter().fold(0_u64, |sum, count| sum.saturating_add(*count));
            let count = counts(entry).get(bucket).filter(|count| **count > 0);
            cells.push(NodeRow { app, entry }.bar(count.map(|count| (*count, total))));
        }
        cells
    });
    Panel::new("Flush times since the start of each node", table.or("no flushes yet"))
}
