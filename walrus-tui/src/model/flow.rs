//! Chooses the topics whose flow the overview shows.

use std::cmp::Reverse;

use walrus_admin_api::{finding::ObjectKind, topic::TopicStatus};
use walrus_types::internal_topics::is_internal;

use super::{Fetched, Model};

/// More topics than the largest terminal has room for.
pub const TOPICS_MAX: usize = 24;

/// How busy a topic is: in bytes per second, or in records where Kafka reports no bytes.
#[must_use]
pub fn load(topic: &TopicStatus) -> f64 {
    match topic.unmeasured {
        Some(_) => topic.now.records_in,
        None => topic.now.bytes_in + topic.now.bytes_out,
    }
}

/// The topics that are in trouble or have a group in trouble, and then the busiest.
#[must_use]
pub fn topics(model: &Model) -> Vec<&TopicStatus> {
    let Some(list) = model.topics.as_ref().and_then(Fetched::known) else { return Vec::new() };
    let severity = |kind, name: &str| model.troubles.of(kind, name).map(|found| found.severity);
    let mut ranked = Vec::with_capacity(list.items.len());
    for (number, topic) in list.items.iter().enumerate() {
        if is_internal(&topic.topic) {
            continue;
        }
        let of_groups = topic.groups.keys().filter_map(|name| severity(ObjectKind::Group, name));
        let trouble = severity(ObjectKind::Topic, &topic.topic).max(of_groups.max());
        // Only a doubled rate changes the order, so that the rows do not swap every second.
        let load = walrus_admin_api::usage::size(load(topic)).0;
        ranked.push((Reverse((trouble, topic.now.errors() > 0.0, load.checked_ilog2())), number));
    }
    if ranked.len() > TOPICS_MAX {
        ranked.select_nth_unstable(TOPICS_MAX);
        ranked.truncate(TOPICS_MAX);
    }
    ranked.sort_unstable();
    ranked.into_iter().map(|(_, number)| &list.items[number]).collect()
}
