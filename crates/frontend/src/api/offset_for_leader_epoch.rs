//! OffsetForLeaderEpoch, versions 2 to 4: the end offset of a leader epoch. After a failover a
//! consumer uses it to detect whether records that it read were truncated (KIP-320).

use std::sync::Arc;

use walrus_broker::{TopicView, partition::EpochDeadline};
use walrus_metadata::Partition as Chain;
use walrus_types::{Epoch, Offset};
use walrus_wire::kafka_protocol::messages::{
    OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
    offset_for_leader_epoch_request::OffsetForLeaderPartition,
    offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderTopicResult},
};

use super::Head;
use crate::{codes::Refusal, frontend::Frontend, net::replies::Reply};

/// Epoch and end offset of an unknown epoch in the Kafka protocol.
const UNDEFINED: (i32, i64) = (-1, -1);

/// Returns the end offsets, from the chain of segments and the log end of the open one.
pub async fn begin(
    frontend: &Arc<Frontend>,
    head: Head,
    request: OffsetForLeaderEpochRequest,
) -> Reply {
    let mut topics = Vec::with_capacity(request.topics.len());
    let patience = EpochDeadline::new();
    for topic in request.topics {
        let view = frontend.topic_for(&head.access, &topic.topic);
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for asked in &topic.partitions {
            let answer = EpochEndOffset::default().with_partition(asked.partition);
            partitions.push(match answer_one(frontend, view.as_ref(), (asked, patience)).await {
                Ok((epoch, end)) => answer.with_leader_epoch(epoch).with_end_offset(end),
                Err(refusal) => answer.with_error_code(refusal.code.code()),
            });
        }
        let result = OffsetForLeaderTopicResult::default().with_topic(topic.topic);
        topics.push(result.with_partitions(partitions));
    }
    head.ready(&OffsetForLeaderEpochResponse::default().with_topics(topics))
}

async fn answer_one(
    frontend: &Arc<Frontend>,
    topic: Result<&TopicView, &Refusal>,
    (asked, patience): (&OffsetForLeaderPartition, EpochDeadline),
) -> Result<(i32, i64), Refusal> {
    let topic = topic.map_err(Refusal::clone)?;
    let partition =
        frontend.leased(topic, asked.partition).await.map_err(|why| Refusal::from(&why))?;
    let known = partition.check_epoch(frontend, asked.current_leader_epoch, patience).await;
    known.map_err(|why| Refusal::from(&why))?;
    // Read the chain only now, because loading the partition may have opened a new segment. Read
    // the log end before the chain, so that it lies within the chain.
    let log_end = partition.marks().log_end;
    let metadata = frontend.metadata();
    let chain = metadata.partition(partition.id()).ok_or_else(Refusal::unknown_topic)?;
    Ok(end_of(chain, log_end, asked.leader_epoch))
}

/// The greatest epoch up to `asked`, and the end of its leadership. As in Kafka the current epoch
/// ends at the log end, not at the high watermark. Future and negative epochs are undefined.
fn end_of(chain: &Chain, log_end: Offset, asked: i32) -> (i32, i64) {
    if asked < 0 || asked > chain.open().key.epoch.0 {
        return UNDEFINED;
    }
    let found = chain.epoch_end(Epoch(asked));
    let end = found.end.unwrap_or_else(|| log_end.max(chain.open().key.base));
    (found.epoch.0, end.0)
}

#[cfg(test)]
mod tests {
    use walrus_testing::cluster::TestCluster;

    use super::*;

    #[test]
    fn a_leadership_ends_at_the_log_end_and_other_epochs_are_undefined() {
        // Epoch 1: [0, 5), epoch 2 wrote nothing, epoch 3: [5, 9), epoch 4 is open; one leader.
        let mut world = TestCluster::with_topics(&[("t", 1)]);
        for end in [5, 5, 9] {
            world.roll("t", end, 0);
        }
        let chain = world.metadata.partition(world.partition("t")).unwrap();
        for (asked, expected) in [
            (-1, UNDEFINED),
            (i32::MIN, UNDEFINED),
            (0, (0, 0)),
            (1, (1, 12)),
            (2, (1, 12)),
            (3, (3, 12)),
            (4, (4, 12)),
            (5, UNDEFINED),
            (i32::MAX, UNDEFINED),
        ] {
            assert_eq!(end_of(chain, Offset(12), asked), expected, "epoch {asked}");
        }
    }

    #[test]
    fn an_open_segment_never_ends_before_it_begins() {
        // The metadata may have a newer segment than the leader's own state.
        let mut world = TestCluster::with_topics(&[("t", 1)]);
        world.roll("t", 5, 0);
        let chain = world.metadata.partition(world.partition("t")).unwrap();
        assert_eq!(end_of(chain, Offset(4), 2), (2, 5));
    }
}
