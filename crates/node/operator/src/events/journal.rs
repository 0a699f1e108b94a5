//! The entries of the journal as events. Pure.

use std::collections::BTreeSet;

use walrus_admin_api::{
    event::{Event, EventKind, Seen, Severity},
    node::NodeState,
};
use walrus_diagnosis::changes::{self, NodeFacts, TopicName};
use walrus_metadata::journal::{self, Change, Entry, Journal, Subject, Value};

/// The events of the entries from the number `from` on, and then those of `derived` that say
/// something else. With `version`, they belong to that metadata version and not to their own.
pub(super) fn merged(
    journal: &Journal,
    from: u64,
    version: Option<u64>,
    mut derived: Vec<Event>,
) -> Vec<Event> {
    let mut events = Vec::new();
    for (number, entry) in journal.since(from) {
        add_events(number, entry, version, &mut events);
    }
    let name = |event: &Event| {
        if event.kind == EventKind::Config { event.subject.clone() } else { event.id.clone() }
    };
    let known: BTreeSet<String> = events.iter().map(name).collect();
    derived.retain(|event| event.is_routine() || !known.contains(&name(event)));
    events.extend(derived);
    events
}

/// The event of one entry.
pub(super) fn event_of(number: u64, entry: &Entry) -> Option<Event> {
    let mut events = Vec::new();
    add_events(number, entry, None, &mut events);
    events.pop()
}

fn add_events(number: u64, entry: &Entry, version: Option<u64>, events: &mut Vec<Event>) {
    let Entry { version: own, author, change } = entry;
    let seen = Seen { version: version.unwrap_or(*own), at_ms: author.at };
    let first = events.len();
    match change {
        Change::Node { id, old, new } => {
            changes::node(seen, *id, old.map(facts).as_ref(), new.map(facts).as_ref(), events);
        }
        Change::Topic { id, name, old, new } => {
            let topic = TopicName { name, id: Some(&id.to_string()) };
            changes::topic(seen, topic, *old, *new, events);
        }
        Change::Value(value) => events.push(of_value(seen, number, value.clone())),
    }
    for event in &mut events[first..] {
        event.by = Some(author.name.clone()).filter(|name| !name.is_empty());
        event.entry = Some(number);
    }
}

fn of_value(seen: Seen, number: u64, value: Value) -> Event {
    let undo = super::undo::command(&value);
    let Value { of, name, key, old, new } = value;
    let kind = match of {
        Subject::ClusterConfig
        | Subject::NodeConfig(_)
        | Subject::Link
        | Subject::Schema
        | Subject::TopicConfig => EventKind::Config,
        Subject::Topic => EventKind::Topic,
        Subject::Group | Subject::GroupConfig => EventKind::Group,
        Subject::User => EventKind::User,
        Subject::Acl => EventKind::Acl,
        Subject::Quota => EventKind::Quota,
        Subject::Command => return of_note(seen, number, name, &key, new),
        Subject::Fence(node, _) => {
            let text = format!("the controller fences it: {}", new.unwrap_or_default());
            let id = format!("journal/{number}");
            let event = Event::new(seen, EventKind::Node, Severity::Warn, id, name, text);
            return Event { node: Some(node), reason: Some(key), ..event };
        }
    };
    let text = changes::value(&key, old.as_deref(), new.as_deref());
    Event {
        node: if let Subject::NodeConfig(node) = of { Some(node) } else { None },
        topic: matches!(of, Subject::Topic | Subject::TopicConfig).then(|| name.clone()),
        undo,
        key: Some(key),
        old,
        new,
        ..Event::new(seen, kind, Severity::Info, format!("journal/{number}"), name, text)
    }
}

/// The event for a change that an operator has noted.
fn of_note(seen: Seen, number: u64, name: String, change: &str, reason: Option<String>) -> Event {
    let text = match &reason {
        Some(reason) => format!("{change}; reason: {reason}"),
        None => change.to_owned(),
    };
    let id = format!("journal/{number}");
    Event { reason, ..Event::new(seen, EventKind::Operation, Severity::Info, id, name, text) }
}

pub(super) fn facts(of: journal::NodeFacts) -> NodeFacts {
    NodeFacts {
        state: state(of.state),
        drains: of.drains,
        incarnation: of.broker_epoch,
        fenced_at: of.fenced_at,
        leads: of.leads.into(),
    }
}

/// The state of a node for the API.
pub(crate) const fn state(state: walrus_metadata::NodeState) -> NodeState {
    match state {
        walrus_metadata::NodeState::Active => NodeState::Active,
        walrus_metadata::NodeState::Draining => NodeState::Draining,
        walrus_metadata::NodeState::Fenced => NodeState::Fenced,
        walrus_metadata::NodeState::Removed => NodeState::Removed,
    }
}
