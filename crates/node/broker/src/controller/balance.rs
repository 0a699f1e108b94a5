//! Asks leaders to roll segments to other brokers, so that leaders and replicas are spread evenly.
//!
//! `walrus-controller` decides. [`Balance`] remembers requests whose effect is not visible yet, so
//! that none is sent twice. Few rolls per second serve the balance: producers come first.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
    sync::Arc,
};

use walrus_controller::placement::{Cause, LedSegment, Move, Nodes, OldData, rebalance};
use walrus_metadata::{Chain, Metadata, Reason, ReplicaId, Topic};
use walrus_replication::{RollReason, UptimeMs};
use walrus_types::{Epoch, NodeId, TopicPartition};

use crate::{
    controller::{
        messages::{Order, Orders},
        rolls::hotness,
        state::PartitionLoads,
    },
    nodes::{TopicTerms, assigned, placement},
};

/// One round moves at most this share of all partitions, within [`MOVES`].
const ROUNDS: usize = 10;
const MOVES: RangeInclusive<usize> = 100..=1_000;
/// A roll that is not visible after this time has failed.
const ORDER_MAX_MS: u64 = 10_000;
/// Interval of the checks while the metadata does not change.
const IDLE_MS: u64 = 5_000;
/// A broker that a reassignment has left gets no replicas from the balance for this time. Tools empty
/// a broker in steps, and would never finish if it were filled in between.
const VACATED_MS: u64 = 60_000;

/// Requested rolls, and the last check.
#[derive(Debug, Default)]
pub(crate) struct Balance {
    ordered: BTreeMap<TopicPartition, Ordered>,
    /// When a reassignment last took a partition from each broker.
    vacated_at: BTreeMap<NodeId, UptimeMs>,
    /// Metadata index and time of the last check.
    looked: Option<(u64, UptimeMs)>,
}

#[derive(Debug, Clone, Copy)]
struct Ordered {
    epoch: Epoch,
    to: NodeId,
    at: UptimeMs,
}

impl Balance {
    /// Whether a check may find something new: the metadata changed, or time has passed.
    pub(crate) fn is_due(&self, metadata: &Metadata, now: UptimeMs) -> bool {
        let idle = |(applied, at)| applied == metadata.applied() && now.since(at) < IDLE_MS;
        !self.looked.is_some_and(idle)
    }

    /// Returns the work of a check, which reads every partition.
    pub(crate) fn look<T: Fn(&Arc<Topic>) -> TopicTerms>(
        &mut self,
        metadata: Arc<Metadata>,
        nodes: Nodes,
        loads: PartitionLoads,
        terms: T,
        now: UptimeMs,
    ) -> impl FnOnce() -> Vec<Move> + use<T> {
        self.looked = Some((metadata.applied(), now));
        self.ordered.retain(|id, ordered| {
            let chain = metadata.partition(*id);
            let waits = chain.is_some_and(|chain| chain.open().key.epoch == ordered.epoch);
            waits && now.since(ordered.at) < ORDER_MAX_MS
        });
        let moving = self.ordered.iter().map(|(id, ordered)| (*id, ordered.to)).collect();
        self.vacated_at.retain(|_, at| now.since(*at) < VACATED_MS);
        let vacated = self.vacated_at.keys().copied().collect();
        move || moves(&metadata, &with_vacated(nodes, &metadata, vacated), &loads, &moving, terms)
    }

    /// The rolls to request now, by leader.
    pub(crate) fn order(
        &mut self,
        moves: Vec<Move>,
        metadata: &Metadata,
        at: UptimeMs,
    ) -> BTreeMap<NodeId, Orders> {
        let mut orders: BTreeMap<NodeId, Orders> = BTreeMap::new();
        for Move { partition, epoch, placed, cause } in moves {
            let Some(chain) = metadata.partition(partition) else { continue };
            if chain.open().key.epoch != epoch {
                continue;
            }
            self.vacated_at.extend(left_by_hand(chain).map(|node| (node, at)));
            let leader = chain.open().leader.node;
            self.ordered.insert(partition, Ordered { epoch, to: placed.leader.node, at });
            let placement = placement(&placed);
            let order = Order { partition, epoch, reason: reason(cause), placement };
            orders.entry(leader).or_default().0.push(order);
        }
        orders
    }

    /// Something other than the metadata changed that matters for leaders.
    pub(crate) const fn look_again(&mut self) {
        self.looked = None;
    }

    /// A request did not reach the leader and may be sent again.
    pub(crate) fn lost(&mut self, orders: &Orders) {
        for order in &orders.0 {
            self.ordered.remove(&order.partition);
        }
        self.looked = None;
    }
}

