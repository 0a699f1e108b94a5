//! What the controller needs from outside: the metadata quorum, other brokers, clocks. Implemented
//! by the broker, and by a fake in tests.

use std::{sync::Arc, time::Duration};

use tokio::sync::watch;
use walrus_config::RepairConfig;
use walrus_controller::seal::Report;
use walrus_metadata::{Address, Command, Metadata, Reply, Topic, quorum::MembershipChange};
use walrus_raft::{LeaderAndTerm, MembershipError, ProposeError, RaftId};
use walrus_replication::{Held, ReplicaId, UptimeMs, Writer};
use walrus_types::{NodeId, Offset, SegmentId, StorageId, TimestampMs};

use crate::{
    controller::messages::{BeatReply, Orders},
    nodes::TopicTerms,
    peer::PeerError,
    replica::messages::{RepairOrder, RepairReply},
};

/// Timeout for a broker to fence, flush and report.
pub(super) const FENCE_MAX: Duration = Duration::from_secs(10);

/// Records that a replica of a fenced segment has to copy from another replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Copying {
    pub(crate) segment: SegmentId,
    /// The replica that has them.
    pub(crate) from_member: ReplicaId,
    /// The replica that lacks them.
    pub(crate) to_member: ReplicaId,
    /// The log end offset of `to_member`.
    pub(crate) from: Offset,
    /// The log end offset that it should reach.
    pub(crate) to: Offset,
}

/// A fence request to a replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Fencing {
    /// The broker epoch that must not write any more.
    pub(crate) fenced: Writer,
    /// The metadata index of the fence.
    pub(crate) index: u64,
    /// The segments whose log end the replica reports.
    pub(crate) segments: Vec<SegmentId>,
}

pub(crate) trait Cluster: Send + Sync + 'static {
    /// This broker.
    fn me(&self) -> ReplicaId;

    /// For durations.
    fn uptime(&self) -> UptimeMs;

    /// For timestamps in the metadata.
    fn now(&self) -> TimestampMs;

    fn views(&self) -> watch::Receiver<Arc<Metadata>>;

    fn leadership(&self) -> watch::Receiver<LeaderAndTerm>;

    fn terms_of(&self, topic: &Arc<Topic>) -> TopicTerms;

    fn repair_config(&self) -> RepairConfig;

    /// Proposes a command. When it returns, this broker has applied it.
    fn propose(&self, command: Command)
    -> impl Future<Output = Result<Reply, ProposeError>> + Send;

    /// Writes the reason of a fence to the journal. The fence does not depend on that.
    fn note_fence(
        &self,
        fence: walrus_controller::liveness::Fence,
    ) -> impl Future<Output = ()> + Send;

    /// Sends a fence request and returns the reports.
    fn fence(
        &self,
        node: NodeId,
        fencing: Fencing,
    ) -> impl Future<Output = Result<Vec<(SegmentId, Report)>, PeerError>> + Send;

    /// Makes a replica copy what it lacks, and returns what it has then.
    fn copy(
        &self,
        copying: Copying,
    ) -> impl Future<Output = Result<Option<Held>, PeerError>> + Send;

    /// Makes a broker copy a sealed segment, and returns the progress.
    fn repair(
        &self,
        node: NodeId,
        order: RepairOrder,
    ) -> impl Future<Output = Result<RepairReply, PeerError>> + Send;

    /// Asks a leader to roll segments.
    fn order(
        &self,
        node: NodeId,
        orders: Orders,
    ) -> impl Future<Output = Result<(), PeerError>> + Send;

    /// Whether the peer port refuses connections: the process is gone.
    fn is_refused(&self, at: Address) -> impl Future<Output = bool> + Send;

    /// Whether the broker with this disk has a connection to this one for its heartbeats.
    fn has_connection_from(&self, storage: StorageId) -> bool;

    /// Sends a heartbeat to the leader of the metadata quorum.
    fn beat(&self, leader: RaftId) -> impl Future<Output = Result<BeatReply, PeerError>> + Send;

    /// The controller answered the heartbeat that was sent at `sent`.
    fn beat_answered(&self, sent: UptimeMs, reply: &BeatReply);

    /// Milliseconds since a majority of voters last answered this broker, if it leads the metadata
    /// quorum.
    fn quorum_age_ms(&self) -> Option<u64>;

    /// Waits until this broker, the leader in `term`, has applied everything committed before.
    /// Returns false when the metadata quorum has stopped.
    fn caught_up(&self, term: u64) -> impl Future<Output = bool> + Send;

    /// The process of the leader of the metadata quorum has ended.
    fn leader_is_gone(&self);

    /// Starts an election because the leader's process is gone.
    fn elect(&self);

    /// The members of the metadata quorum.
    fn members(&self) -> Vec<walrus_raft::QuorumMember>;

    fn change_membership(
        &self,
        change: MembershipChange,
    ) -> impl Future<Output = Result<(), MembershipError>> + Send;
}
