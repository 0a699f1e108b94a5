//! The storage screen: write-ahead log, flush times and disk of each node.

use walrus_admin_api::{
    disk::DiskState,
    finding::FindingCode,
    snapshot::{NodeEntry, Snapshot},
};

use super::{
    node_row::{NodeRow, nodes_above},
    notice::nothing_yet,
};
use crate::{
    app::App,
    model::{bound, change::Level, rates::Rate},
    ui::{
        paint::Canvas,
        table::{self, Cell, Column, numbers, rest, words},
        text,
        theme::Theme,
    },
};

const COLUMNS: &[Column] = &[
    words("ID", 4, 0),
    words("WAL", 16, 2),
    numbers("USED", 9, 0),
    numbers("FLUSHES/s", 9, 1),
    numbers("WRITTEN/s", 9, 2),
    numbers("DIRECT", 6, 3),
    words("BOUND BY", 9, 0),
    numbers("PER FLUSH", 9, 4),
    numbers("p50", 8, 2),
    numbers("p99", 8, 0),
    words("HOT TAIL", 12, 4),
    numbers("BUFFERED", 9, 3),
    words("DISK", 12, 4),
    numbers("FREE", 9, 0),
    numbers("FILES", 6, 5),
    numbers("SCRUBBED", 9, 4),
    words("STATE", 14, 1),
    numbers("AGE", 6, 0),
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

pub(super) fn draw(app: &App, canvas: &mut Canvas<'_>) {
    let Some(snapshot) = app.model.seen() else { return nothing_yet(app, canvas) };
    let rows = nodes_above(app, snapshot, canvas, "Write-ahead logs and disks", COLUMNS, node);
    let width = canvas.width();
    let height = canvas.height();
    let rows = rows + disks(snapshot, &mut canvas.part(0, rows, width, (height - rows) * 2 / 3));
    let room = (height - rows) / 2;
    let rows = rows + wal_files(app, snapshot, &mut canvas.part(0, rows, width, room));
    let mut below = canvas.part(0, rows, width, height - rows);
    flushes(snapshot, &mut below.framed("Flush times since the start of each node"));
}

/// Draws the disks of nodes that have several, those that need attention first. Returns its height.
fn disks(snapshot: &Snapshot, canvas: &mut Canvas<'_>) -> usize {
    let mut all = Vec::new();
    for (at, entry) in snapshot.nodes.iter().enumerate() {
        let disks = entry
            .vitals
            .iter()
            .filter(|stats| stats.disks.len() > 1)
            .flat_map(|stats| &stats.disks);
        all.extend(disks.map(|disk| (at, entry, disk)));
    }
    if all.is_empty() {
        return 0;
    }
    all.sort_by_key(|(_, _, disk)| disk.state == DiskState::Online);
    let theme = canvas.theme;
    let width = canvas.width();
    let rows = canvas.height().min(all.len() + 3);
    let title = format!("{} disks", all.len());
    table::draw(
        &mut canvas.part(0, 0, width, rows).framed(&title),
        OF_DISKS,
        (all.len(), None),
        |row| {
            let (at, entry, disk) = all[row];
            let (style, state) = match disk.state {
                _ if entry.silent.is_some() => (theme.dim(), "unknown"),
                DiskState::Failed | DiskState::Full => {
                    (theme.level(Level::Error), disk.state.word())
                }
                _ => (theme.node(at), disk.state.word()),
            };
            let used = disk
                .total_bytes
                .zip(disk.free_bytes)
                .map(|(all, free)| bar(theme, (all.saturating_sub(free), all), 12));
            let cells = [
                Some(entry.node.node.to_string()),
                Some(state.to_owned()),
                used,
                disk.free_bytes.map(|free| text::bytes(free as f64)),
                disk.segments.map(|count| count.to_string()),
                Some(text::bytes(disk.written_bytes as f64)),
                Some(
                    disk.problem
                        .iter()
                        .fold(disk.path.clone(), |path, why| format!("{path}: {why}")),
                ),
            ];
            cells.map(|cell| Cell::new(cell.unwrap_or_else(|| "-".to_owned()), style)).into()
        },
    );
    rows
}

/// Draws the kept files of the nodes that have some. Returns its height.
fn wal_files(app: &App, snapshot: &Snapshot, canvas: &mut Canvas<'_>) -> usize {
    let mut all = Vec::new();
    for (at, entry) in snapshot.nodes.iter().enumerate() {
        if let Some(files) = entry.vitals.as_ref().and_then(|stats| stats.gc.as_ref()?.wal_files) {
            all.push((NodeRow::new(app, at, entry), files));
        }
    }
    if all.is_empty() {
        return 0;
    }
    let width = canvas.width();
    let rows = canvas.height().min(all.len() + 3);
    let mut part = canvas.part(0, 0, width, rows);
    let mut inside = part.framed("Files of the write-ahead log that are the home of batches");
    table::draw(&mut inside, OF_WAL_FILES, (all.len(), None), |at| {
        let (row, files) = &all[at];
        vec![
            row.name(),
            row.cell(Some(files.files.to_string())),
            row.cell(Some(text::bytes(files.bytes as f64))),
            row.cell(Some(text::bytes(files.dead_bytes as f64))),
        ]
    });
    rows
}

fn node(row: &NodeRow<'_>) -> Vec<Cell> {
    let theme = row.app.theme;
    let disk = row.disk();
    let bars = |cells: usize, share: Option<(u64, u64)>| {
        let bar = share.map(|share| bar(theme, share, cells));
        Cell::new(bar.unwrap_or_else(|| "-".to_owned()), theme.node(row.at))
    };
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
        Some(_) if is_slow => (Level::Warn, "slow"),
        Some(_) if scrub.is_some_and(|scrub| scrub.due_bytes > 0) => (Level::Info, "scrubbing"),
        Some(_) => (Level::Info, "ok"),
    };
    vec![
        row.name(),
        bars(16, wal.map(|wal| (wal.used_bytes, wal.ring_bytes))),
        row.own(|vitals| text::bytes(vitals.wal.used_bytes as f64)),
        row.per_second(|rate| rate.flushes, text::count),
        row.per_second(written, text::bytes),
        row.cell(writing.map(|rate| format!("{:.0}%", 100.0 * rate.direct_bytes / written(rate)))),
        row.cell(bound.map(str::to_owned)),
        row.cell(flushed.map(|rate| text::bytes(rate.logged_bytes / rate.flushes))),
        row.latency(|vitals| vitals.wal.flush_p50_us),
        row.latency(|vitals| vitals.wal.flush_p99_us),
        bars(12, wal.map(|wal| (wal.hot_tail_bytes, wal.hot_tail_max_bytes))),
        row.own(|vitals| text::bytes(vitals.wal.hot_tail_bytes as f64)),
        bars(12, disk.map(|disk| (disk.used_bytes(), disk.total_bytes))),
        row.cell(disk.map(|disk| text::bytes(disk.free_bytes as f64))),
        row.own(|vitals| vitals.store.open_files.to_string()),
        row.cell(scrub.map(|scrub| text::bytes(scrub.checked_bytes as f64))),
        row.state(state),
        row.age(),
    ]
}

