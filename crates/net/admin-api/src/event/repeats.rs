//! Drops events that a client already received from another node.

use std::collections::{BTreeSet, VecDeque};

use super::Event;

/// Remembered ids. Nodes differ only in the batches that they apply, so repeats are close together.
const REPEATS_MAX: usize = 4_000;

/// Ids of the last received events. A client that follows the cluster over several nodes drops
/// repeats with it.
#[derive(Debug, Clone, Default)]
pub struct Repeats {
    known: BTreeSet<String>,
    order: VecDeque<String>,
}

impl Repeats {
    /// Whether this is the first time that the event is received. Remembers its id.
    pub fn is_new(&mut self, event: &Event) -> bool {
        if !self.known.insert(event.id.clone()) {
            return false;
        }
        self.order.push_back(event.id.clone());
        if self.order.len() > REPEATS_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.known.remove(&oldest);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::TimestampMs;

    use super::*;
    use crate::event::{EventKind, Seen, Severity};

    #[test]
    fn what_was_taken_is_taken_once_as_far_as_is_remembered() {
        let event = |id: usize| {
            let seen = Seen { version: 1, at_ms: TimestampMs(0) };
            Event::new(seen, EventKind::Node, Severity::Info, id.to_string(), "n1", "is there")
        };
        let mut repeats = Repeats::default();
        for id in 0..=REPEATS_MAX {
            assert!(repeats.is_new(&event(id)));
            assert!(!repeats.is_new(&event(id)));
        }
        assert_eq!((repeats.known.len(), repeats.order.len()), (REPEATS_MAX, REPEATS_MAX));
        assert!(!repeats.is_new(&event(1)));
        assert!(repeats.is_new(&event(0)), "that is too long ago");
    }
}
