//! ListOffsets, versions 1 to 11: the earliest offset, the latest one, or the one at a timestamp.
//!
//! Earliest and latest are known in memory. Timestamps are looked up in the log by `search.rs`, on
//! a thread that may block.

mod search;

use std::{collections::BTreeSet, ops::Range, sync::Arc};

use tokio::runtime::Handle;
use walrus_broker::{
    TopicView,
    partition::{
        Attempt, EpochDeadline,
        read::blocking,
        remote_read::{read_anywhere, search_start},
        served::Served,
    },
};
use walrus_metadata::Chain;
use walrus_replication::UptimeMs;
use walrus_timeline::facts::Lookup;
use walrus_types::{Offset, PartitionIndex, TimestampMs, TopicPartition};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        ListOffsetsRequest, ListOffsetsResponse,
        list_offsets_request::ListOffsetsPartition,
        list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse},
    },
};

pub(crate) use self::search::SEARCHES_MAX;
use self::search::{FoundOffset, Log};
use super::{Head, fetch::READ_COMMITTED};
use crate::{
    codes::Refusal,
    frontend::Frontend,
    net::{client::Client, clients::Connection, replies::Reply},
};

/// The first version that can request the record with the greatest timestamp.
const YOUNGEST_SINCE: i16 = 7;
/// The first versions that can request the earliest local offset (KIP-405), and the latest tiered
/// one (KIP-1005).
const LOCAL_SINCE: i16 = 8;
const TIERED_SINCE: i16 = 9;
/// The first version that can request the earliest offset that waits for its upload (KIP-1023).
const PENDING_SINCE: i16 = 11;
/// The first version whose response has the leader epoch.
const EPOCH_SINCE: i16 = 4;

/// The meaning of a timestamp in a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum OffsetQuery {
    /// -1: the high watermark, or the last stable offset with `read_committed`.
    Latest,
    /// -2: the log start offset.
    Earliest,
    /// -4: the first offset that nodes have.
    EarliestLocal,
    /// -3: the record with the greatest timestamp.
    Youngest,
    /// -5: the last offset of a tiered topic up to which the bucket has all.
    Tiered,
    /// -6: the first offset of a tiered topic after those.
    PendingUpload,
    /// The first record with this timestamp or a later one.
    At(TimestampMs),
}

/// Looks up all partitions. Later requests of the connection are processed meanwhile.
pub(crate) fn begin(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: Head,
    request: ListOffsetsRequest,
) -> Reply {
    let frontend = Arc::clone(frontend);
    let connection = Arc::clone(&client.connection);
    let arrived = frontend.broker.clock.uptime();
    Reply::later(async move {
        let mut topics = Vec::with_capacity(request.topics.len());
        let mut seen = BTreeSet::new();
        let patience = EpochDeadline::new();
        for topic in request.topics {
            let view = frontend.topic_for(&head.access, &topic.name);
            if let Ok(view) = &view {
                let indexes = topic.partitions.iter().map(|asked| asked.partition_index);
                frontend.broker.load_partitions(view, indexes).await;
            }
            let mut partitions = Vec::with_capacity(topic.partitions.len());
            for asked in &topic.partitions {
                let first = seen.insert((topic.name.clone(), asked.partition_index));
                let found = if first {
                    look_up(
                        &frontend,
                        head.version,
                        request.isolation_level,
                        arrived,
                        patience,
                        view.as_ref(),
                        asked,
                    )
                    .await
                } else {
                    Err(Refusal::invalid("the request contains the partition twice"))
                };
                if let (Ok(view), Ok(Some((found, _)))) = (&view, &found) {
                    observe(&frontend, &connection, view, asked, found.offset);
                }
                partitions.push(answer(head.version, asked.partition_index, found));
            }
            let response = ListOffsetsTopicResponse::default().with_name(topic.name);
            topics.push(response.with_partitions(partitions));
        }
        head.frames(&ListOffsetsResponse::default().with_topics(topics))
    })
}