/// Formats a fraction as a bar.
fn bar(theme: Theme, (part, whole): (u64, u64), cells: usize) -> String {
    let cells_wide = u128::try_from(cells).unwrap_or(0);
    let full = (u128::from(part) * cells_wide).div_ceil(u128::from(whole.max(1)));
    let full = usize::try_from(full).unwrap_or(cells).min(cells);
    theme.glyph("█", "#").repeat(full) + &theme.glyph("░", ".").repeat(cells - full)
}

/// Draws a histogram of flush times per node.
fn flushes(snapshot: &Snapshot, canvas: &mut Canvas<'_>) {
    let theme = canvas.theme;
    let nodes: Vec<(usize, &NodeEntry)> = snapshot.nodes.iter().enumerate().collect();
    let counts = |entry: &NodeEntry| {
        entry.vitals.as_ref().map_or_else(Vec::new, |vitals| vitals.wal.flush_counts.clone())
    };
    let all: Vec<Vec<u64>> = nodes.iter().map(|(_, entry)| counts(entry)).collect();
    let used =
        |at: &usize| all.iter().any(|counts| counts.get(*at).is_some_and(|count| *count > 0));
    let longest = all.iter().map(Vec::len).max().unwrap_or(0);
    let Some(first) = (0..longest).find(used) else {
        canvas.put(1, 0, "no data yet", theme.dim());
        return;
    };
    const NAMES: usize = 10;
    let wide = canvas.width().saturating_sub(NAMES + 2) / nodes.len().max(1);
    if wide < 12 {
        canvas.put(1, 0, "enlarge the terminal to show all nodes", theme.dim());
        return;
    }
    for (column, (at, entry)) in nodes.iter().enumerate() {
        canvas.put(NAMES + column * wide, 0, &entry.node.node.to_string(), theme.node(*at));
    }
    let shown = canvas.height().saturating_sub(1).min(longest - first);
    // If there is not enough room, the shortest times are cut: slow flushes matter.
    for (row, bucket) in (longest - shown..longest).enumerate() {
        canvas.put_right(
            NAMES - 1,
            row + 1,
            &format!("< {}", text::micros(1 << bucket.min(63), theme.ascii)),
            theme.dim(),
        );
        for (column, (at, _)) in nodes.iter().enumerate() {
            let count = all[*at].get(bucket).copied().unwrap_or(0);
            let total = all[*at].iter().fold(0_u64, |sum, count| sum.saturating_add(*count));
            let most = all[*at].iter().copied().max().unwrap_or(0);
            let room = wide.saturating_sub(9);
            let bar = if count == 0 { String::new() } else { bar(theme, (count, most), room) };
            let bar = bar.trim_end_matches(theme.glyph("░", ".")).to_owned();
            let x = NAMES + column * wide;
            let end = canvas.part(x, row + 1, room, 1).put(0, 0, &bar, theme.node(*at));
            if count > 0 {
                canvas.put(x + end + 1, row + 1, &text::percent(count, total), theme.dim());
            }
        }
    }
}
