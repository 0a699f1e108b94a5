//! Keeps the encoded Metadata response with all topics, which costs a millisecond for each thousand
//! partitions. Dashboards and consumers with a pattern ask for it again and again.

use bytes::{BufMut as _, Bytes, BytesMut};
use parking_lot::Mutex;
use walrus_replication::isr::Edition;
use walrus_types::{NodeId, TopicId};
use walrus_wire::frame::LENGTH_BYTES;

use crate::{cluster_view::Endpoint, net::replies::Frames};

/// Clients differ in their listener, their permissions and the version of the request.
const RESPONSES_MAX: usize = 4;
/// The length of a frame and its correlation id.
const START_BYTES: usize = LENGTH_BYTES + size_of::<i32>();

/// All that a response depends on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Inputs {
    pub(super) metadata_version: u64,
    /// The topics that the client may not see.
    pub(super) hidden: Vec<TopicId>,
    pub(super) lost: Vec<NodeId>,
    pub(super) lag: Edition,
    pub(super) without_listener: Vec<NodeId>,
    pub(super) endpoints: Vec<Endpoint>,
    pub(super) controller: NodeId,
    pub(super) version: i16,
    pub(super) topic_operations: bool,
    pub(super) cluster_operations: bool,
}

/// The newest response comes last.
#[derive(Debug, Default)]
pub(crate) struct AllTopics(Mutex<Vec<(Inputs, Bytes)>>);

impl AllTopics {
    /// The kept response for another request. Only its first bytes are copied.
    pub(super) fn find(&self, inputs: &Inputs, correlation_id: i32) -> Option<Frames> {
        let frame = self.0.lock().iter().find(|(kept, _)| kept == inputs)?.1.clone();
        let mut start = BytesMut::from(&frame[..LENGTH_BYTES]);
        start.put_i32(correlation_id);
        Some(vec![start.freeze(), frame.slice(START_BYTES..)].into())
    }

    pub(super) fn keep(&self, inputs: Inputs, frame: Bytes) {
        let mut all = self.0.lock();
        all.retain(|(kept, _)| kept.metadata_version >= inputs.metadata_version && *kept != inputs);
        if all.len() >= RESPONSES_MAX {
            all.remove(0);
        }
        all.push((inputs, frame));
    }
}

#[cfg(test)]
mod tests {
    use walrus_wire::{kafka_protocol::messages::MetadataResponse, response};

    use super::*;

    fn inputs(metadata_version: u64, version: i16) -> Inputs {
        Inputs {
            metadata_version,
            hidden: Vec::new(),
            lost: Vec::new(),
            lag: Edition::default(),
            without_listener: Vec::new(),
            endpoints: Vec::new(),
            controller: NodeId(1),
            version,
            topic_operations: false,
            cluster_operations: false,
        }
    }

    #[test]
    fn a_kept_response_is_that_of_the_new_request_and_ends_with_its_metadata() {
        let all = AllTopics::default();
        let encoded =
            |id, version| response::encode(id, version, &MetadataResponse::default()).unwrap();
        for version in [1, 12] {
            all.keep(inputs(7, version), encoded(1, version));
            let found = all.find(&inputs(7, version), 99).unwrap();
            assert_eq!(found.pieces().concat(), encoded(99, version));
        }
        assert!(all.find(&inputs(8, 12), 99).is_none());
        let limited = Inputs { hidden: vec![TopicId::default()], ..inputs(7, 12) };
        assert!(all.find(&limited, 99).is_none());
        all.keep(inputs(8, 12), encoded(1, 12));
        assert!(all.find(&inputs(7, 1), 99).is_none());
    }
}