/// The brokers that a running reassignment leaves because somebody has named others.
fn left_by_hand(chain: &Chain) -> impl Iterator<Item = NodeId> {
    let by_hand = chain.pin().and(chain.assignment());
    by_hand.into_iter().flat_map(|assignment| assignment.leaving())
}

/// Marks the brokers that reassignments leave now or have emptied, and those of `vacated`.
fn with_vacated(nodes: Nodes, metadata: &Metadata, mut vacated: BTreeSet<NodeId>) -> Nodes {
    vacated.extend(metadata.emptied_nodes());
    for (_, chain) in metadata.partitions() {
        vacated.extend(left_by_hand(chain));
    }
    nodes.with_vacated(&vacated)
}

/// The owned form of [`OldData`].
struct SealedSummary {
    home: Vec<ReplicaId>,
    holders: Vec<Arc<[ReplicaId]>>,
    bytes: u64,
}

impl SealedSummary {
    fn of(metadata: &Metadata, chain: &Chain) -> Self {
        let mut summary = Self { home: metadata.home(chain), holders: Vec::new(), bytes: 0 };
        for alike in chain.sum_by_replicas().into_iter().filter(|alike| !alike.is_uploaded) {
            summary.bytes += alike.bytes;
            summary.holders.push(alike.replicas);
        }
        summary
    }

    fn as_old_data(&self) -> OldData<'_> {
        OldData { home: &self.home, holders: &self.holders, bytes: self.bytes }
    }
}

/// `moving` has the next leaders of the rolls that were requested.
fn moves(
    metadata: &Metadata,
    nodes: &Nodes,
    loads: &PartitionLoads,
    moving: &BTreeMap<TopicPartition, NodeId>,
    terms: impl Fn(&Arc<Topic>) -> TopicTerms,
) -> Vec<Move> {
    let wishes = metadata.partitions().map(|(id, chain)| (id, assigned(metadata, chain)));
    let wishes: BTreeMap<_, _> = wishes.filter(|(_, to)| !to.is_empty()).collect();
    let with_sealed = metadata.partitions().filter(|(_, chain)| !chain.sealed().is_empty());
    let summaries: BTreeMap<_, _> =
        with_sealed.map(|(id, chain)| (id, SealedSummary::of(metadata, chain))).collect();
    let mut segments = Vec::with_capacity(metadata.partitions_total());
    let topics: Vec<_> = metadata.topics().map(|topic| (topic, terms(topic))).collect();
    for (topic, terms) in &topics {
        for (index, chain) in topic.partitions() {
            let partition = TopicPartition { topic: topic.id, partition: *index };
            let open = chain.open();
            // A segment that is being sealed stays where it is.
            let stays = (!metadata.is_led(chain)).then_some(open.leader.node);
            segments.push(LedSegment {
                partition,
                epoch: open.key.epoch,
                replicas: &open.replicas,
                write_quorum: usize::from(open.write_quorum),
                leader: open.leader.node,
                target: usize::from(topic.factor_of(chain)),
                min_insync: terms.min_insync,
                policy: terms.policy,
                leader_racks: &terms.leader_racks,
                is_balanced: terms.is_balanced,
                hotness: hotness(topic, chain, 0),
                traffic: loads.traffic.get(&partition).copied().unwrap_or(0),
                moving_to: moving.get(&partition).copied().or(stays),
                assigned: wishes.get(&partition).map_or(&[], Vec::as_slice),
                is_unsequenced: loads.unsequenced.contains(&partition),
                is_by_operator: open.reason == Reason::Operator,
                old: summaries.get(&partition).map(SealedSummary::as_old_data).unwrap_or_default(),
            });
        }
    }
    let limit = (segments.len() / ROUNDS).clamp(*MOVES.start(), *MOVES.end());
    rebalance(nodes, &segments, limit)
}

const fn reason(cause: Cause) -> Reason {
    match cause {
        Cause::Reshape => Reason::Config,
        Cause::Absence => Reason::Narrow,
        Cause::Widen { .. } => Reason::Widen,
        Cause::Lease { .. } | Cause::Spread { .. } => Reason::Balance,
    }
}

/// Converts the reason of a request; reasons that no request has become `Balance`.
pub(crate) const fn roll_reason(reason: Reason) -> RollReason {
    match reason {
        Reason::Config | Reason::Widen => RollReason::Reshape,
        Reason::Narrow => RollReason::Absence,
        Reason::Drain => RollReason::Drain,
        Reason::Operator => RollReason::Operator,
        Reason::Created
        | Reason::Entries
        | Reason::Bytes
        | Reason::Age
        | Reason::Restart
        | Reason::Retention
        | Reason::Failover
        | Reason::QuorumLost
        | Reason::Damage
        | Reason::Balance
        | Reason::Folded { .. }
        | Reason::Unsafe => RollReason::Balance,
    }
}

