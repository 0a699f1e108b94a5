//! Types that every other crate uses: ids, offsets, epochs, the record batch header and limits.
//!
//! Owns no I/O, no clock and no state but the counters of [`rare`] branches. Where to read next:
//! [`batch`] draws the one byte format that crosses all layers, [`limits`] has the bounds of requests
//! and topics, [`planted`] lists the bugs that tests plant, [`chance`] is their seeded random
//! generator, [`time`] formats timestamps and recognises impossible ones, [`hash`] the hash of digests.
//! [`text`] makes what users wrote safe to print.

mod acl_name;
pub mod batch;
pub mod chance;
mod endpoint;
pub mod fields;
pub mod hash;
mod ids;
pub mod internal_topics;
pub mod limits;
pub mod marker;
mod offset;
pub mod partitioner;
pub mod planted;
pub mod rare;
pub mod settings;
pub mod size;
pub mod text;
pub mod time;
pub mod units;
pub mod wakes;

pub use acl_name::AclName;
pub use endpoint::{Endpoint, NotAnEndpoint};
pub use ids::{
    BrokerEpoch, ClusterId, NodeId, OperationId, ParseIdError, PartitionIndex, PlanId, ReplicaId,
    RevisedEpoch, SegmentId, StorageId, TopicId, TopicPartition,
};
pub use offset::{Epoch, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs, UptimeMs};
