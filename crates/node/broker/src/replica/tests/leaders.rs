//! A leader with a real store, whose follower never answers.

use std::sync::Arc;

use bytes::BytesMut;
use walrus_controller::liveness::{Answer, LeaseTimes};
use walrus_replication::{
    Limits, OpenSegment, PartitionLeader, ProducerTable, RollLimits, RollReason,
};
use walrus_storage::store::Store;
use walrus_types::{Epoch, Offset, batch};

use super::world::{P, World, batch_of, from, member, segment, writer};
use crate::{
    clock::Clock,
    lease::Lease,
    partition::{
        Acks, AppendFailure, Partition, Prepared, Receipts, Successor,
        leader_context::LeaderContext, roll,
    },
    peer::{peers::Peers, replication_stream::ReplicationStreams},
};

/// A segment at offset 0 on so many replicas, all of which must store a batch.
fn open(epoch: i32, replicas: &[i32]) -> OpenSegment {
    let replicas: Vec<_> = replicas.iter().map(|number| member(*number)).collect();
    OpenSegment { epoch: Epoch(epoch), base: Offset::ZERO, write_quorum: replicas.len(), replicas }
}

fn long_lease(clock: Clock) -> Arc<Lease> {
    let lease = Arc::new(Lease::new(LeaseTimes { ttl_ms: 600_000, ..LeaseTimes::default() }));
    lease.beat_answered(1, clock.uptime(), Answer::Extended, clock.uptime());
    lease
}

fn lead(store: &Store, lease: &Arc<Lease>, clock: Clock) -> Arc<Partition> {
    let (context, _ticks) = LeaderContext::new(
        writer(2, 1),
        roll::orders().0,
        ReplicationStreams::new(Peers::new(from(writer(2, 1))), 1),
        Arc::clone(lease),
        clock,
    );
    let never = u64::MAX;
    let roll = RollLimits { bytes: never, entries: never, age_ms: never, interval_ms: 0, burst: 1 };
    let record = open(1, &[2, 3]);
    let limits = Limits { min_insync: 1, roll };
    let producers = ProducerTable::starting_at(Offset::ZERO);
    let leader =
        PartitionLeader::open(member(2), &record, Offset::ZERO, producers, limits, clock.uptime());
    Partition::new(P, member(2), false, leader, &record, store.segment(segment(0, 1)), context)
}

#[tokio::test]
async fn a_broker_that_cannot_copy_uncommitted_batches_to_the_next_segment_fences_itself() {
    for (is_writable, expected) in
        [(true, Ok(Offset::ZERO)), (false, Err(AppendFailure::Overtaken))]
    {
        let world = World::new();
        let store = &world.nodes[&2].store;
        let clock = Clock::start();
        let lease = long_lease(clock);
        let partition = lead(store, &lease, clock);
        let batch = batch_of(0, 1, 1);
        let receipt = partition.append(Prepared::own(&batch), Acks::All, clock.uptime());
        partition.with_leader(|leader| leader.set_live(member(3), false));
        assert!(partition.begin_roll(RollReason::QuorumLost, clock.uptime()));

        let segment = store.segment(segment(0, 2));
        if !is_writable {
            store.prune(segment.id()).unwrap();
        }
        let next = Successor {
            written_by: walrus_replication::WrittenBy::Clients,
            divided_before: walrus_types::Offset::ZERO,
            record: open(2, &[2]),
            segment,
            carried: vec![batch],
        };
        partition.sealed(Offset::ZERO, Some(next), clock.uptime());
        assert_eq!(receipt.outcome().await.map(|appended| appended.base), expected);
        assert_eq!(lease.is_fenced(), !is_writable);
    }
}

#[tokio::test]
async fn the_log_start_of_a_later_leader_stops_at_the_high_watermark_of_a_deposed_one() {
    let world = World::new();
    let clock = Clock::start();
    let lease = Arc::new(Lease::new(LeaseTimes::default()));
    let partition = lead(&world.nodes[&2].store, &lease, clock);
    partition.move_log_start(Offset(105));
    assert_eq!(partition.marks().log_start, Offset::ZERO);
}

#[tokio::test]
async fn the_small_batches_of_a_request_have_no_allocations_of_their_own() {
    const BATCHES: usize = 500;
    let world = World::new();
    let clock = Clock::start();
    let partition = lead(&world.nodes[&2].store, &long_lease(clock), clock);
    let batch = batch::build(&batch::plain_header(1), &[7; 100]);
    let header = Prepared::own(&batch).header;
    let mut frame = BytesMut::from(&batch.repeat(BATCHES)[..]);
    let counted = allocation_counter::measure(|| {
        let mut receipts = Receipts::for_batches(BATCHES);
        for _ in 0..BATCHES {
            let prepared = Prepared { header, bytes: frame.split_to(batch.len()), stamped: false };
            partition.append_from(None, prepared, Acks::All, receipts.issue().0, clock.uptime());
        }
    });
    let allocations = usize::try_from(counted.count_total).unwrap();
    assert_eq!(usize::try_from(partition.marks().log_end.0), Ok(BATCHES));
    assert!(allocations < BATCHES / 2, "{allocations} allocations");
}
