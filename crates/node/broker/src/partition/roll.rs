//! Proposes rolls, many in one metadata command: of partitions that are ready to roll, and of
//! segments from before a restart.
//!
//! Each roll is queued once. The worker proposes it until the outcome is known (M1: an unknown
//! outcome is neither success nor failure), and then passes the next segment to the partition.

use std::{ops::Range, sync::Arc, time::Duration};

use bytes::Bytes;
use tokio::{sync::mpsc, task::JoinHandle};
use tracing::{debug, error, warn};
use walrus_controller::placement::{self, Occasion};
use walrus_host::spawn_blocking;
use walrus_metadata::{
    Chain, Command, Coverage, Metadata, Placement, Reason, Reply, Roll, SealedAt,
};
use walrus_raft::ProposeError;
use walrus_replication::{Proposal, RollReason};
use walrus_storage::{
    segment::{ReadError, Segment},
    wal::Done,
};
use walrus_types::{Epoch, Offset, TopicPartition, limits, planted};

pub use super::roll_queue::RollQueue;
use super::{
    Marks, Partition, SealOutcome, Successor,
    followers::split_batches,
    logged_rolls::LoggedRolls,
    mirror,
    roll_queue::{self, Decided, Order},
};
use crate::{broker::Broker, nodes};

/// Pause before a proposal is repeated.
const REPEAT_AFTER: Duration = Duration::from_millis(50);
/// Bytes read at once from uncommitted batches that move to the next segment.
const CARRIED_AT_ONCE_BYTES: usize = 1 << 20;

/// Proposes the rolls of a [`RollQueue`].
#[derive(Debug)]
pub struct RollWorker(mpsc::Receiver<Order>);

/// The queue for the rolls of all partitions, and the task that proposes them.
pub fn orders() -> (RollQueue, RollWorker) {
    let (queue, orders) = roll_queue::queue();
    (queue, RollWorker(orders))
}

impl RollWorker {
    /// Starts the task, which runs until the broker stops.
    pub fn spawn(self, broker: Arc<Broker>) -> JoinHandle<()> {
        tokio::spawn(self.run(broker))
    }

    async fn run(mut self, broker: Arc<Broker>) {
        let mut orders = Vec::new();
        let mut logged = LoggedRolls::default();
        while self.0.recv_many(&mut orders, limits::CHANGES_PER_COMMAND_MAX).await > 0 {
            let mut again = Vec::new();
            let mut placed = Vec::with_capacity(orders.len());
            for order in orders.drain(..) {
                match order.roll(&broker) {
                    Ok(roll) => placed.push((order, roll)),
                    Err(why) => {
                        let partition = order.partition();
                        if logged.is_new(partition, &why, broker.clock.uptime()) {
                            walrus_types::rare::Branch::RollUnplaced.reached();
                            warn!(%partition, %why, "no broker can store the partition's next segment; will retry");
                        }
                        again.extend(order.again());
                    }
                }
            }
            if !placed.is_empty() {
                let command = Command::Roll(placed.iter().map(|(_, roll)| roll.clone()).collect());
                let Some(reply) = propose(&broker, &command).await else { return };
                let Reply::Rolled(decided) = reply else {
                    error!(?reply, "unexpected reply to a roll");
                    return;
                };
                for ((order, _), decided) in placed.into_iter().zip(decided) {
                    // The outcome is read from the metadata: after a repeated proposal the replies
                    // are refusals.
                    again.extend(order.finish(&broker, decided).await);
                }
            }
            if !again.is_empty() {
                tokio::time::sleep(REPEAT_AFTER).await;
            }
            for (partition, proposal) in again {
                broker.leader_context().rolls.propose(&partition, proposal);
            }
        }
    }
}

/// Proposes until the outcome is known; `None` when the metadata quorum has stopped.
async fn propose(broker: &Broker, command: &Command) -> Option<Reply> {
    loop {
        let why = match broker.raft.propose(command).await {
            Ok(reply) => return Some(reply),
            Err(why) => why,
        };
        let stopped = matches!(
            why,
            ProposeError::Stopped(_)
                | ProposeError::TooLarge { .. }
                | ProposeError::NotFinalised { .. }
        );
        if stopped || broker.is_draining() {
            error!(%why, "cannot roll segments: the metadata quorum has stopped");
            return None;
        }
        walrus_types::rare::Branch::RollRepeated.reached();
        warn!(%why, %command, "cannot roll segments now; will retry");
        tokio::time::sleep(REPEAT_AFTER).await;
    }
}

impl Order {
    fn partition(&self) -> TopicPartition {
        match self {
            Self::Restart { roll, .. } => roll.partition,
            Self::Drained { partition, .. } => partition.id(),
        }
    }

