//! The links screen: the state and the lag of each linked topic, and what is wrong.

use std::{cmp::Reverse, collections::BTreeMap};

use walrus_admin_api::{
    finding::{Finding, ObjectKind},
    link::{LinkState, LinkSum},
    snapshot::{NodeEntry, NodeStats, Snapshot},
};

use super::objects;
use crate::{
    app::App,
    format::text,
    model::change::Level,
    view::{Cell, Column, Page, Panel, Table, numbers, rest, words},
};

const COLUMNS: &[Column] = &[
    words("LINK", 12, 1),
    rest("TOPIC", 16, 0),
    words("STATE", 24, 0),
    numbers("LAG", 11, 0),
    numbers("BEHIND", 11, 1),
];

pub(super) fn page<'a>(app: &'a App, snapshot: &'a Snapshot) -> Page<'a> {
    let topics = topics(snapshot);
    let table = Table::new(COLUMNS, topics.len(), move |at| cells(app, &topics[at]))
        .or("no node reports a mirror; next: walrusctl link create --help");
    let mut page =
        vec![Panel::new("Linked topics, worst first; all: walrusctl link status", table).into()];
    let findings: Vec<_> = findings(snapshot).into_iter().map(objects::finding).collect();
    if !findings.is_empty() {
        page.push(Panel::new("Findings", findings).into());
    }
    page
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

fn cells(app: &App, sum: &LinkSum) -> Vec<Cell> {
    let state = if sum.state > LinkState::Unknown {
        Cell::state(Level::Error, sum.state.word())
    } else {
        Cell::from(sum.state.word())
    };
    vec![
        sum.link.as_str().into(),
        objects::name(app, ObjectKind::Topic, &sum.topic),
        state,
        sum.lag.map(text::amount).into(),
        (sum.lag_ms >= 1_000).then(|| text::span(sum.lag_ms)).into(),
    ]
}
