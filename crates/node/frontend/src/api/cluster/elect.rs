//! ElectLeaders, versions 0 to 2: moves the leadership of partitions to their preferred replica,
//! the first node of their pin or reassignment. Other partitions prefer the leader that they have. The
//! partition rolls, and the new segment is led there. No records are moved.
//!
//! ```text
//!  check each partition ──> result, or placement of the next segment
//!     └─> roll orders to the current leaders ──> wait for the new epochs in the metadata
//! ```

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use tokio::time::{Instant, timeout_at};
use tracing::debug;
use walrus_broker::controller::{
    broker_cluster,
    messages::{Order, Orders},
};
use walrus_metadata::{Chain, Metadata, Placement, Reason};
use walrus_types::{Epoch, NodeId, PartitionIndex, TopicPartition};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        ElectLeadersRequest, ElectLeadersResponse, TopicName,
        elect_leaders_response::{PartitionResult, ReplicaElectionResult},
    },
    protocol::StrBytes,
};

use crate::{Frontend, api::Head, codes::Refusal, net::replies::Reply};

/// The first version with the election type.
const KIND_SINCE: i16 = 1;
const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;
/// Most rolls in one message to a leader.
const ORDERS_MAX: usize = 1_000;
/// The shortest timeout that is applied, so that a roll can finish.
const PATIENCE_MIN: Duration = Duration::from_millis(500);
/// The longest timeout that is applied, because later requests of the connection wait.
const PATIENCE_MAX: Duration = Duration::from_secs(30);

/// A partition of the request.
#[derive(Debug)]
struct PartitionElection {
    topic: TopicName,
    index: i32,
    state: State,
}

#[derive(Debug)]
enum State {
    /// The leader `now` is to end the segment of `epoch`, and `to` is to lead the next one.
    Ordered { id: TopicPartition, epoch: Epoch, now: NodeId, to: NodeId },
    /// The preferred replica leads, or the error.
    Done(Result<(), Refusal>),
}

/// Moves leaderships. The response is sent when they have moved.
pub(crate) async fn begin(
    frontend: &Arc<Frontend>,
    head: Head,
    request: ElectLeadersRequest,
) -> Reply {
    let kind = if head.version >= KIND_SINCE { request.election_type } else { PREFERRED };
    if ![PREFERRED, UNCLEAN].contains(&kind) {
        let code = ResponseError::InvalidRequest.code();
        return head.ready(&ElectLeadersResponse::default().with_error_code(code));
    }
    let patience = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let deadline = Instant::now() + patience.clamp(PATIENCE_MIN, PATIENCE_MAX);
    let wants_all = request.topic_partitions.is_none();
    let metadata = frontend.broker.metadata();
    let place =
        |id, leader| frontend.broker.place_led_by(id, leader).map_err(|why| Refusal::from(&why));
    let (mut parts, orders) = judge(&metadata, wanted(&metadata, request), kind, place);
    for (node, orders) in orders {
        for some in orders.chunks(ORDERS_MAX) {
            if let Err(why) =
                broker_cluster::order(&frontend.broker, node, Orders(some.to_vec())).await
            {
                // Its partitions keep their leader and time out, or get another one if it is down.
                debug!(%node, %why, "cannot reach the leader to move its partitions");
            }
        }
    }
    settle_until(frontend, &mut parts, deadline).await;
    head.ready(&respond(parts, wants_all))
}

/// The requested partitions without duplicates.
fn wanted(metadata: &Metadata, request: ElectLeadersRequest) -> BTreeMap<TopicName, BTreeSet<i32>> {
    let mut wanted: BTreeMap<TopicName, BTreeSet<i32>> = BTreeMap::new();
    match request.topic_partitions {
        Some(topics) => {
            for topic in topics {
                wanted.entry(topic.topic).or_default().extend(topic.partitions);
            }
        }
        None => {
            for topic in metadata.topics() {
                let name = TopicName(StrBytes::from_string(topic.name.to_string()));
                let all = topic.partitions().iter().map(|(index, _)| index.0);
                wanted.entry(name).or_default().extend(all);
            }
        }
    }
    wanted
}

