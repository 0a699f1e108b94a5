//! OffsetForLeaderEpoch, versions 2 to 4: the end offset of a leader epoch. After a failover a
//! consumer uses it to detect whether records that it read were truncated (KIP-320).

use std::sync::Arc;

use walrus_broker::{
    TopicView,
    partition::{EpochDeadline, read::FetchFailure, served::Served},
};
use walrus_metadata::Chain;
use walrus_replication::UptimeMs;
use walrus_types::{Epoch, Offset};
use walrus_wire::kafka_protocol::messages::{
    OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
    offset_for_leader_epoch_request::OffsetForLeaderPartition,
    offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderTopicResult},
};

use super::Head;
use crate::{api::quirks::Library, codes::Refusal, frontend::Frontend, net::replies::Reply};

/// Epoch and end offset of an unknown epoch in the Kafka protocol.
const UNDEFINED: (i32, i64) = (-1, -1);

/// Returns the end offsets.
pub(crate) async fn begin(
    frontend: &Arc<Frontend>,
    head: Head,
    request: OffsetForLeaderEpochRequest,
    library: Library,
) -> Reply {
    let mut topics = Vec::with_capacity(request.topics.len());
    let arrived = frontend.broker.clock.uptime();
    let patience = EpochDeadline::new();
    for topic in request.topics {
        let view = frontend.topic_for(&head.access, &topic.topic);
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for asked in &topic.partitions {
            let answer = EpochEndOffset::default().with_partition(asked.partition);
            let end = answer_one(frontend, view.as_ref(), asked, arrived, patience, library).await;
            partitions.push(match end {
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
    asked: &OffsetForLeaderPartition,
    arrived: UptimeMs,
    patience: EpochDeadline,
    library: Library,
) -> Result<(i32, i64), Refusal> {
    let topic = topic.map_err(Refusal::clone)?;
    let partition = frontend.broker.confirmed(topic, asked.partition, arrived).await;
    let partition = partition.map_err(|why| Refusal::from(&why))?;
    let led = Served::Leader(Arc::clone(&partition));
    let known =
        led.check_epoch(&frontend.broker, asked.current_leader_epoch, Chain::judge, patience).await;
    known.map_err(|why| Refusal::from(&why))?;
    // The client may have read records of a newer epoch from a follower. If that epoch stays
    // unknown it has no end, and librdkafka resets its offset.
    let read = led.check_epoch(&frontend.broker, asked.leader_epoch, Chain::judge, patience).await;
    if let Err(why @ FetchFailure::Unavailable(_)) = &read {
        return Err(why.into());
    }
    // Read the chain only now, because loading the partition may have opened a new segment. Read
    // the log end before the chain, so that it lies within the chain.
    let log_end = library.end_without_loss(partition.marks().log_end);
    let metadata = frontend.broker.metadata();
    let chain = metadata.partition(partition.id()).ok_or_else(Refusal::unknown_topic)?;
    let end = end_of(chain, topic.topic.first_epoch, log_end, Epoch(asked.leader_epoch));
    Ok(end.map_or(UNDEFINED, |end| (asked.leader_epoch, end.0)))
}

/// The offset up to which the log has what a client may have read in the epoch `asked`: the log end,
/// unless records were lost. `None` for future and negative epochs.
fn end_of(chain: &Chain, first_epoch: Epoch, log_end: Offset, asked: Epoch) -> Option<Offset> {
    let open = chain.open().key;
    if asked.0 < 0 || asked > open.epoch {
        return None;
    }
    // An earlier epoch is one of a deleted topic with the same name.
    let lost_from =
        if asked < first_epoch { Some(chain.log_start()) } else { chain.lost_from(asked) };
    // A consumer that comes from the source may be ahead of a mirror.
    let log_end = if chain.is_mirror() { Offset(i64::MAX) } else { log_end };
    // The metadata may have a newer segment than the leader's own state.
    Some(lost_from.unwrap_or(log_end.max(open.base)))
}

#[cfg(test)]
mod tests {
    use walrus_testing::cluster::TestCluster;

    use super::*;

    #[test]
    fn an_epoch_of_the_topic_ends_at_the_log_end_and_other_epochs_do_not() {
        // Epoch 1: [0, 5), epoch 2 wrote nothing, epoch 3: [5, 9), epoch 4 is open.
        let mut world = TestCluster::with_topics(&[("t", 1)]);
        for end in [5, 5, 9] {
            world.roll("t", end, 0);
        }
        let chain = world.metadata.partition(world.partition("t")).unwrap();
        for (asked, log_end, expected) in [
            (-1, 12, None),
            (i32::MIN, 12, None),
            (0, 12, Some(0)),
            (1, 12, Some(12)),
            (2, 12, Some(12)),
            (4, 12, Some(12)),
            (4, 8, Some(9)),
            (5, 12, None),
            (i32::MAX, 12, None),
        ] {
            let found = end_of(chain, Epoch::FIRST, Offset(log_end), Epoch(asked));
            assert_eq!(found, expected.map(Offset), "epoch {asked}");
        }
    }
}
