//! Writes a chart as SVG. Its labels are HTML, so that they do not stretch with it.

use maud::{Html, html};
use walrus_admin_api::printable;

use super::{Frame, cell::class};
use crate::{
    model::change::Level,
    place::Location,
    source::Moment,
    view::{Chart, Combine, Sampled, Tone},
    web::address::Address,
};

/// The size of the drawing, which is stretched to its panel. A long range has a column for each step.
const COLUMNS: usize = 120;
const HEIGHT: f32 = 100.0;

/// A column of a curve, with the heights of its lower and its upper edge.
type Edge = (usize, f32, f32);

pub(super) fn chart(frame: &Frame<'_>, title: &str, chart: &Chart<'_>) -> Html {
    let columns = chart.steps.map_or(COLUMNS, |steps| steps.count.into());
    let sampled = chart.sampled(columns);
    let middle = |column: usize| format!("{:.1}%", (column as f32 + 0.5) * 100.0 / columns as f32);
    let mut base = vec![0.0; columns];
    let mut curves = Vec::new();
    for (curve, values) in chart.curves.iter().zip(&sampled.values) {
        let mut edges = Vec::new();
        for (column, value) in values.iter().enumerate() {
            let Some(value) = value else { continue };
            let upper = base[column] + value / sampled.top * HEIGHT;
            edges.push((column, base[column], upper));
            if chart.combine == Combine::Sum {
                base[column] = upper;
            }
        }
        curves.push((class(curve.name.tone), paths(&edges)));
    }
    html! {
        .chart {
            .axis aria-hidden="true" {
                @for share in [1.0, 0.5] { span { (chart.unit.show(sampled.top * share)) } }
                span { "0" }
            }
            .plot {
                svg viewBox={ "0 0 " (columns) " " (HEIGHT) } preserveAspectRatio="none" role="img" aria-label={ "Chart: " (title) } {
                    path.grid d={ "M0 0H" (columns) "M0 " (HEIGHT / 2.0) "H" (columns) } {}
                    @for (class, (line, area)) in &curves {
                        g.(class) {
                            @if chart.combine == Combine::Sum { path.area d=(area) {} }
                            path.curve d=(line) {}
                        }
                    }
                }
                (link(frame, title, chart, &sampled))
                svg.marks aria-hidden="true" {
                    @if let Some(x) = chart.cursor_column(&sampled).map(middle) {
                        line.cursor x1=(x) x2=(x) y1="0" y2="100%" {}
                    }
                    @for mark in chart.marks.iter().rev() {
                        @if let Some(column) = sampled.column_of(mark.at).filter(|column| *column < columns) {
                            @let x = middle(column);
                            @let tone = if mark.level > Level::Info { Tone::Level(mark.level) } else { Tone::Dim };
                            g.(class(tone)) {
                                title { (chart.time_label(mark.at)) " " (printable(&mark.subject)) ": " (printable(mark.text)) }
                                line x1=(x) x2=(x) y1="0" y2="100%" {}
                                circle cx=(x) cy="100%" r="4" {}
                            }
                        }
                    }
                }
            }
            .times {
                span { (chart.time_label(sampled.from)) }
                span.legend {
                    @for curve in chart.curves.iter().filter(|curve| !curve.name.text.is_empty()) {
                        span.(class(curve.name.tone)) { (curve.name.text) }
                    }
                    @if chart.marks.iter().any(|mark| mark.at >= sampled.from) { span { "change" } }
                }
                span { (chart.time_label(chart.until)) }
            }
        }
    }
}

/// Covers the plot, and opens its highest point. For a click, the script puts in the time under the
/// pointer.
fn link(frame: &Frame<'_>, title: &str, chart: &Chart<'_>, sampled: &Sampled) -> Html {
    let place = Location::Moment(Moment { of: chart.of.clone(), at: chart.peak(sampled) });
    let address = Address { at: String::new(), ..frame.address.to(place) };
    html! {
        @if !frame.is_recording {
            a.moment href=(address) aria-label={ "Open the highest point of: " (title) }
                data-from=(sampled.from.0) data-step=(sampled.step_ms)
                data-columns=(chart.steps.map_or(COLUMNS, |steps| steps.count.into())) {}
        }
    }
}

/// The upper edge as a line, and the area between both edges. Missing columns are gaps in both.
fn paths(edges: &[Edge]) -> (String, String) {
    let mut line = String::new();
    let mut area = String::new();
    for run in edges.chunk_by(|one, next| one.0 + 1 == next.0) {
        let upper = points(run, |edge| edge.2);
        let mut lower = points(run, |edge| edge.1);
        lower.reverse();
        line += &format!("M{}", upper.join("L"));
        area += &format!("M{}L{}Z", upper.join("L"), lower.join("L"));
    }
    (line, area)
}

/// The last column is drawn to its end, so that a single one has a width.
fn points(run: &[Edge], height: fn(&Edge) -> f32) -> Vec<String> {
    let end = run.last().map(|edge| (edge.0 + 1, height(edge)));
    let all = run.iter().map(|edge| (edge.0, height(edge))).chain(end);
    all.map(|(x, height)| format!("{x} {:.1}", HEIGHT - height)).collect()
}
