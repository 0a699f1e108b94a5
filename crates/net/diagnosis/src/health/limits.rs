//! Limits announce themselves before they are reached.

use walrus_types::{NodeId, size::Size};

use walrus_admin_api::finding::{Finding, FindingCode, note, warning};

/// A limit is a finding from this share on.
const PERCENT: u64 = 80;

/// Something of which a node or the cluster can have only so much.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Limit {
    Partitions,
    /// Those that were removed count too.
    NodeIds,
    /// The bytes of a snapshot.
    Metadata,
    SchemaVersions,
    SchemaBytes,
    Connections(NodeId),
    OpenFiles(NodeId),
    /// Of the node's fullest coordinator.
    Groups(NodeId),
    TransactionalIds(NodeId),
    /// Of the fullest partition that the node leads.
    Producers(NodeId),
}

impl Limit {
    /// The finding, if so much is used that there is one.
    pub fn near(self, used: u64, max: u64) -> Option<Finding> {
        if u128::from(used) * 100 < u128::from(max) * u128::from(PERCENT) {
            return None;
        }
        let (code, noun, next) = self.words();
        let shown = |n: u64| {
            if matches!(self, Self::Metadata | Self::SchemaBytes) {
                Size(n).to_string()
            } else {
                n.to_string()
            }
        };
        let has = format!("has {} {noun}, and its limit is {}", shown(used), shown(max));
        let found = match self {
            Self::Connections(node) | Self::OpenFiles(node) | Self::Groups(node) => {
                warning(code, node, format!("{node} {has}"))
            }
            // At these limits the oldest ones make room.
            Self::TransactionalIds(node) | Self::Producers(node) => {
                note(code, node, format!("{node} {has}"))
            }
            Self::Partitions
            | Self::NodeIds
            | Self::SchemaVersions
            | Self::SchemaBytes
            | Self::Metadata => warning(code, "cluster", format!("the cluster {has}")),
        };
        Some(found.next(next))
    }

    /// The code, what is counted, and the next step.
    const fn words(self) -> (FindingCode, &'static str, &'static str) {
        match self {
            Self::Partitions => (
                FindingCode::PartitionsNearLimit,
                "partitions",
                "at the limit no topic can be created; find unused ones: walrusctl topic list",
            ),
            Self::NodeIds => (
                FindingCode::NodeIdsNearLimit,
                "node ids",
                "at the limit no new id can join; give new nodes the ids of removed ones",
            ),
            Self::Metadata => (
                FindingCode::MetadataNearLimit,
                "of metadata",
                "at the limit no node can join or return; make fewer segments with a larger \
                 segment.bytes or segment.ms",
            ),
            Self::SchemaVersions | Self::SchemaBytes => (
                FindingCode::SchemasNearLimit,
                if matches!(self, Self::SchemaBytes) { "of schemas" } else { "schema versions" },
                "at the limit no schema can be registered; walrusctl schema delete --permanent",
            ),
            Self::Connections(_) => (
                FindingCode::ConnectionsNearLimit,
                "client connections",
                "at the limit clients are refused; raise client.connections-max and send SIGHUP",
            ),
            Self::OpenFiles(_) => (
                FindingCode::FilesNearLimit,
                "open files",
                "at the limit clients and writes wait; raise it (ulimit -n, LimitNOFILE)",
            ),
            Self::Groups(_) => (
                FindingCode::GroupsNearLimit,
                "groups in one coordinator",
                "at the limit new groups are refused; find unused ones: walrusctl group list",
            ),
            Self::TransactionalIds(_) => (
                FindingCode::TransactionalIdsNearLimit,
                "transactional ids in one coordinator",
                "at the limit unused ids expire early; let applications keep their ids",
            ),
            Self::Producers(_) => (
                FindingCode::ProducersNearLimit,
                "producer ids in one partition",
                "at the limit the oldest are forgotten, and their retries can be duplicates; let \
                 applications keep their producers",
            ),
        }
    }
}
