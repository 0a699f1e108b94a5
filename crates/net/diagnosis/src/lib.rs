//! What the documents of the admin API mean: the health of a cluster, why something is as it is,
//! and which changes are events.
//!
//! All rules are pure functions of those documents, so a node, `walrusctl` and the console agree.
//! [`observed`] has those for a cluster that is seen only through Kafka's protocol.

mod arrivals;
pub mod changes;
pub mod health;
pub mod observed;
pub mod progress;
pub mod rejections;
pub mod why;
