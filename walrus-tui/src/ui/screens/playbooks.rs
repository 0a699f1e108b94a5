//! The playbooks screen: running and past runs; verdict, faults and load of the selected run.

use walrus_admin_api::playbook::{PlaybookRun, RunFault, RunState, Verdict};
use walrus_types::TimestampMs;

use super::{
    notice::said,
    title::{aged, title},
};
use crate::{
    app::{App, lists::Listing},
    model::{Fetched, STALE_MS, change::Level},
    ui::{
        paint::Canvas,
        table::{self, Cell, Column, numbers, rest, words},
        text,
        theme::Theme,
    },
};

/// Height of the details, limited to half of the screen.
const DETAIL_ROWS: usize = 20;
/// Column where the values of the details start.
const TOLD_AT: usize = 13;

const COLUMNS: &[Column] = &[
    words("PLAYBOOK", 16, 0),
    numbers("RUN", 13, 4),
    words("STATE", 8, 0),
    words("VERDICT", 10, 0),
    words("PHASE", 18, 2),
    numbers("LEFT", 6, 1),
    numbers("ACKED/s", 8, 0),
    numbers("READ/s", 8, 3),
    numbers("P99", 7, 3),
    rest("FAULTS", 20, 0),
];

pub(super) fn draw(app: &App, canvas: &mut Canvas<'_>) {
    let seen = app.model.playbooks.as_ref();
    let failed = seen.and_then(|seen: &Fetched<_, _>| seen.failed.as_deref());
    let Some((_, at)) = seen.and_then(|seen| seen.newest.as_ref()) else {
        return said(canvas, "Playbooks", failed.unwrap_or("loading playbook runs"));
    };
    aged(app, *at, STALE_MS, canvas);
    let runs = app.model.runs();
    if runs.is_empty() {
        return none(canvas);
    }
    let width = canvas.width();
    let height = canvas.height();
    let detail = DETAIL_ROWS.min(height / 2);
    let title = title(app, Listing::Playbooks, "playbook runs");
    let listed = app.lists.of(Listing::Playbooks);
    let mut upper = canvas.part(0, 0, width, height - detail);
    let mut inside = upper.framed(&title);
    let theme = inside.theme;
    let rows = inside.height().saturating_sub(usize::from(failed.is_some()));
    let window = listed.window.fitted(listed.rows.len(), rows.saturating_sub(1));
    let wide = inside.width();
    let table = (listed.rows.len(), Some(window));
    table::draw(&mut inside.part(0, 0, wide, rows), COLUMNS, table, |row| {
        runs.get(listed.rows[row].0).map_or_else(Vec::new, |run| cells(theme, run))
    });
    if let Some(why) = failed {
        let note = format!("! the list could not be updated: {why}");
        inside.put(1, rows, &note, theme.level(Level::Warn));
    }
    let mut lower = canvas.part(0, height - detail, width, detail);
    let chosen = listed.rows.get(listed.window.chosen).and_then(|(at, _)| runs.get(*at));
    let Some(run) = chosen else {
        lower.framed("");
        return;
    };
    let mut inside = lower.framed(&format!("Run {} of playbook {}", run.run, run.name));
    let now = app.model.seen().map_or(run.began_at_ms, |snapshot| snapshot.at_ms);
    let room = inside.width().saturating_sub(TOLD_AT + 1).max(1);
    let mut row = 0;
    for (what, level, told) in lines(theme, run, now) {
        let style = level.map_or_else(|| theme.text(), |level| theme.level(level));
        inside.put(1, row, what, theme.dim());
        for line in text::wrapped(&told, room) {
            inside.put(TOLD_AT, row, line.trim_start(), style);
            row += 1;
        }
    }
}

/// Explains how to start a first run.
fn none(canvas: &mut Canvas<'_>) {
    let mut inside = canvas.framed("Playbooks");
    let theme = inside.theme;
    inside.put(1, 1, "There are no playbook runs on this cluster yet.", theme.text());
    let lines = [
        "A playbook tests a cluster with load and faults, and checks that no",
        "acknowledged record is lost. Runs are listed here. To start one:",
        "",
        "  walrusctl playbook run playbooks/smoke.yaml",
    ];
    for (row, line) in lines.iter().enumerate() {
        inside.put(1, 3 + row, line, theme.dim());
    }
}

fn cells(theme: Theme, run: &PlaybookRun) -> Vec<Cell> {
    let goes_on = run.state == RunState::Running;
    let plain = |told: String| Cell::new(told, if goes_on { theme.text() } else { theme.dim() });
    // Rates of the last second have no meaning after the run.
    let now = |told: String| plain(if goes_on { told } else { "-".to_owned() });
    vec![
        Cell::new(run.name.clone(), theme.strong()),
        plain(run.run.to_string()),
        Cell::new(run.state.name(), theme.level(state_level(run.state))),
        Cell::new(run.verdict.words(), verdict_style(theme, run)),
        plain(phase(run)),
        now(run.left_ms.map_or_else(|| "-".to_owned(), text::span)),
        now(text::count(run.now.acked as f64)),
        now(text::count(run.now.read as f64)),
        now(text::micros(run.now.p99_us, theme.ascii)),
        faults(theme, run),
    ]
}

