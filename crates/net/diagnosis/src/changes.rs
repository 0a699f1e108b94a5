//! Derives events from the difference of two states of the cluster. The only place with their
//! texts.
//!
//! The states come from a node's metadata or from snapshots. A snapshot lacks some details (a fence
//! between two states, single segments, topic ids, settings), and then the events lack them too.

use std::{cmp::Ordering, collections::BTreeMap, sync::Arc};

use walrus_admin_api::{
    event::{Event, EventKind, Seen, Severity},
    finding::{count, whole},
    node::NodeState,
    operation::{Operation, OperationState},
    snapshot::{NodeEntry, PartitionEntry, Snapshot, TopicEntry, unshared},
};
use walrus_types::{BrokerEpoch, Epoch, NodeId, Offset, PartitionIndex, TimestampMs};

/// The setting that holds the cluster's feature level.
const FEATURES: &str = "walrus.version";
/// The config of a node that is its stop lock.
const STOP_LOCK: &str = "walrus.stop.lock";

/// The most settings that one event lists. Further ones are only counted.
const SETTINGS_MAX: usize = 4;

/// What events need to know of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodeFacts {
    pub state: NodeState,
    /// An operator drains the node.
    pub drains: bool,
    /// The broker epoch.
    pub incarnation: BrokerEpoch,
    /// When the node was fenced last, if known.
    pub fenced_at: Option<TimestampMs>,
    /// Open segments that the node leads with this broker epoch.
    pub leads: u64,
}

/// The state in one or two words.
#[must_use]
pub fn state_words(state: NodeState, drains: bool) -> &'static str {
    if drains && state == NodeState::Fenced { "fenced, draining" } else { state.name() }
}

impl NodeFacts {
    const fn is_fenced(&self) -> bool {
        matches!(self.state, NodeState::Fenced)
    }

    fn words(&self) -> &'static str {
        state_words(self.state, self.drains)
    }
}

/// Events for changes of a node.
pub fn node(
    seen: Seen,
    id: NodeId,
    before: Option<&NodeFacts>,
    now: Option<&NodeFacts>,
    out: &mut Vec<Event>,
) {
    let version = seen.version;
    let mut tell = |at_ms, severity, event_id: String, broker_epoch, text: String| {
        let seen = Seen { at_ms, ..seen };
        let event = Event::new(seen, EventKind::Node, severity, event_id, id.to_string(), text);
        out.push(Event { node: Some(id), incarnation: Some(broker_epoch), ..event });
    };
    let (before, now) = match (before, now) {
        (None, None) => return,
        (None, Some(now)) => {
            let broker_epoch = now.incarnation;
            let text = format!("joined the cluster, {}", now.words());
            let event_id = format!("node/{id}/life/{broker_epoch}");
            return tell(seen.at_ms, Severity::Info, event_id, broker_epoch, text);
        }
        (Some(before), None) => {
            let event_id = format!("node/{id}/gone/{version}");
            let text = "is no longer in the cluster".to_owned();
            return tell(seen.at_ms, Severity::Info, event_id, before.incarnation, text);
        }
        (Some(before), Some(now)) => (before, now),
    };
    let is_same_process = before.incarnation == now.incarnation;
    // The time of the fence also shows one that the node has already returned from. Snapshots lack
    // that time, so there only the states can be compared.
    let has_new_fence = now.fenced_at.is_some() && now.fenced_at != before.fenced_at;
    let was_fenced = has_new_fence || (is_same_process && !before.is_fenced() && now.is_fenced());
    if was_fenced {
        let broker_epoch = before.incarnation;
        let left = match before.leads {
            0 => "; it led no partition".to_owned(),
            1 => "; 1 partition waits for a new leader".to_owned(),
            leads => format!("; {leads} partitions wait for a new leader"),
        };
        let is = if is_same_process { now.words() } else { "fenced" };
        let text = format!("is {is}, was {}{left}", before.words());
        let at_ms = now.fenced_at.unwrap_or(seen.at_ms);
        tell(
            at_ms,
            Severity::Error,
            format!("node/{id}/fenced/{broker_epoch}"),
            broker_epoch,
            text,
        );
    }
    if !is_same_process {
        let broker_epoch = now.incarnation;
        let text = format!("started with broker epoch {broker_epoch}, {}", now.words());
        tell(
            seen.at_ms,
            Severity::Info,
            format!("node/{id}/life/{broker_epoch}"),
            broker_epoch,
            text,
        );
    } else if !was_fenced && before.words() != now.words() {
        let text = format!("is {}, was {}", now.words(), before.words());
        let event_id = format!("node/{id}/{}/{version}", now.words());
        tell(seen.at_ms, Severity::Info, event_id, now.incarnation, text);
    }
}

