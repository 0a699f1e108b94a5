//! Why a partition cannot be used now.

use std::sync::Arc;

#[derive(Debug, Clone, thiserror::Error)]
pub enum Unavailable {
    #[error("unknown topic or partition")]
    Unknown,
    #[error("unknown topic id")]
    UnknownId,
    /// Another broker leads its open segment.
    #[error("another broker leads this partition")]
    NotLeader,
    /// Neither the controller nor enough followers have answered recently, so another broker may
    /// lead.
    #[error(
        "this broker has lost contact with the controller and cannot prove that it still leads the partition"
    )]
    NoLease,
    /// Its open segment is from an earlier broker epoch and is being sealed.
    #[error("the partition is recovering: its last segment is being sealed")]
    Sealing,
    /// Loading failed; the next request tries again.
    #[error("cannot open the partition: {0}")]
    Loading(Arc<str>),
}