#[cfg(test)]
mod tests {
    use walrus_metadata::{Command, Coverage, Reply, Roll, SealedAt};
    use walrus_types::TimestampMs;

    use super::*;
    use crate::{controller::fake, nodes};

    fn look(balance: &mut Balance, metadata: &Metadata, now: u64) -> BTreeMap<NodeId, Orders> {
        if !balance.is_due(metadata, UptimeMs(now)) {
            return BTreeMap::new();
        }
        let nodes = nodes::nodes(metadata, &nodes::NodeReports::default(), fake::NOW);
        let terms = |_: &Arc<Topic>| TopicTerms::default();
        let view = Arc::new(metadata.clone());
        let unsequenced = [fake::partition(0)].into();
        let loads = PartitionLoads { unsequenced, ..PartitionLoads::default() };
        let moves = balance.look(view, nodes, loads, terms, UptimeMs(now))();
        balance.order(moves, metadata, UptimeMs(now))
    }

    /// Rolls as a leader does on request.
    fn obey(metadata: &mut Metadata, orders: &Orders) {
        let end = |order: &Order| metadata.partition(order.partition).unwrap().open().key.base;
        let roll = |order: &Order| Roll {
            partition: order.partition,
            expected: order.epoch,
            sealed: SealedAt { end: end(order), bytes: 0, max_timestamp: TimestampMs::NONE },
            coverage: Coverage::Quorum,
            next: order.placement.clone(),
            reason: order.reason,
            at: fake::NOW,
        };
        let rolls = Command::Roll(orders.0.iter().map(roll).collect());
        let reply = fake::apply(metadata, &rolls);
        let Reply::Rolled(each) = reply else { panic!("{reply:?}") };
        assert!(each.iter().all(Result::is_ok), "{each:?}");
    }

    #[test]
    fn leases_are_shared_by_orders_to_who_has_too_many() {
        let mut metadata = fake::cluster(3, 9);
        let mut balance = Balance::default();
        let orders = look(&mut balance, &metadata, 0);
        assert_eq!(orders.keys().collect::<Vec<_>>(), [&NodeId(1)]);
        let orders = &orders[&NodeId(1)];
        assert_eq!(orders.0.len(), 6);
        let stays = orders.0.iter().all(|order| order.partition != fake::partition(0));
        assert!(stays, "a partition with producers without idempotence moves last");
        obey(&mut metadata, orders);
        let leases: Vec<u32> = (1..=3).map(|node| metadata.leases_of(NodeId(node))).collect();
        assert_eq!(leases, [3, 3, 3]);
        assert_eq!(look(&mut balance, &metadata, 1000), BTreeMap::new());
    }

    #[test]
    fn nothing_is_ordered_twice_until_it_was_lost_or_is_long_ago() {
        let metadata = fake::cluster(3, 9);
        let mut balance = Balance::default();
        let first = look(&mut balance, &metadata, 0);
        for now in [1000, 6000] {
            assert_eq!(look(&mut balance, &metadata, now), BTreeMap::new());
        }
        balance.lost(&first[&NodeId(1)]);
        assert_eq!(look(&mut balance, &metadata, 6001), first);
        assert_eq!(look(&mut balance, &metadata, 17_000), first);
    }

    #[test]
    fn a_partition_returns_to_a_node_that_it_has_left_while_that_node_was_stopping() {
        let mut metadata = fake::cluster(3, 0);
        fake::upgrade(&mut metadata);
        fake::add_topic(&mut metadata, fake::partition(0).topic, &[1, 2], 1);
        fake::seal(&mut metadata, &[1, 2], &[1, 2]);
        // It sends its last heartbeats, and the metadata still has it as active.
        let heard = nodes::NodeReports { silent: [(NodeId(2), 0)].into(), ..Default::default() };
        let nodes = nodes::nodes(&metadata, &heard, fake::NOW);
        let terms = |_: &Arc<Topic>| TopicTerms::default();
        let planned = moves(&metadata, &nodes, &PartitionLoads::default(), &BTreeMap::new(), terms);
        let orders = Balance::default().order(planned, &metadata, UptimeMs(0));
        let order = &orders[&NodeId(1)].0[0];
        assert_eq!(roll_reason(order.reason), RollReason::Absence);
        obey(&mut metadata, &orders[&NodeId(1)]);
        let home = metadata.home(metadata.partition(order.partition).unwrap());
        assert_eq!(home, [fake::member(1), fake::member(2)]);
    }

    #[test]
    fn a_reason_of_an_order_is_one_that_leaders_know() {
        assert_eq!(roll_reason(reason(Cause::Widen { have: 1, next: 3 })), RollReason::Reshape);
        let from = NodeId(1);
        let to = NodeId(2);
        assert_eq!(roll_reason(reason(Cause::Lease { from, to })), RollReason::Balance);
    }
}