    fn roll(&self, broker: &Broker) -> Result<Roll, placement::Refusal> {
        match self {
            Self::Restart { roll, .. } => Ok((**roll).clone()),
            Self::Drained { partition, proposal } => {
                let Proposal { expected, end, bytes, max_timestamp, reason } = *proposal;
                let next = match partition.take_wanted() {
                    Some(wanted) => wanted,
                    None => broker.place_next(partition.id(), Occasion::Planned(reason))?,
                };
                if next.leader.node != broker.identity.node {
                    partition.note_hand_over();
                }
                let at = broker.clock.now();
                Ok(Roll {
                    partition: partition.id(),
                    expected,
                    sealed: SealedAt::new(end, bytes, max_timestamp, at),
                    coverage: Coverage::Quorum,
                    reason: metadata_reason(reason, || {
                        reshaped(&broker.metadata(), partition.id(), &next)
                    }),
                    next,
                    at,
                })
            }
        }
    }

    /// The roll, if it must be proposed again.
    fn again(self) -> Option<(Arc<Partition>, Proposal)> {
        match self {
            // Loading the partition fails and may be retried.
            Self::Restart { .. } => None,
            // A partition whose topic was deleted would never get a next segment.
            Self::Drained { partition, .. } if partition.is_closed() => None,
            Self::Drained { partition, proposal } => Some((partition, proposal)),
        }
    }

    /// Reports the outcome. Returns the roll if it must be proposed again.
    async fn finish(
        self,
        broker: &Arc<Broker>,
        answer: Decided,
    ) -> Option<(Arc<Partition>, Proposal)> {
        match self {
            Self::Restart { decided, .. } => {
                // Loading may have been cancelled.
                drop(decided.send(answer));
                None
            }
            Self::Drained { partition, proposal } => {
                if settle(broker, &partition, proposal.expected).await {
                    let reason = proposal.reason;
                    debug!(partition = %partition.id(), end = %proposal.end, %reason, "rolled");
                    broker.metrics.rolled();
                    return None;
                }
                let why = answer.err().map(|refusal| refusal.to_string());
                walrus_types::rare::Branch::RollRefused.reached();
                warn!(partition = %partition.id(), why, "roll refused; will retry");
                Some((partition, proposal))
            }
        }
    }
}

/// Reads the outcome of a roll of the segment `expected` from the metadata: the partition continues
/// in the next segment, or is closed when another broker leads that. Returns false when the segment
/// is still open.
pub async fn settle(broker: &Arc<Broker>, partition: &Arc<Partition>, expected: Epoch) -> bool {
    let _alone = if planted::is("carried-batches-lost") {
        None
    } else {
        Some(partition.settling.lock().await)
    };
    let id = partition.id();
    let metadata = broker.raft.state();
    let Some(chain) = metadata.partition(id) else {
        partition.deleted();
        return true;
    };
    let open = chain.open();
    let Marks { epoch, high_watermark, .. } = partition.marks();
    if open.key.epoch <= expected {
        return false;
    }
    if open.key.epoch <= epoch {
        // Another task was first.
        return true;
    }
    let end = sealed_end(chain, epoch).unwrap_or(high_watermark);
    let mine =
        open.leader == broker.leader() && open.key.base == end && !chain.is_reopened_since(epoch);
    let next = if mine {
        let carried = match carried(partition, end).await {
            Ok(carried) => carried,
            Err(why) => {
                // The partition's log end would be past that of the new segment's file.
                partition.give_up(&mut partition.core.lock(), &why);
                return true;
            }
        };
        let segment = broker.store.segment(open.key.of(id));
        let written_by = mirror::written_by(&metadata, chain);
        let divided_before = super::cut::divided_before(&metadata, chain);
        let record = nodes::open_segment(open);
        Some(Successor { record, written_by, divided_before, segment, carried })
    } else {
        broker.partitions().remove(partition);
        None
    };
    let behind = partition.sealed(end, next, broker.clock.uptime());
    if mine {
        broker.obey_cuts(partition);
        broker.look_at_members(partition);
    }
    if let Some(SealOutcome { sealed, end, producers, parked }) = behind {
        if let Some(parked) = parked {
            broker.metrics.roll_parked(parked);
        }
        if !mine {
            debug!(partition = %id, %end, leader = %open.leader.node, "another broker leads the partition now");
        }
        // No append waits for these files. An empty segment has none.
        if end > sealed.id().base && !chain.is_reopened_since(epoch) {
            let replicas = Arc::clone(&broker.replicas);
            spawn_blocking(move || {
                let has_tail = !sealed.end().is_ok_and(|own| own <= end);
                if has_tail && replicas.save_tail(sealed.id()).is_err() {
                    replicas.finish_soon(sealed.id());
                } else {
                    seal_files(&sealed, producers.encode(), end);
                }
            });
        }
    }
    true
}

/// The end of the segment of `epoch`, if the chain still has it.
///
/// A segment that is gone from the chain was empty, or is already deleted. A compacted or folded
/// entry has the epoch of its first segment, but may end in the records of a later leader.
fn sealed_end(chain: &Chain, epoch: Epoch) -> Option<Offset> {
    let (key, sealed) = chain.sealed().last_where(|key| key.epoch <= epoch)?;
    if key.epoch != epoch || key.revision > 0 || sealed.is_folded() {
        return None;
    }
    Some(sealed.end)
}

