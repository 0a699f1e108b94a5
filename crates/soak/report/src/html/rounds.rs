//! Tables of a playbook with rounds: the pairs of feature and event, and each round.

use maud::{Html, html};
use walrus_playbook::verdict::Outcome;

use super::{badge, tables::table};
use crate::{report::Report, words::outcome};

pub(super) fn section(report: &Report) -> Html {
    let Some(verdict) = report.verdict.as_ref().filter(|verdict| !verdict.rounds.is_empty()) else {
        return html! {};
    };
    let events = verdict.pair_rows().next().unwrap_or_default();
    let head: Vec<&str> =
        ["Feature"].into_iter().chain(events.iter().map(|pair| &*pair.event)).collect();
    let pairs = html! {
        @for row in verdict.pair_rows() {
            tr {
                th scope="row" { (row[0].feature) }
                @for pair in row {
                    @if pair.is_missing() { td { (badge(Some(Outcome::NotProven), "not proven")) } }
                    @else if pair.excluded { td.soft { "never meet" } }
                    @else { td { (pair.reached) } }
                }
            }
        }
    };
    let rounds = html! {
        @for round in &verdict.rounds {
            tr {
                td.number { (round.number) }
                td { (badge(Some(round.outcome), outcome(Some(round.outcome)))) }
                td {
                    (round.what)
                    small { (round.folder) }
                    @if let Some(playbook) = &round.playbook {
                        details { summary { "The playbook that repeats it" } pre { code { (playbook) } } }
                    }
                }
            }
        }
    };
    html! {
        section {
            h2 { "Pairs of feature and event" }
            (table("Pairs of feature and event", &head, &pairs))
            p.soft { "Rounds in which the event took effect, and the feature was in use before and after it." }
            h2 { "Rounds" }
            (table("Rounds", &["Round", "", "Features and events"], &rounds))
        }
    }
}
