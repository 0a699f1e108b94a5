//! The report as text: the verdict, why, figures, faults, and the command that repeats the run.

use walrus_admin_api::{printable, printable_lines};
use walrus_playbook::verdict::{Finding, Outcome, Pair, RunVerdict};

use crate::{
    faults::{Fault, Kind},
    report::Report,
    words::{amount, clock, count, latency, micros, outcome, place, plain, short, span, whole},
};

/// Columns of a standard terminal.
const WIDTH: usize = 80;
/// Width of the labels.
const MARGIN: usize = 16;
/// Longer lists of faults are summed up by kind.
const MOST_FAULTS: usize = 12;
/// Faults that are listed in addition to such a summary.
const MOST_NAMED: usize = 5;
/// Examples of each finding.
const MOST_EXAMPLES: usize = 3;

/// Text with a column of labels.
struct Page {
    text: String,
}

impl Page {
    fn heading(&mut self, text: &str) {
        self.text += &format!("\n{text}\n");
    }

    /// Adds wrapped text beside its label, or below it if the label is too long.
    fn row(&mut self, label: &str, text: &str) {
        let mut line = format!("  {label}");
        if label.chars().count() + 3 > MARGIN {
            self.text += &format!("{line}\n");
            line.clear();
        }
        self.wrap(format!("{line:<MARGIN$}"), MARGIN, text);
    }

    /// Adds wrapped text. `line` is the beginning of its first line.
    fn wrap(&mut self, mut line: String, margin: usize, text: &str) {
        let mut is_begun = false;
        // Numbers and their units are separated by a non-breaking space.
        let words =
            text.split(|character: char| character.is_whitespace() && character != '\u{a0}');
        for word in words.filter(|word| !word.is_empty()) {
            if is_begun && line.chars().count() + 1 + word.chars().count() > WIDTH {
                self.text += &format!("{line}\n");
                line = " ".repeat(margin);
            } else if is_begun {
                line.push(' ');
            }
            line += word;
            is_begun = true;
        }
        self.text += &format!("{}\n", line.trim_end());
    }
}

pub(crate) fn page(report: &Report) -> String {
    let verdict = outcome(report.outcome).to_uppercase();
    let mut page = Page { text: format!("{verdict}  {}\n", report.playbook) };
    page.wrap(String::new(), 0, &format!("{}.", report.headline));
    page.wrap(String::new(), 0, &report.summary);
    for warning in &report.warnings {
        page.wrap("Note: ".to_owned(), 6, warning);
    }
    if let Some(verdict) = &report.verdict {
        if !verdict.findings.is_empty() {
            page.heading("Why");
        }
        for finding in &verdict.findings {
            found(&mut page, finding);
        }
        page.heading("Invariants");
        for invariant in
            verdict.invariants.iter().filter(|invariant| invariant.wanted || invariant.broken > 0)
        {
            let times = count(invariant.exercised, "time");
            page.row(held(invariant.outcome), &format!("{} ({times})", invariant.what));
        }
        pairs(&mut page, verdict);
        rounds(&mut page, verdict);
    }
    figures(&mut page, report);
    faults(&mut page, report);
    about(&mut page, report);
    plain(&printable_lines(&page.text))
}

const fn held(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Pass => "held",
        Outcome::NotProven => "not proven",
        Outcome::Fail => "VIOLATED",
    }
}

fn found(page: &mut Page, finding: &Finding) {
    page.row(outcome(Some(finding.outcome)), &finding.what);
    for example in finding.examples.iter().take(MOST_EXAMPLES) {
        page.row("", &format!("- {}: {}", place(example), example.what));
    }
    if !finding.next.is_empty() {
        page.row("", &format!("next: {}", finding.next));
    }
}

/// The table of features and events. Its columns have numbers, so that it fits a terminal.
fn pairs(page: &mut Page, verdict: &RunVerdict) {
    let Some(events) = verdict.pair_rows().next() else { return };
    let has_excluded = verdict.pairs.iter().any(|pair| pair.excluded);
    let excluded = if has_excluded { ", x never meets" } else { "" };
    page.heading(&format!("Pairs: rounds that reached them; - is not proven{excluded}"));
    let width = verdict.pairs.iter().map(|pair| pair.feature.chars().count()).max().unwrap_or(0);
    let mut line = |label: &str, cells: Vec<String>| {
        let cells: String = cells.iter().map(|cell| format!("{cell:>5}")).collect();
        page.text += &format!("  {label:<width$}{cells}\n");
    };
    line("", (1..=events.len()).map(|number| format!("({number})")).collect());
    for row in verdict.pair_rows() {
        let cell = |pair: &Pair| match pair.reached {
            0 if pair.excluded => "x".to_owned(),
            0 => "-".to_owned(),
            rounds => rounds.to_string(),
        };
        line(&row[0].feature, row.iter().map(cell).collect());
    }
    let names = (1..).zip(events).map(|(number, pair)| format!("({number})\u{a0}{}", pair.event));
    page.wrap("  ".to_owned(), 2, &names.collect::<Vec<_>>().join(", "));
}

