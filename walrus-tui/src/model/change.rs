//! Changes of the cluster for the events screen.
//!
//! They come from the events of the nodes. Without events, and for the simulated cluster, they are
//! derived from two snapshots by the same rules that the nodes use (`walrus_admin_api::event`).

/// Severity of a change.
pub use walrus_admin_api::event::Severity as Level;
use walrus_admin_api::{
    event::{Event, EventKind, derive},
    node::Node,
    snapshot::Snapshot,
};
use walrus_recording::data::PartitionName;
use walrus_types::TimestampMs;

/// The subject of a change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subject {
    /// The cluster as a whole.
    Cluster,
    /// A node, like `n1`.
    Node(String),
    Topic(String),
    Partition(PartitionName),
}

impl std::fmt::Display for Subject {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Cluster => f.write_str("cluster"),
            Self::Node(name) | Self::Topic(name) => f.write_str(name),
            Self::Partition(name) => name.fmt(f),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// When it happened or was observed, by the clock of a node.
    pub at: TimestampMs,
    pub level: Level,
    pub subject: Subject,
    pub text: String,
}

impl From<Event> for Change {
    fn from(event: Event) -> Self {
        let level = event.severity;
        let subject = match (event.topic, event.partition, event.kind) {
            (Some(topic), Some(partition), _) => {
                Subject::Partition(PartitionName { topic, partition })
            }
            (Some(topic), None, _) => Subject::Topic(topic),
            (None, _, EventKind::Node | EventKind::Config) if event.node.is_some() => {
                Subject::Node(event.subject)
            }
            // With several nodes, the subject lists all of them.
            (None, _, EventKind::Playbook) if event.subject != "cluster" => {
                Subject::Node(event.subject)
            }
            _ => Subject::Cluster,
        };
        Self { at: event.at_ms, level, subject, text: event.message }
    }
}

/// The differences between two snapshots. If the node sends events (`tells`), only differences that
/// are not in the metadata, because events cover the rest.
pub(super) fn between(before: &Snapshot, now: &Snapshot, tells: bool) -> Vec<Change> {
    let mut events = if tells { Vec::new() } else { derive::between(before, now) };
    events.extend(derive::witnessed(before, now));
    events.into_iter().map(Change::from).collect()
}

/// The change that is shown when another cluster responds.
pub(super) fn other_cluster(now: &Snapshot) -> Change {
    Change {
        at: now.at_ms,
        level: Level::Error,
        subject: Subject::Cluster,
        text: format!("another cluster responds: {}", now.cluster),
    }
}

/// The name of a node's state.
#[must_use]
pub fn state(node: &Node) -> &'static str {
    derive::state_words(node.state, node.drains)
}
