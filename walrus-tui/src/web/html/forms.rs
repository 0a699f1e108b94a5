//! Writes the pages that ask something: commands, the editor, plans, and their results.

use maud::{Html, html};
use uuid::Uuid;
use walrus_admin_api::{ApiError, LastResort, plan::Danger, printable, printable_lines};

use super::{document, fields};
use crate::{
    app::{dialog::Origin, finder::Match, usage::Verb},
    draft::Draft,
    source::change::{CONTINUES, Outcome, Proposal},
    web::{address::Address, http::url},
};

/// The page that plans a command. One that ends in a blank or in `=` is only a beginning, and the
/// page asks for the rest.
pub(in crate::web) fn plan_url(command: &str, back: &Address) -> String {
    let begin = if command.ends_with([' ', '=']) { "1" } else { "" };
    url("/plan", &[("command", command), ("begin", begin), ("back", &back.to_string())])
}

/// A page for somebody who is not let in, or is lost.
pub(in crate::web) fn notice(title: &str, sentence: &str) -> Html {
    let body = html! {
        main.alone { .panel { h1 { (title) } p { (sentence) } p { a href="/" { "Go to the overview" } } } }
    };
    document(title, &body)
}

/// Each match with its URL.
pub(in crate::web) fn matches(typed: &str, found: &[(String, Match)]) -> Html {
    html! {
        .heading { h1 { "Matches for " (printable(typed)) } }
        .panel {
            ul #matches .matches {
                @for (url, found) in found {
                    li { a href=(url) { span.kind { (found.kind) } strong { (printable(&found.name)) } span.dim { (printable(&found.about)) } } }
                }
                @if found.is_empty() {
                    li.empty {
                        @match Verb::of(typed) {
                            Some(verb) => { "Press Enter to continue. It takes " (verb.rest()) },
                            None => "No screen, object or action matches.",
                        }
                    }
                }
            }
        }
    }
}

fn buttons(submit: Option<(&str, &str)>, back: &Address) -> Html {
    html! {
        input type="hidden" name="back" value=(back);
        .buttons {
            @if let Some((name, class)) = submit { button class=(class) { (name) } }
            a.button href=(back) { @if submit.is_some() { "Cancel" } @else { "Back" } }
        }
    }
}

/// Asks for the rest of a command. Unless it `is_beginning`, the user has sent it as it is.
pub(in crate::web) fn command(typed: &str, is_beginning: bool, back: &Address) -> Html {
    let verb = Verb::of(typed);
    let title = match verb {
        Some(Verb::View(view)) => view.what,
        Some(Verb::Action(found, _)) => found.action.title,
        None => "a command",
    };
    html! {
        form.panel.form action="/plan" {
            h1.sentence { (title) }
            @if !is_beginning { p.error role="alert" { "This is not a complete command, or its object does not exist." } }
            label { "Command" input.code name="command" value=(typed) required autofocus spellcheck="false" autocomplete="off" autocapitalize="none"; }
            @if let Some(verb) = verb { p.dim { "It takes " code { (verb.rest()) } } }
            (buttons(Some(("Continue", "primary")), back))
        }
    }
}

fn draft_fields(draft: &Draft) -> Html {
    html! {
        input type="hidden" name="of" value=(draft.of);
        input type="hidden" name="original" value=(draft.original);
    }
}

pub(in crate::web) fn editor(draft: &Draft, mistakes: &[String], back: &Address) -> Html {
    html! {
        form.panel.form method="post" action="/edit" {
            h1 { "Edit " (printable(&draft.of.to_string())) }
            @if !mistakes.is_empty() {
                ul.error role="alert" { @for mistake in mistakes { li { (printable(mistake)) } } }
            }
            (draft_fields(draft))
            // A browser drops the first line end of a text area.
            label { "YAML" textarea name="text" rows="18" spellcheck="false" autocapitalize="none" autofocus { "\n" (draft.text) } }
            (buttons(Some(("Show the plan", "primary")), back))
        }
    }
}

/// A plan that waits for its confirmation.
pub(in crate::web) struct PendingPlan<'a> {
    pub(in crate::web) proposal: &'a Proposal,
    /// `None` if it cannot be carried out.
    pub(in crate::web) id: Option<Uuid>,
    /// Whether the user has to type the name of its subject.
    pub(in crate::web) is_typed: bool,
    /// Why the last confirmation did not count.
    pub(in crate::web) mistake: Option<&'a str>,
    pub(in crate::web) origin: &'a Origin,
    /// The name of the cluster.
    pub(in crate::web) cluster: Option<&'a str>,
}

