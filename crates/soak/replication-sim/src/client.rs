//! What a producer and a consumer know.

use std::collections::VecDeque;

use walrus_replication::Writer;
use walrus_types::{Offset, ProducerId, Sequence, batch::BatchHeader};

use crate::pipelined::Pipeline;

pub(crate) struct Client {
    /// The partition that it writes to.
    pub(crate) part: usize,
    pub(crate) id: ProducerId,
    pub(crate) next: Sequence,
    pub(crate) in_flight: VecDeque<BatchHeader>,
    /// The leader that has received all batches in flight, in order.
    pub(crate) sent_to: Option<Writer>,
    /// Used where clients behave like librdkafka.
    pub(crate) pipeline: Pipeline,
}

impl Client {
    pub(crate) fn new(id: i64, part: usize) -> Self {
        let next = Sequence(0);
        let in_flight = VecDeque::new();
        let pipeline = Pipeline::new();
        Self { part, id: ProducerId(id), next, in_flight, sent_to: None, pipeline }
    }
}

/// A consumer's position in a partition.
#[derive(Debug, Clone, Default)]
pub(crate) struct Consumer {
    pub(crate) part: usize,
    pub(crate) at: Offset,
    /// Its number in the history of a playbook.
    pub(crate) reader: u64,
}
