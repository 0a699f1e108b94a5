//! The messages of share groups (KIP-932) that carry records or offsets. Unlike those of
//! kafka-protocol, they are written without a copy of their records.
//!
//! Fields are in the order of the wire. `= N..` gives the versions that have a field.

use walrus_types::{Offset, TopicId};

use crate::flexible::{Batches, api, structs};

api!(ShareFetch, ShareFetchRequest, ShareFetchResponse);
api!(ShareAcknowledge, ShareAcknowledgeRequest, ShareAcknowledgeResponse);
api!(DescribeShareGroupOffsets, DescribeOffsetsRequest, DescribeOffsetsResponse);

structs! {
    ShareFetchRequest {
        group: Option<String>,
        member: Option<String>,
        session_epoch: i32,
        max_wait_ms: i32,
        min_bytes: i32,
        max_bytes: i32,
        max_records: i32,
        batch_size: i32,
        acquire_mode: i8 = 2..,
        is_renewal: bool = 2..,
        topics: Vec<NamedTopic>,
        forgotten: Vec<ForgottenTopic>,
    }
    ShareAcknowledgeRequest {
        group: Option<String>,
        member: Option<String>,
        session_epoch: i32,
        is_renewal: bool = 2..,
        topics: Vec<NamedTopic>,
    }
    NamedTopic { id: TopicId, partitions: Vec<NamedPartition> }
    NamedPartition { index: i32, acknowledgements: Vec<Acknowledgement> }
    /// `types` has one entry for the whole range, or one for each offset.
    Acknowledgement { first: Offset, last: Offset, types: Vec<i8> }
    ForgottenTopic { id: TopicId, partitions: Vec<i32> }

    ShareFetchResponse {
        throttle_time_ms: i32,
        error_code: i16,
        error_message: Option<String>,
        lock_ms: i32,
        topics: Vec<FetchedTopic>,
        nodes: Vec<Node>,
    }
    FetchedTopic { id: TopicId, partitions: Vec<FetchedPartition> }
    FetchedPartition {
        index: i32,
        error_code: i16,
        error_message: Option<String>,
        acknowledge_error_code: i16,
        acknowledge_error_message: Option<String>,
        leader: Leader,
        records: Batches,
        acquired: Vec<Acquired>,
    }
    Acquired { first: Offset, last: Offset, delivery_count: i16 }
    /// The current leader of a partition. Both fields are -1 if the response names none.
    Leader { id: i32, epoch: i32 }
    Node { id: i32, host: String, port: i32, rack: Option<String> }

    ShareAcknowledgeResponse {
        throttle_time_ms: i32,
        error_code: i16,
        error_message: Option<String>,
        lock_ms: i32 = 2..,
        topics: Vec<AcknowledgedTopic>,
        nodes: Vec<Node>,
    }
    AcknowledgedTopic { id: TopicId, partitions: Vec<AcknowledgedPartition> }
    AcknowledgedPartition {
        index: i32,
        error_code: i16,
        error_message: Option<String>,
        leader: Leader,
    }

    DescribeOffsetsRequest { groups: Vec<WantedGroup> }
    /// A group to describe. If `topics` is `None`, the request is for all its topics.
    WantedGroup { group: String, topics: Option<Vec<WantedTopic>> }
    WantedTopic { name: String, partitions: Vec<i32> }

    DescribeOffsetsResponse { throttle_time_ms: i32, groups: Vec<GroupOffsets> }
    GroupOffsets {
        group: String,
        topics: Vec<TopicOffsets>,
        error_code: i16,
        error_message: Option<String>,
    }
    TopicOffsets { name: String, id: TopicId, partitions: Vec<PartitionOffset> }
    PartitionOffset {
        index: i32,
        start: Offset,
        leader_epoch: i32,
        lag: i64 = 1..,
        error_code: i16,
        error_message: Option<String>,
    }
}
