//! Tables: invariants and budgets, workloads, faults, events in the cluster, and facts about the
//! run.

use maud::{Html, html};
use walrus_playbook::verdict::{Budget, Outcome};

use super::badge;
use crate::{
    faults::{Fault, Kind},
    report::Report,
    words::{amount, bytes, clock, latency, micros, short, span, whole},
};

/// With more faults than this there is also a summary by kind.
const MANY: usize = 12;

/// A table with its own scroll bars if it is too wide or too long.
pub(super) fn table(name: &str, head: &[&str], rows: &Html) -> Html {
    html! {
        div.scroll role="region" aria-label=(name) tabindex="0" {
            table {
                thead { tr { @for title in head { th scope="col" { (title) } } } }
                tbody { (rows) }
            }
        }
    }
}

/// Invariants and budgets.
pub(super) fn invariants_and_budgets(report: &Report) -> Html {
    let Some(verdict) = &report.verdict else { return html! {} };
    let invariants =
        verdict.invariants.iter().filter(|invariant| invariant.wanted || invariant.broken > 0);
    let rows = html! {
        @for invariant in invariants {
            tr {
                td { (held(invariant.outcome)) }
                td { (invariant.what) }
                td.number { (whole(invariant.exercised)) }
                td.number { (whole(invariant.broken)) }
            }
        }
    };
    let budgets = html! {
        @for budget in &verdict.budgets {
            tr {
                td { @if budget.allowed.is_some() { (held(budget.outcome)) } @else { "measured" } }
                td { (budget.name.replace('-', " ")) }
                td.number { (value(budget, budget.measured)) }
                td.number { (value(budget, budget.allowed)) }
            }
        }
    };
    html! {
        section {
            h2 { "Invariants and budgets" }
            (table("Invariants", &["", "Invariant", "Checked", "Violated"], &rows))
            (table("Budgets", &["", "Budget", "Measured", "Allowed"], &budgets))
        }
    }
}

fn held(outcome: Outcome) -> Html {
    let text = match outcome {
        Outcome::Pass => "held",
        Outcome::NotProven => "not proven",
        Outcome::Fail => "violated",
    };
    badge(Some(outcome), text)
}

fn value(budget: &Budget, value: Option<u64>) -> String {
    value.map_or_else(|| "–".to_owned(), |value| amount(value, budget.unit))
}

pub(super) fn workloads(report: &Report) -> Html {
    let rows = html! {
        @for workload in &report.workloads {
            tr {
                th scope="row" { (workload.name) }
                td.number { (whole(workload.records())) }
                td.number { (short(workload.per_second)) }
                td.number { (whole(workload.refused)) }
                td.number { (whole(workload.unknown)) }
                td.number { (latency(workload.p50_us)) }
                td.number { (latency(workload.p99_us)) }
                td.number { (micros(workload.max_us)) }
                td.number { (span(workload.longest_pause.ms)) }
            }
        }
    };
    let head = [
        "Workload",
        "Records",
        "Per second",
        "Rejected",
        "Unknown",
        "Median",
        "p99",
        "Longest",
        "Pause",
    ];
    html! {
        @if !report.workloads.is_empty() {
            section {
                h2 { "Workloads" }
                (table("Workloads", &head, &rows))
                p.soft {
                    "Records: acknowledged records, or for consumers the records read. "
                    "Unknown: records that may be in the log, after a timeout or a lost connection."
                }
            }
        }
    }
}

/// All faults, and with many faults a summary by kind.
pub(super) fn faults(report: &Report) -> Html {
    let rows = html! { @for fault in &report.faults { (fault_row(fault)) } };
    let kinds = html! { @for kind in &report.kinds { (kind_row(kind)) } };
    html! {
        @if !report.faults.is_empty() {
            section {
                h2 { "Faults" }
                @if report.faults.len() > MANY {
                    (table("Faults by kind", &["Kind", "Faults", "Took effect", "Healthy after (median)", "Longest"], &kinds))
                }
                (table("Faults", &["At", "Fault and observed effect", "Lasted", "Healthy after"], &rows))
                @if report.faults_left_out > 0 {
                    p.soft { (whole(report.faults_left_out)) " more are in the run log." }
                }
            }
        }
    }
}

fn kind_row(kind: &Kind) -> Html {
    let after = |ms: Option<u64>| ms.map_or_else(|| "–".to_owned(), span);
    html! {
        tr {
            th scope="row" { (kind.kind) }
            td.number { (whole(kind.faults)) }
            td.number { (whole(kind.took_effect)) }
            td.number { (after(kind.median_healthy_after_ms)) }
            td.number { (after(kind.longest_healthy_after_ms)) }
        }
    }
}

fn fault_row(fault: &Fault) -> Html {
    let is_idle = fault.failed.is_some() || fault.took_effect_ms.is_none();
    let lasted = fault.ended_ms.map(|end| span(end.saturating_sub(fault.began_ms)));
    html! {
        tr id={ "fault-" (fault.id) } {
            td.number { (clock(fault.began_ms)) }
            td {
                (fault.what)
                @if is_idle { span.idle { "! " (fault.seen()) } } @else { small { (fault.seen()) } }
            }
            td.number { (lasted.unwrap_or_else(|| "–".to_owned())) }
            td.number {
                @match fault.healthy_after_ms { Some(ms) => { (span(ms)) } None => { "–" } }
            }
        }
    }
}

/// Events in the cluster, and notes of the runner.
pub(super) fn cluster(report: &Report) -> Html {
    let value =
        |name: &str, count| if name.contains("bytes") { bytes(count) } else { whole(count) };
    let rows = html! {
        @for (name, count) in &report.counts {
            tr { th scope="row" { (name.replace(['-', '_'], " ")) } td.number { (value(name, *count)) } }
        }
    };
    html! {
        @if !report.counts.is_empty() {
            section {
                h2 { "Events in the cluster" }
                (table("Events in the cluster", &["Event", "Count"], &rows))
            }
        }
        @if !report.notes.is_empty() {
            section {
                h2 { "Notes" }
                ul { @for note in &report.notes { li { code { (clock(note.at_ms)) } " " (note.text) } } }
                @if report.notes_left_out > 0 {
                    p.soft { (whole(report.notes_left_out)) " more are in the run log." }
                }
            }
        }
    }
}

/// Facts about the run, and the command that repeats it.
pub(super) fn about(report: &Report) -> Html {
    let fact = |name: &str, value: Option<String>| {
        html! { @if let Some(value) = value { dt { (name) } dd { (value) } } }
    };
    let configuration = report.configuration.as_ref().map(serde_json::to_string_pretty);
    html! {
        section {
            h2 { "This run" }
            @if let Some(again) = &report.again {
                p { "This command repeats the run with the same random choices:" }
                pre.again { code { (again) } }
            }
            dl.facts {
                (fact("Run", report.run.map(|run| run.to_string())))
                (fact("Began", report.began.clone()))
                (fact("Took", Some(span(report.lasted_ms))))
                (fact("Seed", report.seed.map(|seed| seed.to_string())))
                (fact("walrusctl", report.version.clone()))
                (fact("Nodes", Some(report.versions()).filter(|nodes| !nodes.is_empty())))
            }
            @if let Some(Ok(configuration)) = configuration {
                details {
                    summary { "The playbook with all defaults" }
                    pre { code { (configuration) } }
                }
            }
        }
    }
}
