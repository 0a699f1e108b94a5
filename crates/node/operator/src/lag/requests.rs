//! Requests between nodes about lag. The coordinator of a group knows its committed offsets, the
//! leader of a partition its high watermark, and each replica the position of a record.

use std::{fmt, sync::Arc, time::Duration};

use futures::{FutureExt as _, StreamExt as _, future::BoxFuture, stream};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use walrus_admin_api::group::{GroupList, GroupStatus};
use walrus_broker::{
    ask::{self, Reply, Request, Service},
    requests,
};
use walrus_controller::consumer_lag::Known;
use walrus_host::spawn_blocking;
use walrus_metadata::features::Feature;
use walrus_storage::segment::Purpose;
use walrus_types::{NodeId, Offset, SegmentId, TimestampMs, TopicPartition, batch::BatchHeader};

use super::{
    log_end::End,
    response::{DOCUMENT, ENDS, Json, RECORDS, Response, SPOTS},
    status,
};
use crate::{operator::Operator, unavailable::Unavailable};

/// Partitions or positions in one request, at most. More need several requests.
pub(super) const ITEMS_MAX: usize = 1_000;
/// The time limit for data that a node has itself.
const LOOK_MAX: Duration = Duration::from_secs(2);
/// The time limit for the groups of a node, which may have to request from other nodes their lag.
const GROUPS_MAX: Duration = Duration::from_secs(6);
/// Partitions that a node checks in parallel for one request.
const SIDE_BY_SIDE: usize = 64;
/// Transaction markers in a row that one request passes over.
const MARKERS_MAX: usize = 64;

/// A record whose position is requested.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RecordAt {
    pub(super) segment: SegmentId,
    pub(super) offset: Offset,
    /// The search ends here.
    pub(super) end: Offset,
}

/// What there is at an offset.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Spot {
    pub(super) position: u64,
    pub(super) timestamp: TimestampMs,
    /// Where the next record is, if the batches up to there have none.
    pub(super) next: Option<Offset>,
}

/// One result for each item of a request, in the same order.
type Each<T> = Vec<Result<T, Unavailable>>;

requests! {
    enum Message for Service::Lag {
        Ends(GetEnds) -> Response<ENDS, Each<End>>,
        Spots(FindBatches) -> Response<SPOTS, Each<(u64, TimestampMs)>>,
        List(ListGroups) -> Response<DOCUMENT, Option<Json<GroupList>>>,
        Group(GetGroup) -> Response<DOCUMENT, Option<Json<GroupStatus>>>,
        Records(FindRecords) -> Response<RECORDS, Each<Spot>>,
    }
}

/// Asks a leader for the state of partitions.
#[derive(Debug, Serialize, Deserialize)]
struct GetEnds(Vec<TopicPartition>);

/// Asks a replica for the position and the timestamp of the batches with these records.
#[derive(Debug, Serialize, Deserialize)]
struct FindBatches(Vec<RecordAt>);

/// As [`FindBatches`], and the replica also passes over transaction markers.
#[derive(Debug, Serialize, Deserialize)]
struct FindRecords(Vec<RecordAt>);

/// Asks a node for a page of the groups that it coordinates.
#[derive(Debug, Serialize, Deserialize)]
struct ListGroups {
    after: Option<String>,
    limit: u32,
}

/// Asks a coordinator for one group. The response is `None` if the group does not exist.
#[derive(Debug, Serialize, Deserialize)]
struct GetGroup(String);

/// Handles a request of another node.
pub fn answer<'a>(operator: &'a Arc<Operator>, request: &'a [u8]) -> BoxFuture<'a, Reply> {
    Box::pin(respond(operator, request))
}

async fn respond(operator: &Arc<Operator>, request: &[u8]) -> Reply {
    match Service::Lag.decode(request) {
        Ok(Message::Ends(request)) => {
            request.reply(&Response(Ok(ends_here(operator, &request.0).await)))
        }
        Ok(Message::Spots(request)) => {
            let spots = spots_here(operator, request.0.clone()).await.into_iter();
            let batches = spots.map(|found| found.map(|spot| (spot.position, spot.timestamp)));
            request.reply(&Response(Ok(batches.collect())))
        }
        Ok(Message::Records(request)) => {
            request.reply(&Response(Ok(spots_here(operator, request.0.clone()).await)))
        }
        Ok(Message::List(request)) => {
            let limit = usize::try_from(request.limit).unwrap_or(usize::MAX);
            let list = status::list_here(operator, request.after.as_deref(), limit).await;
            request.reply(&Response(list.and_then(|list| Json::of(&list)).map(Some)))
        }
        Ok(Message::Group(request)) => {
            let found = status::group_here(operator, &request.0).await;
            request
                .reply(&Response(found.and_then(|found| found.as_ref().map(Json::of).transpose())))
        }
        // An error has the same bytes in the response to every request.
        Err(why) => Reply::of::<GetEnds>(&Response(Err(Unavailable::because(why)))),
    }
}

