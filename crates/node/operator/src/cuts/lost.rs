//! Finds the sealed segments of a partition that no running node and no bucket has whole, and
//! decides what takes the place of their lost records.

use std::{fmt::Display, sync::Arc, time::Duration};

use futures::future::join_all;
use walrus_admin_api::{ApiError, Code};
use walrus_broker::replica::{Coordinators as _, Remains};
use walrus_host::random;
use walrus_metadata::{
    BeginOperation, Chain, Command, Gap, GiveUp, Leader, LostSegment, Metadata, ReplicaId, Reply,
    SegmentKey, Steer, Topic, Work, limits::GIVEN_UP_MAX,
};
use walrus_replication::DividedTransaction;
use walrus_types::{
    NodeId, Offset, PlanId, TopicPartition,
    marker::{Marker, Producer},
};

use super::{
    Sketch, open_at,
    questions::{self, GetRemains},
};
use crate::Operator;

/// How long a node may take to look at the segments of a partition.
const REMAINS_WAIT_MAX: Duration = Duration::from_secs(5);

/// What can be given up in a partition.
#[derive(Debug)]
pub(crate) struct Lost {
    /// It has no segments if nothing is lost.
    pub(crate) give_up: GiveUp,
    pub(crate) sketches: Vec<Sketch>,
}

impl Lost {
    pub(super) fn nothing(id: TopicPartition, answers: &[Answer]) -> Self {
        let asked = answers.iter().map(|answer| answer.leader).collect();
        let give_up = GiveUp { partition: id, asked, segments: Vec::new() };
        Self { give_up, sketches: Vec::new() }
    }
}

/// What one running node has of the segments that it was asked about.
pub(super) struct Answer {
    leader: Leader,
    pub(super) replica: ReplicaId,
    pub(super) remains: Vec<Remains>,
}

/// The start of a segment that one node has. The order of the fields decides which one is kept.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Remnant {
    end: Offset,
    is_member: bool,
    leads: bool,
    replica: ReplicaId,
    bytes: u64,
}

/// Looks at the sealed segments for which `may_be_lost` holds. `patience` is for a node that has to
/// read a segment.
///
/// # Errors
/// A running node does not say what it has, or the transactions at a gap cannot be decided. Nothing
/// is given up on a guess.
pub(crate) async fn find(
    operator: &Arc<Operator>,
    metadata: &Metadata,
    id: TopicPartition,
    may_be_lost: impl Fn(SegmentKey) -> bool + Send,
    patience: Duration,
) -> Result<Lost, ApiError> {
    let (topic, chain) = look_up(metadata, id)?;
    let only_on_nodes = chain.sealed().iter().filter(|(_, sealed)| sealed.folder == 0);
    let keys: Vec<SegmentKey> =
        only_on_nodes.map(|(key, _)| *key).filter(|key| may_be_lost(*key)).collect();
    let answers = ask_all(operator, metadata, id, &keys).await?;
    let mut lost = Lost::nothing(id, &answers);
    for (index, key) in keys.into_iter().enumerate() {
        let Some(mut segment) = lost_segment(chain, key, &answers, index)? else { continue };
        let Gap { from, to, .. } = segment.gap;
        let follows_gap =
            lost.give_up.segments.last().is_some_and(|before| before.gap.to == key.base);
        let open =
            open_at(operator, segment.keeper.node, key.of(id), from, follows_gap, patience).await;
        let open = open.map_err(undecided)?;
        segment.gap.markers = markers(operator, id, &open, to.since(from)).await?;
        let topic = topic.name.to_string();
        lost.sketches.push(Sketch { id, topic, from, to: Some(to), open: Ok(open) });
        lost.give_up.segments.push(segment);
        if lost.give_up.segments.len() == GIVEN_UP_MAX {
            break;
        }
    }
    Ok(lost)
}

pub(crate) fn look_up(
    metadata: &Metadata,
    id: TopicPartition,
) -> Result<(&Topic, &Chain), ApiError> {
    let gone = || ApiError::new(Code::NotFound, "the partition was deleted");
    let topic = metadata.topic(id.topic).ok_or_else(gone)?;
    Ok((topic, topic.partition(id.partition).ok_or_else(gone)?))
}

/// Gives records up in the name of this node.
pub(crate) async fn carry_out(
    operator: &Operator,
    give_up: GiveUp,
    reason: String,
) -> Result<(), ApiError> {
    let broker = &operator.broker;
    let begin = BeginOperation {
        segments: give_up.segments.len() as u64,
        work: Work::Steer(Steer::GiveUp(give_up)),
        plan: PlanId::of(random::any()),
        actor: broker.identity.node.to_string(),
        reason,
        at: broker.clock.now(),
    };
    let why = match broker.raft.propose(&Command::BeginOperation(begin)).await {
        Ok(Reply::Operation(Ok(_))) => return Ok(()),
        Ok(Reply::Operation(Err(refusal))) => refusal.to_string(),
        Ok(other) => format!("unexpected reply {other:?}"),
        Err(why) => why.to_string(),
    };
    Err(ApiError::new(Code::Unavailable, why))
}

