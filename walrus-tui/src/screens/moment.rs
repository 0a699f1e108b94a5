//! A moment of a chart: the figures of that time, and the timeline that has led to it.

use walrus_admin_api::finding::{ObjectKind, count};
use walrus_types::{
    TimestampMs,
    time::{Span, Utc},
};

use super::{long_charts, panels, timeline};
use crate::{
    app::App,
    place::Location,
    source::{Detail, Moment},
    view::{Block, Cell, Content, Line, Page, Panel, Text},
};

pub(super) fn page<'a>(app: &'a App, moment: &Moment) -> Page<'a> {
    let mut main = Vec::from_iter(figures(app, moment).map(|panel| panel.rank(1)));
    main.extend(lines(app, moment));
    let Some(charts) = long_charts::panels(app) else {
        return main.into_iter().map(Block::from).collect();
    };
    let side = charts.into_iter().zip(0..).map(|(chart, rank)| chart.rank(rank)).collect();
    vec![Block::Beside { main, side }]
}

/// The value of each chart in the step that ends with the moment.
fn figures<'a>(app: &'a App, moment: &Moment) -> Option<Panel<'a>> {
    let name = app.charts_name()?;
    let mut lines = Vec::new();
    for (title, chart) in long_charts::each(app, &name, app.long_charts()?) {
        let is_peak = chart.steps.is_some_and(|steps| steps.are_peaks);
        let cell = match chart.latest() {
            Some(value) if is_peak => format!("up to {}", chart.unit.show(value)).into(),
            Some(value) => chart.unit.show(value).into(),
            None => Cell::dim("no figure"),
        };
        lines.push(Line::fact(title, cell));
    }
    let start = name.range.step_of(TimestampMs(moment.at.0.saturating_sub(1)));
    let length = Span(name.range.step_ms().unsigned_abs());
    Some(Panel::new(format!("{length} from {}", Utc::from(start)), lines))
}

/// The timeline, and where the memory of the nodes ends.
fn lines<'a>(app: &App, moment: &Moment) -> Vec<Panel<'a>> {
    let detail = Detail::Moment(moment.clone());
    let subject = timeline::subject(moment.of.as_ref());
    let title = format!("Timeline of {subject} up to {}", Utc::from(moment.at));
    let Some(known) = app.timeline() else {
        return vec![long_charts::absent(app, &detail, &title)];
    };
    let mut lines = Vec::new();
    for item in known.items.iter().rev() {
        let mut line = timeline::line(app, item);
        // The lines of the cluster lead to the same moment of their objects.
        if let (None, Some(object)) = (&moment.of, item.objects.first())
            && object.kind != ObjectKind::Partition
        {
            let of = Some(object.clone());
            line.cell = line.cell.linked(Location::Moment(Moment { of, at: moment.at }));
        }
        lines.push(line);
    }
    if lines.is_empty() {
        lines.push(Line::sentence(Cell::dim("The nodes remember no turning point before it.")));
    }
    let panel = Panel::new(title, Content::Text(Text { lines, chosen: Some(app.link) }));
    let mut unknown = Vec::new();
    if known.left_out > 0 {
        unknown.push(format!("not shown: {}", count(known.left_out, "older line")));
    }
    let mut all = vec![panels::loaded(app, &detail, panel)];
    all.extend(timeline::memory_end(&known.memory, unknown).map(|panel| panel.rank(2)));
    all
}
