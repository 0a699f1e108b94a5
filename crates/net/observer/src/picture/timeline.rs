//! The timeline: the differences between each picture and the one before.

use std::{collections::VecDeque, sync::Arc};

use walrus_admin_api::{
    finding::{Finding, Object, ObjectKind, Severity, count},
    group::{GroupMember, GroupStatus},
    health::ClusterHealth,
    observed::Fact,
    snapshot::{TopicEntry, unshared},
    timeline::{LINES_MAX, LineKind, TimelineLine},
    topic::{TopicStatus, listed},
};
use walrus_types::TimestampMs;

use super::Picture;

/// The lines of one round, at most, so that one restart of many consumers does not erase the rest.
const PER_ROUND_MAX: usize = 100;
/// A client that joins or leaves again within this time gets no further line.
const REPEAT_MS_MAX: u64 = 60_000;

#[derive(Debug, Default)]
pub(super) struct Lines {
    lines: VecDeque<Arc<TimelineLine>>,
    forgotten_until: Option<TimestampMs>,
    is_silent: bool,
}

/// A line without its time.
struct Change {
    kind: LineKind,
    severity: Severity,
    objects: Vec<Object>,
    text: String,
}

impl Change {
    fn note(kind: LineKind, object: Option<Object>, text: String) -> Self {
        Self { kind, severity: Severity::Note, objects: Vec::from_iter(object), text }
    }
}

impl Lines {
    pub(super) fn all(&self) -> Vec<Arc<TimelineLine>> {
        self.lines.iter().cloned().collect()
    }

    /// The time of the newest line that was dropped.
    pub(super) fn forgotten_until(&self) -> TimestampMs {
        self.forgotten_until.unwrap_or(TimestampMs(0))
    }

    pub(super) fn add_silence(&mut self, why: &str, now: TimestampMs) {
        if !std::mem::replace(&mut self.is_silent, true) {
            let text = format!("no broker responds, so nothing is seen from now on: {why}");
            let line = Change::note(LineKind::Trouble, None, text);
            self.add(Change { severity: Severity::Warning, ..line }, now);
        }
    }

    pub(super) fn add_changes(&mut self, before: Option<&Picture>, now: &Picture, at: TimestampMs) {
        let mut changes = Vec::new();
        if std::mem::take(&mut self.is_silent) {
            changes.push(Change::note(LineKind::Change, None, "the cluster responds again".into()));
        }
        if let Some(health) = now.health() {
            of_health(before.and_then(Picture::health), health, &mut changes);
        }
        if let Some(before) = before {
            of_brokers(before, now, &mut changes);
            of_topics(before, now, &mut changes);
            for status in &now.groups {
                if let Some(earlier) = before.group(&status.group.group) {
                    of_group(earlier, status, &mut changes);
                }
            }
        }
        if changes.len() > PER_ROUND_MAX {
            let text = format!(
                "and {} at this time",
                count(changes.len() - PER_ROUND_MAX, "further change")
            );
            changes.truncate(PER_ROUND_MAX);
            changes.push(Change::note(LineKind::Change, None, text));
        }
        for change in changes {
            self.add(change, at);
        }
    }

    fn add(&mut self, change: Change, at_ms: TimestampMs) {
        let recent = self.lines.iter_mut().rev().take(PER_ROUND_MAX);
        let mut recent_joins = recent.filter(|line| {
            let is_join = line.kind == LineKind::Joined || line.kind == LineKind::Left;
            is_join && at_ms.since(line.last_at_ms) < REPEAT_MS_MAX
        });
        if let Some(same) = recent_joins.find(|line| line.text == change.text) {
            let repeated = Arc::make_mut(same);
            repeated.count += 1;
            repeated.last_at_ms = at_ms;
            return;
        }
        if self.lines.len() == LINES_MAX {
            self.forgotten_until = self.lines.pop_front().map(|line| line.at_ms);
        }
        let Change { kind, severity, objects, text } = change;
        let line = TimelineLine {
            at_ms,
            count: 1,
            last_at_ms: at_ms,
            kind: kind.into(),
            severity,
            objects,
            text,
        };
        self.lines.push_back(Arc::new(line));
    }
}

fn of_health(before: Option<&ClusterHealth>, now: &ClusterHealth, changes: &mut Vec<Change>) {
    if before.is_none_or(|before| before.verdict != now.verdict) {
        let severity = now.findings.first().map_or(Severity::Note, |worst| worst.severity);
        changes.push(Change {
            severity,
            ..Change::note(LineKind::Verdict, None, now.summary.clone())
        });
    }
    let earlier = before.map_or(&[][..], |before| &before.troubles);
    let is_in = |all: &[Finding], one: &Finding| {
        all.iter().any(|other| other.code == one.code && other.subject == one.subject)
    };
    for trouble in now.troubles.iter().filter(|one| !is_in(earlier, one)) {
        changes.push(Change {
            kind: LineKind::Trouble,
            severity: trouble.severity,
            objects: trouble.objects().cloned().collect(),
            text: trouble.one_line(),
        });
    }
    for trouble in earlier.iter().filter(|one| !is_in(&now.troubles, one)) {
        let text = format!("no longer seen: {}", trouble.message);
        changes.push(Change::note(LineKind::Trouble, trouble.object.clone(), text));
    }
}

