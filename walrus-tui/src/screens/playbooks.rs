//! The playbooks screen: running and past runs; verdict, faults and load of the selected run.

use walrus_admin_api::{
    playbook::{PlaybookRun, PlaybookVerdict, RunFault, RunState},
    snapshot::Snapshot,
};
use walrus_types::TimestampMs;

use super::panels;
use crate::{
    app::{App, lists::Listing},
    format::text,
    model::{Fetched, change::Level},
    source::Detail,
    view::{Cell, Column, Line, Page, Panel, Tone, numbers, rest, words},
};

const COLUMNS: &[Column] = &[
    words("PLAYBOOK", 16, 0),
    numbers("RUN", 13, 4),
    words("STATE", 8, 0),
    words("VERDICT", 10, 0),
    words("PHASE", 18, 2),
    numbers("LEFT", 7, 1),
    numbers("ACKED/s", 8, 0),
    numbers("READ/s", 8, 3),
    numbers("P99", 7, 3),
    rest("FAULTS", 20, 0),
];

pub(super) fn page<'a>(app: &'a App, snapshot: &Snapshot) -> Page<'a> {
    if app.model.playbooks.as_ref().and_then(Fetched::known).is_none() {
        return vec![panels::waiting(app, &Detail::Playbooks, "Playbooks").into()];
    }
    let runs = app.model.runs();
    if runs.is_empty() {
        return vec![how_to_begin().into()];
    }
    let list = panels::list(app, Listing::Playbooks, COLUMNS, |(at, _)| Some(cells(runs.get(at)?)));
    let mut page = vec![panels::loaded(app, &Detail::Playbooks, list).into()];
    let chosen = app.lists.of(Listing::Playbooks).chosen_row();
    if let Some(run) = chosen.and_then(|(at, _)| runs.get(at)) {
        let title = format!("Run {} of playbook {}", run.run, run.name);
        page.push(Panel::new(title, facts(run, snapshot.at_ms)).into());
    }
    page
}

fn how_to_begin<'a>() -> Panel<'a> {
    let purpose = "A playbook tests a cluster with load and faults, and checks that no acknowledged \
                   record is lost. Runs are listed here. To start one:";
    let cells = [
        Cell::from("There are no playbook runs on this cluster yet."),
        Cell::dim(purpose),
        Cell::code("walrusctl playbook run playbooks/smoke.yaml"),
    ];
    Panel::new("Playbooks", Vec::from(cells.map(Line::sentence)))
}

fn cells(run: &PlaybookRun) -> Vec<Cell> {
    let is_running = run.state == RunState::Running;
    let tone = if is_running { Tone::Plain } else { Tone::Dim };
    // Rates of the last second have no meaning after the run.
    let now = |figure: Option<String>| Cell::from(figure.filter(|_| is_running));
    vec![
        Cell::strong(&run.name),
        Cell::new(run.run.to_string(), tone),
        Cell::new(run.state.name(), state_tone(run.state)),
        Cell::new(run.verdict.words(), verdict_tone(run)),
        Cell::new(phase(run), tone),
        now(run.left_ms.map(text::span)),
        now(Some(text::amount(run.now.acked))),
        now(Some(text::amount(run.now.read))),
        now(Some(text::micros(run.now.p99_us))),
        faults(run),
    ]
}

/// Only the verdict can be green, because a run that has failed finishes too.
const fn state_tone(state: RunState) -> Tone {
    match state {
        RunState::Running | RunState::Finished => Tone::Plain,
        RunState::Stopped | RunState::Lost | RunState::Other => Tone::Level(Level::Warn),
        RunState::Broken => Tone::Level(Level::Error),
    }
}

const fn verdict_tone(run: &PlaybookRun) -> Tone {
    match run.verdict {
        PlaybookVerdict::Pass => Tone::Level(Level::Info),
        PlaybookVerdict::Fail => Tone::Level(Level::Error),
        PlaybookVerdict::NotProven => Tone::Level(Level::Warn),
        PlaybookVerdict::Open | PlaybookVerdict::Other => Tone::Dim,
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
fn faults(run: &PlaybookRun) -> Cell {
    let now: Vec<&RunFault> = run.faults_now().collect();
    match now.split_last() {
        Some((last, others)) if run.state == RunState::Running => {
            let more =
                if others.is_empty() { String::new() } else { format!(" (+{})", others.len()) };
            Cell::new(format!("{}{more}", last.what), Tone::Level(Level::Warn))
        }
        _ if run.state.is_open() => Cell::dim(format!("none now, {} so far", run.faults_total)),
        _ => Cell::dim(run.faults_total.to_string()),
    }
}

/// Details of a run, the most important first, because the last lines may be cut.
fn facts(run: &PlaybookRun, now: TimestampMs) -> Vec<Line> {
    let so_far = if run.state.is_open() { " so far" } else { "" };
    let verdict = Cell::new(format!("{}{so_far}", run.verdict.words()), verdict_tone(run));
    let mut lines = vec![Line::fact("verdict", verdict)];
    lines.extend(run.findings.iter().map(|finding| Line::fact("finding", finding.as_str())));
    if let Some(stop) = &run.stop {
        let what = format!("requested by {} at {}", stop.actor, text::clock(stop.at_ms));
        lines.push(Line::fact("stop", Cell::state(Level::Warn, what)));
    }
    for fault in run.faults_now() {
        let what = format!("{}, for {}", fault.what, since(fault.began_at_ms, now));
        lines.push(Line::fact("fault", Cell::state(Level::Warn, what)));
    }
    if run.state == RunState::Running {
        let rates = &run.now;
        let [acked, read, failed] = [rates.acked, rates.read, rates.failed].map(text::amount);
        let [p50, p99] = [rates.p50_us, rates.p99_us].map(text::micros);
        let what = format!("{acked} acked, {read} read, {failed} failed; p50 {p50}, p99 {p99}");
        lines.push(Line::fact("per second", what));
    }
    let total = &run.total;
    let [acked, read, refused, unknown] =
        [total.acked, total.read, total.refused, total.unknown].map(text::amount);
    let pause = text::span(total.pause_ms);
    let records = format!("{acked} acked, {read} read, {refused} rejected, {unknown} unknown");
    let ended = run.ended_at_ms.map(|at| format!(" to {}", text::clock(at))).unwrap_or_default();
    lines.extend([
        Line::fact("records", format!("{records}; longest pause {pause}")),
        Line::fact("seed", format!("{}, started by {}", run.seed, run.runner)),
        Line::fact("time", format!("{}{ended}", text::clock(run.began_at_ms))),
        Line::fact("report", run.report.as_str()),
    ]);
    for fault in run.faults.iter().rev() {
        let Some(ended) = fault.ended_at_ms else { continue };
        let took = since(fault.began_at_ms, ended);
        let what = format!("{} {}, took {took}", text::clock(fault.began_at_ms), fault.what);
        lines.push(Line::fact("past fault", what));
    }
    lines
}

fn since(began: TimestampMs, now: TimestampMs) -> String {
    text::span(u64::try_from(now.0.saturating_sub(began.0)).unwrap_or(0))
}
