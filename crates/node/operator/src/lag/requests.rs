//! Requests between nodes about lag. The coordinator of a group knows its committed offsets, the
//! leader of a partition its high watermark, and each replica the position of a record.
//!
//! They are sent by [`rpc`].
//!
//! ```text
//! request  postcard(Request)
//! response postcard(Response)
//! ```

use std::{fmt, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{FutureExt as _, StreamExt as _, future::BoxFuture, stream};
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;
use walrus_admin_api::group::{GroupList, GroupStatus};
use walrus_broker::rpc::{self, Answer, NodeRequest};
use walrus_controller::consumer_lag::Known;
use walrus_metadata::features::Feature;
use walrus_storage::segment::Purpose;
use walrus_types::{NodeId, Offset, SegmentId, TimestampMs, TopicPartition, batch::BatchHeader};

use super::{log_end::End, status};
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

#[derive(Debug, Serialize, Deserialize)]
enum Request {
    Ends(Vec<TopicPartition>),
    Spots(Vec<RecordAt>),
    /// The groups that the receiver coordinates: a page of the list, as JSON.
    List {
        after: Option<String>,
        limit: u32,
    },
    /// One of these groups, as JSON.
    Group(String),
    /// As `Spots`, without transaction markers.
    Records(Vec<RecordAt>),
}

#[derive(Debug, Serialize, Deserialize)]
enum Response {
    Ends(Vec<Result<End, Unavailable>>),
    /// Position and timestamp.
    Spots(Vec<Result<(u64, TimestampMs), Unavailable>>),
    /// `None` if the group does not exist.
    Json(Option<String>),
    /// The receiver cannot answer, or not now.
    Unavailable(Unavailable),
    Records(Vec<Result<Spot, Unavailable>>),
}

/// Handles a request of another node.
pub fn answer<'a>(operator: &'a Arc<Operator>, request: &'a [u8]) -> BoxFuture<'a, Bytes> {
    Box::pin(respond(operator, request))
}

async fn respond(operator: &Arc<Operator>, request: &[u8]) -> Bytes {
    let response = match postcard::from_bytes(request) {
        Ok(Request::Ends(of)) => Response::Ends(ends_here(operator, &of).await),
        Ok(Request::Spots(at)) => {
            let spots = spots_here(operator, at).await.into_iter();
            Response::Spots(spots.map(|it| it.map(|it| (it.position, it.timestamp))).collect())
        }
        Ok(Request::Records(at)) => Response::Records(spots_here(operator, at).await),
        Ok(Request::List { after, limit }) => {
            let limit = usize::try_from(limit).unwrap_or(usize::MAX);
            let list = status::list_here(operator, after.as_deref(), limit).await;
            list.map_or_else(Response::Unavailable, |list| json(Some(&list)))
        }
        Ok(Request::Group(group)) => {
            let found = status::group_here(operator, &group).await;
            found.map_or_else(Response::Unavailable, |found| json(found.as_ref()))
        }
        Err(why) => Response::Unavailable(Unavailable::because(why)),
    };
    postcard::to_stdvec(&response).expect("plain data").into()
}

fn json(document: Option<&impl Serialize>) -> Response {
    let text = document.map(serde_json::to_string).transpose();
    text.map_or_else(|why| Response::Unavailable(Unavailable::because(why)), Response::Json)
}

async fn ask(
    operator: &Operator,
    node: NodeId,
    request: &Request,
) -> Result<Response, Unavailable> {
    let patience = match request {
        Request::Ends(_) | Request::Spots(_) | Request::Records(_) => LOOK_MAX,
        Request::List { .. } | Request::Group(_) => GROUPS_MAX,
    };
    let request = postcard::to_stdvec(request).expect("plain data");
    let answer = rpc::ask(&operator.broker, node, &NodeRequest::Lag, &request, patience).await;
    match answer.map_err(Unavailable::because)? {
        (Answer::Done, bytes) => match postcard::from_bytes(&bytes) {
            Ok(Response::Unavailable(why)) => Err(of(node, why)),
            Ok(response) => Ok(response),
            Err(why) => Err(of(node, why)),
        },
        (other, _) => Err(unexpected(node, &other)),
    }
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
        match ask(operator, node, &Request::Ends(part.to_vec())).await {
            Ok(Response::Ends(ends)) if ends.len() == part.len() => found.extend(ends),
            other => found.resize(found.len() + part.len(), Err(reason(node, other))),
        }
    }
    found.into_iter().map(|one| one.map_err(Into::into)).collect()
}