/// Asks all running nodes, because a node that is not a replica may have the start of a segment
/// from an unfinished copy.
pub(super) async fn ask_all(
    operator: &Arc<Operator>,
    metadata: &Metadata,
    id: TopicPartition,
    keys: &[SegmentKey],
) -> Result<Vec<Answer>, ApiError> {
    let request = GetRemains(keys.iter().map(|key| key.of(id)).collect());
    let running: Vec<_> = metadata.nodes().iter().filter(|(_, node)| node.state.serves()).collect();
    let asked: Vec<_> = running
        .iter()
        .map(|(node, _)| questions::ask(operator, **node, request.clone(), REMAINS_WAIT_MAX))
        .collect();
    let mut answers = Vec::new();
    for ((node, known), remains) in running.iter().zip(join_all(asked).await) {
        let remains = remains.map_err(|why| unanswered(**node, &why))?;
        answers.push(Answer {
            leader: Leader { node: **node, broker_epoch: known.broker_epoch },
            replica: ReplicaId { node: **node, storage: known.storage },
            remains,
        });
    }
    Ok(answers)
}

/// The segment with a gap after the most that a node has; `None` if it is not lost. `index` is its
/// position in each answer.
fn lost_segment(
    chain: &Chain,
    key: SegmentKey,
    answers: &[Answer],
    index: usize,
) -> Result<Option<LostSegment>, ApiError> {
    let Some(sealed) = chain.sealed().get(&key) else { return Ok(None) };
    let mut remnants = Vec::new();
    let mut obstacle = None;
    for answer in answers {
        let node = answer.replica.node;
        let is_member = chain.is_member(key, answer.replica);
        match answer.remains.get(index) {
            Some(Remains::Start { end, .. }) if *end >= sealed.end => return Ok(None),
            // This member is about to fill the gap that the segment has.
            Some(Remains::Start { end, .. })
                if is_member && chain.gap_at_end(key).is_some_and(|gap| *end >= gap.from) =>
            {
                return Ok(None);
            }
            Some(Remains::Start { end, bytes }) => {
                let leads = node == chain.open().leader.node;
                remnants.push(Remnant {
                    end: *end,
                    is_member,
                    leads,
                    replica: answer.replica,
                    bytes: *bytes,
                });
            }
            Some(Remains::OnFailedDisk) => {
                let what =
                    format!("offsets from {} on may be on a failed disk of {node}", key.base);
                let error = ApiError::new(Code::Refused, what);
                obstacle = Some(error.hint("bring it back with walrusctl disk add").last_resort(
                    "give it up with walrusctl disk remove --accept-data-loss",
                    "the records that only this disk has",
                ));
            }
            // That is damage, which the scrubber heals or reports.
            Some(Remains::Unreadable(_)) | None if is_member => return Ok(None),
            Some(Remains::Unreadable(_)) | None => {}
        }
    }
    if let Some(obstacle) = obstacle {
        return Err(obstacle);
    }
    let Some(best) = remnants.into_iter().max() else { return Ok(None) };
    let gap = Gap { from: best.end, to: sealed.end, markers: Vec::new() };
    Ok(Some(LostSegment { key, keeper: best.replica, kept_bytes: best.bytes, gap }))
}

/// The markers for a gap with this many offsets. An ongoing transaction gets none: its coordinator
/// aborts it, and that marker is still to come.
async fn markers(
    operator: &Operator,
    id: TopicPartition,
    open: &[DividedTransaction],
    offsets: u64,
) -> Result<Vec<(Producer, Marker)>, ApiError> {
    if open.is_empty() {
        return Ok(Vec::new());
    }
    let endings = Arc::clone(&operator.frontend).endings(id, open.to_vec()).await;
    let mut markers = Vec::new();
    for (transaction, ending) in open.iter().zip(endings.map_err(undecided)?) {
        let coordinator_epoch = transaction.coordinator_epoch;
        let marker = ending.map(|ending| Marker { ending, coordinator_epoch });
        markers.extend(marker.map(|marker| (transaction.producer, marker)));
    }
    Ok(Gap::markers_within(offsets, markers))
}

pub(super) fn unanswered(node: NodeId, why: &dyn Display) -> ApiError {
    let what = format!("{node} has not said which records it has: {why}");
    ApiError::new(Code::Unavailable, what).hint("try again in a few seconds")
}

pub(super) fn undecided(why: String) -> ApiError {
    let what = format!("the transactions that are open at the lost records cannot be ended: {why}");
    ApiError::new(Code::Unavailable, what).hint(
        "first fix what walrusctl cluster health says about __transaction_state and the bucket",
    )
}
