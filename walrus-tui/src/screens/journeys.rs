//! Where the time goes on each edge of the flow: a stacked bar with the stages of its records.

use std::cmp::Reverse;

use walrus_admin_api::{
    finding::ObjectKind,
    instance::{InstanceList, Journey, Leg, duration},
};

use super::panels;
use crate::{
    app::App,
    model::{Fetched, flow},
    place::Location,
    source::Detail,
    view::{Cell, Column, Layer, Panel, Shape, Table, Tone, numbers, rest, words},
};

const TITLE: &str = "Where the time goes";
const COLUMNS: &[Column] = &[
    words("EDGE", 24, 0),
    numbers("TAKES", 7, 0),
    words("STAGES", 10, 0),
    rest("LONGEST FIRST", 20, 0),
];

/// The edges of the overview. Those of the topic with the index `chosen` come first, so that the
/// selection reaches every edge in a small terminal too.
pub(super) fn of_flow(app: &App, chosen: Option<usize>) -> Option<Panel<'_>> {
    let Some(list) = app.model.journeys.as_ref().and_then(Fetched::known) else {
        // The history of a node never has them, which is no fault.
        let has_failed = app.model.journeys.is_some() && !app.is_replay();
        return has_failed.then(|| panels::waiting(app, &Detail::Journeys, TITLE));
    };
    let topics = flow::topics(&app.model);
    let chosen = chosen.and_then(|at| topics.get(at)).map(|topic| &topic.topic);
    let mut journeys = slowest_first(list);
    journeys.retain(|journey| topics.iter().any(|topic| topic.topic == journey.topic));
    journeys.sort_by_key(|journey| Some(&journey.topic) != chosen);
    (!journeys.is_empty()).then(|| panels::loaded(app, &Detail::Journeys, panel(app, journeys)))
}

/// Only a doubled time changes the order, so that the rows do not swap with every update.
pub(super) fn slowest_first(list: &InstanceList) -> Vec<&Journey> {
    let mut journeys = Vec::from_iter(&list.journeys);
    journeys.sort_by_key(|journey| Reverse(journey.total_us().checked_ilog2()));
    journeys
}

pub(super) fn panel<'a>(app: &'a App, journeys: Vec<&'a Journey>) -> Panel<'a> {
    Panel::new(TITLE, Table::new(COLUMNS, journeys.len(), move |at| cells(app, journeys[at])))
}

fn cells(app: &App, journey: &Journey) -> Vec<Cell> {
    let mut legs: Vec<&Leg> = journey.legs.iter().filter(|leg| leg.us > 0).collect();
    let stack = stack(journey, &legs);
    legs.sort_by_key(|leg| Reverse(leg.us));
    let more_than = if legs.iter().any(|leg| leg.is_at_least) { ">" } else { "" };
    vec![
        edge(app, journey),
        format!("{more_than}{}", duration(journey.total_us())).into(),
        stack,
        Vec::from_iter(legs.into_iter().map(words_of)).join(", ").into(),
    ]
}

/// The flow names a client by its id, and so does its edge.
fn edge(app: &App, journey: &Journey) -> Cell {
    let arrow = app.theme.glyph("→", ">");
    let Journey { topic, client_id, group, .. } = journey;
    let (text, object) = match group {
        _ if journey.is_write => {
            (format!("{client_id} {arrow} {topic}"), ObjectKind::Client.named(&journey.instance))
        }
        Some(group) => (format!("{topic} {arrow} {group}"), ObjectKind::Group.named(group)),
        None => {
            (format!("{topic} {arrow} {client_id}"), ObjectKind::Client.named(&journey.instance))
        }
    };
    Cell::from(text).linked(Location::Instances(object))
}

fn stack(journey: &Journey, legs: &[&Leg]) -> Cell {
    let total = journey.total_us().max(1) as f32;
    let longest = (0..legs.len()).min_by_key(|at| Reverse(legs[*at].us));
    let layer = |(at, leg): (usize, &&Leg)| Layer {
        share: leg.us as f32 / total,
        is_largest: Some(at) == longest,
        name: words_of(leg),
    };
    let shape = Shape::Stack(legs.iter().enumerate().map(layer).collect());
    Cell { shape, ..Cell::new(journey.to_string(), Tone::Amount) }
}

/// The place comes first, because a narrow column cuts off the end.
fn words_of(leg: &Leg) -> String {
    format!("{} {}", leg.place(), leg.duration())
}
