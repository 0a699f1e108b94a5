//! The messages between a data source and the console, and how they are recorded.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use walrus_admin_api::{
    connection::ClientList,
    event::{Event, Severity},
    finding::Object,
    group::{GroupList, GroupStatus},
    partition::Chain,
    playbook::PlaybookList,
    security::UserList,
    snapshot::Snapshot,
    topic::{TopicList, TopicStatus},
    why::Why,
};
use walrus_types::{PartitionIndex, TimestampMs, UptimeMs};

/// Topic and partition, like `orders/0`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PartitionName {
    pub topic: String,
    pub partition: PartitionIndex,
}

impl std::fmt::Display for PartitionName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.topic, self.partition)
    }
}

/// A message from a source.
#[derive(Debug, Clone)]
pub enum Update {
    /// A snapshot of the cluster.
    Snapshot(Arc<Snapshot>),
    /// New events. `None` means that the node does not support events, so that changes must be
    /// derived from snapshots.
    Events(Option<Vec<Event>>),
    /// Segments of the requested partition, or an error.
    Chain {
        name: PartitionName,
        /// The newest segments.
        chain: Result<Arc<Chain>, String>,
    },
    /// Client connections, or an error.
    Clients(Result<Arc<ClientList>, String>),
    /// Consumer groups, or an error.
    Groups(Result<Arc<GroupList>, String>),
    /// Playbook runs, or an error.
    Playbooks(Result<Arc<PlaybookList>, String>),
    /// Users, or an error.
    Users(Result<Arc<UserList>, String>),
    /// Details of the requested group, or an error.
    Group {
        /// Group ID.
        name: String,
        /// Members and lag.
        group: Result<Arc<GroupStatus>, String>,
    },
    /// Sizes and rates of all topics, or an error.
    Topics(Result<Arc<TopicList>, String>),
    /// Those of the requested topic.
    Topic(String, Result<Arc<TopicStatus>, String>),
    /// The requested explanation.
    Why(Object, Result<Arc<Why>, String>),
    /// No node responds.
    Lost {
        why: String,
        /// Time of the next attempt.
        next_at: UptimeMs,
    },
    /// The record of the previous message.
    Kept(Record),
    /// The end of a recording that is played or written.
    Ended(Ended),
}

impl Update {
    /// Whether this is the requested detail data.
    #[must_use]
    pub fn is_of(&self, detail: &Detail) -> bool {
        match (self, detail) {
            (Self::Chain { name, .. }, Detail::Chain(wanted)) => name == wanted,
            (Self::Why(object, _), Detail::Why(wanted)) => object == wanted,
            (Self::Topic(name, _), Detail::Topic(wanted))
            | (Self::Group { name, .. }, Detail::Group(wanted)) => name == wanted,
            (Self::Groups(_), Detail::Groups)
            | (Self::Topics(_), Detail::Topics)
            | (Self::Clients(_), Detail::Clients)
            | (Self::Playbooks(_), Detail::Playbooks)
            | (Self::Users(_), Detail::Users) => true,
            _ => false,
        }
    }
}

/// Detail data that a screen needs in addition to the snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Detail {
    /// Segments of a partition.
    Chain(PartitionName),
    /// Client connections.
    Clients,
    /// Consumer groups.
    Groups,
    /// Playbook runs.
    Playbooks,
    /// Users.
    Users,
    /// Details of a group.
    Group(String),
    /// Sizes and rates of all topics.
    Topics,
    Topic(String),
    Why(Object),
}

/// A request to a source.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DataRequest {
    /// Detail data to send with each snapshot.
    pub detail: Option<Detail>,
    /// Incremented to request data at once.
    pub refreshes: u64,
}

/// The kind of a record, which is known without decoding it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A full snapshot.
    Whole,
    /// A delta to the previous snapshot.
    Delta,
    /// Detail data or events.
    Detail,
    /// No node responded.
    Lost,
}

/// A recorded message.
#[derive(Debug, Clone)]
pub struct Record {
    pub kind: Kind,
    /// Severity of the change that this message shows, if there is one.
    pub mark: Option<Severity>,
    /// Arrival time, on the clock of the console that recorded it.
    pub at: UptimeMs,
    /// The cluster's time, if known.
    pub wall: Option<TimestampMs>,
    /// The message: JSON, compressed with zstd.
    pub body: Arc<[u8]>,
}

impl Record {
    /// Whether steps in time stop here: at snapshots, and where no node responded.
    #[must_use]
    pub const fn is_sample(&self) -> bool {
        !matches!(self.kind, Kind::Detail)
    }

    /// Size in memory.
    #[must_use]
    pub fn bytes(&self) -> usize {
        size_of::<Self>() + self.body.len()
    }
}

/// How a recording ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ended {
    /// Completely.
    Whole,
    /// Incompletely, with the reason.
    Short(String),
}
