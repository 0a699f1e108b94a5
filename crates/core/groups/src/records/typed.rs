//! The records of share groups and Streams groups. Kafka's tools skip them.
//!
//! ```text
//! key    i16 1000 · string group
//! value  i16 version (0) · postcard(TypedRecord)
//! ```

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use walrus_queues::Stored;
use walrus_types::{
    TimestampMs, TopicPartition,
    fields::{DecodeError, Reader, put_text},
};
use walrus_wire::streams::{Endpoint, KeyValue, Topology};

pub(super) const KIND: i16 = 1000;
const VERSION: i16 = 0;

/// Each replaces the earlier ones about its [`Part`]. `None` deletes that.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TypedRecord {
    ShareEpoch(i32),
    Sharer(String, Option<Box<Seat<Sharer>>>),
    Queue(TopicPartition, Option<StoredQueue>),
    StreamsEpoch { epoch: i32, empty_since: TimestampMs, shut_down_by: Option<String> },
    Topology(Topology),
    Thread(String, Option<Box<Seat<Thread>>>),
}

/// What a record is about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    Epoch,
    Topology,
    Member(String),
    Queue(TopicPartition),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredQueue {
    pub topic: String,
    pub stored: Stored,
}

/// A member, with what its type of group adds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seat<M> {
    pub epoch: i32,
    /// A member that has missed a response still sends this one.
    pub previous_epoch: i32,
    pub rack: Option<String>,
    pub client_id: String,
    pub client_host: String,
    pub own: M,
}

/// A member of a share group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sharer {
    pub topics: BTreeSet<String>,
    pub assigned: BTreeSet<TopicPartition>,
}

/// A member of a Streams group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Thread {
    pub process: String,
    pub endpoint: Option<Endpoint>,
    pub tags: Vec<KeyValue>,
    pub rebalance_timeout_ms: u32,
    /// Each with the member epoch that gave it.
    pub assigned: BTreeMap<Task, (Role, i32)>,
    /// Those that it has to give up before its next epoch.
    pub revoking: BTreeMap<Task, (Role, i32)>,
}

/// Ordered by partition first, so that any stretch of tasks mixes the subtopologies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Task {
    pub partition: i32,
    /// Its index in the topology.
    pub subtopology: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Role {
    Active,
    Standby,
}

impl TypedRecord {
    pub(super) fn encode(&self, group: &str) -> (Vec<u8>, Option<Vec<u8>>) {
        let mut key = KIND.to_be_bytes().to_vec();
        put_text(&mut key, group);
        (key, Some(postcard::to_extend(self, VERSION.to_be_bytes().to_vec()).expect("plain data")))
    }

    pub(super) fn decode(value: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(value, "value");
        match reader.i16()? {
            VERSION => postcard::from_bytes(reader.rest()).map_err(|_damaged| reader.cut()),
            other => Err(DecodeError::Version(other)),
        }
    }
}
