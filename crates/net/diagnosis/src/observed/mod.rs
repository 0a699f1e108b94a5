//! The rules for a cluster that is seen only through Kafka's protocol.
//!
//! Such a cluster shows lists of replicas in place of segments, so its health and the impact of a
//! stop follow from those lists. Groups have the same rules as in a Walrus cluster. Whatever could
//! not be seen is named, and never counts as being in order.

mod health;
mod impact;
mod replicas;
#[cfg(test)]
mod tests;
mod why;

pub use self::{
    health::{health, holding},
    impact::impact,
    why::{cluster, group, node, topic, with_limits},
};
