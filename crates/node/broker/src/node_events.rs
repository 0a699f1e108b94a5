//! Events of this broker that are not derived from the metadata.

use std::sync::Arc;

use walrus_admin_parts::event::{Event, EventKind, Seen, Severity};
use walrus_metadata::Command;

use crate::broker::Broker;

pub use crate::waiting_events::NodeEvents;

/// Adds an event about this broker.
pub fn add_own(broker: &Arc<Broker>, severity: Severity, message: String) {
    let node = broker.identity.node;
    let seen = Seen { version: 0, at_ms: broker.clock.now() };
    let event =
        Event::new(seen, EventKind::Node, severity, String::new(), node.to_string(), message);
    add(broker, vec![Event { node: Some(node), ..event }]);
}

/// Adds events. Readers continue after a metadata version, so the events belong to the next one.
pub fn add(broker: &Arc<Broker>, events: Vec<Event>) {
    broker.node_events.add(events);
    request_next_version(broker);
}

/// Creates a metadata version with an empty command, because a quiet cluster may not get one for
/// days.
pub fn request_next_version(broker: &Arc<Broker>) {
    let broker = Arc::clone(broker);
    tokio::spawn(async move {
        // Without a leader of the metadata quorum the events come with the next version.
        drop(broker.raft.propose(&Command::Prune(Vec::new())).await);
    });
}