/// Identifies a topic in events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TopicName<'a> {
    pub name: &'a str,
    /// The topic id, if known. It differs from that of a deleted topic with the same name.
    pub id: Option<&'a str>,
}

impl TopicName<'_> {
    fn key(&self) -> &str {
        self.id.unwrap_or(self.name)
    }
}

/// An event for a topic that was created, deleted, or got more partitions. The pair has the numbers
/// of partitions before and now, `None` if there was no topic.
pub fn topic(
    seen: Seen,
    name: TopicName<'_>,
    before: Option<usize>,
    now: Option<usize>,
    out: &mut Vec<Event>,
) {
    let (what, text) = match (before, now) {
        (None, Some(1)) => ("made".to_owned(), "created with 1 partition".to_owned()),
        (None, Some(now)) => {
            ("made".to_owned(), format!("created with {}", count(now, "partition")))
        }
        (Some(_), None) => ("deleted".to_owned(), "deleted".to_owned()),
        (Some(before), Some(now)) if before < now => {
            (format!("has/{now}"), format!("partitions increased from {before} to {now}"))
        }
        _ => return,
    };
    let id = format!("topic/{}/{what}", name.key());
    let event = Event::new(seen, EventKind::Topic, Severity::Info, id, name.name, text);
    out.push(Event { topic: Some(name.name.to_owned()), ..event });
}

/// Events for changed settings of the cluster, a node or a topic.
pub fn settings(
    seen: Seen,
    subject: &str,
    node: Option<NodeId>,
    topic: Option<&str>,
    before: &BTreeMap<String, String>,
    now: &BTreeMap<String, String>,
    out: &mut Vec<Event>,
) {
    let keys = now.keys().chain(before.keys().filter(|key| !now.contains_key(*key)));
    let keys = keys.filter(|key| before.get(*key) != now.get(*key));
    let words = |key: &String| {
        value(key, before.get(key).map(String::as_str), now.get(key).map(String::as_str))
    };
    let mut changed: Vec<String> = keys.map(words).collect();
    if changed.is_empty() {
        return;
    }
    if changed.len() > SETTINGS_MAX {
        let more = changed.len() - SETTINGS_MAX;
        changed.truncate(SETTINGS_MAX);
        changed.push(format!("and {more} more"));
    }
    let text = changed.join("; ");
    let id = format!("config/{subject}/{}", seen.version);
    let event = Event::new(seen, EventKind::Config, Severity::Info, id, subject, text);
    out.push(Event { node, topic: topic.map(str::to_owned), ..event });
}

/// The text for a value that has changed. An empty one only says that the key is there.
pub fn value(key: &str, old: Option<&str>, new: Option<&str>) -> String {
    match (old, new) {
        (old, Some(new)) if key == FEATURES => {
            format!("the cluster's feature level was raised from {} to {new}", old.unwrap_or("1"))
        }
        (_, Some(_)) if key == STOP_LOCK => "the node has taken the stop lock".to_owned(),
        (_, None) if key == STOP_LOCK => "the node has given the stop lock back".to_owned(),
        (None, Some("")) => format!("{key} added"),
        (None | Some(""), Some(new)) => format!("{key} set to {new}"),
        (Some(old), Some(new)) => format!("{key} changed from {old} to {new}"),
        (None | Some(""), None) => format!("{key} removed"),
        (Some(old), None) => format!("{key} removed, was {old}"),
    }
}

/// A new segment of a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// The leader epoch.
    pub epoch: Epoch,
    /// The first offset.
    pub base: Offset,
    pub leader: NodeId,
    /// Why the segment was created, as in `GET /v1/topics/…/segments`.
    pub reason: String,
    /// When it was created, if known.
    pub at_ms: Option<TimestampMs>,
}

/// Events for new segments of a partition, oldest first. `before` is the leader epoch and the
/// leader of the previous open segment. An empty segment is not kept when it is rolled, so the
/// event of the next one counts its roll.
pub fn rolls(
    seen: Seen,
    name: TopicName<'_>,
    partition: PartitionIndex,
    before: (Epoch, NodeId),
    steps: impl IntoIterator<Item = Step>,
    out: &mut Vec<Event>,
) {
    let (mut epoch, mut leader) = before;
    for step in steps {
        let more = step.epoch.0.saturating_sub(epoch.0);
        let rolls = if more > 1 { format!(", {more} rolls") } else { String::new() };
        let from = (leader != step.leader).then_some(leader);
        let before = from.map(|from| format!(", before {from}")).unwrap_or_default();
        let text = format!(
            "segment {} at {} led by {}{before} ({}{rolls})",
            step.epoch,
            whole(step.base.0),
            step.leader,
            step.reason
        );
        let seen = Seen { at_ms: step.at_ms.unwrap_or(seen.at_ms), ..seen };
        let id = format!("lease/{}/{partition}/{}", name.key(), step.epoch);
        let subject = format!("{}/{partition}", name.name);
        let severity = severity_of(&step.reason);
        out.push(Event {
            node: Some(step.leader),
            from,
            topic: Some(name.name.to_owned()),
            partition: Some(partition),
            epoch: Some(step.epoch),
            offset: Some(step.base),
            reason: Some(step.reason),
            ..Event::new(seen, EventKind::Lease, severity, id, subject, text)
        });
        epoch = step.epoch;
        leader = step.leader;
    }
}

