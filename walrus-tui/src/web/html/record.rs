//! Writes one record: its key, headers and schema, and its value as a tree that folds.

use maud::{Html, html};

use super::Frame;
use crate::{
    format::{
        payload::{Format, LINES_MAX},
        record,
        tree::{Kind, Node},
    },
    place::{Link, Location, Subject},
    source::latest::{Item, Payload},
    web::address::Address,
};

/// The browser wraps the lines of a record. A longer one is broken here, which limits the page.
const LINE_MAX: usize = 1 << 20;
/// An object or an array inside the value is folded at first if it has more members.
const UNFOLDED_MEMBERS_MAX: usize = 20;

pub(super) fn record(frame: &Frame<'_>, item: &Item, format: Format) -> Html {
    let name = format!("{}/{}", item.partition, item.offset);
    let shown = frame.address.selecting(Some(name.clone()));
    html! {
        .text {
            @for fact in record::facts(item, format, LINE_MAX, LINES_MAX) {
                .line.fact { span.label { (fact.label) } code.dim[fact.is_note] { (fact.text) } }
            }
        }
        .record-bar {
            nav.choices aria-label="Format" {
                @for other in [Format::Json, Format::Text, Format::Hex] {
                    a href=(Address { format: other, ..shown.clone() }) aria-current=[(other == format).then_some("true")] { (other.name()) }
                }
            }
            @if let Some(link) = item.value.as_ref().and_then(schema_link) {
                a href=(Address::of(link)) { "Show its schema" }
            }
        }
        @if let Some(root) = record::tree(item, format) {
            // The updates of the page leave it alone, so that it stays folded as the user wants it.
            .record.tree id={ "record-" (name) } data-keep tabindex="0" role="group" aria-label="Value" { (node(&root)) }
            @if let Some(note) = record::truncation(item) { p.note.dim { (note.text) } }
        } @else {
            pre.record tabindex="0" {
                @for line in record::value_text(item, format, LINE_MAX, LINES_MAX) { span.dim[line.is_note] { (line.text) } "\n" }
            }
        }
    }
}

fn schema_link(payload: &Payload) -> Option<Link> {
    let label = payload.label.as_ref()?;
    let place = Location::Versions(Subject::named(label.subject.clone()?));
    Some(Link { row: label.version.map(|version| version.to_string()), ..place.into() })
}

fn node(node: &Node<'_>) -> Html {
    let name = html! { @if let Some(name) = node.name() { span.name { (name) } ": " } };
    if !node.can_fold() {
        return html! { div { (name) span class=(class(node.kind)) { (node.text()) } } };
    }
    let [opening, closing] = node.brackets();
    let is_open = node.id == 0 || node.children.len() <= UNFOLDED_MEMBERS_MAX;
    html! {
        details open[is_open] {
            summary { (name) (opening) span.folded { " " span.dim { (node.summary()) } " " (closing) } }
            .members {
                @for child in &node.children { (self::node(child)) }
                @if node.is_cut { .dim { "and more" } }
            }
            div { (closing) }
        }
    }
}

const fn class(kind: Kind) -> &'static str {
    match kind {
        Kind::String => "json-string",
        Kind::Number => "json-number",
        Kind::Literal => "json-literal",
        Kind::Object | Kind::Array | Kind::Text => "plain",
    }
}
