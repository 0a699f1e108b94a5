//! The report as a self-contained HTML page, without scripts, fonts or network requests.

use maud::{DOCTYPE, Html, html};
use walrus_admin_api::printable_lines;
use walrus_playbook::verdict::{Budget, Finding, Outcome};

use crate::{
    report::Report,
    words::{amount, outcome, place, short, span, whole},
};

mod rounds;
mod tables;
mod timeline;

const STYLE: &str = include_str!("page.css");
/// Keeps browsers from loading or running anything, in case a name or an error contains HTML.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; img-src data:";

pub(crate) fn page(report: &Report) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta http-equiv="Content-Security-Policy" content=(POLICY);
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (report.playbook) ": " (outcome(report.outcome)) }
                link rel="icon" href="data:,";
                style { (Html::from_already_escaped_const(STYLE)) }
            }
            body { (body(report)) }
        }
    };
    printable_lines(&page.into_string()).into_owned()
}

fn body(report: &Report) -> Html {
    html! {
        main {
            (verdict(report))
            @for warning in &report.warnings {
                p.warning { strong { "Note. " } (warning) }
            }
            (tiles(report))
            @if let Some(verdict) = report.verdict.as_ref().filter(|verdict| !verdict.findings.is_empty()) {
                section {
                    h2 { "Why" }
                    @for finding in &verdict.findings { (found(finding)) }
                }
            }
            (rounds::section(report))
            (timeline::section(report))
            (tables::invariants_and_budgets(report))
            (tables::workloads(report))
            (tables::faults(report))
            (tables::cluster(report))
            (tables::about(report))
        }
    }
}

/// Symbol and CSS class of a verdict.
const fn look(outcome: Option<Outcome>) -> (&'static str, &'static str) {
    match outcome {
        Some(Outcome::Pass) => ("✓", "pass"),
        Some(Outcome::Fail) => ("✕", "fail"),
        Some(Outcome::NotProven) => ("?", "open"),
        None => ("–", "none"),
    }
}

fn badge(of: Option<Outcome>, text: &str) -> Html {
    let (sign, class) = look(of);
    html! { span.badge.(class) { span aria-hidden="true" { (sign) " " } (text) } }
}

fn verdict(report: &Report) -> Html {
    let (_, class) = look(report.outcome);
    html! {
        header.verdict.(class) {
            p.kind {
                (badge(report.outcome, outcome(report.outcome)))
                span { "Playbook " strong { (report.playbook) } }
                @if let Some(began) = &report.began { span { (began) } }
            }
            h1 { (report.headline) }
            p { (report.summary) }
            @if let Some(about) = &report.about { p.soft { (about) } }
        }
    }
}

/// A number with its name and a comment.
fn tile(name: &str, value: &str, more: &str) -> Html {
    html! { div { dt { (name) } dd { strong { (value) } span { (more) } } } }
}

fn tiles(report: &Report) -> Html {
    let totals = &report.totals;
    let budgets = report.verdict.iter().flat_map(|verdict| &verdict.budgets);
    let budget = |name: &str| budgets.clone().find(|budget| budget.name == name);
    let allowed = |budget: Option<&Budget>| {
        let allowed = budget.and_then(|budget| Some(amount(budget.allowed?, budget.unit)));
        allowed.map(|allowed| format!("budget {allowed}")).unwrap_or_default()
    };
    let writers = report.workloads.iter().filter(|workload| !workload.reads);
    let rate = writers.map(|workload| workload.per_second).fold(0, u64::saturating_add);
    let p99 = budget("p99");
    let took = report.faults.iter().filter(|fault| fault.took_effect_ms.is_some()).count() as u64;
    html! {
        dl.tiles {
            (tile("Acknowledged", &short(totals.acked), &format!("records, {}/s", short(rate))))
            @if let Some(measured) = p99.and_then(|budget| Some(amount(budget.measured?, budget.unit))) {
                (tile("99th percentile", &measured, &allowed(p99)))
            }
            (tile("Longest pause", &span(totals.longest_pause.ms), &allowed(budget("longest-pause"))))
            (tile("Faults", &whole(took), &format!("of {} took effect", whole(report.faults.len() as u64))))
            @if let Some(ms) = totals.longest_recovery_ms {
                (tile("Slowest recovery", &span(ms), &allowed(budget("recovery"))))
            }
        }
    }
}

fn found(finding: &Finding) -> Html {
    let (_, class) = look(Some(finding.outcome));
    html! {
        article.finding.(class) {
            h3 { (badge(Some(finding.outcome), outcome(Some(finding.outcome)))) " " (finding.what) }
            @if !finding.examples.is_empty() {
                ul {
                    @for example in &finding.examples {
                        li { code { (place(example)) } " " (example.what) }
                    }
                }
            }
            @if !finding.next.is_empty() { p { strong { "Next: " } (finding.next) } }
        }
    }
}
