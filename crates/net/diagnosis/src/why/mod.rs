//! Why a group, a client, a topic, a partition or a node is as it is. Pure functions of the other
//! documents.

mod group;
mod link;
mod queue;
mod traffic;

pub use self::{
    group::{group, is_too_slow},
    link::linked_group,
    traffic::{client, node, partition, topic},
};

#[cfg(test)]
mod tests;
