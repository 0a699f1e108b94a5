//! The links screen: the state and the lag of each linked topic, and what is wrong.

use std::{cmp::Reverse, collections::BTreeMap};

use walrus_admin_api::{
    finding::{Finding, lasting},
    link::{LinkState, LinkSum},
    snapshot::{NodeEntry, NodeStats, Snapshot},
};

use super::{
    lines,
    notice::{nothing_yet, said},
};
use crate::{
    app::App,
    model::change::Level,
    theme::Theme,
    ui::{
        paint::Canvas,
        table::{self, Cell, Column, numbers, rest, words},
    },
};

const COLUMNS: &[Column] = &[
    words("LINK", 12, 1),
    rest("TOPIC", 16, 0),
    words("STATE", 24, 0),
    numbers("LAG", 11, 0),
    numbers("BEHIND", 11, 1),
];

pub(super) fn draw(app: &App, canvas: &mut Canvas<'_>) {
    let Some(snapshot) = app.model.seen() else { return nothing_yet(app, canvas) };
    let theme = canvas.theme;
    let width = canvas.width();
    let mut text = Vec::new();
    for finding in findings(snapshot) {
        text.extend(lines::paragraph("", &finding.message, theme.level(Level::Warn), width));
        if let Some(next) = &finding.next {
            text.extend(lines::paragraph("  next: ", next, theme.dim(), width));
        }
    }
    let mut canvas = lines::below(canvas, "Findings", &text);
    let topics = topics(snapshot);
    if topics.is_empty() {
        let what = "no node reports a mirror; next: walrusctl link create --help";
        return said(&mut canvas, "Links", what);
    }
    let mut inside = canvas.framed("Linked topics, worst first; all: walrusctl link status");
    table::draw(&mut inside, COLUMNS, (topics.len(), None), |row| cells(theme, &topics[row]));
}

/// The nodes in service, each with its last stats.
fn reports(snapshot: &Snapshot) -> impl Iterator<Item = (&NodeEntry, &NodeStats)> {
    let serving = snapshot.nodes.iter().filter(|entry| entry.node.state.serves());
    serving.filter_map(|entry| Some((entry, entry.vitals.as_ref()?)))
}

/// The findings about links, the worst first. Each subject has one of each severity at most.
fn findings(snapshot: &Snapshot) -> Vec<&Finding> {
    let mut findings = BTreeMap::new();
    for (_, stats) in reports(snapshot) {
        let Some(status) = &stats.status else { continue };
        for finding in status.findings.iter().filter(|finding| finding.is_about_link()) {
            findings.insert((Reverse(finding.severity), &finding.subject), finding);
        }
    }
    findings.into_values().collect()
}

/// Each linked topic with the sum of what its leaders report, the worst first.
fn topics(snapshot: &Snapshot) -> Vec<LinkSum> {
    let mut by_name = BTreeMap::<_, LinkSum>::new();
    for (entry, stats) in reports(snapshot) {
        for part in &stats.links {
            let sum = by_name
                .entry(&part.topic)
                .and_modify(|sum| sum.add(part.state, part.lag, part.lag_ms))
                .or_insert_with(|| part.clone());
            // The last figures of a node that does not respond say nothing about the present.
            if entry.silent.is_some() {
                sum.add(LinkState::Unknown, None, 0);
            }
        }
    }
    let mut topics: Vec<LinkSum> = by_name.into_values().collect();
    topics.sort_by_key(|sum| Reverse((sum.state, sum.lag_ms)));
    topics
}

fn cells(theme: Theme, sum: &LinkSum) -> Vec<Cell> {
    let style =
        if sum.state > LinkState::Unknown { theme.level(Level::Error) } else { theme.strong() };
    let lag = sum.lag.map_or_else(|| "-".to_owned(), |lag| lag.to_string());
    let behind = if sum.lag_ms >= 1_000 { lasting(sum.lag_ms) } else { "-".to_owned() };
    vec![
        Cell::from(sum.link.clone()),
        Cell::from(sum.topic.clone()),
        Cell::new(sum.state.word(), style),
        Cell::from(lag),
        Cell::from(behind),
    ]
}
