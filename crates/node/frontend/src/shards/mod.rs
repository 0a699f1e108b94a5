//! The coordinators of this node, one for each partition of an internal topic that it leads.
//!
//! A group or a transactional id belongs to a partition by the hash of its name, and the leader of
//! that partition coordinates it. [`Shards`] loads such a partition at its first request and runs
//! it as long as this node leads. `log.rs` reads and writes its records. What the records mean is in
//! `groups/` and `transactions/`.

pub(crate) mod log;
mod unready;

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use futures::{StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use parking_lot::Mutex;
use tokio::{
    sync::{Mutex as LongLock, mpsc, watch},
    time::Instant,
};
use tracing::{debug, warn};
use walrus_config::Config;
use walrus_types::{NodeId, PartitionIndex};

pub use self::{log::LoadError, unready::Unready};
use walrus_broker::{
    Broker, TopicView,
    partition::{Attempt, Partition, registry::Unavailable},
};

/// How long a request waits until the coordinator is loaded.
pub(crate) const LOAD_PATIENCE: Duration = Duration::from_secs(1);
/// The pause after a load that did not fit, because each attempt reads the log and fills the memory.
const NO_MEMORY_PAUSE: Duration = Duration::from_secs(5);
/// Most partitions that wait to be loaded at once.
const LOADS_MAX: usize = 4_096;

/// Checks that the node has memory for a further coordinator, which will take the given number of bytes
/// beyond what the process has now.
pub type MemoryCheck<'a> = &'a (dyn Fn(u64) -> Result<(), LoadError> + Send + Sync);

/// The coordinator of one partition.
pub trait Coordinates: Sized + Send + Sync {
    /// The internal topic.
    const TOPIC: &str;

    /// The number of partitions with which the topic is created.
    fn partitions(config: &Config) -> i32;

    /// Reads the state from the log, and calls `check_memory` before it builds the coordinator.
    fn load<'a>(
        broker: &'a Arc<Broker>,
        partition: &'a Arc<Partition>,
        check_memory: MemoryCheck<'a>,
    ) -> BoxFuture<'a, Result<Arc<Self>, LoadError>>;

    /// What the memory budget charges for its state.
    fn charged_bytes(&self) -> u64;

    /// Whether it has stopped, so that the next request has to load the partition again.
    fn has_resigned(&self) -> bool;

    /// Fails all pending and later requests with `NOT_COORDINATOR`.
    fn resign(&self);
}

