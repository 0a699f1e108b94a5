//! The newest events, and the metadata version from which on they are complete. Pure.

use std::{collections::VecDeque, sync::Arc};

use walrus_admin_api::event::Event;

/// Events ordered by metadata version. The oldest are dropped when the ring is full.
#[derive(Debug)]
pub(super) struct Ring {
    events: VecDeque<Arc<Event>>,
    max: usize,
    /// How many of them are routine.
    routine: usize,
    /// All events of greater versions are in the ring.
    since: u64,
    /// Events are derived up to this metadata version.
    through: u64,
}

/// A page of events.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page {
    pub events: Vec<Arc<Event>>,
    /// Requested events are missing because the ring dropped them.
    pub truncated: bool,
    /// The page is complete up to this metadata version.
    pub through: u64,
    /// There are further events.
    pub is_more: bool,
}

impl Ring {
    pub(super) const fn new(max: usize) -> Self {
        Self { events: VecDeque::new(), max, routine: 0, since: 0, through: 0 }
    }

    /// Starts with the events for the past, which may be incomplete.
    pub(super) fn begin(&mut self, events: Vec<Event>, version: u64) {
        self.since = version;
        self.take(events, version);
    }

    /// Adds the events of a metadata version. Versions never decrease.
    pub(super) fn take(&mut self, events: Vec<Event>, version: u64) {
        assert!(version >= self.through, "version {version} after {}", self.through);
        self.through = version;
        for event in events {
            self.routine += usize::from(event.is_routine());
            self.events.push_back(Arc::new(event));
        }
        // Routine that has more than half of the room goes first, so that it cannot displace the journal.
        let over = self.events.len().saturating_sub(self.max);
        let mut routine = over.min(self.routine.saturating_sub(self.max / 2));
        let mut other = over - routine;
        let mut stay = Vec::new();
        self.routine -= routine;
        while routine + other > 0
            && let Some(oldest) = self.events.pop_front()
        {
            match if oldest.is_routine() { &mut routine } else { &mut other } {
                0 => stay.push(oldest),
                left => {
                    *left -= 1;
                    self.since = self.since.max(oldest.version);
                }
            }
        }
        for event in stay.into_iter().rev() {
            self.events.push_front(event);
        }
    }

    /// The events after `after`: `limit` events, and further ones of the same version as the last.
    /// Without `after` the newest `limit`.
    pub(super) fn page(&self, after: Option<u64>, limit: usize) -> Page {
        let Some(after) = after else {
            let from = self.events.len().saturating_sub(limit);
            let events = self.events.range(from..).cloned().collect();
            return Page { events, truncated: false, through: self.through, is_more: false };
        };
        let from = self.events.partition_point(|event| event.version <= after);
        let mut end = self.events.len().min(from.saturating_add(limit.max(1)));
        // Who continues after a version must not miss the rest of it.
        while end < self.events.len() && self.events[end].version == self.events[end - 1].version {
            end += 1;
        }
        let is_more = end < self.events.len();
        let events: Vec<Arc<Event>> = self.events.range(from..end).cloned().collect();
        let last = if is_more { events.last().map(|last| last.version) } else { None };
        Page {
            events,
            truncated: after < self.since,
            through: last.unwrap_or(self.through),
            is_more,
        }
    }
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::event::{EventKind, Seen, Severity};
    use walrus_types::TimestampMs;

    use super::*;

    fn events(version: u64, count: usize) -> Vec<Event> {
        let seen = Seen { version, at_ms: TimestampMs(0) };
        let event = |id| Event::new(seen, EventKind::Node, Severity::Info, id, "n1", "x");
        (0..count).map(|at| event(format!("{version}/{at}"))).collect()
    }

    fn ids(page: &Page) -> Vec<&str> {
        page.events.iter().map(|event| event.id.as_str()).collect()
    }

    #[test]
    fn a_page_ends_with_a_version_and_the_next_begins_behind_it() {
        let mut ring = Ring::new(100);
        ring.begin(events(5, 1), 5);
        for (version, count) in [(6, 1), (8, 3), (9, 2), (12, 0)] {
            ring.take(events(version, count), version);
        }
        let page = ring.page(Some(5), 2);
        assert_eq!(ids(&page), ["6/0", "8/0", "8/1", "8/2"]);
        assert_eq!((page.truncated, page.through, page.is_more), (false, 8, true));
        let page = ring.page(Some(page.through), 2);
        assert_eq!((ids(&page), page.through, page.is_more), (vec!["9/0", "9/1"], 12, false));
        let page = ring.page(Some(12), 2);
        assert_eq!((ids(&page), page.through, page.is_more), (vec![], 12, false));
        assert_eq!(ids(&ring.page(None, 3)), ["8/2", "9/0", "9/1"]);
    }

    #[test]
    fn what_is_kept_no_longer_is_said_to_be_missing() {
        let mut ring = Ring::new(3);
        ring.begin(events(5, 1), 5);
        // Events before the first version may be incomplete.
        for (after, truncated) in [(0, true), (4, true), (5, false), (7, false)] {
            assert_eq!(ring.page(Some(after), 10).truncated, truncated, "after {after}");
        }
        ring.take(events(6, 3), 6);
        assert!(!ring.page(Some(5), 10).truncated, "what went is of the past");
        ring.take(events(7, 1), 7);
        for (after, truncated) in [(5, true), (6, false)] {
            assert_eq!(ring.page(Some(after), 10).truncated, truncated, "after {after}");
        }
        assert_eq!(ring.events.len(), 3);
    }
}
