//! Explanations: why an object is as it is, and whether it is safe to stop a node.

use walrus_admin_api::finding::{Object, ObjectKind};
use walrus_types::NodeId;

use super::{charts, clients, objects, panels, timeline};
use crate::{
    app::App,
    model::{change::Level, trends::Of},
    source::Detail,
    view::{Block, Cell, Content, Line, Page, Panel, Text},
};

pub(super) fn page<'a>(app: &'a App, object: &Object) -> Page<'a> {
    let title = object.command();
    let detail = Detail::Why(object.clone());
    // An explanation that could not be updated may be wrong now.
    let seen = app.model.why.as_ref().filter(|seen| seen.of == *object && seen.failed.is_none());
    let Some(why) = seen.and_then(|seen| seen.known()) else {
        return vec![panels::waiting(app, &detail, &title).into()];
    };
    let cause = Panel::new(title, vec![objects::finding(&why.cause)]);
    let mut page = vec![panels::loaded(app, &detail, cause).into()];
    if object.kind == ObjectKind::Client {
        page.extend(client(app, &object.name));
    }
    let evidence = |line: &String| Line {
        is_nested: line.starts_with("  "),
        ..Line::sentence(line.trim_start())
    };
    let text = Text { lines: why.evidence.iter().map(evidence).collect(), chosen: Some(app.link) };
    page.push(Panel::new("Evidence", Content::Text(text)).into());
    for (title, lines) in [("Ruled out", &why.ruled_out), ("Not checked", &why.not_checked)] {
        if !lines.is_empty() {
            page.push(Panel::new(title, Vec::from_iter(lines.iter().map(evidence))).rank(1).into());
        }
    }
    if !why.timeline.is_empty() {
        let lines: Vec<Line> = why.timeline.iter().map(|line| timeline::line(app, line)).collect();
        page.push(Panel::new("What has happened, in UTC", lines).into());
    }
    page
}

/// The figures and the charts of a client id.
fn client<'a>(app: &'a App, name: &str) -> Page<'a> {
    let mut main = charts::traffic(app, Of::Client(name.to_owned()), 1);
    // A consumer sends no records, so the chart of what it gets comes first.
    if clients::only_reads(app, name) {
        main.reverse();
    }
    let mut main = Vec::from_iter(main.into_iter().zip(1..).map(|(chart, rank)| chart.rank(rank)));
    let side = main.split_off(main.len().min(1));
    let mut page = vec![Block::Beside { main, side }];
    page.extend(clients::traffic(app, name).map(|panel| panel.rank(2).into()));
    page
}

pub(super) fn impact_panel<'a>(app: &App, node: NodeId) -> Panel<'a> {
    let detail = Detail::Impact(node);
    let Some(impact) = app.model.impact_of(node) else {
        return panels::waiting(app, &detail, &format!("Is it safe to stop {node}?"));
    };
    let mut lines = Vec::new();
    lines.extend(
        impact.stops.iter().map(|what| Line::fact("stops", Cell::state(Level::Error, what))),
    );
    lines
        .extend(impact.risks.iter().map(|what| Line::fact("risk", Cell::state(Level::Warn, what))));
    lines.extend(impact.notes.iter().map(|what| Line::fact("note", what.as_str())));
    if impact.safe {
        lines.insert(0, Line::sentence("Nothing would stop, and no record would be at risk."));
    }
    lines.push(Line::fact("command", Cell::code(format!("walrusctl impact {node}"))));
    let (level, verdict) =
        if impact.safe { (Level::Info, "SAFE") } else { (Level::Error, "NOT SAFE") };
    let panel =
        Panel { level: Some(level), ..Panel::new(format!("{verdict} to stop {node} now"), lines) };
    panels::loaded(app, &detail, panel)
}
