//! Feature levels: what nodes of several versions may send to each other and write.
//!
//! A level is a number. A release raises it when it writes or sends something that an older release
//! cannot read. Two levels matter:
//!
//! - **The level of a node** is the newest one that its program knows. Nodes send it when they
//!   connect; a node that sends none has level 1. It decides what may be sent to that node.
//! - **The finalised level of the cluster** decides what may be written to the metadata log, to
//!   snapshots and to disk, where any node may read it later. An operator raises it when every node
//!   knows the next one, and it never goes back. Until then a node can return to its older program.
//!
//! The finalised level is the cluster config [`CONFIG`]. Nodes of level 1 store it like any other
//! config.
//!
//! # How to add something that older nodes cannot read
//!
//! 1. Add a variant to [`Feature`] and its level to [`Feature::since`]. All features of one release
//!    have the same level: raise [`FeatureLevel::NEWEST`] only if the current one was released.
//! 2. Check the level before you write or send it. In the metadata log, in a snapshot and on disk:
//!    `metadata.features().allows(Feature::X)`. In a message to one node:
//!    `peer.level.knows(Feature::X)`.
//! 3. A new [`Command`](crate::Command) returns its level from `Command::needs`, and is refused
//!    before that level is finalised. New fields of a snapshot follow its image, see `snapshot.rs`.
//! 4. Do not change what is written at an older level, and keep a test with such bytes.

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Serialize};

use crate::encoding::DecodeError;

/// The cluster config with the finalised level, and the name of the feature in Kafka's tools.
pub const CONFIG: &str = "walrus.version";

/// A greater level includes all smaller ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FeatureLevel(pub u16);

impl FeatureLevel {
    /// The level of releases that send none.
    pub const FIRST: Self = Self(1);
    /// The newest level that this program knows.
    pub const NEWEST: Self = Self(5);

    /// Whether a node of this level can read what the feature writes.
    pub fn knows(self, feature: Feature) -> bool {
        self >= feature.since()
    }

    /// The finalised level in the configs of a cluster.
    pub(crate) fn of(configs: &BTreeMap<String, String>) -> Self {
        let level = configs.get(CONFIG).and_then(|level| level.parse().ok());
        level.map_or(Self::FIRST, Self).max(Self::FIRST)
    }

    /// Checks that this program can read data of this level.
    ///
    /// # Errors
    /// [`DecodeError::Level`], which says which version to start.
    pub fn check_known(self) -> Result<(), DecodeError> {
        if self <= Self::NEWEST { Ok(()) } else { Err(DecodeError::Level { needed: self }) }
    }
}

impl Default for FeatureLevel {
    fn default() -> Self {
        Self::FIRST
    }
}

impl fmt::Display for FeatureLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// What a cluster may write: the features up to its finalised level.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Features(pub(crate) FeatureLevel);

impl Features {
    /// Whether every node of the cluster can read what the feature writes, now and later.
    pub fn allows(self, feature: Feature) -> bool {
        self.0.knows(feature)
    }

    pub const fn level(self) -> FeatureLevel {
        self.0
    }
}