/// Notes an answer, which explains why the next Fetch begins at that offset.
fn observe(
    frontend: &Frontend,
    connection: &Connection,
    topic: &TopicView,
    asked: &ListOffsetsPartition,
    offset: Offset,
) {
    let lookup = match asked.timestamp {
        -1 => Lookup::Latest,
        -2 => Lookup::Earliest,
        _ => Lookup::Time,
    };
    if let Some(mut observer) = frontend.timeline.observe(connection) {
        let id =
            TopicPartition { topic: topic.id(), partition: PartitionIndex(asked.partition_index) };
        observer.looks_up(id, lookup, offset);
    }
}

/// The offset that a timestamp of this request means in a partition that this node leads.
pub(crate) async fn offset_of(
    frontend: &Arc<Frontend>,
    topic: &TopicView,
    index: i32,
    timestamp: i64,
    isolation: i8,
) -> Result<Option<Offset>, Refusal> {
    let asked =
        ListOffsetsPartition::default().with_partition_index(index).with_timestamp(timestamp);
    let arrived = frontend.broker.clock.uptime();
    Ok(look_up(frontend, 1, isolation, arrived, EpochDeadline::new(), Ok(topic), &asked)
        .await?
        .map(|(found, _)| found.offset))
}

/// An offset with its leader epoch; `None` if no record matches.
type Listed = Option<(FoundOffset, i32)>;

async fn look_up(
    frontend: &Arc<Frontend>,
    version: i16,
    isolation: i8,
    arrived: UptimeMs,
    patience: EpochDeadline,
    topic: Result<&TopicView, &Refusal>,
    partition: &ListOffsetsPartition,
) -> Result<Listed, Refusal> {
    let topic = topic.map_err(Refusal::clone)?;
    let asked = asked(partition.timestamp, version)?;
    let led = frontend
        .broker
        .confirmed(topic, partition.partition_index, arrived)
        .await
        .map_err(|why| Refusal::from(&why))?;
    let known = partition.current_leader_epoch;
    let served = Served::Leader(Arc::clone(&led));
    let checked = served.check_epoch(&frontend.broker, known, Chain::judge, patience).await;
    checked.map_err(|why| Refusal::from(&why))?;
    // Read the high watermark before the chain, so that the chain covers all committed offsets.
    let marks = if isolation == READ_COMMITTED { led.marks().stable_only() } else { led.marks() };
    let metadata = frontend.broker.metadata();
    let chain = metadata.partition(led.id()).ok_or_else(Refusal::unknown_topic)?;
    let log_start = chain.log_start().max(marks.log_start);
    let found = match asked {
        OffsetQuery::Latest => Some(FoundOffset::untimed(marks.high_watermark.max(log_start))),
        OffsetQuery::Tiered => Some(chain.bucket_end())
            .filter(|end| topic.config.is_tiered && *end > log_start)
            .map(|end| FoundOffset::untimed(end.plus(-1))),
        OffsetQuery::PendingUpload => {
            topic.config.is_tiered.then(|| FoundOffset::untimed(chain.bucket_end().max(log_start)))
        }
        OffsetQuery::EarliestLocal => {
            Some(FoundOffset::untimed(chain.local_start().max(log_start)))
        }
        OffsetQuery::Earliest => Some(FoundOffset::untimed(log_start)),
        OffsetQuery::Youngest | OffsetQuery::At(_) if marks.high_watermark <= log_start => None,
        OffsetQuery::Youngest | OffsetQuery::At(_) => {
            let log = log_of(frontend, led.id(), chain, log_start..marks.high_watermark);
            let search = move || {
                if let OffsetQuery::At(at) = asked { log.first_at(at) } else { log.youngest() }
            };
            let _turn = frontend.searches.acquire().await.expect("the semaphore is never closed");
            let found = blocking(search).await;
            frontend.broker.note_outcome(led.id(), Attempt::SearchByTime, &found);
            found.map_err(|why| Refusal::from(&why))?
        }
    };
    let epoch_at = |offset| chain.epoch_at(offset, known, metadata.features());
    Ok(found.map(|found| (found, epoch_at(found.offset).map_or(-1, |epoch| epoch.0))))
}

