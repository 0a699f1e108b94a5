//! Each node rolls the partitions that it leads for running rollovers. The operation contains the
//! schedule: the first partitions are due at its start, the others one after the other, by each
//! node's uptime. A restart loses nothing, because it ends the epochs that the node has led.

use std::{sync::Arc, time::Duration};

use futures::{StreamExt as _, stream};
use tokio::time::sleep;
use tracing::debug;
use walrus_metadata::{Metadata, Operation, Target, Work};
use walrus_replication::RollReason;
use walrus_types::UptimeMs;

use super::ages::Ages;
use crate::operator::Operator;

/// The interval of checks while rollovers run.
const TICK: Duration = Duration::from_millis(50);
/// Partitions that are loaded and rolled in parallel.
const BEGIN_MAX: usize = 64;

/// Rolls partitions when they are due, until the broker stops.
pub(crate) async fn run(operator: Arc<Operator>) {
    tokio::select! {
        () = roll(&operator) => {}
        () = operator.broker.draining() => {}
    }
}

async fn roll(operator: &Arc<Operator>) {
    let mut views = operator.broker.raft.watch();
    let mut ages = Ages::default();
    loop {
        let metadata = Arc::clone(&views.borrow_and_update());
        let now = operator.broker.clock.uptime();
        ages.update(&metadata, now);
        let due = due(&metadata, operator.broker.identity.node, &ages, now);
        let begun = stream::iter(due).map(|target| begin(operator, target));
        begun.buffer_unordered(BEGIN_MAX).collect::<()>().await;
        if metadata.operations().iter().any(|(_, known)| running(known).is_some()) {
            // The next partitions become due by time, without a change of the metadata.
            sleep(TICK).await;
        } else if views.changed().await.is_err() {
            return;
        }
    }
}

fn running(operation: &Operation) -> Option<&walrus_metadata::Rollover> {
    match &operation.work {
        Work::Rollover(rollover) if operation.is_running() => Some(rollover),
        Work::Rollover(_)
        | Work::Drain(_)
        | Work::Undrain(_)
        | Work::Remove { .. }
        | Work::TransferRaft { .. }
        | Work::UnsafeSeal { .. }
        | Work::Steer(_) => None,
    }
}

/// The partitions of running rollovers that are due, led by `node` and not rolled yet.
fn due(metadata: &Metadata, node: walrus_types::NodeId, ages: &Ages, now: UptimeMs) -> Vec<Target> {
    let mut found = Vec::new();
    for (id, operation) in metadata.operations() {
        let Some(rollover) = running(operation) else { continue };
        let since = ages.age_ms(*id, now);
        let is_open_here = |target: &&Target| {
            let chain = metadata.partition(target.partition);
            chain.is_some_and(|chain| {
                let open = chain.open();
                open.key.epoch == target.epoch && open.leader.node == node
            })
        };
        found.extend(rollover.targets[..rollover.due(since)].iter().filter(is_open_here).copied());
    }
    found
}

async fn begin(operator: &Arc<Operator>, target: Target) {
    let id = target.partition;
    let Some(topic) = operator.broker.topic_by_id(id.topic) else { return };
    match operator.broker.partition(&topic, id.partition.0).await {
        Ok(partition) if partition.marks().epoch == target.epoch && !partition.is_rolling() => {
            // Another check follows while the epoch is open.
            let _begun = partition.begin_roll(RollReason::Operator, operator.broker.clock.uptime());
        }
        Ok(_under_way_or_past) => {}
        Err(why) => debug!(partition = %id, %why, "cannot roll this partition yet"),
    }
}

#[cfg(test)]
mod tests {
    use walrus_metadata::{BeginOperation, Command, Rollover};
    use walrus_types::{Epoch, NodeId, PartitionIndex, PlanId, TimestampMs};

    use super::{super::node_change::tests::World, *};

    #[test]
    fn a_node_rolls_what_it_leads_when_it_is_due_and_nothing_twice() {
        let mut world = World::of(3).topic(3, &[1, 2, 3]).topic(3, &[2, 1, 3]).topic(3, &[1, 2, 3]);
        let target = |topic: u128| Target {
            partition: walrus_types::TopicPartition {
                topic: walrus_types::TopicId(uuid::Uuid::from_u128(topic)),
                partition: PartitionIndex(0),
            },
            epoch: Epoch(1),
        };
        let targets = vec![target(1), target(2), target(3)];
        world.apply(&Command::BeginOperation(BeginOperation {
            work: Work::Rollover(Rollover { targets, total: 3, per_minute: 60 }),
            plan: PlanId::of(1),
            actor: "ann".into(),
            reason: String::new(),
            segments: 3,
            // The controller's wall clock has no part in the schedule.
            at: TimestampMs(3_600_000),
        }));
        let mut ages = Ages::default();
        ages.update(&world.metadata, UptimeMs(10_000));
        ages.update(&world.metadata, UptimeMs(10_500));
        let at = |world: &World, node, ms| {
            let due = due(&world.metadata, NodeId(node), &ages, UptimeMs(ms));
            due.iter().map(|target| target.partition.topic.0.as_u128()).collect::<Vec<_>>()
        };
        // One per second, the first at once.
        for (node, ms, expected) in [
            (1, 10_000, &[1][..]),
            (1, 0, &[1]),
            (2, 10_000, &[]),
            (2, 11_000, &[2]),
            (1, 12_000, &[1, 3]),
            (3, 99_000, &[]),
        ] {
            assert_eq!(at(&world, node, ms), expected, "{node} at {ms}");
        }
        let rolled = world.roll(&[1, 2, 3]);
        assert_eq!(at(&rolled, 1, 99_000), [3], "the first has another epoch");
    }
}
