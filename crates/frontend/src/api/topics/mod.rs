//! Creates topics, for CreateTopics and for clients that use a topic which does not exist.
//!
//! New topics are checked with Kafka's rules and messages against this node's copy of the metadata.
//! The metadata checks the command again when it is applied, so a change in between causes an
//! error, never a wrong topic. `plan.rs` checks new topics, `place.rs` places their partitions.

pub mod creation;
mod names;
pub mod place;
pub mod plan;

pub use self::{
    creation::{create_with_defaults, find_or_create},
    names::{check as check_name, is_internal},
    plan::{check_config, check_together},
};