/// Runs a coordinator until it resigns.
pub(crate) type Runner<'a, S> = &'a (dyn Fn(Arc<S>) -> BoxFuture<'a, ()> + Send + Sync);

/// The state of loading a partition.
#[derive(Debug)]
enum Loaded<S> {
    NotYet,
    Ready(Arc<S>),
    Failed(Arc<str>),
}

/// A partition that this node coordinates or loads.
#[derive(Debug)]
struct Slot<S> {
    partition: Arc<Partition>,
    loaded: watch::Receiver<Loaded<S>>,
}

/// A request to load a partition and to run its coordinator.
#[derive(Debug)]
struct Order<S> {
    index: i32,
    partition: Arc<Partition>,
    tell: watch::Sender<Loaded<S>>,
}

/// The coordinators of one internal topic.
#[derive(Debug)]
pub struct Shards<S> {
    slots: Mutex<HashMap<i32, Slot<S>>>,
    orders: mpsc::Sender<Order<S>>,
    /// Taken by [`Shards::drive`].
    ordered: LongLock<mpsc::Receiver<Order<S>>>,
    /// While the loaded coordinators are charged this much, no further one is loaded.
    charged_bytes_max: AtomicU64,
}

impl<S> Default for Shards<S> {
    fn default() -> Self {
        let (orders, ordered) = mpsc::channel(LOADS_MAX);
        Self {
            slots: Mutex::default(),
            orders,
            ordered: LongLock::new(ordered),
            charged_bytes_max: AtomicU64::new(u64::MAX),
        }
    }
}

impl<S: Coordinates> Shards<S> {
    /// The coordinator of `key`, if the topic exists and its partition has a leader.
    pub fn known_coordinator(&self, broker: &Broker, key: &str) -> Option<NodeId> {
        let topic = broker.topic_by_name(S::TOPIC)?;
        let chain = topic.topic.partition(PartitionIndex(index_of(&topic, key)))?;
        broker.metadata().is_led(chain).then_some(chain.open().leader.node)
    }

    /// The partition of `key`, if this node leads it and has a valid lease.
    ///
    /// # Errors
    /// [`Unready::NotHere`].
    pub async fn partition(
        &self,
        broker: &Arc<Broker>,
        key: &str,
    ) -> Result<Arc<Partition>, Unready> {
        let topic = broker.topic_by_name(S::TOPIC).ok_or(Unready::NotHere(Unavailable::Unknown))?;
        let index = index_of(&topic, key);
        broker.leased(&topic, index).await.map_err(Unready::NotHere)
    }

    /// The shard that contains `key`. The first call loads it.
    ///
    /// # Errors
    /// [`Unready`].
    pub async fn shard(&self, broker: &Arc<Broker>, key: &str) -> Result<Arc<S>, Unready> {
        let partition = self.partition(broker, key).await?;
        self.shard_of(partition, LOAD_PATIENCE).await
    }

    /// All shards that this node coordinates.
    ///
    /// # Errors
    /// [`Unready`], if one of them is not loaded: a list without it would look complete. The others
    /// are loaded all the same.
    pub async fn all(&self, broker: &Arc<Broker>) -> Result<Vec<Arc<S>>, Unready> {
        let Some(topic) = broker.topic_by_name(S::TOPIC) else { return Ok(Vec::new()) };
        let me = broker.identity.node;
        let chains = topic.topic.partitions().iter();
        let mine = chains.filter(|(_, chain)| chain.open().leader.node == me);
        let mine: Vec<i32> = mine.map(|(index, _)| index.0).collect();
        broker.load_partitions(&topic, mine.iter().copied()).await;
        let mut shards = Vec::with_capacity(mine.len());
        let until = Instant::now() + LOAD_PATIENCE;
        for index in mine {
            let patience = until.saturating_duration_since(Instant::now());
            shards.push(match broker.leased(&topic, index).await {
                Ok(partition) => self.shard_of(partition, patience).await,
                // Another node coordinates it now.
                Err(Unavailable::NotLeader) => continue,
                Err(Unavailable::Sealing) => Err(Unready::Loading),
                Err(why) => Err(Unready::Failed(why.to_string().into())),
            });
        }
        shards.into_iter().collect()
    }

    /// Loads all shards of this node, and returns those that are ready: for work that is repeated.
    pub(crate) async fn all_ready(&self, broker: &Arc<Broker>) -> Vec<Arc<S>> {
        self.all(broker).await.unwrap_or_else(|_repeated_later| self.loaded())
    }

    /// The coordinator of a partition that this node leads.
    pub(crate) async fn shard_of(
        &self,
        partition: Arc<Partition>,
        patience: Duration,
    ) -> Result<Arc<S>, Unready> {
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
    fn slot(&self, partition: Arc<Partition>) -> Result<watch::Receiver<Loaded<S>>, Unready> {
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
    pub fn loaded(&self) -> Vec<Arc<S>> {
        let slots = self.slots.lock();
        let ready = slots.values().filter_map(|slot| match &*slot.loaded.borrow() {
            Loaded::Ready(shard) => Some(Arc::clone(shard)),
            Loaded::NotYet | Loaded::Failed(_) => None,
        });
        ready.collect()
    }

    pub(crate) fn charged_bytes(&self) -> u64 {
        self.loaded().iter().map(|shard| shard.charged_bytes()).sum()
    }

    pub(crate) fn set_charged_bytes_max(&self, bytes: u64) {
        self.charged_bytes_max.store(bytes, Relaxed);
    }

    async fn load(
        &self,
        broker: &Arc<Broker>,
        partition: &Arc<Partition>,
    ) -> Result<Arc<S>, LoadError> {
        let check_memory = |further_bytes| {
            let is_full = self.charged_bytes() >= self.charged_bytes_max.load(Relaxed);
            if is_full || !log::has_memory(broker, further_bytes) {
                return Err(LoadError::NoMemory);
            }
            Ok(())
        };
        // To read the log in vain would fill the memory too.
        check_memory(0)?;
        S::load(broker, partition, &check_memory).await
    }

    /// Loads requested partitions and runs their coordinators, until `stop` completes.
    pub(crate) async fn drive<'a>(
        &'a self,
        broker: &'a Arc<Broker>,
        run: Runner<'a, S>,
        mut stop: BoxFuture<'a, ()>,
    ) {
        let mut ordered = self.ordered.lock().await;
        let mut driven: FuturesUnordered<BoxFuture<'_, ()>> = FuturesUnordered::new();
        loop {
            tokio::select! {
                Some(order) = ordered.recv() => driven.push(Box::pin(self.drive_one(broker, order, run))),
                Some(()) = driven.next() => {}
                () = &mut stop => break,
            }
        }
        // Respond to waiting clients, so that their connections can close.
        for shard in self.loaded() {
            shard.resign();
        }
        self.slots.lock().clear();
    }

    /// Loads a partition and runs its coordinator as long as this node leads it.
    async fn drive_one<'a>(&self, broker: &Arc<Broker>, order: Order<S>, run: Runner<'a, S>) {
        let Order { index, partition, tell } = order;
        match self.load(broker, &partition).await {
            Ok(shard) => {
                broker.note_success(partition.id(), Attempt::Coordinate);
                broker.note_success(partition.id(), Attempt::FitMemory);
                tell.send_replace(Loaded::Ready(Arc::clone(&shard)));
                run(shard).await;
                debug!(topic = S::TOPIC, partition = index, "coordinator unloaded");
            }
            Err(why) => {
                warn!(
                    topic = S::TOPIC, partition = index, %why,
                    "a coordinator could not load its partition; a later request tries again"
                );
                tell.send_replace(Loaded::Failed(why.to_string().into()));
                if matches!(why, LoadError::NoMemory) {
                    broker.note_failure(partition.id(), Attempt::FitMemory, &why);
                    tokio::time::sleep(NO_MEMORY_PAUSE).await;
                } else {
                    broker.note_failure(partition.id(), Attempt::Coordinate, &why);
                }
            }
        }
        // Another slot may have replaced this one already.
        let mut slots = self.slots.lock();
        if slots.get(&index).is_some_and(|slot| slot.loaded.same_channel(&tell.subscribe())) {
            slots.remove(&index);
        }
    }
}

impl<S: Coordinates> Slot<S> {
    fn is_usable(&self) -> bool {
        match &*self.loaded.borrow() {
            Loaded::NotYet => true,
            Loaded::Ready(shard) => !shard.has_resigned(),
            // The failure is the answer for as long as its task pauses.
            Loaded::Failed(_) => self.loaded.has_changed().is_ok(),
        }
    }
}

/// The partition of an internal topic that has the state of `key`.
pub(crate) fn index_of(topic: &TopicView, key: &str) -> i32 {
    let partitions = i32::try_from(topic.topic.partitions().len()).unwrap_or(i32::MAX);
    walrus_groups::partition_of(key, partitions)
}