/// The rounds that have not passed, and the playbook of the first one that has failed.
fn rounds(page: &mut Page, verdict: &RunVerdict) {
    if verdict.rounds.is_empty() {
        return;
    }
    let others = verdict.rounds.iter().filter(|round| round.outcome != Outcome::Pass);
    let all = verdict.rounds.len();
    let passed = verdict.rounds.len() - others.clone().count();
    page.heading(&format!("Rounds: {passed} of {all} passed"));
    for round in others.clone() {
        let label = format!("{} {}", round.number, outcome(Some(round.outcome)));
        page.row(&label, &format!("{}: {}", round.codes.join(", "), round.what));
        page.text += &format!("{:MARGIN$}{}/playbook.yaml\n", "", round.folder);
    }
    let repeatable = others.into_iter().find_map(|round| Some((round, round.playbook.as_ref()?)));
    if let Some((round, text)) = repeatable {
        page.heading(&format!("The playbook that repeats round {}", round.number));
        page.text.extend(text.lines().map(|line| format!("  {line}\n")));
    }
}

fn figures(page: &mut Page, report: &Report) {
    page.heading("Figures");
    for budget in report.verdict.iter().flat_map(|verdict| &verdict.budgets) {
        let measured = budget
            .measured
            .map_or_else(|| "not measured".to_owned(), |measured| amount(measured, budget.unit));
        let allowed = budget.allowed.map_or_else(String::new, |allowed| {
            format!("; budget {}, {}", amount(allowed, budget.unit), held(budget.outcome))
        });
        page.row(&budget.name, &format!("{measured}{allowed}"));
    }
    for workload in &report.workloads {
        let verb = if workload.reads { "read" } else { "acknowledged" };
        let mut text = format!(
            "{} records {verb}, {}/s; median {}, p99 {}, longest {}",
            whole(workload.records()),
            short(workload.per_second),
            latency(workload.p50_us),
            latency(workload.p99_us),
            micros(workload.max_us),
        );
        if workload.longest_pause.ms > 0 {
            let pause = workload.longest_pause;
            text += &format!("; longest pause {} at {}", span(pause.ms), clock(pause.at_ms));
        }
        page.row(&workload.name, &text);
    }
}

fn faults(page: &mut Page, report: &Report) {
    let faults = &report.faults;
    if faults.is_empty() {
        return;
    }
    page.heading(&format!("Faults: {}", whole(faults.len() as u64 + report.faults_left_out)));
    let row = |page: &mut Page, fault: &Fault| {
        let text = format!("{}: {}; {}", fault.what, fault.seen(), fault.recovery());
        page.row(&clock(fault.began_ms), &text);
    };
    if faults.len() <= MOST_FAULTS {
        for fault in faults {
            row(page, fault);
        }
        return;
    }
    for kind in &report.kinds {
        page.row(&whole(kind.faults), &sum(kind));
    }
    let is_idle = |fault: &&Fault| fault.failed.is_some() || fault.took_effect_ms.is_none();
    let idle = faults.iter().filter(is_idle).count();
    if idle > 0 {
        page.heading(&format!("Faults without effect: {}", whole(idle as u64)));
        for fault in faults.iter().filter(is_idle).take(MOST_NAMED) {
            row(page, fault);
        }
    }
    page.heading("Slowest recoveries");
    let mut slowest: Vec<&Fault> = faults.iter().collect();
    slowest.sort_by_key(|fault| std::cmp::Reverse(fault.healthy_after_ms));
    for fault in slowest.into_iter().take(MOST_NAMED) {
        row(page, fault);
    }
}

fn sum(kind: &Kind) -> String {
    let mut text = format!("{}: {} took effect", kind.kind, whole(kind.took_effect));
    if kind.failed > 0 {
        text += &format!(", {} failed", whole(kind.failed));
    }
    if let (Some(median), Some(longest)) =
        (kind.median_healthy_after_ms, kind.longest_healthy_after_ms)
    {
        text += &format!("; healthy after {} (median), {} at most", span(median), span(longest));
    }
    text
}

fn about(page: &mut Page, report: &Report) {
    page.heading("Run");
    if let (Some(run), Some(began)) = (report.run, &report.began) {
        page.row("number", &format!("{run}, began {began}, took {}", span(report.lasted_ms)));
    }
    for note in report.notes.iter().filter(|note| note.text.starts_with("skipped: ")) {
        page.row("skipped", &note.text["skipped: ".len()..]);
    }
    if let (Some(seed), Some(version)) = (report.seed, &report.version) {
        page.row("seed", &seed.to_string());
        page.row("versions", &format!("walrusctl {version}; {}", report.versions()));
    }
    if let Some(again) = &report.again {
        page.heading("Run it again");
        page.text += &format!("  {}\n", printable(again));
    }
}
