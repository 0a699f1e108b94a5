//! Limits announce themselves before they are reached.

use walrus_admin_api::finding::{Finding, FindingCode, note, warning, whole};
use walrus_types::{NodeId, size::Size};

/// A limit is a finding from this share on.
const PERCENT: u64 = 80;

/// Something of which a node or the cluster can have only so much.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Limit {
    Partitions,
    /// The ids of removed nodes count too.
    NodeIds,
    /// The bytes of a snapshot.
    Metadata,
    SchemaVersions,
    SchemaBytes,
    Connections(NodeId),
    OpenFiles(NodeId),
    /// The groups of the node's fullest coordinator.
    Groups(NodeId),
    TransactionalIds(NodeId),
    /// The producer ids of the fullest partition that the node leads.
    Producers(NodeId),
}

/// What the finding about one limit says.
struct Wording {
    code: FindingCode,
    /// What is counted.
    noun: &'static str,
    next: &'static str,
}

impl Limit {
    /// The finding, if so much is used that there is one.
    pub fn near(self, used: u64, max: u64) -> Option<Finding> {
        if u128::from(used) * 100 < u128::from(max) * u128::from(PERCENT) {
            return None;
        }
        let Wording { code, noun, next } = self.wording();
        let shown = |amount: u64| {
            if matches!(self, Self::Metadata | Self::SchemaBytes) {
                Size(amount).to_string()
            } else {
                whole(i64::try_from(amount).unwrap_or(i64::MAX))
            }
        };
        let has = format!("has {} {noun}, and its limit is {}", shown(used), shown(max));
        let found = match self {
            Self::Connections(node) | Self::OpenFiles(node) | Self::Groups(node) => {
                warning(code, node, format!("{node} {has}"))
            }
            // These are only notes, because at their limits the oldest ids make room.
            Self::TransactionalIds(node) | Self::Producers(node) => {
                note(code, node, format!("{node} {has}"))
            }
            Self::Partitions
            | Self::NodeIds
            | Self::SchemaVersions
            | Self::SchemaBytes
            | Self::Metadata => warning(code, "cluster", format!("the cluster {has}")),
        };
        let found = found.next(next);
        if matches!(self, Self::SchemaVersions | Self::SchemaBytes) {
            return Some(found.last_resort(
                "walrusctl schema delete --permanent",
                "the schema, without which its records cannot be decoded",
            ));
        }
        Some(found)
    }

    const fn wording(self) -> Wording {
        match self {
            Self::Partitions => Wording {
                code: FindingCode::PartitionsNearLimit,
                noun: "partitions",
                next: "at the limit no topic can be created; find unused ones: walrusctl topic list",
            },
            Self::NodeIds => Wording {
                code: FindingCode::NodeIdsNearLimit,
                noun: "node ids",
                next: "at the limit no new id can join; give new nodes the ids of removed ones",
            },
            Self::Metadata => Wording {
                code: FindingCode::MetadataNearLimit,
                noun: "of metadata",
                next: "at the limit no node can join or return; make fewer segments with a larger \
                       segment.bytes or segment.ms",
            },
            Self::SchemaVersions | Self::SchemaBytes => Wording {
                code: FindingCode::SchemasNearLimit,
                noun: if matches!(self, Self::SchemaBytes) {
                    "of schemas"
                } else {
                    "schema versions"
                },
                next: "at the limit no schema can be registered; find unused ones: walrusctl \
                       schema list",
            },
            Self::Connections(_) => Wording {
                code: FindingCode::ConnectionsNearLimit,
                noun: "client connections",
                next: "at the limit clients are rejected; raise client.connections-max and send \
                       SIGHUP",
            },
            Self::OpenFiles(_) => Wording {
                code: FindingCode::FilesNearLimit,
                noun: "open files",
                next: "at the limit clients and writes wait; raise it (ulimit -n, LimitNOFILE)",
            },
            Self::Groups(_) => Wording {
                code: FindingCode::GroupsNearLimit,
                noun: "groups in one coordinator",
                next: "at the limit new groups are rejected; find unused ones: walrusctl group \
                     list",
            },
            Self::TransactionalIds(_) => Wording {
                code: FindingCode::TransactionalIdsNearLimit,
                noun: "transactional ids in one coordinator",
                next: "at the limit unused ids expire early; make applications reuse their ids",
            },
            Self::Producers(_) => Wording {
                code: FindingCode::ProducersNearLimit,
                noun: "producer ids in one partition",
                next: "at the limit the oldest are forgotten, and their retries can be \
                       duplicates; make applications reuse their producers",
            },
        }
    }
}