/// The state of each partition, and the roll orders for each leader.
fn judge(
    metadata: &Metadata,
    wanted: BTreeMap<TopicName, BTreeSet<i32>>,
    kind: i8,
    place: impl Fn(TopicPartition, NodeId) -> Result<Placement, Refusal>,
) -> (Vec<PartitionElection>, BTreeMap<NodeId, Vec<Order>>) {
    let mut parts = Vec::new();
    let mut orders: BTreeMap<NodeId, Vec<Order>> = BTreeMap::new();
    for (name, indexes) in wanted {
        let topic = metadata.topic_named(&name);
        for index in indexes {
            let found = topic.and_then(|topic| {
                let chain = topic.partition(PartitionIndex(index))?;
                Some((TopicPartition { topic: topic.id, partition: PartitionIndex(index) }, chain))
            });
            let state = match found {
                None => State::Done(Err(Refusal::unknown_topic())),
                Some((id, chain)) => match judge_one(metadata, id, chain, kind, &place) {
                    Ok((order, state)) => {
                        orders.entry(chain.open().leader.node).or_default().push(order);
                        state
                    }
                    Err(refusal) => State::Done(Err(refusal)),
                },
            };
            parts.push(PartitionElection { topic: name.clone(), index, state });
        }
    }
    (parts, orders)
}

fn judge_one(
    metadata: &Metadata,
    id: TopicPartition,
    chain: &Chain,
    kind: i8,
    place: impl Fn(TopicPartition, NodeId) -> Result<Placement, Refusal>,
) -> Result<(Order, State), Refusal> {
    let open = chain.open();
    let is_led = metadata.is_led(chain);
    if kind == UNCLEAN {
        return Err(if is_led { not_needed() } else { no_unclean() });
    }
    let to = chain.preferred_leader();
    if is_led && open.leader.node == to {
        return Err(not_needed());
    }
    if !is_led {
        let why = "the partition has no leader at the moment: retry when a leader was elected";
        return Err(Refusal::new(ResponseError::PreferredLeaderNotAvailable, why));
    }
    let placement = place(id, to)?;
    let epoch = open.key.epoch;
    let reason = Reason::Operator;
    let order = Order { partition: id, epoch, reason, placement };
    Ok((order, State::Ordered { id, epoch, now: open.leader.node, to }))
}

fn not_needed() -> Refusal {
    let why = "Leader election not needed for topic partition.";
    Refusal::new(ResponseError::ElectionNotNeeded, why)
}

fn no_unclean() -> Refusal {
    let why = "Walrus never elects a replica that may lack acknowledged records. If the other \
               replicas are permanently lost, use walrusctl segment unsafe-seal";
    Refusal::new(ResponseError::EligibleLeadersNotAvailable, why)
}

/// Waits until all ordered rolls are done, or until the deadline.
async fn settle_until(frontend: &Frontend, parts: &mut [PartitionElection], deadline: Instant) {
    let mut views = frontend.broker.raft.watch();
    loop {
        let metadata = Arc::clone(&views.borrow_and_update());
        let mut waits = false;
        for part in &mut *parts {
            settle(&metadata, part);
            waits |= matches!(part.state, State::Ordered { .. });
        }
        if !waits {
            return;
        }
        let changed = tokio::select! {
            changed = timeout_at(deadline, views.changed()) => matches!(changed, Ok(Ok(()))),
            () = frontend.broker.draining() => false,
        };
        if !changed {
            return;
        }
    }
}

/// Checks in the metadata whether the ordered roll is done, and who leads now.
fn settle(metadata: &Metadata, part: &mut PartitionElection) {
    let State::Ordered { id, epoch, to, .. } = part.state else { return };
    let Some(chain) = metadata.partition(id) else {
        part.state = State::Done(Err(Refusal::unknown_topic()));
        return;
    };
    let open = chain.open();
    if open.key.epoch > epoch {
        part.state = State::Done(if open.leader.node == to {
            Ok(())
        } else {
            let why = format!(
                "{} became the leader instead, because the cluster changed meanwhile: retry",
                open.leader.node
            );
            Err(Refusal::new(ResponseError::PreferredLeaderNotAvailable, why))
        });
    }
}

