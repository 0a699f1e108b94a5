//! The charts of nodes, topics, groups and clients. Those of ten minutes are made here, and
//! `long_charts.rs` makes the others.

use std::borrow::Cow;

use walrus_admin_api::finding::{Object, ObjectKind};
use walrus_types::{NodeId, TimestampMs};

use super::{long_charts, objects};
use crate::{
    app::{App, charts::object_of},
    model::{
        change::Level,
        trends::{FOLLOWED_MAX, Measure, Of},
    },
    view::{Cell, Chart, Combine, Content, Curve, Line, Mark, Panel, Tone, Unit},
};

/// The newest changes that a chart marks.
const MARKS_MAX: usize = 50;

/// Throughput and latency of some nodes, each in its colour. The most important chart is first.
pub(super) fn of_nodes<'a>(app: &'a App, nodes: &[NodeId]) -> Vec<Panel<'a>> {
    if let Some(long) = long_charts::panels(app) {
        return long;
    }
    let each = |measure: fn(NodeId) -> Measure| {
        let curve = |node: &NodeId| {
            (Cell::new(node.to_string(), objects::tone_of(app, *node)), measure(*node))
        };
        nodes.iter().map(curve).collect()
    };
    vec![
        chart(app, "Bytes in", each(|node| Measure::In(Of::Node(node)))),
        chart(app, "Produce p99", each(Measure::Produce)),
        chart(app, "Bytes out", each(|node| Measure::Out(Of::Node(node)))),
        chart(app, "Fetch p99", each(Measure::Fetch)),
    ]
}

/// What a topic or a client gets and sends.
pub(super) fn traffic(app: &App, of: Of, rank: u8) -> Vec<Panel<'_>> {
    if let Some(long) = long_charts::panels(app) {
        return ranked(long, rank);
    }
    vec![
        single(app, "Bytes in", Measure::In(of.clone())).rank(rank),
        single(app, "Bytes out", Measure::Out(of)).rank(rank + 1),
    ]
}

/// The records per second into a topic of a Kafka cluster.
pub(super) fn of_observed_topic<'a>(app: &'a App, topic: &str, rank: u8) -> Vec<Panel<'a>> {
    vec![single(app, "Records in", Measure::Appends(Some(topic.to_owned()))).rank(rank)]
}

/// The records per second into a Kafka cluster, and the lag of the group that is furthest behind.
pub(super) fn of_observed_cluster(app: &App, rank: u8) -> Vec<Panel<'_>> {
    let whole = |title, measure| chart(app, title, vec![(Cell::new("", Tone::Amount), measure)]);
    ranked(
        vec![
            whole("Records in", Measure::Appends(None)),
            whole("Largest lag", Measure::LargestLag),
        ],
        rank,
    )
}

/// The lag in records, and over a long range also in time.
pub(super) fn of_group<'a>(app: &'a App, group: &str, rank: u8) -> Vec<Panel<'a>> {
    let recent = || vec![single(app, "Lag in records", Measure::Lag(group.to_owned()))];
    ranked(long_charts::panels(app).unwrap_or_else(recent), rank)
}

/// The first chart of a group.
pub(super) fn lag<'a>(app: &'a App, group: &str) -> Panel<'a> {
    of_group(app, group, 0).swap_remove(0)
}

fn ranked(charts: Vec<Panel<'_>>, first_rank: u8) -> Vec<Panel<'_>> {
    charts.into_iter().zip(first_rank..).map(|(chart, rank)| chart.rank(rank)).collect()
}

fn single<'a>(app: &'a App, title: &str, measure: Measure) -> Panel<'a> {
    if app.model.trends.of(&measure).is_none() {
        let why = format!(
            "No figures yet. A list follows its {FOLLOWED_MAX} busiest entries, and a topic or a \
             group is also followed while it is open."
        );
        return Panel::new(title, vec![Line::sentence(Cell::dim(why))]);
    }
    chart(app, title, vec![(Cell::new("", Tone::Amount), measure)])
}

fn chart<'a>(app: &'a App, title: &str, measures: Vec<(Cell, Measure)>) -> Panel<'a> {
    let (combine, unit) = match measures.first() {
        Some((_, Measure::Produce(_) | Measure::Fetch(_))) => (Combine::Worst, Unit::Micros),
        Some((_, Measure::Lag(_) | Measure::LargestLag)) => (Combine::Sum, Unit::Records),
        Some((_, Measure::Appends(_))) => (Combine::Sum, Unit::RecordsPerSecond),
        _ => (Combine::Sum, Unit::BytesPerSecond),
    };
    let of = owner(app, measures.first().map(|(_, measure)| measure));
    let curve = |(name, measure)| {
        Some(Curve { name, series: Cow::Borrowed(app.model.trends.of(&measure)?) })
    };
    let curves = measures.into_iter().filter_map(curve).collect();
    let until = app.wall().unwrap_or(TimestampMs(0));
    let chart =
        Chart { curves, combine, unit, until, marks: marks(app), of, steps: None, cursor: None };
    Panel::new(format!("{title}  {}", chart.figure()), Content::Chart(chart))
}

/// The object whose timeline a click on a chart opens; `None` for the cluster.
fn owner(app: &App, measure: Option<&Measure>) -> Option<Object> {
    match measure {
        Some(Measure::In(Of::Client(name)) | Measure::Out(Of::Client(name))) => {
            Some(ObjectKind::Client.named(name))
        }
        _ => object_of(&app.chart_subject()?),
    }
}

/// Segments roll all the time, so such changes are marked only if they are a warning.
pub(super) fn marks(app: &App) -> Vec<Mark<'_>> {
    let changes = app.model.changes.iter().rev();
    let mut marks: Vec<Mark<'_>> = Vec::new();
    let mut last_line = None;
    for change in changes.filter(|change| !change.is_routine || change.level > Level::Info) {
        if last_line.replace(change.line) == Some(change.line) {
            continue;
        }
        let subject = change.subject.to_string();
        marks.push(Mark { at: change.at, level: change.level, subject, text: &change.text });
        if marks.len() == MARKS_MAX {
            break;
        }
    }
    marks
}
