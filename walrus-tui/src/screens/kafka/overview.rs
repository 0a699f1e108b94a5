//! The overview of a Kafka cluster: the verdict, brokers, topics, groups, and what is not known.

use walrus_admin_api::{finding::FindingCode, observed::Observed};

use super::{brokers, topics};
use crate::{
    app::App,
    model::{Fetched, change::Level, verdict},
    screens::{charts, groups, overview, timeline},
    view::{Block, Cell, Line, Page, Panel},
};

/// The timeline has the older ones.
const CHANGES_SHOWN: usize = 6;

pub(in crate::screens) fn page<'a>(app: &'a App, observed: &'a Observed) -> Page<'a> {
    let verdict = verdict::verdict(&app.model, app.now);
    let topic = app.link.checked_sub(verdict.facts.len());
    let mut health = overview::health(app, &verdict);
    if verdict.is_known() {
        health.title += &format!(", as {} sees it", observed.viewer);
    }
    let mut page = vec![health.into()];
    page.extend(unseen(observed, &verdict).map(Block::from));
    let mut main = vec![
        brokers::summary(app, observed).rank(1),
        groups::furthest_behind(app).rank(1),
        topics::busiest(app, topic).rank(2),
    ];
    main.extend(changes(app).map(|panel| panel.rank(4)));
    page.push(Block::Beside { main, side: charts::of_observed_cluster(app, 3) });
    page
}

/// The gaps that no finding of the verdict has named.
fn unseen<'a>(observed: &Observed, verdict: &verdict::HealthSummary) -> Option<Panel<'a>> {
    let findings = verdict.facts.iter().filter_map(|fact| fact.finding.as_ref());
    let named: Vec<String> = findings
        .filter(|finding| finding.code == FindingCode::NotVisible)
        .map(|finding| finding.one_line())
        .collect();
    let mut lines = Vec::new();
    for gap in &observed.gaps {
        if !named.iter().any(|text| text.contains(&gap.why)) {
            lines.push(Line::sentence(Cell::state(Level::Warn, gap.to_string())));
        }
    }
    (!lines.is_empty()).then(|| Panel::new("What could not be seen", lines))
}

fn changes<'a>(app: &App) -> Option<Panel<'a>> {
    let items = &Fetched::about(app.model.timeline.as_ref(), &None)?.items;
    let newest = items.iter().rev().take(CHANGES_SHOWN);
    let lines: Vec<Line> = newest.map(|item| timeline::line(app, item)).collect();
    (!lines.is_empty()).then(|| Panel::new("Recent changes", lines))
}
