//! The group coordinator: runs the decisions of `walrus-groups`.
//!
//! A group belongs to a partition of `__consumer_offsets`. The leader of that partition coordinates
//! it. [`Shard`] is one such partition with the state of its groups. `load.rs` reads the state from
//! the log at the first request, `shard.rs` runs the coordinator, `records.rs` encodes its records.
//! The requests of clients are in `api/groups/`, and `coordinator.rs` beside this folder finds the
//! coordinator of a group.
//!
//! When most of a partition's log is outdated, the whole state is written to a new segment and the
//! older segments are deleted (L7).

mod load;
mod records;
mod shard;
mod unready;

use std::{collections::HashMap, sync::Arc, time::Duration};

use futures::{StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use parking_lot::Mutex;
use tokio::{
    sync::{Mutex as LongLock, mpsc, watch},
    time::{Instant, MissedTickBehavior},
};
use tracing::{debug, warn};
use walrus_types::PartitionIndex;

pub use self::{
    shard::{PendingAnswer, Shard},
    unready::Unready,
};
use walrus_broker::{
    Broker, TopicView,
    partition::{Partition, registry::Unavailable},
};

/// The topic that holds committed offsets.
pub const TOPIC: &str = "__consumer_offsets";
/// How long a request waits until the coordinator is loaded.
const LOAD_PATIENCE: Duration = Duration::from_secs(1);
/// During shutdown, how often the coordinator checks whether all cursors are committed.
const STOP_LOOK: Duration = Duration::from_millis(10);
/// Most partitions that wait to be loaded at once.
const LOADS_MAX: usize = 4_096;

/// The state of loading a partition.
#[derive(Debug, Clone)]
enum Loaded {
    NotYet,
    Ready(Arc<Shard>),
    Failed(Arc<str>),
}

/// A partition whose groups this node coordinates or loads.
#[derive(Debug, Clone)]
struct Slot {
    partition: Arc<Partition>,
    loaded: watch::Receiver<Loaded>,
}

/// A request to load a partition and to run its coordinator.
#[derive(Debug)]
struct Order {
    index: i32,
    partition: Arc<Partition>,
    tell: watch::Sender<Loaded>,
}

/// The groups that this node coordinates.
#[derive(Debug)]
pub struct Groups {
    slots: Mutex<HashMap<i32, Slot>>,
    orders: mpsc::Sender<Order>,
    /// Taken by [`Groups::run`].
    ordered: LongLock<mpsc::Receiver<Order>>,
}

impl Default for Groups {
    fn default() -> Self {
        let (orders, ordered) = mpsc::channel(LOADS_MAX);
        Self { slots: Mutex::default(), orders, ordered: LongLock::new(ordered) }
    }
}

impl Groups {
    /// The partition of `group`, if this node leads it and has a valid lease.
    ///
    /// # Errors
    /// [`Unready::NotHere`].
    pub async fn partition(
        &self,
        broker: &Arc<Broker>,
        group: &str,
    ) -> Result<Arc<Partition>, Unready> {
        let topic = broker.topic_by_name(TOPIC).ok_or(Unready::NotHere(Unavailable::Unknown))?;
        let index = index_of(&topic, group);
        broker.leased(&topic, index).await.map_err(Unready::NotHere)
    }

    /// The shard that contains `group`. The first call loads it.
    ///
    /// # Errors
    /// [`Unready`].
    pub async fn shard(&self, broker: &Arc<Broker>, group: &str) -> Result<Arc<Shard>, Unready> {
        let partition = self.partition(broker, group).await?;
        self.shard_of(partition, LOAD_PATIENCE).await
    }

    /// All shards that this node coordinates. Those that cannot be loaded are left out and logged.
    ///
    /// # Errors
    /// [`Unready::Loading`].
    pub async fn all(&self, broker: &Arc<Broker>) -> Result<Vec<Arc<Shard>>, Unready> {
        let Some(topic) = broker.topic_by_name(TOPIC) else { return Ok(Vec::new()) };
        let me = broker.identity.node;
        let chains = topic.topic.partitions().iter();
        let mine = chains.filter(|(_, chain)| chain.open().leader.node == me);
        let mine: Vec<i32> = mine.map(|(index, _)| index.0).collect();
        broker.load_partitions(&topic, mine.iter().copied()).await;
        let mut shards = Vec::with_capacity(mine.len());
        let until = Instant::now() + LOAD_PATIENCE;
        for index in mine {
            let Ok(partition) = broker.leased(&topic, index).await else { continue };
            let patience = until.saturating_duration_since(Instant::now());
            match self.shard_of(partition, patience).await {
                Ok(shard) => shards.push(shard),
                Err(Unready::Loading) => return Err(Unready::Loading),
                Err(why) => warn!(
                    partition = index, %why,
                    "the groups of a partition of {TOPIC} are missing in a list of groups"
                ),
            }
        }
        Ok(shards)
    }

    async fn shard_of(
        &self,
        partition: Arc<Partition>,
        patience: Duration,
    ) -> Result<Arc<Shard>, Unready> {
        let mut loaded = self.slot(partition)?;
        let known = tokio::time::timeout(
            patience,
            loaded.wait_for(|loaded| !matches!(loaded, Loaded::NotYet)),
        );
        match known.await {
            Err(_elapsed) => Err(Unready::Loading),
            // The loading task has ended: the node is shutting down.
            Ok(Err(_gone)) => Err(Unready::NotHere(Unavailable::NotLeader)),
            Ok(Ok(loaded)) => match &*loaded {
                Loaded::Ready(shard) => Ok(Arc::clone(shard)),
                Loaded::Failed(why) => Err(Unready::Failed(Arc::clone(why))),
                Loaded::NotYet => Err(Unready::Loading),
            },
        }
    }

    /// The slot of a partition. If this node lost the leadership and leads again, the partition is
    /// loaded again, because another coordinator may have written to it.
    fn slot(&self, partition: Arc<Partition>) -> Result<watch::Receiver<Loaded>, Unready> {
        let PartitionIndex(index) = partition.id().partition;
        let mut slots = self.slots.lock();
        if let Some(slot) = slots.get(&index)
            && Arc::ptr_eq(&slot.partition, &partition)
            && slot.is_usable()
        {
            return Ok(slot.loaded.clone());
        }
        let (tell, loaded) = watch::channel(Loaded::NotYet);
        let order = Order { index, partition: Arc::clone(&partition), tell };
        self.orders.try_send(order).map_err(|_full_or_stopping| Unready::Loading)?;
        slots.insert(index, Slot { partition, loaded: loaded.clone() });
        Ok(loaded)
    }

    /// The shards that are loaded.
    pub fn loaded(&self) -> Vec<Arc<Shard>> {
        let slots = self.slots.lock();
        let ready = slots.values().filter_map(|slot| match &*slot.loaded.borrow() {
            Loaded::Ready(shard) => Some(Arc::clone(shard)),
            Loaded::NotYet | Loaded::Failed(_) => None,
        });
        ready.collect()
    }

    /// Deletes the committed offsets of a deleted topic. Shards that are not loaded do that when
    /// they are loaded.
    pub fn forget_topic(&self, name: &str) {
        for shard in self.loaded() {
            shard.forget_topic(name);
        }
    }

    /// Loads requested partitions, runs their coordinators and expires offsets, until the node
    /// shuts down.
    ///
    /// The coordinators outlive the start of a shutdown until `cursors_are_committed`.
    pub async fn run(
        &self,
        broker: &Arc<Broker>,
        cursors_are_committed: impl Fn() -> bool + Send + Sync,
    ) {
        let mut ordered = self.ordered.lock().await;
        let mut driven: FuturesUnordered<BoxFuture<'_, ()>> = FuturesUnordered::new();
        let check = Duration::from_millis(broker.config.groups.retention_check_ms.into());
        let mut checks = tokio::time::interval_at(Instant::now() + check, check);
        checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut stops = tokio::time::interval(STOP_LOOK);
        let mut draining = false;
        while !(draining && cursors_are_committed()) {
            tokio::select! {
                Some(order) = ordered.recv() => driven.push(Box::pin(self.drive(broker, order))),
                Some(()) = driven.next() => {}
                _ = checks.tick() => driven.push(Box::pin(self.expire(broker))),
                // The last commit of GET cursors needs the coordinators.
                () = broker.draining(), if !draining => draining = true,
                _ = stops.tick(), if draining => {}
            }
        }
        // Respond to waiting members, so that their connections can close.
        for shard in self.loaded() {
            shard.resign();
        }
        self.slots.lock().clear();
    }

    /// Loads a partition and runs its coordinator as long as this node leads it.
    async fn drive(&self, broker: &Arc<Broker>, Order { index, partition, tell }: Order) {
        match load::load(broker, &partition).await {
            Ok(shard) => {
                tell.send_replace(Loaded::Ready(Arc::clone(&shard)));
                shard.run(broker).await;
                debug!(partition = index, "group coordinator unloaded");
            }
            Err(why) => {
                warn!(
                    partition = index,
                    %why,
                    "the group coordinator could not load a partition of {TOPIC}; the next request \
                     tries again"
                );
                tell.send_replace(Loaded::Failed(why.to_string().into()));
            }
        }
        // Another slot may have replaced this one already.
        let mut slots = self.slots.lock();
        if slots.get(&index).is_some_and(|slot| slot.loaded.same_channel(&tell.subscribe())) {
            slots.remove(&index);
        }
    }

    /// Deletes expired offsets of all groups that this node coordinates.
    async fn expire(&self, broker: &Arc<Broker>) {
        match self.all(broker).await {
            Ok(shards) => shards.iter().for_each(|shard| {
                // Use the time of retention, so that a clock that jumps ahead deletes no offsets.
                if let Some(now) = broker.time.retention() {
                    shard.expire(now);
                }
                shard.forget_unknown(broker);
            }),
            Err(why) => debug!(%why, "expired offsets are deleted at the next check"),
        }
    }
}

impl Slot {
    fn is_usable(&self) -> bool {
        match &*self.loaded.borrow() {
            Loaded::NotYet => true,
            Loaded::Ready(shard) => !shard.has_resigned(),
            Loaded::Failed(_) => false,
        }
    }
}

/// The partition of `__consumer_offsets` that has the state of `group`.
pub(crate) fn index_of(topic: &TopicView, group: &str) -> i32 {
    let partitions = i32::try_from(topic.topic.partitions().len()).unwrap_or(i32::MAX);
    walrus_groups::partition_of(group, partitions)
}