fn of_brokers(before: &Picture, now: &Picture, changes: &mut Vec<Change>) {
    let runs =
        |picture: &Picture, node| picture.observed.broker(node).is_some_and(|one| one.is_listed);
    for node in before.observed.brokers.iter().map(|broker| broker.node) {
        if runs(before, node) && !runs(now, node) {
            let text = format!("{node} has left the cluster");
            let line = Change::note(LineKind::Change, Some(Object::node(node)), text);
            changes.push(Change { severity: Severity::Warning, ..line });
        }
    }
    for node in now.observed.brokers.iter().map(|broker| broker.node) {
        if !runs(before, node) && runs(now, node) {
            let text = format!("{node} has joined the cluster");
            changes.push(Change::note(LineKind::NodeStarted, Some(Object::node(node)), text));
        }
    }
}

fn of_topics(before: &Picture, now: &Picture, changes: &mut Vec<Change>) {
    let mut add = |topic: &str, what: String| {
        let object = Some(ObjectKind::Topic.named(topic));
        changes.push(Change::note(LineKind::Change, object, format!("topic {topic} {what}")));
    };
    // A change of permissions looks the same as a creation or a deletion.
    for pair in unshared(&before.snapshot, &now.snapshot) {
        match pair {
            (None, Some(is)) => {
                add(
                    &is.topic,
                    format!("has appeared, with {}", count(is.partitions.len(), "partition")),
                );
            }
            (Some(was), None) => add(&was.topic, "is gone".to_owned()),
            (Some(was), Some(is)) => {
                for what in of_partitions(was, is) {
                    add(&is.topic, what);
                }
            }
            (None, None) => {}
        }
    }
    let has_configs =
        |status: &&TopicStatus| status.unmeasured.as_ref().is_some_and(|one| one.configs.is_none());
    for is in now.topics.iter().filter(has_configs) {
        let Some(was) = before.topic(&is.topic).filter(has_configs) else { continue };
        for (name, value) in
            is.configs.iter().filter(|(name, value)| was.configs.get(*name) != Some(value))
        {
            add(&is.topic, format!("now has {name}={value}"));
        }
        for name in was.configs.keys().filter(|name| !is.configs.contains_key(*name)) {
            add(&is.topic, format!("now has the default of {name}"));
        }
    }
}

fn of_partitions(was: &TopicEntry, is: &TopicEntry) -> Vec<String> {
    let mut changes = Vec::new();
    if was.partitions.len() != is.partitions.len() {
        changes.push(format!("now has {}", count(is.partitions.len(), "partition")));
    }
    let pairs = was.partitions.iter().zip(&is.partitions);
    let moved = pairs.filter(|(was, is)| was.leader != is.leader && is.leader_serves).count();
    if moved > 0 {
        changes.push(format!("has a new leader for {}", count(moved, "partition")));
    }
    changes
}

fn of_group(was: &GroupStatus, is: &GroupStatus, changes: &mut Vec<Change>) {
    let group = &is.group.group;
    let mut add =
        |kind, text| changes.push(Change::note(kind, Some(ObjectKind::Group.named(group)), text));
    if was.group.gap(Fact::Members).is_none() && is.group.gap(Fact::Members).is_none() {
        if let Some(clients) = only_in(was, is) {
            add(LineKind::Left, format!("{clients} left group {group}"));
        }
        if let Some(clients) = only_in(is, was) {
            add(LineKind::Joined, format!("{clients} joined group {group}"));
        }
    }
    let mut moved_back = Vec::new();
    for lag in &is.items {
        let key = (&lag.topic, lag.partition);
        let at = was.items.binary_search_by_key(&key, |other| (&other.topic, other.partition));
        let earlier = at.ok().and_then(|at| was.items[at].committed);
        if let Some((from, to)) = earlier.zip(lag.committed).filter(|(from, to)| to < from) {
            moved_back.push(format!("{}/{} from {from} to {to}", lag.topic, lag.partition));
        }
    }
    if !moved_back.is_empty() {
        let partitions = listed(moved_back.into_iter(), "");
        add(LineKind::OffsetsMoved, format!("group {group} has gone back: {partitions}"));
    }
}

/// The clients of the members that `other` lacks.
fn only_in(status: &GroupStatus, other: &GroupStatus) -> Option<String> {
    let is_own = |member: &&GroupMember| other.member(&member.member).is_none();
    let clients = listed(status.member_list.iter().filter(is_own).map(GroupMember::client), "");
    (!clients.is_empty()).then_some(clients)
}
