//! The messages between a data source and the console, and how they are recorded.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use walrus_admin_api::{
    connection::ClientList,
    definition::{Definition, SettingList},
    event::{Event, Severity},
    finding::Object,
    follow::{Followed, RecordPlace},
    group::{GroupList, GroupStatus},
    impact::NodeImpact,
    instance::InstanceList,
    login::Whoami,
    partition::Chain,
    playbook::PlaybookList,
    rejection::RejectionList,
    security::UserList,
    snapshot::Snapshot,
    timeline::Timeline,
    topic::{TopicList, TopicStatus},
    trace::TracePage,
    why::Why,
};
use walrus_charts::{Charts, Range, Subject};
use walrus_types::{NodeId, PartitionIndex, TimestampMs, UptimeMs};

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

/// One record of a topic, without its key and its value.
#[derive(Debug, Clone, Eq, Serialize, Deserialize)]
pub struct RecordName {
    pub topic: String,
    pub place: RecordPlace,
}

/// The producer id only helps to find the writer, so it is the same record with and without one.
impl PartialEq for RecordName {
    fn eq(&self, other: &Self) -> bool {
        self.topic == other.topic
            && self.place.partition == other.place.partition
            && self.place.offset == other.place.offset
    }
}

impl std::fmt::Display for RecordName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{} @{}", self.topic, self.place.partition, self.place.offset)
    }
}

/// Which trace is meant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceName {
    /// A client id, an instance, a user or an IP address.
    pub client: String,
    /// Another number starts another trace of the same client.
    pub run: u32,
}

impl TraceName {
    /// The first trace of a client.
    #[must_use]
    pub fn of(client: impl Into<String>) -> Self {
        Self { client: client.into(), run: 0 }
    }
}

/// Which charts of an hour, a day or a week are meant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChartsName {
    pub subject: Subject,
    pub range: Range,
}

/// A time on the chart of an object, or of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Moment {
    pub of: Option<Object>,
    pub at: TimestampMs,
}

/// All that a trace has brought so far.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trace {
    pub page: TracePage,
    pub state: TraceState,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TraceState {
    #[default]
    Running,
    /// Its time is over.
    Ended,
    /// It has ended early, with as many lines as a console keeps.
    Full,
}

/// A message from a source.
#[derive(Debug, Clone)]
pub enum Update {
    /// A snapshot of the cluster.
    Snapshot(Arc<Snapshot>),
    /// Snapshots and lists from a node's history, oldest first, for the charts. The snapshots have
    /// no topics. This is not recorded.
    Earlier(Arc<[Self]>),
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
    /// Topics, ACLs, quotas and schemas as operators have configured them.
    Definition(Result<Arc<Definition>, String>),
    /// The settings of all nodes.
    Settings(Result<Arc<SettingList>, String>),
    /// The login of the console, and what it may do. This is not recorded.
    Whoami(Result<Arc<Whoami>, String>),
    /// The errors that clients have got.
    Rejections(Result<Arc<RejectionList>, String>),
    /// What would happen without the requested node.
    Impact(NodeId, Result<Arc<NodeImpact>, String>),
    /// The timeline of the requested object, or of the cluster.
    Timeline(Option<Object>, Result<Arc<Timeline>, String>),
    /// The client instances of the requested object, or all that are connected.
    Instances(Option<Object>, Result<Arc<InstanceList>, String>),
    /// The journeys of all connected instances. The list has nothing else.
    Journeys(Result<Arc<InstanceList>, String>),
    /// What has become of the requested record.
    Followed(RecordName, Result<Arc<Followed>, String>),
    /// The requested trace.
    Trace(TraceName, Result<Arc<Trace>, String>),
    /// The requested charts. This is not recorded.
    Charts(ChartsName, Result<Arc<Charts>, String>),
    /// The timeline up to the requested moment. This is not recorded.
    Moment(Moment, Result<Arc<Timeline>, String>),
    /// The timelines and instances of a bundle, which belong to no moment of its history. This is
    /// not recorded.
    Collected(Arc<[Self]>),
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
    /// The message that detail data is missing, with the reason.
    #[must_use]
    pub fn failed(detail: Detail, why: String) -> Self {
        match detail {
            Detail::Chain(name) => Self::Chain { name, chain: Err(why) },
            Detail::Clients => Self::Clients(Err(why)),
            Detail::Groups => Self::Groups(Err(why)),
            Detail::Playbooks => Self::Playbooks(Err(why)),
            Detail::Users => Self::Users(Err(why)),
            Detail::Group(name) => Self::Group { name, group: Err(why) },
            Detail::Topics => Self::Topics(Err(why)),
            Detail::Topic(name) => Self::Topic(name, Err(why)),
            Detail::Why(object) => Self::Why(object, Err(why)),
            Detail::Definition => Self::Definition(Err(why)),
            Detail::Settings => Self::Settings(Err(why)),
            Detail::Whoami => Self::Whoami(Err(why)),
            Detail::Rejections => Self::Rejections(Err(why)),
            Detail::Impact(node) => Self::Impact(node, Err(why)),
            Detail::Timeline(of) => Self::Timeline(of, Err(why)),
            Detail::Instances(of) => Self::Instances(of, Err(why)),
            Detail::Journeys => Self::Journeys(Err(why)),
            Detail::Followed(record) => Self::Followed(record, Err(why)),
            Detail::Trace(name) => Self::Trace(name, Err(why)),
            Detail::Charts(name) => Self::Charts(name, Err(why)),
            Detail::Moment(moment) => Self::Moment(moment, Err(why)),
        }
    }

