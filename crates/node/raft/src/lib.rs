//! The metadata quorum: openraft, with its log, vote and snapshots on disk.
//!
//! No other crate uses openraft. [`MetadataNode`] replicates commands, returns the replies of
//! [`walrus_metadata::Metadata`] and publishes the current state. It does not interpret commands.
//!
//! ```text
//!  propose ─> openraft ─> log/ ──> WAL in raft_meta/wal/          append, flush, commit
//!                │  └───> network.rs ─> Transport ─> quorum.rs of the other nodes
//!                └──────> machine.rs ─> Metadata::apply ─> views, replies
//!                             └───────> snapshots.rs               then log/ purges its entries
//! ```
//!
//! Where to read next: `node.rs` has the API, `log/mod.rs` says what is durable when, and
//! `elections.rs` has the timers.

mod aside;
mod author;
mod config;
mod elections;
mod file;
mod gate;
mod identity;
mod log;
mod machine;
mod membership;
mod message;
mod metrics;
mod network;
mod node;
mod pieces;
mod propose;
mod quorum;
mod read;
mod recover;
mod snapshots;
mod standing;
mod status;
mod stored;
#[cfg(test)]
mod suite;
mod transport;
mod trim;
mod types;
mod watch;

pub use aside::{kept_aside, set_aside};
pub use author::{current as author, on_behalf_of};
pub use config::RaftConfig;
pub use file::FileError;
pub use gate::{Gate, Progress};
pub use identity::{Identity, IdentityError};
pub use log::{LogInconsistency, LogOpenError};
pub use membership::{MembershipError, QuorumMember};
pub use node::{MetadataNode, OpenError, Opened, Start};
pub use propose::ProposeError;
pub use quorum::Quorum;
pub use read::NotCurrent;
pub use recover::recover;
pub use standing::Standing;
pub use stored::{Gaps, Stored};
pub use transport::{CallError, Destination, Lane, NoPeers, Transport};
pub use types::{QuorumReplica, QuorumStatus, RaftId, RaftPeer};
pub use watch::LeaderAndTerm;