const fn state_level(state: RunState) -> Level {
    match state {
        RunState::Running | RunState::Finished => Level::Info,
        RunState::Stopped | RunState::Lost | RunState::Other => Level::Warn,
        RunState::Broken => Level::Error,
    }
}

fn verdict_style(theme: Theme, run: &PlaybookRun) -> ratatui::style::Style {
    match run.verdict {
        Verdict::Pass => theme.level(Level::Info),
        Verdict::Fail => theme.level(Level::Error),
        Verdict::NotProven => theme.level(Level::Warn),
        Verdict::Open | Verdict::Other => theme.dim(),
    }
}

/// Name and number of the phase, like `faults 2/4`.
fn phase(run: &PlaybookRun) -> String {
    match run.phases {
        0 => run.phase.clone(),
        phases => format!("{} {}/{phases}", run.phase, run.phase_number),
    }
}

/// The newest active fault, or the number of faults.
fn faults(theme: Theme, run: &PlaybookRun) -> Cell {
    let now: Vec<&RunFault> = run.faults_now().collect();
    match now.split_last() {
        Some((last, others)) if run.state == RunState::Running => {
            let more =
                if others.is_empty() { String::new() } else { format!(" (+{})", others.len()) };
            Cell::new(format!("{}{more}", last.what), theme.level(Level::Warn))
        }
        _ if run.state.is_open() => {
            Cell::new(format!("none now, {} so far", run.faults_total), theme.dim())
        }
        _ => Cell::new(run.faults_total.to_string(), theme.dim()),
    }
}

/// Details of a run, the most important first, because the last lines may be cut.
fn lines(
    theme: Theme,
    run: &PlaybookRun,
    now: TimestampMs,
) -> Vec<(&'static str, Option<Level>, String)> {
    let mut told = Vec::new();
    let so_far = if run.state.is_open() { " so far" } else { "" };
    let verdict = match run.verdict {
        Verdict::Pass => Some(Level::Info),
        Verdict::Fail => Some(Level::Error),
        Verdict::NotProven => Some(Level::Warn),
        Verdict::Open | Verdict::Other => None,
    };
    told.push(("verdict", verdict, format!("{}{so_far}", run.verdict.words())));
    told.extend(run.findings.iter().map(|finding| ("", None, finding.clone())));
    if let Some(stop) = &run.stop {
        let by = &stop.actor;
        let at = text::clock(stop.at_ms);
        told.push(("stop", Some(Level::Warn), format!("requested by {by} at {at}")));
    }
    for fault in run.faults_now() {
        let since = since(fault.began_at_ms, now);
        let what = format!("{}, for {since}", fault.what);
        told.push(("fault", Some(Level::Warn), what));
    }
    let whole = |number: u64| text::whole(i64::try_from(number).unwrap_or(i64::MAX));
    if run.state == RunState::Running {
        let rates = &run.now;
        let p50 = text::micros(rates.p50_us, theme.ascii);
        let p99 = text::micros(rates.p99_us, theme.ascii);
        let acked = whole(rates.acked);
        let read = whole(rates.read);
        let failed = whole(rates.failed);
        let what = format!("{acked} acked, {read} read, {failed} failed; p50 {p50}, p99 {p99}");
        told.push(("per second", None, what));
    }
    let total = &run.total;
    let what = format!(
        "{} acked, {} read, {} refused, {} unknown; longest pause {}",
        whole(total.acked),
        whole(total.read),
        whole(total.refused),
        whole(total.unknown),
        text::span(total.pause_ms),
    );
    told.push(("records", None, what));
    told.push(("seed", None, format!("{}, started by {}", run.seed, run.runner)));
    let ended = run.ended_at_ms.map(|at| format!(" to {}", text::clock(at))).unwrap_or_default();
    told.push(("time", None, format!("{}{ended}", text::clock(run.began_at_ms))));
    told.push(("report", None, run.report.clone()));
    let past = run.faults.iter().rev().filter_map(|fault| Some((fault, fault.ended_at_ms?)));
    for (at, (fault, ended)) in past.enumerate() {
        let took = since(fault.began_at_ms, ended);
        let what = format!("{} {}, took {took}", text::clock(fault.began_at_ms), fault.what);
        told.push((if at == 0 { "past faults" } else { "" }, None, what));
    }
    told
}

fn since(began: TimestampMs, now: TimestampMs) -> String {
    text::span(u64::try_from(now.0.saturating_sub(began.0)).unwrap_or(0))
}
