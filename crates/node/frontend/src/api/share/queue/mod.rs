//! The work on queues that no client waits for, or that another node or an operator asks for.
//!
//! ```text
//!  member ── ShareFetch, ShareAcknowledge ──> leader of the partition
//!                                               │ task.rs                │ letters.rs
//!                                               ▼                        ▼
//!                                 coordinator of the group     leader of the dead letter topic
//! ```
//!
//! `encoder.rs` decides what a dead letter contains.
//!
//! Requests between nodes are declared in `peers.rs` and handled in `serve.rs`. The admin API uses
//! `tools.rs`. This is a part of `api`, because it creates topics, lists offsets and changes groups
//! with the code of those requests.

mod encoder;
mod letters;
pub(super) mod peers;
pub(super) mod serve;
pub(super) mod task;
pub(super) mod tools;
