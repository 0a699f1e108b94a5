//! The transaction coordinator's decisions: transactional ids, their producers and transactions.
//!
//! ```text
//!           add a partition             EndTxn, timeout, InitProducerId           all markers written
//!   Empty ------------------> Ongoing --------------------------------> Prepare* -----------------> Complete*
//!     ^                          ^                                                                     |
//!     +---- InitProducerId ------+----------------------- add a partition -----------------------------+
//! ```
//!
//! A [`Coordinator`] decides for one partition of `__transaction_state`. This crate is pure: there
//! are no files, sockets, clocks, tasks or random numbers.
//!
//! A change takes effect in memory at once and becomes a record with the whole state of its id.
//! Nothing leaves the node before that record is committed: the caller holds back the response, and
//! markers are requested only then. So the next change need not wait for the last one, and both
//! share a flush. If an append fails, the caller loads a new coordinator from the log.
//!
//! Where to read next: `transaction.rs` has the rules for one id, `coordinator.rs` the interface,
//! `connections.rs` the rule for delayed requests, `history.rs` the rules for
//! logs that are cut, `record.rs` the bytes.

#![warn(clippy::wildcard_enum_match_arm, clippy::float_arithmetic)]

mod connections;
mod coordinator;
mod errors;
mod history;
mod limits;
mod record;
mod transaction;

pub use connections::{Connection, RecordedConnection};
pub use coordinator::{AppendId, At, Coordinator, Effect, Loader, Markers, Sender};
pub use errors::TransactionError;
pub use history::{Divided, History, LogEnd, Logs, TransactionOutcome};
pub use limits::{ID_BYTES_MAX, IDS_MAX, IN_FLIGHT_MAX, PARTITIONS_MAX, REMEMBERED_PARTITIONS_MAX};
pub use record::Record;
pub use transaction::{NamedPartition, Protocol, State, Transaction};
