//! CreateTopics, CreatePartitions and DeleteTopics.
//!
//! Requests are checked with Kafka's rules and messages against this node's copy of the metadata.
//! The metadata checks the command again when it is applied, so a change in between causes an
//! error, never a wrong topic. `plan.rs` checks new topics, `place.rs` places their partitions.

mod add_partitions;
mod create;
mod creation;
mod delete;
mod names;
mod place;
mod plan;

pub use self::{
    add_partitions::begin as add_partitions,
    create::begin as create,
    creation::{create_with_defaults, find_or_create},
    delete::begin as delete,
    names::{check as check_name, is_internal},
    plan::{check_config, check_together},
};