pub(in crate::web) fn plan(plan: &PendingPlan<'_>, back: &Address) -> Html {
    let Proposal { verb, subject, notes, preview, details, command, .. } = plan.proposal;
    let class = if preview.danger == Danger::Severe { "danger" } else { "primary" };
    html! {
        .panel.form {
            h1 { "Plan: " (verb) " " (printable(subject)) }
            @if let Some(cluster) = plan.cluster { p.dim { "In the cluster " strong { (printable(cluster)) } } }
            @for note in notes.lines() { p.dim { (printable(note)) } }
            ol { @for line in preview.changes.iter().chain(&preview.effects) { li { (printable(line)) } } }
            @for warning in &preview.warnings { p.warn { "Warning: " (printable(warning)) } }
            @for unknown in &preview.unknowns { p.warn { "Not known: " (printable(unknown)) } }
            @for refusal in &preview.refusals { (error(refusal)) }
            @if !details.is_empty() { pre.details tabindex="0" { (printable_lines(details)) } }
            @if let Some(numbers) = plan.proposal.impact_in_words() { p.dim { (numbers) } }
            @if !command.is_empty() { pre.command tabindex="0" { (printable_lines(command)) } }
            form method="post" action="/run" {
                @if let Some(id) = plan.id {
                    input type="hidden" name="plan" value=(id);
                    @if let Some(mistake) = plan.mistake { p.error role="alert" { (mistake) } }
                    @if plan.is_typed {
                        label { span { "Type " strong { (printable(subject)) } " to confirm" } input name="confirm" required autocomplete="off" autocapitalize="none"; }
                    }
                } @else if preview.refusals.is_empty() {
                    p { "There is nothing to do." }
                }
                (buttons(plan.id.map(|_| ("Carry out", class)), back))
            }
            @if let Origin::Form(form) = plan.origin {
                form method="post" action="/form" {
                    (fields::hidden(form))
                    input type="hidden" name="back" value=(back);
                    button name="again" value="1" { "Change the values" }
                }
            }
            @if let Origin::Yaml(draft) = plan.origin {
                form method="post" action="/edit" {
                    (draft_fields(draft))
                    input type="hidden" name="text" value=(draft.text);
                    input type="hidden" name="back" value=(back);
                    button name="again" value="1" { "Edit the text again" }
                }
            }
        }
    }
}

fn error(why: &ApiError) -> Html {
    html! {
        p.error role="alert" { (printable(&why.message)) }
        @if let Some(hint) = &why.hint { p { span.dim { "next: " } (printable(hint)) } }
        @for last_resort in &why.last_resorts {
            p { span.warn { (LastResort::LABEL) } " " (printable(&last_resort.after_label())) }
        }
    }
}

pub(in crate::web) fn refused(why: &ApiError, back: &Address) -> Html {
    // Without a response from the cluster the change may have been made.
    let title =
        if why.code.status() >= 500 { "The cluster has not confirmed this" } else { "Rejected" };
    html! { .panel.form data-level="error" { h1 { (title) } (error(why)) (buttons(None, back)) } }
}

pub(in crate::web) fn done(outcome: &Outcome, back: &Address, journal: Option<&Address>) -> Html {
    let text = outcome.text.trim_end().trim_start_matches("done: ");
    html! {
        .panel.form data-level="info" {
            @if outcome.continues {
                h1 { "Started" }
                p { (CONTINUES) }
            } @else if text.contains('\n') || text.is_empty() {
                h1 { "Done" }
                pre.details tabindex="0" { (printable_lines(text)) }
            } @else {
                h1 { "Done: " (printable(text)) }
            }
            @if let Some(journal) = journal {
                p { "The " a href=(journal) { "journal" } " lists changes, and can undo those of a value." }
            }
            (buttons(None, back))
        }
    }
}

pub(in crate::web) fn bundle(back: &Address) -> Html {
    html! {
        form.panel.form method="post" action="/bundle" {
            h1 { "Download a bundle" }
            p {
                "It has the health of the cluster, the journal, and the settings, log, metrics and last day of each node. "
                "It has no records, but it names users and hosts. A large cluster takes some minutes. "
                "Its file missing.txt lists what a node has not delivered."
            }
            (buttons(Some(("Download", "primary")), back))
        }
    }
}
