//! The steps that the tasks of a linked partition share.

use std::{fmt, sync::Arc, time::Duration};

use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout_at},
};
use walrus_broker::{
    Broker, TopicView,
    partition::{AppendFailure, Partition, registry::Unavailable, remote_read},
};
use walrus_kafka_client::Located;
use walrus_metadata::{Chain, LinkChange, PartitionStep, link::Stage};
use walrus_replication::RollReason;
use walrus_storage::segment::HeldFor;
use walrus_types::{Offset, TopicPartition};

use crate::{
    source::{Contact, Halt, Source},
    state::{Links, PartitionState, Route},
};

/// The pause between two checks of something that ends soon, such as a roll.
pub(crate) const MOMENT: Duration = Duration::from_millis(5);
/// A step here that takes longer is reported, and begun again.
pub(crate) const PATIENCE: Duration = Duration::from_secs(5);

/// What the task of one linked partition works with. It is displayed as `topic/partition`.
#[derive(Debug)]
pub(crate) struct Worker {
    pub links: Arc<Links>,
    pub source: Arc<Source>,
    pub id: TopicPartition,
    pub topic_name: Arc<str>,
    /// The stage of the topic. The task is started again when that changes.
    pub stage: Stage,
    pub state: Arc<PartitionState>,
}

impl fmt::Display for Worker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.topic_name, self.id.partition)
    }
}

impl Worker {
    pub(crate) fn topic(&self) -> Result<TopicView, Halt> {
        Ok(self.links.broker.topic_by_id(self.id.topic).ok_or(Unavailable::Unknown)?)
    }

    pub(crate) fn chain(&self) -> Result<Arc<Chain>, Halt> {
        Ok(self.links.broker.metadata().partition(self.id).cloned().ok_or(Unavailable::Unknown)?)
    }

    /// Whether the mirror deletes records by a retention of its own.
    pub(crate) fn keeps_retention(&self) -> Result<bool, Halt> {
        Ok(self.links.broker.metadata().keeps_retention(&self.topic()?.topic))
    }

    /// The loaded partition, if this node holds its lease and has caught up with a skip or rewind.
    pub(crate) async fn partition(&self) -> Result<Arc<Partition>, Halt> {
        let partition = self.links.broker.leased(&self.topic()?, self.id.partition.0).await?;
        if self.chain()?.is_reopened_since(partition.marks().epoch) {
            return Err(Unavailable::Sealing.into());
        }
        Ok(partition)
    }

    /// Finds the leader of the partition at the source.
    pub(crate) async fn locate(&self) -> Result<(Arc<Contact>, Located), Halt> {
        let contact = self.source.contact(&self.links.broker).await?;
        let located = contact.locate(&self.topic()?.topic, self.id.partition.0)?;
        Ok((contact, located))
    }

    /// Proposes a step for the open segment. The metadata rejects the step after a roll.
    pub(crate) async fn propose(
        &self,
        partition: &Partition,
        step: PartitionStep,
    ) -> Result<(), Halt> {
        let change = LinkChange::Partition(self.id, partition.marks().epoch, step);
        Ok(self.source.propose(&self.links.broker, change).await?)
    }

    /// Proposes a step that takes effect with the next segment, and rolls.
    pub(crate) async fn roll_with(
        &self,
        partition: &Arc<Partition>,
        step: PartitionStep,
    ) -> Result<(), Halt> {
        rolled(partition).await?;
        self.propose(partition, step).await?;
        partition.begin_roll(RollReason::Operator, self.links.broker.clock.uptime());
        rolled(partition).await
    }

    /// Gives the partition to the writer of the stage, unless its log has grown past `end`.
    pub(crate) async fn switch(&self, partition: &Arc<Partition>, end: Offset) -> Result<(), Halt> {
        self.roll_with(partition, PartitionStep::Switch(self.stage, end)).await
    }

    /// Records that both clusters agree, and that `lag` offsets are left to copy.
    pub(crate) fn note_success(
        &self,
        contact: &Contact,
        located: &Located,
        source_end: Offset,
        lag: u64,
    ) {
        let mut progress = self.state.progress.lock();
        progress.saw(source_end, lag, self.links.broker.clock.now());
        progress.problem.set(&self.source.name, self, None);
        progress.route.get_or_insert_with(|| Route {
            client: contact.writer(located).clone(),
            to: located.clone(),
        });
    }
}

/// The end of the log, if it has no open transaction.
pub(crate) fn decided_end(partition: &Partition) -> Option<Offset> {
    partition.with_leader(|leader| {
        let is_decided = leader.producers().transactions().open().is_empty();
        is_decided.then(|| leader.cursors().log_end())
    })
}

/// Waits until the partition is not rolling.
pub(crate) async fn rolled(partition: &Partition) -> Result<(), Halt> {
    let began = Instant::now();
    while partition.is_rolling() {
        if began.elapsed() > PATIENCE {
            return Err(Halt::Other("its next segment is not opened".into()));
        }
        sleep(MOMENT).await;
    }
    Ok(())
}

/// Waits until the high watermark has reached `end`.
pub(crate) async fn committed(
    partition: &Partition,
    end: Offset,
    within: Duration,
) -> Result<(), AppendFailure> {
    let until = Instant::now() + within;
    let moved = Arc::new(Notify::new());
    while partition.watch(end.plus(-1), &moved) {
        timeout_at(until, moved.notified()).await.map_err(|_elapsed| AppendFailure::Unknown)?;
    }
    if partition.marks().high_watermark >= end { Ok(()) } else { Err(AppendFailure::Overtaken) }
}

/// Reads committed batches of this cluster, beginning with the one that contains `from`.
pub(crate) async fn read(
    broker: &Arc<Broker>,
    partition: &Arc<Partition>,
    from: Offset,
    bytes_max: usize,
) -> Result<Vec<u8>, Halt> {
    let held_for: HeldFor = Arc::new("a link");
    let read = remote_read::read_committed(broker, partition, from, bytes_max, &held_for).await?;
    let (_, chunk) = read
        .filter(|(at, _)| *at == from)
        .ok_or_else(|| Halt::Other(format!("offset {from} was deleted here")))?;
    Ok(chunk.bytes.concat())
}
