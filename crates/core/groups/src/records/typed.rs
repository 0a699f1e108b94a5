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

/// A record of a share group or a Streams group. It replaces the earlier ones about its [`Part`].
/// `None` deletes a member or a queue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TypedRecord {
    /// The group epoch of a share group.
    ShareEpoch(i32),
    /// A member of a share group, by its id.
    Sharer(String, Option<Box<Seat<Sharer>>>),
    /// The queue of a share group in a partition.
    Queue(TopicPartition, Option<StoredQueue>),
    /// The group epoch of a Streams group, with what else concerns the whole group.
    StreamsEpoch {
        epoch: i32,
        /// When a member left last.
        empty_since: TimestampMs,
        /// The member that has asked the application to shut down.
        shut_down_by: Option<String>,
    },
    /// The topology of a Streams group.
    Topology(Topology),
    /// A member of a Streams group, by its id.
    Thread(String, Option<Box<Seat<Thread>>>),
}

/// The part of a group that a record is about. The records of one append have this order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    Epoch,
    Topology,
    /// The member with this id.
    Member(String),
    Queue(TopicPartition),
}

/// A queue in the records of its group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredQueue {
    /// The name of its topic, which is still needed when the topic and its id are gone.
    pub topic: String,
    pub stored: Stored,
}

/// What a group stores about a member.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seat<M> {
    /// The member epoch: the last group epoch whose target the member has begun to take.
    pub epoch: i32,
    /// A member that has missed a response still sends this epoch.
    pub previous_epoch: i32,
    pub rack: Option<String>,
    pub client_id: String,
    pub client_host: String,
    /// What the type of the group adds: a [`Sharer`] or a [`Thread`].
    pub own: M,
}

/// A member of a share group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sharer {
    /// The names of the topics to which it is subscribed.
    pub topics: BTreeSet<String>,
    pub assigned: BTreeSet<TopicPartition>,
}

/// A member of a Streams group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Thread {
    /// The id of its process. The threads of a process share one directory for the state of tasks.
    pub process: String,
    /// Where its process serves interactive queries.
    pub endpoint: Option<Endpoint>,
    pub tags: Vec<KeyValue>,
    /// How long it may take to give up tasks.
    pub rebalance_timeout_ms: u32,
    /// Its tasks, each with its role and the member epoch that gave it.
    pub assigned: BTreeMap<Task, (Role, i32)>,
    /// The tasks that it has to give up before it gets its next epoch, in the same form.
    pub revoking: BTreeMap<Task, (Role, i32)>,
}

/// The work of one subtopology on one partition of each of its input topics.
///
/// Tasks are ordered by partition first, so that any stretch of them mixes the subtopologies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Task {
    pub partition: i32,
    /// The index of the subtopology in the topology.
    pub subtopology: usize,
}

/// What a thread does for a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Role {
    /// It processes the records.
    Active,
    /// It keeps a copy of the task's state, so that it can take over quickly.
    Standby,
}

impl TypedRecord {
    pub(super) fn encode(&self, group: &str) -> (Vec<u8>, Option<Vec<u8>>) {
        let mut key = KIND.to_be_bytes().to_vec();
        put_text(&mut key, group);
        let mut value = VERSION.to_be_bytes().to_vec();
        postcard::to_extend(self, &mut value).expect("plain data");
        (key, Some(value))
    }

    pub(super) fn decode(value: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(value, "value");
        match reader.i16()? {
            VERSION => postcard::from_bytes(reader.rest()).map_err(|_damaged| reader.cut()),
            other => Err(DecodeError::Version(other)),
        }
    }
}
