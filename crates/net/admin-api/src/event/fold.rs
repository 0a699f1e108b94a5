//! Makes one line of many routine events with the same cause, and of a bulk change.

use std::{collections::VecDeque, time::Duration};

use walrus_types::{TimestampMs, time::short_span};

use super::{Event, EventKind};

/// Leaders that move later than this after the previous one have another cause.
const MOVES_MS: u64 = 5_000;
/// Number of newest lines that an event is compared with.
const OPEN_MAX: usize = 16;

/// Events in which routine is folded, oldest first.
#[derive(Debug, Clone)]
pub struct Folded {
    lines: VecDeque<Line>,
    lines_max: usize,
    /// The number of the first line.
    dropped: usize,
    folds_bulk_changes: bool,
}

#[derive(Debug, Clone)]
struct Line {
    first: Event,
    count: u64,
    until: TimestampMs,
    /// `None` if the events are of several topics.
    topic: Option<String>,
}

impl Folded {
    /// Keeps the newest `lines_max` lines.
    pub const fn new(lines_max: usize) -> Self {
        Self { lines: VecDeque::new(), lines_max, dropped: 0, folds_bulk_changes: false }
    }

    /// Also folds the same change of many objects, such as the deletion of 600 topics.
    #[must_use]
    pub const fn with_bulk_changes(mut self) -> Self {
        self.folds_bulk_changes = true;
        self
    }

    /// Returns the number of the event's line.
    pub fn push(&mut self, event: &Event) -> usize {
        let takes = |line: &Line| {
            line.takes(event) || (self.folds_bulk_changes && line.is_repeated_by(event))
        };
        let mut open = self.lines.iter_mut().enumerate().rev().take(OPEN_MAX);
        if let Some((at, line)) = open.find(|(_, line)| takes(line)) {
            line.count += 1;
            line.until = line.until.max(event.at_ms);
            if line.topic != event.topic {
                line.topic = None;
            }
            return self.dropped + at;
        }
        if self.lines.len() >= self.lines_max {
            self.lines.pop_front();
            self.dropped += 1;
        }
        let until = event.at_ms;
        let topic = event.topic.clone();
        self.lines.push_back(Line { first: event.clone(), count: 1, until, topic });
        self.dropped + self.lines.len() - 1
    }

    /// The line with this number, while it is kept.
    pub fn line(&self, number: usize) -> Option<Event> {
        self.lines.get(number.checked_sub(self.dropped)?).map(Line::event)
    }

    /// An event for each line.
    pub fn lines(&self) -> impl DoubleEndedIterator<Item = Event> {
        self.lines.iter().map(Line::event)
    }
}

impl Line {
    fn takes(&self, event: &Event) -> bool {
        let first = &self.first;
        let is_same_move =
            first.from == event.from && event.at_ms.0.abs_diff(self.until.0) <= MOVES_MS;
        // Segments fill, and their leaders rotate, at any time.
        let is_steady = matches!(
            event.reason.as_deref(),
            None | Some("bytes" | "age" | "entries" | "retention")
        );
        event.is_routine()
            && (first.kind, &first.reason) == (event.kind, &event.reason)
            && (is_steady || is_same_move)
    }

    /// Whether the same person has made the same change to another object a moment later.
    fn is_repeated_by(&self, event: &Event) -> bool {
        let first = &self.first;
        let is_edit = matches!(
            event.kind,
            EventKind::Topic
                | EventKind::Config
                | EventKind::User
                | EventKind::Acl
                | EventKind::Quota
        );
        is_edit
            && (first.kind, &first.by, &first.message) == (event.kind, &event.by, &event.message)
            && first.subject != event.subject
            && event.at_ms.0.abs_diff(self.until.0) <= MOVES_MS
    }

    fn event(&self) -> Event {
        let Self { first, count, until, topic } = self.clone();
        if count == 1 {
            return first;
        }
        if !first.is_routine() {
            let subject = format!("{} and {} more", first.subject, count - 1);
            // One entry of the journal would undo only a part of the line.
            return Event { subject, topic: None, node: None, entry: None, undo: None, ..first };
        }
        let took = short_span(Duration::from_millis(until.0.abs_diff(first.at_ms.0).max(1)));
        let reason = first.reason.as_deref().unwrap_or_default();
        let message = match (first.kind, first.from) {
            (EventKind::Retention, _) => format!("log start offsets moved {count} times in {took}"),
            (_, Some(from)) if reason == "failover" => {
                format!("{from} failed: {count} partitions moved in {took}")
            }
            _ => format!("{count} segments rolled in {took} ({reason})"),
        };
        let subject = topic.clone().unwrap_or_else(|| "cluster".to_owned());
        Event { subject, message, topic, partition: None, epoch: None, offset: None, ..first }
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::NodeId;

    use super::*;
    use crate::event::{Seen, Severity};

    #[test]
    fn routine_with_one_cause_is_one_line_and_nothing_else_is_folded() {
        let mut folded = Folded::new(10);
        for (at, reason, from, severity) in [
            (0, "failover", 1, Severity::Warn),
            (10, "bytes", 2, Severity::Info),
            (30, "failover", 1, Severity::Warn),
            (40, "failover", 2, Severity::Warn),
            (50, "unsafe seal", 1, Severity::Error),
            (51, "unsafe seal", 1, Severity::Error),
            (60_000, "failover", 1, Severity::Warn),
            (60_010, "bytes", 3, Severity::Info),
        ] {
            let seen = Seen { version: 1, at_ms: TimestampMs(at) };
            let event =
                Event::new(seen, EventKind::Lease, severity, String::new(), "t/0", at.to_string());
            folded.push(&Event { reason: Some(reason.into()), from: Some(NodeId(from)), ..event });
        }
        let lines: Vec<String> = folded.lines().map(|line| line.message).collect();
        let moved = "n1 failed: 2 partitions moved in 30 ms";
        let rolled = "2 segments rolled in 1 min (bytes)";
        assert_eq!(lines, [moved, rolled, "40", "50", "51", "60000"]);
    }
}