/// Uncommitted batches past `end`, which move to the next segment. There are some only when the
/// segment had lost its write quorum.
async fn carried(partition: &Partition, end: Offset) -> Result<Vec<Bytes>, ReadError> {
    let (segment, Range { end: log_end, .. }) = partition.uncommitted();
    if end >= log_end {
        return Ok(Vec::new());
    }
    let gone = segment.id();
    let reading = spawn_blocking(move || {
        let mut from = end;
        let mut batches = Vec::new();
        while from < log_end {
            let chunk = segment.read(from, log_end, CARRIED_AT_ONCE_BYTES)?;
            if chunk.total == 0 {
                return Err(ReadError::Pruned(segment.id()));
            }
            from = chunk.next;
            batches.extend(chunk.bytes.into_iter().flat_map(split_batches));
        }
        Ok(batches)
    });
    // Aborted only when the runtime shuts down.
    reading.await.unwrap_or(Err(ReadError::Pruned(gone)))
}

/// Writes the end and the producer state of a sealed segment. After a crash the next load writes
/// them again.
pub(super) fn seal_files(segment: &Arc<Segment>, producers: Vec<u8>, end: Offset) {
    let done: Done = Box::new(|_durable_or_made_again| {});
    if let Err(why) = segment.write_state(Bytes::from(producers), done) {
        warn!(segment = %segment.id(), %why, "cannot write the producer state of a sealed segment; it is rebuilt at the next load");
    }
    if let Err(why) = segment.seal(end) {
        warn!(segment = %segment.id(), %why, "cannot mark a segment as sealed on disk; will retry at the next load");
    }
}

/// Why the next segment has other replicas or another write quorum than the open one.
fn reshaped(metadata: &Metadata, id: TopicPartition, next: &Placement) -> Reason {
    let Some(chain) = metadata.partition(id) else { return Reason::Config };
    let open = chain.open();
    let left = open.replicas.iter().filter(|replica| !next.replicas.contains(replica));
    let left: Vec<_> = left.filter_map(|replica| metadata.node(replica.node)).collect();
    let is_led_on = next.leader.node == open.leader.node;
    let gives_way = metadata
        .node(open.leader.node)
        .is_some_and(|node| node.drains || node.has_leaders_drained());
    if left.iter().any(|node| node.drains) || (gives_way && !is_led_on) {
        Reason::Drain
    } else if chain.assignment().is_some() {
        Reason::Operator
    } else if next.replicas.len() > open.replicas.len() {
        Reason::Widen
    } else if next.replicas.len() < open.replicas.len()
        || left.iter().any(|node| !node.state.serves())
    {
        Reason::Narrow
    } else if next.write_quorum == open.write_quorum {
        Reason::Balance
    } else {
        Reason::Config
    }
}

fn metadata_reason(reason: RollReason, reshaped: impl FnOnce() -> Reason) -> Reason {
    match reason {
        RollReason::Bytes => Reason::Bytes,
        RollReason::Entries => Reason::Entries,
        RollReason::Age => Reason::Age,
        RollReason::Retention => Reason::Retention,
        RollReason::Operator => Reason::Operator,
        RollReason::Drain => Reason::Drain,
        RollReason::Balance => Reason::Balance,
        RollReason::QuorumLost => Reason::QuorumLost,
        RollReason::Damage => Reason::Damage,
        RollReason::Absence => Reason::Narrow,
        RollReason::Reshape => reshaped(),
    }
}

#[cfg(test)]
mod tests {
    use walrus_metadata::{Compact, CompactStep, Replace};
    use walrus_testing::cluster::{self, TestCluster};
    use walrus_types::TimestampMs;

    use super::*;

    #[test]
    fn the_end_of_a_compacted_entry_is_not_the_end_of_its_first_segment() {
        let mut world = TestCluster::with_topics(&[("t", 1)]).upgraded();
        for end in [5, 9, 12] {
            world.roll("t", end, 0);
        }
        let partition = world.partition("t");
        let before = Arc::clone(world.metadata.partition(partition).unwrap());
        let ends = |chain: &Chain| [1, 2, 3].map(|epoch| sealed_end(chain, Epoch(epoch)));
        assert_eq!(ends(&before), [5, 9, 12].map(|end| Some(Offset(end))));

        let Placement { leader, replicas, .. } = cluster::placement();
        let replace = Replace {
            inputs: before.sealed().iter().map(|(key, _)| *key).take(2).collect(),
            bytes: 1,
            max_timestamp: TimestampMs(0),
            digest: 7.into(),
            replicas,
        };
        for (run, step) in (0..).zip([CompactStep::Begin(leader), CompactStep::Replace(replace)]) {
            world.apply(&Command::Compact(Box::new(Compact { partition, run, step })));
        }
        let after = world.metadata.partition(partition).unwrap();
        assert_eq!(ends(after), [None, None, Some(Offset(12))]);
    }
}