fn severity_of(reason: &str) -> Severity {
    match reason {
        "unsafe seal" => Severity::Error,
        "failover" | "quorum lost" | "damage" => Severity::Warn,
        _ => Severity::Info,
    }
}

/// An event for a higher log start offset. `why` gives the retention limit, if known.
pub fn log_start(
    seen: Seen,
    name: TopicName<'_>,
    partition: PartitionIndex,
    before: Offset,
    now: Offset,
    why: Option<&str>,
    out: &mut Vec<Event>,
) {
    if before >= now {
        return;
    }
    let why = why.map_or_else(String::new, |why| format!(": {why}"));
    let to = whole(now.0);
    let from = whole(before.0);
    let text = format!("log start offset moved from {from} to {to}{why}");
    let id = format!("retention/{}/{partition}/{now}", name.key());
    let subject = format!("{}/{partition}", name.name);
    out.push(Event {
        topic: Some(name.name.to_owned()),
        partition: Some(partition),
        offset: Some(now),
        ..Event::new(seen, EventKind::Retention, Severity::Info, id, subject, text)
    });
}

/// Events for an operation that started or ended between two states.
pub fn operation(seen: Seen, before: Option<&Operation>, now: &Operation, out: &mut Vec<Event>) {
    let Operation { id, verb, subject, actor, reason, .. } = now;
    let mut tell = |at_ms, severity, what: &str, text: String| {
        let seen = Seen { at_ms, ..seen };
        let text = format!("operation {id} ({verb} {subject}) {text}");
        let id = format!("operation/{id}/{what}");
        out.push(Event::new(seen, EventKind::Operation, severity, id, subject.clone(), text));
    };
    if before.is_none() {
        let by = if actor.is_empty() { String::new() } else { format!(" by {actor}") };
        let why = if reason.is_empty() { String::new() } else { format!(": {reason}") };
        tell(now.began_at_ms, Severity::Info, "began", format!("started{by}{why}"));
    }
    let was_running = before.is_none_or(|before| before.state == OperationState::Running);
    if !was_running {
        return;
    }
    let (severity, text) = match now.state {
        OperationState::Running | OperationState::Other => return,
        OperationState::Done => (Severity::Info, "completed".to_owned()),
        OperationState::Cancelled => (Severity::Info, format!("was {}", now.now)),
        OperationState::Failed => (Severity::Error, format!("failed: {}", now.now)),
    };
    tell(now.ended_at_ms.unwrap_or(seen.at_ms), severity, "ended", text);
}

/// An event for a new active controller.
pub fn elected(seen: Seen, leader: NodeId, term: u64, out: &mut Vec<Event>) {
    let text = format!("{leader} is the active controller, term {term}");
    let event =
        Event::new(seen, EventKind::Raft, Severity::Info, format!("raft/{term}"), "cluster", text);
    out.push(Event { node: Some(leader), term: Some(term), ..event });
}

/// All events for the metadata changes between two snapshots, for consoles whose node sends no
/// events.
#[must_use]
pub fn between(before: &Snapshot, now: &Snapshot) -> Vec<Event> {
    let seen = Seen { version: now.metadata_version, at_ms: now.at_ms };
    let mut out = Vec::new();
    if let Some(leader) = now.group.leader.filter(|leader| before.group.leader != Some(*leader)) {
        elected(seen, leader, now.group.term, &mut out);
    }
    merge(&before.nodes, &now.nodes, node_of, |was, is| {
        let Some(id) = was.or(is).map(node_of) else { return };
        let was = was.map(facts);
        let is = is.map(facts);
        node(seen, id, was.as_ref(), is.as_ref(), &mut out);
    });
    for (was, is) in unshared(before, now) {
        topic_between(seen, was.map(Arc::as_ref), is.map(Arc::as_ref), &mut out);
    }
    let known = before.operations.as_deref().unwrap_or_default();
    for now in now.operations.iter().flatten().rev() {
        operation(seen, known.iter().find(|known| known.id == now.id), now, &mut out);
    }
    out
}