/// Add new ones as described at the head of this file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Feature {
    /// Heartbeats and their responses have full disks and clocks.
    BeatDisksAndClocks,
    /// Commands and snapshots begin with the level that a reader needs.
    NamedLevels,
    /// Topics have config values that a node of level 1 would replace by its defaults, and then
    /// delete records: `cleanup.policy` with `compact`, and larger `max.message.bytes`.
    TopicConfigValues,
    /// Clients may have positions with an older epoch of the leadership that wrote the record.
    /// Nodes of level 1 take such a position for one before a truncation.
    LeadershipEpochs,
    /// Requests between brokers for clients and operators have a connection of their own.
    RequestLane,
    /// The metadata has users, rules and tokens.
    Security,
    /// Logs have transactional batches and markers, and the producer state has version 2.
    Transactions,
    /// Segments have revisions.
    Compaction,
    /// The metadata has client quotas.
    Quotas,
    /// `__consumer_offsets` has the records of groups with the consumer protocol (KIP-848).
    ConsumerGroups,
    /// The write-ahead log has entries for batches that were written straight to their files.
    DirectWrites,
    /// The metadata has a bucket, and segments without replicas.
    Bucket,
    /// Snapshots have the first epoch of each partition's leadership, which is the leader epoch
    /// that clients see. Older nodes show them that of the open segment.
    Leaderships,
    /// Heartbeats and their responses have traffic, the use of disks, and the partitions with
    /// producers without idempotence.
    BeatLoads,
    /// The records of `__transaction_state` name the connections of producers.
    ProducerConnections,
    /// Commands name their authors, and snapshots have the journal.
    Journal,
    /// Requests about lag pass over transaction markers.
    LagWithoutMarkers,
    /// Fewer nodes vote than could, where racks ask for that. Older nodes wait for more voters.
    FewerVoters,
    /// Snapshots travel in pieces, and a restore may be as large as a snapshot.
    SnapshotPieces,
    /// The operations of [`Steer`](crate::Steer).
    Steering,
    /// Chains have entries that stand for manifests in the bucket.
    Manifests,
    /// The metadata log continues in files beside its write-ahead log.
    LogFiles,
    /// The metadata has revoked certificates.
    Revocations,
    /// The bucket can be replaced and removed.
    OtherBucket,
    /// The metadata has the producer state at the end of restored and forked records.
    InheritedState,
    /// Nodes take settings from the configs of the cluster, and groups have configs.
    Settings,
    /// A node has segments or write-ahead logs outside its data directory.
    Disks,
    /// The metadata has links, and any segment may have batches without records.
    Links,
    /// The metadata has schemas, and ACLs for subjects.
    Schemas,
    /// `__consumer_offsets` has the records of share groups and Streams groups.
    Queues,
    /// Chains have unconfirmed replicas and segments that were given up. Committed offsets and the
    /// records of transactions say where in the chain they belong.
    Cuts,
    /// The drain of a disk and the promotion of mirrors are operations.
    DiskAndLinkOperations,
    /// The journal has the commands of operators, with their reasons.
    Reasons,
    /// Compacted segments have transaction markers, and a link can record that its source has them.
    KeptMarkers,
    /// Nodes take the request to release groups that wait for a link.
    ReleasedGroups,
    /// Stored queues say which dead letters were resent.
    ResentLetters,
    /// Topics have Redpanda's names for the configs of schema validation.
    RedpandaConfigs,
    /// One record of the metadata log's ring has several entries that are not committed.
    LogRewrite,
    /// A node that is asked to copy a segment of which it is a replica checks its file, and has
    /// damage healed. Older nodes may fail such a request for ever.
    ReplicaChecks,
    /// Version 0.4.0 keeps files of the write-ahead log as the home of their batches. Later versions
    /// migrate them.
    KeptFiles,
    /// Partitions are pinned to nodes, each with its own replication factor, and topics prefer racks
    /// for their leaders.
    Pins,
    /// The configs of the cluster have subscriptions to the metrics of clients.
    ClientMetrics,
    /// Nodes take the request of an empty node to replace the lost one that had its id.
    Replacements,
    /// Heartbeats and their responses say to which nodes no new connection can be opened.
    BeatDials,
    /// Nodes know further dynamic settings, such as the default of `cleanup.policy`. They also
    /// compare the values that single nodes have for a setting that must be equal.
    FurtherSettings,
    /// The metadata remembers deletions and given-up offsets, and disks have a quarantine.
    Quarantine,
    /// The cluster remembers how far the disk of each node has come, and recognises an older one.
    DiskHistory,
    /// A damaged range inside a segment can be given up.
    DamagedRanges,
    /// Rolls have the reason that a replica is damaged, and a follower can ask for one.
    DamageRolls,
    /// The file with a node's last known time has a checksum.
    ClockChecksum,
    /// The questions of operators have a connection of their own between brokers.
    OperatorLane,
    /// One message to a follower has the appends of many partitions.
    JoinedAppends,
    /// Links have a role and can copy access, a demotion records what the mirror keeps, and a linked
    /// cluster has its own range of schema ids.
    SecondSite,
    /// The journal has the first configs of a user's topic that begins with two underscores. Older
    /// nodes take it for an internal topic.
    UnderscoreTopics,
    /// Nodes know the dynamic setting `cluster.name`.
    ClusterName,
    /// A partition remembers the nodes to which it returns, and its old segments follow it when it
    /// moves for good.
    Homes,
    /// Nodes know `topics.deletion`, and the settings for the replicas of internal topics. They also
    /// apply `max.decompressed.message.bytes` and `cordoned.log.dirs`.
    TopicSafeguards,
    /// A node that registers without a client port gets no segments.
    ControllerOnly,
    /// ACLs and roles name user groups.
    UserGroups,
}

impl Feature {
    /// The first level that includes the feature.
    pub const fn since(self) -> FeatureLevel {
        match self {
            Self::BeatDisksAndClocks
            | Self::NamedLevels
            | Self::TopicConfigValues
            | Self::LeadershipEpochs
            | Self::RequestLane
            | Self::Security
            | Self::Transactions
            | Self::Compaction
            | Self::Quotas
            | Self::ConsumerGroups
            | Self::DirectWrites
            | Self::Bucket => FeatureLevel(2),
            Self::Leaderships
            | Self::BeatLoads
            | Self::ProducerConnections
            | Self::Journal
            | Self::LagWithoutMarkers
            | Self::FewerVoters
            | Self::SnapshotPieces
            | Self::Steering
            | Self::Manifests
            | Self::LogFiles
            | Self::Revocations
            | Self::OtherBucket
            | Self::InheritedState
            | Self::Settings
            | Self::Disks
            | Self::Links
            | Self::Schemas
            | Self::Queues => FeatureLevel(3),
            Self::Cuts
            | Self::DiskAndLinkOperations
            | Self::Reasons
            | Self::KeptMarkers
            | Self::ReleasedGroups
            | Self::Pins
            | Self::ResentLetters
            | Self::RedpandaConfigs
            | Self::LogRewrite
            | Self::ReplicaChecks
            | Self::ClientMetrics
            | Self::BeatDials
            | Self::Replacements
            | Self::FurtherSettings
            | Self::KeptFiles => FeatureLevel(4),
            Self::Quarantine
            | Self::DiskHistory
            | Self::DamagedRanges
            | Self::DamageRolls
            | Self::ClockChecksum
            | Self::OperatorLane
            | Self::JoinedAppends
            | Self::SecondSite
            | Self::UnderscoreTopics
            | Self::Homes
            | Self::TopicSafeguards
            | Self::ControllerOnly
            | Self::UserGroups
            | Self::ClusterName => FeatureLevel(5),
        }
    }
}
