//! Charts of an hour, a day and a week, which the nodes keep.

use std::borrow::Cow;

use walrus_charts::{ChartSeries, Charts, Measure, Subject};
use walrus_types::TimestampMs;

use super::{charts, objects, panels};
use crate::{
    app::{
        App,
        charts::{object_of, range_title},
    },
    model::trends::{Point, Series},
    place::Location,
    source::{ChartsName, Detail},
    view::{Cell, Chart, Combine, Content, Curve, Line, Panel, Steps, Tone, Unit},
};

/// The charts of each subject, the most important first.
const OF_NODES: &[Measure] = &[
    Measure::BytesIn,
    Measure::ProduceP99,
    Measure::DiskPercent,
    Measure::LagRecords,
    Measure::BytesOut,
    Measure::FetchP99,
    Measure::FlushP99,
    Measure::DiskUsed,
];
const OF_TOPIC: &[Measure] =
    &[Measure::BytesIn, Measure::BytesOut, Measure::Size, Measure::RecordsIn];

/// The charts of the current screen; `None` if it shows ten minutes.
pub(super) fn panels(app: &App) -> Option<Vec<Panel<'_>>> {
    let name = app.charts_name()?;
    let range = range_title(Some(name.range));
    let detail = Detail::Charts(name.clone());
    let Some(document) = app.long_charts() else {
        return Some(vec![absent(app, &detail, &format!("Charts of {range}"))]);
    };
    let mut all = Vec::new();
    for (title, chart) in each(app, &name, document) {
        let panel =
            Panel::new(format!("{title}, {range}  {}", chart.figure()), Content::Chart(chart));
        all.push(panel);
    }
    // The first chart is the one that every terminal has room for.
    let mut first = panels::loaded(app, &detail, all.remove(0));
    first.notes.extend(panels::missing("figures", &document.missing));
    all.insert(0, first);
    Some(all)
}

/// Each chart with its title.
pub(super) fn each<'a>(
    app: &'a App,
    name: &ChartsName,
    document: &Charts,
) -> Vec<(&'static str, Chart<'a>)> {
    let measures = match name.subject {
        Subject::Cluster | Subject::Node(_) => OF_NODES,
        Subject::Topic(_) => OF_TOPIC,
        Subject::Group(_) => Measure::OF_GROUP,
    };
    let titled =
        |measure: &Measure| (title(*measure, &name.subject), chart(app, name, document, *measure));
    measures.iter().map(titled).collect()
}

/// Stands in for what the nodes have not sent, and says why.
pub(super) fn absent<'a>(app: &App, detail: &Detail, title: &str) -> Panel<'a> {
    if app.past.is_none() {
        return panels::waiting(app, detail, title);
    }
    let why = "A recording and a look back have only charts of ten minutes. The nodes keep the \
               longer ones and their timelines apart: look at the running cluster in the present.";
    Panel::new(title, vec![Line::sentence(Cell::dim(why))])
}

const fn title(measure: Measure, subject: &Subject) -> &'static str {
    match measure {
        Measure::BytesIn => "Bytes in",
        Measure::BytesOut => "Bytes out",
        Measure::RecordsIn => "Records in",
        Measure::Size => "Size",
        Measure::LagRecords if matches!(subject, Subject::Group(_)) => "Lag in records",
        Measure::LagRecords => "Largest lag",
        Measure::LagTime => "Lag in time",
        Measure::ProduceP99 => "Produce p99",
        Measure::FetchP99 => "Fetch p99",
        Measure::FlushP99 => "Flush p99",
        Measure::DiskUsed => "Disk used",
        Measure::DiskPercent => "Fullest disk",
    }
}

fn chart<'a>(app: &'a App, name: &ChartsName, document: &Charts, measure: Measure) -> Chart<'a> {
    let (combine, unit) = match measure {
        Measure::BytesIn | Measure::BytesOut => (Combine::Sum, Unit::BytesPerSecond),
        Measure::RecordsIn => (Combine::Sum, Unit::RecordsPerSecond),
        Measure::Size | Measure::DiskUsed => (Combine::Sum, Unit::Bytes),
        Measure::LagRecords if name.subject == Subject::Cluster => (Combine::Worst, Unit::Records),
        Measure::LagRecords => (Combine::Sum, Unit::Records),
        Measure::LagTime => (Combine::Sum, Unit::Millis),
        Measure::ProduceP99 | Measure::FetchP99 | Measure::FlushP99 => {
            (Combine::Worst, Unit::Micros)
        }
        Measure::DiskPercent => (Combine::Worst, Unit::Percent),
    };
    let steps = Steps {
        from: document.from_ms,
        step_ms: document.step_ms.max(1),
        count: name.range.points(),
        are_peaks: measure.is_peak(),
    };
    Chart {
        curves: document.of(measure).map(|series| curve(app, series, steps)).collect(),
        combine,
        unit,
        until: app.wall().unwrap_or(document.from_ms),
        marks: charts::marks(app),
        of: object_of(&name.subject),
        steps: Some(steps),
        cursor: match app.place() {
            Location::Moment(moment) => Some(moment.at),
            _ => None,
        },
    }
}

fn curve<'a>(app: &App, series: &ChartSeries, steps: Steps) -> Curve<'a> {
    let mut points = Series::new();
    let mut at = steps.from;
    for value in series.values.iter().take(steps.count.into()) {
        points.push_back(Point { at, value: *value });
        at = TimestampMs(at.0.saturating_add(steps.step_ms));
    }
    let name = match series.node {
        Some(node) => Cell::new(node.to_string(), objects::tone_of(app, node)),
        None => Cell::new("", Tone::Amount),
    };
    Curve { name, series: Cow::Owned(points) }
}
