//! Writes the panels of a page.

use maud::{Html, html};
use walrus_admin_api::{LastResort, printable};

use super::{Frame, cell::cell, chart, pictures, record::record, table, topic};
use crate::{
    format::text,
    view::{Block, Cell, Content, Line, Page, Panel, Shape},
};

pub(super) fn page(frame: &Frame<'_>, page: &Page<'_>) -> Html {
    html! {
        @for block in page {
            @match block {
                Block::Panel(one) => (panel(frame, one)),
                Block::Beside { main, side } => .beside {
                    .stack { @for one in main { (panel(frame, one)) } }
                    .stack { @for one in side { (panel(frame, one)) } }
                },
            }
        }
    }
}

fn panel(frame: &Frame<'_>, panel: &Panel<'_>) -> Html {
    html! {
        .panel data-level=[panel.level.map(|level| level.name())] {
            h2 {
                (printable(&panel.title))
                @if let Some(ms) = panel.old_ms { span.old.warn { (text::span(ms)) " old" } }
            }
            @match &panel.content {
                Content::Table(rows) => (table::table(frame, &panel.title, rows)),
                Content::Text(text) => .text { @for one in &text.lines { (line(frame, one)) } },
                Content::Chart(figures) => (chart::chart(frame, &panel.title, figures)),
                Content::Flow(streams, _) => (pictures::flow(frame, streams)),
                Content::Lanes(lanes) => (pictures::lanes(frame, lanes)),
                Content::Map(fields) => (pictures::map(frame, fields)),
                Content::Record(item, format, _) => (record(frame, item, *format)),
            }
            @for note in &panel.notes { p.note.warn { (printable(note)) } }
            @if matches!(&panel.content, Content::Table(rows) if rows.window.is_some()) { (topic::below_records(frame)) }
        }
    }
}

fn line(frame: &Frame<'_>, line: &Line) -> Html {
    html! {
        .line.nested[line.is_nested].fact[!line.label.is_empty()].code[line.cell.shape == Shape::Code] {
            @if !line.label.is_empty() { span.label { (line.label) } }
            div {
                (cell(frame, &line.cell))
                @for (label, part) in line.parts() {
                    .next { span.label { (label) " " } (cell(frame, &Cell::from(part))) }
                }
                @for last_resort in &line.last_resorts {
                    .next { span.warn { (LastResort::LABEL) } " " (printable(&last_resort.after_label())) }
                }
            }
        }
    }
}
