//! An event: one change in the cluster.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::{
    BrokerEpoch, Epoch, NodeId, Offset, PartitionIndex, TimestampMs, text::printable,
};

/// How important an event is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[schema(as = EventSeverity)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// A normal change.
    Info,
    /// Something that may need attention.
    Warn,
    /// Something that needs attention now.
    Error,
}

impl Severity {
    /// The name in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Info => "info",
            Self::Warn => "warn",
            Self::Error => "error",
        }
    }
}

/// What an event is about. Clients read a kind that they do not know as [`EventKind::Other`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum EventKind {
    Cluster,
    Node,
    /// A partition got a new segment, possibly with another leader.
    Lease,
    /// Retention moved the log start offset of a partition.
    Retention,
    /// A topic was created or deleted, or got more partitions.
    Topic,
    /// Settings of a topic, a node or the cluster changed.
    Config,
    /// An operation started or ended, or an operator has noted a change in the journal.
    Operation,
    /// The metadata quorum has another leader, or none.
    Raft,
    /// A run of a playbook or one of its faults began or ended.
    Playbook,
    /// Offsets of a group were reset or deleted, or the group itself.
    Group,
    /// A password, a role or a token changed.
    User,
    /// An ACL was added or removed.
    Acl,
    /// A client quota changed.
    Quota,
    /// A kind that this version does not know.
    #[serde(other)]
    Other,
}

impl EventKind {
    /// All kinds that this version knows.
    pub const ALL: [Self; 13] = [
        Self::Cluster,
        Self::Node,
        Self::Lease,
        Self::Retention,
        Self::Topic,
        Self::Config,
        Self::Operation,
        Self::Raft,
        Self::Playbook,
        Self::Group,
        Self::User,
        Self::Acl,
        Self::Quota,
    ];

    /// The name in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Cluster => "cluster",
            Self::Node => "node",
            Self::Lease => "lease",
            Self::Retention => "retention",
            Self::Topic => "topic",
            Self::Config => "config",
            Self::Operation => "operation",
            Self::Raft => "raft",
            Self::Playbook => "playbook",
            Self::Group => "group",
            Self::User => "user",
            Self::Acl => "acl",
            Self::Quota => "quota",
            Self::Other => "other",
        }
    }

    /// The inverse of [`EventKind::name`].
    #[must_use]
    pub fn of_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }
}

/// A change in the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Event {
    /// Equal on all nodes if the change has a number of its own, like a leader epoch. Otherwise it
    /// contains the metadata version.
    pub id: String,
    /// The metadata version at which the node noticed the change. It may be greater than the one
    /// that made the change.
    pub version: u64,
    /// When the change happened, if recorded; otherwise when the node noticed it.
    pub at_ms: TimestampMs,
    pub severity: Severity,
    pub kind: EventKind,
    /// `n2`, `orders`, `orders/0` or `cluster`.
    pub subject: String,
    /// One line of text.
    pub message: String,
    /// The node. For `lease` and `raft` events the new leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeId>,
    /// The broker epoch of the node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incarnation: Option<BrokerEpoch>,
    /// The previous leader, if it was another node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<NodeId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partition: Option<PartitionIndex>,
    /// The leader epoch of the new segment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<Epoch>,
    /// The first offset of the new segment, or the new log start offset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offset: Option<Offset>,
    /// Why the new segment was created, or the reason that an operator gave for a change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The Raft term.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub term: Option<u64>,
    /// Who asked for the change; missing if the cluster made it by itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// The config, quota or offset that changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// Its value before; missing if it had none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub old: Option<String>,
    /// Its value now; missing if it was removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub new: Option<String>,
    /// The command that sets the old value again, if there is one. It brings no records back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undo: Option<String>,
    /// The number of its entry in the journal, for `walrusctl undo`; missing if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entry: Option<u64>,
}

impl Event {
    /// An event with the common fields. Control characters in the message are escaped, so that it
    /// is one line.
    #[must_use]
    pub fn new(
        seen: Seen,
        kind: EventKind,
        severity: Severity,
        id: String,
        subject: impl Into<String>,
        message: impl AsRef<str>,
    ) -> Self {
        Self {
            id,
            version: seen.version,
            at_ms: seen.at_ms,
            severity,
            kind,
            subject: subject.into(),
            message: printable(message.as_ref()).into_owned(),
            node: None,
            incarnation: None,
            from: None,
            topic: None,
            partition: None,
            epoch: None,
            offset: None,
            reason: None,
            term: None,
            by: None,
            key: None,
            old: None,
            new: None,
            undo: None,
            entry: None,
        }
    }

    /// Whether it is one of the many rolls and deletions of segments. An unsafe seal is not.
    pub fn is_routine(&self) -> bool {
        matches!(self.kind, EventKind::Lease | EventKind::Retention)
            && self.severity < Severity::Error
    }

    /// The message, with who asked for the change.
    pub fn text(&self) -> String {
        match &self.by {
            Some(by) => format!("{}, by {}", self.message, printable(by)),
            None => self.message.clone(),
        }
    }
}

/// The metadata version and time that events are created with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Seen {
    /// The metadata version.
    pub version: u64,
    pub at_ms: TimestampMs,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_of_tomorrow_is_read_as_another_kind() {
        let seen = Seen { version: 7, at_ms: TimestampMs(5) };
        let event = Event::new(
            seen,
            EventKind::Raft,
            Severity::Info,
            "raft/3".into(),
            "cluster",
            "n1 leads",
        );
        let json = serde_json::to_string(&event).unwrap();
        assert_eq!(serde_json::from_str::<Event>(&json).unwrap(), event);
        let tomorrow = json.replace("\"raft\"", "\"weather\"");
        assert_eq!(serde_json::from_str::<Event>(&tomorrow).unwrap().kind, EventKind::Other);
        assert!(EventKind::ALL.iter().all(|kind| EventKind::of_name(kind.name()) == Some(*kind)));
        assert_eq!(EventKind::of_name("other"), None);
    }
}
