//! Everything that the console can show, and links to it.

use walrus_admin_api::finding::{Object, ObjectKind};
use walrus_recording::data::{Moment, PartitionName, RecordName, TraceName};
use walrus_types::{NodeId, PartitionIndex, time::Utc};

use crate::screen::Screen;

/// A screen in the navigation path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Location {
    /// A screen of the whole cluster.
    Screen(Screen),
    /// The segments of a partition.
    Partition(PartitionName),
    Group(String),
    /// The records of a topic, which are its first tab.
    Topic(String),
    /// The partitions of a topic, with its charts.
    Partitions(String),
    /// All configs of a topic.
    Configs(String),
    /// The versions of a subject of the schema registry.
    Versions(Subject),
    /// An explanation.
    Why(Object),
    /// The latest records of a partition.
    Records(PartitionName),
    /// Whether it is safe to stop a node.
    Impact(NodeId),
    /// What has happened to an object.
    Timeline(Object),
    /// The client instances of a client id, a group or a topic.
    Instances(Object),
    /// Who has written a record, and who has got it.
    Followed(RecordName),
    /// The requests of a client, and their responses.
    Trace(TraceName),
    /// A time on a chart, with the timeline up to it.
    Moment(Moment),
}

/// A subject of the schema registry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subject {
    pub name: String,
    /// The version that the selected one is compared with. Without it, that is the one before.
    pub base: Option<i32>,
}

impl Subject {
    #[must_use]
    pub const fn named(name: String) -> Self {
        Self { name, base: None }
    }
}

impl Location {
    /// The tabs of a topic, each with its title.
    #[must_use]
    pub fn topic_tabs(topic: &str) -> [(&'static str, Self); 6] {
        let object = || ObjectKind::Topic.named(topic);
        [
            ("Records", Self::Topic(topic.to_owned())),
            ("Partitions", Self::Partitions(topic.to_owned())),
            ("Configs", Self::Configs(topic.to_owned())),
            ("Instances", Self::Instances(object())),
            ("Timeline", Self::Timeline(object())),
            ("Why", Self::Why(object())),
        ]
    }

    /// The topic of which this is a tab.
    #[must_use]
    pub fn topic_of_tab(&self) -> Option<&str> {
        match self {
            Self::Topic(topic) | Self::Partitions(topic) | Self::Configs(topic) => Some(topic),
            Self::Instances(object) | Self::Timeline(object) | Self::Why(object)
                if object.kind == ObjectKind::Topic =>
            {
                Some(&object.name)
            }
            _ => None,
        }
    }

    /// The timeline of an object, or of the cluster.
    #[must_use]
    pub fn timeline(of: Option<Object>) -> Self {
        of.map_or(Self::Screen(Screen::Timeline), Self::Timeline)
    }

    /// The instances that use an object. A node, like the cluster, is used by all.
    #[must_use]
    pub fn instances(of: Option<Object>) -> Self {
        match of {
            None | Some(Object { kind: ObjectKind::Node, .. }) => Self::Screen(Screen::Instances),
            Some(Object { kind: ObjectKind::Partition, name }) => {
                let topic = partition(&name).map_or(name, |partition| partition.topic);
                Self::Instances(ObjectKind::Topic.named(topic))
            }
            Some(object) => Self::Instances(object),
        }
    }

    /// The name in the header.
    #[must_use]
    pub fn title(&self) -> String {
        match self {
            Self::Screen(screen) => screen.title().to_owned(),
            Self::Partition(name) => name.to_string(),
            Self::Group(name) | Self::Topic(name) => name.clone(),
            Self::Partitions(name) | Self::Configs(name) => name.clone(),
            Self::Versions(subject) => subject.name.clone(),
            Self::Why(object) => format!("why {}", object.name),
            Self::Records(_) => "records".to_owned(),
            Self::Impact(node) => format!("without {node}"),
            Self::Timeline(object) => format!("timeline of {}", object.name),
            Self::Instances(object) => format!("instances of {}", object.name),
            Self::Followed(record) => record.to_string(),
            Self::Trace(name) => format!("trace of {}", name.client),
            Self::Moment(Moment { of: None, at }) => Utc::from(*at).to_string(),
            Self::Moment(Moment { of: Some(object), at }) => {
                format!("{} at {}", object.name, Utc::from(*at))
            }
        }
    }

    /// The screen that lists it.
    #[must_use]
    pub const fn screen(&self) -> Screen {
        match self {
            Self::Screen(screen) => *screen,
            Self::Partition(_) | Self::Topic(_) | Self::Records(_) | Self::Followed(_) => {
                Screen::Topics
            }
            Self::Partitions(_) | Self::Configs(_) => Screen::Topics,
            Self::Versions(_) => Screen::Schemas,
            Self::Trace(_) => Screen::Clients,
            Self::Group(_) => Screen::Groups,
            Self::Impact(_) => Screen::Nodes,
            Self::Moment(Moment { of: None, .. }) => Screen::Overview,
            Self::Why(object)
            | Self::Timeline(object)
            | Self::Instances(object)
            | Self::Moment(Moment { of: Some(object), .. }) => match object.kind {
                ObjectKind::Topic | ObjectKind::Partition => Screen::Topics,
                ObjectKind::Group => Screen::Groups,
                ObjectKind::Client => Screen::Clients,
                ObjectKind::Node => Screen::Nodes,
            },
        }
    }
}

/// A place, and what is selected there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Link {
    pub place: Location,
    /// The name of the row to select.
    pub row: Option<String>,
    /// On the records screen: the search.
    pub find: Option<String>,
}

impl From<Location> for Link {
    fn from(place: Location) -> Self {
        Self { place, row: None, find: None }
    }
}

impl Link {
    /// A row of the list on a screen.
    #[must_use]
    pub fn row(screen: Screen, name: impl Into<String>) -> Self {
        Self { row: Some(name.into()), ..Location::Screen(screen).into() }
    }

    /// Where an object is shown.
    #[must_use]
    pub fn to(kind: ObjectKind, name: &str) -> Self {
        match (kind, partition(name)) {
            (ObjectKind::Topic, _) => Location::Topic(name.to_owned()).into(),
            (ObjectKind::Group, _) => Location::Group(name.to_owned()).into(),
            (ObjectKind::Node, _) => Self::row(Screen::Nodes, name),
            (ObjectKind::Partition, Some(name)) => Location::Partition(name).into(),
            (ObjectKind::Partition | ObjectKind::Client, _) => {
                Location::Why(kind.named(name)).into()
            }
        }
    }

    /// One record, and those after it.
    #[must_use]
    pub fn record(of: PartitionName, offset: i64) -> Self {
        let row = Some(format!("{}/{offset}", of.partition));
        Self { place: Location::Records(of), row, find: Some(format!("@{offset}")) }
    }
}

/// Parses `topic/partition`.
#[must_use]
pub fn partition(given: &str) -> Option<PartitionName> {
    let (topic, partition) = given.rsplit_once('/')?;
    let partition = PartitionIndex(partition.parse().ok()?);
    Some(PartitionName { topic: topic.to_owned(), partition })
}
