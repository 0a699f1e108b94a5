//! What a request has for one partition, on its way through the steps of a Produce.

use walrus_types::TopicPartition;

use crate::codes::Refusal;

/// One partition of a request. Each step has types of its own for the `Batch` and its `Error`.
pub(super) struct Part<Batch, Error = Refusal> {
    /// The index of its topic in the request.
    pub(super) topic: usize,
    pub(super) partition: TopicPartition,
    /// A refusal passes through the later steps, and becomes the partition's error in the response.
    pub(super) batch: Result<Batch, Error>,
}
