//! Requests that ask one broker about many groups or partitions at once.
//!
//! Each method sends exactly one request and does not repeat it, so that its caller can keep a
//! budget. None of them changes anything. Each group or partition has its own result, so that one
//! missing permission does not hide the rest.

mod commits;
mod members;
mod partitions;
mod transactions;

pub use self::{
    commits::Commit,
    members::{GroupKind, Member, Membership},
    partitions::{FirstRecord, LogDirectory, Replica},
    transactions::{OpenTransaction, TransactionalId},
};
use crate::error::Error;

/// The result for each group, topic or partition in a response. A broker may leave some out.
pub type Each<K, V> = Vec<(K, Result<V, Error>)>;

/// The name of a partition.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PartitionName {
    pub topic: String,
    pub index: i32,
}

impl PartitionName {
    pub fn new(topic: &str, index: i32) -> Self {
        Self { topic: topic.to_owned(), index }
    }
}

impl std::fmt::Display for PartitionName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.topic, self.index)
    }
}

/// Each topic with the indexes of its partitions, which have to be next to each other.
fn by_topic(partitions: &[PartitionName]) -> impl Iterator<Item = (&str, Vec<i32>)> {
    let topics = partitions.chunk_by(|one, next| one.topic == next.topic);
    topics.map(|names| (names[0].topic.as_str(), names.iter().map(|name| name.index).collect()))
}
