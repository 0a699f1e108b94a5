//! The partitions that this broker leads.
//!
//! [`Partition`] is the only writer of its open segment. `walrus-replication` decides;
//! [`Partition`] passes bytes to the store, keeps waiting requests, and carries out the decisions.
//! [`load`] creates a partition from the store and the metadata, [`registry`] keeps loaded ones,
//! [`roll`] proposes new segments, [`read`] finds the bytes for fetches.

pub mod aborted;
mod access;
mod append;
mod confirm;
pub mod contact;
mod cut;
mod end;
mod epochs;
pub(crate) mod failures;
pub mod follower_events;
mod followers;
pub mod hand_over;
pub mod leader_context;
pub mod load;
mod log_limit;
mod logged_rolls;
mod markers;
mod members;
mod mirror;
mod outcome;
pub mod read;
mod receipts;
mod refused;
pub mod registry;
pub mod remote_read;
mod restart_end;
pub mod resume;
pub mod roll;
mod roll_queue;
mod room;
pub(crate) mod sealed_transactions;
pub mod served;
pub mod ticks;
mod unavailable;
mod waiters;

pub use append::{Marks, Partition};
pub use end::{SealOutcome, Successor};
pub use epochs::EpochDeadline;
pub use failures::Attempt;
pub use markers::{MarkerOrigin, MarkerSender};
pub use outcome::{Appended, Outcome, Prepared};
pub use receipts::{Answer, Receipt, Receipts};
pub use refused::{Origin, SharedPipeline};
pub use walrus_replication::{Acks, AppendFailure};
