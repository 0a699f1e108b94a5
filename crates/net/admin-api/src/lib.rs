//! The documents and errors of the admin API. `crates/net/diagnosis` derives health and events from
//! them.
//!
//! The documents are part of `/v1`: fields are added, never renamed or removed. The routes are in
//! `walrusd/src/admin/v1`, the tables for a terminal in `walrusctl`.
//! The parts that the broker fills in are defined in `crates/net/admin-parts`.
//! Read next: [`cluster`] and [`node`] for the state, [`health`] for the verdict on it, [`event`]
//! for changes, `crates/net/admin-client` for a client.

pub mod acl;
pub mod bucket;
pub mod cluster;
pub mod connection;
pub mod cut;
pub mod definition;
pub mod disk;
mod document;
pub mod edit;
mod escape;
pub mod event;
pub mod fault;
pub mod features;
pub mod finding;
pub mod follow;
pub mod gate;
pub mod gc;
pub mod group;
pub mod health;
pub mod history;
pub mod impact;
pub mod instance;
pub mod link;
pub mod login;
pub mod node;
pub mod observed;
pub mod operation;
pub mod overload;
pub mod partition;
pub mod plan;
pub mod playbook;
pub mod preview;
pub mod probe;
pub mod quarantine;
pub mod queue;
pub mod raft;
pub mod rejection;
pub mod schema;
pub mod security;
pub mod snapshot;
pub mod timeline;
pub mod topic;
pub mod trace;
pub mod transaction;
pub mod usage;
pub mod why;

pub use document::{API_VERSION, Document, Head, Kind};
pub use escape::{escape, unescape};
use walrus_admin_parts::names;
pub use walrus_admin_parts::{
    ApiError, Code, ErrorDocument, LastResort, advice_lines, compaction, rack, scrub,
};
pub use walrus_settings_file::{properties, text as settings, yaml};
pub use walrus_types::{
    Endpoint, NotAnEndpoint,
    text::{in_shell, printable, printable_bytes, printable_lines},
};
