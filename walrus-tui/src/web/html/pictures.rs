//! Writes the flow of data, the lanes of segments or terms, and the map of partitions.

use maud::{Html, html};
use walrus_admin_api::printable;

use super::{
    Frame,
    cell::{cell, class},
};
use crate::{
    format::text,
    model::PartitionName,
    place::Location,
    view::{Field, FieldState, Holding, Lanes, Span, Stream},
};

/// The width of the lanes is divided into this number of parts, of which a span has at least some.
const PARTS: usize = 1_000;
const SPAN_PARTS_MIN: usize = 22;
/// The parts that a character of a label takes at most.
const CHARACTER_PARTS: usize = 9;
/// In pixels. The row of the labels, each lane and the row of the times have this height.
const ROW: usize = 28;

pub(super) fn flow(frame: &Frame<'_>, streams: &[Stream]) -> Html {
    html! {
        ol.flow {
            @for stream in streams {
                li data-weight=(stream.weight) {
                    ul.producers aria-label="Producers" {
                        @for producer in &stream.producers { li { (cell(frame, producer)) } }
                        @if stream.producers.is_empty() { li.none { "no writer" } }
                    }
                    .edge.inflow.(class(stream.inflow.tone)) { (cell(frame, &stream.inflow)) }
                    .topic.(class(stream.topic.tone)) {
                        (cell(frame, &stream.topic))
                        small { "out " (cell(frame, &stream.outflow)) }
                    }
                    ul.readers aria-label="Groups" {
                        @for reader in &stream.readers {
                            li { .edge.(class(reader.lag.tone)) { (cell(frame, &reader.lag)) } (cell(frame, &reader.name)) }
                        }
                        @if stream.readers.is_empty() { li.none { span {} "no reader" } }
                    }
                }
            }
        }
    }
}

pub(super) fn lanes(frame: &Frame<'_>, lanes: &Lanes) -> Html {
    let mut spans = Vec::new();
    let mut x = 0;
    // A time is left out if it would touch the one before it.
    let mut free_from = 0;
    for (span, width) in lanes.widths(PARTS, SPAN_PARTS_MIN) {
        let clock_end = x + "00:00:00 ".len() * CHARACTER_PARTS;
        let has_time = span.began.is_some() && x >= free_from && clock_end <= PARTS;
        if has_time {
            free_from = clock_end;
        }
        spans.push(self::span(lanes, span, x, width, has_time));
        x += width;
    }
    html! {
        .scroll tabindex="0" role="group" aria-label="Each node over time" {
            .lanes {
                .names { @for name in &lanes.names { div { (cell(frame, name)) } } }
                svg height=((lanes.names.len() + 2) * ROW) role="img" aria-label="What each node leads and holds, from the oldest to the newest" {
                    @for span in &spans { (span) }
                }
            }
        }
        @if lanes.spans.iter().any(|span| span.holdings.contains(&Holding::Copy)) {
            p.note.dim { "A thick bar is led by that node, a thin one is a copy, and a pale one is still open." }
        }
    }
}

fn span(lanes: &Lanes, span: &Span, x: usize, width: usize, has_time: bool) -> Html {
    let percent = |parts: usize| format!("{:.1}%", parts as f32 * 100.0 / PARTS as f32);
    let label = format!("{} {}", span.label.text, printable(&span.reason));
    let has_room = label.len() * CHARACTER_PARTS < width;
    let bottom = (lanes.names.len() + 1) * ROW;
    html! {
        g.open[span.is_open] {
            title { (label) }
            @if span.is_chosen { rect.selection x=(percent(x)) width=(percent(width - 3)) height=(bottom) rx="4" {} }
            text.(class(span.label.tone)) x=(percent(x + 2)) y=(ROW - 9) { (if has_room { &label } else { &span.label.text }) }
            @for (lane, (holding, name)) in span.holdings.iter().zip(&lanes.names).enumerate() {
                @let height = match holding { Holding::Nothing => 0, Holding::Copy => 5, Holding::Leader => 20 };
                @if height > 0 {
                    rect.(class(name.tone)) x=(percent(x)) y=((lane + 1) * ROW + (ROW - height) / 2)
                        width=(percent(width - 3)) height=(height) rx="2.5" {}
                }
            }
            @if let Some(began) = span.began.filter(|_| has_time) {
                text.dim x=(percent(x)) y=(bottom + ROW - 10) { (text::clock(began)) }
            }
        }
    }
}

/// The list below the map has the same links, for the keyboard and for screen readers.
pub(super) fn map(frame: &Frame<'_>, fields: &[Field<'_>]) -> Html {
    html! {
        .map aria-hidden="true" {
            @for field in fields {
                @let name = PartitionName { topic: field.topic.to_owned(), partition: field.partition };
                a.(class(field.tone)).changed[field.state == FieldState::Changed].leaderless[field.state == FieldState::Leaderless]
                    tabindex="-1" title=(printable(&name.to_string())) href=(frame.address.to(Location::Partition(name))) {}
            }
        }
    }
}
