//! CreateTopics, CreatePartitions and DeleteTopics.
//!
//! Requests are checked with Kafka's rules and messages against this node's copy of the metadata.
//! The metadata checks the command again when it is applied.

mod add_partitions;
mod create;
mod delete;

pub(crate) use self::{
    add_partitions::begin as add_partitions, create::begin as create, delete::begin as delete,
};