/// As in Kafka, a request for all partitions leaves out those that need no election.
fn respond(parts: Vec<PartitionElection>, wants_all: bool) -> ElectLeadersResponse {
    let mut topics: BTreeMap<TopicName, Vec<PartitionResult>> = BTreeMap::new();
    for PartitionElection { topic, index, state } in parts {
        let outcome = match state {
            State::Done(outcome) => outcome,
            State::Ordered { now, .. } => {
                let why = format!(
                    "the current leader {now} did not hand over within the timeout; it may still do so"
                );
                Err(Refusal::new(ResponseError::RequestTimedOut, why))
            }
        };
        let result = PartitionResult::default().with_partition_id(index);
        let result = match outcome {
            Ok(()) => result.with_error_message(None),
            Err(refusal) if wants_all && refusal.code == ResponseError::ElectionNotNeeded => {
                continue;
            }
            Err(refusal) => {
                result.with_error_code(refusal.code.code()).with_error_message(refusal.words())
            }
        };
        topics.entry(topic).or_default().push(result);
    }
    let results = topics.into_iter().map(|(topic, partitions)| {
        ReplicaElectionResult::default().with_topic(topic).with_partition_result(partitions)
    });
    ElectLeadersResponse::default().with_replica_election_results(results.collect())
}

#[cfg(test)]
mod tests {
    use walrus_controller::placement;
    use walrus_metadata::{Assign, Assignment, Command, Reply, Roll, SealedAt};
    use walrus_testing::metadata as fake;
    use walrus_types::{Offset, TimestampMs};
    use walrus_wire::{kafka_protocol::messages::elect_leaders_request::TopicPartitions, response};

    use super::*;

    /// Three nodes, a topic of three partitions; node 1 leads them but for partition 1, which 2
    /// does although it is pinned with node 1 first.
    fn cluster() -> Metadata {
        let mut metadata = fake::cluster(3, 3);
        fake::upgrade(&mut metadata);
        let nodes = [1, 2, 3].map(NodeId).to_vec();
        let assignment = Some(Assignment { to: nodes.clone(), from: nodes });
        let pin = Assign { partition: fake::partition(1), expected: None, assignment };
        fake::apply(&mut metadata, &Command::Pin(vec![pin]));
        roll(&mut metadata, 1, 2);
        metadata
    }

    fn led_by(metadata: &Metadata, index: i32, leader: i32) -> Placement {
        let open = metadata.partition(fake::partition(index)).unwrap().open();
        let mut leader_life = open.leader;
        leader_life.node = NodeId(leader);
        Placement {
            leader: leader_life,
            replicas: open.replicas.to_vec(),
            write_quorum: open.write_quorum,
        }
    }

    fn roll(metadata: &mut Metadata, index: i32, leader: i32) {
        let partition = fake::partition(index);
        let next = led_by(metadata, index, leader);
        let reply = fake::apply(
            metadata,
            &Command::Roll(vec![Roll {
                partition,
                expected: metadata_epoch(metadata, index),
                sealed: SealedAt { end: Offset(0), bytes: 0, max_timestamp: TimestampMs::NONE },
                coverage: walrus_metadata::Coverage::Quorum,
                next,
                reason: Reason::Operator,
                at: fake::NOW,
            }]),
        );
        assert!(matches!(&reply, Reply::Rolled(all) if all[0].is_ok()), "{reply:?}");
    }

    fn metadata_epoch(metadata: &Metadata, index: i32) -> Epoch {
        metadata.partition(fake::partition(index)).unwrap().open().key.epoch
    }

    type Named<'a> = Option<&'a [(&'a str, &'a [i32])]>;

