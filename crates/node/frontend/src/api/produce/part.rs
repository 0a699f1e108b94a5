//! What a request has for one partition, on its way through the steps of a Produce.

use walrus_types::TopicPartition;

use crate::codes::Refusal;

/// One partition of a request. Each step has a type of its own for the `Batch`.
pub(super) struct Part<Batch> {
    /// The index of its topic in the request.
    pub(super) topic: usize,
    pub(super) partition: TopicPartition,
    /// A refusal passes through the later steps, and becomes the partition's error in the response.
    pub(super) batch: Result<Batch, Refusal>,
}