async fn ask<const VARIANT: u32, T>(
    operator: &Operator,
    node: NodeId,
    request: impl Request<Response = Response<VARIANT, T>>,
    limit: Duration,
) -> Result<T, Unavailable> {
    let Response(result) = ask::node(&operator.broker, node, request, limit).await?;
    result.map_err(|why| of(node, why))
}

/// The state of partitions that `node` leads, in the same order.
pub(super) async fn ends(
    operator: &Arc<Operator>,
    node: NodeId,
    of: Vec<TopicPartition>,
) -> Vec<Known<End>> {
    let mut found = Vec::with_capacity(of.len());
    for part in of.chunks(ITEMS_MAX) {
        if node == operator.broker.identity.node {
            found.extend(ends_here(operator, part).await);
            continue;
        }
        let response = ask(operator, node, GetEnds(part.to_vec()), LOOK_MAX).await;
        found.extend(one_for_each(node, part.len(), response));
    }
    found.into_iter().map(|result| result.map_err(Into::into)).collect()
}

/// The positions of records in segments that `node` has, in the same order.
pub(super) async fn spots(
    operator: &Arc<Operator>,
    node: NodeId,
    at: Vec<RecordAt>,
) -> Vec<Known<Spot>> {
    let skips = operator.broker.metadata().features().allows(Feature::LagWithoutMarkers);
    let mut found = Vec::with_capacity(at.len());
    for part in at.chunks(ITEMS_MAX) {
        if node == operator.broker.identity.node {
            found.extend(spots_here(operator, part.to_vec()).await);
            continue;
        }
        let response = if skips {
            ask(operator, node, FindRecords(part.to_vec()), LOOK_MAX).await
        } else {
            ask(operator, node, FindBatches(part.to_vec()), LOOK_MAX).await.map(spots_of_batches)
        };
        found.extend(one_for_each(node, part.len(), response));
    }
    found.into_iter().map(|result| result.map_err(Into::into)).collect()
}

fn spots_of_batches(batches: Each<(u64, TimestampMs)>) -> Each<Spot> {
    let spot = |(position, timestamp)| Spot { position, timestamp, next: None };
    batches.into_iter().map(|batch| batch.map(spot)).collect()
}

/// The results for the `count` items of a request. If the request has failed, each has its error.
fn one_for_each<T: Clone + fmt::Debug>(
    node: NodeId,
    count: usize,
    response: Result<Each<T>, Unavailable>,
) -> Each<T> {
    let why = match response {
        Ok(each) if each.len() == count => return each,
        Ok(each) => {
            Unavailable::because(format_args!("{node} sent an unexpected response: {each:?}"))
        }
        Err(why) => why,
    };
    vec![Err(why); count]
}

fn of(node: NodeId, why: impl fmt::Display) -> Unavailable {
    Unavailable::because(format_args!("{node}: {why}"))
}

/// A page of the groups that another node coordinates.
pub(super) async fn list(
    operator: &Operator,
    node: NodeId,
    after: Option<&str>,
    limit: usize,
) -> Result<GroupList, Unavailable> {
    let limit = u32::try_from(limit).unwrap_or(u32::MAX);
    let request = ListGroups { after: after.map(str::to_owned), limit };
    let list = document(node, ask(operator, node, request, GROUPS_MAX).await?)?;
    list.ok_or_else(|| of(node, "the response has no list"))
}

/// A group that another node coordinates; `None` if it does not exist.
pub(super) async fn group(
    operator: &Operator,
    node: NodeId,
    group: &str,
) -> Result<Option<GroupStatus>, Unavailable> {
    document(node, ask(operator, node, GetGroup(group.to_owned()), GROUPS_MAX).await?)
}

fn document<T: Serialize + DeserializeOwned>(
    node: NodeId,
    json: Option<Json<T>>,
) -> Result<Option<T>, Unavailable> {
    json.map(|json| json.read()).transpose().map_err(|why| of(node, why))
}

/// The state of partitions that this node leads.
async fn ends_here(
    operator: &Arc<Operator>,
    of: &[TopicPartition],
) -> Vec<Result<End, Unavailable>> {
    let each: Vec<_> =
        of.iter().take(ITEMS_MAX).map(|id| end_here(operator, *id).boxed()).collect();
    stream::iter(each).buffered(SIDE_BY_SIDE).collect().await
}