    /// Partitions, election type, number of new segments that are ordered, and immediate results.
    type Case<'a> = (Named<'a>, i8, usize, Vec<(i32, i16)>);

    fn ask(named: Named<'_>) -> ElectLeadersRequest {
        ElectLeadersRequest::default().with_topic_partitions(named.map(|named| {
            let topics = named.iter().map(|(topic, indexes)| {
                let name = TopicName(StrBytes::from_string((*topic).to_owned()));
                TopicPartitions::default().with_topic(name).with_partitions(indexes.to_vec())
            });
            topics.collect()
        }))
    }

    fn told(parts: Vec<PartitionElection>, wants_all: bool) -> Vec<(i32, i16)> {
        let response = respond(parts, wants_all);
        for version in 0..=2 {
            response::encode(1, version, &response).unwrap();
        }
        let topics = response.replica_election_results.iter();
        topics
            .flat_map(|topic| &topic.partition_result)
            .map(|p| (p.partition_id, p.error_code))
            .collect()
    }

    #[test]
    fn a_preferred_replica_that_does_not_lead_is_elected() {
        let metadata = cluster();
        let name = metadata.topic(fake::partition(0).topic).unwrap().name.to_string();
        let not_needed = 84;
        let unknown = 3;
        let timed_out = 7;
        let all = vec![(-1, unknown), (0, not_needed), (1, timed_out), (7, unknown)];
        let cases: [Case<'_>; 5] = [
            (None, PREFERRED, 1, vec![(1, timed_out)]),
            (Some(&[(&name, &[0, 1, 1, 7, -1])]), PREFERRED, 1, all),
            (Some(&[]), PREFERRED, 0, vec![]),
            (Some(&[("none", &[0])]), PREFERRED, 0, vec![(0, unknown)]),
            (Some(&[(&name, &[0, 1])]), UNCLEAN, 0, vec![(0, not_needed), (1, not_needed)]),
        ];
        for (named, kind, ordered, expected) in cases {
            let request = ask(named);
            let place = |_, leader: NodeId| Ok(led_by(&metadata, 1, leader.0));
            let (parts, orders) = judge(&metadata, wanted(&metadata, request), kind, place);
            let told_to: usize = orders.values().map(Vec::len).sum();
            assert_eq!(told_to, ordered, "{named:?}");
            assert!(orders.keys().all(|node| *node == NodeId(2)), "{orders:?}");
            assert_eq!(told(parts, named.is_none()), expected, "{named:?}");
        }
    }

    #[test]
    fn a_partition_without_a_pin_keeps_the_leader_that_it_has() {
        let mut metadata = cluster();
        roll(&mut metadata, 2, 3);
        let place = |_, leader: NodeId| Ok(led_by(&metadata, 1, leader.0));
        let (parts, _) = judge(&metadata, wanted(&metadata, ask(None)), PREFERRED, place);
        assert_eq!(told(parts, true), [(1, ResponseError::RequestTimedOut.code())]);
    }

    #[test]
    fn an_impossible_election_returns_its_reason() {
        let mut metadata = cluster();
        let id = fake::partition(1);
        let refuse = |_, leader| {
            Err(Refusal::from(&placement::Refusal::NotAble(leader, placement::Obstacle::Down)))
        };
        let judge_now = |metadata: &Metadata, kind| {
            let chain = metadata.partition(id).unwrap();
            judge_one(metadata, id, chain, kind, refuse).map(drop).map_err(|why| why.code)
        };
        let not_there = Err(ResponseError::PreferredLeaderNotAvailable);
        assert_eq!(judge_now(&metadata, PREFERRED), not_there);
        fake::apply(&mut metadata, &fake::fence(2, 1));
        assert_eq!(judge_now(&metadata, PREFERRED), not_there);
        let unclean = Err(ResponseError::EligibleLeadersNotAvailable);
        assert_eq!(judge_now(&metadata, UNCLEAN), unclean);
    }

    #[test]
    fn an_election_is_over_when_the_next_segment_is_open() {
        let mut metadata = cluster();
        let place = |_, leader: NodeId| Ok(led_by(&metadata, 1, leader.0));
        let elect = |metadata: &Metadata| {
            let wanted = wanted(metadata, ask(None));
            judge(metadata, wanted, PREFERRED, place).0
        };
        let mut won = elect(&metadata);
        let mut lost = elect(&metadata);
        let settle_all = |metadata: &Metadata, parts: &mut Vec<PartitionElection>| {
            for part in parts {
                settle(metadata, part);
            }
        };
        let mut other = metadata.clone();
        roll(&mut metadata, 1, 1);
        settle_all(&metadata, &mut won);
        assert_eq!(told(won, true), [(1, 0)]);
        roll(&mut other, 1, 3);
        settle_all(&other, &mut lost);
        assert_eq!(told(lost, true), [(1, 80)]);
    }
}