/// Events for a topic and its partitions. It is missing in a snapshot in which it does not exist.
fn topic_between(
    seen: Seen,
    before: Option<&TopicEntry>,
    now: Option<&TopicEntry>,
    out: &mut Vec<Event>,
) {
    let Some(entry) = before.or(now) else { return };
    let name = TopicName { name: &entry.topic, id: None };
    let partitions = |entry: &TopicEntry| entry.partitions.len();
    topic(seen, name, before.map(partitions), now.map(partitions), out);
    let (Some(before), Some(now)) = (before, now) else { return };
    let index_of = |entry: &PartitionEntry| entry.partition;
    merge(&before.partitions, &now.partitions, index_of, |was, is| {
        let (Some(was), Some(is)) = (was, is) else { return };
        if was.epoch < is.epoch {
            rolls(seen, name, is.partition, (was.epoch, was.leader), [step(is)], out);
        }
        log_start(seen, name, is.partition, was.log_start, is.log_start, None, out);
    });
}

/// Events that a node observed itself and that are not in the metadata: a node does not respond, or
/// the metadata quorum has no leader.
#[must_use]
pub fn witnessed(before: &Snapshot, now: &Snapshot) -> Vec<Event> {
    let seen = Seen { version: now.metadata_version, at_ms: now.at_ms };
    let me = now.answered_by;
    let at = now.at_ms;
    let mut out = Vec::new();
    if before.group.leader.is_some() && now.group.leader.is_none() {
        let text = "no active controller: the metadata quorum has no leader";
        let id = format!("raft/nobody/{me}/{at}");
        out.push(Event::new(seen, EventKind::Raft, Severity::Warn, id, "cluster", text));
    }
    merge(&before.nodes, &now.nodes, node_of, |was, is| {
        let (Some(was), Some(is)) = (was, is) else { return };
        let same_words = state_words(was.node.state, was.node.drains)
            == state_words(is.node.state, is.node.drains);
        out.extend(clock_of(seen, me, was, is));
        // A changed state or a restart has its own event, which says more.
        if was.node.incarnation != is.node.incarnation || !same_words {
            return;
        }
        let (severity, text) = match (&was.silent, &is.silent) {
            (None, Some(why)) => (Severity::Warn, format!("does not respond: {why}")),
            (Some(_), None) => (Severity::Info, "responds again".to_owned()),
            _ => return,
        };
        let id = format!("node/{}/silent/{me}/{at}", is.node.node);
        let subject = is.node.node.to_string();
        let event = Event::new(seen, EventKind::Node, severity, id, subject, text);
        out.push(Event { node: Some(is.node.node), ..event });
    });
    out
}

/// An event for another node's clock that jumped ahead or is right again. Each node reports its own
/// clock itself.
fn clock_of(seen: Seen, me: NodeId, was: &NodeEntry, is: &NodeEntry) -> Option<Event> {
    let node = is.node.node;
    if node == me {
        return None;
    }
    let pause = |entry: &NodeEntry| Some(entry.vitals.as_ref()?.gc.as_ref()?.pause.is_some());
    let (severity, text) = match (pause(was)?, pause(is)?) {
        (false, true) => (Severity::Warn, "its clock jumped ahead: time-based retention is paused"),
        (true, false) => (Severity::Info, "its clock is correct: time-based retention continues"),
        _ => return None,
    };
    let id = format!("node/{node}/clock/{me}/{}", seen.at_ms);
    let event = Event::new(seen, EventKind::Node, severity, id, node.to_string(), text);
    Some(Event { node: Some(node), ..event })
}

fn node_of(entry: &NodeEntry) -> NodeId {
    entry.node.node
}

const fn facts(entry: &NodeEntry) -> NodeFacts {
    NodeFacts {
        state: entry.node.state,
        drains: entry.node.drains,
        incarnation: entry.node.incarnation,
        fenced_at: None,
        leads: entry.node.holding.leads,
    }
}

fn step(entry: &PartitionEntry) -> Step {
    Step {
        epoch: entry.epoch,
        base: entry.base,
        leader: entry.leader,
        reason: entry.reason.clone(),
        at_ms: None,
    }
}

/// Walks through two sorted lists in parallel.
fn merge<'a, T, K: Ord>(
    before: &'a [T],
    now: &'a [T],
    key: impl Fn(&'a T) -> K,
    mut each: impl FnMut(Option<&'a T>, Option<&'a T>),
) {
    let mut before = before.iter().peekable();
    let mut now = now.iter().peekable();
    loop {
        let order = match (before.peek(), now.peek()) {
            (None, None) => return,
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (Some(old), Some(new)) => key(old).cmp(&key(new)),
        };
        let old = if order.is_le() { before.next() } else { None };
        let new = if order.is_ge() { now.next() } else { None };
        each(old, new);
    }
}

#[cfg(test)]
mod tests;