    /// Whether a recording keeps this message.
    #[must_use]
    pub const fn is_recorded(&self) -> bool {
        !matches!(
            self,
            Self::Earlier(_)
                | Self::Whoami(_)
                | Self::Charts(..)
                | Self::Moment(..)
                | Self::Collected(_)
                | Self::Kept(_)
                | Self::Ended(_)
        )
    }

    /// The detail data that this message has, if it has any.
    #[must_use]
    pub fn detail(&self) -> Option<Detail> {
        Some(match self {
            Self::Chain { name, .. } => Detail::Chain(name.clone()),
            Self::Clients(_) => Detail::Clients,
            Self::Groups(_) => Detail::Groups,
            Self::Playbooks(_) => Detail::Playbooks,
            Self::Users(_) => Detail::Users,
            Self::Group { name, .. } => Detail::Group(name.clone()),
            Self::Topics(_) => Detail::Topics,
            Self::Topic(name, _) => Detail::Topic(name.clone()),
            Self::Why(object, _) => Detail::Why(object.clone()),
            Self::Definition(_) => Detail::Definition,
            Self::Settings(_) => Detail::Settings,
            Self::Whoami(_) => Detail::Whoami,
            Self::Rejections(_) => Detail::Rejections,
            Self::Impact(node, _) => Detail::Impact(*node),
            Self::Timeline(of, _) => Detail::Timeline(of.clone()),
            Self::Instances(of, _) => Detail::Instances(of.clone()),
            Self::Journeys(_) => Detail::Journeys,
            Self::Followed(record, _) => Detail::Followed(record.clone()),
            Self::Trace(name, _) => Detail::Trace(name.clone()),
            Self::Charts(name, _) => Detail::Charts(name.clone()),
            Self::Moment(moment, _) => Detail::Moment(moment.clone()),
            Self::Snapshot(_)
            | Self::Collected(_)
            | Self::Earlier(_)
            | Self::Events(_)
            | Self::Lost { .. }
            | Self::Kept(_)
            | Self::Ended(_) => return None,
        })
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
    Definition,
    Settings,
    Whoami,
    Rejections,
    Impact(NodeId),
    /// The timeline of an object, or of the cluster.
    Timeline(Option<Object>),
    /// The client instances of an object, or all that are connected.
    Instances(Option<Object>),
    /// Where the time goes on each edge of the flow.
    Journeys,
    Followed(RecordName),
    /// Asking for it starts the trace.
    Trace(TraceName),
    /// Charts of an hour, a day or a week.
    Charts(ChartsName),
    /// The timeline up to a moment.
    Moment(Moment),
}

impl Detail {
    /// Whether it is a list that charts are made of.
    #[must_use]
    pub const fn has_charts(&self) -> bool {
        matches!(self, Self::Topics | Self::Groups | Self::Clients)
    }

    /// Whether the nodes give it to every login with a role, and the same to all. Only then may the
    /// visitors of a web console share it.
    #[must_use]
    pub const fn is_for_all_viewers(&self) -> bool {
        match self {
            Self::Settings | Self::Whoami | Self::Followed(_) | Self::Trace(_) => false,
            Self::Chain(_)
            | Self::Clients
            | Self::Groups
            | Self::Playbooks
            | Self::Users
            | Self::Group(_)
            | Self::Topics
            | Self::Topic(_)
            | Self::Why(_)
            | Self::Definition
            | Self::Rejections
            | Self::Impact(_)
            | Self::Timeline(_)
            | Self::Instances(_)
            | Self::Journeys
            | Self::Charts(_)
            | Self::Moment(_) => true,
        }
    }

    /// How often it is requested. What changes slowly, or costs the nodes much, is requested less
    /// often than once a second.
    #[must_use]
    pub const fn every_ms(&self) -> u64 {
        match self {
            Self::Topics | Self::Rejections | Self::Impact(_) => 2_000,
            Self::Timeline(_) | Self::Followed(_) => 2_000,
            Self::Definition | Self::Settings | Self::Instances(_) | Self::Journeys => 5_000,
            Self::Charts(_) | Self::Moment(_) | Self::Whoami => 10_000,
            _ => 1_000,
        }
    }
}

/// A request to a source.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DataRequest {
    /// The detail data to send beside the snapshots.
    pub details: Vec<Detail>,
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
