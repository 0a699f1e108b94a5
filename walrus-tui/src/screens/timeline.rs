//! The timeline of an object or of the cluster, and what all screens about the past have.

use walrus_admin_api::{
    finding::{Object, Severity, count},
    timeline::{MemoryEnd, TimelineLine, clock},
};
use walrus_types::time::Utc;

use super::panels;
use crate::{
    app::App,
    model::{change::Level, verdict::level},
    place::Location,
    source::Detail,
    view::{Cell, Content, Line, Page, Panel, Text},
};

pub(super) fn page<'a>(app: &App, of: Option<&Object>) -> Page<'a> {
    let detail = Detail::Timeline(of.cloned());
    let title = format!("Timeline of {}", subject(of));
    let Some(timeline) = app.timeline() else { return vec![waiting(app, &detail, &title).into()] };
    let is_kafka = app.kind().is_kafka();
    let mut lines = Vec::new();
    for item in timeline.items.iter().rev() {
        let mut line = line(app, item);
        // The lines of the cluster lead to the timelines of their objects.
        if let (None, Some(object)) = (of, item.objects.first()) {
            line.cell = line.cell.linked(Location::Timeline(object.clone()));
        }
        lines.push(line);
    }
    if lines.is_empty() {
        let nothing = if is_kafka {
            "The console has seen no turning point."
        } else {
            "The nodes remember no turning point."
        };
        lines.push(Line::sentence(Cell::dim(nothing)));
    }
    let text = Text { lines, chosen: Some(app.link) };
    let panel = Panel::new(format!("{title}, newest first, in UTC"), Content::Text(text));
    let mut unknown = Vec::new();
    if timeline.left_out > 0 {
        let lines = count(timeline.left_out, "older line");
        let advice = if is_kafka { "" } else { "; use walrusctl timeline --until" };
        unknown.push(format!("not shown: {lines}{advice}"));
    }
    let mut memory = timeline.memory.clone();
    if let Some(since) = memory.since_ms.take_if(|_| is_kafka) {
        unknown.push(format!(
            "Kafka keeps no timeline; the console has watched since {}",
            Utc::from(since)
        ));
    }
    let mut page = vec![loaded(app, &detail, panel).into()];
    page.extend(memory_end(&memory, unknown).map(Into::into));
    page
}

/// `group billing`, or `the cluster`.
pub(super) fn subject(of: Option<&Object>) -> String {
    match of {
        Some(Object { kind, name }) => format!("{} {name}", kind.name()),
        None => "the cluster".to_owned(),
    }
}

/// A turning point after its time. One of another day has the date too.
pub(super) fn line(app: &App, line: &TimelineLine) -> Line {
    let date = |at| format!("{:#}", Utc::from(at));
    let label = if app.wall().map(date) == Some(date(line.at_ms)) {
        clock(line.at_ms)
    } else {
        format!("{} {}", date(line.at_ms), clock(line.at_ms))
    };
    let cell = match line.severity {
        Severity::Note => Cell::from(line.sentence()),
        severity => Cell::state(level(severity), line.sentence()),
    };
    Line::fact(label, cell)
}

/// Where the memory of the nodes ends, after the sentences about what else the screen lacks.
pub(super) fn memory_end<'a>(memory: &MemoryEnd, unknown: Vec<String>) -> Option<Panel<'a>> {
    let holes = memory.holes();
    let line = |sentence: String| {
        let is_hole = holes.contains(&sentence);
        Line::sentence(if is_hole { Cell::state(Level::Warn, sentence) } else { sentence.into() })
    };
    let lines: Vec<Line> = unknown.into_iter().chain(memory.sentences()).map(line).collect();
    (!lines.is_empty()).then(|| Panel::new("Where the memory ends", lines))
}

/// What a bundle has collected does not age while its history plays.
pub(super) fn loaded<'a>(app: &App, detail: &Detail, mut panel: Panel<'a>) -> Panel<'a> {
    if app.tape.collected.is_empty() {
        return panels::loaded(app, detail, panel);
    }
    panel.title += ", as of the end of the bundle";
    panel
}

/// Stands in for facts that have not arrived, and says where else they may be.
pub(super) fn waiting<'a>(app: &App, detail: &Detail, title: &str) -> Panel<'a> {
    let mut panel = panels::waiting(app, detail, title);
    if let Content::Text(text) = &mut panel.content
        && app.past.is_some()
        && !app.kind().is_kafka()
    {
        text.lines.push(Line::sentence(Cell::dim(if app.tape.collected.is_empty() {
            "The nodes keep their timelines apart from this history: look in the present."
        } else {
            "The file missing.txt of the bundle names what was left out."
        })));
    }
    panel
}
