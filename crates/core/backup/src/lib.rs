//! Decides what goes to the bucket, what leaves it, and what a restore gets back. It has no clock,
//! no sockets and no files: `crates/node/broker/src/backup` and `crates/node/operator/src/bucket`
//! carry the decisions out.
//!
//! [`names`] has the layout of the bucket. [`object`], [`tail`], [`manifest`] and [`footer`] have the
//! formats. [`upload`] decides which node uploads a segment, [`sweep`] what is deleted, [`restore`]
//! what comes back, and [`follow`] what a read-only cluster takes over. [`exposure`] computes the age
//! of the records that only nodes have, and [`behind`] says when that is too much.

pub mod behind;
pub mod exposure;
pub mod follow;
pub mod footer;
pub mod manifest;
pub mod names;
pub mod object;
pub mod restore;
mod revisions;
pub mod sweep;
pub mod tail;
pub mod upload;