async fn end_here(operator: &Arc<Operator>, id: TopicPartition) -> Result<End, Unavailable> {
    let topic = operator.broker.topic_by_id(id.topic);
    let topic =
        topic.ok_or_else(|| Unavailable::because("the leader does not know the topic yet"))?;
    let partition =
        operator.broker.leased(&topic, id.partition.0).await.map_err(Unavailable::because)?;
    let now = operator.broker.clock.uptime();
    Ok(partition.with_leader(|leader| {
        let facts = leader.facts();
        let cursors = leader.cursors();
        End {
            epoch: leader.epoch(),
            log_start: cursors.log_start(),
            high_watermark: cursors.high_watermark(),
            bytes: facts.bytes,
            max_timestamp: facts.max_timestamp,
            age_ms: facts.first_append.map_or(0, |first| now.since(first)),
        }
    }))
}

/// The positions of records in segments that this node has. Searches the index and reads one batch
/// for each, on a thread that may block.
async fn spots_here(operator: &Arc<Operator>, at: Vec<RecordAt>) -> Vec<Result<Spot, Unavailable>> {
    let store = operator.broker.store.clone();
    let count = at.len().min(ITEMS_MAX);
    let found = spawn_blocking(move || {
        let find = |RecordAt { segment, offset, end }: RecordAt| {
            let stored = store.segment_for(segment, Purpose::Lookup, None);
            let found = stored.batch_at(offset, end);
            let (position, header) = found.map_err(Unavailable::because)?.ok_or_else(|| {
                let why = format_args!("this node has no record at offset {offset} of {segment}");
                Unavailable::because(why)
            })?;
            // With LogAppendTime, the timestamp of the first record is still the producer's.
            let appended = header.is_log_append_time();
            let timestamp = if appended { header.max_timestamp } else { header.base_timestamp };
            let after = |header: &BatchHeader| Some(stored.batch_at(header.end(), end).ok()??.1);
            let has_none = |header: &BatchHeader| header.is_control() || header.record_count == 0;
            let empty = std::iter::successors(Some(header).filter(has_none), |batch| {
                after(batch).filter(has_none)
            });
            Ok(Spot {
                position,
                timestamp,
                next: empty.take(MARKERS_MAX).last().map(|batch| batch.end()),
            })
        };
        at.into_iter().take(ITEMS_MAX).map(find).collect()
    });
    found.await.unwrap_or_else(|why| vec![Err(Unavailable::because(why)); count])
}

#[cfg(test)]
mod tests {
    use walrus_types::Epoch;

    use super::*;

    #[test]
    fn a_question_of_a_later_version_is_said_to_be_unknown() {
        // The first byte of an enum is its variant.
        let later = [99_u8, 1, 2, 3];
        assert!(postcard::from_bytes::<Message>(&later).is_err());
        let whole = ask::encode(ListGroups { after: Some("g".into()), limit: 9 });
        for cut in 0..whole.len() {
            assert!(postcard::from_bytes::<Message>(&whole[..cut]).is_err(), "cut at {cut}");
        }
    }

    #[test]
    fn requests_and_responses_keep_the_bytes_of_released_versions() {
        fn payload<R: Request>(response: &R::Response) -> bytes::Bytes {
            Reply::of::<R>(response).into_parts().1
        }
        let list = ListGroups { after: Some("g".into()), limit: 300 };
        for (sent, released) in [
            (ask::encode(GetEnds(Vec::new())), &b"\x00\x00"[..]),
            (ask::encode(FindBatches(Vec::new())), b"\x01\x00"),
            (ask::encode(list), b"\x02\x01\x01g\xac\x02"),
            (ask::encode(GetGroup("g".into())), b"\x03\x01g"),
            (ask::encode(FindRecords(Vec::new())), b"\x04\x00"),
            (payload::<GetEnds>(&Response(Ok(Vec::new()))), b"\x00\x00"),
            (
                payload::<FindBatches>(&Response(Ok(vec![Ok((7, TimestampMs(5)))]))),
                b"\x01\x01\x00\x07\x0a",
            ),
            (payload::<GetGroup>(&Response(Ok(None))), b"\x02\x00"),
            (payload::<FindRecords>(&Response(Ok(Vec::new()))), b"\x04\x00"),
        ] {
            assert_eq!(sent, released);
        }
    }

    #[test]
    fn what_nodes_say_comes_back_as_it_went() {
        let end = End {
            epoch: Epoch(3),
            log_start: Offset(1),
            high_watermark: Offset(9),
            bytes: 700,
            max_timestamp: TimestampMs(5),
            age_ms: 8,
        };
        let response = Response(Ok(vec![Ok(end), Err(Unavailable::because("no"))]));
        let reply = Reply::of::<GetEnds>(&response);
        let back = reply.decode::<GetEnds>(NodeId(1)).unwrap().0.unwrap();
        assert_eq!(back, [Ok(end), Err(Unavailable::because("no"))]);
    }
}
