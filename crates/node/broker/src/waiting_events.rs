//! Events that wait for the next metadata version.

use parking_lot::Mutex;
use walrus_admin_parts::event::Event;
use walrus_types::NodeId;

/// Events that wait for the next metadata version; later ones are dropped.
const WAITING_MAX: usize = 256;

#[derive(Debug, Default)]
pub struct NodeEvents(Mutex<Vec<Event>>);

impl NodeEvents {
    /// Takes the waiting events and gives them this version, and an id if they have none.
    pub fn take(&self, node: NodeId, version: u64) -> Vec<Event> {
        let mut events = std::mem::take(&mut *self.0.lock());
        for (at, event) in events.iter_mut().enumerate() {
            event.version = version;
            if event.id.is_empty() {
                event.id = format!("node/{node}/own/{version}/{at}");
            }
        }
        events
    }

    pub fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }

    pub(crate) fn add(&self, events: Vec<Event>) {
        let mut waiting = self.0.lock();
        let room = WAITING_MAX.saturating_sub(waiting.len());
        waiting.extend(events.into_iter().take(room));
    }
}