fn log_of(
    frontend: &Frontend,
    id: TopicPartition,
    chain: &Arc<Chain>,
    Range { start, end }: Range<Offset>,
) -> Log {
    let broker = Arc::clone(&frontend.broker);
    let runtime = Handle::current();
    let for_start = Arc::clone(&broker);
    let its_runtime = runtime.clone();
    Log {
        read: Box::new(move |place, from, bytes| {
            runtime.block_on(read_anywhere(&broker, place, from, bytes))
        }),
        search_start: Box::new(move |place, at| {
            its_runtime.block_on(search_start(&for_start, place, at))
        }),
        store: frontend.broker.store.clone(),
        id,
        chain: Arc::clone(chain),
        start,
        end,
    }
}

/// The meaning of a timestamp. Unknown negative ones get Kafka's error code, after which clients
/// fall back to another request.
fn asked(timestamp: i64, version: i16) -> Result<OffsetQuery, Refusal> {
    match timestamp {
        -1 => Ok(OffsetQuery::Latest),
        -2 => Ok(OffsetQuery::Earliest),
        -3 if version >= YOUNGEST_SINCE => Ok(OffsetQuery::Youngest),
        -4 if version >= LOCAL_SINCE => Ok(OffsetQuery::EarliestLocal),
        -5 if version >= TIERED_SINCE => Ok(OffsetQuery::Tiered),
        -6 if version >= PENDING_SINCE => Ok(OffsetQuery::PendingUpload),
        at if at >= 0 => Ok(OffsetQuery::At(TimestampMs(at))),
        other => Err(Refusal::new(
            ResponseError::UnsupportedVersion,
            format!("ListOffsets version {version} does not support the timestamp {other}"),
        )),
    }
}

fn answer(
    version: i16,
    index: i32,
    found: Result<Listed, Refusal>,
) -> ListOffsetsPartitionResponse {
    let answer = ListOffsetsPartitionResponse::default().with_partition_index(index);
    match found {
        Ok(Some((found, epoch))) => answer
            .with_offset(found.offset.0)
            .with_timestamp(found.timestamp.0)
            .with_leader_epoch(if version >= EPOCH_SINCE { epoch } else { -1 }),
        // All fields at their defaults (-1) mean that no record matches.
        Ok(None) => answer,
        Err(refusal) => answer.with_error_code(refusal.code.code()),
    }
}

#[cfg(test)]
mod tests {
    use walrus_wire::response;

    use super::*;

    #[test]
    fn negative_timestamps_depend_on_the_version() {
        let at = |ms| Some(OffsetQuery::At(TimestampMs(ms)));
        for (timestamp, version, expected) in [
            (-1, 1, Some(OffsetQuery::Latest)),
            (-2, 1, Some(OffsetQuery::Earliest)),
            (-3, 6, None),
            (-3, 7, Some(OffsetQuery::Youngest)),
            (-4, 7, None),
            (-5, 7, None),
            (-6, 10, None),
            (-6, 11, Some(OffsetQuery::PendingUpload)),
            (i64::MIN, 7, None),
            (0, 1, at(0)),
            (i64::MAX, 7, at(i64::MAX)),
        ] {
            let judged = asked(timestamp, version);
            let code = judged.as_ref().err().map(|refusal| refusal.code);
            assert_eq!(judged.ok(), expected, "{timestamp} in version {version}");
            if expected.is_none() {
                assert_eq!(code, Some(ResponseError::UnsupportedVersion));
            }
        }
    }

    #[test]
    fn every_version_can_encode_every_result() {
        let found = FoundOffset { offset: Offset(7), timestamp: TimestampMs(9) };
        let refusal = Refusal::unknown_topic();
        for version in 1..=7 {
            let outcomes = [Ok(Some((found, 3))), Ok(None), Err(refusal.clone())];
            let told: Vec<_> =
                outcomes.into_iter().map(|outcome| answer(version, 0, outcome)).collect();
            assert_eq!((told[0].offset, told[0].timestamp), (7, 9));
            assert_eq!((told[1].offset, told[1].timestamp, told[1].error_code), (-1, -1, 0));
            assert_eq!((told[2].offset, told[2].error_code), (-1, 3));
            let topic = ListOffsetsTopicResponse::default().with_partitions(told);
            let response = ListOffsetsResponse::default().with_topics(vec![topic]);
            response::encode(1, version, &response).unwrap();
        }
    }
}
