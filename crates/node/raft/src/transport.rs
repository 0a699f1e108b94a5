//! The transport for requests between nodes. The broker implements it; `message.rs` has the
//! encoding of the quorum's own requests.

use std::{fmt, time::Duration};

use bytes::Bytes;
use futures::future::BoxFuture;

use crate::types::{RaftId, RaftPeer};

/// The receiver of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Destination {
    /// The expected disk. A node with another disk at that address must not handle the request.
    pub member: RaftId,
    pub peer: RaftPeer,
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (storage {})", self.peer, self.member)
    }
}

/// Each lane is a connection of its own, so that long transfers do not delay urgent requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Lane {
    /// Short and urgent requests: Raft entries, votes, proposals.
    Control,
    /// Snapshots.
    Bulk,
    /// Records from a partition leader to its followers.
    Append,
    /// Records of sealed segments for a copy. Long transfers that no client waits for.
    Copy,
    /// What one broker asks another for a client or an operator who waits.
    Request,
    /// The questions of operators, which must not wait behind the work for clients.
    Operator,
}

/// Why a request has no response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The request did not leave this node, so it had no effect.
    #[error("not sent: {0}")]
    NotSent(String),
    /// The request may have arrived and may still have an effect.
    #[error("no response: {0}")]
    NoAnswer(String),
}

/// Sends requests to other nodes.
pub trait Transport: fmt::Debug + Send + Sync + 'static {
    /// Sends `request` and waits up to `limit` for the response.
    fn call(
        &self,
        to: Destination,
        lane: Lane,
        request: Bytes,
        limit: Duration,
    ) -> BoxFuture<'_, Result<Bytes, CallError>>;
}

/// The transport of a quorum that never has a second member.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoPeers;

impl Transport for NoPeers {
    fn call(
        &self,
        to: Destination,
        _lane: Lane,
        _request: Bytes,
        _limit: Duration,
    ) -> BoxFuture<'_, Result<Bytes, CallError>> {
        let why = format!("this node has no connection to other nodes, so it cannot reach {to}");
        Box::pin(std::future::ready(Err(CallError::NotSent(why))))
    }
}