/// The positions of records in segments that `node` has, in the same order.
pub(super) async fn spots(
    operator: &Arc<Operator>,
    node: NodeId,
    at: Vec<RecordAt>,
) -> Vec<Known<Spot>> {
    let skips = operator.broker.metadata().features().allows(Feature::LagWithoutMarkers);
    let request = if skips { Request::Records } else { Request::Spots };
    let spot = |(position, timestamp)| Spot { position, timestamp, next: None };
    let mut found = Vec::with_capacity(at.len());
    for part in at.chunks(ITEMS_MAX) {
        if node == operator.broker.identity.node {
            found.extend(spots_here(operator, part.to_vec()).await);
            continue;
        }
        match ask(operator, node, &request(part.to_vec())).await {
            Ok(Response::Spots(spots)) if spots.len() == part.len() => {
                found.extend(spots.into_iter().map(|it| it.map(spot)));
            }
            Ok(Response::Records(spots)) if spots.len() == part.len() => found.extend(spots),
            other => found.resize(found.len() + part.len(), Err(reason(node, other))),
        }
    }

    found.into_iter().map(|one| one.map_err(Into::into)).collect()
}

fn of(node: NodeId, why: impl fmt::Display) -> Unavailable {
    Unavailable::because(format_args!("{node}: {why}"))
}

fn unexpected(node: NodeId, response: &impl fmt::Debug) -> Unavailable {
    Unavailable::because(format_args!("{node} sent an unexpected response: {response:?}"))
}

/// The reason why a response lacks the requested data.
fn reason(node: NodeId, response: Result<Response, Unavailable>) -> Unavailable {
    response.map_or_else(|why| why, |other| unexpected(node, &other))
}

/// A page of the groups that another node coordinates.
pub(super) async fn list(
    operator: &Operator,
    node: NodeId,
    after: Option<&str>,
    limit: usize,
) -> Result<GroupList, Unavailable> {
    let limit = u32::try_from(limit).unwrap_or(u32::MAX);
    let request = Request::List { after: after.map(str::to_owned), limit };
    let list = document(node, ask(operator, node, &request).await)?;
    list.ok_or_else(|| of(node, "the response has no list"))
}

/// A group that another node coordinates; `None` if it does not exist.
pub(super) async fn group(
    operator: &Operator,
    node: NodeId,
    group: &str,
) -> Result<Option<GroupStatus>, Unavailable> {
    document(node, ask(operator, node, &Request::Group(group.to_owned())).await)
}

fn document<T: for<'a> Deserialize<'a>>(
    node: NodeId,
    response: Result<Response, Unavailable>,
) -> Result<Option<T>, Unavailable> {
    match response {
        Ok(Response::Json(text)) => {
            let read = text.map(|text| serde_json::from_str(&text)).transpose();
            read.map_err(|why| of(node, why))
        }
        other => Err(reason(node, other)),
    }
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
            let empty = std::iter::successors(Some(header).filter(has_none), |it| {
                after(it).filter(has_none)
            });
            Ok(Spot {
                position,
                timestamp,
                next: empty.take(MARKERS_MAX).last().map(|it| it.end()),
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
        assert!(postcard::from_bytes::<Request>(&later).is_err());
        let whole = postcard::to_stdvec(&Request::List { after: Some("g".into()), limit: 9 });
        let whole = whole.unwrap();
        for cut in 0..whole.len() {
            assert!(postcard::from_bytes::<Request>(&whole[..cut]).is_err(), "cut at {cut}");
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
        let response = Response::Ends(vec![Ok(end), Err(Unavailable::because("no"))]);
        let bytes = postcard::to_stdvec(&response).unwrap();
        let Ok(Response::Ends(back)) = postcard::from_bytes(&bytes) else {
            panic!("other: {bytes:?}")
        };
        assert_eq!(back, [Ok(end), Err(Unavailable::because("no"))]);
    }
}
