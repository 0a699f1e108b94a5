//! The links screen: the state and the lag of each linked topic, and what is wrong.

use std::{cmp::Reverse, collections::BTreeMap, time::Duration};

use walrus_admin_api::link::{LinkState, LinkSum};
use walrus_types::time::short_span;

use super::{
    lines,
    notice::{nothing_yet, said},
};
use crate::{
    app::App,
    model::change::Level,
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
    let mut topics = BTreeMap::<_, LinkSum>::new();
    let mut problems = BTreeMap::new();
    let theme = canvas.theme;
    for (entry, stats) in snapshot
        .nodes
        .iter()
        .filter(|it| it.node.state.serves())
        .filter_map(|it| Some((it, it.vitals.as_ref()?)))
    {
        for one in &stats.links {
            let sum = topics
                .entry(&one.topic)
                .and_modify(|sum| sum.add(one.state, one.lag, one.lag_ms))
                .or_insert_with(|| one.clone());
            if entry.silent.is_some() {
                sum.add(LinkState::Unknown, None, 0);
            }
        }
        let findings = stats.status.iter().flat_map(|it| &it.findings);
        let of_links =
            findings.filter(|it| it.code.starts_with("link_") || it.code.starts_with("source_"));
        problems.extend(of_links.map(|it| ((Reverse(it.severity), &it.subject), it)));
    }
    let mut text = Vec::new();
    for one in problems.values() {
        text.extend(lines::paragraph("", &one.message, theme.level(Level::Warn), canvas.width()));
        text.extend(
            one.next
                .iter()
                .flat_map(|next| lines::paragraph("  next: ", next, theme.dim(), canvas.width())),
        );
    }
    let mut canvas = lines::below(canvas, "Findings", &text);
    let mut topics = Vec::from_iter(topics.into_values());
    if topics.is_empty() {
        return said(
            &mut canvas,
            "Links",
            "no node reports a mirror; next: walrusctl link create --help",
        );
    }
    topics.sort_by_key(|it| Reverse((it.state, it.lag_ms)));
    table::draw(
        &mut canvas.framed("Linked topics, worst first; all: walrusctl link status"),
        COLUMNS,
        (topics.len(), None),
        |row| {
            let LinkSum { link, topic, state, lag, lag_ms } = &topics[row];
            let style = if *state > LinkState::Unknown {
                theme.level(Level::Error)
            } else {
                theme.strong()
            };
            let behind =
                (*lag_ms >= 1_000).then(|| short_span(Duration::from_secs(lag_ms / 1_000)));
            let [lag, behind] = [lag.map(|it| it.to_string()), behind]
                .map(|it| Cell::from(it.unwrap_or_else(|| "-".to_owned())));
            vec![
                link.clone().into(),
                topic.clone().into(),
                Cell::new(state.word(), style),
                lag,
                behind,
            ]
        },
    );
}
