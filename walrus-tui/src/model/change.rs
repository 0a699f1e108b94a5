//! Changes of the cluster for the events screen.
//!
//! They come from the events of the nodes. Without events, and for the simulated cluster, they are
//! derived from two snapshots by the same rules that the nodes use (`walrus_admin_api::event`).

/// Severity of a change.
pub use walrus_admin_api::event::Severity as Level;
use walrus_admin_api::{
    event::{Event, EventKind, Seen},
    node::Node,
    snapshot::Snapshot,
};
use walrus_diagnosis::changes;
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
    /// A group, a user, a client, or the objects of a bulk change.
    Other(String),
}

impl std::fmt::Display for Subject {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Cluster => f.write_str("cluster"),
            Self::Node(name) | Self::Topic(name) | Self::Other(name) => f.write_str(name),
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
    /// The number of its line among the folded ones.
    pub line: usize,
    /// Its number in the journal, if it can be undone.
    pub entry: Option<u64>,
    /// Whether it is one of the many rolls and deletions of segments.
    pub is_routine: bool,
}

impl From<Event> for Change {
    fn from(event: Event) -> Self {
        let level = event.severity;
        let text = event.text();
        let is_routine = event.is_routine();
        let entry = event.entry.filter(|_| event.undo.is_some());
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
            (
                None,
                _,
                EventKind::Topic
                | EventKind::Config
                | EventKind::Group
                | EventKind::User
                | EventKind::Acl
                | EventKind::Quota,
            ) if event.subject != "cluster" => Subject::Other(event.subject),
            _ => Subject::Cluster,
        };
        Self { at: event.at_ms, level, subject, text, line: 0, entry, is_routine }
    }
}

/// The differences between two snapshots. If the node sends events (`tells`), only differences that
/// are not in the metadata, because events cover the rest.
pub(super) fn between(before: &Snapshot, now: &Snapshot, tells: bool) -> Vec<Event> {
    // These rules speak of segments and leases. The observer keeps the timeline of its cluster.
    if now.observed.is_some() {
        return Vec::new();
    }
    let mut events = if tells { Vec::new() } else { changes::between(before, now) };
    events.extend(changes::witnessed(before, now));
    events
}

/// The event that is shown when another cluster responds.
pub(super) fn other_cluster(now: &Snapshot) -> Event {
    let seen = Seen { version: now.metadata_version, at_ms: now.at_ms };
    let text = format!("another cluster responds: {}", now.cluster);
    Event::new(seen, EventKind::Cluster, Level::Error, String::new(), "cluster", text)
}

/// The name of a node's state.
#[must_use]
pub fn state(node: &Node) -> &'static str {
    changes::state_words(node.state, node.drains)
}
