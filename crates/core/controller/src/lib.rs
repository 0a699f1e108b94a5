//! The decisions of the cluster's controller, and what follows from all segments of a partition.
//!
//! | module | question |
//! |---|---|
//! | [`liveness`] | Which nodes are alive, which are fenced, and how long is a leader's lease valid? |
//! | [`placement`] | Which nodes store the next segment, and which of them is the leader? |
//! | [`seal`] | Where does the open segment of a fenced leader end? |
//! | [`history`] | Has the disk of a node gone back in time, and with whom can it catch up? |
//! | [`repair`] | Which copies of sealed segments are missing, and which node makes them? |
//! | [`retention`] | Which segments are deleted, and is the node's clock right? |
//! | [`consumer_lag`] | How far is a group behind, and when are its unread records deleted? |
//!
//! Everything here is plain structs: events in, results out. No files, sockets, clocks, tasks or
//! randomness. The broker reports events and carries out the results. The decisions of a
//! partition's leader are in `walrus-replication`.

#![warn(clippy::wildcard_enum_match_arm, clippy::float_arithmetic)]

pub mod consumer_lag;
pub mod history;
pub mod liveness;
pub mod placement;
pub mod repair;
pub mod retention;
pub mod seal;
